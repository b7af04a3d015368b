//! What each node did for a request that is traced.
//!
//! No trace travels with a command: the way of a send is the same with traces and without, and the log knows nothing of
//! them. Afterwards the node that took the request tells all nodes in which entry it ended up. Each looks into its own
//! [timeline](roost_raft::timeline), and reports what it did with that entry. What gets lost on the way is a gap in a trace.

use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use roost_raft::host;
use roost_raft::timeline::Step;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::Cluster;
use crate::forward::Route;
use crate::presence::{TELL_TIMEOUT, others};
use crate::wire::Call;

/// How often the nodes are told, and how often one that is behind looks again.
const EVERY: Duration = Duration::from_millis(100);
/// Most requests that they are told of at a time.
const MAX_TRACED: usize = 1_024;
/// How long after a request's end a slow node's steps are still waited for.
const PATIENCE: Duration = Duration::from_secs(5);

/// A request that is traced, and the entry that has its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traced {
    /// The trace's id, as W3C's trace context has it.
    pub trace: [u8; 16],
    /// The id of the request's span.
    pub span: [u8; 8],
    /// The entry's index.
    pub index: u64,
}

/// Something that this node did for such a request.
#[derive(Debug, Clone)]
pub struct TracedStep {
    /// For which.
    pub of: Traced,
    /// What.
    pub step: Step,
    /// When, by this node's clock.
    pub time: Range<SystemTime>,
    /// Whether this node leads.
    pub leads: bool,
}

type Report = Box<dyn Fn(TracedStep) + Send + Sync>;

/// This node's part in traces.
#[derive(Default)]
pub(crate) struct Traces {
    report: OnceLock<Report>,
    untold: Mutex<Vec<Traced>>,
}

impl Cluster {
    /// Reports from now on what this node does for traced requests, whichever node took them. `report` must not block.
    pub fn report_steps(&self, report: Report) {
        let route = &self.inner.route;
        if route.traces.report.set(report).is_ok() {
            route.replica.timeline().keep();
            host::spawn(tell(Arc::downgrade(route)));
        }
    }

    /// Has all nodes report what they did for a request.
    pub fn trace(&self, request: Traced) {
        let mut untold = self.inner.route.traces.untold.lock();
        if untold.len() < MAX_TRACED {
            untold.push(request);
        }
    }
}

/// Tells all nodes of this one's traced requests, until it is gone.
async fn tell(route: Weak<Route>) {
    loop {
        sleep(EVERY).await;
        let Some(route) = route.upgrade() else { return };
        let requests = std::mem::take(&mut *route.traces.untold.lock());
        if requests.is_empty() {
            continue;
        }
        for (peer, member) in others(&route) {
            let call = Call::Traced { shard: route.shard, requests: requests.clone() };
            let (transport, deadline) = (route.transport.clone(), route.deadline(TELL_TIMEOUT));
            host::spawn(async move {
                drop(transport.call(peer, Some(&member), &call, deadline).await);
            });
        }
        told(&route, &requests);
    }
}

/// Reports this node's steps for these requests, each once it is taken.
pub(crate) fn told(route: &Arc<Route>, requests: &[Traced]) {
    if route.traces.report.get().is_none() {
        return;
    }
    let steps = |of: &Traced| [(*of, Step::Write), (*of, Step::Apply)];
    let mut awaited: Vec<_> = requests.iter().take(MAX_TRACED).flat_map(steps).collect();
    let (route, until) = (Arc::downgrade(route), route.deadline(PATIENCE));
    host::spawn(async move {
        while !awaited.is_empty() && Instant::now() < until {
            match route.upgrade() {
                Some(route) => awaited.retain(|(of, step)| report(&route, *of, *step).is_none()),
                None => return,
            }
            sleep(EVERY).await;
        }
    });
}

/// Reports a step, if it was taken.
fn report(route: &Route, of: Traced, step: Step) -> Option<()> {
    let time = route.replica.timeline().time_of(step, of.index)?;
    let leads = route.replica.leader() == Some(route.node_id);
    route.traces.report.get().map(|report| report(TracedStep { of, step, time, leads }))
}

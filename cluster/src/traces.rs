//! Per-node spans of traced requests.
//!
//! Commands carry no trace context, so tracing changes neither the write path nor the log. Afterwards, the node that
//! received the request broadcasts its log index. Each node reports its steps for that entry from its
//! [timeline](roost_raft::timeline). A lost broadcast leaves a gap in the trace.

use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use roost_raft::host;
use roost_raft::timeline::Step;
use tokio::time::{Instant, sleep};

use crate::group::Group;
use crate::presence::NOTIFY_TIMEOUT;
use crate::wire::{Call, Traced};

/// The broadcast interval, and the poll interval of a lagging node.
const INTERVAL: Duration = Duration::from_millis(100);
/// Maximum requests per broadcast.
const MAX_TRACED: usize = 1_024;
/// How long after a request's end a slow node's steps are still waited for.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// One step that this node performed for a traced request.
#[derive(Debug, Clone)]
pub struct TracedStep {
    pub of: Traced,
    pub step: Step,
    /// When, by this node's clock.
    pub time: Range<SystemTime>,
    /// Whether this node leads.
    pub leads: bool,
}

pub(crate) type StepReporter = Box<dyn Fn(TracedStep) + Send + Sync>;

/// This node's part in traces.
pub(crate) struct Traces {
    group: Group,
    report: OnceLock<StepReporter>,
    unsent: Mutex<Vec<Traced>>,
}

impl Traces {
    pub(crate) fn new(group: Group) -> Self {
        Self { group, report: OnceLock::new(), unsent: Mutex::default() }
    }

    /// Reports from now on what this node does for traced requests, whichever node took them. `report` must not block.
    pub(crate) fn report_steps(self: &Arc<Self>, report: StepReporter) {
        if self.report.set(report).is_ok() {
            self.group.replica.timeline().keep();
            host::spawn(broadcast(Arc::downgrade(self)));
        }
    }

    /// Asks all nodes to report their steps for a traced request.
    pub(crate) fn trace(&self, request: Traced) {
        let mut unreported = self.unsent.lock();
        if unreported.len() < MAX_TRACED {
            unreported.push(request);
        }
    }

    /// Reports this node's steps for these requests, each once it is taken.
    pub(crate) fn on_peer_traces(self: &Arc<Self>, requests: &[Traced]) {
        if self.report.get().is_none() {
            return;
        }
        let steps = |of: &Traced| [(*of, Step::Write), (*of, Step::Apply)];
        let mut awaited: Vec<_> = requests.iter().take(MAX_TRACED).flat_map(steps).collect();
        let (traces, until) = (Arc::downgrade(self), self.group.deadline(STEP_TIMEOUT));
        host::spawn(async move {
            while !awaited.is_empty() && Instant::now() < until {
                match traces.upgrade() {
                    Some(traces) => {
                        awaited.retain(|(of, step)| traces.report(*of, *step).is_none());
                    }
                    None => return,
                }
                sleep(INTERVAL).await;
            }
        });
    }

    /// Reports a step, if it was taken.
    fn report(&self, of: Traced, step: Step) -> Option<()> {
        let time = self.group.replica.timeline().time_of(step, of.index)?;
        let leads = self.group.is_leader();
        self.report.get().map(|report| report(TracedStep { of, step, time, leads }))
    }
}

/// Broadcasts this node's traced requests until `traces` is dropped.
async fn broadcast(traces: Weak<Traces>) {
    loop {
        sleep(INTERVAL).await;
        let Some(traces) = traces.upgrade() else { return };
        let requests = std::mem::take(&mut *traces.unsent.lock());
        if requests.is_empty() {
            continue;
        }
        for (peer, member) in traces.group.peers() {
            let call = Call::Traced { shard: traces.group.shard, requests: requests.clone() };
            let (transport, deadline) =
                (traces.group.transport.clone(), traces.group.deadline(NOTIFY_TIMEOUT));
            host::spawn(async move {
                drop(transport.call(peer, Some(&member), &call, deadline).await);
            });
        }
        traces.on_peer_traces(&requests);
    }
}

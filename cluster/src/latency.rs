//! Measuring round trips and syncs, and saying when the timers do not fit them.
//!
//! Nothing here needs a leader or a membership, and a probe waits far longer than any timer: the figures matter most
//! where the timers are too short for the cluster to form. Nodes tell each other what they need, so that all name the
//! same value.

mod figures;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::{MemberNode, NodeId, Role, Timing, host};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use self::figures::{Figures, Samples};
pub use self::figures::{LatencyAdvice, LatencyStatus, PeerLatency};
use crate::agreement::ClockTrust;
use crate::forward::Route;
use crate::wire::{Answer, Call};
use crate::{Cluster, Inner};

/// The time between two probes of a peer.
const PROBE_EVERY: Duration = Duration::from_secs(2);
/// The same for the first few after a start.
const FIRST_PROBES: (usize, Duration) = (8, Duration::from_millis(250));
/// A warning that still applies is repeated after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10 * 60);
/// A warning is withdrawn after it has not applied for this time.
const WITHDRAW_AFTER: Duration = Duration::from_secs(30);

/// What a node tells its peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Its setting.
    pub(crate) expected: Duration,
    /// How long its syncs take, if it has measured enough of them.
    pub(crate) sync: Option<Duration>,
    /// Its longest round trip to a voter, plus the longer sync of the two nodes.
    pub(crate) measured: Option<Duration>,
    pub(crate) avoids_leading: bool,
    /// Whether it is willing to lead, has the right time, and reaches a majority.
    pub(crate) can_lead: bool,
}

/// What this node has measured and was told.
#[derive(Default)]
pub(crate) struct Latencies {
    figures: Mutex<Figures>,
    /// Peers with a probe in flight.
    probing: Mutex<BTreeSet<NodeId>>,
}

impl Latencies {
    /// Whether a peer answered the latest probe.
    pub(crate) fn answers(&self, peer: NodeId) -> bool {
        self.figures.lock().peers.contains_key(&peer)
    }

    /// What a peer said last, if it answered the latest probe.
    pub(crate) fn report_of(&self, peer: NodeId) -> Option<Report> {
        self.figures.lock().peers.get(&peer)?.report
    }
}

/// What this node tells its peers.
pub(crate) fn report(route: &Route) -> Report {
    let (status, avoids_leading) = (route.replica.status(), route.replica.avoids_leading());
    let is_fit = route.upkeep.clock().0 != ClockTrust::Contradicted && status.role != Role::Stopped;
    let figures = route.upkeep.latencies.figures.lock();
    let is_reached = |id: &&NodeId| **id == route.node_id || figures.peers.contains_key(id);
    let has_majority = status.voters.iter().filter(is_reached).count() * 2 > status.voters.len();
    Report {
        expected: route.timing().latency(),
        sync: figures.syncs.settled(),
        measured: figures.measured(&status.voters),
        avoids_leading,
        can_lead: !avoids_leading && is_fit && has_majority,
    }
}

impl Cluster {
    /// This node's timers.
    pub fn timing(&self) -> Timing {
        self.inner.route.timing()
    }

    /// The measured round trips and syncs, and whether the timers fit them.
    pub fn latency(&self) -> LatencyStatus {
        status(&self.inner.route)
    }
}

fn status(route: &Route) -> LatencyStatus {
    let voters = route.replica.status().voters;
    let is_replica = route.replica.is_replica(route.node_id);
    let figures = route.upkeep.latencies.figures.lock();
    figures.status(route.timing().latency(), route.replica.avoids_leading(), &voters, is_replica)
}

/// Measures until the node is gone or has stopped.
pub(crate) async fn run(node: Weak<Inner>) {
    let (mut synced, mut warned) = ((0, 0.0), Warned::default());
    for round in 0.. {
        sleep(if round < FIRST_PROBES.0 { FIRST_PROBES.1 } else { PROBE_EVERY }).await;
        let Some(route) = node.upgrade().map(|inner| inner.route.clone()) else { return };
        if route.replica.status().role == Role::Stopped {
            return;
        }
        let (latencies, peers) = (&route.upkeep.latencies, peers(&route));
        {
            let mut figures = latencies.figures.lock();
            figures.peers.retain(|peer, _| peers.contains_key(peer));
            note_syncs(&route, &mut synced, &mut figures.syncs);
        }
        for (peer, member) in peers {
            if latencies.probing.lock().insert(peer) {
                host::spawn(probe_once(Arc::downgrade(&route), peer, member));
            }
        }
        warned.update(status(&route).advice);
    }
}

/// The other members or, before there are any, the configured peers.
fn peers(route: &Route) -> BTreeMap<NodeId, Option<MemberNode>> {
    let members = route.replica.members().into_iter();
    let mut peers: BTreeMap<_, _> = members.map(|(id, member)| (id, Some(member))).collect();
    if peers.is_empty() {
        peers.extend(route.transport.configured().map(|id| (id, None)));
    }
    peers.remove(&route.node_id);
    peers
}

/// Notes the mean time of the log's syncs since `before`, which is their count and their total in seconds.
fn note_syncs(route: &Route, before: &mut (u64, f64), samples: &mut Samples) {
    let syncs = route.replica.syncs();
    let now: (u64, f64) =
        (syncs.counts().iter().map(|(_, count)| count).sum(), syncs.total_seconds());
    let (count, seconds) = (now.0 - before.0, now.1 - before.1);
    if let Ok(mean) = Duration::try_from_secs_f64(seconds / count as f64) {
        // The mean of many syncs says more than a single one, but one bad interval must not decide.
        (0..count.min(2)).for_each(|_| samples.add(mean));
        *before = now;
    }
}

async fn probe_once(route: Weak<Route>, peer: NodeId, member: Option<MemberNode>) {
    // A probe may outlast the node, and must not keep its files open.
    let Some(transport) = route.upgrade().map(|route| route.transport.clone()) else { return };
    let answered = transport.probe(peer, member.as_ref()).await;
    let Some(route) = route.upgrade() else { return };
    let latencies = &route.upkeep.latencies;
    latencies.probing.lock().remove(&peer);
    let mut figures = latencies.figures.lock();
    let Some((round_trip, report)) = answered else {
        figures.peers.remove(&peer);
        return;
    };
    let known = figures.peers.entry(peer).or_default();
    known.round_trips.add(round_trip);
    known.report = report;
    route.replica.note_avoiding(peer, report.is_some_and(|report| report.avoids_leading));
}

/// Asks a member for its report now.
pub(crate) async fn ask(route: &Route, peer: NodeId, deadline: Instant) -> Option<Report> {
    let member = route.replica.members().remove(&peer)?;
    match route.transport.call_new(peer, &member, &Call::Latency, deadline).await? {
        Answer::Latency(report) => Some(report),
        _ => None,
    }
}

/// The warning that the log has last been given.
#[derive(Default)]
struct Warned {
    /// The value that it named, and when.
    said: Option<(Duration, Instant)>,
    /// When a warning last applied.
    applied: Option<Instant>,
}

impl Warned {
    fn update(&mut self, advice: Option<LatencyAdvice>) {
        let now = Instant::now();
        if let Some(advice) = advice {
            self.applied = Some(now);
            if self.said.is_none_or(|(said, at)| advice.value > said || now - at >= REPEAT_AFTER) {
                tracing::warn!("{advice}");
                self.said = Some((advice.value, now));
            }
        } else if self.applied.take_if(|at| now - *at >= WITHDRAW_AFTER).is_some() {
            tracing::info!("--peer-latency fits the measured round trips and syncs again");
            self.said = None;
        }
    }
}

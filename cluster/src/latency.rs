//! Measures round-trip and sync latency, and warns if the timers are too short for it.
//!
//! This needs no leader or membership, and probes wait far longer than any timer, since the measurements matter most
//! when the cluster cannot form. Nodes exchange their results, so that all recommend the same value.

mod figures;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::jobs::{self, Job};
use roost_raft::{MemberNode, NodeId, Replica, Role, Timing, host};
use tokio::time::Instant;

use self::figures::{Depths, LatencyStats, Samples};
use crate::group::Group;
use crate::health::agreement::ClockTrust;
use crate::transport::Transport;
use crate::wire::{Answer, Call, Report};

pub use self::figures::{LatencyAdvice, LatencyStatus, PeerLatency};

/// The time between two probes of a peer.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// The number and interval of the first probes after startup.
const FIRST_PROBES: (usize, Duration) = (8, Duration::from_millis(250));
/// From this round trip on, handshakes take long enough to be made in advance.
const LONG_ROUND_TRIP: Duration = Duration::from_millis(5);
/// A warning that still applies is repeated after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10 * 60);
/// A warning is withdrawn after it has not applied for this time.
const WITHDRAW_AFTER: Duration = Duration::from_secs(30);

/// Local latency measurements and the peers' reports.
#[derive(Default)]
pub(crate) struct Latencies {
    figures: Mutex<LatencyStats>,
    /// Peers with a probe in flight.
    probing: Mutex<BTreeSet<NodeId>>,
    /// The latest result of [`LatencyStats::depths`].
    depths: Mutex<Depths>,
}

impl Latencies {
    /// How many batches are worth having in flight.
    pub(crate) fn depths(&self) -> Depths {
        *self.depths.lock()
    }

    /// Whether a peer answered the latest probe.
    pub(crate) fn answers(&self, peer: NodeId) -> bool {
        self.figures.lock().peers.contains_key(&peer)
    }

    /// A peer's report, if it answered the latest probe.
    pub(crate) fn report_of(&self, peer: NodeId) -> Option<Report> {
        self.figures.lock().peers.get(&peer)?.report
    }

    /// This node's latency report.
    pub(crate) fn report(&self, group: &Group, clock: ClockTrust) -> Report {
        let (status, avoids_leading) = (group.replica.status(), group.replica.avoids_leading());
        let is_fit = clock != ClockTrust::Contradicted
            && status.role != Role::Stopped
            && !group.replica.is_disk_hung();
        let figures = self.figures.lock();
        let is_reached = |id: &&NodeId| **id == group.node_id || figures.peers.contains_key(id);
        let has_majority =
            status.voters.iter().filter(is_reached).count() * 2 > status.voters.len();
        Report {
            expected: group.timing().latency(),
            sync: figures.syncs.settled(),
            measured: figures.measured(&status.voters),
            avoids_leading,
            can_lead: !avoids_leading && is_fit && has_majority,
        }
    }

    pub(crate) fn status(&self, group: &Group) -> LatencyStatus {
        let voters = group.replica.status().voters;
        let is_replica = group.replica.is_replica(group.node_id);
        let figures = self.figures.lock();
        figures.status(
            group.timing().latency(),
            group.replica.avoids_leading(),
            &voters,
            is_replica,
        )
    }
}

pub(crate) fn job() -> Job {
    Job::every("latency_probes", PROBE_INTERVAL).when_idle(5 * PROBE_INTERVAL)
}

pub(crate) async fn run(group: &Group, latencies: &Arc<Latencies>) {
    let (mut sync_totals, mut warned) = ((0, 0.0), WarningState::default());
    for round in 0..usize::MAX {
        if round < FIRST_PROBES.0 { jobs::tick_after(FIRST_PROBES.1) } else { jobs::tick() }.await;
        let peers = peers(group);
        {
            let mut figures = latencies.figures.lock();
            figures.peers.retain(|peer, _| peers.contains_key(peer));
            record_syncs(group, &mut sync_totals, &mut figures.syncs);
            *latencies.depths.lock() = figures.depths(!peers.is_empty());
        }
        for (peer, member) in peers {
            if latencies.probing.lock().insert(peer) {
                // A probe may outlast the node, and must not keep its files open.
                let node = (group.transport.clone(), Arc::downgrade(&group.replica));
                host::spawn(probe_once(node, latencies.clone(), peer, member));
            }
        }
        warned.update(latencies.status(group).advice);
    }
}

/// The other members or, before there are any, the configured peers.
fn peers(group: &Group) -> BTreeMap<NodeId, Option<MemberNode>> {
    let members = group.replica.members().into_iter();
    let mut peers: BTreeMap<_, _> = members.map(|(id, member)| (id, Some(member))).collect();
    if peers.is_empty() {
        peers.extend(group.transport.configured().map(|id| (id, None)));
    }
    peers.remove(&group.node_id);
    peers
}

/// Records the mean time of the log's syncs since `before`, which is their count and their total in seconds.
fn record_syncs(group: &Group, before: &mut (u64, f64), samples: &mut Samples) {
    let syncs = group.replica.syncs();
    let now: (u64, f64) =
        (syncs.counts().iter().map(|(_, count)| count).sum(), syncs.total_seconds());
    let (count, seconds) = (now.0 - before.0, now.1 - before.1);
    if let Ok(mean) = Duration::try_from_secs_f64(seconds / count as f64) {
        // The mean of many syncs says more than a single one, but one bad interval must not decide.
        (0..count.min(2)).for_each(|_| samples.add(mean));
        *before = now;
    }
}

async fn probe_once(
    (transport, replica): (Transport, Weak<Replica>),
    latencies: Arc<Latencies>,
    peer: NodeId,
    member: Option<MemberNode>,
) {
    let answered = transport.probe(peer, member.as_ref()).await;
    let Some(replica) = replica.upgrade() else { return };
    latencies.probing.lock().remove(&peer);
    let Some((round_trip, report)) = answered else {
        latencies.figures.lock().peers.remove(&peer);
        return;
    };
    latencies.figures.lock().peers.entry(peer).or_default().record(round_trip, report);
    replica.note_avoiding(peer, report.avoids_leading);
    let carries_log = replica.leader().is_some_and(|id| id == peer || id == replica.node_id());
    let is_distant =
        round_trip >= LONG_ROUND_TRIP || replica.timing().latency() > Timing::DEFAULT_LATENCY;
    drop(replica);
    // Otherwise the first burst would wait for three round trips of handshakes, which look like a long queue.
    if carries_log && is_distant {
        transport.prepare_large_calls(peer, member.as_ref()).await;
    }
}

/// Asks a member for its report now.
pub(crate) async fn ask(group: &Group, peer: NodeId, deadline: Instant) -> Option<Report> {
    let member = group.replica.members().remove(&peer)?;
    match group.transport.call(peer, Some(&member), &Call::Latency, deadline).await.ok()? {
        Answer::Latency(report) => Some(report),
        _ => None,
    }
}

/// The most recently logged warning.
#[derive(Default)]
struct WarningState {
    /// The value that it named, and when.
    last_warning: Option<(Duration, Instant)>,
    /// When a warning last applied.
    last_relevant_at: Option<Instant>,
}

impl WarningState {
    fn update(&mut self, advice: Option<LatencyAdvice>) {
        let now = Instant::now();
        if let Some(advice) = advice {
            self.last_relevant_at = Some(now);
            if self
                .last_warning
                .is_none_or(|(warned, at)| advice.value > warned || now - at >= REPEAT_AFTER)
            {
                tracing::warn!("{advice}");
                self.last_warning = Some((advice.value, now));
            }
        } else if self.last_relevant_at.take_if(|at| now - *at >= WITHDRAW_AFTER).is_some() {
            tracing::info!("--peer-latency fits the measured round trips and syncs again");
            self.last_warning = None;
        }
    }
}

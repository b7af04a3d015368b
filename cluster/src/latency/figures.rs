//! Latency measurements, and the setting that they recommend.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

use roost_raft::{NodeId, Timing};

use crate::batch::MAX_BATCHES_PER_ROUND;
use crate::wire::{Report, millis};

/// Each statistic is the median of this many recent samples.
const SAMPLES: usize = 7;
/// Minimum samples for a recommendation.
const MIN_SAMPLES: usize = 3;
/// One more batch is worth its cost for each delay of this length that it overlaps.
const DELAY_PER_BATCH: Duration = Duration::from_millis(3);

/// The measured round trips and syncs of a node, and whether its timers fit them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LatencyStatus {
    /// The setting: the expected round trip plus sync time.
    pub expected: Duration,
    /// Whether this node leads only when no other can.
    pub avoids_leading: bool,
    /// How long its latest log syncs took; `None` before the first.
    pub sync: Option<Duration>,
    /// The peers that answer.
    pub peers: BTreeMap<NodeId, PeerLatency>,
    /// The longest round trip plus sync time that this node or a voter has measured.
    pub measured: Option<Duration>,
    /// What to change, if the setting is too low or differs between nodes.
    pub advice: Option<LatencyAdvice>,
}

/// The setting that a cluster should have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LatencyAdvice {
    /// The value to set on every node.
    pub value: Duration,
    /// A description of the problem.
    pub reason: String,
    /// The remedy, including the recommended value.
    pub action: String,
}

impl fmt::Display for LatencyAdvice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.reason, self.action)
    }
}

/// A peer's round trip and reported values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerLatency {
    /// The round trip to it.
    pub round_trip: Duration,
    /// Its sync latency.
    pub sync: Option<Duration>,
    /// Its setting.
    pub expected: Option<Duration>,
    /// Whether it leads only when no other can.
    pub avoids_leading: bool,
}

/// The batches that are in flight at a time, under steady load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Depths {
    /// From a node to the leader.
    pub(crate) forwarding: u32,
    /// From the leader into the logs.
    pub(crate) proposing: u32,
}

impl Default for Depths {
    fn default() -> Self {
        Self { forwarding: MAX_BATCHES_PER_ROUND, proposing: MAX_BATCHES_PER_ROUND }
    }
}

/// A sliding window of latency samples.
#[derive(Default)]
pub(super) struct Samples(VecDeque<Duration>);

impl Samples {
    pub(super) fn add(&mut self, sample: Duration) {
        self.0.truncate(SAMPLES - 1);
        self.0.push_front(sample);
    }

    fn median(&self) -> Option<Duration> {
        let mut sorted = Vec::from(self.0.clone());
        sorted.sort_unstable();
        sorted.get(sorted.len().checked_sub(1)? / 2).copied()
    }

    /// The least sample, which a busy processor has inflated least.
    fn least(&self) -> Option<Duration> {
        self.0.iter().min().copied()
    }

    /// The median, once there are enough samples to give advice.
    pub(super) fn settled(&self) -> Option<Duration> {
        self.median().filter(|_| self.0.len() >= MIN_SAMPLES)
    }
}

/// A peer that answers.
#[derive(Default)]
pub(super) struct Peer {
    pub(super) round_trips: Samples,
    pub(super) report: Option<Report>,
}

impl Peer {
    pub(super) fn record(&mut self, round_trip: Duration, report: Report) {
        self.round_trips.add(round_trip);
        self.report = Some(report);
    }
}

#[derive(Default)]
pub(super) struct LatencyStats {
    pub(super) syncs: Samples,
    pub(super) peers: BTreeMap<NodeId, Peer>,
}

impl LatencyStats {
    /// The peers that elections depend on: all of them before there is a membership.
    fn voting_peers(&self, voters: &[NodeId]) -> impl Iterator<Item = (NodeId, &Peer)> {
        let votes = move |id: &NodeId| voters.is_empty() || voters.contains(id);
        self.peers.iter().filter(move |(id, _)| votes(id)).map(|(id, peer)| (*id, peer))
    }

    /// The longest round trip to a voter, plus the longer sync of the two nodes. A node without peers has no timers to fit.
    pub(super) fn measured(&self, voters: &[NodeId]) -> Option<Duration> {
        let with_sync = |(_, peer): (NodeId, &Peer)| {
            let sync = self.syncs.settled().max(peer.report.and_then(|report| report.sync));
            Some(peer.round_trips.settled()? + sync.unwrap_or_default())
        };
        self.voting_peers(voters).filter_map(with_sync).max()
    }

    /// The depths that the round trip and the sync time call for; the greatest while the round trip is unknown.
    pub(super) fn depths(&self, has_peers: bool) -> Depths {
        let round_trip = self.peers.values().filter_map(|peer| peer.round_trips.least()).max();
        let Some(round_trip) = round_trip.or((!has_peers).then_some(Duration::ZERO)) else {
            return Depths::default();
        };
        let reported = self.peers.values().filter_map(|peer| peer.report?.sync);
        let sync = self.syncs.least().max(reported.min()).unwrap_or_default();
        let depth = |delay: Duration, step| 1 + delay.div_duration_f64(step) as u32;
        Depths {
            forwarding: depth(round_trip + sync, DELAY_PER_BATCH),
            // Entries that follow each other faster than half a sync mostly share one.
            proposing: depth(round_trip, DELAY_PER_BATCH.max(sync / 2)),
        }
    }

    pub(super) fn status(
        &self,
        expected: Duration,
        avoids_leading: bool,
        voters: &[NodeId],
        is_replica: bool,
    ) -> LatencyStatus {
        let reports =
            || self.voting_peers(voters).filter_map(|(id, peer)| Some((id, peer.report?)));
        let theirs = reports().filter_map(|(_, report)| report.measured).max();
        let measured = self.measured(voters).max(theirs);
        let settings = reports().map(|(id, report)| (id, report.expected)).collect();
        let advice = match is_replica {
            true => replica_advice(expected, measured),
            false => advice(expected, measured, &settings),
        };
        let peer_latency = |(id, peer): (&NodeId, &Peer)| {
            let latency = PeerLatency {
                round_trip: peer.round_trips.median()?,
                sync: peer.report.and_then(|report| report.sync),
                expected: peer.report.map(|report| report.expected),
                avoids_leading: peer.report.is_some_and(|report| report.avoids_leading),
            };
            Some((*id, latency))
        };
        let (sync, peers) =
            (self.syncs.median(), self.peers.iter().filter_map(peer_latency).collect());
        LatencyStatus { expected, avoids_leading, sync, peers, measured, advice }
    }
}

/// The value to set and the reason, if anything should change. `settings` are those of the other voters.
fn advice(
    expected: Duration,
    measured: Option<Duration>,
    settings: &BTreeMap<NodeId, Duration>,
) -> Option<LatencyAdvice> {
    let differing = settings.iter().filter(|(_, theirs)| **theirs != expected);
    let differing: Vec<_> =
        differing.map(|(id, theirs)| format!("{}ms on node {id}", millis(*theirs))).collect();
    // The timers have a 50% margin, so a setting equal to the round trip is enough.
    let exceeding = |setting: Duration| measured.filter(|measured| *measured > setting * 11 / 10);
    let reason = match exceeding(expected) {
        Some(measured) => format!(
            "the round trip between nodes plus the sync time is about {} ms, more than the {} ms that the timers expect, so \
             elections may fail or repeat",
            rounded_ms(measured),
            millis(expected)
        ),
        None if differing.is_empty() => return None,
        None => format!(
            "nodes disagree on the expected latency ({}ms here, {})",
            millis(expected),
            differing.join(", ")
        ),
    };
    let highest = settings.values().copied().fold(expected, Duration::max);
    let (requested, limit) =
        (exceeding(highest).map_or(highest, with_margin), *Timing::LATENCIES.end());
    let value = requested.min(limit);
    let mut action = format!("Start every node with --peer-latency {}ms", millis(value));
    if exceeding(limit).is_some() {
        action += ", the largest value, and use faster links or disks";
    }
    Some(LatencyAdvice { value, reason, action })
}

/// Latency advice for a replica. Its setting affects no election, so it may differ from the voters'.
fn replica_advice(expected: Duration, measured: Option<Duration>) -> Option<LatencyAdvice> {
    let LatencyAdvice { value, .. } = advice(expected, measured, &BTreeMap::new())?;
    let reason = format!(
        "the round trip to the voters plus the sync time is about {} ms, more than the {} ms that this replica's timers \
         expect, so its requests may time out",
        rounded_ms(measured?),
        millis(expected)
    );
    let action = format!("Start this replica with --peer-latency {}ms", millis(value));
    Some(LatencyAdvice { value, reason, action })
}

/// In steps of 10 ms from 100 ms on, so that all nodes usually give the same warning.
fn rounded_ms(time: Duration) -> u64 {
    let ms = millis(time);
    if ms < 100 { ms } else { (ms + 5) / 10 * 10 }
}

/// A tenth more, rounded up so that the value does not change with every measurement.
fn with_margin(measured: Duration) -> Duration {
    let ms = millis(measured * 11 / 10) + 1;
    Duration::from_millis(ms.next_multiple_of(if ms <= 100 { 10 } else { 50 }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn samples(all: &[u64]) -> Samples {
        Samples(all.iter().copied().map(ms).collect())
    }

    fn peer(round_trips: &[u64], expected: u64, sync: u64, measured: u64) -> Peer {
        let (expected, sync, measured) = (ms(expected), Some(ms(sync)), Some(ms(measured)));
        let report = Report { expected, sync, measured, avoids_leading: false, can_lead: true };
        Peer { round_trips: samples(round_trips), report: Some(report) }
    }

    /// The status of node 1, whose syncs take 2 ms, beside the voter 2.
    fn status(expected: u64, peers: impl IntoIterator<Item = (NodeId, Peer)>) -> LatencyStatus {
        let figures =
            LatencyStats { syncs: samples(&[2, 2, 2]), peers: peers.into_iter().collect() };
        figures.status(ms(expected), false, &[1, 2], false)
    }

    #[test]
    fn a_slow_link_or_a_slow_disk_anywhere_gives_the_same_value() {
        for slow in
            [peer(&[200; 3], 70, 1, 0), peer(&[1; 3], 70, 201, 0), peer(&[1; 3], 70, 1, 202)]
        {
            let status = status(70, [(2, slow)]);
            assert_eq!(status.measured, Some(ms(202)));
            assert!(status.advice.unwrap().action.ends_with("with --peer-latency 250ms"));
        }
    }

    #[test]
    fn a_matching_setting_an_outlier_and_a_distant_replica_give_no_warning() {
        assert_eq!(status(200, [(2, peer(&[203; 3], 200, 2, 0))]).advice, None);
        assert_eq!(status(70, [(2, peer(&[1, 900, 1], 70, 2, 0))]).advice, None);
        assert_eq!(status(70, [(2, peer(&[900], 70, 2, 0))]).advice, None);
        let status = status(70, [(4, peer(&[900; 3], 900, 2, 900))]);
        assert_eq!((status.advice, status.peers[&4].round_trip), (None, ms(900)));
    }

    #[test]
    fn a_distant_replica_gets_advice_for_its_own_setting_only() {
        let peers = [(1, peer(&[200; 3], 70, 2, 3))].into();
        let figures = LatencyStats { syncs: samples(&[2, 2, 2]), peers };
        let advice = |expected| figures.status(ms(expected), false, &[1], true).advice;
        assert_eq!(advice(70).unwrap().action, "Start this replica with --peer-latency 250ms");
        assert_eq!(advice(250), None);
    }

    #[test]
    fn nodes_that_disagree_recommend_the_highest_setting() {
        for (own, theirs) in [(70, 200), (200, 70)] {
            let advice = status(own, [(2, peer(&[1; 3], theirs, 2, 3))]).advice.unwrap();
            assert_eq!(advice.value, ms(200));
            assert!(advice.reason.contains(&format!("{theirs}ms on node 2")));
        }
    }

    #[test]
    fn the_recommended_value_can_always_be_set() {
        let advice = status(70, [(2, peer(&[3_000; 3], 70, 2, 0))]).advice.unwrap();
        assert_eq!(advice.value, ms(2_000));
        assert!(advice.action.contains("the largest value"));
    }

    #[test]
    fn batches_overlap_only_as_far_as_links_and_disks_delay_them() {
        for (round_trips, sync, expected) in
            [([0, 9, 30], 1, [1, 1]), ([0, 0, 0], 20, [7, 1]), ([100, 100, 300], 20, [41, 11])]
        {
            let peers = [(2, peer(&round_trips, 70, sync, 0))].into();
            let depths = LatencyStats { syncs: samples(&[sync]), peers }.depths(true);
            assert_eq!([depths.forwarding, depths.proposing], expected, "{round_trips:?}");
        }
        assert_eq!(LatencyStats::default().depths(true), Depths::default());
    }
}

//! The cluster's time, which every node uses for expiry and token checks.
//!
//! It is the leader's clock, which timestamps messages, or the majority's if that disagrees. A node samples it when it
//! [compares clocks](crate::monitor), and extrapolates with its monotonic clock, so local skew and wall clock jumps have
//! no effect. After startup a node serves no clients until it has this time.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use roost_raft::jobs::{self};
use roost_raft::{NodeId, host};
use roost_storage::store::Store;
use tokio::time::Instant;

use crate::group::Group;
use crate::health::agreement::{ClockComparison, ClockTrust};
use crate::health::reached_time::ReachedTime;
use crate::wire::{Answer, Call, millis};

/// A wall clock within this many milliseconds of the cluster's time is used directly, so that synchronized machines
/// agree exactly.
const TOLERANCE_MS: u64 = 20;
/// How long the task that follows leaders may outlast its node.
const LEADER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The same on an idle node, whose clocks are compared no more often.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Retry delay for reading the cluster's time after a start.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Timeout for reading the leader's clock.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A sample of a peer's clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    at: Instant,
    unix_ms: u64,
}

impl Reading {
    /// Builds a reading from a response that has just arrived. The peer read its clock at some point in the round trip.
    /// If the local time is outside the resulting range, the earliest time is used, so that nothing expires early.
    pub(crate) fn of(reported_ms: u64, round_trip: Duration) -> Self {
        let possible = reported_ms..=reported_ms.saturating_add(millis(round_trip));
        let own_ms = Some(host::unix_ms()).filter(|own_ms| possible.contains(own_ms));
        Self { at: Instant::now(), unix_ms: own_ms.unwrap_or(reported_ms) }
    }

    fn now_ms(self) -> u64 {
        self.unix_ms.saturating_add(millis(self.at.elapsed()))
    }
}

/// The cluster's time on this node.
#[derive(Default)]
pub(crate) struct ClusterClock {
    /// The last comparison, and the peers that answered.
    compared: Mutex<(ClockComparison, BTreeMap<NodeId, Reading>)>,
    /// The reference clock; `None` for the local one.
    reference: RwLock<Option<Reading>>,
    /// Whether a reference clock has been selected since startup.
    is_set: AtomicBool,
    /// The replicated record, and the time that it gave when it was read.
    reached: RwLock<(ReachedTime, u64)>,
}

impl ClusterClock {
    /// In milliseconds since the Unix epoch.
    pub(crate) fn unix_ms(&self) -> u64 {
        let own_ms = host::unix_ms();
        let reference_ms = self.reference.read().map(Reading::now_ms);
        reference_ms.filter(|it| it.abs_diff(own_ms) > TOLERANCE_MS).unwrap_or(own_ms)
    }

    /// [`Self::unix_ms`], or the time that the log has reached if that is later.
    pub(crate) fn token_time_ms(&self, store: &Store) -> u64 {
        let (now_ms, (record, earlier_ms)) = (self.unix_ms(), *self.reached.read());
        // The store's time may have gone back since, in the entry that changed the record.
        now_ms.max(earlier_ms).max(record.at_least_ms(store.times(), now_ms))
    }

    /// Reads the record of the reached time, if a setting has changed since `version`.
    pub(crate) async fn refresh_reached(&self, group: &Group, version: &mut Option<u64>) {
        // In this order, so that the record is no older than the times.
        let (times, current) = (group.store().times(), group.store().settings_version());
        let mut record = self.reached.read().0;
        if *version != current {
            let Ok(read) = ReachedTime::read(group).await else { return };
            (record, *version) = (read, current);
        }
        *self.reached.write() = (record, record.at_least_ms(times, self.unix_ms()));
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
    }

    /// Records a comparison for the next [`Self::follow`].
    pub(crate) fn compared(&self, clocks: ClockComparison, readings: BTreeMap<NodeId, Reading>) {
        *self.compared.lock() = (clocks, readings);
    }

    /// Selects the reference clock. Without a reading of it, the previous one stays in use.
    pub(crate) fn follow(&self, own: NodeId, leader: Option<NodeId>) {
        let (clocks, readings) = &*self.compared.lock();
        let lacks_leader_reading = leader.is_none_or(|id| id != own && !readings.contains_key(&id));
        let source = match clocks.trust {
            _ if leader.is_some_and(|id| clocks.majority.contains(&id)) => leader,
            ClockTrust::Contradicted => clocks.majority.first().copied(),
            ClockTrust::Shared if !lacks_leader_reading => Some(own),
            ClockTrust::Shared | ClockTrust::Unknown => leader,
        };
        let reading = source.and_then(|id| readings.get(&id)).copied();
        if reading.is_some() || source == Some(own) {
            *self.reference.write() = reading;
            self.is_set.store(true, Ordering::Release);
        }
    }

    /// Waits until this node has the cluster's time.
    pub(crate) async fn known(&self) {
        while !self.is_set() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}

/// Logs each new leader, and follows its clock at once.
pub(crate) async fn follow_leaders(group: &Group, clock: &ClusterClock) {
    let (mut logged, mut settings_version) = (None, None);
    loop {
        clock.refresh_reached(group, &mut settings_version).await;
        let current_leader = group.replica.leader();
        if let Some(leader) =
            current_leader.filter(|leader| logged.replace(*leader) != current_leader)
        {
            let own = if leader == group.node_id { " (this node)" } else { "" };
            tracing::info!(term = group.replica.status().term, "the leader is node {leader}{own}");
        }
        clock.follow(group.node_id, current_leader);
        let pause = if clock.is_set() { LEADER_POLL_INTERVAL } else { RETRY_PAUSE };
        if let Some(leader) = current_leader.filter(|_| !clock.is_set()) {
            read_leader(group, clock, leader).await;
        }
        let is_new = |leader| Some(leader) != current_leader;
        jobs::idle(async {
            tokio::select! {
                biased;
                _ = group.replica.wait_leader(is_new, Instant::now() + IDLE_POLL_INTERVAL) => {}
                () = group.jobs().sleep(pause, IDLE_POLL_INTERVAL) => {}
            }
        })
        .await;
    }
}

/// Reads the leader's clock alone: a comparison waits for every member.
async fn read_leader(group: &Group, clock: &ClusterClock, leader: NodeId) {
    let (call, began) = (Call::Health { shard: group.shard }, Instant::now());
    let member = group.replica.members().remove(&leader);
    let answer =
        group.transport.call(leader, member.as_ref(), &call, group.deadline(RESPONSE_TIMEOUT));
    if let Ok(Answer::Health(health)) = answer.await {
        clock.compared.lock().1.insert(leader, Reading::of(health.unix_ms, began.elapsed()));
        clock.follow(group.node_id, group.replica.leader());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::agreement;

    const NOW_MS: u64 = 1_800_000_000_000;
    const DAYS: i64 = 2 * 86_400_000;

    /// The clock of node 1, where the voters' wall clocks are off by so much.
    fn clock(errors_ms: &[i64], leader: NodeId) -> ClusterClock {
        let wall = |error_ms| NOW_MS.saturating_add_signed(error_ms);
        host::simulate(wall(errors_ms[0]));
        let peers = || (2..).zip(errors_ms[1..].iter().copied());
        let ahead_ms = peers().map(|(id, error_ms)| (id, error_ms - errors_ms[0])).collect();
        let readings =
            peers().map(|(id, error_ms)| (id, Reading::of(wall(error_ms), Duration::ZERO)));
        let (clock, voters) = (ClusterClock::default(), (1..=errors_ms.len() as u64).collect());
        clock.compared(agreement::clocks(1, &voters, &ahead_ms), readings.collect());
        clock.follow(1, Some(leader));
        clock
    }

    #[tokio::test(start_paused = true)]
    async fn the_leaders_clock_counts_unless_a_majority_contradicts_it() {
        for (errors_ms, leader) in [
            (&[40_000, 0, 5_000][..], 2),
            (&[-40_000, 5_000, 0], 3),
            (&[0, 40_000, 40_000], 1),
            (&[DAYS, 5_000, 0], 3),
            (&[DAYS, 0, 0], 1),
            (&[0, DAYS, 0], 2),
            (&[DAYS, 0], 2),
            (&[0], 1),
        ] {
            assert_eq!(
                clock(errors_ms, leader).unix_ms(),
                NOW_MS,
                "{errors_ms:?}, led by {leader}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn it_runs_on_through_a_jump_of_the_wall_clock_and_an_election() {
        let clock = clock(&[40_000, 0, 3_000], 2);
        tokio::time::advance(Duration::from_secs(5)).await;
        host::simulate(2 * NOW_MS);
        clock.follow(1, None);
        assert_eq!(clock.unix_ms(), NOW_MS + 5_000);
        clock.follow(1, Some(3));
        assert_eq!(clock.unix_ms(), NOW_MS + 8_000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_answer_is_not_taken_for_skew() {
        host::simulate(NOW_MS);
        let read = |ago_ms| Reading::of(NOW_MS - ago_ms, Duration::from_millis(900)).now_ms();
        assert_eq!([read(800), read(5_000)], [NOW_MS, NOW_MS - 5_000]);
    }
}

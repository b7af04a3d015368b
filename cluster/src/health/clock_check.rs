//! Tracks whether a majority agrees with this node's wall clock. The leader logs the result, so that a wrong clock
//! cannot delete data early.

use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::host;
use roost_storage::command::Command;
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::store::{Store, Times};
use tokio::time::Instant;

use super::agreement::{ClockComparison, ClockTrust};
use super::reached_time::ReachedTime;
use crate::group::Group;
use crate::wire::millis;

/// A node with a wrong clock that is re-elected after a transfer keeps leading for this long: it may be the only one
/// that reaches a majority.
const HANDOVER_INTERVAL: Duration = Duration::from_secs(60);

/// The result of the latest comparison of clocks.
#[derive(Default)]
pub(crate) struct ClockCheck {
    observations: Mutex<Observations>,
}

#[derive(Default)]
struct Observations {
    clocks: ClockComparison,
    /// The instant of the last comparison, and this node's wall clock then.
    compared: Option<(Instant, u64)>,
    /// When this node became leader, or last proposed its clock status.
    reported_at: Option<Instant>,
    /// The term and time of the last leadership transfer caused by a wrong clock.
    handed_over: Option<(u64, Instant)>,
}

impl Observations {
    /// Whether a majority confirmed this node's clock, and the clock has not jumped since.
    fn is_shared(&self) -> bool {
        let has_not_jumped = self.compared.is_some_and(|(then, unix_ms)| {
            let expected_ms = unix_ms.saturating_add(millis(then.elapsed()));
            host::unix_ms().abs_diff(expected_ms) <= CLOCK_SKEW_MS
        });
        has_not_jumped && self.clocks.trust == ClockTrust::Shared
    }
}

impl ClockCheck {
    /// `began` is when the comparison began, by the monotonic clock and the wall clock.
    pub(crate) fn compared(&self, clocks: ClockComparison, began: (Instant, u64)) {
        let mut observations = self.observations.lock();
        if observations.clocks.trust != clocks.trust {
            let ahead_s = clocks.ahead_ms / 1_000;
            match clocks.trust {
                ClockTrust::Shared => {
                    tracing::info!("this node's clock agrees with a majority of the nodes");
                }
                ClockTrust::Unknown => tracing::warn!(
                    "too few nodes confirm this node's clock: a clock jump is accepted only if it persists"
                ),
                ClockTrust::Contradicted => tracing::error!(
                    ahead_s,
                    "this node's clock is wrong according to a majority of the nodes: it will not be the leader"
                ),
            }
        }

        observations.clocks = clocks;
        observations.compared = Some(began);
    }

    /// This node's clock status, and its lead over the majority's clock in milliseconds.
    pub(crate) fn trust(&self) -> (ClockTrust, i64) {
        let observations = self.observations.lock();
        (observations.clocks.trust, observations.clocks.ahead_ms)
    }

    /// The settled time for deletions that would result if this leader reported its clock now.
    pub(crate) fn settles_at_ms(&self, store: &Store) -> u64 {
        let (observations, now_ms) = (self.observations.lock(), host::unix_ms());
        if observations.is_shared() {
            return now_ms;
        }
        let ran_ms = observations.reported_at.map_or(0, |since| millis(since.elapsed()));
        let Times { settled_ms, .. } = store.times();
        let extrapolated_ms = settled_ms.saturating_add(ran_ms);
        if now_ms.abs_diff(extrapolated_ms) <= CLOCK_SKEW_MS {
            now_ms
        } else {
            extrapolated_ms.min(now_ms)
        }
    }

    /// Proposes this node's clock status if it is the leader. Returns whether that succeeded.
    pub(crate) async fn propose(&self, group: &Group) -> bool {
        let (shared, reported_at) = {
            let observations = self.observations.lock();
            (observations.is_shared(), observations.reported_at)
        };
        let (now, Some(reported_at)) = (Instant::now(), reported_at) else { return false };
        let ran_ms = millis(now.saturating_duration_since(reported_at));
        let Ok(reached) = ReachedTime::read(group).await else { return false };
        let next = reached.after_report(group.store().times(), host::unix_ms(), ran_ms);
        let is_changed = next != reached;
        let commands = is_changed.then(|| next.command()).into_iter();
        let commands = commands.chain([Command::Clock { shared, ran_ms }]).collect();
        let is_committed = group.propose_as_leader(commands).await;
        if is_committed {
            self.observations.lock().reported_at = Some(now);
        }
        is_committed
    }

    /// Whether a leader with a wrong clock should transfer leadership in this term. A lost request is retried.
    pub(crate) fn may_hand_over(&self, term: u64) -> bool {
        let (mut observations, now) = (self.observations.lock(), Instant::now());
        let is_allowed = observations
            .handed_over
            .is_none_or(|(then, at)| then == term || now.duration_since(at) >= HANDOVER_INTERVAL);
        if is_allowed {
            observations.handed_over = Some((term, now));
        }
        is_allowed
    }

    /// Starts to measure how long this node has led, unless it does so already.
    pub(crate) fn record_leading(&self) {
        self.observations.lock().reported_at.get_or_insert_with(Instant::now);
    }

    /// Ends that measurement.
    pub(crate) fn record_following(&self) {
        self.observations.lock().reported_at = None;
    }
}

//! The log's two clocks.
//!
//! Messages are *stamped* with the leader's clock. Permanent deletions use the *settled* time instead, so that a clock
//! that is wrong by weeks cannot delete data early. Settled time advances by the leader's monotonic clock. It follows a
//! wall clock jump only once a majority's clocks confirm it, or the jump has persisted for a quarter of its size, at
//! most a day.
//!
//! ```text
//! stamps    ──────▶│ jump ahead ├──────▶┐ the clock is corrected: stamps roll back
//! settled   ──────▶──────────────────────▶
//! ```
//!
//! Stamps roll back past the settled time only if a majority confirms that. A dedup record stamped before a rollback
//! counts as no later than the rollback. Otherwise the oldest record would block the expiry of all others until its
//! stamp was reached.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::records::State;
use crate::command::{Rejection, Reply};
use crate::limits::{CLOCK_SKEW_MS, CLOCK_STAY_MS, MAX_CAME_BACK, MAX_JUMPS, TIME_JUMP_MS};
use crate::version;

/// The time state, apart from the newest timestamp.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Time {
    /// The time used for permanent deletions, in milliseconds since the Unix epoch.
    settled_ms: u64,
    /// How long an unconfirmed clock jump has persisted, in milliseconds.
    waited_ms: u64,
}

/// A timestamp rollback.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rollback {
    /// The number of the dedup record that came next.
    dedup_next: u64,
    /// The time after the rollback.
    to_ms: u64,
}

impl Time {
    /// Starts at a trusted time.
    pub(crate) fn since(settled_ms: u64) -> Self {
        Self { settled_ms, ..Self::default() }
    }
}

impl State {
    /// Applies a batch's timestamp.
    pub(crate) fn stamp(&mut self, at_ms: u64) {
        let is_rollback = self.since(version::SETTLED_TIME)
            && at_ms >= self.versioned.time.settled_ms
            && at_ms.saturating_add(CLOCK_SKEW_MS) < self.now_ms;
        if is_rollback {
            return self.roll_back(at_ms);
        }
        if self.since(version::SETTLED_TIME) && at_ms > self.now_ms.saturating_add(CLOCK_SKEW_MS) {
            let jumps = &mut Arc::make_mut(&mut self.versioned.history).jumped_from_ms;
            if jumps.len() == MAX_JUMPS {
                jumps.remove(0);
            }
            jumps.push(self.now_ms);
        }
        self.now_ms = self.now_ms.max(at_ms);
    }

    /// Rolls timestamps back to `clock_ms`, but not to slightly before where they jumped from: tolerated skew must not
    /// reorder anything.
    fn roll_back(&mut self, clock_ms: u64) {
        let jumps = self.versioned.history.jumped_from_ms.iter().copied();
        let jump_origins =
            jumps.filter(|from_ms| *from_ms <= clock_ms.saturating_add(CLOCK_SKEW_MS));
        let at_ms = jump_origins.max().unwrap_or(0).max(clock_ms);
        let peak_ms = std::mem::replace(&mut self.now_ms, at_ms);
        self.versioned.time.waited_ms = 0;
        let (head, next) = (self.dedup_head, self.dedup_next);
        let history = Arc::make_mut(&mut self.versioned.history);
        history.peak_ms = history.peak_ms.max(peak_ms);
        let rollbacks = &mut history.rollbacks;
        rollbacks.retain(|rollback| rollback.dedup_next > head);
        if rollbacks.len() == MAX_CAME_BACK {
            rollbacks.remove(0);
        }
        rollbacks.push(Rollback { dedup_next: next, to_ms: at_ms });
    }

    /// Whether a clock rollback may have left timestamps out of order among messages younger than `age_ms`.
    pub(crate) fn is_out_of_order(&self, age_ms: u64, now_ms: u64) -> bool {
        self.versioned.history.peak_ms.saturating_add(age_ms) > now_ms
    }

    /// An upper bound on the time of the dedup record with this number, regardless of its timestamp.
    pub(super) fn latest_request_ms(&self, number: u64) -> u64 {
        let later =
            self.versioned.history.rollbacks.iter().filter(|rollback| number < rollback.dedup_next);
        later.map(|rollback| rollback.to_ms).min().unwrap_or(u64::MAX)
    }

    /// Applies the leader's clock report at `at_ms`: whether a majority confirms it, and the time elapsed since the last
    /// report.
    pub(crate) fn apply_clock_report(
        &mut self,
        at_ms: u64,
        is_confirmed: bool,
        elapsed_ms: u64,
    ) -> Result<Reply, Rejection> {
        self.require(version::SETTLED_TIME)?;
        let time = &mut self.versioned.time;
        let passed_ms = time.settled_ms.saturating_add(elapsed_ms).min(self.now_ms);
        time.settled_ms = time.settled_ms.max(passed_ms);
        let offset_ms = at_ms.abs_diff(time.settled_ms);
        if !is_confirmed && offset_ms > CLOCK_SKEW_MS {
            time.waited_ms = time.waited_ms.saturating_add(elapsed_ms);
            if time.waited_ms < (offset_ms / 4).min(CLOCK_STAY_MS) {
                return Ok(Reply::Done);
            }
        }
        if at_ms.saturating_add(CLOCK_SKEW_MS) < self.now_ms {
            self.roll_back(at_ms);
        }
        self.versioned.time.settled_ms = self.now_ms;
        self.versioned.time.waited_ms = 0;
        Ok(Reply::Done)
    }

    /// The time used for permanent deletions.
    pub(crate) fn settled_ms(&self) -> u64 {
        if self.since(version::SETTLED_TIME) { self.versioned.time.settled_ms } else { self.now_ms }
    }

    /// The time used to hide expired messages: the newest timestamp, unless that jumped.
    pub(crate) fn shown_ms(&self) -> u64 {
        let settled_ms = self.settled_ms();
        let jumped = self.now_ms > settled_ms.saturating_add(TIME_JUMP_MS);
        if jumped { settled_ms } else { self.now_ms }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    const HOUR: u64 = 60 * 60 * 1_000;
    const DAY: u64 = 24 * HOUR;
    const START_MS: u64 = 1_000 * DAY;

    fn new() -> State {
        let mut state = State { now_ms: START_MS, ..State::default() };
        state.raise_version(version::SETTLED_TIME, START_MS);
        state
    }

    /// A leader's clock report, timestamped like any entry.
    fn report_clock(state: &mut State, at_ms: u64, is_confirmed: bool, elapsed_ms: u64) {
        state.stamp(at_ms);
        state.apply_clock_report(at_ms, is_confirmed, elapsed_ms).unwrap();
    }

    #[test]
    fn a_clock_jump_expires_nothing_and_can_be_rolled_back() {
        let mut state = new();
        state.stamp(START_MS + 40 * DAY);
        assert_eq!((state.now_ms, state.settled_ms()), (START_MS + 40 * DAY, START_MS));
        assert_eq!(state.shown_ms(), START_MS, "and hides nothing");
        state.stamp(START_MS + HOUR);
        assert_eq!(state.now_ms, START_MS + HOUR);
        state.stamp(START_MS + 40 * DAY);
        state.stamp(START_MS + HOUR - 5);
        assert_eq!(state.now_ms, START_MS + HOUR, "where they jumped from");
        // Small skew between leaders does not move the time back and forth.
        state.stamp(START_MS + HOUR - CLOCK_SKEW_MS);
        assert_eq!(state.now_ms, START_MS + HOUR);
        // A clock that is behind all that is known changes nothing.
        state.stamp(5);
        assert_eq!(state.now_ms, START_MS + HOUR);
    }

    #[test]
    fn a_majority_settles_the_time_at_once_forward_and_back() {
        let mut state = new();
        report_clock(&mut state, START_MS + 40 * DAY, true, 0);
        assert_eq!(state.settled_ms(), START_MS + 40 * DAY);
        report_clock(&mut state, START_MS + DAY, false, 0);
        assert_eq!(state.now_ms, START_MS + 40 * DAY, "not confirmed by a majority");
        report_clock(&mut state, START_MS + DAY, true, 0);
        assert_eq!((state.now_ms, state.settled_ms()), (START_MS + DAY, START_MS + DAY));
    }

    #[test]
    fn an_unconfirmed_jump_is_accepted_once_it_has_persisted() {
        let mut state = new();
        let (mut at_ms, mut hours) = (START_MS + 40 * DAY, 0);
        while state.settled_ms() < START_MS + 30 * DAY {
            at_ms += HOUR;
            hours += 1;
            report_clock(&mut state, at_ms, false, HOUR);
            assert!(hours <= 24, "{hours}");
        }
        assert_eq!((hours, state.settled_ms()), (24, at_ms));
        // A server that was off overnight catches up within a few hours.
        at_ms += 14 * HOUR;
        for _ in 0..4 {
            at_ms += HOUR;
            report_clock(&mut state, at_ms, false, HOUR);
        }
        assert_eq!(state.settled_ms(), at_ms);
    }

    #[test]
    fn settled_time_advances_by_monotonic_time_during_a_jump() {
        let mut state = new();
        state.stamp(START_MS + 40 * DAY);
        report_clock(&mut state, START_MS + 40 * DAY + HOUR, false, HOUR);
        assert_eq!(state.settled_ms(), START_MS + HOUR);
    }

    #[test]
    fn dedup_records_from_a_jump_age_from_the_rollback() {
        let mut state = new();
        state.dedup_next = 5;
        state.stamp(START_MS + 40 * DAY);
        state.stamp(START_MS + HOUR);
        assert_eq!(
            (state.latest_request_ms(4), state.latest_request_ms(5)),
            (START_MS + HOUR, u64::MAX)
        );
        for _ in 0..2 * MAX_CAME_BACK {
            state.dedup_next += 1;
            state.stamp(START_MS + 40 * DAY);
            state.stamp(START_MS + 2 * HOUR);
        }
        assert_eq!(state.versioned.history.rollbacks.len(), MAX_CAME_BACK);
        assert_eq!(state.latest_request_ms(4), START_MS + 2 * HOUR);
        state.dedup_head = state.dedup_next;
        state.stamp(START_MS + 40 * DAY);
        state.stamp(START_MS + 3 * HOUR);
        assert_eq!(state.versioned.history.rollbacks.len(), 1, "expired rollbacks are dropped");
    }

    #[test]
    fn version_1_uses_only_the_newest_timestamp() {
        let mut state = State { now_ms: START_MS, ..State::default() };
        state.stamp(START_MS + 40 * DAY);
        state.stamp(START_MS);
        assert_eq!((state.now_ms, state.settled_ms()), (START_MS + 40 * DAY, START_MS + 40 * DAY));
        assert!(state.apply_clock_report(START_MS, true, 0).is_err());
    }
}

//! When an erasure pass is due, and whose turn it is.

use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::retention::erasure::{Setting, Stage};

use crate::progress::{Erasure, Pass};

/// A round of turns takes the deadline divided by this, and one turn an hour at most.
const ROUNDS_PER_DEADLINE: u64 = 32;
const MAX_TURN_MS: u64 = 60 * 60 * 1_000;

/// Whether the member with this rank among so many may work on its tables now. The cluster's time decides, so nodes need
/// not agree on anything, and one that is down holds up no other.
pub(super) fn has_turn(setting: Setting, (rank, members): (usize, usize), now_ms: u64) -> bool {
    let members = members.max(rank + 1) as u64;
    let turn_ms = (setting.deadline_ms / ROUNDS_PER_DEADLINE / members).clamp(1, MAX_TURN_MS);
    now_ms / turn_ms % members == rank as u64
}

impl Erasure {
    pub(super) fn skips_tables(&self) -> bool {
        self.finished.as_ref().is_some_and(|pass| pass.stage == Stage::Unsupported)
    }

    pub(super) fn erased_before_ms(&self) -> Option<u64> {
        self.finished.as_ref().filter(|_| !self.skips_tables()).map(|pass| pass.began_ms)
    }

    /// A pass that skips the tables does not move the deadline.
    pub(super) fn record_finished(&mut self, pass: Pass) {
        self.since_ms = self.erased_before_ms().or(self.since_ms);
        self.finished = Some(pass);
    }

    pub(super) fn is_overdue(&self, setting: Setting, now_ms: u64) -> bool {
        let start_ms = self.erased_before_ms().or(self.since_ms).unwrap_or(now_ms);
        now_ms > start_ms.saturating_add(setting.deadline_ms)
    }

    fn last_pass_ms(&self, now_ms: u64) -> u64 {
        self.finished.as_ref().map(|pass| pass.began_ms).or(self.since_ms).unwrap_or(now_ms)
    }

    pub(super) fn next_pass_ms(&self, setting: Setting, now_ms: u64) -> u64 {
        setting.next_pass_ms(self.last_pass_ms(now_ms))
    }

    /// Whether a pass began on schedule, and has time to spare.
    pub(super) fn takes_turns(&self, setting: Setting, pass: &Pass, now_ms: u64) -> bool {
        let due_ms = self.next_pass_ms(setting, now_ms);
        pass.began_ms >= due_ms && now_ms < due_ms.saturating_add(setting.deadline_ms / 4)
    }

    pub(super) fn is_request_pending(&self, request_ms: Option<u64>) -> bool {
        request_ms.is_some()
            && request_ms != self.finished.as_ref().and_then(|pass| pass.request_ms)
    }

    /// Whether a new pass begins. A request replaces a scheduled pass, but not a requested one, so that repeated requests
    /// cannot keep every pass from ending. Skipped tables are erased as soon as the store has a recovery copy.
    pub(super) fn is_due(&self, setting: Setting, now_ms: u64, has_copy: bool) -> bool {
        // A clock that was ahead must not postpone anything.
        let is_future = |at_ms: u64| at_ms > now_ms.saturating_add(CLOCK_SKEW_MS);
        let is_requested = self.is_request_pending(setting.requested_ms);
        self.is_outdated
            || match &self.running {
                Some(pass) => {
                    is_future(pass.began_ms)
                        || is_requested && !self.is_request_pending(pass.request_ms)
                }
                None => {
                    is_future(self.last_pass_ms(now_ms))
                        || is_requested
                        || has_copy && self.skips_tables()
                        || now_ms >= self.next_pass_ms(setting, now_ms)
                }
            }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;

    fn pass(day: u64, request_ms: Option<u64>) -> Option<Pass> {
        Some(Pass { began_ms: day * DAY, request_ms, stage: Stage::default(), is_partial: false })
    }

    #[test]
    fn a_pass_is_due_at_half_of_the_deadline_and_after_a_clock_that_was_ahead() {
        for finished in [None, pass(100, None)] {
            let since_ms = Some(if finished.is_some() { 0 } else { 100 * DAY });
            let erasure = Erasure { since_ms, finished, ..Erasure::default() };
            let due =
                [99, 100, 114, 115].map(|day| erasure.is_due(Setting::default(), day * DAY, false));
            assert_eq!(due, [true, false, false, true]);
        }
    }

    #[test]
    fn one_member_has_the_turn_at_a_time_and_each_has_it_within_a_32nd_of_the_deadline() {
        for (deadline_ms, members) in [(600_000, 3), (30 * DAY, 5), (30 * DAY, 1)] {
            let setting = Setting { deadline_ms, ..Setting::default() };
            let mut seen = std::collections::BTreeSet::new();
            for now_ms in (7 * DAY..7 * DAY + deadline_ms / 32).step_by(1_000) {
                let ranks = (0..members).filter(|rank| has_turn(setting, (*rank, members), now_ms));
                let ranks = Vec::from_iter(ranks);
                assert_eq!(ranks.len(), 1);
                seen.extend(ranks);
            }
            assert_eq!(seen.len(), members);
        }
    }

    #[test]
    fn a_pass_that_is_early_or_late_takes_no_turns() {
        let erasure = Erasure { finished: pass(0, None), ..Erasure::default() };
        let takes_turns = |(began, now): (u64, u64)| {
            erasure.takes_turns(Setting::default(), &pass(began, None).unwrap(), now * DAY)
        };
        assert_eq!(
            [(3, 3), (15, 22), (15, 23), (25, 25)].map(takes_turns),
            [false, true, false, false]
        );
    }

    #[test]
    fn skipped_tables_do_not_count_as_erased() {
        let (setting, mut erasure) = (Setting::default(), Erasure::default());
        for (day, stage) in
            [(10, Stage::Erased), (25, Stage::Unsupported), (40, Stage::Unsupported)]
        {
            erasure.record_finished(Pass { stage, ..pass(day, None).unwrap() });
        }
        assert_eq!(erasure.erased_before_ms(), None);
        assert_eq!([40, 41].map(|day| erasure.is_overdue(setting, day * DAY)), [false, true]);
        assert_eq!([false, true].map(|it| erasure.is_due(setting, 41 * DAY, it)), [false, true]);
    }

    #[test]
    fn a_request_replaces_a_scheduled_pass_and_follows_a_requested_one() {
        let setting = Setting { requested_ms: Some(3), ..Setting::default() };
        let is_due = |finished, running| {
            Erasure { finished, running, ..Erasure::default() }.is_due(setting, DAY, false)
        };
        assert!(is_due(pass(0, Some(1)), pass(1, Some(1))));
        assert!(!is_due(pass(0, Some(1)), pass(1, Some(2))));
        assert!(is_due(pass(1, Some(2)), None));
        assert!(!is_due(pass(1, Some(3)), None));
    }
}

//! Detects when enough sessions are active to make delaying pushes and acknowledgements worthwhile.
//!
//! Sessions are counted, not frames: a few clients never wait, however fast they are.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

/// With this many sessions written to in a period, a node is busy until the next one ends.
pub(crate) const BUSY_SESSIONS: u32 = 16;
/// The time for which active sessions are counted.
const PERIOD_MS: u64 = 50;
/// Maximum delay of a push.
const HOLD_MS: u64 = 45;
/// Holds end at multiples of this, so that sessions share timer ticks.
const TICK_MS: u64 = 10;

/// The activity of a node's sessions.
#[derive(Debug)]
pub(crate) struct Load {
    began: Instant,
    busy_sessions: u32,
    /// The latest period with a write in the upper half, and its sessions in the lower.
    active: AtomicU64,
    /// The first period in which the node is no longer busy.
    busy_until: AtomicU32,
}

/// A period's number. It wraps after six years, which costs one wrong count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Period(u32);

impl Load {
    /// A tracker that reports busy from `busy_sessions` active sessions on.
    pub(crate) fn busy_from(busy_sessions: u32) -> Self {
        let (active, busy_until) = Default::default();
        Self { began: Instant::now(), busy_sessions, active, busy_until }
    }

    fn elapsed_ms(&self, now: Instant) -> u64 {
        now.saturating_duration_since(self.began).as_millis() as u64
    }

    /// The period that contains `now`. It is never the default value, which means "no period".
    pub(crate) fn period(&self, now: Instant) -> Period {
        Period((self.elapsed_ms(now) / PERIOD_MS + 1) as u32)
    }

    /// The deadline for output that is delayed now.
    pub(crate) fn hold_until(&self, now: Instant) -> Instant {
        self.began + Duration::from_millis((self.elapsed_ms(now) + HOLD_MS) / TICK_MS * TICK_MS)
    }

    /// Counts a session. The caller does so once a period.
    pub(crate) fn count(&self, Period(period): Period) {
        let none = u64::from(period) << 32;
        let add = |active: u64| if active >> 32 == none >> 32 { active + 1 } else { none + 1 };
        let before = self.active.try_update(Ordering::Relaxed, Ordering::Relaxed, |n| Some(add(n)));
        if before.is_ok_and(|before| add(before) - none >= u64::from(self.busy_sessions)) {
            self.busy_until.store(period.wrapping_add(2), Ordering::Relaxed);
        }
    }

    /// Whether the node is busy in this period.
    pub(crate) fn is_busy(&self, Period(period): Period) -> bool {
        matches!(self.busy_until.load(Ordering::Relaxed).wrapping_sub(period), 1 | 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_sessions_in_one_period_make_a_node_busy_until_the_next_ends() {
        let load = Load::busy_from(BUSY_SESSIONS);
        let period =
            |number: u64| load.period(load.began + Duration::from_millis(number * PERIOD_MS));
        for number in 0..3 {
            (1..BUSY_SESSIONS).for_each(|_| load.count(period(number)));
            assert!(!load.is_busy(period(number)));
        }
        load.count(period(2));
        assert_eq!([2, 3, 4].map(|number| load.is_busy(period(number))), [true, true, false]);
    }

    #[test]
    fn holds_that_begin_close_together_end_together() {
        let load = Load::busy_from(BUSY_SESSIONS);
        let at = |ms| load.began + Duration::from_millis(ms);
        assert_eq!([5, 14, 15].map(|ms| load.hold_until(at(ms))), [50, 50, 60].map(at));
    }
}

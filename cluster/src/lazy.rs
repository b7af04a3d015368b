//! The lazy lane, for bookkeeping that should not have a log entry of its own, which costs a sync on every node.
//!
//! A lazy command waits at its own node. The next command that is not lazy takes it along, so the node's order holds.
//! Otherwise it leaves at a tick of the cluster's clock. All nodes share the ticks, and the leader [gathers](GATHERING)
//! their batches into one entry.

use std::time::Duration;

use tokio::time::Instant;

/// The ticks of [`Wait::Brief`]. With the gathering and the timers' slack, a wait stays within the protocol's 100 ms.
const BRIEF_TICK_MS: u64 = 80;
/// The ticks of [`Wait::Long`], each of which is also a brief one.
const LONG_TICK_MS: u64 = 12 * BRIEF_TICK_MS;
/// How long a batch of lazy commands waits at the leader for those of other nodes.
pub(crate) const GATHERING: Duration = Duration::from_millis(10);

/// How long a command may wait in the lazy lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// It is not lazy.
    None,
    /// Up to 100 ms.
    Brief,
    /// Up to a second.
    Long,
}

impl Wait {
    /// No command waits longer.
    pub const MAX: Duration = Duration::from_secs(1);

    /// The time until a command leaves, from the cluster's time.
    pub(crate) fn until_tick(self, unix_ms: impl FnOnce() -> u64) -> Option<Duration> {
        let tick_ms = match self {
            Self::None => return None,
            Self::Brief => BRIEF_TICK_MS,
            Self::Long => LONG_TICK_MS,
        };
        Some(Duration::from_millis(tick_ms - unix_ms() % tick_ms))
    }
}

/// When a command or a batch is due.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Due {
    /// When its caller gives up.
    pub(crate) deadline: Instant,
    /// How long it may wait for others, if it is lazy.
    pub(crate) lazy_until: Option<Instant>,
}

impl Due {
    /// For what is not lazy.
    pub(crate) fn now(deadline: Instant) -> Self {
        Self { deadline, lazy_until: None }
    }

    /// For a batch at the leader.
    pub(crate) fn at_leader(deadline: Instant, is_lazy: bool) -> Self {
        Self { deadline, lazy_until: is_lazy.then(|| Instant::now() + GATHERING) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_leave_at_shared_ticks_within_their_time() {
        let leaves_at = |wait: Wait, ms| ms + wait.until_tick(|| ms).unwrap().as_millis() as u64;
        assert_eq!([0, 79, 80, 950].map(|ms| leaves_at(Wait::Brief, ms)), [80, 80, 160, 960]);
        assert_eq!([0, 959, 960].map(|ms| leaves_at(Wait::Long, ms)), [960, 960, 1_920]);
        assert!(Duration::from_millis(LONG_TICK_MS) + GATHERING < Wait::MAX);
        assert_eq!(Wait::None.until_tick(|| 0), None);
    }
}

//! The replicated state of eviction: deleting the oldest messages and queue items when they fill a node's disk.
//!
//! Eviction goes in rounds. A node that is short of space begins one by naming a cutoff time. The leader deletes what
//! is older and finishes the round. The node then reclaims the space, and says when it has it back. All of this is in
//! the log, so neither a restart nor a new leader deletes twice for one shortage.

use serde::{Deserialize, Serialize};

/// Where eviction stands. Whether it is enabled is in [`Oldest`](crate::note::Oldest).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Eviction {
    /// Counts the changes of this state and of the settings. A step that was decided on another version is refused.
    pub version: u64,
    /// How many rounds have begun.
    pub rounds: u64,
    /// Nothing younger is evicted, in milliseconds; 0 for no minimum.
    pub min_age_ms: u64,
    /// The running round deletes what was sent before this time, in milliseconds since the Unix epoch; 0 between rounds.
    pub cutoff_ms: u64,
    /// The node that began the last round, until its space is back.
    pub waiting: Option<Shortage>,
}

/// A node that is short of disk space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shortage {
    /// Its ID.
    pub node: u64,
    /// The bytes that its store and log took when the round began.
    pub held: u64,
}

/// A step of eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EvictStep {
    /// Begins a round. Refused while eviction is disabled or a round runs.
    Begin {
        /// What was sent before this time goes, in milliseconds since the Unix epoch.
        before_ms: u64,
        /// The node that is short of space.
        node: u64,
        /// The bytes that its store and log take.
        held: u64,
    },
    /// Ends the running round: nothing more is deleted for it.
    Finish,
    /// The node that began the last round has its space back.
    Recovered,
}

impl Eviction {
    /// Whether a round is deleting.
    pub fn is_running(self) -> bool {
        self.cutoff_ms > 0
    }

    /// The newest send time that the minimum age allows to evict at `now_ms`.
    pub fn old_enough_ms(self, now_ms: u64) -> Option<u64> {
        if self.min_age_ms == 0 { Some(u64::MAX) } else { now_ms.checked_sub(self.min_age_ms) }
    }

    /// The newest send time that the running round covers. While stamps are behind the cutoff, because a clock was set
    /// back, it would cover new messages, so it covers none.
    pub(crate) fn covers_to_ms(self, stamped_ms: u64, now_ms: u64) -> Option<u64> {
        let to_ms = self.cutoff_ms.checked_sub(1).filter(|to_ms| *to_ms < stamped_ms)?;
        Some(to_ms.min(self.old_enough_ms(now_ms)?))
    }
}

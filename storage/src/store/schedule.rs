//! Schedules checkpoints and disk space reclamation by time and log size. Memory pressure is handled elsewhere. The
//! caller provides the time.
//!
//! The log is already durable, so a checkpoint only shortens it and the next start. Each one rewrites the records of every
//! user and conversation that changed, so a quiet node writes few.

use std::time::Duration;

use super::Store;
use crate::engine::Goal;
use crate::limits::RECLAIM_SHARE;

/// After this long, any applied entry makes a checkpoint due.
const MAX_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// A long log or a large deletion makes one due after this long.
const MIN_INTERVAL: Duration = Duration::from_secs(60);
/// The least time between two rounds of reclaiming while disk space is scarce.
const LOW_SPACE_INTERVAL: Duration = Duration::from_secs(10);
/// Bytes of log that count as long.
const LONG_LOG_BYTES: u64 = 32 * 1024 * 1024;
/// While disk space is scarce, this many bytes of log or dirty state make a checkpoint due at once, which ends their claim
/// on the disk.
const LOW_SPACE_BYTES: u64 = 8 * 1024 * 1024;

/// The log since the last scheduled checkpoint.
#[derive(Debug, Clone, Copy, Default)]
pub struct LogTail {
    /// Its applied entries.
    pub entries: u64,
    /// Its bytes.
    pub bytes: u64,
}

/// A maintenance task that is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Chore {
    /// [`Store::checkpoint`].
    Checkpoint,
    /// A checkpoint, followed by [`Store::reclaim_for`].
    Reclaim(Goal),
}

/// One node's schedule. Times count from its start.
#[derive(Debug, Default)]
pub struct Schedule {
    max_entries: u64,
    keep_entries: u64,
    checkpointed: Duration,
    reclaimed: Duration,
    /// When disk space was last scarce.
    low_space_at: Option<Duration>,
    /// Whether the current disk shortage still needs a compaction of the garbage that routine reclamation leaves.
    needs_compaction: bool,
}

impl Schedule {
    /// `max_entries` make a checkpoint due at once. `keep_entries` is what the log keeps behind one.
    pub fn new(max_entries: u64, keep_entries: u64) -> Self {
        Self { max_entries, keep_entries, ..Self::default() }
    }

    /// Records a checkpoint.
    pub fn checkpointed(&mut self, now: Duration) {
        self.checkpointed = now;
    }

    /// Records that reclaiming is still running.
    pub fn reclaiming(&mut self, now: Duration) {
        self.reclaimed = now;
    }

    /// The task that the caller must start now.
    pub fn next(
        &mut self,
        store: &Store,
        now: Duration,
        log: LogTail,
        is_scarce: bool,
    ) -> Option<Chore> {
        let since = |then| now.saturating_sub(then);
        if is_scarce {
            self.needs_compaction |=
                self.low_space_at.replace(now).is_none_or(|then| since(then) >= MAX_INTERVAL);
        }
        let (goal, interval, share) = match is_scarce {
            true => (Goal::Space, LOW_SPACE_INTERVAL, 4 * RECLAIM_SHARE),
            false => (Goal::Routine, MIN_INTERVAL, RECLAIM_SHARE),
        };
        // A rebuild holds up the node, so its deleted data stays, and stays counted, until the space is needed.
        if since(self.reclaimed) >= interval
            && (is_scarce || !store.cold.needs_copy())
            && (is_scarce && std::mem::take(&mut self.needs_compaction)
                || store.is_worth_reclaiming(store.released_bytes(), share))
        {
            self.reclaimed = now;
            return Some(Chore::Reclaim(goal));
        }
        let unwritten_bytes = || log.bytes.max(store.dirty_bytes() as u64);
        let interval = if log.entries >= self.max_entries
            || is_scarce && unwritten_bytes() >= LOW_SPACE_BYTES
        {
            Duration::ZERO
        } else if log.entries >= self.keep_entries || log.bytes >= LONG_LOG_BYTES {
            MIN_INTERVAL
        } else {
            MAX_INTERVAL
        };
        let is_due = log.entries > 0 && since(self.checkpointed) >= interval;
        (is_due || store.cold.is_copy_due()).then_some(Chore::Checkpoint)
    }
}

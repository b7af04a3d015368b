//! How a replica is set up.

use crate::timing::Timing;
use crate::types::NodeId;
use crate::{checkpoints, host};

/// Entries that are kept in the log behind the newest checkpoint, unless somebody says how many.
pub const LOG_KEEP_ENTRIES: u64 = 20_000;

/// How a replica is set up.
#[derive(Clone)]
pub struct ReplicaOptions {
    /// This node's number.
    pub node_id: NodeId,
    /// Entries kept in the log behind the newest checkpoint, for followers that were away.
    pub log_keep_entries: u64,
    /// Bytes of log files that these may take, at most, once a checkpoint covers them.
    pub log_keep_bytes: u64,
    /// Bytes of log files that are kept, at most, for a follower that needs them; while it gets a
    /// snapshot and goes through what came meanwhile, as many more as the [state](crate::purge) takes.
    pub log_hold_bytes: u64,
    /// Bytes of log files that are kept for a follower in any case, at most: room that the disk must have.
    pub log_limit_bytes: u64,
    /// Entries applied since the newest checkpoint that make the next one due.
    pub checkpoint_entries: u64,
    /// The wall clock that stamps proposals, in milliseconds since the Unix epoch.
    pub clock: fn() -> u64,
    /// Its timers.
    pub timing: Timing,
    /// Whether it stands for election only when no other node can win.
    pub avoid_leading: bool,
}

impl ReplicaOptions {
    /// The defaults, on the system's clock.
    pub fn new(node_id: NodeId) -> Self {
        Self {
            node_id,
            log_keep_entries: LOG_KEEP_ENTRIES,
            log_keep_bytes: 128 * 1024 * 1024,
            log_hold_bytes: 1024 * 1024 * 1024,
            log_limit_bytes: 16 * 1024 * 1024 * 1024,
            checkpoint_entries: checkpoints::due_entries(node_id),
            clock: host::unix_ms,
            timing: Timing::default(),
            avoid_leading: false,
        }
    }
}

//! Replica configuration.

use crate::timing::Timing;
use crate::types::NodeId;
use crate::{checkpoints, host};

/// Default number of log entries kept before the latest checkpoint.
pub const LOG_KEEP_ENTRIES: u64 = 20_000;

/// How a replica is set up.
#[derive(Clone)]
pub struct ReplicaOptions {
    /// This node's ID.
    pub node_id: NodeId,
    /// Entries kept in the log behind the newest checkpoint, for followers that were away.
    pub log_keep_entries: u64,
    /// Bytes of log files that these may take, at most, once a checkpoint covers them.
    pub log_keep_bytes: u64,
    /// Maximum bytes of log kept for a follower that needs them. While it receives a snapshot and catches up, the size
    /// of the [state](crate::purge) is added.
    pub log_hold_bytes: u64,
    /// Hard limit on the bytes of log kept for a follower. The disk must have this much space.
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

//! The store's option and result types.

use std::path::PathBuf;

use super::thresholds::Thresholds;
use crate::command::{Effect, Outcome};
use crate::limits;
use crate::model::{LogPosition, ShardId};

/// How a store is set up.
#[derive(Debug, Clone)]
pub struct StoreOptions {
    /// The shard, part of every key.
    pub shard: ShardId,
    /// Dirty state that the hot tier may hold; past it, [`Store::apply`](crate::store::Store::apply) waits
    /// for a checkpoint.
    pub dirty_bytes: usize,
    /// Size of the cache of decoded message segments, in bytes.
    pub segment_cache_bytes: usize,
    /// Capacity of the in-memory dedup filter. With more records in the window, every request is looked up.
    pub seen_records: usize,
    /// How many eighths (up to 7) early a checkpoint is due if it is the first, or if its predecessor was not triggered
    /// by size. Replicas apply the same entries, so different values stagger their checkpoints. They stay staggered,
    /// since all others are due at the same size.
    pub checkpoint_early: u8,
    /// Whether `apply` runs the checkpoint itself when it would have to wait (simulation, tests),
    /// instead of waiting for the thread that calls [`Store::checkpoint`](crate::store::Store::checkpoint).
    pub inline_checkpoints: bool,
    /// Whether opening recounts all records, and rejects a cold tier that does not match its newest checkpoint. For
    /// engines that may lose flushed data
    /// ([`EngineKind::may_lose_flushed`](crate::engine::EngineKind::may_lose_flushed)).
    pub verify: bool,
    /// Whether positions may leave indexes out. Raft never does; openraft's storage suite does.
    pub index_gaps: bool,
    /// The production values, except in tests.
    pub thresholds: Thresholds,
}

impl StoreOptions {
    /// Capacity of the cache of records that left the hot tier, in bytes.
    pub(super) fn recent_bytes(&self) -> usize {
        self.dirty_bytes / 2
    }

    /// Capacity of the cache of reads from the engine, in bytes.
    pub(super) fn read_cache_bytes(&self) -> usize {
        self.dirty_bytes / 8
    }

    /// Capacity of the query summary caches, in bytes. The minimum keeps them in use in tests with a tiny dirty limit.
    pub(super) fn summary_bytes(&self) -> usize {
        (self.dirty_bytes / 4).max(64 * 1024)
    }

    /// The active generation's size at which a checkpoint is due: half the dirty limit, or less to stagger the replicas.
    pub(super) fn due_bytes(&self, was_size_triggered: bool) -> usize {
        let early = if was_size_triggered { 0 } else { self.checkpoint_early.min(7) };
        self.dirty_bytes / 16 * usize::from(8 - early)
    }
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            shard: ShardId(0),
            dirty_bytes: limits::DEFAULT_DIRTY_BYTES,
            segment_cache_bytes: limits::SEGMENT_CACHE_BYTES,
            seen_records: limits::MAX_SEEN_RECORDS,
            checkpoint_early: 0,
            inline_checkpoints: false,
            verify: false,
            index_gaps: false,
            thresholds: Thresholds::SHIPPED,
        }
    }
}

/// A log entry's payload.
#[derive(Debug, Clone, Copy)]
pub enum Payload<'a> {
    /// Nothing: a new leader's first entry.
    Blank,
    /// The cluster's membership, opaque here and kept with the position.
    Membership(&'a [u8]),
    /// An encoded [`Batch`](crate::command::Batch).
    Batch(&'a [u8]),
}

/// The result of applying an entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Applied {
    /// An outcome for each command of the batch, in order.
    pub outcomes: Vec<Outcome>,
    /// Hints for this node.
    pub effects: Vec<Effect>,
}

/// The newest applied entry and the current membership.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppliedState {
    /// The newest applied entry.
    pub applied: Option<LogPosition>,
    /// The membership's bytes, with the position of its entry.
    pub membership: Option<(LogPosition, Vec<u8>)>,
}

/// A 128-bit digest of the whole logical state. Equal applied position, equal digest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Digest(pub u128);

impl std::fmt::Display for Digest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// The two times of the log, in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Times {
    /// The newest stamp.
    pub now_ms: u64,
    /// The time used for permanent deletions.
    pub settled_ms: u64,
}

/// A resume token: a position in one cluster's history, distinct from the same position in a cluster restored from its
/// backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Mark {
    /// The epoch in which it was issued.
    pub epoch: u64,
    /// How much of the log it covers.
    pub at: u64,
}

/// The store's record counts. A checkpoint stores them, so the order of the fields is format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Counts {
    /// Users that were ever named.
    pub users: u64,
    /// Conversations, without the deleted ones.
    pub conversations: u64,
    /// Messages.
    pub messages: u64,
    /// References in all queues.
    pub references: u64,
    /// Registered devices.
    pub devices: u64,
    /// Records in the dedup window.
    pub dedup: u64,
}

/// Tier sizes and positions, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TierStats {
    /// Bytes changed since the last checkpoint began, and those being written.
    pub dirty_bytes: usize,
    /// Clean bytes kept for reading.
    pub warm_bytes: usize,
    /// The newest checkpoint.
    pub checkpoint: Option<LogPosition>,
    /// Bytes of the cold tier.
    pub cold_bytes: u64,
}

/// A finished snapshot file in the store's folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotFile {
    /// The path, relative to the disk's root.
    pub path: PathBuf,
    /// Its length in bytes.
    pub len: u64,
    /// The state it holds.
    pub state: AppliedState,
}

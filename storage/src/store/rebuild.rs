//! Rebuilding an engine that neither survives every power loss nor erases (sled) from the cold tier's recovery copy.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::Store;
use crate::engine::Compacted;
use crate::engine::sled::SledEngine;
use crate::fs::Disk;
use crate::model::ShardId;
use crate::{Fault, cold};

/// A checkpoint writes each byte into its journal, and sled takes about twice as much again.
const CHECKPOINT_FACTOR: u64 = 3;
/// sled deletes replaced pages late. They were measured at a fifth of a small store, and at about 30 MiB.
const GARBAGE_DIVISOR: u64 = 4;
const MAX_GARBAGE_BYTES: u64 = 48 << 20;

/// A closed store on sled.
#[derive(Debug, Clone, Copy)]
pub struct SledStore<'a> {
    pub disk: &'a dyn Disk,
    /// The store's directory on that disk.
    pub dir: &'a Path,
    pub shard: ShardId,
    /// sled's own directory.
    pub files: &'a Path,
    /// The newest entry that the log no longer has.
    pub purged: Option<u64>,
}

impl SledStore<'_> {
    /// Calls `open`, which opens the engine and the store. sled's files are discarded first if they were not closed, and
    /// for a second attempt if they are corrupt; but only if the recovery copy and the log have everything.
    ///
    /// # Errors
    /// Those of `open`, and of the disk.
    pub fn open(self, open: impl Fn() -> Result<Store, Fault>) -> Result<Store, Fault> {
        if SledEngine::was_interrupted(self.files) {
            self.discard("they were not closed")?;
        }
        match open() {
            Err(fault) if fault.is_damage() && self.discard(&fault.to_string())? => open(),
            opened => opened,
        }
    }

    fn discard(self, why: &str) -> Result<bool, Fault> {
        if !self.files.exists() || !cold::can_rebuild(self.disk, self.dir, self.shard, self.purged)?
        {
            return Ok(false);
        }
        tracing::warn!("discarding sled's files, which the recovery copy replaces: {why}");
        SledEngine::discard(self.files).map(|()| true)
    }
}

impl Store {
    /// Records the bytes that the recovery copy may add to the disk: for good, and during a rebuild.
    pub fn note_copy_space(&self, spare: u64, max: u64) {
        self.cold.note_copy_space(spare, max);
    }

    /// Whether its engine has a recovery copy.
    pub fn has_copy(&self) -> bool {
        self.cold.has_copy()
    }

    /// Whether its engine needs a recovery copy, and the disk has no space for one.
    pub fn lacks_space_for_copy(&self) -> bool {
        self.cold.lacks_space_for_copy()
    }

    /// The disk space that must stay free for the next checkpoint, beyond the fixed reserve.
    pub fn checkpoint_reserve(&self) -> u64 {
        if !self.cold.needs_copy() {
            return 0;
        }
        let garbage = (self.tier_stats().cold_bytes / GARBAGE_DIVISOR).min(MAX_GARBAGE_BYTES);
        CHECKPOINT_FACTOR * self.hot.read().dirty_bytes() as u64 + garbage
    }

    /// Whether a rebuild is running.
    pub fn is_rebuilding(&self) -> bool {
        self.is_rebuilding.load(Ordering::Relaxed)
    }

    /// Writes a new copy while checkpoints wait, and then a new engine while applies and queries wait too.
    pub(super) fn rebuild(&self) -> Result<Compacted, Fault> {
        let _no_checkpoint = self.maintenance.lock();
        self.is_rebuilding.store(true, Ordering::Relaxed);
        let rebuilt = self.guard_tier_change(|| self.cold.rebuild(|work| self.exclusively(work)));
        self.is_rebuilding.store(false, Ordering::Relaxed);
        rebuilt
    }

    /// Runs `work` while no entry is applied and no query runs. The caller holds `maintenance`.
    pub(super) fn exclusively<T>(&self, work: impl FnOnce() -> T) -> T {
        let _between_batches = self.applier.lock();
        let _no_query = self.gate.write();
        work()
    }
}

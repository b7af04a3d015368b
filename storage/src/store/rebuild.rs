//! Rebuilding an engine that neither survives every power loss nor erases (sled) from the cold tier's recovery copy.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::Store;
use crate::engine::Compacted;
use crate::engine::sled::SledEngine;
use crate::fs::Disk;
use crate::model::ShardId;
use crate::{Fault, cold};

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

    /// Whether it returns disk space and erases only by a rebuild, during which it answers nothing.
    pub fn needs_rebuilds(&self) -> bool {
        self.cold.needs_copy()
    }

    /// Whether a rebuild would do anything now.
    pub fn would_rebuild(&self) -> bool {
        self.cold.would_rebuild()
    }

    /// Records that a rebuild is due. Only the cluster knows when this node can be spared for it.
    pub fn request_rebuild(&self) {
        self.wants_rebuild.store(true, Ordering::Relaxed);
    }

    /// Whether a rebuild was requested since the last one.
    pub fn wants_rebuild(&self) -> bool {
        self.wants_rebuild.load(Ordering::Relaxed)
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
        self.wants_rebuild.store(false, Ordering::Relaxed);
        rebuilt
    }

    /// Runs `work` while no entry is applied and no query runs. The caller holds `maintenance`.
    pub(super) fn exclusively<T>(&self, work: impl FnOnce() -> T) -> T {
        let _between_batches = self.applier.lock();
        let _no_query = self.gate.write();
        work()
    }
}

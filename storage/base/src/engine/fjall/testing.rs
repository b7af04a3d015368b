//! fjall helpers for other crates' tests. Not used in production.

use std::fs;
use std::path::Path;

use fjall::{Database, Keyspace, KvSeparationOptions};

use super::lsm::{self, Lsm};
use super::{FjallEngine, TableSize, fault, keyspaces, open_keyspace, options};
use crate::Fault;
use crate::engine::{Change, ChangeRef, Direction, Engine, Feed, Visitor, visit_pairs};
use crate::fs::real::sync_folder;
use crate::limits::ENGINE_CACHE_BYTES;

impl FjallEngine {
    /// Opens it with full tables of at least 256 KiB instead of 4 MiB, so that tests reach many ranges with little data.
    pub fn with_small_tables(path: &Path) -> Result<Self, Fault> {
        Self::open_idle(path, ENGINE_CACHE_BYTES, TableSize::SMALL)?.start()
    }

    /// Ends background compaction, so that a test on a simulated clock decides when it runs.
    #[must_use]
    pub fn without_thread(mut self) -> Self {
        self.wake = std::sync::mpsc::sync_channel(0).0;
        self.worker = None;
        self
    }

    /// Compacts until nothing is due.
    pub fn await_compaction(&self) -> Result<(), Fault> {
        self.compactor.compact_below(0).map_err(fault)
    }
}

/// Visits the content of every file below a folder, and each decompressed block of those that are tables, whether a
/// manifest names them or not.
pub fn visit_contents(folder: &Path, visit: &mut dyn FnMut(&Path, &[u8])) {
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let Ok(content) = fs::read(&path) else {
            visit_contents(&path, visit);
            continue;
        };
        // Preallocated files end in megabytes of zeros.
        visit(
            &path,
            &content[..content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)],
        );
        lsm::blocks(&content).for_each(|block| visit(&path, &block));
    }
}

/// fjall as release ede8f65 used it: large values in blob files, and fjall's own compaction, here on request.
pub struct BlobEngine {
    keyspace: Keyspace,
    lsm: Lsm,
    _db: Database,
}

impl BlobEngine {
    /// Opens the database in a folder, or creates it.
    pub fn open(path: &Path) -> Result<Self, Fault> {
        let separated = || {
            let values = KvSeparationOptions::default().separation_threshold(192);
            options().with_kv_separation(Some(values.staleness_threshold(0.1).age_cutoff(1.0)))
        };
        let (db, lsm) = open_keyspace(path, ENGINE_CACHE_BYTES, separated)?;
        Ok(Self { keyspace: lsm.keyspace().clone(), lsm, _db: db })
    }
}

impl Engine for BlobEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.keyspace.get(key)?.map(|value| value.to_vec()))
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        let pairs = (start < end).then(|| self.keyspace.range::<&[u8], _>(start..end));
        visit_pairs(
            pairs.into_iter().flatten().map(|pair| Ok(pair.into_inner()?)),
            direction,
            visitor,
        )
    }

    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        changes.iter().try_for_each(|change| self.write_sorted(&mut |sink| sink(change.as_ref())))
    }

    fn write_sorted(&self, feed: &mut Feed<'_>) -> Result<(), Fault> {
        let mut ingestion = self.keyspace.start_ingestion()?;
        feed(&mut |change| match change {
            ChangeRef::Put(key, value) => Ok(ingestion.write(key, value)?),
            ChangeRef::Delete(key) => Ok(ingestion.write_tombstone(key)?),
        })?;
        keyspaces::unless_missing(sync_folder(&self.keyspace.path().join("blobs")))
            .map_err(|error| Fault::io("sync the directory of blob files", error))?;
        Ok(ingestion.finish()?)
    }

    fn writes_sorted_whole(&self) -> bool {
        true
    }

    fn merge_bytes(&self) -> usize {
        0
    }

    fn flush(&self) -> Result<(), Fault> {
        Ok(())
    }

    fn clear(&self) -> Result<(), Fault> {
        self.lsm.clear_as_released().map_err(fault)
    }

    fn reclaim(&self) -> Result<(), Fault> {
        (0..2).try_for_each(|_| self.lsm.compact_as_released(true).map_err(fault))
    }

    /// The step that fjall's worker took after each checkpoint.
    fn tidy(&self) -> Result<(), Fault> {
        self.lsm.compact_as_released(false).map_err(fault)
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        Ok(self.keyspace.disk_space())
    }
}

impl std::fmt::Debug for BlobEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BlobEngine").finish_non_exhaustive()
    }
}

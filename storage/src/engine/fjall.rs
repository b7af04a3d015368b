//! The default engine: fjall 3, a log-structured merge tree.
//!
//! One keyspace holds everything. A checkpoint goes past fjall's journal, straight into tables, and
//! is there as a whole once they are listed: the cold tier writes no journal of its own for it.
//!
//! Checkpoints wait to be merged in the tree's first level. fjall lists what is there, counts it in a
//! byte, and can't read a list again that counted past its end: so they wait for merges before.
//!
//! Nothing else is written. What fjall gathers in memory goes into files whose names it does not sync, and
//! its own `clear` stays in the journal, to be done again at the next start: also to tables that came
//! later. So small writes are small checkpoints, and to clear is to begin another keyspace (`keyspaces`).
//! Where fjall leaves it at a file's content, the names of files are synced here and in `merges`.

mod keyspaces;
mod merges;
mod unchecked;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

use fjall::compaction::filter;
use fjall::config::PartitioningPolicy;
use fjall::{
    AbstractTree as _, Database, Keyspace, KeyspaceCreateOptions, KvSeparationOptions, LsmError,
    PersistMode, Readable as _,
};
use parking_lot::{Mutex, RwLock};

use self::merges::{Merges, sync_blobs};
use super::writeback::Writeback;
use super::{
    Change, ChangeRef, Direction, Engine, EngineSnapshot, Feed, Visitor, cannot_open, is_loss,
    visit_pairs,
};
use crate::Gather as _;
use crate::limits::ENGINE_CACHE_BYTES;
use crate::{Fault, background};

/// Values from this size on, in bytes, are kept beside the tree, so that merging its tables does
/// not write them again: segments of messages, which seldom change once they are full.
const SEPARATE_FROM_BYTES: u32 = 192;
/// Threads that merge tables. With more, one of them passes work to the others again and again
/// while they are busy; and merging is to take its time, so that requests need not wait for it.
const WORKERS: usize = 1;
/// Checkpoints that may be there unmerged when another one comes. Each is looked through by reads, so
/// it is far fewer than the 255 that fjall can list; and more than merges at a low priority are behind
/// in a busy time.
const MAX_UNMERGED: usize = 64;
/// From so many on, merges do not take their time any more: four are what fjall begins one for.
const MERGE_IN_A_HURRY: usize = 8;
/// How often it is looked whether they were merged.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// A fjall database.
pub struct FjallEngine {
    db: Database,
    keyspace: RwLock<Keyspace>,
    writeback: Writeback,
    merges: Merges,
    /// Held while tables are taken in: one checkpoint at a time.
    taking_in: Mutex<()>,
}

impl FjallEngine {
    /// Opens the database in a folder, or makes it.
    pub fn open(path: &Path) -> Result<Self, Fault> {
        Self::with_cache(path, ENGINE_CACHE_BYTES)
    }

    pub(super) fn with_cache(path: &Path, cache_bytes: usize) -> Result<Self, Fault> {
        Self::open_with(path, WORKERS, cache_bytes)
    }

    fn open_with(path: &Path, workers: usize, cache_bytes: usize) -> Result<Self, Fault> {
        let failed = |error: fjall::Error| cannot_open(path, error.into());
        super::await_unlocked(&path.join("lock"))?;
        keyspaces::remove_unfinished(path).map_err(|error| {
            Fault::io(format!("remove an unfinished database in {}", path.display()), error)
        })?;
        unchecked::check(path).map_err(|error| failed(error.into()))?;
        let merges = Merges::of(path);
        let paced = merges.clone();
        let builder = Database::builder(path)
            .cache_size(cache_bytes as u64)
            .max_cached_files(Some(crate::fs::real::engine_files()))
            .manual_journal_persist(true)
            .with_compaction_filter_factories(Arc::new(move |_| Some(Arc::new(paced.clone()))))
            .worker_threads_unchecked(workers);
        // Its workers get the priority of the thread that opens it.
        let opened = background::run(|| builder.open())
            .map_err(|error| Fault::io("start a thread to open fjall", error))?;
        let db = opened.map_err(failed)?;
        let namesakes = keyspaces::older_namesakes(&db, path)?;
        if !namesakes.is_empty() {
            drop(db);
            for folder in namesakes {
                std::fs::remove_dir_all(folder)
                    .map_err(|error| Fault::io("remove a keyspace that was replaced", error))?;
            }
            return Self::open_with(path, workers, cache_bytes);
        }
        keyspaces::count_on(&db, path)
            .map_err(|error| Fault::io("list fjall's version files", error))?;
        let keyspace = RwLock::new(keyspaces::newest(&db)?);
        let taking_in = Mutex::default();
        Ok(Self { db, keyspace, writeback: Writeback::start(), merges, taking_in })
    }

    fn keyspace(&self) -> Keyspace {
        self.keyspace.read().clone()
    }

    /// Removes the files of what merges replaced. fjall keeps them until a later merge comes after a later checkpoint:
    /// an empty one will do, and then it can be told to look.
    fn remove_replaced(&self) -> Result<(), Fault> {
        let keyspace = self.keyspace();
        let _alone = self.taking_in.lock();
        keyspace.start_ingestion()?.finish()?;
        let unseen = self.db.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
        let mut versions = keyspace.tree.get_version_history_lock();
        Ok(versions.maintenance(keyspace.path(), unseen).map_err(fjall::Error::from)?)
    }

    /// Waits until another checkpoint may come.
    ///
    /// # Errors
    /// [`Fault::Engine`] if a merge failed, now or since the last call: fjall merges nothing more then,
    /// and says so only to whoever asks.
    fn await_merges(&self, keyspace: &Keyspace) -> Result<(), Fault> {
        loop {
            self.db.persist(PersistMode::Buffer)?;
            self.merges.check()?;
            let unmerged = keyspace.tree.l0_run_count();
            self.merges.hurry(unmerged >= MERGE_IN_A_HURRY);
            if unmerged < MAX_UNMERGED {
                return Ok(());
            }
            sleep(LOOK_EVERY);
            // fjall looks for a merge once for each checkpoint, and another level's may have been more
            // urgent each time. Nothing is dropped here that an older reader could want.
            if self.db.active_compactions() == 0 {
                let strategy = keyspace.config.compaction_strategy.clone();
                keyspace.tree.compact(strategy, 0).map_err(fjall::Error::from)?;
            }
        }
    }
}

fn options() -> KeyspaceCreateOptions {
    // A merge writes anew whichever of those files it finds outdated by a tenth, which is less than an eviction round
    // deletes. By default it takes only the oldest quarter of them: of three none, and what was taken back would stay.
    let separated = KvSeparationOptions::default()
        .separation_threshold(SEPARATE_FROM_BYTES)
        .staleness_threshold(0.1)
        .age_cutoff(1.0);
    KeyspaceCreateOptions::default()
        .with_kv_separation(Some(separated))
        // By parts of a few KiB. A large table's filter is one block of megabytes else, that no cache
        // holds and each look-up of a new dedup record reads and checks anew.
        .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        .index_block_partitioning_policy(PartitioningPolicy::all(true))
}

impl Engine for FjallEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.keyspace.read().get(key)?.map(|value| value.to_vec()))
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        let keyspace = self.keyspace();
        visit_range(start, end, direction, visitor, |range| keyspace.range::<&[u8], _>(range))
    }

    fn snapshot(&self) -> Option<Box<dyn EngineSnapshot>> {
        Some(Box::new(Moment { keyspace: self.keyspace(), snapshot: self.db.snapshot() }))
    }

    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        // Of several changes of a key the last one stays.
        let pairs = changes.iter().map(|change| (change.key(), change));
        let sorted: BTreeMap<_, _> = pairs.gather();
        self.write_sorted(&mut |sink| sorted.values().try_for_each(|change| sink(change.as_ref())))
    }

    fn merge_bytes(&self) -> usize {
        0
    }

    /// Straight into tables, past journal and memory. fjall syncs them and their folder, then the list
    /// of tables that names them, and then replaces the file that names the list. The large values' files
    /// are in a folder that it does not sync; all of them have their names before the end.
    fn write_sorted(&self, feed: &mut Feed<'_>) -> Result<(), Fault> {
        let keyspace = self.keyspace();
        self.await_merges(&keyspace)?;
        let _alone = self.taking_in.lock();
        self.writeback.expect(keyspace.path());
        let mut ingestion = keyspace.start_ingestion()?;
        feed(&mut |change| {
            match change {
                ChangeRef::Put(key, value) => ingestion.write(key, value)?,
                ChangeRef::Delete(key) => ingestion.write_tombstone(key)?,
            }
            Ok(())
        })?;
        sync_blobs(keyspace.path())
            .map_err(|error| Fault::io("sync the directories of a checkpoint's files", error))?;
        Ok(ingestion.finish()?)
    }

    fn writes_sorted_whole(&self) -> bool {
        true
    }

    fn flush(&self) -> Result<(), Fault> {
        Ok(self.db.persist(PersistMode::SyncAll)?)
    }

    fn clear(&self) -> Result<(), Fault> {
        let mut keyspace = self.keyspace.write();
        *keyspace = keyspaces::next(&self.db, &keyspace)?;
        Ok(())
    }

    /// fjall merges when checkpoints come, and none come to a node at rest. The first time finds what of the
    /// files beside the tree is outdated, the second one writes those anew.
    fn reclaim(&self) -> Result<(), Fault> {
        for _ in 0..2 {
            self.keyspace().major_compact()?;
            self.remove_replaced()?;
        }
        self.merges.check()
    }

    fn tidy(&self) -> Result<(), Fault> {
        // One version before the newest one always stays.
        let is_tidy = self.keyspace().tree.version_free_list_len() <= 1;
        if is_tidy || self.db.active_compactions() > 0 { Ok(()) } else { self.remove_replaced() }
    }

    fn stored_bytes(&self, value: &[u8]) -> usize {
        lz4_flex::block::compress(value).len()
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        // Without the journal, which is never used: a file of 64 MiB that takes no room.
        Ok(self.keyspace().disk_space())
    }
}

/// The keyspace as it was at one moment.
struct Moment {
    keyspace: Keyspace,
    snapshot: fjall::Snapshot,
}

impl EngineSnapshot for Moment {
    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        let range = |range| self.snapshot.range::<&[u8], _>(&self.keyspace, range);
        visit_range(start, end, direction, visitor, range)
    }
}

type Range<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

fn visit_range<'a>(
    start: &'a [u8],
    end: &'a [u8],
    direction: Direction,
    visitor: &mut Visitor<'_>,
    pairs_in: impl FnOnce(Range<'a>) -> fjall::Iter,
) -> Result<(), Fault> {
    if start >= end {
        return Ok(());
    }
    let pairs = pairs_in((Bound::Included(start), Bound::Excluded(end)));
    visit_pairs(pairs.map(|pair| Ok(pair.into_inner()?)), direction, visitor)
}

impl Drop for FjallEngine {
    /// fjall waits for the merge that is under way.
    fn drop(&mut self) {
        self.merges.hurry(true);
    }
}

impl std::fmt::Debug for FjallEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // fjall's own output would print what is stored.
        f.debug_struct("FjallEngine").finish_non_exhaustive()
    }
}

impl From<fjall::Error> for Fault {
    fn from(error: fjall::Error) -> Self {
        let what = format!("fjall: {error}");
        if is_damage(&error) { Self::Corrupt(what) } else { Self::Engine(what) }
    }
}

/// Whether its files are not what it had written. An error that a newer version brings is none until it is named here.
fn is_damage(error: &fjall::Error) -> bool {
    use fjall::Error;
    match error {
        Error::Io(error) | Error::Storage(LsmError::Io(error)) => is_loss(error),
        Error::Storage(_)
        | Error::JournalRecovery(_)
        | Error::Decompress(_)
        | Error::InvalidVersion(_)
        | Error::InvalidTrailer
        | Error::InvalidTag(_)
        | Error::Unrecoverable => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests;

//! The default engine: fjall 3, a log-structured merge tree.
//!
//! One keyspace holds everything, with the values in its tables. A checkpoint bypasses fjall's journal and memtable: it
//! is written as tables, and counts once the manifest names them, so the cold tier needs no journal either.
//!
//! fjall provides the file formats, reads, caches and crash recovery. Roost decides which tables are merged and when,
//! because fjall's strategies bound neither a step's disk space nor how long replaced values stay
//! (`docs/decisions/0010-compaction.md`).

mod lsm;
mod tree;
mod tables;
mod layout;
mod compaction;
mod blobs;
mod keyspaces;
mod unchecked;
pub mod testing;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use fjall::config::PartitioningPolicy;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, LsmError};

use self::compaction::{Compactor, MAX_DEPTH};
use self::layout::{Layout, SPLIT_DIVISOR, TableSize};
use self::lsm::{Item, Lsm, Slice, Table};
use self::tables::Output;
use self::tree::{STAGING, Tree, Version};
use super::{
    Change, ChangeRef, Compacted, Direction, Engine, EngineSnapshot, Feed, Goal, IsLost, Visitor,
    cannot_open, is_loss, visit_pairs,
};
use crate::Fault;
use crate::Gather as _;
use crate::activity::Activity;
use crate::background::Worker;
use crate::limits::ENGINE_CACHE_BYTES;

/// A segment below this size is extended. A larger one costs more to rewrite than another key costs to keep.
const MERGE_BYTES: usize = 128;

/// A fjall database.
pub struct FjallEngine {
    wake: SyncSender<()>,
    /// The compaction thread, which exits when `wake` is dropped.
    worker: Option<Worker>,
    compactor: Arc<Compactor>,
    _db: Database,
}

impl FjallEngine {
    /// Opens or creates the database in a directory.
    pub fn open(path: &Path) -> Result<Self, Fault> {
        Self::with_cache(path, ENGINE_CACHE_BYTES)
    }

    pub(super) fn with_cache(path: &Path, cache_bytes: usize) -> Result<Self, Fault> {
        Self::open_idle(path, cache_bytes, TableSize::SHIPPED)?.start()
    }

    /// Opens it without background compaction.
    fn open_idle(path: &Path, cache_bytes: usize, table_size: TableSize) -> Result<Self, Fault> {
        let (db, lsm) = open_keyspace(path, cache_bytes, options)?;
        let compactor = Arc::new(Compactor::new(Tree::new(&lsm, path), table_size));
        Ok(Self { wake: sync_channel(0).0, worker: None, compactor, _db: db })
    }

    fn start(mut self) -> Result<Self, Fault> {
        if let files @ 1.. = self.current().blob_files {
            tracing::info!(
                files,
                "migrating the store from blob files to tables, in the background"
            );
        }
        let ((wake, woken), compactor) = (sync_channel(1), self.compactor.clone());
        let worker = Worker::start("fjall-compact", move || compactor.run(&woken))
            .map_err(|error| Fault::io("start the compaction thread", error))?;
        (self.wake, self.worker) = (wake, Some(worker));
        Ok(self)
    }

    fn current(&self) -> Arc<Version> {
        self.compactor.tree.current()
    }

    fn wake_compaction(&self) {
        // A full channel will wake it as well.
        let _ = self.wake.try_send(());
    }

    fn step(&self, from: &[u8], goal: Goal, is_lost: &IsLost<'_>) -> Result<Compacted, Fault> {
        self.compactor.check()?;
        let compacted = self.compactor.compact(from, goal, is_lost).map_err(fault)?;
        self.wake_compaction();
        Ok(compacted)
    }

    /// Writes changes into new tables. A range with many of them ends a table, which then needs no splitting.
    fn write_tables(&self, feed: &mut Feed<'_>) -> Result<Output, Fault> {
        let version = self.current();
        let (mut output, stored) = (Output::new(&version.lsm), version.bytes);
        let starts = Layout::of(version.tables.clone(), 0).starts;
        drop(version);
        let (mut ends, mut in_range, mut written) = (&starts[..], 0, 0);
        let mut previous = Slice::empty();
        feed(&mut |change| {
            if change.key() <= &*previous {
                return Err(Fault::invariant("the keys of a sorted write do not ascend"));
            }
            previous = change.key().into();
            // A snapshot is one write, and compresses to about a half.
            let table_bytes = self.compactor.table_bytes(stored.max(written / 2));
            if ends.first().is_some_and(|end| previous >= *end) {
                ends = &ends[ends.partition_point(|end| *end <= previous)..];
                if std::mem::take(&mut in_range) >= table_bytes / SPLIT_DIVISOR {
                    output.end_table().map_err(fault)?;
                }
            }
            in_range += change.size() as u64;
            written += change.size() as u64;
            let value = match change {
                ChangeRef::Put(_, value) => Some(value),
                ChangeRef::Delete(_) => None,
            };
            output.write(Item::new(previous.clone(), value), table_bytes).map_err(fault)
        })?;
        output.end_table().map_err(fault)?;
        Ok(output)
    }
}

/// Opens or creates the database and its one keyspace. fjall starts no threads.
fn open_keyspace(
    path: &Path,
    cache_bytes: usize,
    options: fn() -> KeyspaceCreateOptions,
) -> Result<(Database, Lsm), Fault> {
    let failed = |error: fjall::Error| cannot_open(path, error.into());
    super::await_unlocked(&path.join("lock"))?;
    keyspaces::unless_missing(std::fs::remove_dir_all(path.join(STAGING)))
        .and_then(|_| keyspaces::remove_unfinished(path))
        .map_err(|error| {
            Fault::io(format!("remove unfinished files in {}", path.display()), error)
        })?;
    unchecked::check(path).map_err(|error| failed(error.into()))?;
    let db = lsm::open_database(path, cache_bytes).map_err(failed)?;
    let namesakes = keyspaces::older_duplicates(&db, path)?;
    if !namesakes.is_empty() {
        drop(db);
        for folder in namesakes {
            std::fs::remove_dir_all(folder)
                .map_err(|error| Fault::io("remove a keyspace that was replaced", error))?;
        }
        return open_keyspace(path, cache_bytes, options);
    }
    keyspaces::restore_seqno(&db, path)
        .map_err(|error| Fault::io("list fjall's version files", error))?;
    let had_older = db.keyspace_count() > 1;
    let keyspace = keyspaces::newest(&db, options)?;
    if had_older {
        // Without workers, fjall removes their files only when it closes.
        drop((keyspace, db));
        return open_keyspace(path, cache_bytes, options);
    }
    let lsm = Lsm::new(&db, keyspace);
    lsm.flush_journal().map_err(fault)?;
    Ok((db, lsm))
}

/// A new keyspace's options. They matter only to an earlier release, which has fjall write the tables.
fn options() -> KeyspaceCreateOptions {
    KeyspaceCreateOptions::default()
        .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        .index_block_partitioning_policy(PartitioningPolicy::all(true))
}

impl Engine for FjallEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let version = self.current();
        let value = version.lsm.get(key, version.seqno).map_err(fault)?;
        Ok(value.map(|value| value.to_vec()))
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        self.current().visit(start, end, direction, visitor)
    }

    fn snapshot(&self) -> Option<Box<dyn EngineSnapshot>> {
        Some(Box::new(self.current()))
    }

    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        // Of several changes of a key the last one stays.
        let pairs = changes.iter().map(|change| (change.key(), change));
        let sorted: BTreeMap<_, _> = pairs.gather();
        self.write_sorted(&mut |sink| sorted.values().try_for_each(|change| sink(change.as_ref())))
    }

    fn merge_bytes(&self) -> usize {
        MERGE_BYTES
    }

    fn write_sorted(&self, feed: &mut Feed<'_>) -> Result<(), Fault> {
        self.compactor.check()?;
        self.compactor.compact_below(MAX_DEPTH).map_err(fault)?;
        self.compactor.tree.add(self.write_tables(feed)?).map_err(fault)?;
        self.wake_compaction();
        Ok(())
    }

    fn writes_sorted_whole(&self) -> bool {
        true
    }

    /// Every write is durable on return.
    fn flush(&self) -> Result<(), Fault> {
        self.compactor.check()
    }

    fn clear(&self) -> Result<(), Fault> {
        self.compactor.clear().map_err(fault)
    }

    fn reclaim(&self) -> Result<(), Fault> {
        let mut from = Vec::new();
        while let Compacted::UpTo(next) = self.compact(&from, Goal::Space)? {
            from = next;
        }
        Ok(())
    }

    fn compact(&self, from: &[u8], goal: Goal) -> Result<Compacted, Fault> {
        self.step(from, goal, &|_, _| true)
    }

    fn erase(&self, from: &[u8], is_lost: &IsLost<'_>) -> Result<Compacted, Fault> {
        self.step(from, Goal::Erasure, is_lost)
    }

    fn compaction(&self) -> Activity {
        self.compactor.activity.clone()
    }

    fn tidy(&self) -> Result<(), Fault> {
        self.compactor.check()?;
        self.compactor.tree.remove_replaced().map(drop).map_err(fault)
    }

    fn stored_bytes(&self, value: &[u8]) -> usize {
        lz4_flex::block::compress(value).len()
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        // Without the journal, which is never used: a sparse file of 64 MiB.
        Ok(self.current().bytes)
    }
}

impl EngineSnapshot for Arc<Version> {
    fn bytes_before(&self, key: &[u8]) -> u64 {
        self.tables.iter().filter(|table| **table.last_key() < *key).map(Table::bytes).sum()
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        if start >= end {
            return Ok(());
        }
        let pairs = self.lsm.range(start, end, self.seqno);
        visit_pairs(pairs.map(|pair| pair.map_err(fault)), direction, visitor)
    }
}

impl Drop for FjallEngine {
    fn drop(&mut self) {
        self.compactor.close();
    }
}

impl std::fmt::Debug for FjallEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // fjall's own output would print what is stored.
        f.debug_struct("FjallEngine").finish_non_exhaustive()
    }
}

fn fault(error: LsmError) -> Fault {
    fjall::Error::from(error).into()
}

impl From<fjall::Error> for Fault {
    fn from(error: fjall::Error) -> Self {
        let what = format!("fjall: {error}");
        match error {
            fjall::Error::Io(error) | fjall::Error::Storage(LsmError::Io(error))
                if crate::fs::is_out_of_space(&error) =>
            {
                Self::io("write fjall's files", error)
            }
            error if is_damage(&error) => Self::Corrupt(what),
            _ => Self::Engine(what),
        }
    }
}

/// Whether the error means corruption. Variants from newer fjall versions do not count until they are listed here.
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

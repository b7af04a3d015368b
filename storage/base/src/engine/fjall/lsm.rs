//! Every call into lsm-tree, and fjall's undocumented ones. Neither promises to keep them, so both are pinned.
//!
//! Each call states what it assumes. The test of that name in `tests/assumptions.rs` checks it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use fjall::{Database, Keyspace};
use lsm_tree::blob_tree::{FragmentationEntry, FragmentationMap};
use lsm_tree::compaction::MoveDown;
use lsm_tree::merge::Merger;
pub(super) use lsm_tree::table::writer::LinkedFile as BlobLink;
use lsm_tree::table::{Block, Writer};
use lsm_tree::{
    AbstractTree as _, AnyTree, Checksum, CompressionType, Config, Guard as _, InternalValue,
    SequenceNumberCounter, ValueType,
};
pub(super) use lsm_tree::{Error, Result, SeqNo, Slice};

/// The level of base tables. All others are in level 0, so fjall's own compaction can continue after a rollback.
const LAST_LEVEL: u8 = 6;

/// Opens or creates a database.
///
/// Assumes `nothing_runs_in_the_background`: without workers, fjall neither compacts nor flushes.
pub(super) fn open_database(path: &Path, cache_bytes: usize) -> fjall::Result<Database> {
    Database::builder(path)
        .cache_size(cache_bytes as u64)
        .max_cached_files(Some(crate::fs::real::engine_files()))
        .manual_journal_persist(true)
        .worker_threads_unchecked(0)
        .open()
}

/// Raises the counter from which a database and all its keyspaces take sequence numbers.
///
/// Assumes `the_counter_starts_above_every_table`: there is only that one.
pub(super) fn raise_counter(db: &Database, seqno: SeqNo) {
    db.supervisor.seqno.fetch_max(seqno);
}

/// An immutable sorted file.
///
/// Assumes `a_table_describes_its_items`: its metadata has its exact keys, tombstones and sequence numbers, and the size
/// of its data without the index and the filter.
#[derive(Clone)]
pub(super) struct Table(lsm_tree::Table);

impl Table {
    pub(super) fn id(&self) -> u64 {
        self.0.id()
    }

    pub(super) fn first_key(&self) -> &Slice {
        self.0.metadata.key_range.min()
    }

    pub(super) fn last_key(&self) -> &Slice {
        self.0.metadata.key_range.max()
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.metadata.file_size
    }

    pub(super) fn has_tombstones(&self) -> bool {
        self.0.tombstone_count() > 0
    }

    pub(super) fn highest_seqno(&self) -> SeqNo {
        self.0.get_highest_seqno()
    }

    /// Assumes `blob_pointers_are_decoded`: a table lists what it points to.
    pub(super) fn blob_links(&self) -> Result<Vec<BlobLink>> {
        Ok(self.0.list_blob_file_references()?.unwrap_or_default())
    }

    /// Assumes `a_replaced_table_goes_with_its_last_reader`.
    pub(super) fn delete_when_unused(&self) {
        self.0.is_deleted.store(true, Ordering::Release);
    }
}

fn unwrapped(tables: &[Table]) -> Vec<lsm_tree::Table> {
    tables.iter().map(|table| table.0.clone()).collect()
}

/// One version of a key: a value, a tombstone, or a pointer into a blob file.
#[derive(Clone)]
pub(super) struct Item(InternalValue);

impl Item {
    /// A value or a tombstone, which gets its sequence number when its table is [opened](Lsm::open_table).
    pub(super) fn new(key: Slice, value: Option<&[u8]>) -> Self {
        let kind = if value.is_some() { ValueType::Value } else { ValueType::Tombstone };
        Self(InternalValue::from_components(key, value.unwrap_or_default(), 0, kind))
    }

    pub(super) fn key(&self) -> &Slice {
        &self.0.key.user_key
    }

    pub(super) fn value(&self) -> &[u8] {
        &self.0.value
    }

    pub(super) fn seqno(&self) -> SeqNo {
        self.0.key.seqno
    }

    pub(super) fn is_tombstone(&self) -> bool {
        self.0.is_tombstone()
    }

    /// What it points to, if it is a pointer.
    ///
    /// Assumes `blob_pointers_are_decoded`: a pointer is four LEB128 numbers.
    pub(super) fn blob_link(&self) -> Result<Option<BlobLink>> {
        if self.0.key.value_type != ValueType::Indirection {
            return Ok(None);
        }
        let decode =
            |bytes: &[u8]| bytes.iter().rev().fold(0, |n, byte| n << 7 | u64::from(byte & 0x7f));
        let numbers: Vec<u64> =
            self.value().split_inclusive(|byte| *byte < 0x80).map(decode).collect();
        match numbers[..] {
            [_offset, blob_file_id, on_disk_bytes, bytes] => {
                Ok(Some(BlobLink { blob_file_id, bytes, on_disk_bytes, len: 1 }))
            }
            _ => Err(Error::InvalidHeader("blob pointer")),
        }
    }
}

/// All items of these tables, without using the cache.
///
/// Assumes `a_merge_gives_every_version_newest_first`, in key order, each with its table's sequence number added.
pub(super) fn merged(tables: &[Table]) -> Result<impl Iterator<Item = Result<Item>> + use<>> {
    let scanners = tables.iter().map(|table| table.0.scan()).collect::<Result<_>>()?;
    Ok(Merger::new(scanners).map(|item| item.map(Item)))
}

/// Writes one table.
///
/// Assumes `a_table_counts_once_it_is_registered`: fjall reads it like its own, and removes it at the next start if no
/// manifest names it. The power-loss test checks that finishing syncs the file and the directory.
pub(super) struct TableWriter {
    writer: Writer,
    pub(super) path: PathBuf,
}

/// A table that is complete on disk.
pub(super) struct WrittenTable(PathBuf, Checksum);

impl TableWriter {
    pub(super) fn create(lsm: &Lsm) -> Result<Self> {
        let id = lsm.tree().get_next_table_id();
        let path = lsm.path().join(lsm_tree::file::TABLES_FOLDER).join(id.to_string());
        // Without partitions, a large table's filter is one block that no cache holds, and each lookup reads it again.
        let writer = Writer::new(path.clone(), id, 0)?
            .use_data_block_compression(CompressionType::Lz4)
            .use_partitioned_index()
            .use_partitioned_filter();
        Ok(Self { writer, path })
    }

    pub(super) fn write(&mut self, item: Item) -> Result<()> {
        self.writer.write(item.0)
    }

    /// Returns `None` without items.
    pub(super) fn finish(
        mut self,
        links: impl Iterator<Item = BlobLink>,
    ) -> Result<Option<WrittenTable>> {
        for link in links {
            self.writer.link_blob_file(link.blob_file_id, link.len, link.bytes, link.on_disk_bytes);
        }
        Ok(self.writer.finish()?.map(|(_, checksum)| WrittenTable(self.path, checksum)))
    }
}

/// A file of large values, from a release up to layout 17.
pub(super) struct BlobFile {
    pub(super) id: u64,
    pub(super) path: PathBuf,
}

/// A throwaway tree, in which the next manifest is assembled.
pub(super) struct Staging(AnyTree);

/// The content of the next manifest.
pub(super) struct Manifest<'a> {
    /// The tables that overlap no older one.
    pub(super) bases: &'a [Table],
    /// The other tables, newest first.
    pub(super) others: &'a [Table],
    /// The blob files that stay, each with what is no longer referenced in it.
    pub(super) blob_files: Vec<BlobLink>,
}

/// The tree of one keyspace. Clones share it.
#[derive(Clone)]
pub(super) struct Lsm {
    keyspace: Keyspace,
    counter: SequenceNumberCounter,
}

impl Lsm {
    /// fjall counts on from its tables only if it finds its journal, which is an empty file. So this does.
    ///
    /// Assumes `the_counter_starts_above_every_table`.
    pub(super) fn new(db: &Database, keyspace: Keyspace) -> Self {
        raise_counter(db, keyspace.tree.get_highest_seqno().map_or(0, |highest| highest + 1));
        Self { keyspace, counter: db.supervisor.seqno.clone() }
    }

    fn tree(&self) -> &AnyTree {
        &self.keyspace.tree
    }

    pub(super) fn keyspace(&self) -> &Keyspace {
        &self.keyspace
    }

    pub(super) fn path(&self) -> &Path {
        self.keyspace.path()
    }

    pub(super) fn next_seqno(&self) -> SeqNo {
        self.counter.next()
    }

    /// Writes into a table what fjall has recovered from its journal, which only the first release used.
    ///
    /// Assumes `the_journal_is_flushed_without_workers`.
    pub(super) fn flush_journal(&self) -> Result<()> {
        self.tree().flush_active_memtable(0)
    }

    /// Assumes `a_read_sees_the_manifest_of_its_sequence_number`, and none that is staged or registered later.
    pub(super) fn get(&self, key: &[u8], seqno: SeqNo) -> Result<Option<Slice>> {
        self.tree().get(key, seqno)
    }

    /// Assumes the same as [`Self::get`].
    pub(super) fn range(
        &self,
        start: &[u8],
        end: &[u8],
        seqno: SeqNo,
    ) -> impl DoubleEndedIterator<Item = Result<(Slice, Slice)>> {
        self.tree().range::<&[u8], _>(start..end, seqno, None).map(|pair| pair.into_inner())
    }

    /// Assumes `a_staged_manifest_keeps_the_order_of_tables`: of two that overlap, the newer one comes first.
    pub(super) fn tables(&self) -> Vec<Table> {
        self.tree().current_version().iter_tables().cloned().map(Table).collect()
    }

    /// The size of the tables' data and the blob files.
    pub(super) fn bytes(&self) -> u64 {
        self.tree().disk_space()
    }

    /// The sorted runs above the base tables.
    pub(super) fn depth(&self) -> usize {
        self.tree().l0_run_count()
    }

    /// Opens a new table. Readers add `seqno` to the sequence numbers of its items.
    ///
    /// Assumes `a_table_counts_once_it_is_registered`: the manifest keeps that number.
    pub(super) fn open_table(&self, table: WrittenTable, seqno: SeqNo) -> Result<Table> {
        let (id, config) = (self.tree().id(), self.tree().tree_config());
        let (cache, files) = (config.cache.clone(), config.descriptor_table.clone());
        lsm_tree::Table::recover(table.0, table.1, seqno, id, cache, files, false, false).map(Table)
    }

    /// Adds tables above all others, and writes the manifest atomically. That commits a staged one too.
    ///
    /// Assumes `a_table_counts_once_it_is_registered`.
    pub(super) fn register(&self, tables: &[Table]) -> Result<()> {
        self.tree().register_tables(&unwrapped(tables), None, None, &[], 0)
    }

    pub(super) fn open_staging(&self, path: &Path) -> Result<Staging> {
        let config = Config::new(path, self.counter.clone(), SequenceNumberCounter::default())
            .with_kv_separation(self.tree().tree_config().kv_separation_opts.clone());
        config.open().map(Staging)
    }

    /// Prepares a manifest. It counts once the tables that this returns are [registered](Self::register).
    ///
    /// Assumes `a_staged_manifest_keeps_the_order_of_tables`: a tree accepts another's version as its latest, and sorts
    /// level 0 into runs when it gets a second one.
    pub(super) fn stage<'a>(&self, staging: &Staging, next: &Manifest<'a>) -> Result<&'a [Table]> {
        let (tree, staging) = (self.tree(), &staging.0);
        let version = tree.current_version();
        let links = next.blob_files.iter();
        let kept: Vec<_> =
            links.filter_map(|it| version.blob_files.get(it.blob_file_id).cloned()).collect();
        // Only an earlier release reads this, after a rollback.
        let (mut stale, mut dropped) = (version.gc_stats().clone(), FragmentationMap::default());
        for link in next.blob_files.iter().filter(|link| link.len > 0) {
            let entry = FragmentationEntry::new(link.len, link.bytes, link.on_disk_bytes);
            dropped.insert(link.blob_file_id, entry);
        }
        dropped.merge_into(&mut stale);

        let latest = tree.get_version_history_lock().latest_version();
        // Continues the keyspace's numbering of manifests.
        staging.get_version_history_lock().append_version(latest);
        staging.clear()?;
        staging.register_tables(
            &unwrapped(next.bases),
            Some(&kept),
            Some(stale),
            &[],
            SeqNo::MAX,
        )?;
        staging.compact(Arc::new(MoveDown(0, LAST_LEVEL)), SeqNo::MAX)?;
        let (newest, older) = next.others.split_at(next.others.len().min(1));
        if !older.is_empty() {
            staging.register_tables(&unwrapped(older), None, None, &[], SeqNo::MAX)?;
        }
        let staged = staging.get_version_history_lock().latest_version();
        tree.get_version_history_lock().append_version(staged);
        Ok(newest)
    }

    /// Drops the manifests that no read from this sequence number on needs.
    ///
    /// Assumes `a_replaced_table_goes_with_its_last_reader`: only they keep replaced tables.
    pub(super) fn forget_manifests(&self, oldest_read: SeqNo) -> Result<()> {
        self.tree().get_version_history_lock().maintenance(self.path(), oldest_read)
    }

    pub(super) fn blob_files(&self) -> Vec<BlobFile> {
        let version = self.tree().current_version();
        let files = version.blob_files.iter();
        files.map(|file| BlobFile { id: file.id(), path: file.path().to_owned() }).collect()
    }

    /// Replaces a pointer by its value. `None` if a newer item hides it.
    ///
    /// Assumes `blob_pointers_are_decoded`.
    pub(super) fn resolve(&self, mut pointer: Item, seqno: SeqNo) -> Result<Option<Item>> {
        let newest = self.tree().get_internal_entry(pointer.key(), seqno)?;
        if newest.is_none_or(|newest| {
            newest.key.value_type != ValueType::Indirection || newest.value != pointer.0.value
        }) {
            return Ok(None);
        }
        pointer.0.value = self.get(pointer.key(), seqno)?.ok_or(Error::Unrecoverable)?;
        pointer.0.key.value_type = ValueType::Value;
        Ok(Some(pointer))
    }

    /// Assumes `a_removed_blob_file_is_closed`: only this table of descriptors keeps it open.
    pub(super) fn close_blob_file(&self, id: u64) {
        if let Some(open_files) = &self.tree().tree_config().descriptor_table {
            open_files.remove_for_blob_file(&(self.tree().id(), id).into());
        }
    }

    /// For tests: fjall's own way to remove everything.
    pub(super) fn clear_as_released(&self) -> Result<()> {
        self.tree().clear()
    }

    /// For tests: one step of fjall's own compaction, or a major one.
    pub(super) fn compact_as_released(&self, is_major: bool) -> Result<()> {
        match is_major {
            true => self.tree().major_compact(64_000_000, SeqNo::MAX),
            false => {
                self.tree().compact(self.keyspace.config.compaction_strategy.clone(), SeqNo::MAX)
            }
        }
    }
}

/// For tests: the decompressed data blocks with which a table's file begins.
pub(super) fn blocks(mut file: &[u8]) -> impl Iterator<Item = Slice> {
    std::iter::from_fn(move || Some(Block::from_reader(&mut file, CompressionType::Lz4).ok()?.data))
}

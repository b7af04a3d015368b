//! The migration of stores that keep large values in blob files, as releases up to layout 17 did.
//!
//! Each blob file has keys from all over the store, and is needed until the last pointer to it is gone. So compaction
//! copies only the values of the oldest few files into the tables. That bounds the extra disk space, at the price of
//! rewriting a table up to 32 times. Each step is an ordinary compaction, and the migration has no state of its own.

use std::collections::BTreeMap;
use std::io;

use lsm_tree::blob_tree::{FragmentationEntry, FragmentationMap};
use lsm_tree::table::writer::LinkedFile;
use lsm_tree::{AbstractTree as _, AnyTree, BlobFile, InternalValue, Result, Table, ValueType};

use super::keyspaces::unless_missing;
use super::tree::Version;

/// The blob files whose values compaction moves now.
#[derive(Default)]
pub(super) struct Window {
    /// Their IDs are below this.
    end: u64,
    /// A table that points into the oldest of them.
    pub(super) table: Option<Table>,
}

impl Window {
    /// The oldest files with up to `bytes` of referenced values, and at least one.
    pub(super) fn of(version: &Version, bytes: u64) -> Result<Self> {
        let links = links(&version.tables)?;
        let Some(oldest) = links.keys().next() else { return Ok(Self::default()) };
        // A file's full size counts until it is removed, even if most of its values have been moved.
        let files = version.keyspace.tree.current_version().blob_files.clone();
        let (mut window, mut total) = (Self { end: oldest + 1, table: None }, 0);
        for file in links.keys().filter_map(|id| files.get(*id)) {
            total += file.path().metadata()?.len();
            if total > bytes {
                break;
            }
            window.end = file.id() + 1;
        }
        for table in &version.tables {
            if self::links(std::slice::from_ref(table))?.contains_key(oldest) {
                window.table = Some(table.clone());
                break;
            }
        }
        Ok(window)
    }

    /// Replaces a pointer into the window by its value. `None` if a newer item hides it anyway.
    pub(super) fn resolve(
        &self,
        version: &Version,
        mut item: InternalValue,
    ) -> Result<Option<InternalValue>> {
        if pointer(&item)?.is_none_or(|link| link.blob_file_id >= self.end) {
            return Ok(Some(item));
        }
        let (tree, key) = (&version.keyspace.tree, &item.key.user_key);
        let newest = tree.get_internal_entry(key, version.seqno)?;
        if newest.is_none_or(|newest| {
            newest.key.value_type != ValueType::Indirection || newest.value != item.value
        }) {
            return Ok(None);
        }
        item.value = tree.get(key, version.seqno)?.ok_or(lsm_tree::Error::Unrecoverable)?;
        item.key.value_type = ValueType::Value;
        Ok(Some(item))
    }
}

/// The blob files after a change of the tables.
pub(super) struct Remaining {
    pub(super) kept: Vec<BlobFile>,
    pub(super) unused: Vec<BlobFile>,
    /// How much of each is garbage. Only an earlier release reads this, after a rollback.
    pub(super) stale: FragmentationMap,
}

impl Remaining {
    pub(super) fn after(tree: &AnyTree, old: &[Table], new: &[Table]) -> Result<Self> {
        let (old, new, version) = (links(old)?, links(new)?, tree.current_version());
        let files = version.blob_files.iter().cloned();
        let (kept, unused) = files.partition(|file| new.contains_key(&file.id()));
        let mut dropped = FragmentationMap::default();
        for (old, new) in old.iter().filter_map(|(id, old)| Some((old, new.get(id)?))) {
            let on_disk = old.on_disk_bytes.saturating_sub(new.on_disk_bytes);
            let entry = FragmentationEntry::new(
                old.len.saturating_sub(new.len),
                old.bytes.saturating_sub(new.bytes),
                on_disk,
            );
            dropped.extend((old.len > new.len).then_some((old.blob_file_id, entry)));
        }
        let mut stale = version.gc_stats().clone();
        dropped.merge_into(&mut stale);
        Ok(Self { kept, unused, stale })
    }
}

/// Deletes a blob file that no manifest names and no reader holds.
pub(super) fn remove(tree: &AnyTree, file: &BlobFile) -> io::Result<()> {
    if let Some(open_files) = &tree.tree_config().descriptor_table {
        open_files.remove_for_blob_file(&(tree.id(), file.id()).into());
    }
    unless_missing(std::fs::remove_file(file.path())).map(drop)
}

/// What these tables point to, by blob file.
fn links(tables: &[Table]) -> Result<BTreeMap<u64, LinkedFile>> {
    let mut links = BTreeMap::new();
    for table in tables {
        for link in table.list_blob_file_references()?.into_iter().flatten() {
            add_link(&mut links, link);
        }
    }
    Ok(links)
}

pub(super) fn add_link(links: &mut BTreeMap<u64, LinkedFile>, link: LinkedFile) {
    let none = LinkedFile { bytes: 0, on_disk_bytes: 0, len: 0, ..link };
    let sum = links.entry(link.blob_file_id).or_insert(none);
    sum.bytes = sum.bytes.saturating_add(link.bytes);
    sum.on_disk_bytes = sum.on_disk_bytes.saturating_add(link.on_disk_bytes);
    sum.len = sum.len.saturating_add(link.len);
}

/// What an item points to, if it is a pointer: four LEB128 numbers, whose fields fjall keeps private.
pub(super) fn pointer(item: &InternalValue) -> Result<Option<LinkedFile>> {
    if item.key.value_type != ValueType::Indirection {
        return Ok(None);
    }
    let decode =
        |bytes: &[u8]| bytes.iter().rev().fold(0, |n, byte| n << 7 | u64::from(byte & 0x7f));
    let numbers: Vec<u64> = item.value.split_inclusive(|byte| *byte < 0x80).map(decode).collect();
    match numbers[..] {
        [_offset, blob_file_id, on_disk_bytes, bytes] => {
            Ok(Some(LinkedFile { blob_file_id, bytes, on_disk_bytes, len: 1 }))
        }
        _ => Err(lsm_tree::Error::InvalidHeader("blob pointer")),
    }
}

//! The migration of stores that keep large values in blob files, as releases up to layout 17 did.
//!
//! Each blob file has keys from all over the store, and is needed until the last pointer to it is gone. So compaction
//! copies only the values of the oldest few files into the tables. That bounds the extra disk space, at the price of
//! rewriting a table up to 32 times. Each step is an ordinary compaction, and the migration has no state of its own.

use std::collections::BTreeMap;
use std::io;

use super::keyspaces::unless_missing;
use super::lsm::{BlobFile, BlobLink, Item, Lsm, Result, Table};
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
        let mut files = version.lsm.blob_files();
        files.sort_unstable_by_key(|file| file.id);
        let (mut window, mut total) = (Self { end: oldest + 1, table: None }, 0);
        for file in files.iter().filter(|file| links.contains_key(&file.id)) {
            total += file.path.metadata()?.len();
            if total > bytes {
                break;
            }
            window.end = file.id + 1;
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
    pub(super) fn resolve(&self, version: &Version, item: Item) -> Result<Option<Item>> {
        match item.blob_link()? {
            Some(link) if link.blob_file_id < self.end => version.lsm.resolve(item, version.seqno),
            _ => Ok(Some(item)),
        }
    }
}

/// The blob files after a change of the tables.
pub(super) struct Remaining {
    /// Those that stay, each with what the change has dropped of it.
    pub(super) kept: Vec<BlobLink>,
    pub(super) unused: Vec<BlobFile>,
}

impl Remaining {
    pub(super) fn after(lsm: &Lsm, old: &[Table], new: &[Table]) -> Result<Self> {
        let (old, new) = (links(old)?, links(new)?);
        let dropped = |new: &BlobLink| {
            let old = old.get(&new.blob_file_id).unwrap_or(new);
            BlobLink {
                len: old.len.saturating_sub(new.len),
                bytes: old.bytes.saturating_sub(new.bytes),
                on_disk_bytes: old.on_disk_bytes.saturating_sub(new.on_disk_bytes),
                ..*new
            }
        };
        let mut unused = lsm.blob_files();
        unused.retain(|file| !new.contains_key(&file.id));
        Ok(Self { kept: new.values().map(dropped).collect(), unused })
    }
}

/// Deletes a blob file that no manifest names and no reader holds.
pub(super) fn remove(lsm: &Lsm, file: &BlobFile) -> io::Result<()> {
    lsm.close_blob_file(file.id);
    unless_missing(std::fs::remove_file(&file.path)).map(drop)
}

/// What these tables point to, by blob file.
fn links(tables: &[Table]) -> Result<BTreeMap<u64, BlobLink>> {
    let mut links = BTreeMap::new();
    for table in tables {
        for link in table.blob_links()? {
            add_link(&mut links, link);
        }
    }
    Ok(links)
}

pub(super) fn add_link(links: &mut BTreeMap<u64, BlobLink>, link: BlobLink) {
    let none = BlobLink { bytes: 0, on_disk_bytes: 0, len: 0, ..link };
    let sum = links.entry(link.blob_file_id).or_insert(none);
    sum.bytes = sum.bytes.saturating_add(link.bytes);
    sum.on_disk_bytes = sum.on_disk_bytes.saturating_add(link.on_disk_bytes);
    sum.len = sum.len.saturating_add(link.len);
}

//! Writes sorted items into new tables with fjall's table writer. The caller decides where each table ends.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;

use lsm_tree::table::Writer;
use lsm_tree::table::writer::LinkedFile;
use lsm_tree::{
    AbstractTree as _, AnyTree, Checksum, CompressionType, InternalValue, Result, SeqNo, Table,
};

use super::blobs;

/// Bytes of keys and values between two measurements of a table's file.
const MEASURE_EVERY: usize = 32 * 1024;
/// Writeback starts after this many bytes. Otherwise the final sync would write the whole table at once, and delay the
/// log's syncs.
const WRITEBACK_BYTES: u64 = 512 * 1024;

/// New tables. Dropping it removes their files, unless they are [kept](Output::keep).
pub(super) struct Output {
    tree: AnyTree,
    unfinished: Option<Unfinished>,
    unopened: Vec<(PathBuf, Checksum)>,
    files: Vec<PathBuf>,
}

struct Unfinished {
    writer: Writer,
    path: PathBuf,
    file: File,
    links: BTreeMap<u64, LinkedFile>,
    unmeasured: usize,
    bytes: u64,
    written_back: u64,
}

impl Output {
    pub(super) fn new(tree: &AnyTree) -> Self {
        Self { tree: tree.clone(), unfinished: None, unopened: Vec::new(), files: Vec::new() }
    }

    /// Adds an item, and ends the table once it has about `table_bytes`. Keys must ascend within a table.
    pub(super) fn write(&mut self, item: InternalValue, table_bytes: u64) -> Result<()> {
        let table = match &mut self.unfinished {
            Some(table) => table,
            None => self.unfinished.insert(Unfinished::create(&self.tree, &mut self.files)?),
        };
        if let Some(link) = blobs::pointer(&item)? {
            blobs::add_link(&mut table.links, link);
        }
        table.unmeasured += item.key.user_key.len() + item.value.len();
        table.writer.write(item)?;
        if table.unmeasured >= MEASURE_EVERY {
            table.measure()?;
        }
        if table.bytes >= table_bytes { self.end_table() } else { Ok(()) }
    }

    /// Ends the unfinished table, if there is one. fjall syncs its file and the directory.
    pub(super) fn end_table(&mut self) -> Result<()> {
        let Some(Unfinished { mut writer, path, links, .. }) = self.unfinished.take() else {
            return Ok(());
        };
        for link in links.into_values() {
            writer.link_blob_file(link.blob_file_id, link.len, link.bytes, link.on_disk_bytes);
        }
        self.unopened.extend(writer.finish()?.map(|(_, checksum)| (path, checksum)));
        Ok(())
    }

    /// Opens the tables that were ended since the last call. Readers add `seqno` to the sequence numbers of their items.
    pub(super) fn open(&mut self, seqno: SeqNo) -> Result<Vec<Table>> {
        let (tree, config) = (self.tree.id(), self.tree.tree_config());
        let open = |(path, checksum)| {
            let (cache, files) = (config.cache.clone(), config.descriptor_table.clone());
            Table::recover(path, checksum, seqno, tree, cache, files, false, false)
        };
        self.unopened.drain(..).map(open).collect()
    }

    /// Leaves the files in place, because a manifest may name them from now on.
    pub(super) fn keep(mut self) {
        self.files.clear();
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        for file in &self.files {
            // Leftovers are removed at the next start.
            let _ = fs::remove_file(file);
        }
    }
}

impl Unfinished {
    fn create(tree: &AnyTree, files: &mut Vec<PathBuf>) -> Result<Self> {
        let id = tree.get_next_table_id();
        let path = tree.tree_config().path.join(lsm_tree::file::TABLES_FOLDER).join(id.to_string());
        // Without partitions, a large table's filter is one block that no cache holds, and each lookup reads it again.
        let writer = Writer::new(path.clone(), id, 0)?
            .use_data_block_compression(CompressionType::Lz4)
            .use_partitioned_index()
            .use_partitioned_filter();
        files.push(path.clone());
        let (file, links) = (File::open(&path)?, BTreeMap::new());
        Ok(Self { writer, path, file, links, unmeasured: 0, bytes: 0, written_back: 0 })
    }

    fn measure(&mut self) -> Result<()> {
        (self.bytes, self.unmeasured) = (self.file.metadata()?.len(), 0);
        if self.bytes >= self.written_back + WRITEBACK_BYTES {
            start_writeback(&self.file, self.written_back);
            self.written_back = self.bytes;
        }
        Ok(())
    }
}

/// Linux starts writing pages when told that they will not be needed, and keeps those that are not written yet.
#[cfg(target_os = "linux")]
fn start_writeback(file: &File, offset: u64) {
    if let Err(error) = rustix::fs::fadvise(file, offset, None, rustix::fs::Advice::DontNeed) {
        tracing::debug!(%error, "early writeback failed");
    }
}

#[cfg(not(target_os = "linux"))]
fn start_writeback(_file: &File, _offset: u64) {}

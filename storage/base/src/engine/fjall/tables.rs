//! Writes sorted items into new tables with fjall's table writer. The caller decides where each table ends.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;

use super::blobs;
use super::lsm::{BlobLink, Item, Lsm, Result, SeqNo, Table, TableWriter, WrittenTable};

/// Bytes of keys and values between two measurements of a table's file.
const MEASURE_EVERY: usize = 32 * 1024;
/// Writeback starts after this many bytes. Otherwise the final sync would write the whole table at once, and delay the
/// log's syncs.
const WRITEBACK_BYTES: u64 = 512 * 1024;

/// New tables. Dropping it removes their files, unless they are [kept](Output::keep).
pub(super) struct Output {
    lsm: Lsm,
    unfinished: Option<Unfinished>,
    unopened: Vec<WrittenTable>,
    files: Vec<PathBuf>,
}

struct Unfinished {
    writer: TableWriter,
    file: File,
    links: BTreeMap<u64, BlobLink>,
    unmeasured: usize,
    bytes: u64,
    written_back: u64,
}

impl Output {
    pub(super) fn new(lsm: &Lsm) -> Self {
        Self { lsm: lsm.clone(), unfinished: None, unopened: Vec::new(), files: Vec::new() }
    }

    /// Adds an item, and ends the table once it has about `table_bytes`. Keys must ascend within a table.
    pub(super) fn write(&mut self, item: Item, table_bytes: u64) -> Result<()> {
        let table = match &mut self.unfinished {
            Some(table) => table,
            None => self.unfinished.insert(Unfinished::create(&self.lsm, &mut self.files)?),
        };
        if let Some(link) = item.blob_link()? {
            blobs::add_link(&mut table.links, link);
        }
        table.unmeasured += item.key().len() + item.value().len();
        table.writer.write(item)?;
        if table.unmeasured >= MEASURE_EVERY {
            table.measure()?;
        }
        if table.bytes >= table_bytes { self.end_table() } else { Ok(()) }
    }

    /// Ends the unfinished table, if there is one. fjall syncs its file and the directory.
    pub(super) fn end_table(&mut self) -> Result<()> {
        if let Some(Unfinished { writer, links, .. }) = self.unfinished.take() {
            self.unopened.extend(writer.finish(links.into_values())?);
        }
        Ok(())
    }

    /// Opens the tables that were ended since the last call. Readers add `seqno` to the sequence numbers of their items.
    pub(super) fn open(&mut self, seqno: SeqNo) -> Result<Vec<Table>> {
        self.unopened.drain(..).map(|table| self.lsm.open_table(table, seqno)).collect()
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
    fn create(lsm: &Lsm, files: &mut Vec<PathBuf>) -> Result<Self> {
        let writer = TableWriter::create(lsm)?;
        files.push(writer.path.clone());
        let (file, links) = (File::open(&writer.path)?, BTreeMap::new());
        Ok(Self { writer, file, links, unmeasured: 0, bytes: 0, written_back: 0 })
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

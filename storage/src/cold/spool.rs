//! The spool: an incoming snapshot, buffered on disk in a series of files. It survives a restart, and each
//! file is deleted once it is [installed](super::install).
//!
//! ```text
//! file     incoming-TRANSFER-OFFSET, both as 16 hexadecimal digits: record | record | …
//! record   length (u32) | crc32c of length and payload (u32) | payload: the bytes' length (u32), and their LZ4 block
//! ```
//!
//! Compression keeps it at about the size of the store that it becomes. Only the last file may be torn.

use std::collections::VecDeque;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::INCOMING_PREFIX;
use super::file::{FRAME_HEAD_BYTES, frame_checksum};
use crate::Fault;
use crate::fs::{Disk, DiskFile, OpenMode};

const MIN_FILE_BYTES: u64 = 4 * 1024 * 1024;
/// A large snapshot is split into about this many files.
const TARGET_FILES: u64 = 128;
const MAX_RECORD_BYTES: usize = 1024 * 1024;

/// The received part of a transfer. After an error it must be discarded or opened again.
#[derive(Debug)]
pub struct Spool {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) min_file_bytes: u64,
    /// Each file's transfer and offset, in order.
    files: VecDeque<(u64, u64)>,
    last: Option<SpoolFile>,
    received: u64,
}

impl Spool {
    /// Opens the spool in `dir`, keeping what has already arrived.
    ///
    /// # Errors
    /// A disk fault.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<Self, Fault> {
        let mut spool = Self::list(disk, dir)?;
        match spool.files.back().copied() {
            Some((transfer, offset)) if spool.files[0] == (transfer, 0) => {
                let mut last = spool.open_file((transfer, offset)).map_err(failed)?;
                spool.received = offset;
                while let Some(bytes) = last.next().map_err(failed)? {
                    spool.received += bytes.len() as u64;
                }
                last.keep_read_records().map_err(failed)?;
                spool.last = Some(last);
            }
            _ => spool.discard()?,
        }
        Ok(spool)
    }

    pub(super) fn list(disk: Arc<dyn Disk>, dir: &Path) -> Result<Self, Fault> {
        let mut files: Vec<_> =
            disk.list(dir).map_err(failed)?.iter().filter_map(|it| parse(it)).collect();
        files.sort_unstable();
        Ok(Self {
            disk,
            dir: dir.to_owned(),
            min_file_bytes: MIN_FILE_BYTES,
            files: files.into(),
            last: None,
            received: 0,
        })
    }

    /// The spooled transfer's ID and length.
    pub fn position(&self) -> Option<(u64, u64)> {
        self.files.back().map(|(transfer, _)| (*transfer, self.received))
    }

    /// Appends bytes to the spooled transfer. A different transfer ID replaces the spool's contents.
    ///
    /// # Errors
    /// A fault of the disk.
    pub fn append(&mut self, transfer: u64, bytes: &[u8]) -> Result<(), Fault> {
        if self.position().is_some_and(|(known, _)| known != transfer) {
            self.discard()?;
        }
        for bytes in bytes.chunks(MAX_RECORD_BYTES) {
            if self
                .files
                .back()
                .is_some_and(|(_, start)| self.received - start >= self.file_bytes())
            {
                self.sync()?;
                self.last = None;
            }
            let last = match &mut self.last {
                Some(last) => last,
                None => {
                    let spool_file = (transfer, self.received);
                    let file = self
                        .disk
                        .open(&self.path(spool_file), OpenMode::Truncate)
                        .map_err(failed)?;
                    self.files.push_back(spool_file);
                    self.last.insert(SpoolFile { file, at: 0 })
                }
            };
            last.write(bytes).map_err(failed)?;
            self.received += bytes.len() as u64;
        }
        Ok(())
    }

    /// Deletes all spool files.
    ///
    /// # Errors
    /// A fault of the disk.
    pub fn discard(&mut self) -> Result<(), Fault> {
        (self.last, self.received) = (None, 0);
        self.remove_first(self.files.len())
    }

    pub(super) fn file_bytes(&self) -> u64 {
        self.min_file_bytes.max(self.received / TARGET_FILES)
    }

    pub(super) fn sync(&self) -> Result<(), Fault> {
        let Some((last, spool_file)) = self.last.as_ref().zip(self.files.back()) else {
            return Ok(());
        };
        let synced = last.file.sync().and_then(|()| self.disk.sync_dir(&self.dir));
        synced
            .map_err(|error| Fault::io(format!("sync {}", self.path(*spool_file).display()), error))
    }

    /// Removes the files that end by this offset.
    pub(super) fn release(&mut self, offset: u64) -> Result<(), Fault> {
        self.remove_first(
            self.files.partition_point(|(_, start)| *start <= offset).saturating_sub(1),
        )
    }

    fn remove_first(&mut self, count: usize) -> Result<(), Fault> {
        for _ in 0..count {
            self.disk.remove(&self.path(self.files[0])).map_err(failed)?;
            self.files.pop_front();
        }
        Ok(())
    }

    /// Its bytes from an offset on. They end early at a missing file or a corrupt record.
    pub(super) fn read_from(&self, offset: u64) -> Result<Box<dyn Read + '_>, Fault> {
        let start =
            self.files.iter().map(|(_, start)| *start).rfind(|start| *start <= offset).unwrap_or(0);
        let mut bytes =
            Bytes { spool: self, spool_file: None, record: Cursor::default(), next: start };
        io::copy(&mut (&mut bytes).take(offset - start), &mut io::sink()).map_err(failed)?;
        Ok(Box::new(bytes))
    }

    fn path(&self, (transfer, offset): (u64, u64)) -> PathBuf {
        self.dir.join(format!("{INCOMING_PREFIX}{transfer:016x}-{offset:016x}"))
    }

    fn open_file(&self, spool_file: (u64, u64)) -> io::Result<SpoolFile> {
        Ok(SpoolFile { file: self.disk.open(&self.path(spool_file), OpenMode::Existing)?, at: 0 })
    }
}

/// The transfer and offset in a file's name.
pub(super) fn parse(name: &str) -> Option<(u64, u64)> {
    let (transfer, offset) = name.strip_prefix(INCOMING_PREFIX)?.split_once('-')?;
    u64::from_str_radix(transfer, 16).ok().zip(u64::from_str_radix(offset, 16).ok())
}

pub(super) fn failed(error: io::Error) -> Fault {
    Fault::io("read or write a snapshot", error)
}

/// A file of records.
#[derive(Debug)]
pub(super) struct SpoolFile {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) at: u64,
}

impl SpoolFile {
    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let payload = lz4_flex::block::compress_prepend_size(bytes);
        let len = (payload.len() as u32).to_le_bytes();
        let record = [&len[..], &frame_checksum(len, &payload).to_le_bytes(), &payload].concat();
        self.file.write_at(self.at, &record)?;
        self.at += record.len() as u64;
        Ok(())
    }

    /// Cuts off the rest, and writes these again: a failed sync leaves them readable, but no later sync stores them.
    fn keep_read_records(&self) -> io::Result<()> {
        self.file.set_len(self.at)?;
        for offset in (0..self.at).step_by(MAX_RECORD_BYTES) {
            let mut bytes = vec![0; (self.at - offset).min(MAX_RECORD_BYTES as u64) as usize];
            self.file.read_at(offset, &mut bytes)?;
            self.file.write_at(offset, &bytes)?;
        }
        Ok(())
    }

    /// `None` at the end, and at a record that is not intact.
    pub(super) fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        let start = self.at + FRAME_HEAD_BYTES as u64;
        let Some(left) = self.file.len()?.checked_sub(start) else { return Ok(None) };
        let mut head = [[0; 4]; 2];
        self.file.read_at(self.at, head.as_flattened_mut())?;
        let [len, checksum] = head.map(u32::from_le_bytes);
        if u64::from(len) > left.min(2 * MAX_RECORD_BYTES as u64) {
            return Ok(None);
        }
        let mut payload = vec![0; len as usize];
        self.file.read_at(start, &mut payload)?;
        if frame_checksum(head[0], &payload) != checksum {
            return Ok(None);
        }
        Ok(lz4_flex::block::decompress_size_prepended(&payload)
            .ok()
            .inspect(|_| self.at = start + u64::from(len)))
    }
}

struct Bytes<'a> {
    spool: &'a Spool,
    spool_file: Option<SpoolFile>,
    record: Cursor<Vec<u8>>,
    /// The offset after that record.
    next: u64,
}

impl Read for Bytes<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.record.position() == self.record.get_ref().len() as u64 {
            if let Some(spool_file) = self.spool.files.iter().find(|(_, start)| *start == self.next)
            {
                self.spool_file = Some(self.spool.open_file(*spool_file)?);
            }
            let record =
                self.spool_file.as_mut().map_or(Ok(None), SpoolFile::next)?.unwrap_or_default();
            self.next += record.len() as u64;
            self.record = Cursor::new(record);
        }
        self.record.read(buffer)
    }
}

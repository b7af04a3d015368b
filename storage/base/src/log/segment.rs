//! Segment files: naming, creation and buffered reading.
//!
//! A segment exists once its header and then its directory are synced; only then are frames written. Its file may be
//! new, zero-filled in advance, or recycled from a purged segment with the old frames still in it. All errors name the
//! file.
//!
//! No segment can show that its successor is missing. So an empty file, the *mark*, has the newest segment's number in its
//! name, before that segment gets a frame.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::LogOptions;
use super::format::{
    FRAME_HEADER_BYTES, FRAME_MAGIC, FrameHeader, HEADER_BYTES, MAX_RECORD_BYTES, PAGE_BYTES,
    SegmentHeader, end_of_write,
};
use super::recovery::OpenSegment;
use super::shortage::{RetryPolicy, is_shortage};
use crate::Fault;
use crate::fs::real::is_file_shortage;
use crate::fs::{Disk, DiskFile, OpenMode};

/// How much of a file is read at once, in bytes.
const WINDOW_BYTES: usize = 1024 * 1024;
/// The allowed segment lengths. A record's offset must fit in 32 bits.
const SEGMENT_BYTES: std::ops::RangeInclusive<u64> = HEADER_BYTES + 128..=1 << 30;

/// The ending of the mark's name.
const MARK: &str = ".newest";

/// Zeros that are synced at a time, in bytes.
const SPARE_STEP_BYTES: u64 = 256 * 1024;

const _: () =
    assert!(HEADER_BYTES + (FRAME_HEADER_BYTES + MAX_RECORD_BYTES) as u64 <= *SEGMENT_BYTES.end());

impl Blank {
    /// Its length in bytes.
    #[cfg(test)]
    pub(super) fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}

/// The folder of segments.
#[derive(Debug, Clone)]
pub(super) struct Segments {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    segment_bytes: u64,
    /// Whether files are zero-filled in advance, when there is time.
    zeros_ahead: bool,
    /// How many files of purged segments are kept.
    recycled_segments: usize,
    retry_policy: RetryPolicy,
}

/// A preallocated or recycled file for a future segment.
#[derive(Debug)]
pub(super) struct Blank {
    path: PathBuf,
    file: Arc<dyn DiskFile>,
}

impl Segments {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: &Path, options: LogOptions) -> Self {
        let LogOptions { segment_bytes, zeros_ahead, recycled_segments, .. } = options;
        let segment_bytes = segment_bytes.clamp(*SEGMENT_BYTES.start(), *SEGMENT_BYTES.end());
        let (dir, retry_policy) = (dir.to_owned(), RetryPolicy::default());
        Self { disk, dir, segment_bytes, zeros_ahead, recycled_segments, retry_policy }
    }

    /// The retry policy for when a segment cannot be created.
    pub(super) fn retry_policy(&self) -> &RetryPolicy {
        &self.retry_policy
    }

    /// The default segment length, in bytes.
    pub(super) fn usual_bytes(&self) -> u64 {
        self.segment_bytes
    }

    /// The path of a segment.
    pub(super) fn path(&self, number: u32) -> PathBuf {
        self.dir.join(format!("{number:010}.log"))
    }

    /// A corruption fault at an offset in a segment.
    pub(super) fn corrupt(&self, number: u32, offset: u64, what: impl std::fmt::Display) -> Fault {
        Fault::corrupt(format!("{} at byte {offset}: {what}", self.path(number).display()))
    }

    /// Wraps an I/O error with the segment's path.
    pub(super) fn io(&self, operation: &str, number: u32, source: io::Error) -> Fault {
        Fault::io(format!("{operation} {}", self.path(number).display()), source)
    }

    /// Makes the folder if needed, and lists the segments' numbers, ascending.
    pub(super) fn list(&self) -> Result<Vec<u32>, Fault> {
        let failed = |source| Fault::io(format!("create {}", self.dir.display()), source);
        self.disk.create_dir_all(&self.dir).map_err(failed)?;
        self.numbers(".log")
    }

    /// The numbers of the files with this suffix, ascending.
    pub(super) fn numbers(&self, suffix: &str) -> Result<Vec<u32>, Fault> {
        let failed = |source| Fault::io(format!("list {}", self.dir.display()), source);
        let names = self.disk.list(&self.dir).map_err(failed)?;
        let number_of = |name: &String| {
            let digits = name.strip_suffix(suffix).filter(|digits| digits.len() == 10)?;
            digits.parse().ok()
        };
        Ok(names.iter().filter_map(number_of).collect())
    }

    /// Creates a segment that fits a record of `record_len` bytes. Returns its file and length.
    pub(super) fn create(
        &self,
        header: &SegmentHeader,
        record_len: usize,
    ) -> Result<(Arc<dyn DiskFile>, u64), Fault> {
        let len = self.segment_bytes.max(min_segment_len(record_len));
        let failed = |source| self.io("create", header.number, source);
        let path = self.path(header.number);
        let file = self
            .retry_policy
            .retry_while(is_shortage, || self.create_allocated(&path, len))
            .map_err(failed)?;
        self.write_header(header, &*file)?;
        Ok((file, len))
    }

    /// Creates a fully allocated file, or none if disk space is short.
    fn create_allocated(&self, path: &Path, len: u64) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path, OpenMode::CreateNew)?;
        match file.allocate(len) {
            Err(error) if is_shortage(&error) => {
                self.disk.remove(path)?;
                Err(error)
            }
            allocated => allocated.map(|()| file),
        }
    }

    /// Turns an existing file into a segment.
    pub(super) fn create_from(
        &self,
        header: &SegmentHeader,
        blank: Blank,
    ) -> Result<OpenSegment, Fault> {
        let failed = |source| self.io("create", header.number, source);
        let path = self.path(header.number);
        let rename = || self.disk.rename(&blank.path, &path);
        self.retry_policy.retry_while(is_shortage, rename).map_err(failed)?;
        self.write_header(header, &*blank.file)?;
        Ok((blank.file, self.segment_bytes))
    }

    /// Whether a record of this length fits in a standard segment.
    pub(super) fn fits(&self, record_len: usize) -> bool {
        min_segment_len(record_len) <= self.segment_bytes
    }

    /// Durably zero-fills a file for a later segment. Works in small steps, since other writes queue behind it, and
    /// calls `pause` after each. An error from `pause` aborts it.
    pub(super) fn prepare_spare(&self, pause: impl FnMut() -> io::Result<()>) -> io::Result<Blank> {
        let path = self.spare_path();
        let file = self.disk.open(&path, OpenMode::Truncate)?;
        self.zero_fill(&*file, 0, pause)?;
        Ok(Blank { path, file })
    }

    /// Into how many parts a spare is filled.
    pub(super) fn spare_parts(&self) -> u32 {
        u32::try_from(self.segment_bytes.div_ceil(SPARE_STEP_BYTES)).unwrap_or(u32::MAX)
    }

    /// Fills a file with zeros from `offset` on.
    fn zero_fill(
        &self,
        file: &dyn DiskFile,
        mut offset: u64,
        mut pause: impl FnMut() -> io::Result<()>,
    ) -> io::Result<()> {
        while offset < self.segment_bytes {
            let left = usize::try_from(self.segment_bytes - offset).unwrap_or(usize::MAX);
            // A page at a time: Linux keeps together in memory what one call wrote, and counts all
            // of it as written again when a part of it changes.
            let page = &[0; PAGE_BYTES][..left.min(PAGE_BYTES)];
            file.write_at(offset, page)?;
            offset += page.len() as u64;
            if offset.is_multiple_of(SPARE_STEP_BYTES) || offset == self.segment_bytes {
                file.sync()?;
                pause()?;
            }
        }
        Ok(())
    }

    /// Removes what [`Segments::prepare_spare`] left.
    pub(super) fn remove_spare(&self) -> io::Result<()> {
        if self.disk.exists(&self.spare_path())? {
            self.disk.remove(&self.spare_path())?;
        }
        Ok(())
    }

    fn spare_path(&self) -> PathBuf {
        self.dir.join("spare.tmp")
    }

    /// Writes a segment's header, and zeros where its first frame will be; the segment is durable on return.
    fn write_header(&self, header: &SegmentHeader, file: &dyn DiskFile) -> Result<(), Fault> {
        let failed = |source| self.io("create", header.number, source);
        let mut block = header.encode();
        let end = end_of_write(HEADER_BYTES, self.segment_bytes);
        block.resize(usize::try_from(end).expect("two pages"), 0);
        // Nothing depends on the file yet, so the whole write can be retried after a shortage.
        self.retry_policy.retry_while(is_shortage, || file.write_at(0, &block)).map_err(failed)?;
        file.sync().map_err(failed)?;
        self.sync_dir()
    }

    /// The number of the segment that was marked last; 0 in a log of an earlier release.
    pub(super) fn marked(&self) -> Result<u32, Fault> {
        Ok(self.numbers(MARK)?.last().copied().unwrap_or(0))
    }

    /// Durably moves the mark from the segment `old`, which may be 0, to one that exists.
    pub(super) fn mark(&self, old: u32, number: u32) -> Result<(), Fault> {
        let path = |number: u32| self.dir.join(format!("{number:010}{MARK}"));
        let mark = || match old {
            0 => self.disk.open(&path(number), OpenMode::Truncate).map(drop),
            _ => self.disk.rename(&path(old), &path(number)),
        };
        let failed = |source| Fault::io(format!("create {}", path(number).display()), source);
        self.retry_policy.retry_while(is_shortage, mark).map_err(failed)?;
        self.sync_dir()
    }

    /// Opens a segment for reading through a window.
    pub(super) fn reader(&self, number: u32) -> Result<Reader<'_>, Fault> {
        let failed = |source| self.io("open", number, source);
        let file = self.disk.open(&self.path(number), OpenMode::Existing).map_err(failed)?;
        let len = file.len().map_err(failed)?;
        Ok(Reader { segments: self, number, file, len, start: 0, window: Vec::new() })
    }

    /// Extends a segment to its full length, with zeros after the first `used` bytes.
    pub(super) fn allocate(
        &self,
        number: u32,
        file: &dyn DiskFile,
        used: u64,
    ) -> Result<u64, Fault> {
        let failed = |source| self.io("allocate", number, source);
        file.allocate(self.segment_bytes).map_err(failed)?;
        if self.zeros_ahead {
            self.zero_fill(file, used, || Ok(())).map_err(failed)?;
        }
        file.len().map_err(failed)
    }

    /// Retires segments without live entries: keeps up to `max_kept` files for reuse, and removes the others.
    pub(super) fn retire(
        &self,
        purged: Vec<(u32, OpenSegment)>,
        max_kept: usize,
    ) -> Result<Vec<Blank>, Fault> {
        if purged.is_empty() {
            return Ok(Vec::new());
        }
        let mut kept = Vec::new();
        for (number, (file, len)) in purged {
            // Do not recycle a file that a reader still holds.
            if kept.len() < max_kept && len == self.segment_bytes && Arc::strong_count(&file) == 1 {
                let path = self.retired_path(number);
                let failed = |source| self.io("rename", number, source);
                self.disk.rename(&self.path(number), &path).map_err(failed)?;
                kept.push(Blank { path, file });
            } else {
                self.remove_one(number)?;
            }
        }
        // Persist the rename first, or a crash could leave new content under the old name.
        self.sync_dir()?;
        Ok(kept)
    }

    /// The files that [`Segments::retire`] kept before the log was opened; those that can't be used
    /// are removed.
    pub(super) fn retired(&self) -> Result<Vec<Blank>, Fault> {
        let mut kept = Vec::new();
        for number in self.numbers(".old")? {
            let path = self.retired_path(number);
            let failed = |source| Fault::io(format!("open {}", path.display()), source);
            let file = self.disk.open(&path, OpenMode::Existing).map_err(failed)?;
            if kept.len() < self.recycled_segments
                && file.len().map_err(failed)? == self.segment_bytes
            {
                kept.push(Blank { path, file });
            } else {
                self.disk.remove(&path).map_err(failed)?;
            }
        }
        Ok(kept)
    }

    /// How many more files may be recycled, given the number already `kept`.
    pub(super) fn recycle_capacity(&self, kept: usize) -> usize {
        self.recycled_segments.saturating_sub(kept)
    }

    fn retired_path(&self, number: u32) -> PathBuf {
        self.dir.join(format!("{number:010}.old"))
    }

    /// Removes a file that was to become a segment.
    pub(super) fn remove_blank(&self, Blank { path, .. }: Blank) -> Result<(), Fault> {
        let failed = |source| Fault::io(format!("remove {}", path.display()), source);
        self.disk.remove(&path).map_err(failed)
    }

    /// Removes segments for good.
    pub(super) fn remove(&self, numbers: &[u32]) -> Result<(), Fault> {
        if numbers.is_empty() {
            return Ok(());
        }
        numbers.iter().try_for_each(|&number| self.remove_one(number))?;
        self.sync_dir()
    }

    fn remove_one(&self, number: u32) -> Result<(), Fault> {
        self.disk.remove(&self.path(number)).map_err(|source| self.io("remove", number, source))
    }

    /// Makes the segments' names durable.
    pub(super) fn sync_dir(&self) -> Result<(), Fault> {
        let failed = |source| Fault::io(format!("sync {}", self.dir.display()), source);
        // Retrying after a lack of file descriptors is safe, since no sync was attempted. After a full disk it is not.
        self.retry_policy
            .retry_while(is_file_shortage, || self.disk.sync_dir(&self.dir))
            .map_err(failed)
    }
}

/// The segment length needed for one record.
fn min_segment_len(record_len: usize) -> u64 {
    HEADER_BYTES + (FRAME_HEADER_BYTES + record_len) as u64
}

/// Reads a segment from its front to its back, a window at a time.
#[derive(Debug)]
pub(super) struct Reader<'a> {
    segments: &'a Segments,
    number: u32,
    pub(super) file: Arc<dyn DiskFile>,
    len: u64,
    start: u64,
    window: Vec<u8>,
}

impl Reader<'_> {
    /// What can be read from `offset` on: at least `limit` bytes, or what is left of the file.
    pub(super) fn at(&mut self, offset: u64, limit: usize) -> Result<&[u8], Fault> {
        let left = self.len.saturating_sub(offset);
        if left == 0 {
            return Ok(&[]);
        }
        let limit = usize::try_from(left).unwrap_or(usize::MAX).min(limit);
        let end = self.start + self.window.len() as u64;
        if offset < self.start || offset + limit as u64 > end {
            let len = usize::try_from(left).unwrap_or(usize::MAX).min(limit.max(WINDOW_BYTES));
            self.window.resize(len, 0);
            self.start = offset;
            let failed = |source| self.segments.io("read", self.number, source);
            self.file.read_at(offset, &mut self.window).map_err(failed)?;
        }
        let from = usize::try_from(offset - self.start).expect("the offset is inside the window");
        Ok(self.window.get(from..).unwrap_or_default())
    }

    /// Whether the frames end cleanly at `offset`: with zeros where the next header would be.
    pub(super) fn ends_at(&mut self, offset: u64) -> Result<bool, Fault> {
        let bytes = self.at(offset, FRAME_HEADER_BYTES)?;
        Ok(bytes.iter().take(FRAME_HEADER_BYTES).all(|&byte| byte == 0))
    }

    /// Whether there is a nonzero byte at or after `offset`.
    pub(super) fn has_bytes_from(&mut self, mut offset: u64) -> Result<bool, Fault> {
        loop {
            let bytes = self.at(offset, 1)?;
            if bytes.is_empty() {
                return Ok(false);
            }
            if bytes.iter().any(|&byte| byte != 0) {
                return Ok(true);
            }
            offset += bytes.len() as u64;
        }
    }

    /// The offset of the first frame header at or after `offset` whose sequence exceeds `sequence`.
    pub(super) fn later_frame(
        &mut self,
        mut offset: u64,
        sequence: u64,
        salt: u64,
    ) -> Result<Option<u64>, Fault> {
        loop {
            let bytes = self.at(offset, FRAME_HEADER_BYTES)?;
            if bytes.len() < FRAME_HEADER_BYTES {
                return Ok(None);
            }
            // A header that begins in the last bytes is whole in the next window.
            let starts = bytes.len() - FRAME_HEADER_BYTES + 1;
            let is_later = |&at: &usize| {
                bytes[at] == FRAME_MAGIC[0]
                    && FrameHeader::decode(&bytes[at..], salt)
                        .is_some_and(|header| header.sequence > sequence)
            };
            if let Some(at) = (0..starts).find(is_later) {
                return Ok(Some(offset + at as u64));
            }
            offset += starts as u64;
        }
    }

    /// Rewrites the first `end` bytes in place.
    pub(super) fn rewrite(&mut self, end: u64) -> Result<(), Fault> {
        let mut offset = 0;
        while offset < end {
            let bytes = self.at(offset, 1)?;
            let len = bytes.len().min(usize::try_from(end - offset).unwrap_or(usize::MAX));
            let bytes = bytes[..len].to_vec();
            if bytes.is_empty() {
                break;
            }
            let failed = |source| self.segments.io("write", self.number, source);
            self.file.write_at(offset, &bytes).map_err(failed)?;
            offset += len as u64;
        }
        Ok(())
    }
}

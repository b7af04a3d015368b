//! Snapshots of the cold tier: the content sent to another node, and the import that replaces everything.
//!
//! ```text
//! send     engine's moment ─▶ stream           or, of an engine that can't hold one:
//!          the recovery copy ─▶ stream         or, without one:
//!          snapshot-<hash of the meta>.snap ─▶ stream
//! import   incoming-N ─check, sync─▶ install.snap ─▶ clear, meta, keys ─▶ engine flush ─▶ removed
//!                                    ▲ from here on the new state counts
//! ```
//!
//! That import is for a local file. A peer's snapshot goes through a [spool](super::spool).
//!
//! Promised: a snapshot holds exactly the newest checkpoint. A file is imported only if every byte of it
//! is right; a refused one leaves the tier as it was. A crash during an import ends with the old state
//! before `install.snap` has its name, and after it with the new one: recovery does the install again
//! from the start.
//!
//! A disk without room for a file is no fault: what there is of it is removed, and the tier goes on.
//!
//! At most one exported file is kept, until the next checkpoint. Whoever still sends it reads on from
//! its open file.

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use xxhash_rust::xxh3::xxh3_128;

use super::file::{self, FileKind, Head};
use super::stream::{self, Stream};
use super::writer::Writer;
use super::{Cold, JOURNAL_DRAFT, Work, key};
use crate::Fault;
use crate::engine::{Change, ChangeRef, Direction};
use crate::fs::{Disk, OpenMode};
use crate::model::ShardId;

/// Earlier versions wrote exports under this name first.
const EXPORT_DRAFT: &str = "export.tmp";
pub(super) const INSTALL: &str = "install.snap";
const EXPORT_PREFIX: &str = "snapshot-";
/// How the names of files that are being received start.
pub const INCOMING_PREFIX: &str = "incoming-";
/// Keys that are removed in one go when a shard that is not alone in its engine is cleared.
const CLEAR_KEYS: usize = 1_024;

/// A whole snapshot file in the tier's folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ExportedSnapshot {
    /// Where it is, relative to the disk.
    pub(crate) path: PathBuf,
    /// Its length in bytes.
    pub(crate) len: u64,
    /// The meta of the checkpoint that it holds.
    pub(crate) meta: Vec<u8>,
}

/// Reads a snapshot file to its end, wherever it is; returns its meta.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn check_file(disk: &dyn Disk, path: &Path, shard: ShardId) -> Result<Vec<u8>, Fault> {
    file::verify(disk, path, FileKind::Snapshot, shard).map(|(head, _)| head.meta)
}

/// Reads a snapshot once, from a file or a stream, and checks it.
pub(crate) struct SnapshotReader<'a>(file::Reader<'a>);

impl<'a> SnapshotReader<'a> {
    pub(crate) fn open(disk: &dyn Disk, path: &Path, shard: ShardId) -> Result<Self, Fault> {
        file::Reader::open(disk, path, FileKind::Snapshot, shard).map(Self)
    }

    pub(crate) fn new(source: &'a mut dyn std::io::Read, shard: ShardId) -> Result<Self, Fault> {
        file::Reader::new(Box::new(source), "the snapshot".to_owned(), FileKind::Snapshot, shard, 0)
            .map(Self)
    }

    pub(crate) fn meta(&self) -> &[u8] {
        &self.0.head().meta
    }

    /// Visits each key with its value.
    pub(crate) fn each_pair(
        mut self,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        while self.0.next(&mut |change| match change {
            ChangeRef::Put(key, value) => visit(key, value),
            ChangeRef::Delete(_) => Ok(()),
        })? {}
        Ok(())
    }
}

impl Cold {
    /// Everything as of the newest checkpoint, to be read while later ones are made; and its meta. The
    /// caller has made a checkpoint before.
    ///
    /// # Errors
    /// As [`Cold::export`].
    pub(crate) fn stream(&self) -> Result<(Stream, Vec<u8>), Fault> {
        let mut work = self.begin_work()?;
        if let Some(content) = self.engine.snapshot() {
            let meta = self.checkpointed_meta()?;
            let written = self.written.load(Ordering::Relaxed);
            return Ok((Stream::of(content, self.shard, meta.clone(), written)?, meta));
        }
        let meta = self.checkpointed_meta()?;
        if let Some(copy) = self.read_copy()? {
            return Ok((copy, meta));
        }
        let ExportedSnapshot { path, len, .. } = self.export_as(&mut work)?;
        Ok((self.stream_file(&path, len)?, meta))
    }

    /// The next `size` bytes of a stream, or what is left; none at the end.
    ///
    /// The engine keeps what is written over or merged meanwhile. There must be room for as much again as
    /// was written since, so that a slow reader does not fill the disk.
    ///
    /// # Errors
    /// [`Fault::Io`] where that room is not there: the stream is to be dropped, and the tier goes on. After
    /// any other [`Fault`] it stops.
    pub(crate) fn read(&self, stream: &mut Stream, size: usize) -> Result<Vec<u8>, Fault> {
        self.check_running()?;
        if let Some(bytes) = stream.written_since(self.written.load(Ordering::Relaxed)) {
            self.poll_disk_space(bytes)?;
        }
        self.stop_on_fault(|| stream.next(size))
    }

    pub(crate) fn seek(&self, stream: &mut Stream, offset: u64) -> Result<(), Fault> {
        self.stop_on_fault(|| stream.seek(offset))
    }

    /// Writes everything, as of the newest checkpoint, into a file; gives the same file again while
    /// there is no newer checkpoint. The caller has made a checkpoint before.
    ///
    /// # Errors
    /// A [`Fault`] of the disk or the engine, after which the tier stops; but where the disk only has no
    /// room, the tier goes on.
    pub(crate) fn export(&self) -> Result<ExportedSnapshot, Fault> {
        self.export_as(&mut *self.begin_work()?)
    }

    fn export_as(&self, work: &mut Work) -> Result<ExportedSnapshot, Fault> {
        let meta = self.checkpointed_meta()?;
        if let Some(exported) = work.exported.as_ref().filter(|last| last.meta == meta) {
            return Ok(exported.clone());
        }
        let path = self.path(&format!("{EXPORT_PREFIX}{:032x}.snap", xxh3_128(&meta)));
        if work.lacked_room {
            // Else each attempt would fill the disk for all others.
            self.poll_disk_space(self.stop_on_fault(|| self.engine.disk_bytes())?)?;
        }
        let written = self.unless_full(&path, || self.write_export(&path, &meta, u64::MAX));
        work.lacked_room = written.is_err();
        let len = written?;
        let exported = ExportedSnapshot { path, len, meta };
        work.exported = Some(exported.clone());
        Ok(exported)
    }

    fn checkpointed_meta(&self) -> Result<Vec<u8>, Fault> {
        self.meta().ok_or_else(|| Fault::corrupt("no checkpoint to export"))
    }

    /// Removes the exported file of an older checkpoint.
    pub(super) fn drop_export(&self, work: &mut Work) -> Result<(), Fault> {
        work.exported.take().map_or(Ok(()), |exported| self.remove(&exported.path))
    }

    /// Checks a received file whole and makes it durable; returns its meta.
    ///
    /// # Errors
    /// [`Fault::Corrupt`] or [`Fault::Version`] for a file that is not right, and [`Fault::Io`] where the
    /// disk has no room for all of it: it is removed, nothing else changes, and the tier goes on. After any
    /// other error the tier stops.
    pub(crate) fn check_received(&self, path: &Path) -> Result<Vec<u8>, Fault> {
        self.check_running()?;
        if path.parent() != Some(self.dir.as_path()) {
            return Err(Fault::corrupt("a snapshot outside the cold tier's folder"));
        }
        let checked = self.unless_full(path, || {
            match file::verify(&*self.disk, path, FileKind::Snapshot, self.shard) {
                Ok((head, len)) => {
                    // Its bytes may still be on their way to the disk.
                    self.sync_received(path)?;
                    Ok(Ok((head.meta, len)))
                }
                Err(fault @ (Fault::Corrupt(_) | Fault::Version { .. })) => Ok(Err(fault)),
                Err(fault) => Err(fault),
            }
        })?;
        // The engine gets all of it once more, in the place of what it has.
        let fits = checked.and_then(|(meta, len)| {
            let has = self.stop_on_fault(|| self.engine.disk_bytes())?;
            self.poll_disk_space(len.saturating_sub(has)).map(|()| meta)
        });
        if fits.is_err() && self.check_running().is_ok() {
            self.discard_received(path)?;
        }
        fits
    }

    /// Removes a received file that is not wanted, if it is there.
    pub(crate) fn discard_received(&self, path: &Path) -> Result<(), Fault> {
        self.stop_on_fault(|| self.remove_if_there(path))
    }

    /// Looks whether the disk has room for so many bytes more.
    ///
    /// # Errors
    /// [`Fault::Io`] where it has not, and the tier goes on. After any other [`Fault`] it stops.
    pub(crate) fn poll_disk_space(&self, bytes: u64) -> Result<(), Fault> {
        if bytes == 0 {
            return Ok(());
        }
        // A file of this name takes the room for a moment.
        let path = self.incoming_path();
        self.unless_full(&path, || {
            self.disk
                .open(&path, OpenMode::CreateNew)
                .and_then(|file| file.allocate(bytes))
                .map_err(|error| Fault::io(format!("find disk space for {bytes} bytes"), error))?;
            self.remove(&path)
        })
    }

    /// Puts a received file that was checked in the place of everything.
    ///
    /// # Errors
    /// A [`Fault`] of the disk or the engine, after which the tier stops.
    pub(crate) fn install_received(&self, path: &Path) -> Result<(), Fault> {
        let mut work = self.begin_work()?;
        self.stop_on_fault(|| {
            let install = self.path(INSTALL);
            self.rename(path, &install)?;
            self.drop_export(&mut work)?;
            self.replace_all(|| self.install(&install))
        })
    }

    /// Does an interrupted install again.
    pub(super) fn recover_install(&self) -> Result<(), Fault> {
        let install = self.path(INSTALL);
        if !self.exists(&install)? || self.resume_install()? {
            return Ok(());
        }
        file::verify(&*self.disk, &install, FileKind::Snapshot, self.shard)?;
        self.install(&install)
    }

    /// Removes what an earlier run left behind: drafts, received files, exports.
    pub(super) fn remove_stale_files(&self) -> Result<(), Fault> {
        let names = self
            .disk
            .list(&self.dir)
            .map_err(|error| Fault::io(format!("list {}", self.dir.display()), error))?;
        // Nothing depends on their being gone, so the folder is not synced.
        for name in names {
            let draft =
                matches!(name.as_str(), JOURNAL_DRAFT | EXPORT_DRAFT | super::install::DRAFT);
            let is_received =
                name.starts_with(INCOMING_PREFIX) && super::spool::parse(&name).is_none();
            let is_export =
                name.starts_with(EXPORT_PREFIX) && !name.starts_with(super::copy::PREFIX);
            if draft || is_received || is_export {
                self.remove(&self.path(&name))?;
            }
        }
        Ok(())
    }

    /// Fails like a full disk once the file has more than `max_bytes`.
    pub(super) fn write_export(
        &self,
        path: &Path,
        meta: &[u8],
        max_bytes: u64,
    ) -> Result<u64, Fault> {
        let head = Head { shard: self.shard, base: None, meta: meta.to_vec() };
        let mut writer = Writer::create(&*self.disk, path, FileKind::Snapshot, head)?;
        let mut written = Ok(());
        let (start, end) = self.stored_range(key::LOWEST, key::END);
        self.engine.visit(&start, &end, Direction::Ascending, &mut |stored, value| {
            written = stream::put(stored, value).map_or(Ok(()), |change| writer.push(change));
            if written.is_ok() && writer.len() > max_bytes {
                written = Err(Fault::io("write a snapshot", ErrorKind::StorageFull.into()));
            }
            if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        written?;
        writer.finish()
    }

    /// Does what needs room for a file that nothing depends on. Where there is none, the file is removed
    /// and the tier goes on; any other fault stops it.
    pub(super) fn unless_full<T>(
        &self,
        path: &Path,
        work: impl FnOnce() -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        match work() {
            Err(fault) if fault.is_out_of_space() => {
                self.stop_on_fault(|| self.remove_if_there(path))?;
                Err(fault)
            }
            done => self.stop_on_fault(|| done),
        }
    }

    pub(super) fn remove_if_there(&self, path: &Path) -> Result<(), Fault> {
        if self.exists(path)? { self.remove(path) } else { Ok(()) }
    }

    fn sync_received(&self, path: &Path) -> Result<(), Fault> {
        let failed = |error| Fault::io(format!("sync {}", path.display()), error);
        self.disk.open(path, OpenMode::Existing).map_err(failed)?.sync().map_err(failed)
    }

    /// Puts the whole, named install file in the place of everything. It is then removed, or becomes the copy.
    fn install(&self, install: &Path) -> Result<(), Fault> {
        let mut reader = self.open_file(install, FileKind::Snapshot)?;
        self.drop_copy()?;
        self.clear()?;
        self.put_file(&mut reader, false)?;
        if self.engine.needs_copy() {
            return self.adopt_as_copy(install, reader.offset());
        }
        self.remove(install)?;
        self.sync_dir()
    }

    /// Removes all of the shard's keys from the engine, the meta too.
    pub(super) fn clear(&self) -> Result<(), Fault> {
        let (start, end) = (key::stored(self.shard, &[]), key::stored(self.shard, key::END));
        let alone = self.engine.scan(&[], &start, 1)?.is_empty()
            && self.engine.scan(&end, key::ENGINE_END, 1)?.is_empty();
        if alone {
            return self.engine.clear();
        }
        loop {
            let mut doomed = Vec::new();
            self.engine.visit(&start, &end, Direction::Ascending, &mut |stored, _| {
                doomed.push(Change::Delete(stored.to_vec()));
                if doomed.len() < CLEAR_KEYS {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            })?;
            if doomed.is_empty() {
                return Ok(());
            }
            self.engine.write(doomed)?;
        }
    }
}

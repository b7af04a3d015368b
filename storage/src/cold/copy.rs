//! The recovery copy, from which an engine that [needs one](crate::engine::Engine::needs_copy) is rebuilt: a snapshot,
//! and the journal of each checkpoint since.
//!
//! ```text
//! snapshot-copy-N.snap   snapshot-copy-N+1.journal   snapshot-copy-N+2.journal …
//! ```
//!
//! Promised: while there is a copy, it has every finished checkpoint. A new store has one from the start. Any other gets
//! it once there is disk space, and it is written again when the journals have outgrown the snapshot. Backups and peers
//! read that snapshot too, so they need no space of their own.
//!
//! Earlier releases take the files for exports, and delete them. So no outdated copy survives a rollback.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use xxhash_rust::xxh3::xxh3_128;

use super::file::{self, FileKind, Head};
use super::snapshot::INSTALL;
use super::{Cold, JOURNAL, Stream, key};
use crate::Fault;
use crate::engine::{Change, Compacted};
use crate::fs::{Disk, DiskFile, OpenMode};
use crate::model::ShardId;
use crate::store::records::State;

/// How the names of its files start.
pub(super) const PREFIX: &str = "snapshot-copy-";
const DRAFT: &str = "snapshot-copy.tmp";
/// An empty file that exists from the removal of a copy, for the next one or for a peer's state, until the next is complete.
const REPLACING: &str = "snapshot-copy-replacing";
/// Fewer bytes of journals never make a new snapshot due, and this many files always do.
const MIN_JOURNAL_BYTES: u64 = 4 * 1024 * 1024;
const MAX_JOURNALS: u64 = 1_000;

/// The files of an intact copy.
#[derive(Debug, Clone)]
struct Files {
    /// The snapshot's number. The journals follow it.
    first: u64,
    journals: u64,
    snapshot_bytes: u64,
    journal_bytes: u64,
    /// The meta of the last file; `None` for an empty store.
    meta: Option<Vec<u8>>,
}

/// What the cold tier knows of its copy.
#[derive(Debug, Default)]
pub(super) struct RecoveryCopy {
    files: Option<Files>,
    /// The bytes that the copy may add to the disk: for good, and during a rebuild.
    space: Option<(u64, u64)>,
    /// A snapshot did not fit, so the next attempt waits for more spare bytes than this.
    awaited_bytes: u64,
    /// Whether the engine and the copy have not changed since a rebuild.
    is_fresh: bool,
    /// The size of both after the last rebuild, in percent of the snapshot's.
    pub(super) percent: Option<u64>,
    /// Whether [`REPLACING`] exists. The next copy may then take the space of the last, however full the disk is.
    is_replacing: bool,
    /// The snapshots that streams have opened. Their space and content stay on the disk until those end.
    readers: Vec<Weak<dyn DiskFile>>,
}

fn path_of(dir: &Path, number: u64, kind: FileKind) -> PathBuf {
    let extension = if kind == FileKind::Snapshot { "snap" } else { "journal" };
    dir.join(format!("{PREFIX}{number:016x}.{extension}"))
}

/// The files of this and earlier copies, in order, with their numbers.
fn list(disk: &dyn Disk, dir: &Path) -> Result<Vec<(u64, PathBuf)>, Fault> {
    let names =
        disk.list(dir).map_err(|error| Fault::io(format!("list {}", dir.display()), error))?;
    let numbered = |name: &String| {
        let (number, _) = name.strip_prefix(PREFIX)?.split_once('.')?;
        Some((u64::from_str_radix(number, 16).ok()?, dir.join(name)))
    };
    Ok(names.iter().filter_map(numbered).collect())
}

/// A file's head and length; `None` if it is missing or corrupt.
fn verified(
    disk: &dyn Disk,
    path: &Path,
    kind: FileKind,
    shard: ShardId,
) -> Result<Option<(Head, u64)>, Fault> {
    if !disk
        .exists(path)
        .map_err(|error| Fault::io(format!("look for {}", path.display()), error))?
    {
        return Ok(None);
    }
    match file::verify(disk, path, kind, shard) {
        Err(Fault::Corrupt(_) | Fault::Version { .. }) => Ok(None),
        other => other.map(Some),
    }
}

fn applied(meta: Option<&[u8]>) -> Option<u64> {
    Some(State::decode(meta?).ok()?.applied?.index)
}

impl Files {
    fn of_snapshot(first: u64, snapshot_bytes: u64, meta: Vec<u8>) -> Self {
        let meta = Some(meta).filter(|meta| !meta.is_empty());
        Self { first, journals: 0, snapshot_bytes, journal_bytes: 0, meta }
    }

    /// Verifies the newest copy, up to the first journal that is missing or corrupt.
    fn read(disk: &dyn Disk, dir: &Path, shard: ShardId) -> Result<Option<Self>, Fault> {
        let is_snapshot = |it: &(u64, PathBuf)| it.1 == path_of(dir, it.0, FileKind::Snapshot);
        let Some((first, path)) = list(disk, dir)?.into_iter().rfind(is_snapshot) else {
            return Ok(None);
        };
        let Some((head, len)) = verified(disk, &path, FileKind::Snapshot, shard)? else {
            return Ok(None);
        };
        let mut files = Self::of_snapshot(first, len, head.meta);
        while let Some((head, len)) = verified(disk, &files.next(dir), FileKind::Journal, shard)?
            && files.is_continued_by(&head)
        {
            files.add(head, len);
        }
        Ok(Some(files))
    }

    fn next(&self, dir: &Path) -> PathBuf {
        path_of(dir, self.first + self.journals + 1, FileKind::Journal)
    }

    fn is_continued_by(&self, journal: &Head) -> bool {
        journal.base == self.meta.as_deref().map(xxh3_128)
    }

    fn add(&mut self, journal: Head, len: u64) {
        self.journals += 1;
        self.journal_bytes += len;
        self.meta = Some(journal.meta);
    }
}

impl RecoveryCopy {
    pub(super) fn bytes(&self) -> u64 {
        self.files.as_ref().map_or(0, |files| files.snapshot_bytes + files.journal_bytes)
    }

    /// Without a measurement, only a full disk limits a copy that exists, and no other is begun.
    fn spare_bytes(&self) -> u64 {
        match self.space {
            Some((_, max)) if self.is_replacing => max,
            Some((spare, _)) => spare,
            None if self.files.is_some() || self.is_replacing => u64::MAX,
            None => 0,
        }
    }

    fn is_being_read(&self) -> bool {
        self.readers.iter().any(|file| file.strong_count() > 0)
    }

    fn is_due(&self) -> bool {
        let is_outgrown = |files: &Files| {
            files.journal_bytes > files.snapshot_bytes.max(MIN_JOURNAL_BYTES)
                || files.journals >= MAX_JOURNALS
        };
        self.files.as_ref().is_none_or(is_outgrown) && self.spare_bytes() > self.awaited_bytes
    }
}

/// Whether the files in `dir` can replace the engine's, with a state that has at least the entry `index`.
pub(crate) fn can_rebuild(
    disk: &dyn Disk,
    dir: &Path,
    shard: ShardId,
    index: Option<u64>,
) -> Result<bool, Fault> {
    let exists = |name: &str| {
        disk.exists(&dir.join(name)).map_err(|error| Fault::io(format!("look for {name}"), error))
    };
    if exists(INSTALL)? {
        // A spool is deleted as the engine takes it.
        return Ok(verified(disk, &dir.join(INSTALL), FileKind::Snapshot, shard)?.is_some());
    }
    let Some(files) = Files::read(disk, dir, shard)? else { return Ok(false) };
    // A killed process may have left a rename unsynced, and the engine is about to be replaced by these files.
    disk.sync_dir(dir).map_err(|error| Fault::io(format!("sync {}", dir.display()), error))?;
    let journal = verified(disk, &dir.join(JOURNAL), FileKind::Journal, shard)?;
    let is_whole =
        !exists(JOURNAL)? || journal.is_some_and(|(head, _)| files.is_continued_by(&head));
    Ok(is_whole && applied(files.meta.as_deref()) >= index)
}

impl Cold {
    /// Finds the copy at a start, and rebuilds an engine that is behind it.
    pub(super) fn open_copy(&self) -> Result<(), Fault> {
        if !self.engine.needs_copy() {
            return Ok(());
        }
        self.copy.lock().is_replacing = self.exists(&self.path(REPLACING))?;
        if self.exists(&self.path(INSTALL))? {
            return Ok(());
        }
        let Some(files) = Files::read(&*self.disk, &self.dir, self.shard)? else { return Ok(()) };
        let own = self.meta();
        let is_behind = own.is_none() && files.meta.is_some()
            || applied(own.as_deref()) < applied(files.meta.as_deref());
        self.keep_only(Some(files))?;
        if is_behind {
            tracing::warn!("rebuilding the store's engine from its recovery copy");
            self.rebuild_engine()?;
        }
        Ok(())
    }

    /// After recovery: ignores a copy that lacks checkpoints, and gives an empty store its first.
    pub(super) fn check_copy(&self) -> Result<(), Fault> {
        let meta = self.meta();
        self.copy.lock().files.take_if(|files| files.meta != meta);
        if self.engine.needs_copy() && meta.is_none() && !self.has_copy() {
            self.write_copy(u64::MAX)?;
        }
        if self.has_copy() { self.end_replacing() } else { Ok(()) }
    }

    /// Adds the journal of a checkpoint that the engine has to the copy, or removes it if there is none.
    pub(super) fn retire_journal(&self, journal: Head, len: u64) -> Result<(), Fault> {
        self.copy.lock().is_fresh = false;
        let files = self.copy.lock().files.clone();
        let Some(mut files) = files.filter(|files| files.is_continued_by(&journal)) else {
            self.drop_copy()?;
            self.remove(&self.path(JOURNAL))?;
            return self.sync_dir();
        };
        self.rename(&self.path(JOURNAL), &files.next(&self.dir))?;
        files.add(journal, len);
        self.copy.lock().files = Some(files);
        Ok(())
    }

    /// Makes a snapshot file with the engine's content the whole copy.
    pub(super) fn adopt_as_copy(&self, snapshot: &Path, len: u64) -> Result<(), Fault> {
        let first = list(&*self.disk, &self.dir)?.last().map_or(0, |(last, _)| last + 1);
        self.rename(snapshot, &path_of(&self.dir, first, FileKind::Snapshot))?;
        self.keep_only(Some(Files::of_snapshot(first, len, self.meta().unwrap_or_default())))?;
        self.copy.lock().awaited_bytes = 0;
        self.end_replacing()
    }

    /// Removes the copy, and remembers across a crash that the next one may have its space.
    fn begin_replacing(&self) -> Result<(), Fault> {
        match self.disk.open(&self.path(REPLACING), OpenMode::Truncate) {
            Ok(_) => self.sync_dir()?,
            // Freeing space matters more than the marker.
            Err(error) if crate::fs::is_out_of_space(&error) => {}
            Err(error) => return Err(Fault::io(format!("create {REPLACING}"), error)),
        }
        self.copy.lock().is_replacing = true;
        self.drop_copy()
    }

    /// Removes the copy before a peer's state is installed. Only a store that ran without one is not owed the next.
    pub(super) fn drop_copy_for_install(&self) -> Result<(), Fault> {
        let is_owed = self.needs_copy() && (self.has_copy() || self.meta().is_none());
        if is_owed { self.begin_replacing() } else { self.drop_copy() }
    }

    fn end_replacing(&self) -> Result<(), Fault> {
        let was_replacing = std::mem::take(&mut self.copy.lock().is_replacing);
        if was_replacing { self.remove_if_there(&self.path(REPLACING)) } else { Ok(()) }
    }

    pub(super) fn drop_copy(&self) -> Result<(), Fault> {
        self.copy.lock().is_fresh = false;
        if self.engine.needs_copy() { self.keep_only(None) } else { Ok(()) }
    }

    /// Removes all other files of copies, durably.
    fn keep_only(&self, files: Option<Files>) -> Result<(), Fault> {
        let kept = files.as_ref().map_or(0..0, |it| it.first..it.first + it.journals + 1);
        self.copy.lock().files = files;
        let mut others = list(&*self.disk, &self.dir)?;
        others.retain(|(number, _)| !kept.contains(number));
        // The snapshot goes first, so that a crash leaves no shorter copy.
        for (_, path) in others.iter().take(1) {
            self.remove(path)?;
            self.sync_dir()?;
        }
        others.iter().skip(1).try_for_each(|(_, path)| self.remove(path))?;
        if others.len() > 1 { self.sync_dir() } else { Ok(()) }
    }

    /// Replaces the copy by a snapshot of at most `max_bytes`. Returns whether that fitted.
    fn write_copy(&self, max_bytes: u64) -> Result<bool, Fault> {
        let (draft, meta) = (self.path(DRAFT), self.meta().unwrap_or_default());
        match self.unless_full(&draft, || self.write_export(&draft, &meta, max_bytes)) {
            Ok(len) => self.stop_on_fault(|| self.adopt_as_copy(&draft, len)).map(|()| true),
            Err(fault) if fault.is_out_of_space() && self.check_running().is_ok() => Ok(false),
            Err(fault) => Err(fault),
        }
    }

    /// Replaces the copy by a snapshot: beside it if that fits, else in its place. Returns whether either fitted.
    fn replace_copy(&self) -> Result<bool, Fault> {
        let (had_bytes, is_being_read, (_, max)) = {
            let copy = self.copy.lock();
            (copy.bytes(), copy.is_being_read(), copy.space.unwrap_or((u64::MAX, u64::MAX)))
        };
        if self.write_copy(max)? {
            return Ok(true);
        }
        if had_bytes == 0 || is_being_read {
            return Ok(false);
        }
        // The engine is synced, and nothing writes to it until the new copy is complete.
        self.stop_on_fault(|| self.begin_replacing())?;
        self.write_copy(max.saturating_add(had_bytes))
    }

    /// Opens the copy as one snapshot of the newest checkpoint; `None` without a copy. The caller holds `work`.
    ///
    /// # Errors
    /// As [`Cold::export`].
    pub(super) fn read_copy(&self) -> Result<Option<Stream>, Fault> {
        let has_journals = self.copy.lock().files.as_ref().is_some_and(|it| it.journals > 0);
        if has_journals && !self.replace_copy()? {
            return Err(Fault::io("write a snapshot", ErrorKind::StorageFull.into()));
        }
        let Some(files) = self.copy.lock().files.clone() else { return Ok(None) };
        let path = path_of(&self.dir, files.first, FileKind::Snapshot);
        self.stream_file(&path, files.snapshot_bytes).map(Some)
    }

    /// Opens a snapshot file of this length. No rebuild runs until the stream is dropped.
    pub(super) fn stream_file(&self, path: &Path, len: u64) -> Result<Stream, Fault> {
        let file = self.stop_on_fault(|| {
            let opened = self.disk.open(path, OpenMode::Existing);
            opened.map_err(|error| Fault::io("open a snapshot for sending", error))
        })?;
        let readers = &mut self.copy.lock().readers;
        readers.retain(|file| file.strong_count() > 0);
        readers.push(Arc::downgrade(&file));
        Ok(Stream::File { file, at: 0, len })
    }

    /// Fills a cleared engine from the copy. The meta goes first and comes last, so a crash leaves an engine that is behind.
    fn rebuild_engine(&self) -> Result<(), Fault> {
        let files = self.copy.lock().files.clone();
        let files = files.ok_or_else(|| Fault::misuse("a rebuild without a recovery copy"))?;
        let meta_key = key::stored(self.shard, key::META);
        self.engine.write(vec![Change::Delete(meta_key.clone())])?;
        self.engine.flush()?;
        self.clear()?;
        for number in files.first..=files.first + files.journals {
            let kind = if number == files.first { FileKind::Snapshot } else { FileKind::Journal };
            let mut file = self.open_file(&path_of(&self.dir, number, kind), kind)?;
            let mut stored = Vec::new();
            self.engine.write_sorted(&mut |sink| {
                while file.next(&mut |change| {
                    key::store(&mut stored, self.shard, change.key());
                    sink(change.with_key(&stored))
                })? {}
                Ok(())
            })?;
        }
        self.engine.flush()?;
        self.engine
            .write(Vec::from_iter(files.meta.clone().map(|it| Change::Put(meta_key, it))))?;
        self.engine.flush()?;
        *self.meta.write() = files.meta;
        Ok(())
    }

    /// Whether the engine [needs a copy](crate::engine::Engine::needs_copy).
    pub(crate) fn needs_copy(&self) -> bool {
        self.engine.needs_copy()
    }

    pub(crate) fn has_copy(&self) -> bool {
        self.copy.lock().files.is_some()
    }

    /// Whether [`Self::rebuild`] would try to replace the engine's files.
    pub(crate) fn would_rebuild(&self) -> bool {
        let copy = self.copy.lock();
        self.needs_copy() && !copy.is_fresh && !copy.is_being_read()
    }

    /// Whether it needs a copy, and has found no disk space for one.
    pub(crate) fn lacks_space_for_copy(&self) -> bool {
        let copy = self.copy.lock();
        // A copy that is due still counts as lacking after an attempt has failed.
        let has_failed = copy.awaited_bytes > 0;
        self.needs_copy()
            && copy.files.is_none()
            && copy.space.is_some()
            && (has_failed || !copy.is_due())
    }

    /// Records the bytes that the copy may add to the disk: for good, and during a rebuild.
    pub(crate) fn note_copy_space(&self, spare: u64, max: u64) {
        self.copy.lock().space = Some((spare, max));
    }

    /// Whether [`Self::renew_copy`] has something to do.
    pub(crate) fn is_copy_due(&self) -> bool {
        self.needs_copy() && self.copy.lock().is_due()
    }

    /// Writes a new copy if one is due and fits.
    pub(crate) fn renew_copy(&self) -> Result<(), Fault> {
        if self.is_copy_due() {
            let _work = self.begin_work()?;
            let spare = self.copy.lock().spare_bytes();
            let awaited = if self.write_copy(spare)? { 0 } else { spare.saturating_add(spare / 4) };
            let enough = self.stop_on_fault(|| self.engine.disk_bytes())?.saturating_mul(2);
            self.copy.lock().awaited_bytes = awaited.min(enough);
        }
        Ok(())
    }

    /// Leaves only current values in the engine and the copy; [`Compacted::Unsupported`] if the disk has no space for that.
    /// `exclusively` must run its argument while nothing reads the tier.
    pub(crate) fn rebuild(
        &self,
        exclusively: impl FnOnce(&dyn Fn() -> Result<(), Fault>) -> Result<(), Fault>,
    ) -> Result<Compacted, Fault> {
        let mut work = self.begin_work()?;
        self.stop_on_fault(|| self.drop_export(&mut work))?;
        let max_kept_bytes = {
            let copy = self.copy.lock();
            if copy.is_fresh {
                return Ok(Compacted::Done);
            }
            if copy.is_being_read() {
                return Ok(Compacted::HeldByReader);
            }
            // A first copy must not make the disk so full that messages are evicted.
            let is_first = copy.files.is_none() && !copy.is_replacing;
            copy.space.filter(|_| is_first).map_or(u64::MAX, |(spare, _)| spare)
        };
        if !self.replace_copy()? {
            return Ok(Compacted::Unsupported);
        }
        self.stop_on_fault(|| {
            exclusively(&|| self.replace_all(|| self.rebuild_engine()))?;
            let live = self.copy.lock().bytes();
            if live > max_kept_bytes {
                self.drop_copy()?;
            }
            let percent = (100 * self.disk_bytes()? / live.max(1)).clamp(100, 400);
            let mut copy = self.copy.lock();
            (copy.is_fresh, copy.percent) = (true, Some(percent));
            Ok(Compacted::Done)
        })
    }
}

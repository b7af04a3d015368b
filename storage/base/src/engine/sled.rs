//! The alternative engine: sled 0.34, with workarounds.
//!
//! - Its background flusher ignores failed syncs, so it is disabled. Only [`Engine::flush`] flushes, and returns its
//!   error.
//! - It flushes with `sync_file_range`, which persists neither file lengths nor the drive's cache, and never syncs the
//!   separate files of large values. So [`Engine::flush`] syncs the files itself (`files`).
//! - Large batches use excessive memory, so writes are split.
//! - Its small thread pool both writes segments and truncates the file. A writer can wait for a truncation while holding
//!   a lock that segment writes need, so one that gets too far ahead deadlocks the engine. Hence
//!   [`Database::apply_backpressure`].
//! - A failed write of a large value leaves a hole in its log, and closing then hangs while holding a process-wide lock.
//!   Such a database is never closed: another process has to open it.
//! - Transactions take a process-wide lock, and are not used.
//! - Its background threads briefly keep the file lock after closing, so opening waits for it.
//! - Opening writes a snapshot of its page table. If a full disk or a kill interrupts that, it reads the temporary file
//!   next time and reports corruption. Hence [`remove_incomplete_snapshots`].
//! - A power loss can leave files that lack flushed data, or on which opening fails or never ends. So a marker file shows
//!   that it was not closed, and the cold tier keeps a copy from which it is rebuilt.
//! - It neither erases old values nor returns their space, so [`Engine::clear`] starts with new files.
//! - Its cache ignores its capacity, so [`pages`] bounds it.

mod pages;

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use parking_lot::{
    MappedRecursiveRwLockReadGuard, Mutex, RecursiveRwLock, RecursiveRwLockReadGuard,
};

use self::pages::Pages;
use super::{Change, Direction, Engine, Visitor, batches, cannot_open, is_loss, visit_pairs};
use crate::Fault;
use crate::fs::real::sync_folder;
use crate::limits::ENGINE_CACHE_BYTES;

/// Maximum unwritten bytes: a few of the 512 KiB segments that sled's seven threads write.
const MAX_UNFLUSHED_BYTES: usize = 1024 * 1024;
/// Approximate write overhead of a change, which occasionally rewrites a whole page.
const PAGE_BYTES: usize = 4 * 1024;

/// An empty file that exists while the database is open, and after a crash.
const OPEN_MARKER: &str = "open";

/// Whether this process has a database that it cannot close.
static IS_STUCK: AtomicBool = AtomicBool::new(false);

/// The databases that this process has not closed yet.
static OPEN_DATABASES: AtomicUsize = AtomicUsize::new(0);

/// A sled database.
pub struct SledEngine {
    folder: PathBuf,
    cache_bytes: usize,
    /// `None` after a failed attempt to start with new files.
    database: RecursiveRwLock<Option<Database>>,
}

struct Database {
    db: sled::Db,
    pages: Pages,
    config: sled::Config,
    /// Approximate bytes submitted since the last flush.
    unflushed_bytes: AtomicUsize,
    /// Whether a write failed.
    failed: AtomicBool,
    files: Files,
}

/// sled's files: `db`, and in `blobs` one for each value that is too large for it, never changed
/// once it is written.
struct Files {
    folder: PathBuf,
    /// Opened before anything is written, so that no failed write-back is missed.
    db: File,
    /// Blobs that are durable.
    blobs: Mutex<HashSet<OsString>>,
}

impl Files {
    fn open(folder: &Path) -> io::Result<Self> {
        let db = File::options().read(true).write(true).open(folder.join("db"))?;
        File::open(folder.join("conf"))?.sync_all()?;
        // Data recovered after a crash may not be durable, so the first flush syncs it.
        Ok(Self { folder: folder.to_owned(), db, blobs: Mutex::default() })
    }

    fn sync(&self) -> io::Result<()> {
        let mut durable = self.blobs.lock();
        let mut present = HashSet::new();
        let blobs = self.folder.join("blobs");
        for entry in fs::read_dir(&blobs)? {
            let entry = entry?;
            let name = entry.file_name();
            if !durable.contains(&name) {
                match File::open(entry.path()) {
                    // sled deletes unreferenced blobs.
                    Err(error) if error.kind() == ErrorKind::NotFound => continue,
                    file => file?.sync_all()?,
                }
            }
            present.insert(name);
        }
        if *durable != present {
            sync_folder(&blobs)?;
        }
        *durable = present;
        self.db.sync_all()?;
        sync_folder(&self.folder)
    }
}

/// Deletes temporary snapshot files with a wrong checksum. sled then replays its log from the previous snapshot, which it
/// keeps until the new one is renamed. A complete temporary file stays, since sled may have run on it.
fn remove_incomplete_snapshots(folder: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let is_temporary = |name: &str| name.starts_with("snap.") && name.ends_with(".generating");
        if entry.file_name().to_str().is_some_and(is_temporary)
            && !is_complete_snapshot(&fs::read(entry.path())?)
        {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// A snapshot file is its data, an 8-byte length, and the data's CRC-32.
fn is_complete_snapshot(file: &[u8]) -> bool {
    file.split_last_chunk::<12>().is_some_and(|(data, trailer)| {
        !data.is_empty() && trailer.ends_with(&crc32fast::hash(data).to_le_bytes())
    })
}

impl SledEngine {
    /// Opens or creates the database in a directory.
    pub fn open(path: &Path) -> Result<Self, Fault> {
        Self::with_cache(path, ENGINE_CACHE_BYTES)
    }

    pub(super) fn with_cache(path: &Path, cache_bytes: usize) -> Result<Self, Fault> {
        let database = RecursiveRwLock::new(Some(Database::open(path, cache_bytes)?));
        Ok(Self { folder: path.to_owned(), cache_bytes, database })
    }

    /// Whether the database in a directory was open when its process or its machine stopped.
    pub fn was_interrupted(path: &Path) -> bool {
        path.join(OPEN_MARKER).exists()
    }

    /// Deletes the closed database in a directory. After a crash meanwhile, it is whole or empty.
    pub fn discard(path: &Path) -> Result<(), Fault> {
        super::await_unlocked(&path.join("db"))?;
        remove_files(path).map_err(|error| Fault::io(format!("empty {}", path.display()), error))
    }

    /// Whether this process has a database open. If it exits now, the next start rebuilds that.
    pub fn is_any_open() -> bool {
        OPEN_DATABASES.load(Ordering::SeqCst) > 0
    }

    /// Whether a failed write has left a database open, which only a new process can open again.
    pub fn needs_new_process() -> bool {
        IS_STUCK.load(Ordering::Relaxed)
    }

    fn database(&self) -> Result<MappedRecursiveRwLockReadGuard<'_, Database>, Fault> {
        RecursiveRwLockReadGuard::try_map(self.database.read(), Option::as_ref)
            .map_err(|_| Fault::Stopped("sled could not start with new files".to_owned()))
    }
}

/// Removes `db` first, without which the other files mean nothing.
fn remove_files(folder: &Path) -> io::Result<()> {
    if folder.join("db").try_exists()? {
        fs::remove_file(folder.join("db"))?;
        sync_folder(folder)?;
    }
    fs::create_dir_all(folder)?;
    for entry in fs::read_dir(folder)? {
        let (path, name) = entry.map(|it| (it.path(), it.file_name()))?;
        if name == "blobs" {
            fs::remove_dir_all(path)?;
        } else if name == "conf" || name.to_string_lossy().starts_with("snap.") {
            fs::remove_file(path)?;
        }
    }
    sync_folder(folder)
}

fn prepare_folder(folder: &Path) -> io::Result<()> {
    if !folder.join("db").try_exists()? {
        remove_files(folder)?;
    }
    remove_incomplete_snapshots(folder)?;
    File::create(folder.join(OPEN_MARKER))?;
    sync_folder(folder)
}

impl Database {
    fn open(path: &Path, cache_bytes: usize) -> Result<Self, Fault> {
        let config = sled::Config::new()
            .path(path)
            .cache_capacity(pages::CACHE_CAPACITY)
            .flush_every_ms(None);
        super::await_unlocked(&path.join("db"))?;
        prepare_folder(path)
            .map_err(|error| Fault::io(format!("prepare {}", path.display()), error))?;
        let db = config.open().map_err(|error| cannot_open(path, error.into()))?;
        let files = Files::open(path)
            .map_err(|error| Fault::io(format!("open the files in {}", path.display()), error))?;
        let pages =
            Pages::open(&db, cache_bytes).map_err(|error| cannot_open(path, error.into()))?;
        OPEN_DATABASES.fetch_add(1, Ordering::SeqCst);
        Ok(Self {
            db,
            pages,
            config,
            unflushed_bytes: AtomicUsize::new(0),
            failed: AtomicBool::new(false),
            files,
        })
    }

    fn apply(&self, changes: Vec<Change>) -> sled::Result<()> {
        let bytes = changes.iter().map(|change| change.size() + PAGE_BYTES).sum();
        // Sorted changes mostly share their pages.
        self.pages.found(changes.first().map_or(0, Change::size))?;
        changes.iter().try_for_each(|change| self.pages.passed(change.size()))?;
        let mut batch = sled::Batch::default();
        for change in changes {
            match change {
                Change::Put(key, value) => batch.insert(key, value),
                Change::Delete(key) => batch.remove(key),
            }
        }
        self.db.apply_batch(batch)?;
        self.apply_backpressure(bytes)
    }

    /// Applies backpressure: waits for sled's threads once enough is pending.
    fn apply_backpressure(&self, bytes: usize) -> sled::Result<()> {
        if self.unflushed_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes >= MAX_UNFLUSHED_BYTES {
            self.unflushed_bytes.store(0, Ordering::Relaxed);
            self.db.flush()?;
        }
        Ok(())
    }

    fn flush(&self) -> Result<(), Fault> {
        self.db.flush()?;
        self.files.sync().map_err(|error| Fault::io("sync sled's files", error))
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        if self.config.global_error().is_err() {
            // sled knows of the errors of its own threads, and then waits for nothing.
        } else if self.failed.load(Ordering::Relaxed) {
            IS_STUCK.store(true, Ordering::Relaxed);
            std::mem::forget(self.db.clone());
        } else if !std::thread::panicking() && self.flush().is_ok() {
            // If the marker stays, the next start takes longer.
            let _ = fs::remove_file(self.files.folder.join(OPEN_MARKER));
        }
        OPEN_DATABASES.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Engine for SledEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let database = self.database()?;
        let value = database.db.get(key)?.map(|value| value.to_vec());
        database.pages.found(key.len() + value.as_ref().map_or(0, Vec::len))?;
        Ok(value)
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
        let range = (Bound::Included(start), Bound::Excluded(end));
        let database = self.database()?;
        let mut is_first = true;
        let pairs = database.db.range::<&[u8], _>(range).map(|pair| {
            let (key, value) = pair?;
            let count = if std::mem::take(&mut is_first) { Pages::found } else { Pages::passed };
            count(&database.pages, key.len() + value.len())?;
            Ok((key, value))
        });
        visit_pairs(pairs, direction, visitor)
    }

    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        let database = self.database()?;
        for changes in batches(changes) {
            database
                .apply(changes)
                .inspect_err(|_| database.failed.store(true, Ordering::Relaxed))?;
        }
        Ok(())
    }

    fn flush(&self) -> Result<(), Fault> {
        self.database()?.flush()
    }

    fn clear(&self) -> Result<(), Fault> {
        let mut database = self.database.write();
        *database = None;
        Self::discard(&self.folder)?;
        *database = Some(Database::open(&self.folder, self.cache_bytes)?);
        Ok(())
    }

    fn needs_copy(&self) -> bool {
        true
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        Ok(self.database()?.db.size_on_disk()?)
    }
}

impl std::fmt::Debug for SledEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // sled's own output would print what is stored.
        f.debug_struct("SledEngine").finish_non_exhaustive()
    }
}

impl From<sled::Error> for Fault {
    fn from(error: sled::Error) -> Self {
        let what = format!("sled: {error}");
        // sled reports damage from a power loss as a bug. Its settings never change, so unsupported ones also mean
        // corruption.
        let is_damage = match &error {
            sled::Error::Corruption { .. }
            | sled::Error::ReportableBug(_)
            | sled::Error::Unsupported(_) => true,
            sled::Error::Io(error) => is_loss(error),
            _ => false,
        };
        match error {
            sled::Error::Io(error) if crate::fs::is_out_of_space(&error) => {
                Self::io("write sled's files", error)
            }
            _ if is_damage => Self::Corrupt(what),
            _ => Self::Engine(what),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread;

    use super::*;

    /// Fails if `work` hangs, which in sled would block all other tests too.
    fn ends(work: impl FnOnce() + Send + 'static) {
        let (done, end) = mpsc::channel();
        let worker = thread::spawn(move || {
            work();
            done.send(()).unwrap();
        });
        end.recv_timeout(std::time::Duration::from_secs(120)).expect("it ends");
        worker.join().unwrap();
    }

    #[test]
    fn files_shrink_while_others_are_written() {
        const VALUES: u32 = 400;
        let put =
            |round: u8| move |key: u32| Change::Put(key.to_be_bytes().into(), vec![round; 60_000]);
        ends(move || {
            thread::scope(|scope| {
                for _ in 0..3 {
                    scope.spawn(|| {
                        let folder = tempfile::tempdir().unwrap();
                        let engine = SledEngine::open(folder.path()).unwrap();
                        for round in 0..6 {
                            engine.write((0..VALUES).map(put(round)).collect()).unwrap();
                            let delete = |key: u32| Change::Delete(key.to_be_bytes().into());
                            engine.write((1..VALUES).map(delete).collect()).unwrap();
                            assert!(
                                engine
                                    .get(&[0; 4])
                                    .unwrap()
                                    .unwrap()
                                    .iter()
                                    .all(|byte| *byte == round)
                            );
                        }
                        engine.flush().unwrap();
                    });
                }
            });
        });
    }

    #[test]
    fn clearing_erases_and_only_a_closed_database_counts_as_uninterrupted() {
        let folder = tempfile::tempdir().unwrap();
        let engine = SledEngine::open(folder.path()).unwrap();
        let is_stored = |text: &[u8]| {
            let file = fs::read(folder.path().join("db")).unwrap();
            file.windows(text.len()).any(|part| part == text)
        };
        for text in [b"first text", b"other text"] {
            engine.clear().unwrap();
            engine.write(vec![Change::Put(vec![1], text.to_vec())]).unwrap();
            engine.flush().unwrap();
            assert!(is_stored(text));
        }
        assert!(!is_stored(b"first text") && SledEngine::was_interrupted(folder.path()));
        drop(engine);
        assert!(!SledEngine::was_interrupted(folder.path()));
    }

    #[test]
    fn an_interrupted_snapshot_loses_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let mut keys = 0;
        let mut reopen_and_write = || {
            let engine = SledEngine::open(folder.path()).unwrap();
            for key in 0..keys {
                assert_eq!(engine.get(&[key]).unwrap(), Some(vec![key]));
            }
            engine.write(vec![Change::Put(vec![keys], vec![keys])]).unwrap();
            engine.flush().unwrap();
            keys += 1;
        };
        reopen_and_write();
        reopen_and_write();
        let mut paths = fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path());
        let snapshot = paths.find(|path| path.file_stem().unwrap() == "snap").unwrap();
        let complete = fs::read(snapshot).unwrap();
        let temporary = folder.path().join("snap.00000000FFFFFFFF.generating");

        fs::write(&temporary, &complete).unwrap();
        remove_incomplete_snapshots(folder.path()).unwrap();
        assert!(temporary.exists());

        let length = complete.len();
        let truncated = [0, 12, length / 2, length - 12, length - 4].map(|end| &complete[..end]);
        for incomplete in truncated.into_iter().chain([&[0; 12][..], &[0; 4_096]]) {
            fs::write(&temporary, incomplete).unwrap();
            reopen_and_write();
        }
    }

    #[test]
    fn a_store_that_cannot_write_a_large_value_blocks_no_other() {
        let put = |byte| vec![Change::Put(vec![1], vec![byte; 1_000_000])];
        ends(move || {
            let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
            let [failing, other] =
                folders.each_ref().map(|folder| SledEngine::open(folder.path()).unwrap());
            failing.write(put(1)).unwrap();
            fs::remove_dir_all(folders[0].path()).unwrap();
            failing.write(put(2)).unwrap_err();
            drop(failing);
            assert!(SledEngine::needs_new_process());
            other.write(put(1)).unwrap();
            other.flush().unwrap();
        });
    }
}

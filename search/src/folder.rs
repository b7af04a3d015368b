//! The index's files: a [manifest](crate::manifest), and a numbered subfolder for each segment.
//!
//! A subfolder is synced before a manifest names it, and the manifest is replaced atomically. Whatever it does not name is
//! removed, so a crash at any point leaves the last saved index.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read as _, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tantivy::Directory;
use tantivy::directory::error::{DeleteError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    AntiCallToken, FileHandle, MmapDirectory, RamDirectory, TerminatingWrite, WatchCallback,
    WatchHandle, WritePtr,
};
use xxhash_rust::xxh3::Xxh3;

use crate::Error;
use crate::manifest::Manifest;
use crate::segment::{self, Location, Part, Segment};

/// The index's folder, within a data directory.
pub const FOLDER: &str = "shards/0/search";
const MANIFEST: &str = "manifest";

/// Removes an index that nothing has open, if there is one.
///
/// # Errors
/// If a file cannot be removed.
pub fn remove(folder: &Path) -> io::Result<()> {
    // The manifest first: without it, what an interruption leaves is not an index.
    [folder.join(MANIFEST), folder.to_owned()].iter().try_for_each(|path| remove_entry(path))
}

fn remove_entry(path: &Path) -> io::Result<()> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    let is_absent =
        |why: &io::Error| matches!(why.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory);
    removed.or_else(|why| if is_absent(&why) { Ok(()) } else { Err(why) })
}

/// Every word and sender in any segment of this folder, deleted or not, and whether or not the manifest names the segment.
/// The dictionaries are compressed, so `grep` cannot show that text has left them.
///
/// # Errors
/// A subfolder is not a whole segment, as while it is being written.
pub fn stored_terms(folder: &Path) -> Result<BTreeSet<String>, Error> {
    let mut terms = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            let location = Location::Disk { number: 0, bytes: 0, checksum: 0 };
            let segment = Segment::open(map(&path)?, location)?;
            for field in [&segment.text, &segment.senders] {
                let mut stream = field.terms().stream()?;
                while stream.advance() {
                    terms.insert(String::from_utf8_lossy(stream.key()).into_owned());
                }
            }
        }
    }
    Ok(terms)
}

fn map(path: &Path) -> Result<MmapDirectory, Error> {
    MmapDirectory::open(path).map_err(Error::index)
}

#[derive(Debug, Clone)]
pub(crate) struct Folder(pub(crate) PathBuf);

impl Folder {
    /// The saved manifest; `None` if there is no index.
    pub(crate) fn manifest(&self) -> Result<Option<Manifest>, Error> {
        match fs::read(self.0.join(MANIFEST)) {
            Err(why) if why.kind() == ErrorKind::NotFound => Ok(None),
            bytes => Manifest::decode(&bytes?).map(Some),
        }
    }

    /// Replaces the manifest, and removes every segment that is neither in it nor the one `being_written`.
    pub(crate) fn save(
        &self,
        manifest: &Manifest,
        being_written: Option<u64>,
    ) -> Result<(), Error> {
        fs::create_dir_all(&self.0)?;
        let temp_path = self.0.join("manifest.tmp");
        let mut file = File::create(&temp_path)?;
        file.write_all(manifest.encode().as_bytes())?;
        file.sync_data()?;
        fs::rename(temp_path, self.0.join(MANIFEST))?;
        File::open(&self.0)?.sync_all()?;
        self.remove_others(manifest.segments.iter().map(|entry| entry.number).chain(being_written))
    }

    /// Removes everything but the manifest and these segments.
    pub(crate) fn remove_others(&self, kept: impl Iterator<Item = u64>) -> Result<(), Error> {
        let kept: BTreeSet<PathBuf> =
            kept.map(|it| self.path(it)).chain([self.0.join(MANIFEST)]).collect();
        for entry in fs::read_dir(&self.0)? {
            let path = entry?.path();
            if !kept.contains(&path) {
                remove_entry(&path)?;
            }
        }
        Ok(())
    }

    /// Whether a segment's folder is still there.
    pub(crate) fn has(&self, number: u64) -> bool {
        self.path(number).exists()
    }

    fn path(&self, number: u64) -> PathBuf {
        self.0.join(number.to_string())
    }

    /// The length and checksum of a segment's files. They are read, not mapped, so that a bad sector is an ordinary error.
    fn size_and_checksum(&self, number: u64) -> io::Result<(u64, u64)> {
        let names = fs::read_dir(self.path(number))?.map(|entry| entry.map(|it| it.file_name()));
        let (mut bytes, mut hash, mut buffer) = (0, Xxh3::new(), vec![0; 256 * 1024]);
        for name in names.collect::<io::Result<BTreeSet<_>>>()? {
            hash.update(name.as_encoded_bytes());
            let mut file = File::open(self.path(number).join(name))?;
            while let read @ 1.. = file.read(&mut buffer)? {
                hash.update(&buffer[..read]);
                bytes += read as u64;
            }
        }
        Ok((bytes, hash.digest()))
    }

    /// Checks that a segment's files are as they were written; returns their length.
    pub(crate) fn verify(&self, number: u64, checksum: u64) -> Result<u64, Error> {
        match self.size_and_checksum(number) {
            Ok((bytes, found)) if found == checksum => Ok(bytes),
            Ok(_) => Err(Error::index(format!("segment {number} is corrupt"))),
            Err(why) => Err(Error::index(format!("segment {number} cannot be read: {why}"))),
        }
    }

    /// Verifies a saved segment, and opens it.
    pub(crate) fn open(&self, number: u64, checksum: u64) -> Result<Segment, Error> {
        let bytes = self.verify(number, checksum)?;
        Segment::open(map(&self.path(number))?, Location::Disk { number, bytes, checksum })
    }

    /// Copies a segment from memory.
    pub(crate) fn write(&self, number: u64, files: &RamDirectory) -> Result<Segment, Error> {
        self.create(number, |directory| Ok(files.persist(&directory)?))
    }

    /// Merges parts into a new segment. It fails soon after `cancelled` is set.
    pub(crate) fn merge(
        &self,
        number: u64,
        parts: &[Part],
        cancelled: Arc<AtomicBool>,
    ) -> Result<Segment, Error> {
        self.create(number, |inner| segment::merge(parts, Cancellable { inner, cancelled }))
    }

    fn create(
        &self,
        number: u64,
        fill: impl FnOnce(MmapDirectory) -> Result<(), Error>,
    ) -> Result<Segment, Error> {
        let path = self.path(number);
        fs::create_dir_all(&path)?;
        fill(map(&path)?)?;
        File::open(&path)?.sync_all()?;
        let (bytes, checksum) = self.size_and_checksum(number)?;
        Segment::open(map(&path)?, Location::Disk { number, bytes, checksum })
    }
}

/// A directory or a file whose writes fail on request: tantivy has no other way to stop a merge.
#[derive(Debug, Clone)]
struct Cancellable<T> {
    inner: T,
    cancelled: Arc<AtomicBool>,
}

impl Directory for Cancellable<MmapDirectory> {
    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        // Nothing is buffered yet.
        let (inner, _) = self.inner.open_write(path)?.into_parts();
        Ok(BufWriter::new(Box::new(Cancellable { inner, cancelled: Arc::clone(&self.cancelled) })))
    }

    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        self.inner.get_file_handle(path)
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        self.inner.delete(path)
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        self.inner.exists(path)
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        self.inner.atomic_read(path)
    }

    fn atomic_write(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        self.inner.atomic_write(path, data)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.inner.sync_directory()
    }

    fn watch(&self, callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        self.inner.watch(callback)
    }
}

type Output = Box<dyn TerminatingWrite + Send + Sync>;

impl Write for Cancellable<Output> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.cancelled.load(Ordering::Relaxed) {
            true => Err(io::Error::other("the merge was cancelled")),
            false => self.inner.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl TerminatingWrite for Cancellable<Output> {
    fn terminate_ref(&mut self, token: AntiCallToken) -> io::Result<()> {
        self.inner.terminate_ref(token)
    }
}

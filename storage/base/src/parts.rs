//! The contents of uploaded files on one node's disk. They are split into immutable chunks (*parts*), each stored as a
//! file.
//!
//! A part is `files/v1/XX/ID-NUMBER-LENGTH-ATTEMPT`, where `XX` are the first two digits of the file's ID. It holds the
//! bytes as they were uploaded, and gets its name only once they are synced. Its checksum is in the replicated state.
//!
//! A short part grows in place: the longer version is a hard link to the same file, of which each name covers its own length.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::buffers::Buffers;
use crate::fs::{Disk, OpenMode};
use crate::limits::MAX_PART_BYTES;
use crate::model::{FileId, Part};
use crate::planted::{self, Bug};

/// The folder of all parts, in the data folder. It names the version of their format.
pub const FOLDER: &str = "files/v1";
/// The file name prefix of parts being written.
const DRAFT: &str = "draft-";
/// The approximate allocation unit of a file system.
pub const BLOCK_BYTES: u64 = 4_096;
/// Parts leave a twentieth of the inodes to the log and the store, within these bounds.
const RESERVED_INODES: (u64, u64) = (128, 10_000);

impl Part {
    /// Describes these bytes, of which there are at most [`MAX_PART_BYTES`].
    pub fn of(bytes: &[u8], attempt: u64) -> Self {
        let len = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        Self { attempt, len, checksum: xxh3_128(bytes) }
    }

    /// Whether the bytes match its length and checksum.
    pub fn matches(&self, bytes: &[u8]) -> bool {
        self.len <= MAX_PART_BYTES && *self == Self::of(bytes, self.attempt)
    }
}

/// Names one version of one part of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartName {
    /// The file.
    pub file: FileId,
    /// Which part, from 0.
    pub number: u32,
    /// Its length in bytes.
    pub len: u32,
    /// Its [attempt](Part::attempt).
    pub attempt: u64,
}

impl PartName {
    /// The name of a file's part.
    pub fn new(file: FileId, number: u32, part: &Part) -> Self {
        Self { file, number, len: part.len, attempt: part.attempt }
    }

    /// Parses the [`Display`](std::fmt::Display) form.
    pub fn parse(text: &str) -> Option<Self> {
        let [file, number, len, attempt] = text.split('-').collect::<Vec<_>>().try_into().ok()?;
        let (file, number, len) = (file.parse().ok()?, number.parse().ok()?, len.parse().ok()?);
        let name = Self { file, number, len, attempt: u64::from_str_radix(attempt, 16).ok()? };
        (name.to_string() == text).then_some(name)
    }

    /// Its path in the data folder.
    pub fn path(&self) -> PathBuf {
        folder(self.file.0[0]).join(self.to_string())
    }

    fn space(&self) -> u64 {
        u64::from(self.len).next_multiple_of(BLOCK_BYTES)
    }
}

impl std::fmt::Display for PartName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { file, number, len, attempt } = self;
        write!(f, "{file}-{number}-{len}-{attempt:016x}")
    }
}

fn folder(first_byte: u8) -> PathBuf {
    Path::new(FOLDER).join(format!("{first_byte:02x}"))
}

/// The result of a read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Found {
    /// The part's bytes.
    Intact(Bytes),
    /// No such part.
    Missing,
    /// The part is unreadable or fails its checksum.
    Corrupt,
}

/// One node's parts. Every method blocks on the disk.
#[derive(Debug)]
pub struct Parts {
    disk: Arc<dyn Disk>,
    drafts: AtomicU64,
    /// Held while a name is added or removed, so that each part counts once. Maps a part to the longer version that
    /// shares its file and counts for both.
    naming: Mutex<BTreeMap<PartName, PartName>>,
    /// Held while a file grows.
    growing: Mutex<()>,
    bytes: AtomicU64,
    /// The folders that are known to be durable, by their number.
    durable_folders: Mutex<BTreeSet<u8>>,
    buffers: Buffers,
}

impl Parts {
    /// Opens and counts the parts in a data directory, and removes those that a crash left half written.
    ///
    /// # Errors
    /// An I/O error.
    pub fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let (mut bytes, mut durable_folders) = (0, Mutex::new(BTreeSet::new()));
        for number in 0..=u8::MAX {
            let folder = folder(number);
            for name in disk.list(&folder)? {
                if name.starts_with(DRAFT) {
                    disk.remove(&folder.join(&name))?;
                }
                bytes += PartName::parse(&name).map_or(0, |name| name.space());
                // Nothing is written to a folder before that is durable.
                durable_folders.get_mut().insert(number);
            }
        }
        let (drafts, naming, growing, buffers) = Default::default();
        Ok(Self { disk, drafts, naming, growing, bytes: bytes.into(), durable_folders, buffers })
    }

    /// About how much disk space they take, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// How many more inodes parts may take, and how many the file system has besides the reserve, if it has a limit.
    pub fn inodes(&self) -> Option<(u64, u64)> {
        let (free, all) = self.disk.inodes()?;
        let reserved = (all / 20).clamp(RESERVED_INODES.0, RESERVED_INODES.1);
        Some((free.saturating_sub(reserved), all.saturating_sub(reserved)))
    }

    /// The parts of all files whose IDs begin with this byte.
    ///
    /// # Errors
    /// An I/O error.
    pub fn list(&self, first_byte: u8) -> io::Result<Vec<PartName>> {
        let names = self.disk.list(&folder(first_byte))?;
        Ok(names.iter().filter_map(|name| PartName::parse(name)).collect())
    }

    /// Whether all of these parts of one file are present and durable.
    ///
    /// # Errors
    /// An I/O error.
    pub fn are_durable(&self, names: &[PartName]) -> io::Result<bool> {
        let Some(first) = names.first() else { return Ok(false) };
        for name in names {
            if !self.disk.exists(&name.path())? {
                return Ok(false);
            }
        }
        self.disk.sync_dir(&folder(first.file.0[0])).map(|()| true)
    }

    /// Stores a part durably, replacing a corrupt one of the same name.
    ///
    /// # Errors
    /// An I/O error. The part is then not stored.
    pub fn write(&self, name: PartName, bytes: &[u8]) -> io::Result<()> {
        self.write_in_slices(name, bytes, usize::MAX)
    }

    /// [`write`](Self::write) with a sync every `slice` bytes, which keeps the disk's queue short for others.
    ///
    /// # Errors
    /// An I/O error. The part is then not stored.
    pub fn write_in_slices(&self, name: PartName, bytes: &[u8], slice: usize) -> io::Result<()> {
        if let Some((0, _)) = self.inodes() {
            return Err(io::Error::new(ErrorKind::StorageFull, "too few inodes are free"));
        }
        let (number, folder) = (name.file.0[0], folder(name.file.0[0]));
        // Creating it syncs each folder above it, and every sync holds up the log's.
        if !self.durable_folders.lock().contains(&number) {
            self.disk.create_dir_all(&folder)?;
            self.durable_folders.lock().insert(number);
        }
        let draft = folder.join(format!("{DRAFT}{}", self.drafts.fetch_add(1, Ordering::Relaxed)));
        let written = match self.write_temp(&draft, name, bytes, slice) {
            // Somebody has removed the folder.
            Err(why) if why.kind() == ErrorKind::NotFound => {
                self.disk.create_dir_all(&folder)?;
                self.write_temp(&draft, name, bytes, slice)
            }
            written => written,
        };
        if written.is_err() {
            // If this fails too, the next start removes it.
            let _ = self.disk.remove(&draft);
        }
        written.and_then(|()| self.disk.sync_dir(&folder))
    }

    /// [`write`](Self::write) for bytes that extend a shorter version. Writes only the rest if possible.
    ///
    /// # Errors
    /// An I/O error. The part is then not stored.
    pub fn extend(&self, shorter: PartName, name: PartName, bytes: &[u8]) -> io::Result<()> {
        match self.append(shorter, name, bytes) {
            Ok(true) => self.disk.sync_dir(&folder(name.file.0[0])),
            Err(why) if !prevents_only_appending(&why) => Err(why),
            Ok(false) | Err(_) => self.write(name, bytes),
        }
    }

    fn append(&self, shorter: PartName, name: PartName, bytes: &[u8]) -> io::Result<bool> {
        let Some((old, new)) = bytes.split_at_checked(shorter.len as usize) else {
            return Ok(false);
        };
        let file = self.disk.open(&shorter.path(), OpenMode::Existing)?;
        {
            // Another attempt may have appended other bytes.
            let _growing = self.growing.lock();
            if file.len()? != u64::from(shorter.len) {
                return Ok(false);
            }
            file.write_at(shorter.len.into(), new)?;
        }
        file.sync()?;
        {
            let mut longer = self.naming.lock();
            self.disk.link(&shorter.path(), &name.path())?;
            let counted = longer.insert(shorter, name).map_or(shorter.space(), |_| 0);
            self.bytes.fetch_add(name.space() - counted, Ordering::Relaxed);
        }
        // The old bytes may be corrupt, or a repair may have replaced their file meanwhile.
        let stored = self.read_start(name, name.len)?;
        Ok(stored.split_at(old.len()) == (old, new))
    }

    /// The first bytes of a part, unverified.
    ///
    /// # Errors
    /// An I/O error.
    pub fn read_start(&self, name: PartName, len: u32) -> io::Result<Bytes> {
        let file = self.disk.open(&name.path(), OpenMode::Existing)?;
        self.buffers.filled(len.min(MAX_PART_BYTES) as usize, |bytes| file.read_at(0, bytes))
    }

    fn write_temp(
        &self,
        draft: &Path,
        name: PartName,
        bytes: &[u8],
        slice: usize,
    ) -> io::Result<()> {
        let file = self.disk.open(draft, OpenMode::Truncate)?;
        for (number, some) in bytes.chunks(slice).enumerate() {
            file.write_at((number * slice) as u64, some)?;
            if !planted::is(Bug::PartNotSynced) {
                file.sync()?;
            }
        }
        let _naming = self.naming.lock();
        let is_new = !self.disk.exists(&name.path())?;
        self.disk.rename(draft, &name.path())?;
        self.bytes.fetch_add(if is_new { name.space() } else { 0 }, Ordering::Relaxed);
        Ok(())
    }

    /// Reads a part, and verifies its checksum.
    pub fn read(&self, name: PartName, part: &Part) -> Found {
        match self.read_start(name, part.len) {
            Ok(bytes) if part.matches(&bytes) => Found::Intact(bytes),
            Err(why) if why.kind() == ErrorKind::NotFound => Found::Missing,
            _ => Found::Corrupt,
        }
    }

    /// Removes a part. It may reappear after a crash.
    ///
    /// # Errors
    /// An I/O error.
    pub fn remove(&self, name: PartName) -> io::Result<()> {
        let mut longer = self.naming.lock();
        match self.disk.remove(&name.path()) {
            Err(why) if why.kind() == ErrorKind::NotFound => return Ok(()),
            removed => removed?,
        }
        let shorter = longer.iter().find(|(_, it)| **it == name).map(|(shorter, _)| *shorter);
        if let Some(longest) = longer.remove(&name) {
            longer.extend(shorter.map(|shorter| (shorter, longest)));
            return Ok(());
        }
        let stays = shorter.and_then(|it| longer.remove_entry(&it)).map_or(0, |(it, _)| it.space());
        // Somebody may have copied it here while the node ran.
        self.bytes.store(self.bytes().saturating_sub(name.space() - stays), Ordering::Relaxed);
        Ok(())
    }
}

/// Whether a name has changed meanwhile, or the file system has no hard links. Any other error is the disk's, and is reported.
fn prevents_only_appending(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::NotFound
            | ErrorKind::AlreadyExists
            | ErrorKind::UnexpectedEof
            | ErrorKind::Unsupported
            | ErrorKind::PermissionDenied
            | ErrorKind::InvalidInput
            | ErrorKind::CrossesDevices
            | ErrorKind::TooManyLinks
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fs::real::RealDisk;
    use crate::fs::sim::{CrashPolicy, SimDisk};

    fn version(bytes: &[u8], attempt: u64) -> (PartName, Part) {
        let part = Part::of(bytes, attempt);
        (PartName::new(FileId([1; 16]), 0, &part), part)
    }

    #[test]
    fn a_known_folder_is_created_again_if_it_has_disappeared() {
        let data = tempfile::tempdir().unwrap();
        let parts = Parts::open(Arc::new(RealDisk::open(data.path().to_owned()).unwrap())).unwrap();
        let (name, part) = version(b"ab", 1);
        parts.write(name, b"ab").unwrap();
        assert_eq!(*parts.durable_folders.lock(), [1].into());
        std::fs::remove_dir_all(data.path().join(FOLDER)).unwrap();
        parts.write(name, b"ab").unwrap();
        assert_eq!(parts.read(name, &part), Found::Intact("ab".into()));
    }

    #[test]
    fn a_part_grows_in_place_and_a_rival_attempt_gets_a_copy() {
        let disk = Arc::new(SimDisk::new());
        let parts = Parts::open(disk.clone()).unwrap();
        let [short, long, rival] = [version(b"ab", 1), version(b"abcd", 1), version(b"abxy", 2)];
        parts.write_in_slices(short.0, b"ab", 1).unwrap();
        parts.extend(short.0, long.0, b"abcd").unwrap();
        assert_eq!(
            (parts.bytes(), parts.read_start(short.0, 4).unwrap()),
            (BLOCK_BYTES, "abcd".into())
        );
        parts.extend(short.0, rival.0, b"abxy").unwrap();
        let restarted = Parts::open(Arc::new(disk.crash(CrashPolicy::LoseUnsynced))).unwrap();
        for ((name, part), blocks) in [(long, 2), (short, 1), (rival, 0)] {
            assert!(matches!(restarted.read(name, &part), Found::Intact(_)), "{name}");
            parts.remove(name).unwrap();
            assert_eq!(parts.bytes(), blocks * BLOCK_BYTES);
        }
    }

    #[test]
    fn an_append_reports_every_error_of_the_disk() {
        // The write, its sync, the link and the folder's sync.
        for operation in 1..=4 {
            let disk = Arc::new(SimDisk::new());
            let parts = Parts::open(disk.clone()).unwrap();
            let (short, long) = (version(b"ab", 1).0, version(b"abcd", 1).0);
            parts.write(short, b"ab").unwrap();
            disk.fail_at(disk.operations() + operation);
            assert!(parts.extend(short, long, b"abcd").is_err(), "operation {operation}");
            parts.extend(short, long, b"abcd").unwrap();
        }
    }

    #[test]
    fn parts_leave_inodes_to_the_store() {
        let disk = Arc::new(SimDisk::new());
        disk.set_inodes(RESERVED_INODES.0 + 3);
        let parts = Parts::open(disk).unwrap();
        assert_eq!((0..9).filter(|n| parts.write(version(b"a", *n).0, b"a").is_ok()).count(), 3);
    }
}

//! Reads a backup file from a disk or a bucket. An encrypted one is decrypted in memory as it is read.

use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use roost_storage::fs::{Disk, DiskFile, OpenMode};

use super::bucket::window::Object;
use super::sealed::{Decryptor, Key, is_sealed};

/// A backup file, which is reopened for each read.
#[derive(Debug, Clone)]
pub struct Source {
    /// Its name in error messages.
    pub address: String,
    stored_at: StoredAt,
    key: Option<Key>,
}

#[derive(Debug, Clone)]
enum StoredAt {
    Path(PathBuf),
    Object(Object),
}

/// A file's bytes as they are stored.
#[derive(Debug)]
pub(crate) enum Raw {
    File(File),
    Object(Object),
}

impl Raw {
    pub(crate) fn len(&self) -> io::Result<u64> {
        match self {
            Self::File(file) => Ok(file.metadata()?.len()),
            Self::Object(object) => object.len(),
        }
    }

    pub(crate) fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        match self {
            Self::File(file) => file.read_exact_at(buffer, offset),
            Self::Object(object) => object.read_at(offset, buffer),
        }
    }
}

impl Source {
    /// A file that may be encrypted; only then is `key` called.
    pub fn new(
        address: &str,
        path: &Path,
        key: impl FnOnce() -> anyhow::Result<Key>,
    ) -> anyhow::Result<Self> {
        let key = is_sealed(path)?.then(key).transpose()?;
        let source =
            Self { address: address.to_owned(), stored_at: StoredAt::Path(path.to_owned()), key };
        source.open().with_context(|| format!("{address} can't be opened"))?;
        Ok(source)
    }

    /// An object, which is not read yet. It is encrypted if there is a key.
    pub(crate) fn of_object(address: String, object: Object, key: Option<Key>) -> Self {
        Self { address, stored_at: StoredAt::Object(object), key }
    }

    /// Its length without encryption.
    pub fn size(&self) -> io::Result<u64> {
        self.open()?.len()
    }

    /// Reads it from the start.
    pub fn reader(&self) -> io::Result<impl Read + use<>> {
        Ok(BufReader::with_capacity(64 * 1024, Cursor { content: self.open()?, at: 0 }))
    }

    fn open(&self) -> io::Result<Content> {
        let file = match &self.stored_at {
            StoredAt::Path(path) => Raw::File(File::open(path)?),
            StoredAt::Object(object) => Raw::Object(object.clone()),
        };
        Ok(match &self.key {
            Some(key) => Content::Sealed(Decryptor::new(key, file)?),
            None => Content::Plain(file.len()?, file),
        })
    }
}

#[derive(Debug)]
enum Content {
    Plain(u64, Raw),
    Sealed(Decryptor),
}

struct Cursor {
    content: Content,
    at: u64,
}

impl Read for Cursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = (self.content.len()? - self.at).min(buffer.len() as u64);
        self.content.read_at(self.at, &mut buffer[..len as usize])?;
        self.at += len;
        Ok(len as usize)
    }
}

fn read_only<T>() -> io::Result<T> {
    Err(ErrorKind::ReadOnlyFilesystem.into())
}

impl DiskFile for Content {
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        match self {
            Self::Plain(_, file) => file.read_exact_at(buffer, offset),
            Self::Sealed(decryptor) => decryptor.read_at(offset, buffer),
        }
    }

    fn len(&self) -> io::Result<u64> {
        Ok(match self {
            Self::Plain(len, _) => *len,
            Self::Sealed(decryptor) => decryptor.len,
        })
    }

    fn write_at(&self, _: u64, _: &[u8]) -> io::Result<()> {
        read_only()
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        read_only()
    }

    fn allocate(&self, _: u64) -> io::Result<()> {
        read_only()
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}

/// The store reads snapshots through `Disk`. This adapter maps every path to the backup file.
impl Disk for Source {
    fn open(&self, _: &Path, _: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(self.open()?))
    }

    fn exists(&self, _: &Path) -> io::Result<bool> {
        Ok(true)
    }

    fn list(&self, _: &Path) -> io::Result<Vec<String>> {
        Err(ErrorKind::NotADirectory.into())
    }

    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        read_only()
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        read_only()
    }

    fn remove(&self, _: &Path) -> io::Result<()> {
        read_only()
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

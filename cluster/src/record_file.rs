//! A small file with one encoded value and its checksum, which is replaced atomically.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use roost_storage::fs::{Disk, OpenMode};
use roost_storage::model::ShardId;
use roost_storage::store::Store;
use roost_storage::{Fault, codec};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::wire::{self, MAX_FRAME_BYTES};

/// The error number of a failing disk.
const EIO: i32 = 5;

/// A file in a shard's directory. Its methods block on the disk.
pub(crate) struct RecordFile {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    name: &'static str,
    store: Weak<Store>,
    /// Held during a write. False after the shutdown: the next run may be writing by then.
    is_open: Mutex<bool>,
}

impl RecordFile {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        shard: ShardId,
        name: &'static str,
        store: &Arc<Store>,
    ) -> Self {
        let folder = PathBuf::from(format!("shards/{}", shard.0));
        Self { disk, folder, name, store: Arc::downgrade(store), is_open: Mutex::new(true) }
    }

    /// The default value if there is no file, and `None` if it is corrupt.
    pub(crate) fn read<T: DeserializeOwned + Default>(&self) -> io::Result<Option<T>> {
        let path = self.folder.join(self.name);
        if !self.disk.exists(&path)? {
            return Ok(Some(T::default()));
        }
        let file = self.disk.open(&path, OpenMode::Existing)?;
        let len = usize::try_from(file.len()?).unwrap_or(usize::MAX);
        let mut bytes = vec![0; len.min(MAX_FRAME_BYTES)];
        file.read_at(0, &mut bytes)?;
        Ok(decode(&bytes))
    }

    /// Writes the `current` value, and passes it to `saved` before the next write begins. Returns whether it succeeded. A
    /// failing disk stops the store; without disk space or file descriptors, the caller tries again later.
    pub(crate) fn save<T: Serialize>(
        &self,
        current: impl FnOnce() -> T,
        saved: impl FnOnce(T),
    ) -> bool {
        let is_open = self.is_open.lock();
        if !*is_open {
            return false;
        }
        let value = current();
        match self.write(&encode(&value)) {
            Ok(()) => {
                saved(value);
                return true;
            }
            Err(error) if error.raw_os_error() == Some(EIO) => {
                if let Some(store) = self.store.upgrade() {
                    store.fail(&Fault::io(format!("write {}", self.name), error));
                }
            }
            Err(error) => tracing::debug!(%error, file = self.name, "cannot write a file yet"),
        }
        false
    }

    fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let path = self.folder.join(self.name);
        if !self.disk.exists(&path)? {
            self.disk.create_dir_all(&self.folder)?;
        }
        let temp = path.with_extension("tmp");
        let file = self.disk.open(&temp, OpenMode::Truncate)?;
        file.write_at(0, bytes)?;
        file.sync()?;
        self.disk.rename(&temp, &path)?;
        self.disk.sync_dir(&self.folder)
    }

    /// Waits for a write that is under way, and allows no more.
    pub(crate) fn close(&self) {
        *self.is_open.lock() = false;
    }
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = codec::encode(value);
    bytes.extend(checksum(&bytes));
    bytes
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (body, sum) = bytes.split_last_chunk()?;
    (checksum(body) == *sum).then(|| wire::decode("a record file", body).ok())?
}

/// FNV-1a.
pub(crate) fn checksum(bytes: &[u8]) -> [u8; 8] {
    let mix = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, mix).to_be_bytes()
}

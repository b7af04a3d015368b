//! Taking in a snapshot that a leader sends, part by part, and checking it before it can do harm.
//!
//! Only a fault of this node's own disk stops the node. Where there is no room, or the file is not right, what
//! has arrived is removed and the leader is told.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use roost_storage::Fault;
use roost_storage::fs::{Disk, DiskFile, OpenMode};
use roost_storage::store::{AppliedState, Store};

/// Bytes after which a file that arrives is synced. Left to the end, all of it would be in the way of what
/// others sync on the same disk.
const SYNC_EVERY: u64 = 32 * 1024 * 1024;

/// A whole snapshot file that arrived. Whoever drops it, openraft too, removes the file, unless it was
/// installed.
#[derive(Debug)]
pub struct ReceivedFile {
    store: Arc<Store>,
    path: PathBuf,
    /// What it holds.
    pub(crate) state: AppliedState,
}

impl ReceivedFile {
    /// Puts it in the place of the whole state. Blocks on the disk.
    pub(crate) fn install(self) -> Result<AppliedState, Fault> {
        self.store.install_snapshot(&self.path)
    }
}

impl Drop for ReceivedFile {
    fn drop(&mut self) {
        // A fault has stopped the store, and is told there.
        let _ = self.store.discard_snapshot(&self.path);
    }
}

/// Why a part of a snapshot was not taken.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReceiveError {
    /// The part is not the next one of this transfer: the sender starts over.
    #[error("{0}")]
    OutOfStep(&'static str),
    /// The disk is full. What had arrived is removed.
    #[error("not enough disk space for a snapshot")]
    NoRoom,
    /// The file is not right. It is removed.
    #[error("the snapshot is refused: {0}")]
    Refused(Fault),
    /// The disk failed: the node stops.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl From<ReceiveError> for io::Error {
    fn from(error: ReceiveError) -> Self {
        match error {
            ReceiveError::Fault(fault) => fault.into(),
            other => Self::other(other),
        }
    }
}

/// A snapshot file that is arriving.
struct Incoming {
    transfer: u64,
    next: u64,
    synced: u64,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
}

impl Incoming {
    fn write(&mut self, bytes: &[u8]) -> Result<(), ReceiveError> {
        let written = self.file.write_at(self.next, bytes);
        written.map_err(|error| failed("write a snapshot", error))?;
        self.next += bytes.len() as u64;
        if self.next - self.synced >= SYNC_EVERY {
            self.file.sync().map_err(|error| failed("sync a snapshot", error))?;
            self.synced = self.next;
        }
        Ok(())
    }
}

/// Takes a snapshot file in, part by part.
pub(crate) struct SnapshotReceiver {
    store: Arc<Store>,
    disk: Arc<dyn Disk>,
    incoming: Mutex<Option<Incoming>>,
    /// Bytes for which there was no room the last time. Unless there is by now, nothing is begun: it
    /// would be sent in vain, and fill the disk for all others.
    wanted_room: AtomicU64,
    /// Held while one is installed.
    pub(crate) installing: tokio::sync::Mutex<()>,
}

impl SnapshotReceiver {
    pub(crate) fn new(store: Arc<Store>, disk: Arc<dyn Disk>) -> Self {
        Self {
            store,
            disk,
            incoming: Mutex::new(None),
            wanted_room: AtomicU64::new(0),
            installing: Default::default(),
        }
    }

    /// Writes one part. Blocks on the disk.
    pub(crate) fn chunk(
        &self,
        transfer: u64,
        offset: u64,
        bytes: &[u8],
    ) -> Result<(), ReceiveError> {
        let mut slot = self.incoming.lock();
        if offset == 0 {
            self.give_up(&mut slot)?;
            self.look_for_room()?;
            let path = self.store.incoming_snapshot_path();
            let opened = self.disk.open(&path, OpenMode::Truncate);
            let file = opened.map_err(|error| failed("create a file for a snapshot", error))?;
            *slot = Some(Incoming { transfer, next: 0, synced: 0, path, file });
        }
        let incoming = slot
            .as_mut()
            .filter(|incoming| incoming.transfer == transfer && incoming.next == offset)
            .ok_or(ReceiveError::OutOfStep(
                "this chunk does not belong to a transfer in progress",
            ))?;
        match incoming.write(bytes) {
            Err(ReceiveError::NoRoom) => {
                self.wanted_room.store(offset + bytes.len() as u64, Ordering::Relaxed);
                self.give_up(&mut slot)?;
                Err(ReceiveError::NoRoom)
            }
            written => written,
        }
    }

    /// Looks whether there is the room that was missing.
    fn look_for_room(&self) -> Result<(), ReceiveError> {
        let bytes = self.wanted_room.load(Ordering::Relaxed);
        self.store.look_for_room(bytes).map_err(|fault| self.not_taken(fault))
    }

    /// Checks the complete file, makes it durable and hands it out. Blocks on the disk.
    pub(crate) fn finish(&self, transfer: u64, len: u64) -> Result<ReceivedFile, ReceiveError> {
        let Incoming { path, .. } = self
            .incoming
            .lock()
            .take_if(|incoming| incoming.transfer == transfer && incoming.next == len)
            .ok_or(ReceiveError::OutOfStep("the snapshot is not complete"))?;
        let checked = self.store.check_snapshot(&path).map_err(|fault| self.not_taken(fault));
        let wanted = match checked {
            // For the file, and for its content in the place of what the engine has.
            Err(ReceiveError::NoRoom) => {
                len + len.saturating_sub(self.store.tier_stats().cold_bytes)
            }
            _ => 0,
        };
        self.wanted_room.store(wanted, Ordering::Relaxed);
        Ok(ReceivedFile { store: self.store.clone(), path, state: checked? })
    }

    /// What a fault means here: the store goes on after some.
    fn not_taken(&self, fault: Fault) -> ReceiveError {
        match fault {
            Fault::Io { what, source } => failed(&what, source),
            fault if self.store.fault().is_none() => ReceiveError::Refused(fault),
            fault => fault.into(),
        }
    }

    /// Removes what has arrived of a transfer that is not needed any more. Blocks on the disk.
    pub(crate) fn discard(&self, transfer: u64) -> Result<(), ReceiveError> {
        let mut slot = self.incoming.lock();
        match slot.as_ref().is_some_and(|incoming| incoming.transfer == transfer) {
            true => self.give_up(&mut slot),
            false => Ok(()),
        }
    }

    /// Ends the transfer in progress, whichever it is.
    pub(crate) fn discard_any(&self) -> Result<(), Fault> {
        let incoming = self.incoming.lock().take();
        incoming.map_or(Ok(()), |incoming| self.store.discard_snapshot(&incoming.path))
    }

    /// Removes what has arrived.
    fn give_up(&self, slot: &mut Option<Incoming>) -> Result<(), ReceiveError> {
        let Some(abandoned) = slot.take() else { return Ok(()) };
        let removed = self.disk.remove(&abandoned.path);
        Ok(removed.map_err(|error| Fault::io("remove a part of a snapshot", error))?)
    }
}

/// A full disk is no fault here: nothing was promised yet of what did not fit.
fn failed(what: &str, error: io::Error) -> ReceiveError {
    let full = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
    if full.contains(&error.kind()) {
        return ReceiveError::NoRoom;
    }
    Fault::io(what, error).into()
}

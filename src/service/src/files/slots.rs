//! Whose turn it is to upload or to read a part. Nobody is refused, and nobody waits for a slow reader.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use roost_storage::model::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::{MAX_TRANSFERS, MAX_TRANSFERS_PER_USER, SMALL_TRANSFER_BYTES};

/// Parts that a node reads for downloads at a time.
const READS: usize = 32;
/// Whole parts that wait in memory for their readers.
const BUFFERED_PARTS: usize = 64;

/// The queues of a node or of a user.
#[derive(Debug)]
struct Turns {
    uploads: Semaphore,
    /// From the disk, and from the bucket, whose outage must not hold up the former.
    reads: [Semaphore; 2],
}

impl Turns {
    fn new(uploads: usize, reads: usize) -> Self {
        Self { uploads: Semaphore::new(uploads), reads: [reads; 2].map(Semaphore::new) }
    }
}

/// How many transfers a user has, and their queues.
type Transfers = (usize, Arc<Turns>);

#[derive(Debug)]
struct Shared {
    node: Turns,
    /// Backends count as no user.
    users: Mutex<HashMap<Option<UserId>, Transfers>>,
    buffers: Arc<Semaphore>,
}

/// The transfers that run or wait. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Slots(Arc<Shared>);

/// One transfer, until it is dropped.
#[derive(Debug)]
pub(super) struct Slot {
    shared: Arc<Shared>,
    user: Option<UserId>,
    own: Arc<Turns>,
}

impl Default for Slots {
    fn default() -> Self {
        let (node, buffers) = (Turns::new(MAX_TRANSFERS, READS), Semaphore::new(BUFFERED_PARTS));
        Self(Arc::new(Shared { node, users: Mutex::default(), buffers: buffers.into() }))
    }
}

impl Slots {
    /// How many there are.
    pub(crate) fn taken(&self) -> usize {
        self.0.users.lock().values().map(|(count, _)| count).sum()
    }

    pub(super) fn take(&self, user: Option<&UserId>) -> Slot {
        let turns = || match user {
            Some(_) => Turns::new(MAX_TRANSFERS_PER_USER, MAX_TRANSFERS_PER_USER),
            None => Turns::new(MAX_TRANSFERS / 2, READS / 2),
        };
        let mut users = self.0.users.lock();
        let (count, own) = users.entry(user.cloned()).or_insert_with(|| (0, turns().into()));
        *count += 1;
        Slot { shared: self.0.clone(), user: user.cloned(), own: own.clone() }
    }
}

impl Slot {
    /// Waits until an upload of this length may run. It has its turn until the result is dropped.
    pub(super) async fn upload_turn(&self, length: Option<u64>) -> impl Send {
        let own = self.own.uploads.acquire().await;
        let is_small = length.is_some_and(|length| length <= SMALL_TRANSFER_BYTES as u64);
        (own, if is_small { None } else { Some(self.shared.node.uploads.acquire().await) })
    }

    /// The same for reading one part.
    pub(super) async fn read_turn(&self, is_moved: bool) -> impl Send {
        let queue = usize::from(is_moved);
        (self.own.reads[queue].acquire().await, self.shared.node.reads[queue].acquire().await)
    }

    /// A buffer for a part that is read ahead, while half of them are free.
    pub(super) fn spare_buffer(&self) -> Option<OwnedSemaphorePermit> {
        let buffers = &self.shared.buffers;
        (buffers.available_permits() > BUFFERED_PARTS / 2)
            .then(|| buffers.clone().try_acquire_owned().ok())?
    }

    /// What may wait for a reader: all of these bytes while the node has buffers, and otherwise a copy of the first ones.
    pub(super) fn buffered(&self, bytes: Bytes) -> Bytes {
        struct Counted {
            bytes: Bytes,
            _buffer: OwnedSemaphorePermit,
        }

        impl AsRef<[u8]> for Counted {
            fn as_ref(&self) -> &[u8] {
                &self.bytes
            }
        }

        match self.shared.buffers.clone().try_acquire_owned() {
            Ok(buffer) => Bytes::from_owner(Counted { bytes, _buffer: buffer }),
            Err(_) => Bytes::copy_from_slice(&bytes[..bytes.len().min(SMALL_TRANSFER_BYTES)]),
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut users = self.shared.users.lock();
        match users.get_mut(&self.user) {
            Some((count @ 2.., _)) => *count -= 1,
            _ => drop(users.remove(&self.user)),
        }
    }
}

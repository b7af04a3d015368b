//! Concurrency limits for uploads and part reads. Transfers queue instead of failing, and none waits for a slow reader.

use std::sync::Arc;

use roost_storage::model::UserId;
use tokio::sync::Semaphore;

use super::buffers::{Buffer, Buffers};
use crate::limits::{MAX_TRANSFERS, SMALL_TRANSFER_BYTES};
use crate::requests::shares::{Sender, Shares};

/// Parts that a node reads for downloads at a time.
pub(crate) const MAX_PART_READS: usize = 32;

#[derive(Debug)]
struct Limits {
    shares: Arc<Shares>,
    uploads: Semaphore,
    /// For the disk, and for the bucket.
    reads: [Semaphore; 2],
}

/// The transfers that run or wait. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Slots {
    limits: Arc<Limits>,
    buffers: Arc<Buffers>,
}

/// A transfer's place in the queues.
#[derive(Debug)]
pub(super) struct Slot {
    limits: Arc<Limits>,
    /// `None` for backends.
    user: Option<UserId>,
    pub(super) buffer: Buffer,
}

impl Default for Slots {
    fn default() -> Self {
        let limits = Limits {
            shares: Shares::fixed(),
            uploads: Semaphore::new(MAX_TRANSFERS),
            reads: [MAX_PART_READS; 2].map(Semaphore::new),
        };
        Self { limits: limits.into(), buffers: Arc::default() }
    }
}

impl Slots {
    /// The number of slots in use.
    pub(crate) fn taken(&self) -> usize {
        self.buffers.transfers()
    }

    pub(super) fn take(&self, user: Option<&UserId>) -> Slot {
        Slot { limits: self.limits.clone(), user: user.cloned(), buffer: self.buffers.open() }
    }
}

impl Slot {
    /// Waits for a permit to upload this many bytes, which is held until the result is dropped.
    pub(super) async fn upload_permit(&self, length: Option<u64>) -> impl Send {
        let share = self.limits.shares.enter(Sender::Uploads(self.user.clone()), 1).await;
        let is_small = length.is_some_and(|length| length <= SMALL_TRANSFER_BYTES as u64);
        (share, if is_small { None } else { Some(self.limits.uploads.acquire().await) })
    }

    /// Waits for a permit to read one part, which is held until the result is dropped.
    pub(super) async fn read_permit(&self, is_moved: bool) -> impl Send {
        let sender = Sender::PartReads { user: self.user.clone(), is_moved };
        let share = self.limits.shares.enter(sender, 1).await;
        (share, self.limits.reads[usize::from(is_moved)].acquire().await)
    }
}

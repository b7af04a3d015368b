//! Concurrency limits for uploads and part reads. Transfers queue instead of failing, and none waits for a slow reader.

use std::sync::Arc;

use roost_storage::files::MAX_PART_BYTES;
use roost_storage::model::UserId;
use tokio::sync::Semaphore;

use super::buffers::{Buffer, Buffers};
use crate::limits::{MAX_TRANSFERS, SMALL_TRANSFER_BYTES};
use crate::requests::shares::{Charge, Sender, Shares};

/// Parts that a node reads for downloads at a time, without a memory budget.
pub(crate) const MAX_PART_READS: usize = 32;

#[derive(Debug)]
struct Limits {
    shares: Arc<Shares>,
    uploads: Permits,
    /// For the disk, and for the bucket.
    reads: [Permits; 2],
}

#[derive(Debug)]
struct Permits {
    free: Semaphore,
    all: usize,
}

impl Permits {
    fn new(all: usize) -> Self {
        Self { free: Semaphore::new(all), all }
    }

    /// Waits until a sender is within its share, and has less than half of the permits.
    async fn enter(&self, shares: &Arc<Shares>, sender: Sender) -> Charge {
        let cost = sender.fixed_share().map_or(1, |share| (2 * share).div_ceil(self.all));
        shares.enter(sender, cost).await
    }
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

impl Slots {
    /// Slots whose parts take at most `bytes`: half for uploads, and half for downloads.
    pub(crate) fn within(bytes: usize) -> Self {
        let parts = bytes / MAX_PART_BYTES as usize;
        let limits = Limits {
            shares: Shares::fixed(),
            uploads: Permits::new(MAX_TRANSFERS.min(parts / 2)),
            reads: [MAX_PART_READS.min(parts / 8); 2].map(Permits::new),
        };
        Self { limits: limits.into(), buffers: Buffers::within(parts / 4).into() }
    }

    /// The number of slots in use.
    pub(crate) fn taken(&self) -> usize {
        self.buffers.transfers()
    }

    /// An estimate of their memory: a part for each large upload, each read and each buffer.
    pub(crate) fn bytes(&self) -> usize {
        let permits = self.limits.reads.iter().chain([&self.limits.uploads]);
        let taken: usize = permits.map(|it| it.all - it.free.available_permits()).sum();
        (taken + self.buffers.parts()) * MAX_PART_BYTES as usize
    }

    pub(super) fn take(&self, user: Option<&UserId>) -> Slot {
        Slot { limits: self.limits.clone(), user: user.cloned(), buffer: self.buffers.open() }
    }
}

impl Slot {
    /// Waits for a permit to upload this many bytes, which is held until the result is dropped.
    pub(super) async fn upload_permit(&self, length: Option<u64>) -> impl Send {
        let uploads = &self.limits.uploads;
        let share = uploads.enter(&self.limits.shares, Sender::Uploads(self.user.clone())).await;
        let is_small = length.is_some_and(|length| length <= SMALL_TRANSFER_BYTES as u64);
        (share, if is_small { None } else { Some(uploads.free.acquire().await) })
    }

    /// Waits for a permit to read one part, which is held until the result is dropped.
    pub(super) async fn read_permit(&self, is_moved: bool) -> impl Send {
        let sender = Sender::PartReads { user: self.user.clone(), is_moved };
        let reads = &self.limits.reads[usize::from(is_moved)];
        (reads.enter(&self.limits.shares, sender).await, reads.free.acquire().await)
    }
}

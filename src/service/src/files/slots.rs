//! Concurrency limits for uploads and part reads. Transfers queue instead of failing, and none waits for a slow reader.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use roost_storage::files::FileId;
use roost_storage::model::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::limits::{MAX_TRANSFERS, MAX_TRANSFERS_PER_USER, SMALL_TRANSFER_BYTES};

/// Parts that a node reads for downloads at a time.
const MAX_PART_READS: usize = 32;
/// Whole parts that wait in memory for their readers, and those that are read ahead.
const BUFFERED_PARTS: usize = 64;
const PARTS_AHEAD: usize = 32;
/// A reader that takes nothing for so long may lose its buffer.
const BUFFER_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Capacity of the cache of bucket files' first bytes, which saves reading them again on a seek.
const MAX_CACHED_PREFIXES: usize = 4_096;

/// The semaphores of a node or a user.
#[derive(Debug)]
struct Permits {
    uploads: Semaphore,
    /// Separate read permits for the disk and the bucket, so that a bucket outage does not block disk reads.
    reads: [Semaphore; 2],
}

impl Permits {
    fn new(uploads: usize, reads: usize) -> Self {
        Self { uploads: Semaphore::new(uploads), reads: [reads; 2].map(Semaphore::new) }
    }
}

/// How many transfers a user has, and their queues.
type Transfers = (usize, Arc<Permits>);

#[derive(Debug)]
struct Shared {
    node: Permits,
    /// Transfers by user; `None` for backends.
    users: Mutex<HashMap<Option<UserId>, Transfers>>,
    prefetch_permits: Arc<Semaphore>,
    /// By transfer: the part's number, its bytes, and when they were last used.
    buffers: Mutex<HashMap<u64, (u64, Bytes, Instant)>>,
    prefixes: Cache<FileId, Bytes>,
    next_id: AtomicU64,
}

/// The transfers that run or wait. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Slots(Arc<Shared>);

/// A registered transfer, released on drop.
#[derive(Debug)]
pub(super) struct Slot {
    shared: Arc<Shared>,
    user: Option<UserId>,
    user_permits: Arc<Permits>,
    id: u64,
}

impl Default for Slots {
    fn default() -> Self {
        let (node, prefetch_permits) =
            (Permits::new(MAX_TRANSFERS, MAX_PART_READS), Semaphore::new(PARTS_AHEAD).into());
        let (users, buffers, next_id) = Default::default();
        let prefixes = Cache::new(MAX_CACHED_PREFIXES);
        Self(Arc::new(Shared { node, users, prefetch_permits, buffers, prefixes, next_id }))
    }
}

impl Slots {
    /// The number of slots in use.
    pub(crate) fn taken(&self) -> usize {
        self.0.users.lock().values().map(|(count, _)| count).sum()
    }

    pub(super) fn take(&self, user: Option<&UserId>) -> Slot {
        let new_permits = || match user {
            Some(_) => Permits::new(MAX_TRANSFERS_PER_USER, MAX_TRANSFERS_PER_USER),
            None => Permits::new(MAX_TRANSFERS / 2, MAX_PART_READS / 2),
        };
        let mut users = self.0.users.lock();
        let (count, user_permits) =
            users.entry(user.cloned()).or_insert_with(|| (0, new_permits().into()));
        *count += 1;
        Slot {
            shared: self.0.clone(),
            user: user.cloned(),
            user_permits: user_permits.clone(),
            id: self.0.next_id.fetch_add(1, Ordering::Relaxed),
        }
    }
}

impl Slot {
    /// Waits for a permit to upload this many bytes, which is held until the result is dropped.
    pub(super) async fn upload_permit(&self, length: Option<u64>) -> impl Send {
        let user_permit = self.user_permits.uploads.acquire().await;
        let is_small = length.is_some_and(|length| length <= SMALL_TRANSFER_BYTES as u64);
        (user_permit, if is_small { None } else { Some(self.shared.node.uploads.acquire().await) })
    }

    /// Waits for a permit to read one part, which is held until the result is dropped.
    pub(super) async fn read_permit(&self, is_moved: bool) -> impl Send {
        let queue = usize::from(is_moved);
        (
            self.user_permits.reads[queue].acquire().await,
            self.shared.node.reads[queue].acquire().await,
        )
    }

    /// A buffer for a part that is read ahead, if one is free.
    pub(super) fn spare_buffer(&self) -> Option<OwnedSemaphorePermit> {
        self.shared.prefetch_permits.clone().try_acquire_owned().ok()
    }

    /// Keeps a part for this transfer, if a buffer is free or idle.
    pub(super) fn buffer(&self, number: u64, bytes: &Bytes) {
        let mut buffers = self.shared.buffers.lock();
        if buffers.len() >= BUFFERED_PARTS && !buffers.contains_key(&self.id) {
            let oldest = buffers.iter().map(|(id, (.., used))| (*used, *id)).min();
            let Some((_, idle)) = oldest.filter(|(used, _)| used.elapsed() >= BUFFER_IDLE_TIMEOUT)
            else {
                return;
            };
            buffers.remove(&idle);
        }
        buffers.insert(self.id, (number, bytes.clone(), Instant::now()));
    }

    pub(super) fn buffered(&self, number: u64) -> Option<Bytes> {
        let mut buffers = self.shared.buffers.lock();
        let (_, bytes, used) =
            buffers.get_mut(&self.id).filter(|(cached, ..)| *cached == number)?;
        *used = Instant::now();
        Some(bytes.clone())
    }

    pub(super) fn cached_prefix(&self, file: FileId) -> Option<Bytes> {
        self.shared.prefixes.get(&file)
    }

    pub(super) fn cache_prefix(&self, file: FileId, bytes: Bytes) {
        self.shared.prefixes.insert(file, bytes);
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.shared.buffers.lock().remove(&self.id);
        let mut users = self.shared.users.lock();
        match users.get_mut(&self.user) {
            Some((count @ 2.., _)) => *count -= 1,
            _ => drop(users.remove(&self.user)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reader_takes_the_buffer_of_a_paused_one_but_not_of_an_active_one() {
        let (slots, part) = (Slots::default(), Bytes::from("part"));
        let all: Vec<_> = (0..=BUFFERED_PARTS).map(|_| slots.take(None)).collect();
        all.iter().for_each(|slot| slot.buffer(0, &part));
        assert_eq!(all[BUFFERED_PARTS].buffered(0), None);
        tokio::time::sleep(BUFFER_IDLE_TIMEOUT).await;
        assert!(all[1..BUFFERED_PARTS].iter().all(|slot| slot.buffered(0).is_some()));
        all[BUFFERED_PARTS].buffer(0, &part);
        assert_eq!((all[0].buffered(0), all[BUFFERED_PARTS].buffered(0)), (None, Some(part)));
    }
}

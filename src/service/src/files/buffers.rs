//! The bytes of files that a node keeps in memory for downloads.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use roost_storage::files::FileId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// Maximum whole parts that wait in memory for their readers. Half as many more are read ahead.
const BUFFERED_PARTS: usize = 64;
/// A reader that takes nothing for so long may lose its buffer.
const BUFFER_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Capacity of the cache of bucket files' first bytes, which saves reading them again on a seek.
const MAX_CACHED_PREFIXES: usize = 4_096;

#[derive(Debug)]
pub(super) struct Buffers {
    max_parts: usize,
    prefetch_permits: Arc<Semaphore>,
    /// By transfer: the part's number, its bytes, and when they were last used.
    parts: Mutex<HashMap<u64, (u64, Bytes, Instant)>>,
    prefixes: Cache<FileId, Bytes>,
    next_id: AtomicU64,
    transfers: AtomicUsize,
}

/// One transfer's use of the buffers, which ends when it is dropped.
#[derive(Debug)]
pub(super) struct Buffer {
    all: Arc<Buffers>,
    id: u64,
}

impl Buffers {
    pub(super) fn within(parts: usize) -> Self {
        let max_parts = parts.min(BUFFERED_PARTS);
        Self {
            max_parts,
            prefetch_permits: Semaphore::new(max_parts / 2).into(),
            parts: Mutex::default(),
            prefixes: Cache::new(MAX_CACHED_PREFIXES),
            next_id: AtomicU64::new(0),
            transfers: AtomicUsize::new(0),
        }
    }

    /// The parts that wait for their readers.
    pub(super) fn parts(&self) -> usize {
        self.parts.lock().len()
    }

    pub(super) fn open(self: &Arc<Self>) -> Buffer {
        self.transfers.fetch_add(1, Ordering::Relaxed);
        Buffer { all: self.clone(), id: self.next_id.fetch_add(1, Ordering::Relaxed) }
    }

    pub(super) fn transfers(&self) -> usize {
        self.transfers.load(Ordering::Relaxed)
    }
}

impl Buffer {
    /// A permit to read a part ahead, if one is free.
    pub(super) fn spare(&self) -> Option<OwnedSemaphorePermit> {
        self.all.prefetch_permits.clone().try_acquire_owned().ok()
    }

    /// Keeps a part for this transfer, if a buffer is free or idle.
    pub(super) fn keep(&self, number: u64, bytes: &Bytes) {
        let mut parts = self.all.parts.lock();
        if parts.len() >= self.all.max_parts && !parts.contains_key(&self.id) {
            let oldest = parts.iter().map(|(id, (.., used))| (*used, *id)).min();
            let Some((_, idle)) = oldest.filter(|(used, _)| used.elapsed() >= BUFFER_IDLE_TIMEOUT)
            else {
                return;
            };
            parts.remove(&idle);
        }
        parts.insert(self.id, (number, bytes.clone(), Instant::now()));
    }

    pub(super) fn part(&self, number: u64) -> Option<Bytes> {
        let mut parts = self.all.parts.lock();
        let (_, bytes, used) = parts.get_mut(&self.id).filter(|(cached, ..)| *cached == number)?;
        *used = Instant::now();
        Some(bytes.clone())
    }

    pub(super) fn cached_prefix(&self, file: FileId) -> Option<Bytes> {
        self.all.prefixes.get(&file)
    }

    pub(super) fn cache_prefix(&self, file: FileId, bytes: Bytes) {
        self.all.prefixes.insert(file, bytes);
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.all.parts.lock().remove(&self.id);
        self.all.transfers.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reader_takes_the_buffer_of_a_paused_one_but_not_of_an_active_one() {
        let (buffers, part) = (Arc::new(Buffers::within(BUFFERED_PARTS)), Bytes::from("part"));
        let all: Vec<_> = (0..=BUFFERED_PARTS).map(|_| buffers.open()).collect();
        all.iter().for_each(|buffer| buffer.keep(0, &part));
        assert_eq!(all[BUFFERED_PARTS].part(0), None);
        tokio::time::sleep(BUFFER_IDLE_TIMEOUT).await;
        assert!(all[1..BUFFERED_PARTS].iter().all(|buffer| buffer.part(0).is_some()));
        all[BUFFERED_PARTS].keep(0, &part);
        assert_eq!((all[0].part(0), all[BUFFERED_PARTS].part(0)), (None, Some(part)));
    }
}

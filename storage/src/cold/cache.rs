//! A cache of reads from the engine, also of absent keys, and the *dry run*, which lists the reads that it lacks.
//!
//! It is always equal to the engine, except for the keys of a running checkpoint, which the hot tier overrides.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{OptionsBuilder, Weighter};
use xxhash_rust::xxh3::xxh3_64;

use crate::Fault;
use crate::engine::Pair;

/// Overhead per entry: its allocations, the eviction order and the hash table.
const ENTRY_BYTES: usize = 160;
/// The share of entries that were used again. The rest is in order of arrival, so a prefetched read lasts until it is used.
const REUSED_SHARE: f64 = 0.5;

thread_local! {
    static DRY_RUN: RefCell<Option<DryRun>> = const { RefCell::new(None) };
    static ENGINE_READS: Cell<u64> = const { Cell::new(0) };
}

/// Says whether a dry run may make the next read after all.
pub(crate) type Permit = Box<dyn FnMut() -> bool>;

struct DryRun {
    permit: Permit,
    /// The reads that the cache has lacked, and that were not permitted.
    lacking: Vec<Read>,
}

/// One read from the engine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Read {
    Key(Vec<u8>),
    Range(Range),
}

/// A scan of up to `limit` pairs with `start <= key < end`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Range {
    pub(super) start: Vec<u8>,
    pub(super) end: Vec<u8>,
    pub(super) limit: usize,
    pub(super) is_descending: bool,
}

/// Runs lookups that must not wait for the engine. Those that would wait fail instead, and their reads are returned.
pub(crate) fn dry_run(lookups: impl FnOnce()) -> Vec<Read> {
    dry_run_with(Box::new(|| false), lookups)
}

/// Like [`dry_run`], but makes and caches the reads that are permitted.
pub(crate) fn dry_run_with(permit: Permit, lookups: impl FnOnce()) -> Vec<Read> {
    /// Ends the dry run, even after a panic.
    struct End;

    impl Drop for End {
        fn drop(&mut self) {
            DRY_RUN.take();
        }
    }

    let _end = End;
    DRY_RUN.set(Some(DryRun { permit, lacking: Vec::new() }));
    lookups();
    DRY_RUN.take().map(|run| run.lacking).unwrap_or_default()
}

pub(super) fn is_dry_run() -> bool {
    DRY_RUN.with_borrow(Option::is_some)
}

/// How many reads this thread's dry run has lacked so far.
pub(crate) fn count_lacking() -> usize {
    DRY_RUN.with_borrow(|run| run.as_ref().map_or(0, |run| run.lacking.len()))
}

/// How often this thread has read from an engine.
pub(crate) fn engine_reads() -> u64 {
    ENGINE_READS.get()
}

/// Call before reading from the engine. Fails in a dry run that does not permit it.
pub(super) fn admit(read: impl FnOnce() -> Read) -> Result<(), Fault> {
    let refuse = |run: &mut DryRun| (!(run.permit)()).then(|| run.lacking.push(read()));
    if DRY_RUN.with_borrow_mut(|run| run.as_mut().and_then(refuse)).is_some() {
        return Err(Fault::Misuse(String::new()));
    }
    ENGINE_READS.set(ENGINE_READS.get() + 1);
    Ok(())
}

#[derive(Debug)]
pub(super) struct ReadCache {
    bytes: usize,
    /// Replaced to free their memory, which clearing them would keep.
    tables: RwLock<Tables>,
    epoch: RwLock<Epoch>,
}

#[derive(Debug)]
struct Tables {
    values: Cache<Vec<u8>, Option<Bytes>, Size, ahash::RandomState>,
    ranges: Cache<Range, Arc<[Pair]>, Size, ahash::RandomState>,
}

impl Tables {
    fn with_capacity(bytes: usize) -> Self {
        // An entry must fit in its shard, and a range can hold all members of a conversation.
        Self { values: cache(bytes / 4 * 3, 8), ranges: cache(bytes / 4, 1) }
    }
}

/// A time in which the engine does not change. What was read in one is not cached in a later one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Epoch {
    number: u64,
    is_changing: bool,
}

/// The keys that a checkpoint writes, by hash.
#[derive(Debug, Default)]
pub(super) struct ChangedKeys(Vec<u64>);

impl ChangedKeys {
    pub(super) fn add(&mut self, key: &[u8]) {
        self.0.push(xxh3_64(key));
    }
}

impl ReadCache {
    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self { bytes, tables: RwLock::new(Tables::with_capacity(bytes)), epoch: RwLock::default() }
    }

    /// About how many small records stay from their arrival until they are used.
    pub(super) fn prefetch_capacity(&self) -> usize {
        ((self.bytes / 4 * 3) as f64 * (1.0 - REUSED_SHARE)) as usize / (2 * ENTRY_BYTES)
    }

    pub(super) fn epoch(&self) -> Epoch {
        *self.epoch.read()
    }

    /// The outer `None` means that the key is not cached.
    pub(super) fn value(&self, key: &[u8]) -> Option<Option<Bytes>> {
        self.tables.read().values.get(key)
    }

    pub(super) fn range(&self, range: &Range) -> Option<Arc<[Pair]>> {
        self.tables.read().ranges.get(range)
    }

    pub(super) fn add_value(&self, read_in: Epoch, key: &[u8], value: Option<Bytes>) {
        let epoch = self.epoch.read();
        if *epoch == read_in {
            self.tables.read().values.insert(key.to_vec(), value);
        }
    }

    pub(super) fn add_range(&self, read_in: Epoch, range: Range, pairs: Vec<Pair>) {
        let epoch = self.epoch.read();
        if *epoch == read_in && !epoch.is_changing {
            self.tables.read().ranges.insert(range, pairs.into());
        }
    }

    /// Call before readers can see a change of the engine.
    pub(super) fn begin_change(&self) {
        self.next_epoch(true);
        self.tables.read().ranges.clear();
    }

    /// Call once the engine has the change. Without `keys`, all have changed.
    pub(super) fn end_change(&self, keys: Option<ChangedKeys>) {
        self.next_epoch(false);
        let Some(ChangedKeys(mut hashes)) = keys else { return self.tables.read().values.clear() };
        hashes.sort_unstable();
        self.tables.read().values.retain(|key, _| hashes.binary_search(&xxh3_64(key)).is_err());
    }

    pub(super) fn clear(&self) {
        let empty = Tables::with_capacity(self.bytes);
        // Freed after the lock is released.
        let _old = std::mem::replace(&mut *self.tables.write(), empty);
    }

    fn next_epoch(&self, is_changing: bool) {
        let mut epoch = self.epoch.write();
        *epoch = Epoch { number: epoch.number + 1, is_changing };
    }
}

fn cache<K, V>(bytes: usize, shards: usize) -> Cache<K, V, Size, ahash::RandomState>
where
    K: Eq + std::hash::Hash,
    V: Clone,
    Size: Weighter<K, V>,
{
    let options = OptionsBuilder::new()
        .estimated_items_capacity(bytes / ENTRY_BYTES)
        .weight_capacity(bytes as u64)
        .hot_allocation(REUSED_SHARE)
        .ghost_allocation(0.1)
        .shards(shards)
        .build()
        .expect("all required options are set");
    Cache::with_options(options, Size, ahash::RandomState::new(), DefaultLifecycle::default())
}

#[derive(Debug, Clone, Copy)]
struct Size;

impl Weighter<Vec<u8>, Option<Bytes>> for Size {
    fn weight(&self, key: &Vec<u8>, value: &Option<Bytes>) -> u64 {
        (ENTRY_BYTES + key.len() + value.as_ref().map_or(0, Bytes::len)) as u64
    }
}

impl Weighter<Range, Arc<[Pair]>> for Size {
    fn weight(&self, range: &Range, pairs: &Arc<[Pair]>) -> u64 {
        let pairs = pairs.iter().map(|(key, value)| size_of::<Pair>() + key.len() + value.len());
        (ENTRY_BYTES + range.start.len() + range.end.len() + pairs.sum::<usize>()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_that_was_read_before_a_change_ended_outlasts_it() {
        let cache = ReadCache::with_capacity(1 << 20);
        let range = Range { start: vec![], end: vec![9], limit: 1, is_descending: false };
        let before = cache.epoch();
        cache.add_value(before, b"kept", None);
        cache.add_range(before, range.clone(), Vec::new());
        cache.begin_change();
        let during = cache.epoch();
        cache.add_value(during, b"changed", None);
        cache.add_range(during, range.clone(), Vec::new());
        assert_eq!(cache.range(&range), None);
        let mut keys = ChangedKeys::default();
        keys.add(b"changed");
        cache.end_change(Some(keys));
        cache.add_value(during, b"late", None);
        let found = [&b"kept"[..], b"changed", b"late"].map(|key| cache.value(key));
        assert_eq!(found, [Some(None), None, None]);
    }
}

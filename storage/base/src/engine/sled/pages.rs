//! Bounds the pages that sled keeps in memory, which its own cache does not.
//!
//! That cache has 256 shards, by page ID. A shard evicts only after 64 accesses, always keeps its newest page, and counts a
//! page of large values as a few bytes. So it can hold a whole store of large messages, whatever its capacity.
//!
//! Here its capacity is nothing, so a shard keeps only its newest page. Once enough was loaded, a *sweep* reads a tree of
//! tiny pages until every shard has replaced its pages by one of those.

use std::sync::atomic::{AtomicUsize, Ordering};

/// The smallest capacity that sled accepts.
pub(super) const CACHE_CAPACITY: u64 = 256;

const TREE: &str = "sweep";
/// Two for each shard, since their IDs are not quite consecutive.
const TINY_PAGES: u16 = 512;
const READS_PER_PAGE: usize = 32;
/// Keys that are inserted in order leave this many in each page.
const KEYS_PER_PAGE: u16 = 8;
/// Reading one pair loads its page, which has up to this many.
const MAX_PAIRS_PER_PAGE: usize = 16;
/// The memory of a pair, besides its bytes.
const PAIR_BYTES: usize = 96;
/// After loading this much at once, a thread hands over the pages that it has evicted. It would keep up to 64.
const LARGE_LOAD_BYTES: usize = 64 * 1024;

pub(super) struct Pages {
    tiny: sled::Tree,
    max_bytes: usize,
    /// An estimate of what was loaded since the last sweep.
    loaded_bytes: AtomicUsize,
}

impl Pages {
    pub(super) fn open(db: &sled::Db, max_bytes: usize) -> sled::Result<Self> {
        let tiny = db.open_tree(TREE)?;
        let keys = TINY_PAGES * KEYS_PER_PAGE;
        if !tiny.contains_key((keys - 1).to_be_bytes())? {
            (0..keys).try_for_each(|key| tiny.insert(key.to_be_bytes(), &[]).map(drop))?;
        }
        Ok(Self { tiny, max_bytes, loaded_bytes: 0.into() })
    }

    /// Counts the page that was loaded to find a pair of this size.
    pub(super) fn found(&self, pair_bytes: usize) -> sled::Result<()> {
        self.count(MAX_PAIRS_PER_PAGE * (PAIR_BYTES + pair_bytes))
    }

    /// Counts a pair that follows another, and so mostly shares its page.
    pub(super) fn passed(&self, pair_bytes: usize) -> sled::Result<()> {
        self.count(PAIR_BYTES + pair_bytes)
    }

    fn count(&self, bytes: usize) -> sled::Result<()> {
        let is_due = self.loaded_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes > self.max_bytes
            && self.loaded_bytes.swap(0, Ordering::Relaxed) > self.max_bytes;
        if is_due {
            self.sweep()?;
        }
        if is_due || bytes >= LARGE_LOAD_BYTES {
            crossbeam_epoch::pin().flush();
        }
        Ok(())
    }

    fn sweep(&self) -> sled::Result<()> {
        for page in 0..TINY_PAGES {
            for _ in 0..READS_PER_PAGE {
                self.tiny.contains_key((page * KEYS_PER_PAGE).to_be_bytes())?;
            }
        }
        Ok(())
    }
}

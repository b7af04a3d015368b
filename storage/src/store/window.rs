//! The in-memory part of the request deduplication window: the records added and expired between two checkpoints.

use std::collections::HashMap;

use super::dedup::{DedupHash, DedupKeyRef, DedupRecord};
use super::hot;
use crate::limits::DEDUP_SEGMENT_RECORDS;

/// Memory per record, without its IDs: the record, its index entry and spare capacity.
const RECORD_BYTES: usize = size_of::<DedupRecord>() + 40;
/// Memory per expired record.
const EXPIRED_BYTES: usize = size_of::<(DedupHash, u64)>() * 3 / 2;
/// IDs up to this length are stored inline, without a heap allocation.
const INLINE_ID_BYTES: usize = 23;
/// Hash bits that select the index shard.
const SHARD_BITS: u32 = 10;

/// The dedup window's changes between two checkpoints.
#[derive(Debug, Default)]
pub(crate) struct Window {
    /// The number of the first record.
    pub(crate) first: u64,
    /// Records by number, from `first` on, cut into the segments that will be stored; all but the
    /// last are full.
    segments: Vec<Vec<DedupRecord>>,
    index: Index,
    /// The hashes and numbers of expired records.
    pub(crate) expired: Vec<(DedupHash, u64)>,
}

impl Window {
    /// An empty window that starts at this number.
    pub(crate) fn from(first: u64) -> Self {
        Self { first, ..Self::default() }
    }

    /// Appends a record. Returns its approximate memory use.
    pub(crate) fn push(&mut self, hash: DedupHash, record: DedupRecord) -> usize {
        let ids = [record.key.sender.as_str(), record.key.client_id.as_str()];
        let ids = ids.iter().map(|id| id.len()).filter(|len| *len > INLINE_ID_BYTES).sum::<usize>();
        self.index.push(hash, hot::slot(self.len()));
        match self.segments.last_mut().filter(|last| last.len() < DEDUP_SEGMENT_RECORDS) {
            Some(last) => last.push(record),
            None => {
                let mut segment = Vec::with_capacity(DEDUP_SEGMENT_RECORDS);
                segment.push(record);
                self.segments.push(segment);
            }
        }
        RECORD_BYTES + ids
    }

    /// How many new records there are.
    pub(crate) fn len(&self) -> usize {
        let full = self.segments.len().saturating_sub(1) * DEDUP_SEGMENT_RECORDS;
        self.segments.last().map_or(0, |last| full + last.len())
    }

    /// The new records, with the number of each segment's first one.
    pub(crate) fn segments(&self) -> impl Iterator<Item = (u64, &[DedupRecord])> {
        let firsts = (self.first..).step_by(DEDUP_SEGMENT_RECORDS);
        firsts.zip(self.segments.iter().map(Vec::as_slice))
    }

    fn record_at(&self, index: usize) -> Option<&DedupRecord> {
        self.segments.get(index / DEDUP_SEGMENT_RECORDS)?.get(index % DEDUP_SEGMENT_RECORDS)
    }

    /// Records an expiry. Returns its approximate memory use.
    pub(crate) fn expire(&mut self, hash: DedupHash, number: u64) -> usize {
        self.expired.push((hash, number));
        EXPIRED_BYTES
    }

    /// The record with this number.
    pub(crate) fn at(&self, number: u64) -> Option<&DedupRecord> {
        self.record_at(usize::try_from(number.checked_sub(self.first)?).ok()?)
    }

    /// The newest record of a request, with its number.
    pub(crate) fn find(
        &self,
        hash: &DedupHash,
        key: DedupKeyRef<'_>,
    ) -> Option<(u64, DedupRecord)> {
        let index = self.index.newest(hash)?;
        let record = self.record_at(index as usize)?;
        key.matches(&record.key).then(|| (self.first + u64::from(index), record.clone()))
    }

    /// The newest number under each hash, in the order of the hashes.
    pub(crate) fn index(&self) -> impl Iterator<Item = (DedupHash, u64)> {
        self.index.sorted().map(|(hash, index)| (hash, self.first + u64::from(index)))
    }

    /// The number of the newest record under this hash.
    pub(crate) fn newest(&self, hash: &DedupHash) -> Option<u64> {
        Some(self.first + u64::from(self.index.newest(hash)?))
    }
}

/// Maps each hash to its newest record's offset, sharded by the hash's leading bits.
///
/// Growing a single map would take 5 ms for 115,000 records, on all replicas at the same entry. Shards grow one at a
/// time. Clients can choose a hash's shard, so each still uses seeded hashing.
#[derive(Debug, Default)]
struct Index {
    /// None until there is a record.
    shards: Vec<HashMap<DedupHash, u32, ahash::RandomState>>,
}

impl Index {
    fn push(&mut self, hash: DedupHash, index: u32) {
        if self.shards.is_empty() {
            self.shards = vec![HashMap::default(); 1 << SHARD_BITS];
        }
        self.shards[hash.first_bits(SHARD_BITS)].insert(hash, index);
    }

    fn newest(&self, hash: &DedupHash) -> Option<u32> {
        self.shards.get(hash.first_bits(SHARD_BITS))?.get(hash).copied()
    }

    /// All positions, sorted by hash.
    fn sorted(&self) -> impl Iterator<Item = (DedupHash, u32)> {
        self.shards.iter().flat_map(|part| {
            let mut indexes: Vec<_> = part.iter().map(|(hash, index)| (*hash, *index)).collect();
            indexes.sort_unstable();
            indexes
        })
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_newest_position_under_a_hash_counts_and_hashes_come_in_order() {
        let hash = |first: u8, last: u8| {
            let mut bytes = [0; 16];
            (bytes[0], bytes[15]) = (first, last);
            DedupHash(bytes)
        };
        let mut index = Index::default();
        assert_eq!(index.newest(&hash(0, 0)), None);
        let hashes = [hash(9, 0), hash(0, 2), hash(0, 1), hash(255, 0), hash(0, 2)];
        for (position, hash) in (0..).zip(hashes) {
            index.push(hash, position);
        }
        assert_eq!(index.newest(&hash(0, 2)), Some(4));
        assert_eq!(index.newest(&hash(0, 3)), None);
        let sorted: Vec<_> = index.sorted().collect();
        assert_eq!(sorted, [(hash(0, 1), 2), (hash(0, 2), 4), (hash(9, 0), 0), (hash(255, 0), 3)]);
    }
}

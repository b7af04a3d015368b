//! An in-memory Bloom filter over the dedup window, so that new requests need no lookup.
//!
//! Nearly all requests are new, and a negative lookup in the cold tier checks every candidate table, which gets slower
//! as the store grows. The filter needs a few memory reads. It has no false negatives, and positives are looked up.
//!
//! It is derived from the records added since the store was opened, and from the cold tier's index, which is loaded in
//! steps after checkpoints ([`FilterLoader`]). Until that finishes, and while the window exceeds the filter's capacity,
//! every request is looked up.
//!
//! The filter consists of parts in log order, growing up to a limit. So a small store pays little, and the oldest part
//! is dropped once all its records have expired.

use std::collections::VecDeque;

use fastbloom::BloomFilter;

use super::dedup::DedupHash;
use super::keys;
use super::keys::Table;
use super::records::State;
use crate::cold::Cold;
use crate::limits::LEARN_STEP_RECORDS;
use crate::planted::Bug;
use crate::{Fault, planted};

/// Records of the first part.
const FIRST_PART_RECORDS: usize = 64 * 1024;
/// Records of the largest part: 6 MiB.
const LARGEST_PART_RECORDS: usize = 64 * FIRST_PART_RECORDS;
/// How much larger the next part is.
const GROWTH: usize = 8;
/// Bits per record. With [`HASHES`], each full part has a false positive rate of 1 in 300.
const BITS_PER_RECORD: usize = 12;
/// Bits that a record sets. The best for a full part would be 8; fewer cost less.
const HASHES: u32 = 6;
/// Keys of the index that are in memory at a time.
const LOAD_BATCH_KEYS: usize = 16 * 1024;

/// A Bloom filter over the dedup window.
#[derive(Debug, Default)]
pub(crate) struct DedupFilter {
    /// Oldest first. Insertions go to the last.
    parts: VecDeque<Part>,
    /// Every record from this number on is in a part.
    from: u64,
    /// The maximum capacity of all parts together.
    max_records: usize,
}

#[derive(Debug)]
struct Part {
    filter: BloomFilter,
    records: usize,
    capacity: usize,
    /// No record in it has a higher number.
    last: u64,
}

impl Part {
    fn new(capacity: usize, last: u64) -> Self {
        // Only precomputed hashes are inserted, so the seed is unused.
        let filter = BloomFilter::with_num_bits(capacity * BITS_PER_RECORD).seed(&0).hashes(HASHES);
        Self { filter, records: 0, capacity, last }
    }

    /// The capacity of the next part.
    fn next_capacity(last: Option<&Self>) -> usize {
        last.map_or(FIRST_PART_RECORDS, |last| (last.capacity * GROWTH).min(LARGEST_PART_RECORDS))
    }

    fn add(&mut self, hash: &DedupHash) {
        self.filter.insert_hash(hash.word());
        self.records += 1;
    }

    fn is_full(&self) -> bool {
        self.records >= self.capacity
    }
}

impl DedupFilter {
    /// A filter that does not cover the records before `number`.
    pub(crate) fn from(number: u64, max_records: usize) -> Self {
        Self { parts: VecDeque::new(), from: number, max_records }
    }

    /// Whether no record in the window, which starts at `head`, has this hash.
    pub(super) fn is_new(&self, hash: &DedupHash, head: u64) -> bool {
        let word = hash.word();
        self.from <= head && !self.parts.iter().rev().any(|part| part.filter.contains_hash(word))
    }

    /// Adds the window's newest record.
    pub(crate) fn add(&mut self, hash: &DedupHash, number: u64, head: u64) {
        if self.parts.back().is_none_or(Part::is_full) {
            let capacity = Part::next_capacity(self.parts.back());
            self.parts.push_back(Part::new(capacity, number));
            while self.parts.front().is_some_and(|part| part.last < head) {
                self.parts.pop_front();
            }
            self.evict_excess();
        }
        if let Some(newest) = self.parts.back_mut() {
            newest.add(hash);
            newest.last = number;
        }
    }

    /// Adds the parts that cover all records before this filter's first.
    fn prepend_loaded(&mut self, older: Vec<Part>, until: u64) {
        if self.from != until {
            // The records added since have exceeded the capacity.
            return;
        }
        self.from = 0;
        for part in older.into_iter().rev() {
            self.parts.push_front(part);
        }
        self.evict_excess();
    }

    fn evict_excess(&mut self) {
        let mut capacity = self.parts.iter().map(|part| part.capacity).sum::<usize>();
        while capacity > self.max_records
            && let Some(oldest) = self.parts.pop_front()
        {
            capacity -= oldest.capacity;
            self.from = self.from.max(oldest.last + 1);
        }
    }
}

/// Reads what the window held when the store was opened, or replaced by a snapshot.
#[derive(Debug)]
pub(crate) struct FilterLoader {
    /// The key at which to resume.
    next: Vec<u8>,
    /// The filter parts built so far.
    parts: Vec<Part>,
    /// The number of the first record that was added since.
    until: u64,
    /// With more records in the window, nothing is loaded.
    max_records: usize,
}

impl FilterLoader {
    /// A loader for a cold tier in this state.
    pub(crate) fn from_cold(state: &State, max_records: usize) -> Self {
        let (next, _) = keys::table(Table::Dedup);
        Self { next, parts: Vec::new(), until: state.dedup_next, max_records }
    }

    /// Reads part of the index, and returns `true` at its end. The caller must exclude checkpoints. Newer records are
    /// already in the filter, so it does not matter whether the scan sees them.
    pub(crate) fn step(&mut self, cold: &Cold, head: u64) -> Result<bool, Fault> {
        let live = usize::try_from(self.until.saturating_sub(head)).unwrap_or(usize::MAX);
        if live == 0 {
            return Ok(true);
        }
        if live > self.max_records {
            return Ok(false);
        }
        if planted::is(Bug::NothingLearned) {
            return Ok(true);
        }
        let (_, end) = keys::table(Table::Dedup);
        for _ in 0..LEARN_STEP_RECORDS / LOAD_BATCH_KEYS {
            let found = cold.keys(&self.next, &end, LOAD_BATCH_KEYS)?;
            let Some(last) = found.last() else { return Ok(true) };
            self.next = keys::after(last.clone());
            for key in &found {
                let hash = keys::Parts::of(key)?.last_hash()?;
                if self.parts.last().is_none_or(Part::is_full) {
                    let capacity = live.clamp(FIRST_PART_RECORDS, LARGEST_PART_RECORDS);
                    self.parts.push(Part::new(capacity, self.until.saturating_sub(1)));
                }
                if let Some(part) = self.parts.last_mut() {
                    part.add(&hash);
                }
            }
        }
        Ok(false)
    }

    /// Merges the loaded parts into `filter`.
    pub(crate) fn finish(self, filter: &mut DedupFilter) {
        filter.prepend_loaded(self.parts, self.until);
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::limits::MAX_SEEN_RECORDS;

    fn hash(n: u64) -> DedupHash {
        let mut bytes = [0; 16];
        // As mixed as a real one.
        let word = n.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ (n << 32);
        bytes[..8].copy_from_slice(&word.to_le_bytes());
        DedupHash(bytes)
    }

    #[test]
    fn has_no_false_negatives_and_few_false_positives() {
        let mut filter = DedupFilter::from(0, MAX_SEEN_RECORDS);
        let records = FIRST_PART_RECORDS as u64 + 1_000;
        for n in 0..records {
            filter.add(&hash(n), n, 0);
        }
        assert_eq!(filter.parts.len(), 2);
        assert!((0..records).all(|n| !filter.is_new(&hash(n), 0)));
        let looked_up =
            (records..records + 100_000).filter(|n| !filter.is_new(&hash(*n), 0)).count();
        assert!(looked_up < 1_000, "{looked_up} of 100,000 new ones are looked up");
    }

    #[test]
    fn nothing_is_new_while_older_records_are_unknown() {
        let mut filter = DedupFilter::from(10, MAX_SEEN_RECORDS);
        filter.add(&hash(10), 10, 3);
        assert!(!filter.is_new(&hash(99), 3));
        assert!(filter.is_new(&hash(99), 10), "the older ones left the window");
        let mut older = Part::new(FIRST_PART_RECORDS, 9);
        older.add(&hash(4));
        filter.prepend_loaded(vec![older], 10);
        assert!(filter.is_new(&hash(99), 3));
        assert!(!filter.is_new(&hash(4), 3));
    }

    /// A part that reports being full, without allocating its capacity.
    fn full_part(capacity: usize, last: u64) -> Part {
        Part { records: capacity, capacity, ..Part::new(64, last) }
    }

    #[test]
    fn parts_grow_and_are_dropped_when_their_records_expire() {
        let first = full_part(FIRST_PART_RECORDS, 99);
        let second = full_part(LARGEST_PART_RECORDS / 2, 199);
        let mut filter =
            DedupFilter { parts: [first, second].into(), ..DedupFilter::from(0, MAX_SEEN_RECORDS) };
        filter.add(&hash(200), 200, 100);
        let remaining = filter.parts.iter().map(|part| (part.capacity, part.last));
        let expected = [(LARGEST_PART_RECORDS / 2, 199), (LARGEST_PART_RECORDS, 200)];
        assert_eq!(remaining.collect::<Vec<_>>(), expected);
        assert_eq!(filter.from, 0, "all that are in the window are known");
    }

    #[test]
    fn the_oldest_are_forgotten_and_looked_up_again_when_there_are_too_many() {
        let mut filter = DedupFilter {
            parts: [full_part(LARGEST_PART_RECORDS, 99)].into(),
            ..DedupFilter::from(0, LARGEST_PART_RECORDS)
        };
        assert!(filter.is_new(&hash(7), 0));
        filter.add(&hash(100), 100, 0);
        assert!(!filter.is_new(&hash(7), 99), "the oldest records are forgotten");
        assert!(filter.is_new(&hash(7), 100));
        filter.prepend_loaded(vec![Part::new(64, 9)], 10);
        assert!(!filter.is_new(&hash(7), 99), "loading older parts does not close the gap");
    }
}

//! The log's in-memory index: each entry's location, and the newest payloads.
//!
//! The index is ahead of the files: it changes at each call, and the writer reports locations later. Unwritten payloads
//! are always cached, and written ones up to a byte limit, so the cache is always a suffix of the entries.
//!
//! It enforces consecutive indexes, and does no I/O.

use std::collections::VecDeque;

use bytes::Bytes;

use super::format::{ENTRY_OVERHEAD_BYTES, MAX_VOTE_BYTES};
use super::{KIND_BYTES, LogEntry, LogState};
use crate::Fault;
use crate::limits::MAX_ENTRY_BYTES;
use crate::model::LogPosition;

/// The location of an entry's record. Segments stay below 4 GiB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) segment: u32,
    pub(super) offset: u32,
    /// Length of the record in bytes.
    pub(super) len: u32,
}

/// The result of looking up an entry.
#[derive(Debug)]
pub(super) enum Found {
    Cached(LogEntry),
    Stored(LogPosition, Location),
}

#[derive(Debug, Clone, Copy)]
enum EntryLocation {
    /// Queued for the writer under this ticket. An entry that replaces a truncated one gets a new ticket.
    Waiting(u64),
    Written(Location),
}

#[derive(Debug, Clone, Copy)]
struct Slot {
    term: u64,
    location: EntryLocation,
}

// The memory per entry until it is purged.
const _: () = assert!(size_of::<Slot>() == 24);

/// The log's index. It reflects all submitted calls, durable or not.
#[derive(Debug)]
pub(super) struct Index {
    state: LogState,
    /// The index of the first slot.
    first: u64,
    slots: VecDeque<Slot>,
    /// Payloads of the last slots.
    cache: VecDeque<(u8, Bytes)>,
    cached_bytes: usize,
    cache_bytes: usize,
    next_ticket: u64,
}

impl Index {
    /// An empty index. `state` may refer to entries in segments that were already removed.
    pub(super) fn new(state: LogState, cache_bytes: usize) -> Self {
        Self {
            state,
            first: 0,
            slots: VecDeque::new(),
            cache: VecDeque::new(),
            cached_bytes: 0,
            cache_bytes,
            next_ticket: 0,
        }
    }

    pub(super) fn state(&self) -> &LogState {
        &self.state
    }

    /// The first indexed entry.
    pub(super) fn first(&self) -> Option<u64> {
        (!self.slots.is_empty()).then_some(self.first)
    }

    /// The newest entry that lies before a segment.
    pub(super) fn last_before(&self, segment: u32) -> Option<u64> {
        let older = |slot: &Slot| matches!(slot.location, EntryLocation::Written(at) if at.segment < segment);
        let count = self.slots.partition_point(older);
        (count > 0).then(|| self.first + count as u64 - 1)
    }

    /// Bytes of cached payloads.
    pub(super) fn cached_bytes(&self) -> usize {
        self.cached_bytes
    }

    /// Appends entries, or none of them if they are not consecutive. Returns the first one's ticket.
    pub(super) fn append(&mut self, entries: &[LogEntry]) -> Result<u64, Fault> {
        let mut last = self.state.last;
        for LogEntry { position, payload, .. } in entries {
            if last.is_some_and(|last| {
                last.index.checked_add(1) != Some(position.index) || position.term < last.term
            }) {
                return Err(Fault::misuse(format!("append of {position:?} after {last:?}")));
            }
            let bytes = KIND_BYTES + payload.len();
            if bytes > MAX_ENTRY_BYTES {
                return Err(Fault::misuse(format!("append of {bytes} bytes as one entry")));
            }
            last = Some(*position);
        }
        let ticket = self.next_ticket;
        for entry in entries {
            self.push(entry);
        }
        Ok(ticket)
    }

    fn push(&mut self, entry: &LogEntry) {
        if self.slots.is_empty() {
            self.first = entry.position.index;
        }
        self.slots.push_back(Slot {
            term: entry.position.term,
            location: EntryLocation::Waiting(self.next_ticket),
        });
        self.next_ticket += 1;
        self.cached_bytes += entry.payload.len();
        self.cache.push_back((entry.kind, entry.payload.clone()));
        self.state.last = Some(entry.position);
    }

    /// Records an entry's location, unless it was dropped meanwhile.
    pub(super) fn written(&mut self, index: u64, ticket: u64, location: Location) {
        if let Some(slot) = self.slot_at(index)
            && let Slot { location: EntryLocation::Waiting(waiting), .. } = self.slots[slot]
            && waiting == ticket
        {
            self.slots[slot].location = EntryLocation::Written(location);
        }
    }

    /// Evicts old payloads until the cache is within its limit.
    pub(super) fn evict(&mut self) {
        self.evict_to(self.cache_bytes);
    }

    /// Evicts written payloads until the cache has at most `bytes`.
    pub(super) fn evict_to(&mut self, bytes: usize) {
        while self.cached_bytes > bytes {
            let oldest = self.slots.len() - self.cache.len();
            if !matches!(
                self.slots.get(oldest),
                Some(Slot { location: EntryLocation::Written(_), .. })
            ) {
                break;
            }
            self.uncache_front();
        }
    }

    fn uncache_front(&mut self) {
        if let Some((_, payload)) = self.cache.pop_front() {
            self.cached_bytes -= payload.len();
        }
    }

    fn slot_at(&self, index: u64) -> Option<usize> {
        let slot = usize::try_from(index.checked_sub(self.first)?).ok()?;
        (slot < self.slots.len()).then_some(slot)
    }

    /// The position of an entry that is here, or of the newest purged one.
    fn position_at(&self, index: u64) -> Option<LogPosition> {
        let here =
            self.slot_at(index).map(|slot| LogPosition { term: self.slots[slot].term, index });
        here.or(self.state.purged.filter(|purged| purged.index == index))
    }

    /// Validates a truncation, and returns whether it changes anything.
    pub(super) fn check_truncate(&self, last: Option<LogPosition>) -> Result<bool, Fault> {
        let known = last.is_none_or(|last| self.position_at(last.index) == Some(last));
        if !known || (last.is_none() && self.state.purged.is_some()) {
            let state = &self.state;
            return Err(Fault::misuse(format!(
                "truncation after {last:?}, with {:?} purged and {:?} last",
                state.purged, state.last
            )));
        }
        let changes = self.state.last != last;
        let keeps =
            |committed: &LogPosition| last.is_some_and(|last| last.index >= committed.index);
        match self.state.committed.filter(|committed| changes && !keeps(committed)) {
            Some(committed) => Err(Fault::misuse(format!(
                "truncation after {last:?} would drop entries that are committed, up to {committed:?}"
            ))),
            None => Ok(changes),
        }
    }

    /// Drops the entries after `last`.
    pub(super) fn truncate_after(&mut self, last: Option<LogPosition>) {
        let end = last.map_or(0, |last| last.index.saturating_add(1));
        let kept = usize::try_from(end.saturating_sub(self.first)).unwrap_or(usize::MAX);
        while self.slots.len() > kept {
            self.slots.pop_back();
            if let Some((_, payload)) = self.cache.pop_back() {
                self.cached_bytes -= payload.len();
            }
        }
        self.state.last = last;
    }

    /// Whether a purge changes something.
    pub(super) fn purge_matters(&self, position: LogPosition) -> bool {
        self.state.purged.is_none_or(|purged| purged.index < position.index)
    }

    /// Drops the entries up to and including `position`.
    pub(super) fn purge(&mut self, position: LogPosition) {
        while !self.slots.is_empty() && self.first <= position.index {
            if self.slots.len() == self.cache.len() {
                self.uncache_front();
            }
            self.slots.pop_front();
            self.first += 1;
        }
        self.state.purged = Some(position);
        if self.state.last.is_none_or(|last| last.index < position.index) {
            self.state.last = Some(position);
        }
    }

    pub(super) fn set_vote(&mut self, vote: Bytes) -> Result<(), Fault> {
        if vote.len() > MAX_VOTE_BYTES {
            return Err(Fault::misuse(format!("a vote of {} bytes", vote.len())));
        }
        self.state.vote = Some(vote);
        Ok(())
    }

    pub(super) fn set_committed(&mut self, committed: Option<LogPosition>) {
        self.state.committed = committed;
    }

    /// The entries from `start` up to `end`: at least one, if one is here, and no more once
    /// `max_bytes` of payload are passed. Entries below the first one here are left out.
    pub(super) fn find(&self, start: u64, end: u64, max_bytes: usize) -> Vec<Found> {
        let mut found = Vec::new();
        let mut bytes = 0;
        let start = start.max(self.first);
        for index in start..end {
            let Some(slot) = self.slot_at(index) else { break };
            let (entry, len) = self.found_at(slot, index);
            if bytes > 0 && bytes + len > max_bytes {
                break;
            }
            bytes += len;
            found.push(entry);
        }
        found
    }

    fn found_at(&self, slot: usize, index: u64) -> (Found, usize) {
        let Slot { term, location: target } = self.slots[slot];
        let position = LogPosition { term, index };
        let uncached = self.slots.len() - self.cache.len();
        match (slot.checked_sub(uncached), target) {
            (Some(cached), _) => {
                let (kind, payload) = self.cache[cached].clone();
                let len = payload.len();
                (Found::Cached(LogEntry { position, kind, payload }), len)
            }
            (None, EntryLocation::Written(location)) => {
                // An entry of no bytes at all has no kind either.
                let len = (location.len as usize).saturating_sub(ENTRY_OVERHEAD_BYTES);
                (Found::Stored(position, location), len)
            }
            (None, EntryLocation::Waiting(_)) => {
                unreachable!("payloads stay until they are written")
            }
        }
    }
}

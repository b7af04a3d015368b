//! The `memory` setting: how one budget is divided among a node's caches, buffers and connections.
//!
//! Each part gets a fixed share, and never more than its default. The shares add up to less than the budget: the rest is
//! for the program itself, compaction, requests under way and the allocator's slack.

use roost_storage::limits;
use roost_storage::log::LogOptions;

/// The smallest budget. Below it, the fixed costs leave too little for the parts.
pub(crate) const MIN_BUDGET: usize = 192 << 20;
/// The smallest bound on dirty state: it must hold a few log entries of the largest size.
pub(crate) const MIN_DIRTY_BYTES: usize = 4 * limits::MAX_ENTRY_BYTES;
/// Memory per idle WebSocket, rounded up.
const WEBSOCKET_BYTES: usize = 4 * 1024;
/// Memory per idle QUIC connection, rounded up.
const QUIC_SESSION_BYTES: usize = 32 * 1024;

/// The memory that a node may use, in bytes; without a budget, every part has its default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MemoryBudget(pub Option<usize>);

impl MemoryBudget {
    /// The budget divided by `parts`, capped at `default`.
    fn share(self, parts: usize, default: usize) -> usize {
        self.0.map_or(default, |budget| default.min(budget / parts))
    }

    /// Dirty state. The store keeps as much again for reading, and a checkpoint needs working memory in proportion.
    pub(crate) fn dirty_bytes(self) -> usize {
        self.share(16, limits::DEFAULT_DIRTY_BYTES).max(MIN_DIRTY_BYTES)
    }

    /// The largest `dirty_bytes` that may be set with this budget.
    pub(crate) fn max_dirty_bytes(self) -> usize {
        self.share(8, usize::MAX)
    }

    /// The engine's block cache.
    pub fn engine_cache_bytes(self) -> usize {
        self.share(32, limits::ENGINE_CACHE_BYTES)
    }

    /// Decoded message segments.
    pub fn segment_cache_bytes(self) -> usize {
        self.share(64, limits::SEGMENT_CACHE_BYTES)
    }

    /// Records in the filter of client ids. Each takes a byte and a half.
    pub fn seen_records(self) -> usize {
        self.share(32, limits::MAX_SEEN_RECORDS)
    }

    /// The log's options, with its cache of entries.
    pub fn log_options(self) -> LogOptions {
        let defaults = LogOptions::default();
        LogOptions { cache_bytes: self.share(64, defaults.cache_bytes), ..defaults }
    }

    /// One of the edge's two buffers: commands that wait for their outcome, or frames that wait for clients.
    pub fn buffer_bytes(self, default: usize) -> usize {
        self.share(16, default)
    }

    /// How many WebSockets may be open.
    pub fn websockets(self, default: usize) -> usize {
        self.share(Self::for_websockets(1), default)
    }

    /// The budget that allows `count` connections.
    pub(crate) fn for_websockets(count: usize) -> usize {
        count.saturating_mul(16 * WEBSOCKET_BYTES)
    }

    /// How many QUIC sessions may be open.
    pub fn quic_sessions(self, default: usize) -> usize {
        self.share(8 * QUIC_SESSION_BYTES, default)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sum of all parts' limits.
    fn total(memory: MemoryBudget) -> usize {
        2 * memory.dirty_bytes()
            + memory.dirty_bytes() / 4
            + memory.engine_cache_bytes()
            + memory.segment_cache_bytes()
            + memory.seen_records() * 3 / 2
            + memory.log_options().cache_bytes
            + 2 * memory.buffer_bytes(usize::MAX)
            + memory.websockets(usize::MAX) * WEBSOCKET_BYTES
            + memory.quic_sessions(usize::MAX) * QUIC_SESSION_BYTES
    }

    #[test]
    fn the_parts_leave_a_third_of_any_budget() {
        for budget in [MIN_BUDGET, 256 << 20, 1 << 30, 64 << 30] {
            assert!(total(MemoryBudget(Some(budget))) <= budget / 3 * 2, "{budget}");
        }
    }

    #[test]
    fn a_large_budget_is_the_same_as_none() {
        for memory in [MemoryBudget(None), MemoryBudget(Some(1 << 40))] {
            assert_eq!(memory.dirty_bytes(), limits::DEFAULT_DIRTY_BYTES);
            assert_eq!(memory.engine_cache_bytes(), limits::ENGINE_CACHE_BYTES);
            assert_eq!(memory.seen_records(), limits::MAX_SEEN_RECORDS);
            assert_eq!(memory.quic_sessions(50_000), 50_000);
        }
    }
}

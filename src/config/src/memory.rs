//! The `memory` setting: how one budget is divided among everything that callers can grow.
//!
//! Each [`Share`] is a fixed part of the budget, and never more than its default. The rest is for the program itself,
//! compaction, requests under way and the allocator's slack.

use roost_storage::limits;
use roost_storage::log::LogOptions;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// The smallest budget. Below it, the fixed costs leave too little for the shares.
pub const MIN_BUDGET: usize = 128 * MIB;
/// The smallest bound on dirty state: each of its two generations must hold a log entry of the largest size.
pub(crate) const MIN_DIRTY_BYTES: usize = 2 * limits::MAX_ENTRY_BYTES;
/// The budget for each WebSocket, which takes a sixteenth of that while it is idle.
const BUDGET_PER_WEBSOCKET: usize = 64 * KIB;
/// The budget for each QUIC session, which takes a sixteenth of that while it is idle, and a quarter in a flood.
const BUDGET_PER_QUIC_SESSION: usize = 512 * KIB;
/// The budget for each HTTP connection, whose buffers take up to an eighth of that.
const BUDGET_PER_HTTP_CONNECTION: usize = MIB;
/// The threads for blocking work that every node may have: more than its jobs can keep waiting.
const MIN_BLOCKING_THREADS: usize = 16;
/// The budget for each further one. A busy node's tasks move from thread to thread, and the allocator then keeps up to
/// 3 MiB for each.
const BUDGET_PER_THREAD: usize = 32 * MIB;

/// A use of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Share {
    /// State that is not checkpointed yet. The store's read caches grow with it.
    Dirty,
    /// The engine's cache.
    EngineCache,
    /// Decoded messages.
    MessageCache,
    /// The newest log entries.
    LogCache,
    /// The filter of client IDs.
    DedupFilter,
    /// Building and merging the search index.
    Search,
    /// The index that finds people by name.
    People,
    /// Commands that wait for their outcome. Each is copied about four times on its way through the log.
    Commands,
    /// Frames and request bodies, until they are answered.
    Input,
    /// Frames and responses that clients have not read yet.
    Output,
    /// Watches of presence and profiles.
    Watches,
    /// The texts of streaming messages.
    Streaming,
    /// The parts of files that are being uploaded or downloaded.
    Transfers,
    /// The users' rate limiters.
    Limiters,
}

impl Share {
    pub const ALL: [Self; 14] = [
        Self::Dirty,
        Self::EngineCache,
        Self::MessageCache,
        Self::LogCache,
        Self::DedupFilter,
        Self::Search,
        Self::People,
        Self::Commands,
        Self::Input,
        Self::Output,
        Self::Watches,
        Self::Streaming,
        Self::Transfers,
        Self::Limiters,
    ];

    /// Its name in metrics.
    pub fn name(self) -> &'static str {
        self.row().0
    }

    /// Its name, its sixty-fourths of a budget, and its bytes without one.
    fn row(self) -> (&'static str, usize, usize) {
        match self {
            Self::Dirty => ("dirty", 4, limits::DEFAULT_DIRTY_BYTES),
            Self::EngineCache => ("engine_cache", 2, limits::ENGINE_CACHE_BYTES),
            Self::MessageCache => ("message_cache", 1, limits::SEGMENT_CACHE_BYTES),
            Self::LogCache => ("log_cache", 1, LogOptions::default().cache_bytes),
            Self::DedupFilter => ("dedup_filter", 3, limits::MAX_SEEN_RECORDS / 2 * 3),
            Self::Search => ("search", 4, 128 * MIB),
            Self::People => ("people", 3, 256 * MIB),
            Self::Commands => ("commands", 2, 64 * MIB),
            Self::Input => ("input", 4, 128 * MIB),
            Self::Output => ("output", 4, 512 * MIB),
            Self::Watches => ("watches", 6, 1024 * MIB),
            Self::Streaming => ("streaming", 2, 64 * MIB),
            Self::Transfers => ("transfers", 8, 512 * MIB),
            Self::Limiters => ("limiters", 1, 256 * MIB),
        }
    }
}

/// The memory that a node may use, in bytes; without a budget, every share has its default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MemoryBudget(pub Option<usize>);

impl MemoryBudget {
    /// The default under a container's memory limit. It leaves a quarter to the system's buffers and file cache.
    pub(crate) fn under_limit(limit: Option<usize>) -> Self {
        Self(limit.map(|limit| MIN_BUDGET.max(limit / 4 * 3)))
    }

    /// A share's size in bytes.
    pub fn of(self, share: Share) -> usize {
        let (_, sixty_fourths, default) = share.row();
        self.0.map_or(default, |budget| default.min(budget / 64 * sixty_fourths))
    }

    /// A number that holds without a budget, lowered in proportion to a share.
    pub fn scale(self, share: Share, default: usize) -> usize {
        (default as u128 * self.of(share) as u128 / Self(None).of(share) as u128) as usize
    }

    /// The largest `dirty_bytes` that may be set with this budget.
    pub(crate) fn max_dirty_bytes(self) -> usize {
        self.count(8, usize::MAX)
    }

    /// Records in the filter of client IDs.
    pub fn seen_records(self) -> usize {
        self.scale(Share::DedupFilter, limits::MAX_SEEN_RECORDS)
    }

    /// The log's options, with its cache of entries.
    pub fn log_options(self) -> LogOptions {
        LogOptions { cache_bytes: self.of(Share::LogCache), ..LogOptions::default() }
    }

    /// How many WebSockets may be open.
    pub fn websockets(self, default: usize) -> usize {
        self.count(BUDGET_PER_WEBSOCKET, default)
    }

    /// The budget that allows `count` WebSockets.
    pub(crate) fn for_websockets(count: usize) -> usize {
        count.saturating_mul(BUDGET_PER_WEBSOCKET)
    }

    /// How many QUIC sessions may be open.
    pub fn quic_sessions(self, default: usize) -> usize {
        self.count(BUDGET_PER_QUIC_SESSION, default)
    }

    /// How many threads may do blocking work. Further work waits for one.
    pub fn blocking_threads(self, default: usize) -> usize {
        MIN_BLOCKING_THREADS + self.count(BUDGET_PER_THREAD, default - MIN_BLOCKING_THREADS)
    }

    /// Whether the memory that a second of load frees is a large part of the budget.
    pub fn is_tight(self) -> bool {
        self.0.is_some_and(|budget| budget < 1 << 30)
    }

    /// How many HTTP connections may be open.
    pub fn http_connections(self, default: usize) -> usize {
        self.count(BUDGET_PER_HTTP_CONNECTION, default)
    }

    /// How many connections of each transport may be in their handshake.
    pub fn handshakes(self, default: usize) -> usize {
        self.count(2 * BUDGET_PER_HTTP_CONNECTION, default)
    }

    fn count(self, budget_for_each: usize, default: usize) -> usize {
        self.0.map_or(default, |budget| default.min(budget / budget_for_each))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shares_leave_a_quarter_of_any_budget() {
        for budget in [MIN_BUDGET, 256 << 20, 1 << 30, 64 << 30] {
            let shares = Share::ALL.map(|share| MemoryBudget(Some(budget)).of(share));
            assert!(shares.iter().sum::<usize>() <= budget / 4 * 3, "{budget}");
        }
        assert_eq!(MemoryBudget(Some(MIN_BUDGET)).of(Share::Dirty), MIN_DIRTY_BYTES);
    }

    #[test]
    fn a_large_budget_is_the_same_as_none() {
        for memory in [MemoryBudget(None), MemoryBudget(Some(1 << 40))] {
            assert_eq!(memory.of(Share::Dirty), limits::DEFAULT_DIRTY_BYTES);
            assert_eq!(memory.seen_records(), limits::MAX_SEEN_RECORDS);
            assert_eq!(memory.quic_sessions(50_000), 50_000);
        }
    }

    #[test]
    fn a_container_gives_three_quarters_of_its_limit_but_never_too_little_to_start() {
        let limits = [None, Some(256 * MIB), Some(64 * MIB)];
        let budgets = limits.map(|limit| MemoryBudget::under_limit(limit).0);
        assert_eq!(budgets, [None, Some(192 * MIB), Some(MIN_BUDGET)]);
    }
}

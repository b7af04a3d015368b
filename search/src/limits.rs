//! The bounds of queries and of the index.

use std::time::Duration;

/// Maximum number of terms of a query. A phrase is one term.
pub const MAX_TERMS: usize = 16;
/// Minimum length of a prefix, in characters.
pub const MIN_PREFIX_CHARS: usize = 2;

/// A longer word is indexed by this many bytes, and verified whole.
pub const INDEXED_WORD_BYTES: usize = 32;
/// Maximum number of highlighted ranges of a body or a file name.
pub const MAX_RANGES: usize = 100;
/// A page ends after this many candidates that the reader can see.
pub const MAX_CANDIDATES: usize = 2_000;
/// A page also ends once those have taken this long.
pub const MAX_PAGE_TIME: Duration = Duration::from_millis(250);
/// An index that is further behind the store gives incomplete results. A search waits this long for it at most.
pub const MAX_LAG: Duration = Duration::from_secs(2);
/// A segment is rewritten once its oldest deletion is this old.
pub const PURGE_AFTER: Duration = Duration::from_secs(30 * 60);
/// If deleted text is still in the files after this long, the whole index is deleted and rebuilt.
pub const PURGE_DEADLINE: Duration = Duration::from_secs(50 * 60);
/// Maximum number of documents of a segment, which bounds the time and memory of a purge.
pub const MAX_SEGMENT_DOCUMENTS: u64 = 1_000_000;
/// Maximum number of ranges of changed messages that wait for the indexer. Beyond that, it compares all messages.
pub const MAX_PENDING_RANGES: usize = 100_000;

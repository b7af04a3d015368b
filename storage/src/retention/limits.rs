//! Batch sizes and grace periods for expiring messages, deleting (*releasing*) the oldest ones, and trimming queues.

/// How long a message's content stays after its lifetime, in milliseconds (a minute): a reader who began before
/// must not find it half gone.
pub const EXPIRED_KEPT_MS: u64 = 60 * 1_000;
/// Maximum messages that one command checks for expiry: more than a segment holds.
pub const MAX_EXPIRED_PER_COMMAND: u64 = 1_024;
/// Stored segments that one step of the search for expired messages reads, of some 32 KiB each.
pub const EXPIRY_STEP_SEGMENTS: usize = 64;
/// References that a queue, or the feed, removes at a time.
pub const TRIM_STEP: u64 = 4_096;
/// Queues checked in one step of the trim scan.
pub const TRIM_STEP_USERS: usize = 1_000;
/// Messages released per command. Reading them delays sends.
pub const RELEASED_PER_COMMAND: u64 = 512;
/// Conversations checked in one step of the release scan.
pub const RELEASE_STEP: usize = 4_000;

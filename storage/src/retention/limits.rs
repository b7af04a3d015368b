//! Batch sizes and grace periods for expiring messages, purging old ones (`RELEASE*`), and trimming queues.

/// Grace period before an expired message's content is removed, so that reads in flight can finish (one minute).
pub const EXPIRED_KEPT_MS: u64 = 60 * 1_000;
/// Maximum messages that one command checks for expiry: more than a segment holds.
pub const MAX_EXPIRED_PER_COMMAND: u64 = 1_024;
/// Message segments, of about 32 KiB each, read per step of the expiry scan.
pub const EXPIRY_STEP_SEGMENTS: usize = 64;
/// Items trimmed at a time from a user's queue or the event feed.
pub const TRIM_STEP: u64 = 4_096;
/// Queues checked in one step of the trim scan.
pub const TRIM_STEP_USERS: usize = 1_000;
/// Messages purged per command. Kept small, because reading them delays sends.
pub const RELEASED_PER_COMMAND: u64 = 512;
/// Conversations checked per step of the purge scan.
pub const RELEASE_STEP: usize = 4_000;

//! The limits of users.

/// Messages scanned in one step of a user's deletion.
pub const ERASED_PER_COMMAND: u64 = 512;
/// Relations of each kind that one such step ends, and bans and remarks that it removes.
pub const ERASED_RELATIONS: usize = 64;
/// Work after which a command takes no further step of a deletion: messages read, and references written or removed.
pub const ERASE_WORK: u32 = 8_192;
/// Bytes of a rewritten message that count as one in that work, since version 11.
pub const ERASE_WORK_BYTES: usize = 128;
/// The fixed work per step, and per relation ended.
pub const ERASE_STEP_WORK: usize = 8;

//! Work limits for deleting a user, which takes many small log entries.

/// Messages scanned in one step of a user's deletion.
pub const ERASED_PER_COMMAND: u64 = 512;
/// Relations of each kind, and bans and contact remarks, removed per step.
pub const ERASED_RELATIONS: usize = 64;
/// The work budget of one command, in messages read plus queue references written or removed.
pub const ERASE_WORK: u32 = 8_192;
/// Bytes of rewritten messages per unit of work, since version 11.
pub const ERASE_WORK_BYTES: usize = 128;
/// The fixed work per step, and per relation ended.
pub const ERASE_STEP_WORK: usize = 8;

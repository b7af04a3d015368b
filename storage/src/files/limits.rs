//! Size limits and timeouts for uploaded files, which are stored in chunks called *parts*.

pub use roost_storage_base::limits::MAX_PART_BYTES;

/// Maximum files of one message.
pub const MAX_FILES_PER_MESSAGE: usize = 10;
/// Longest name of a file, in bytes.
pub const MAX_FILE_NAME_BYTES: usize = 255;
/// Maximum parts of a file, which makes 4 GiB.
pub const MAX_PARTS: u32 = 4_096;
/// Maximum parts that one command commits.
pub const MAX_PARTS_PER_COMMAND: usize = 8;
/// Quota overhead per file, in bytes.
pub const FILE_OVERHEAD_BYTES: u64 = 4_096;
/// How long a file that was never sent is kept after its last progress, in milliseconds (a day).
pub const UNSENT_FILE_MS: u64 = 24 * 60 * 60 * 1_000;
/// How long an incomplete, non-resumable upload is kept after its last progress, in milliseconds (an hour).
pub const STALLED_UPLOAD_MS: u64 = 60 * 60 * 1_000;
/// How long a message's files are kept after all devices have the message, with `until_delivered` (seven days).
pub const DELIVERED_FILE_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// Records read in one step of the scan for unreferenced files.
pub const FILES_PER_STEP: usize = 500;
/// A command stops deleting files once it has removed this many parts.
pub const DROPPED_PARTS: u32 = 2_048;
/// How long a non-resumable upload survives without a lease renewal, in milliseconds.
pub const UPLOAD_LEASE_MS: u64 = 40_000;
/// Maximum attempts that may add to one upload at a time. A further one replaces the oldest.
pub const MAX_UPLOAD_ATTEMPTS: usize = 3;
/// Maximum size of an upload's client metadata, in bytes.
pub const MAX_UPLOAD_METADATA_BYTES: usize = 4_096;
/// How long after its last progress an unsent file is safe from eviction, in milliseconds.
pub const UNSENT_GRACE_MS: u64 = 60_000;
/// Maximum concurrent backups that protect files from deletion, besides the scheduled log backup.
pub const MAX_BACKUP_HOLDS: usize = 16;
/// A user cannot remove a file that is in more conversations than this, since the removal checks each.
pub const MAX_CHECKED_CONVERSATIONS: usize = 1_000;

//! Limits on the files that commands read, and on how much of an input a message repeats.

/// Longest file of settings, keys, secrets or certificates, in bytes.
pub const MAX_FILE_BYTES: usize = 1024 * 1024;
/// Longest host in a `host:port` address, in bytes: the longest DNS name.
pub const MAX_HOST_BYTES: usize = 253;
/// Longest excerpt of a value in an error message, in bytes.
pub const MAX_EXCERPT_BYTES: usize = 80;
/// Longest error text of another service that is kept or shown, in bytes.
pub const MAX_REMOTE_ERROR_BYTES: usize = 600;
/// Longest error message of a command or a node, in bytes.
pub const MAX_ERROR_BYTES: usize = 2 * 1024;
/// Longest message of a log line in the text format, with its fields, in bytes.
pub const MAX_LOG_TEXT_BYTES: usize = 8 * 1024;
/// Longest uploaded file without `max_file_size`, in bytes.
pub const DEFAULT_FILE_BYTES: u64 = 100 * 1024 * 1024;
/// The highest `max_file_size`, in bytes.
pub const MAX_UPLOAD_BYTES: u64 =
    roost_storage::files::MAX_PART_BYTES as u64 * roost_storage::files::MAX_PARTS as u64;
/// The default `file_quota`, in bytes.
pub const DEFAULT_FILE_QUOTA_BYTES: u64 = 1024 * 1024 * 1024;

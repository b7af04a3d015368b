//! The bounds of the log, the engines and file parts.

/// Largest log entry payload, in bytes.
pub const MAX_ENTRY_BYTES: usize = 4 * 1024 * 1024;
/// Largest value that the codec decodes, whatever its caller allows, in bytes.
pub const MAX_DECODE_BYTES: usize = 16 * 1024 * 1024;
/// Most keys in one write batch of an engine: sled's memory explodes with large ones.
pub const MAX_ENGINE_BATCH_KEYS: usize = 32;
/// Bytes of keys and values at which an engine's write batch is closed.
pub const TARGET_ENGINE_BATCH_BYTES: usize = 1024 * 1024;
/// Memory that an engine may use for its block cache, in bytes.
pub const ENGINE_CACHE_BYTES: usize = 40 * 1024 * 1024;
/// Longest part of a file, in bytes.
pub const MAX_PART_BYTES: u32 = 1024 * 1024;

const _: () = assert!(MAX_ENTRY_BYTES <= MAX_DECODE_BYTES);

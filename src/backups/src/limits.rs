//! Size limits for bucket responses and saved keys.

/// Longest response of a bucket other than a download, in bytes. A full page of a listing has about 2 MiB at most.
pub const MAX_BUCKET_RESPONSE_BYTES: usize = 8 * 1024 * 1024;
/// Maximum pages of a bucket's listing, each usually of 1,000 objects.
pub const MAX_LISTING_PAGES: usize = 10_000;
/// Longest copy of a key directory, in bytes.
pub const MAX_SAVED_KEYS_BYTES: usize = 16 * 1024 * 1024;

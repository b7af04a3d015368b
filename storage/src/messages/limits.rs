//! The limits of messages.

/// Longest message body, in bytes.
pub const MAX_BODY_BYTES: usize = 64 * 1024;
/// Longest content type, in bytes.
pub const MAX_CONTENT_TYPE_BYTES: usize = 128;
/// Longest message lifetime that a sender may ask for, in milliseconds (ten years).
pub const MAX_TTL_MS: u64 = 10 * 365 * 24 * 60 * 60 * 1_000;
/// Maximum users that a message mentions.
pub const MAX_MENTIONS: usize = 50;
/// Maximum bytes of the application's own data that a message has, names included.
pub const MAX_DATA_BYTES: usize = 2 * 1024;
/// The key in a message's data for the sources of a reply.
pub const SOURCES_KEY: &str = "roost.sources";
/// Maximum bytes of its value, which do not count towards [`MAX_DATA_BYTES`].
pub const MAX_SOURCES_BYTES: usize = 16 * 1024;
/// Mentions stored per member.
pub const MAX_MENTIONS_KEPT: usize = 100;
/// Messages per block of the index of recall and expiry times.
pub const ENDINGS_BLOCK: u64 = 1_024;
/// Maximum recalled or expired messages that predate that index which are skipped to find a conversation's last visible
/// message.
pub const LAST_MESSAGE_LOOKBACK: u64 = 1_024;
/// How many of a member's own messages above its read position an import leaves out of its unread count.
pub const MAX_OWN_UNREAD: usize = 1_000;
/// Maximum messages scanned backwards to find the one that a reply answers.
pub const REPLY_LOOKBACK: usize = 32;

//! The limits of conversations.

use crate::limits::MAX_PAGE;

/// Longest conversation name, in bytes.
pub const MAX_NAME_BYTES: usize = 256;
/// Longest address of a conversation's picture, in bytes.
pub const MAX_PICTURE_BYTES: usize = 1_024;
/// Maximum pinned messages of a conversation.
pub const MAX_PINNED: usize = 32;
/// Longest key of a conversation, in bytes.
pub const MAX_CONVERSATION_KEY_BYTES: usize = 256;
/// Users or conversations scanned for one page of a list, including deleted ones.
pub const LISTED_PER_PAGE: usize = 4 * MAX_PAGE;

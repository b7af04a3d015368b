//! Storage keys for the metadata of messages.

use crate::catalogue::Kind;
use crate::model::{ConversationId, UserId};
use crate::store::keys::{key_for, with_number};

/// The messages that mention a member.
pub(crate) fn mentions(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Mentions, user.as_str(), conversation.as_str())
}

/// A member's own messages that did not move its read position.
pub(crate) fn own_unread(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::OwnUnread, user.as_str(), conversation.as_str())
}

/// Records that a streamed message was stopped.
pub(crate) fn stopped(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(key_for(Kind::StoppedMessage, conversation.as_str(), ""), seq)
}

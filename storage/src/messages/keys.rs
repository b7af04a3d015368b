//! Storage keys for the metadata of messages.

use crate::catalogue::Kind;
use crate::model::{ConversationId, UserId};
use crate::store::keys::{key_for, push_id, with_number};

/// The messages that mention a member.
pub(crate) fn mentions(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Mentions, user.as_str(), conversation.as_str())
}

/// A member's own messages that did not move its read position.
pub(crate) fn own_unread(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::OwnUnread, user.as_str(), conversation.as_str())
}

/// Older ones of those messages, up to `last`.
pub(crate) fn older_own_unread(user: &UserId, conversation: &ConversationId, last: u64) -> Vec<u8> {
    with_number(older_own_unread_in(user, conversation), last)
}

/// The prefix of the `older_own_unread` keys for a member.
pub(crate) fn older_own_unread_in(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    let mut key = key_for(Kind::OlderOwnUnread, user.as_str(), "");
    push_id(&mut key, conversation.as_str());
    key
}

/// Records that a streamed message was stopped.
pub(crate) fn stopped(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(key_for(Kind::StoppedMessage, conversation.as_str(), ""), seq)
}

/// What a message showed before it began to stream again.
pub(crate) fn former_answer(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(key_for(Kind::FormerAnswer, conversation.as_str(), ""), seq)
}

/// The versions in which a message's body and data last changed.
pub(crate) fn field_versions(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(key_for(Kind::FieldVersions, conversation.as_str(), ""), seq)
}

/// The newest messages of a conversation that mention all members.
pub(crate) fn mentions_of_all(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::MentionsOfAll, "", conversation.as_str())
}

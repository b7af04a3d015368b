//! Storage keys for members, bans, mutes and membership periods (*stays*).

use crate::catalogue::Kind;
use crate::model::{ConversationId, UserId};
use crate::store::keys::{after_prefix, all_of, key_for};

/// A conversation's banned users.
pub(crate) fn banned(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Bans, "", conversation.as_str())
}

/// Until when a user may not write in a conversation.
pub(crate) fn muted(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::Mute, conversation.as_str(), user.as_str())
}

/// The prefix of the `muted` keys for a conversation.
pub(crate) fn muted_in(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Mute, conversation.as_str(), "")
}

/// The range of messages during which a user was a member.
pub(crate) fn stay(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::Stay, conversation.as_str(), user.as_str())
}

/// The prefix of the `stay` keys for a conversation.
pub(crate) fn stays_in(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Stay, conversation.as_str(), "")
}

/// Up to which message a former member had cleared a conversation.
pub(crate) fn cleared(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::ClearedHistory, conversation.as_str(), user.as_str())
}

/// The prefix of the `cleared` keys for a conversation.
pub(crate) fn cleared_in(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::ClearedHistory, conversation.as_str(), "")
}

/// Whether a member has consented to a conversation.
pub(crate) fn consent(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::Consent, conversation.as_str(), user.as_str())
}

/// The prefix of all lists of who is banned.
pub(crate) fn all_banned() -> Vec<u8> {
    key_for(Kind::Bans, "", "")
}

/// A member record in a conversation with many members.
pub(crate) fn member(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::Member, conversation.as_str(), user.as_str())
}

/// The prefix of the `member` keys for a conversation.
pub(crate) fn members_of(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Member, conversation.as_str(), "")
}

/// The key range of all conversations' member records.
pub(crate) fn members_of_all() -> (Vec<u8>, Vec<u8>) {
    (all_of(Kind::Member), after_prefix(all_of(Kind::Member)))
}

//! Storage keys for the metadata of notifications.

use crate::catalogue::Kind;
use crate::command::Fingerprint;
use crate::limits::{MAX_ID_BYTES, MAX_KEY_BYTES};
use crate::model::{ConversationId, DeviceId, UserId};
use crate::store::keys::{all_of, key_for, push_id};

const _: () = assert!(4 + 3 * MAX_ID_BYTES <= MAX_KEY_BYTES, "a badge's key has three ids");

/// The prefix of all records about a user's devices.
pub(super) fn push_tokens_of(user: &UserId) -> Vec<u8> {
    key_for(Kind::PushToken, user.as_str(), "")
}

/// A member's preferences for a conversation.
pub(crate) fn preferences(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::Preferences, conversation.as_str(), user.as_str())
}

/// The prefix of the `preferences` keys for a conversation.
pub(super) fn preferences_in(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Preferences, conversation.as_str(), "")
}

/// The device that registered a push token last.
pub(crate) fn push_owner(token: &Fingerprint) -> Vec<u8> {
    [&key_for(Kind::PushTokenOwner, "", ""), &token[..]].concat()
}

/// Records that a member is notified of mentions only.
pub(crate) fn mentions_only(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    key_for(Kind::MentionsOnly, conversation.as_str(), user.as_str())
}

/// The prefix of the badges of all users.
pub(super) fn all_badges() -> Vec<u8> {
    all_of(Kind::Badge)
}

/// The prefix of the badges on all devices of a user.
pub(super) fn badges_of(user: &UserId) -> Vec<u8> {
    key_for(Kind::Badge, user.as_str(), "")
}

/// The prefix of the badges on one device: each webhook has its own.
pub(crate) fn badges_on(user: &UserId, device: &DeviceId) -> Vec<u8> {
    let mut key = badges_of(user);
    push_id(&mut key, device.as_str());
    key
}

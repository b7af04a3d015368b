//! Storage keys for conversation descriptions, application-defined conversation keys and the name index.

use super::limits::MAX_NAME_BYTES;
use crate::catalogue::Kind;
use crate::model::ConversationId;
use crate::store::keys::key_for;

/// Selects the name index of users or of conversations.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Names {
    Conversations,
    Users,
}

/// A conversation's description.
pub(crate) fn card(conversation: &ConversationId) -> Vec<u8> {
    key_for(Kind::Card, "", conversation.as_str())
}

/// Maps a conversation key to its conversation. Also serves as a scan prefix.
pub(crate) fn keyed(key: &str) -> Vec<u8> {
    key_for(Kind::ConversationByKey, "", key)
}

/// A conversation's key.
pub(crate) fn key_of(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::ConversationKey, "", id.as_str())
}

/// An entry in the name index. The ID's length comes last, so that keys are unique.
pub(crate) fn named(of: Names, name: &str, id: &str) -> Vec<u8> {
    let length = u8::try_from(id.len()).expect("an id has at most MAX_ID_BYTES bytes");
    [&names_from(of, name), &[0][..], id.as_bytes(), &[length]].concat()
}

/// The name in such a key, as far as it is UTF-8.
pub(super) fn name_in<'a>(key: &'a [u8], prefix: &[u8], id: &str) -> &'a str {
    let name = key.get(prefix.len()..key.len().saturating_sub(id.len() + 2)).unwrap_or_default();
    name.utf8_chunks().next().map_or("", |chunk| chunk.valid())
}

/// The scan prefix for names that start with `prefix`. Only ASCII is case-folded, since Unicode tables differ between
/// builds.
pub(super) fn names_from(of: Names, prefix: &str) -> Vec<u8> {
    let kind = match of {
        Names::Conversations => Kind::ConversationName,
        Names::Users => Kind::UserName,
    };
    let mut key = key_for(kind, "", "");
    key.extend(prefix.bytes().take(MAX_NAME_BYTES).map(|byte| byte.to_ascii_lowercase()));
    key
}

//! The keys of the notes of the tenth rules: threads, streaming messages, reports, and the indexes of lists.

use super::{Parts, malformed, noted};
use crate::Fault;
use crate::limits::MAX_NAME_BYTES;
use crate::model::{ConversationId, UserId};

pub(super) fn numbered(mut prefix: Vec<u8>, number: u64) -> Vec<u8> {
    prefix.extend_from_slice(&number.to_be_bytes());
    prefix
}

/// The number that ends a key.
pub(in crate::store) fn last_number(key: &[u8]) -> Result<u64, Fault> {
    key.last_chunk().copied().map(u64::from_be_bytes).ok_or_else(malformed)
}

/// That a message is a reply in a thread.
pub(in crate::store) fn reply(id: &ConversationId, root: u64, seq: u64) -> Vec<u8> {
    numbered(replies_to(id, root), seq)
}

/// Before all of these of a thread.
pub(in crate::store) fn replies_to(id: &ConversationId, root: u64) -> Vec<u8> {
    numbered(noted(70, id.as_str(), ""), root)
}

/// Before those of all threads.
pub(in crate::store) fn all_replies() -> Vec<u8> {
    vec![super::Table::Note as u8, 70]
}

/// That a reply has a lifetime of its own, which ends at this time.
pub(in crate::store) fn reply_end(
    id: &ConversationId,
    root: u64,
    ends_ms: u64,
    seq: u64,
) -> Vec<u8> {
    numbered(numbered(reply_ends(id, root), ends_ms), seq)
}

/// Before all of these of a thread.
pub(in crate::store) fn reply_ends(id: &ConversationId, root: u64) -> Vec<u8> {
    numbered(noted(71, id.as_str(), ""), root)
}

/// That a message is streaming.
pub(in crate::store) fn streaming(id: &ConversationId, seq: u64) -> Vec<u8> {
    numbered(streaming_in(id), seq)
}

/// Before all of these of a conversation.
pub(in crate::store) fn streaming_in(id: &ConversationId) -> Vec<u8> {
    noted(72, id.as_str(), "")
}

/// Before those of all conversations.
pub(in crate::store) fn all_streaming() -> Vec<u8> {
    vec![super::Table::Note as u8, 72]
}

/// The message that such a key names.
pub(in crate::store) fn streaming_message(key: &[u8]) -> Result<(ConversationId, u64), Fault> {
    let mut parts = Parts::of_note(key)?;
    Ok((parts.id()?, parts.last_number()?))
}

/// A report.
pub(in crate::store) fn report(id: u64) -> Vec<u8> {
    numbered(all_reports(), id)
}

/// Before all of these.
pub(in crate::store) fn all_reports() -> Vec<u8> {
    noted(73, "", "")
}

/// The number of the newest report.
pub(in crate::store) fn last_report() -> Vec<u8> {
    noted(74, "", "")
}

/// That a user made a report.
pub(in crate::store) fn report_by(user: &UserId, id: u64) -> Vec<u8> {
    numbered(reports_by(user), id)
}

/// Before all of these of a user.
pub(in crate::store) fn reports_by(user: &UserId) -> Vec<u8> {
    noted(75, user.as_str(), "")
}

/// That a report is about a user, or one of its messages.
pub(in crate::store) fn report_about(user: &UserId, id: u64) -> Vec<u8> {
    numbered(reports_about(user), id)
}

/// Before all of these of a user.
pub(in crate::store) fn reports_about(user: &UserId) -> Vec<u8> {
    noted(76, user.as_str(), "")
}

/// The conversation that has this key; also before all whose keys begin so.
pub(in crate::store) fn keyed(key: &str) -> Vec<u8> {
    noted(77, "", key)
}

/// A conversation's key.
pub(in crate::store) fn key_of(id: &ConversationId) -> Vec<u8> {
    noted(78, "", id.as_str())
}

/// Whose names an index has.
#[derive(Debug, Clone, Copy)]
pub(in crate::store) enum Names {
    Conversations = 79,
    Users = 80,
}

/// That a user or a conversation has this name. The ID's length comes last, so that no two share a key.
pub(in crate::store) fn named(of: Names, name: &str, id: &str) -> Vec<u8> {
    let length = u8::try_from(id.len()).expect("an id has at most MAX_ID_BYTES bytes");
    [&names_from(of, name), &[0][..], id.as_bytes(), &[length]].concat()
}

/// Before all of these whose names begin so. Only ASCII is folded: Unicode's tables differ between builds.
pub(in crate::store) fn names_from(of: Names, prefix: &str) -> Vec<u8> {
    let mut key = noted(of as u8, "", "");
    key.extend(prefix.bytes().take(MAX_NAME_BYTES).map(|byte| byte.to_ascii_lowercase()));
    key
}

/// How far the names from before the tenth rules are indexed.
pub(in crate::store) fn unindexed_names() -> Vec<u8> {
    noted(81, "", "")
}

/// When a user was last seen.
pub(in crate::store) fn last_seen(user: &UserId) -> Vec<u8> {
    noted(82, "", user.as_str())
}

/// Before the profiles of all users.
pub(in crate::store) fn all_profiles() -> Vec<u8> {
    noted(6, "", "")
}

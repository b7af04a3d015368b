//! Storage keys for file records, their parts (chunks), quotas and garbage collection indexes.
//!
//! A *delivered message* was deleted once all devices had it, but keeps its files for a while.

use super::model::FileId;
use crate::Fault;
use crate::catalogue::Kind;
use crate::model::{ClientId, ConversationId, UserId};
use crate::store::keys::{Parts, all_of, key_for, malformed, push_id, with_number};

fn with_id(mut prefix: Vec<u8>, id: FileId) -> Vec<u8> {
    prefix.extend_from_slice(&id.0);
    prefix
}

/// The file whose ID ends a key.
pub(super) fn last_file(key: &[u8]) -> Result<FileId, Fault> {
    key.last_chunk().copied().map(FileId).ok_or_else(malformed)
}

/// A file's record.
pub(super) fn file(id: FileId) -> Vec<u8> {
    with_id(all_files(), id)
}

/// The prefix of the `file` keys.
pub(super) fn all_files() -> Vec<u8> {
    key_for(Kind::File, "", "")
}

/// One part of a file.
pub(super) fn part(id: FileId, number: u32) -> Vec<u8> {
    [&parts_of(id), &number.to_be_bytes()[..]].concat()
}

/// The file and the number that such a key names.
pub(super) fn part_of(key: &[u8]) -> Result<(FileId, u32), Fault> {
    let (file, number) = key.split_last_chunk().ok_or_else(malformed)?;
    Ok((last_file(file)?, u32::from_be_bytes(*number)))
}

/// The prefix of the `part` keys for a file.
pub(super) fn parts_of(id: FileId) -> Vec<u8> {
    with_id(all_parts(), id)
}

/// The prefix of the `part` keys for all files.
pub(super) fn all_parts() -> Vec<u8> {
    key_for(Kind::FilePart, "", "")
}

/// When an unreferenced file may be deleted.
pub(super) fn unheld(id: FileId) -> Vec<u8> {
    with_id(all_unheld(), id)
}

/// The prefix of the `unheld` keys.
pub(super) fn all_unheld() -> Vec<u8> {
    key_for(Kind::UnheldFile, "", "")
}

/// Records that a user uploaded a file.
pub(super) fn owned(owner: &UserId, id: FileId) -> Vec<u8> {
    with_id(owned_by(owner), id)
}

/// The prefix of the `owned` keys for a user.
pub(super) fn owned_by(owner: &UserId) -> Vec<u8> {
    key_for(Kind::FileByOwner, owner.as_str(), "")
}

/// The file that a user uploaded under a client ID.
pub(super) fn named_upload(owner: &UserId, client_id: &ClientId) -> Vec<u8> {
    key_for(Kind::UploadByClientId, owner.as_str(), client_id.as_str())
}

/// The file usage of a user, or of all users.
pub(super) fn file_usage(owner: Option<&UserId>) -> Vec<u8> {
    key_for(Kind::FileUsage, owner.map_or("", UserId::as_str), "")
}

/// The files of a delivered message.
pub(super) fn delivered(id: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(delivered_in(id), seq)
}

/// The prefix of the `delivered` keys for a conversation.
pub(super) fn delivered_in(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::DeliveredFiles, id.as_str(), "")
}

/// The prefix of the `delivered` keys.
pub(crate) fn all_delivered() -> Vec<u8> {
    all_of(Kind::DeliveredFiles)
}

/// The message that such a key names.
pub(super) fn delivered_message(key: &[u8]) -> Result<(ConversationId, u64), Fault> {
    let mut parts = Parts::of_metadata(key)?;
    Ok((parts.id()?, parts.last_number()?))
}

/// Records that a user sent a delivered message; `message` is the key of its files.
pub(super) fn sent_delivered(sender: &UserId, message: &[u8]) -> Vec<u8> {
    [&delivered_of(sender), message].concat()
}

/// The prefix of the `sent_delivered` keys for a user.
pub(super) fn delivered_of(sender: &UserId) -> Vec<u8> {
    key_for(Kind::DeliveredBySender, sender.as_str(), "")
}

/// The file that is a profile's picture.
pub(crate) fn profile_picture(user: &UserId) -> Vec<u8> {
    key_for(Kind::Picture, "u", user.as_str())
}

/// The file that is a conversation's picture.
pub(crate) fn conversation_picture(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::Picture, "c", id.as_str())
}

/// The prefix of the `conversation_picture` keys.
pub(super) fn conversation_pictures() -> Vec<u8> {
    key_for(Kind::Picture, "c", "")
}

/// The prefix of all profile and conversation picture keys.
pub(super) fn all_pictures() -> Vec<u8> {
    all_of(Kind::Picture)
}

/// The only record of a kind, or the prefix of a kind whose records have no owner.
pub(super) fn root(kind: Kind) -> Vec<u8> {
    key_for(kind, "", "")
}

/// A file's record of a kind.
pub(super) fn of_file(kind: Kind, id: FileId) -> Vec<u8> {
    with_id(root(kind), id)
}

/// An element of an index that is sorted by a time or a log index.
pub(super) fn index_entry(kind: Kind, at: u64, what: &[u8]) -> Vec<u8> {
    [&with_number(root(kind), at), what].concat()
}

/// Records that a deleted conversation still has delivered messages with files.
pub(super) fn delivered_in_deleted(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::DeliveredInDeleted, "", id.as_str())
}

/// Records that a message has files.
pub(super) fn message(id: &ConversationId, seq: u64) -> Vec<u8> {
    with_number(messages_in(id), seq)
}

/// The prefix of the `message` keys for a conversation.
pub(super) fn messages_in(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::MessageWithFiles, id.as_str(), "")
}

/// A user's own quota.
pub(super) fn quota(user: &UserId) -> Vec<u8> {
    key_for(Kind::FileQuota, user.as_str(), "")
}

/// Indexes a deleted file by the backup hold that retains it, and by the log entry that completed its upload.
pub(super) fn retained_by_hold(hold: u64, completed: u64, id: FileId) -> Vec<u8> {
    with_id(index_entry(Kind::KeptByHold, hold, &completed.to_be_bytes()), id)
}

/// Records that a message shows a file.
pub(crate) fn holder(file: FileId, id: &ConversationId, seq: u64) -> Vec<u8> {
    let mut key = holders_of(file);
    push_id(&mut key, id.as_str());
    with_number(key, seq)
}

/// The prefix of the `holder` keys for a file.
pub(super) fn holders_of(file: FileId) -> Vec<u8> {
    of_file(Kind::FileHolder, file)
}

/// The conversation that such a key names.
pub(super) fn holding_conversation(key: &[u8]) -> Result<ConversationId, Fault> {
    let start = root(Kind::FileHolder).len() + size_of::<FileId>() + 1;
    let end = key.len().saturating_sub(size_of::<u64>());
    crate::store::keys::id(key.get(start..end).ok_or_else(malformed)?)
}

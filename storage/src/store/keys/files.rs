//! The keys of the notes that hold [files](crate::store::files) and their indexes.

use super::{Parts, malformed, noted};
use crate::Fault;
use crate::model::{ClientId, ConversationId, FileId, UserId};

fn with_id(mut prefix: Vec<u8>, id: FileId) -> Vec<u8> {
    prefix.extend_from_slice(&id.0);
    prefix
}

/// The file whose ID ends a key.
pub(in crate::store) fn last_file(key: &[u8]) -> Result<FileId, Fault> {
    key.last_chunk().copied().map(FileId).ok_or_else(malformed)
}

/// A file's record.
pub(in crate::store) fn file(id: FileId) -> Vec<u8> {
    with_id(all_files(), id)
}

/// Before all of these.
pub(in crate::store) fn all_files() -> Vec<u8> {
    noted(60, "", "")
}

/// One part of a file.
pub(in crate::store) fn part(id: FileId, number: u32) -> Vec<u8> {
    [&parts_of(id), &number.to_be_bytes()[..]].concat()
}

/// The file and the number that such a key names.
pub(in crate::store) fn part_of(key: &[u8]) -> Result<(FileId, u32), Fault> {
    let (file, number) = key.split_last_chunk().ok_or_else(malformed)?;
    Ok((last_file(file)?, u32::from_be_bytes(*number)))
}

/// Before all of these of a file.
pub(in crate::store) fn parts_of(id: FileId) -> Vec<u8> {
    with_id(all_parts(), id)
}

/// Before those of all files.
pub(in crate::store) fn all_parts() -> Vec<u8> {
    noted(61, "", "")
}

/// When a file that nothing holds may be deleted.
pub(in crate::store) fn unheld(id: FileId) -> Vec<u8> {
    with_id(all_unheld(), id)
}

/// Before all of these.
pub(in crate::store) fn all_unheld() -> Vec<u8> {
    noted(62, "", "")
}

/// That a user uploaded a file.
pub(in crate::store) fn owned(owner: &UserId, id: FileId) -> Vec<u8> {
    with_id(owned_by(owner), id)
}

/// Before all of these of a user.
pub(in crate::store) fn owned_by(owner: &UserId) -> Vec<u8> {
    noted(63, owner.as_str(), "")
}

/// The file that a user uploaded under a client ID.
pub(in crate::store) fn named_upload(owner: &UserId, client_id: &ClientId) -> Vec<u8> {
    noted(64, owner.as_str(), client_id.as_str())
}

/// What a user's files take, or those of all.
pub(in crate::store) fn file_usage(owner: Option<&UserId>) -> Vec<u8> {
    noted(65, owner.map_or("", UserId::as_str), "")
}

/// The files of a delivered message.
pub(in crate::store) fn delivered(id: &ConversationId, seq: u64) -> Vec<u8> {
    [&noted(66, id.as_str(), ""), &seq.to_be_bytes()[..]].concat()
}

/// Before all of these.
pub(in crate::store) fn all_delivered() -> Vec<u8> {
    let mut prefix = noted(66, "", "");
    prefix.pop();
    prefix
}

/// The message that such a key names.
pub(in crate::store) fn delivered_message(key: &[u8]) -> Result<(ConversationId, u64), Fault> {
    let mut parts = Parts::of_note(key)?;
    Ok((parts.id()?, parts.last_number()?))
}

/// That a user sent a delivered message; `message` is the key of its files.
pub(in crate::store) fn sent_delivered(sender: &UserId, message: &[u8]) -> Vec<u8> {
    [&delivered_of(sender), message].concat()
}

/// Before all of these of a user.
pub(in crate::store) fn delivered_of(sender: &UserId) -> Vec<u8> {
    noted(67, sender.as_str(), "")
}

/// The file that is a profile's picture.
pub(in crate::store) fn profile_picture(user: &UserId) -> Vec<u8> {
    noted(68, "u", user.as_str())
}

/// The file that is a conversation's picture.
pub(in crate::store) fn conversation_picture(id: &ConversationId) -> Vec<u8> {
    noted(68, "c", id.as_str())
}

/// Before all of both.
pub(in crate::store) fn all_pictures() -> Vec<u8> {
    let mut prefix = noted(68, "", "");
    prefix.pop();
    prefix
}

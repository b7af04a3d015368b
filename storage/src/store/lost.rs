//! Decides which replaced and deleted records an [erasure](crate::retention::erasure) must remove from the engine's files.
//!
//! Most replaced records differ only in positions and counts. Anything that is not known to be such a record is lost.

use super::keys::{self, Parts, Table};
use super::{lookup, records};
use crate::Fault;
use crate::catalogue::Kind;
use crate::cold::Cold;
use crate::conversations::ConversationRecord;
use crate::messages::Message;
use crate::model::ConversationId;

/// These hold only references, hashes and times.
const TABLES_WITHOUT_CONTENT: [Table; 3] = [Table::Queue, Table::Dedup, Table::Ending];
const KINDS_WITHOUT_CONTENT: [Kind; 7] = [
    Kind::Stream,
    Kind::StreamBlock,
    Kind::BlockHolders,
    Kind::ReleaseTimes,
    Kind::Expiry,
    Kind::UnusedReactions,
    Kind::GarbageQueue,
];
/// In these only the key says something about a user, so a replaced value is not lost.
const TABLES_OF_NUMBERS: [Table; 4] =
    [Table::Device, Table::Membership, Table::User, Table::Departure];
const KINDS_OF_NUMBERS: [Kind; 3] = [Kind::LastSeen, Kind::IntroducedReactions, Kind::Reaction];

/// See [`IsLost`](crate::engine::IsLost).
pub(super) fn is_lost(cold: &Cold, key: &[u8], values: Option<(&[u8], &[u8])>) -> bool {
    let is_in = |tables: &[Table], kinds: &[Kind]| {
        tables.iter().any(|table| key.starts_with(&[*table as u8]))
            || kinds.iter().any(|kind| key.starts_with(&[Table::Metadata as u8, *kind as u8]))
    };
    if is_in(&TABLES_WITHOUT_CONTENT, &KINDS_WITHOUT_CONTENT) {
        return false;
    }
    let Some((old, new)) = values else { return true };
    let is_kept = if old == new || is_in(&TABLES_OF_NUMBERS, &KINDS_OF_NUMBERS) {
        Ok(true)
    } else if is_in(&[Table::Messages], &[]) {
        is_segment_kept(cold, key, old, new)
    } else if is_in(&[Table::Revision], &[]) {
        let read = |bytes| records::record::<Message>("a revision", bytes);
        read(old).and_then(|old| Ok(is_kept(&old, &read(new)?)))
    } else if is_in(&[Table::Conversation], &[]) {
        let read = |bytes| records::record::<ConversationRecord>("a conversation", bytes);
        read(old).and_then(|old| Ok(old.name.is_none() || old.name == read(new)?.name))
    } else {
        Ok(false)
    };
    !is_kept.unwrap_or(false)
}

/// A message's first change moves its content from the segment to a revision.
fn is_segment_kept(cold: &Cold, key: &[u8], old: &[u8], new: &[u8]) -> Result<bool, Fault> {
    let mut parts = Parts::of(key)?;
    let conversation: ConversationId = parts.id()?;
    let first = keys::last_number(key)?;
    let (old, mut new) = (records::messages(first, old)?, records::messages(first, new)?);
    if !new.starts_with(&old) {
        lookup::overlay(cold, &conversation, first, &mut new)?;
    }
    Ok(old.len() <= new.len() && old.iter().zip(&new).all(|(old, new)| is_kept(old, new)))
}

/// Whether a message still has all that an older version of it had, apart from counts and times.
fn is_kept(old: &Message, new: &Message) -> bool {
    if (&old.sender, &old.client_id) != (&new.sender, &new.client_id) {
        return false;
    }
    if !old.has_content() {
        return true;
    }
    let Some(old_more) = old.more.as_deref() else { return old.has_same_content(new) };
    let Some(new_more) = new.more.as_deref() else { return false };
    let mut reactions = old_more.reactions.iter().filter(|it| !it.text.is_empty());
    old.has_same_content(new)
        && old_more.extras.mentions == new_more.extras.mentions
        && old_more.extras.data == new_more.extras.data
        && reactions.all(|old| new_more.reactions.iter().any(|new| new.text == old.text))
}

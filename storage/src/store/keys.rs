//! The catalogue of the cold tier's keys: one constructor a table, and the way back.
//!
//! A key is a table byte, then ids, then numbers in big-endian order. An id that something follows
//! carries its length in one byte before it; an id that ends its key does not, so that one user's
//! devices and conversations are stored in the order of their ids. The shard's prefix is the cold
//! tier's business.
//!
//! The table bytes order a checkpoint's writes: segments come before the records that promise
//! them, so a reader that meets a half-written checkpoint finds a record's older value or the whole
//! of what the newer one promises.

mod application;
mod bookkeeping;
mod files;
mod reach;
mod streams;

pub(super) use self::application::*;
pub(super) use self::bookkeeping::*;
pub(super) use self::files::{
    all_delivered, all_files, all_parts, all_pictures, all_unheld, conversation_picture, delivered,
    delivered_message, delivered_of, file, file_usage, last_file, named_upload, owned, owned_by,
    part, part_of, parts_of, profile_picture, sent_delivered, unheld,
};
pub(super) use self::reach::{
    access, all_badges, answered, answered_by, badges_of, badges_on, link, links_from,
    mentions_only, push_owner, signed_out, signed_out_of,
};
pub(super) use self::streams::{
    all_streams, block_holders, holders_of_blocks, member_with_role, members_with_role, stream,
    stream_block, stream_blocks, written_member, written_members,
};
use super::dedup::DedupHash;
use crate::Fault;
use crate::limits::{MAX_ID_BYTES, MAX_KEY_BYTES};
use crate::model::{ConversationId, DeviceId, Trace, UserId};
use crate::note::About;

/// What a key's first byte says. Never renumbered: the bytes are on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(super) enum Table {
    /// Runs of messages by conversation and first sequence.
    Messages = 1,
    /// Runs of references by user and first queue sequence.
    Queue = 2,
    /// Runs of dedup records by first number.
    DedupRecords = 3,
    /// The newest dedup record's number by the hash of sender and client id.
    Dedup = 4,
    /// Devices by user and device.
    Device = 5,
    /// Memberships by user and conversation.
    Membership = 6,
    /// A conversation's members by conversation.
    Members = 7,
    /// Conversation records by conversation.
    Conversation = 8,
    /// User records by user.
    User = 9,
    /// Messages that were edited or taken back, as they are now, by conversation and sequence.
    Revision = 10,
    /// When messages end before their conversation would let them go, by conversation and the first sequence
    /// of a block.
    Ending = 11,
    /// When a user left a conversation last, by user and conversation.
    Departure = 12,
    /// Notes by what they are about: its kind, and its ids. Those of the store's own hand say what users, members and
    /// conversations have that few of them have: what members react with, whom somebody blocks, who is banned.
    Note = 13,
}

impl Table {
    /// All of them, with what people call their content.
    pub(super) const ALL: [(Self, &str); 13] = [
        (Self::Messages, "messages"),
        (Self::Queue, "queues"),
        (Self::DedupRecords, "requests of the last day"),
        (Self::Dedup, "their names"),
        (Self::Device, "devices"),
        (Self::Membership, "conversations of users"),
        (Self::Members, "members of conversations"),
        (Self::Conversation, "conversations"),
        (Self::User, "users"),
        (Self::Revision, "edits"),
        (Self::Ending, "ends of messages"),
        (Self::Departure, "departures"),
        (Self::Note, "notes"),
    ];
}

/// Longest key here: a table byte, a kind, a length-prefixed id, a number, and another id.
const LONGEST: usize = 3 + 2 * MAX_ID_BYTES + 8;

const _: () = assert!(LONGEST <= MAX_KEY_BYTES);
const _: () = assert!(MAX_ID_BYTES <= u8::MAX as usize, "an id's length fits its byte");

fn start(table: Table) -> Vec<u8> {
    let mut key = Vec::with_capacity(LONGEST);
    key.push(table as u8);
    key
}

fn push_id(key: &mut Vec<u8>, id: &str) {
    key.push(u8::try_from(id.len()).expect("an id has at most MAX_ID_BYTES bytes"));
    key.extend_from_slice(id.as_bytes());
}

fn numbered(table: Table, id: &str, number: u64) -> Vec<u8> {
    let mut key = start(table);
    push_id(&mut key, id);
    key.extend_from_slice(&number.to_be_bytes());
    key
}

pub(super) fn single(table: Table, id: &str) -> Vec<u8> {
    let mut key = start(table);
    key.extend_from_slice(id.as_bytes());
    key
}

fn pair(table: Table, owner: &str, id: &str) -> Vec<u8> {
    let mut key = start(table);
    push_id(&mut key, owner);
    key.extend_from_slice(id.as_bytes());
    key
}

/// The segment of a conversation's messages that starts at `first`.
pub(super) fn messages(conversation: &ConversationId, first: u64) -> Vec<u8> {
    numbered(Table::Messages, conversation.as_str(), first)
}

/// The newest version of a conversation's message that was edited.
pub(super) fn revision(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    numbered(Table::Revision, conversation.as_str(), seq)
}

/// The ends of a conversation's messages in the block that starts at `first`.
pub(super) fn endings(conversation: &ConversationId, first: u64) -> Vec<u8> {
    numbered(Table::Ending, conversation.as_str(), first)
}

/// When a user left a conversation.
pub(super) fn departure(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    pair(Table::Departure, user.as_str(), conversation.as_str())
}

/// The note about something.
pub(super) fn note(about: &About) -> Vec<u8> {
    match about {
        About::Setting(setting) => noted(0, "", setting.as_str()),
        About::Device(user, device) => noted(1, user.as_str(), device.as_str()),
        About::User(user) => noted(6, "", user.as_str()),
        About::Queues => noted(13, "", ""),
        About::Queue(user) => noted(14, "", user.as_str()),
        About::Oldest => noted(15, "", ""),
        About::Webhook(id) => noted(45, "", id.as_str()),
        About::WebhookDrops(id) => noted(46, "", id.as_str()),
        About::WebhookBacklog(id) => noted(48, "", id.as_str()),
        About::Badge(user, device, id) => {
            [&badges_on(user, device), id.as_str().as_bytes()].concat()
        }
    }
}

/// Before all notes about settings.
pub(super) fn notes_of_settings() -> Vec<u8> {
    noted(0, "", "")
}

/// Before all notes about single queues.
pub(super) fn notes_of_queues() -> Vec<u8> {
    noted(14, "", "")
}

/// Before all notes about a user's devices.
pub(super) fn notes_of_devices(user: &UserId) -> Vec<u8> {
    noted(1, user.as_str(), "")
}

/// How a member wants a conversation.
pub(super) fn wishes(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    noted(2, conversation.as_str(), user.as_str())
}

/// Before all of these of a conversation.
pub(super) fn wishes_of_members(conversation: &ConversationId) -> Vec<u8> {
    noted(2, conversation.as_str(), "")
}

/// What one user is to another.
pub(super) fn relation(user: &UserId, other: &UserId) -> Vec<u8> {
    noted(7, user.as_str(), other.as_str())
}

/// Before all of a user's relations.
pub(super) fn relations_of(user: &UserId) -> Vec<u8> {
    noted(7, user.as_str(), "")
}

/// That somebody takes nothing from a user; the user is not told.
pub(super) fn barred(user: &UserId, by: &UserId) -> Vec<u8> {
    noted(11, user.as_str(), by.as_str())
}

/// Before all who take nothing from a user.
pub(super) fn barred_by(user: &UserId) -> Vec<u8> {
    noted(11, user.as_str(), "")
}

/// Who may not be in a conversation.
pub(super) fn banned(conversation: &ConversationId) -> Vec<u8> {
    noted(8, "", conversation.as_str())
}

/// Until when a user may not write in a conversation.
pub(super) fn muted(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    noted(9, conversation.as_str(), user.as_str())
}

/// Before all of these of a conversation.
pub(super) fn muted_in(conversation: &ConversationId) -> Vec<u8> {
    noted(9, conversation.as_str(), "")
}

/// Between which messages a user was in a conversation.
pub(super) fn stay(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    noted(10, conversation.as_str(), user.as_str())
}

/// Before all of these of a conversation.
pub(super) fn stays_in(conversation: &ConversationId) -> Vec<u8> {
    noted(10, conversation.as_str(), "")
}

/// Up to which message a former member had cleared a conversation.
pub(super) fn cleared(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    noted(32, conversation.as_str(), user.as_str())
}

/// Before all of these of a conversation.
pub(super) fn cleared_in(conversation: &ConversationId) -> Vec<u8> {
    noted(32, conversation.as_str(), "")
}

/// That a user was deleted.
pub(super) fn deletion(user: &UserId) -> Vec<u8> {
    noted(16, "", user.as_str())
}

/// What is left to do to delete a user.
pub(super) fn erasing(user: &UserId) -> Vec<u8> {
    noted(17, "", user.as_str())
}

/// Before all of these.
pub(super) fn all_erasing() -> Vec<u8> {
    noted(17, "", "")
}

/// That a user's name was given to somebody new.
pub(super) fn reuse(user: &UserId) -> Vec<u8> {
    noted(20, "", user.as_str())
}

/// A place that names a user.
pub(super) fn trace(user: &UserId, trace: &Trace) -> Vec<u8> {
    let (kind, id) = match trace {
        Trace::Wrote(conversation) => (0, conversation.as_str()),
        Trace::Banned(conversation) => (1, conversation.as_str()),
        Trace::Remarked(by) => (2, by.as_str()),
    };
    [&traces_of(user), &[kind][..], id.as_bytes()].concat()
}

/// Before all of these of a user.
pub(super) fn traces_of(user: &UserId) -> Vec<u8> {
    noted(21, user.as_str(), "")
}

/// That the traces of users in data from before the sixth rules are not all recorded yet.
pub(super) fn unindexed() -> Vec<u8> {
    noted(22, "", "")
}

/// Before all lists of who is banned.
pub(super) fn all_banned() -> Vec<u8> {
    noted(8, "", "")
}

/// Before the relations of all users.
pub(super) fn all_relations() -> Vec<u8> {
    vec![Table::Note as u8, 7]
}

/// Before all departures of a user.
pub(super) fn departures_of(user: &UserId) -> Vec<u8> {
    pair(Table::Departure, user.as_str(), "")
}

/// One of many members of a conversation.
pub(super) fn member(conversation: &ConversationId, user: &UserId) -> Vec<u8> {
    noted(12, conversation.as_str(), user.as_str())
}

/// Before all of these of a conversation.
pub(super) fn members_of(conversation: &ConversationId) -> Vec<u8> {
    noted(12, conversation.as_str(), "")
}

/// The bounds of all of these.
pub(super) fn members_of_all() -> (Vec<u8>, Vec<u8>) {
    (vec![Table::Note as u8, 12], vec![Table::Note as u8, 13])
}

pub(super) fn noted(kind: u8, owner: &str, id: &str) -> Vec<u8> {
    let mut key = start(Table::Note);
    key.push(kind);
    push_id(&mut key, owner);
    key.extend_from_slice(id.as_bytes());
    key
}

/// What a user reacts to a message with.
pub(super) fn reaction(conversation: &ConversationId, seq: u64, user: &UserId) -> Vec<u8> {
    let mut key = reactions(conversation, seq);
    key.extend_from_slice(user.as_str().as_bytes());
    key
}

/// Before all that anybody reacts to a message with.
pub(super) fn reactions(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    let mut key = noted(3, conversation.as_str(), "");
    key.extend_from_slice(&seq.to_be_bytes());
    key
}

/// How many of a message's different reactions a user was the first to use.
pub(super) fn introduced(conversation: &ConversationId, seq: u64, user: &UserId) -> Vec<u8> {
    [&introduced_to(conversation, seq), user.as_str().as_bytes()].concat()
}

/// Before all of these of a message.
pub(super) fn introduced_to(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    [&noted(33, conversation.as_str(), ""), &seq.to_be_bytes()[..]].concat()
}

/// The messages that mention a member.
pub(super) fn mentions(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    noted(4, user.as_str(), conversation.as_str())
}

/// What a conversation shows of itself.
pub(super) fn card(conversation: &ConversationId) -> Vec<u8> {
    noted(5, "", conversation.as_str())
}

/// The segment of a user's queue that starts at `first`.
pub(super) fn queue(user: &UserId, first: u64) -> Vec<u8> {
    numbered(Table::Queue, user.as_str(), first)
}

/// The segment of dedup records that starts at number `first`.
pub(super) fn dedup_records(first: u64) -> Vec<u8> {
    let mut key = start(Table::DedupRecords);
    key.extend_from_slice(&first.to_be_bytes());
    key
}

/// The place in the dedup index of a sender's client id.
pub(super) fn dedup(hash: &DedupHash) -> Vec<u8> {
    let mut key = start(Table::Dedup);
    key.extend_from_slice(&hash.0);
    key
}

/// A user's device.
pub(super) fn device(user: &UserId, device: &DeviceId) -> Vec<u8> {
    pair(Table::Device, user.as_str(), device.as_str())
}

/// Before all devices of a user.
pub(super) fn devices_of(user: &UserId) -> Vec<u8> {
    pair(Table::Device, user.as_str(), "")
}

/// A user's membership in a conversation.
pub(super) fn membership(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    pair(Table::Membership, user.as_str(), conversation.as_str())
}

/// Before all memberships of a user.
pub(super) fn memberships_of(user: &UserId) -> Vec<u8> {
    pair(Table::Membership, user.as_str(), "")
}

/// A conversation's members.
pub(super) fn members(conversation: &ConversationId) -> Vec<u8> {
    single(Table::Members, conversation.as_str())
}

/// A conversation's record.
pub(super) fn conversation(conversation: &ConversationId) -> Vec<u8> {
    single(Table::Conversation, conversation.as_str())
}

/// A user's record.
pub(super) fn user(user: &UserId) -> Vec<u8> {
    single(Table::User, user.as_str())
}

/// The bounds of a whole table: from the first, up to (not with) the second.
pub(super) fn table(table: Table) -> (Vec<u8>, Vec<u8>) {
    (vec![table as u8], vec![table as u8 + 1])
}

/// The first key after all that start with `prefix`, which ends in an id or a length.
pub(super) fn after_prefix(mut prefix: Vec<u8>) -> Vec<u8> {
    while let Some(last) = prefix.pop() {
        if last < u8::MAX {
            prefix.push(last + 1);
            return prefix;
        }
    }
    unreachable!("a key starts with a table byte, which is below 255")
}

/// The next key after `key` itself.
pub(super) fn after(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}

/// Takes a key apart, from left to right.
pub(super) struct Parts<'a> {
    rest: &'a [u8],
}

impl<'a> Parts<'a> {
    /// Starts behind the table byte.
    pub(super) fn of(key: &'a [u8]) -> Result<Self, Fault> {
        match key.split_first() {
            Some((_, rest)) => Ok(Self { rest }),
            None => Err(Fault::corrupt("an empty key")),
        }
    }

    /// Starts behind the kind of what a note is about.
    pub(super) fn of_note(key: &'a [u8]) -> Result<Self, Fault> {
        let Self { rest } = Self::of(key)?;
        Self::of(rest)
    }

    /// What has its length before it.
    pub(super) fn bytes(&mut self) -> Result<&'a [u8], Fault> {
        let (len, rest) = self.rest.split_first().ok_or_else(malformed)?;
        let (bytes, rest) = rest.split_at_checked(usize::from(*len)).ok_or_else(malformed)?;
        self.rest = rest;
        Ok(bytes)
    }

    /// A length-prefixed id.
    pub(super) fn id<T: std::str::FromStr>(&mut self) -> Result<T, Fault> {
        id(self.bytes()?)
    }

    /// The id that ends the key.
    pub(super) fn last_id<T: std::str::FromStr>(self) -> Result<T, Fault> {
        id(self.rest)
    }

    /// The hash that ends the key.
    pub(super) fn last_hash(self) -> Result<DedupHash, Fault> {
        Ok(DedupHash(self.rest.try_into().map_err(|_| malformed())?))
    }

    /// The number that ends the key.
    pub(super) fn last_number(self) -> Result<u64, Fault> {
        Ok(u64::from_be_bytes(self.rest.try_into().map_err(|_| malformed())?))
    }
}

/// An id that ends a key.
pub(super) fn id<T: std::str::FromStr>(id: &[u8]) -> Result<T, Fault> {
    std::str::from_utf8(id).ok().and_then(|id| id.parse().ok()).ok_or_else(malformed)
}

fn malformed() -> Fault {
    Fault::corrupt("a malformed key")
}

#[cfg(test)]
mod tests;

//! The cold tier's keys: a constructor for each table, and parsing. Features build their metadata keys with [`key_for`].
//!
//! A key is a table byte, then IDs, then big-endian numbers. An ID has a one-byte length prefix unless it ends the key,
//! so that a user's devices and conversations sort by ID. The cold tier adds the shard prefix.
//!
//! The table bytes determine a checkpoint's write order: segments precede the records that refer to them. A reader of a
//! half-written checkpoint thus sees either the old record, or the new one with all of its segments.

use super::dedup::DedupHash;
use super::metadata::MetadataKey;
use crate::catalogue::Kind;
use crate::limits::{MAX_ID_BYTES, MAX_KEY_BYTES};
use crate::model::{ConversationId, DeviceId, UserId};
use crate::{Fault, notifications};

/// A key's first byte. The values are persisted, so they never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Table {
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
    /// The current versions of edited or recalled messages, by conversation and sequence.
    Revision = 10,
    /// End times of messages that end before their conversation's retention, by conversation and a block's first
    /// sequence.
    Ending = 11,
    /// When a user left a conversation last, by user and conversation.
    Departure = 12,
    /// Metadata records by kind and IDs. The store's own hold sparse data of users, members and conversations, such as
    /// reactions, blocks and bans.
    Metadata = 13,
}

impl Table {
    /// All tables, with display names.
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
        (Self::Metadata, "notes"),
    ];
}

/// Longest key here: a table byte, a kind, a length-prefixed id, a number, and another id.
const MAX_KEY_LEN: usize = 3 + 2 * MAX_ID_BYTES + 8;

const _: () = assert!(MAX_KEY_LEN <= MAX_KEY_BYTES);
const _: () = assert!(MAX_ID_BYTES <= u8::MAX as usize, "an id's length fits its byte");

fn start(table: Table) -> Vec<u8> {
    let mut key = Vec::with_capacity(MAX_KEY_LEN);
    key.push(table as u8);
    key
}

pub(crate) fn push_id(key: &mut Vec<u8>, id: &str) {
    key.push(u8::try_from(id.len()).expect("an id has at most MAX_ID_BYTES bytes"));
    key.extend_from_slice(id.as_bytes());
}

fn numbered(table: Table, id: &str, number: u64) -> Vec<u8> {
    let mut key = start(table);
    push_id(&mut key, id);
    key.extend_from_slice(&number.to_be_bytes());
    key
}

pub(crate) fn single(table: Table, id: &str) -> Vec<u8> {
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
pub(crate) fn messages(conversation: &ConversationId, first: u64) -> Vec<u8> {
    numbered(Table::Messages, conversation.as_str(), first)
}

/// The newest version of a conversation's message that was edited.
pub(super) fn revision(conversation: &ConversationId, seq: u64) -> Vec<u8> {
    numbered(Table::Revision, conversation.as_str(), seq)
}

/// The ends of a conversation's messages in the block that starts at `first`.
pub(crate) fn endings(conversation: &ConversationId, first: u64) -> Vec<u8> {
    numbered(Table::Ending, conversation.as_str(), first)
}

/// When a user left a conversation.
pub(super) fn departure(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    pair(Table::Departure, user.as_str(), conversation.as_str())
}

/// A metadata record.
pub(crate) fn metadata(key: &MetadataKey) -> Vec<u8> {
    match key {
        MetadataKey::Setting(setting) => key_for(Kind::Setting, "", setting.as_str()),
        MetadataKey::Device(user, device) => {
            key_for(Kind::PushToken, user.as_str(), device.as_str())
        }
        MetadataKey::User(user) => key_for(Kind::Profile, "", user.as_str()),
        MetadataKey::Queues => key_for(Kind::DefaultQueueLimits, "", ""),
        MetadataKey::Queue(user) => key_for(Kind::QueueLimits, "", user.as_str()),
        MetadataKey::Oldest => key_for(Kind::EvictionSettings, "", ""),
        MetadataKey::Webhook(id) => key_for(Kind::WebhookOptions, "", id.as_str()),
        MetadataKey::WebhookDrops(id) => key_for(Kind::WebhookDrops, "", id.as_str()),
        MetadataKey::WebhookBacklog(id) => key_for(Kind::WebhookBacklog, "", id.as_str()),
        MetadataKey::QuietHours(user) => key_for(Kind::QuietHours, "", user.as_str()),
        MetadataKey::IncomingWebhook(id) => key_for(Kind::IncomingWebhook, "", id.as_str()),
        MetadataKey::Badge(user, device, id) => {
            [&notifications::keys::badges_on(user, device), id.as_str().as_bytes()].concat()
        }
    }
}

/// The prefix of a user's departures.
pub(super) fn departures_of(user: &UserId) -> Vec<u8> {
    pair(Table::Departure, user.as_str(), "")
}

/// The prefix of all metadata records of a kind.
pub(crate) fn all_of(kind: Kind) -> Vec<u8> {
    vec![Table::Metadata as u8, kind as u8]
}

/// The key of a metadata record. With an empty `id`, it is the prefix of the owner's records.
pub(crate) fn key_for(kind: Kind, owner: &str, id: &str) -> Vec<u8> {
    let mut key = start(Table::Metadata);
    key.push(kind as u8);
    push_id(&mut key, owner);
    key.extend_from_slice(id.as_bytes());
    key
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

/// The dedup index entry of a sender's client ID.
pub(super) fn dedup(hash: &DedupHash) -> Vec<u8> {
    let mut key = start(Table::Dedup);
    key.extend_from_slice(&hash.0);
    key
}

/// A user's device.
pub(super) fn device(user: &UserId, device: &DeviceId) -> Vec<u8> {
    pair(Table::Device, user.as_str(), device.as_str())
}

/// The prefix of a user's devices.
pub(super) fn devices_of(user: &UserId) -> Vec<u8> {
    pair(Table::Device, user.as_str(), "")
}

/// A user's membership in a conversation.
pub(super) fn membership(user: &UserId, conversation: &ConversationId) -> Vec<u8> {
    pair(Table::Membership, user.as_str(), conversation.as_str())
}

/// The prefix of a user's memberships.
pub(super) fn memberships_of(user: &UserId) -> Vec<u8> {
    pair(Table::Membership, user.as_str(), "")
}

/// A conversation's members.
pub(crate) fn members(conversation: &ConversationId) -> Vec<u8> {
    single(Table::Members, conversation.as_str())
}

/// A conversation's record.
pub(crate) fn conversation(conversation: &ConversationId) -> Vec<u8> {
    single(Table::Conversation, conversation.as_str())
}

/// A user's record.
pub(crate) fn user(user: &UserId) -> Vec<u8> {
    single(Table::User, user.as_str())
}

/// The half-open key range of a table.
pub(crate) fn table(table: Table) -> (Vec<u8>, Vec<u8>) {
    (vec![table as u8], vec![table as u8 + 1])
}

/// The first key after all that start with `prefix`, which ends in an id or a length.
pub(crate) fn after_prefix(mut prefix: Vec<u8>) -> Vec<u8> {
    while let Some(last) = prefix.pop() {
        if last < u8::MAX {
            prefix.push(last + 1);
            return prefix;
        }
    }
    unreachable!("a key starts with a table byte, which is below 255")
}

/// The next key after `key` itself.
pub(crate) fn after(mut key: Vec<u8>) -> Vec<u8> {
    key.push(0);
    key
}

/// Takes a key apart, from left to right.
pub(crate) struct Parts<'a> {
    rest: &'a [u8],
}

impl<'a> Parts<'a> {
    /// Starts behind the table byte.
    pub(crate) fn of(key: &'a [u8]) -> Result<Self, Fault> {
        match key.split_first() {
            Some((_, rest)) => Ok(Self { rest }),
            None => Err(Fault::corrupt("an empty key")),
        }
    }

    /// Starts after a metadata key's kind.
    pub(crate) fn of_metadata(key: &'a [u8]) -> Result<Self, Fault> {
        let Self { rest } = Self::of(key)?;
        Self::of(rest)
    }

    /// Length-prefixed bytes.
    pub(crate) fn bytes(&mut self) -> Result<&'a [u8], Fault> {
        let (len, rest) = self.rest.split_first().ok_or_else(malformed)?;
        let (bytes, rest) = rest.split_at_checked(usize::from(*len)).ok_or_else(malformed)?;
        self.rest = rest;
        Ok(bytes)
    }

    /// A length-prefixed id.
    pub(crate) fn id<T: std::str::FromStr>(&mut self) -> Result<T, Fault> {
        id(self.bytes()?)
    }

    /// The id that ends the key.
    pub(crate) fn last_id<T: std::str::FromStr>(self) -> Result<T, Fault> {
        id(self.rest)
    }

    /// The hash that ends the key.
    pub(super) fn last_hash(self) -> Result<DedupHash, Fault> {
        Ok(DedupHash(self.rest.try_into().map_err(|_| malformed())?))
    }

    /// The number that ends the key.
    pub(crate) fn last_number(self) -> Result<u64, Fault> {
        Ok(u64::from_be_bytes(self.rest.try_into().map_err(|_| malformed())?))
    }
}

/// An id that ends a key.
pub(crate) fn id<T: std::str::FromStr>(id: &[u8]) -> Result<T, Fault> {
    std::str::from_utf8(id).ok().and_then(|id| id.parse().ok()).ok_or_else(malformed)
}

pub(crate) fn malformed() -> Fault {
    Fault::corrupt("a malformed key")
}

pub(crate) fn with_number(mut prefix: Vec<u8>, number: u64) -> Vec<u8> {
    prefix.extend_from_slice(&number.to_be_bytes());
    prefix
}

/// The number that ends a key.
pub(crate) fn last_number(key: &[u8]) -> Result<u64, Fault> {
    key.last_chunk().copied().map(u64::from_be_bytes).ok_or_else(malformed)
}

/// The newest batch that a process has forwarded.
pub(super) fn origin(id: u64) -> Vec<u8> {
    with_number(all_origins(), id)
}

/// The prefix of all processes' newest batches.
pub(super) fn all_origins() -> Vec<u8> {
    key_for(Kind::ForwardedBatch, "", "")
}

/// An earlier batch that its process may still repeat. The keys are reused, so that deletions do not accumulate.
pub(super) fn unsettled_batch(origin: u64, batch: u64) -> Vec<u8> {
    with_number(
        with_number(all_unsettled_batches(), origin),
        batch % crate::limits::MAX_BATCHES_IN_FLIGHT as u64,
    )
}

/// The prefix of all unsettled batches.
pub(super) fn all_unsettled_batches() -> Vec<u8> {
    key_for(Kind::UnsettledBatch, "", "")
}

/// How many IDs restores have skipped.
pub(super) fn skipped_ids() -> Vec<u8> {
    key_for(Kind::SkippedIds, "", "")
}

/// The ends of the queue of garbage.
pub(super) fn garbage_queue() -> Vec<u8> {
    key_for(Kind::GarbageQueue, "", "")
}

/// An element of that queue.
pub(super) fn garbage(number: u64) -> Vec<u8> {
    with_number(key_for(Kind::Garbage, "", ""), number)
}

#[cfg(test)]
mod tests;

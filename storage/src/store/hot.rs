//! The hot tier: recent changes in memory. Like a memtable, each *generation* holds the changes between two checkpoints.
//!
//! ```text
//! active    takes all changes; lookups start here
//! frozen    what a running checkpoint writes; read only
//! warm      what the last checkpoint wrote; kept for reading, equal to the cold tier
//! (cold)    everything up to the last checkpoint
//! ```
//!
//! A record is copied into `active` before it is changed, and new messages and references are appended to runs there. So
//! freezing is a swap, and `apply` never waits for checkpoint I/O. An edited or recalled message changes in place if it
//! is in `active`; otherwise its new version is stored separately and overrides the old. Within a generation,
//! conversations and users have slots (their index in an [`IndexMap`]). A run of references identifies its conversation
//! by slot, and appending to it is an integer increment.
//!
//! Sizes are memory estimates, and upper bounds wherever clients can influence them. Authorization and the digest are
//! handled elsewhere.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use indexmap::IndexMap;

use super::digest;
use super::records::State;
use super::summaries::Journals;
use super::thresholds::Thresholds;
use super::window::Window;
use crate::conversations::ConversationRecord;
use crate::devices::DeviceRecord;
use crate::members::MembershipRecord;
use crate::members::set::MemberSet;
use crate::messages::endings::EndingBlock;
use crate::messages::own_unread::KnownAbsent;
use crate::messages::{Change, Message, MessageDetails};
use crate::model::{ConversationId, DeviceId, UserId};
use crate::queues::runs::Span;
use crate::queues::spans::HotSpan;
use crate::sites::Place;
use crate::streams::model::Streams;
use crate::streams::subscriptions::{StoredUser, Subscriptions};
use crate::users::UserRecord;
use crate::users::access::AccessCounters;

/// The generations, and the state that their changes add up to.
#[derive(Debug, Default)]
pub(crate) struct Hot {
    /// As of the last applied entry.
    pub(crate) state: State,
    pub(crate) active: Generation,
    pub(super) frozen: Option<Arc<Generation>>,
    pub(super) warm: Option<Arc<Generation>>,
    /// Whether size triggered the last checkpoint. Other triggers, such as startup or an idle timer, may hit all
    /// replicas at once.
    pub(super) was_size_triggered: bool,
    /// Counts dropped generations. While it is unchanged, the cold tier is current for any record that is not here.
    pub(super) dropped: u64,
    pub(crate) streams: Streams,
    pub(crate) journals: Journals,
    pub(crate) thresholds: Thresholds,
    /// The settings version as of the last applied command. Readers see a batch's records before its end publishes `state`.
    pub(super) settings_version: u64,
    pub(super) access: AccessCounters,
    /// The cluster's part in its sites, once a command has looked that up.
    pub(crate) place: Option<Place>,
}

impl Hot {
    /// An empty hot tier on top of a cold tier in this state.
    pub(crate) fn from_cold(state: State, streams: Streams, thresholds: Thresholds) -> Self {
        let active = Generation::after(&state);
        Self {
            settings_version: state.settings_version,
            state,
            active,
            streams,
            thresholds,
            ..Self::default()
        }
    }

    /// The generations, newest first.
    pub(crate) fn generations(&self) -> impl DoubleEndedIterator<Item = &Generation> {
        let older = [self.frozen.as_deref(), self.warm.as_deref()];
        std::iter::once(&self.active).chain(older.into_iter().flatten())
    }

    /// The first result of the lookup, from the newest generation to the oldest.
    pub(crate) fn find<T>(&self, read: impl Fn(&Generation) -> Option<T>) -> Option<T> {
        self.generations().find_map(read)
    }

    /// Bytes that no checkpoint has written yet.
    pub(super) fn dirty_bytes(&self) -> usize {
        self.active.bytes + self.frozen.as_ref().map_or(0, |frozen| frozen.bytes)
    }

    /// The in-memory part of a conversation.
    pub(crate) fn conversation(&self, id: &ConversationId) -> HotConversation<'_> {
        let mut newest_first =
            self.generations().map(|generation| generation.conversations.get(id));
        let entries = std::array::from_fn(|_| newest_first.next().flatten());
        let revised = self.generations().any(|generation| generation.revised.contains_key(id));
        HotConversation { entries, revised }
    }

    /// Whether a user is known here to be a member.
    pub(crate) fn has_member(&self, user: &UserId, conversation: &ConversationId) -> bool {
        let membership = |tier: &Generation| {
            let slot = tier.users.get(user)?.memberships.get(conversation)?;
            Some(tier.membership(*slot).is_some())
        };
        self.find(membership).unwrap_or(false) && !self.streams.has_ended(conversation)
    }

    /// A queue's in-memory references in `from..=to`, and the sequence from which they are complete.
    pub(crate) fn spans(&self, user: &UserId, from: u64, to: u64) -> (Vec<Span>, u64) {
        let mut spans = Vec::new();
        let mut complete_from = u64::MAX;
        for generation in self.generations().rev() {
            let Some(entry) = generation.users.get(user) else { continue };
            complete_from = complete_from.min(entry.first);
            generation.spans_of(entry, from, to, &mut spans);
        }
        (spans, complete_from)
    }

    /// The in-memory messages of a conversation in `from..=to`.
    pub(crate) fn messages(
        &self,
        conversation: &ConversationId,
        from: u64,
        to: u64,
    ) -> HotMessages {
        let mut found = HotMessages { messages: Vec::new(), complete_from: u64::MAX };
        for generation in self.generations().rev() {
            let Some(entry) = generation.conversations.get(conversation) else { continue };
            found.complete_from = found.complete_from.min(entry.first);
            found.messages.extend_from_slice(entry.between(from, to));
        }
        found
    }

    /// Newer versions of a conversation's messages in `from..=to`; the last one of a message counts.
    pub(crate) fn revised(
        &self,
        conversation: &ConversationId,
        from: u64,
        to: u64,
    ) -> Vec<Message> {
        let revised =
            self.generations().rev().filter_map(|existing| existing.revised.get(conversation));
        revised.flat_map(|revised| revised.range(from..=to)).map(|(_, now)| now.clone()).collect()
    }
}

/// A part of a conversation's messages, as far as it is in memory.
#[derive(Debug)]
pub(crate) struct HotMessages {
    /// The newest ones, ascending.
    pub(crate) messages: Vec<Message>,
    /// The list is complete from this sequence on.
    pub(super) complete_from: u64,
}

/// One conversation in each generation that knows it, newest first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HotConversation<'a> {
    entries: [Option<&'a ConversationEntry>; 3],
    /// Whether some messages have newer versions than those here.
    pub(crate) revised: bool,
}

impl<'a> HotConversation<'a> {
    /// Its record; `None` if no generation knows the conversation.
    pub(crate) fn record(&self) -> Option<&'a ConversationRecord> {
        self.entries.iter().flatten().next().map(|entry| &entry.record)
    }

    /// Its messages with sequences in `from..=to` that are in memory, ascending.
    pub(crate) fn messages(
        &self,
        from: u64,
        to: u64,
    ) -> impl Iterator<Item = &'a Message> + use<'a> {
        let oldest_first = self.entries.into_iter().rev().flatten();
        oldest_first.flat_map(move |entry| entry.between(from, to))
    }
}

/// A map whose indexes are slots. Its fast hash is randomly seeded against chosen IDs, and no order depends on it.
pub(crate) type Slots<K, V> = IndexMap<K, V, ahash::RandomState>;

/// The part of the state that changed between two checkpoints.
#[derive(Debug, Default)]
pub(crate) struct Generation {
    pub(crate) conversations: Slots<ConversationId, ConversationEntry>,
    pub(crate) users: Slots<UserId, UserEntry>,
    /// Newer versions of messages that lie in older generations or in the cold tier, by sequence.
    pub(crate) revised: BTreeMap<ConversationId, BTreeMap<u64, Message>>,
    /// Blocks of [endings](crate::messages::endings) that changed, whole.
    pub(crate) endings: BTreeMap<ConversationId, BTreeMap<u64, Arc<EndingBlock>>>,
    /// Metadata records by key; `None` for a removed one.
    pub(crate) metadata_records: BTreeMap<Vec<u8>, Option<Bytes>>,
    /// The keys of the users and conversations that were created in this generation, for lists in their order.
    pub(crate) created: BTreeSet<Vec<u8>>,
    /// Memberships, `None` for one that ended; user entries hold indexes into this list.
    memberships: Vec<(Option<MembershipRecord>, KnownAbsent)>,
    pub(crate) dedup: Window,
    /// The slot of the feed's owner, once a batch needed it; none without a feed.
    pub(crate) feed: Option<usize>,
    /// Approximate memory use.
    pub(crate) bytes: usize,
    /// Approximate bytes made obsolete in older generations and the cold tier.
    pub(crate) obsolete_bytes: usize,
}

/// One conversation in a generation.
#[derive(Debug)]
pub(crate) struct ConversationEntry {
    /// The hash of its ID, for the digest.
    pub(crate) hash: u128,
    pub(crate) record: ConversationRecord,
    /// Its members, loaded on demand.
    pub(crate) members: Option<MemberSet>,
    /// Whether `members` differs from older generations and the cold tier.
    pub(crate) members_changed: bool,
    /// The members who get fan-out on write, in ID order; empty until the first fan-out.
    pub(crate) fan_out: Vec<Recipient>,
    /// The oldest stored message when the record was loaded into this generation.
    pub(crate) head: u64,
    /// The sequence of the first message of this generation, or that it would have.
    pub(crate) first: u64,
    pub(crate) messages: Vec<Message>,
}

/// A member of a conversation, in slots of the generation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Recipient {
    pub(crate) user: u32,
    /// The membership, once the member has sent something.
    pub(crate) membership: Option<u32>,
}

/// One user in a generation.
#[derive(Debug)]
pub(crate) struct UserEntry {
    /// The hash of the user's ID, for the digest.
    pub(crate) hash: u128,
    /// Its `tail` is that of the written part of the queue.
    pub(crate) record: UserRecord,
    pub(crate) subscriptions: Subscriptions,
    /// A copy of the user's number of revocations, once a write has checked it.
    pub(crate) revocations: Option<u64>,
    /// Whether the running batch changed the record; its hash is then out of the digest.
    pub(super) touched: bool,
    /// Whether the running batch appended to the queue.
    pub(crate) grew: bool,
    /// The sequence of the first reference of this generation, or that it would have.
    pub(crate) first: u64,
    /// The newest references. Stored inline, because fan-out visits cache-cold entries and every indirection costs.
    pub(crate) newest: Option<HotSpan>,
    /// The references before them.
    pub(crate) spans: Vec<HotSpan>,
    /// The slots of the user's memberships.
    pub(crate) memberships: BTreeMap<ConversationId, u32>,
    /// `None` for one that was removed.
    pub(crate) devices: BTreeMap<DeviceId, Option<DeviceRecord>>,
    /// When the user left conversations.
    pub(super) departures: BTreeMap<ConversationId, Change>,
}

/// Overhead of a map entry: hash, index and spare capacity.
const MAP_ENTRY_BYTES: usize = 48;
/// Size of a record with its `BTreeMap` slot and its ID.
pub(crate) const TREE_RECORD_BYTES: usize = 128;
/// Overhead of a message: its vector may have just doubled, and its body is a separate allocation.
const MESSAGE_BYTES: usize = 2 * size_of::<Message>() + 64;
/// Memory per conversation member, including its slot.
pub(crate) const MEMBER_BYTES: usize = 120;

impl Generation {
    /// An empty generation that follows `state`.
    pub(crate) fn after(state: &State) -> Self {
        Self { dedup: Window::from(state.dedup_next), ..Self::default() }
    }

    /// An empty generation to follow this one and `state`, with similar capacity. Growing a map moves all its entries,
    /// on all replicas at the same log entry.
    pub(crate) fn successor(&self, state: &State) -> Self {
        let capacity = |records: usize| records + records / 8;
        Self {
            conversations: Slots::with_capacity_and_hasher(
                capacity(self.conversations.len()),
                ahash::RandomState::new(),
            ),
            users: Slots::with_capacity_and_hasher(
                capacity(self.users.len()),
                ahash::RandomState::new(),
            ),
            memberships: Vec::with_capacity(capacity(self.memberships.len())),
            ..Self::after(state)
        }
    }

    /// Frees the capacity that it has inherited.
    pub(super) fn shrink(&mut self) {
        self.conversations.shrink_to_fit();
        self.users.shrink_to_fit();
        self.memberships.shrink_to_fit();
    }

    /// Frees its memory bit by bit, since all of it takes a while.
    pub(super) fn free(self, mut step: impl FnMut()) {
        let Self { conversations, users, .. } = self;
        conversations.into_iter().for_each(|_| step());
        users.into_iter().for_each(|_| step());
    }

    /// Inserts a new or unchanged conversation record. Returns its slot.
    pub(super) fn insert_conversation(
        &mut self,
        id: ConversationId,
        record: ConversationRecord,
    ) -> usize {
        self.bytes += size_of::<ConversationEntry>()
            + MAP_ENTRY_BYTES
            + 2 * id.as_str().len()
            + record.name.as_ref().map_or(0, String::len);
        let entry = ConversationEntry {
            hash: digest::id(id.as_str()),
            head: record.head(),
            first: record.tail + 1,
            record,
            members: None,
            members_changed: false,
            fan_out: Vec::new(),
            messages: Vec::new(),
        };
        self.conversations.insert_full(id, entry).0
    }

    /// Inserts a new or unchanged user record. Returns its slot.
    pub(super) fn insert_user(&mut self, id: UserId, user: StoredUser) -> usize {
        let StoredUser { record, subscriptions } = user;
        self.bytes += size_of::<UserEntry>() + MAP_ENTRY_BYTES + 2 * id.as_str().len();
        self.bytes += subscriptions.memory();
        let entry = UserEntry {
            hash: digest::id(id.as_str()),
            record,
            subscriptions,
            revocations: None,
            touched: false,
            grew: false,
            first: record.tail + 1,
            newest: None,
            spans: Vec::new(),
            memberships: BTreeMap::new(),
            devices: BTreeMap::new(),
            departures: BTreeMap::new(),
        };
        self.users.insert_full(id, entry).0
    }

    /// A membership by its slot; `None` if it has ended.
    pub(crate) fn membership(&self, slot: u32) -> Option<&MembershipRecord> {
        self.memberships[slot as usize].0.as_ref()
    }

    /// A membership by its slot, to be changed.
    pub(super) fn membership_mut(&mut self, slot: u32) -> Option<&mut MembershipRecord> {
        self.memberships[slot as usize].0.as_mut()
    }

    /// What a membership's sends need not look up.
    pub(crate) fn known_absent(&self, slot: u32) -> KnownAbsent {
        self.memberships[slot as usize].1
    }

    pub(crate) fn set_known_absent(&mut self, slot: u32, absent: KnownAbsent) {
        self.memberships[slot as usize].1 = absent;
    }

    /// The slot of a loaded user's membership.
    pub(crate) fn membership_slot(
        &self,
        user: usize,
        conversation: &ConversationId,
    ) -> Option<u32> {
        self.users[user].memberships.get(conversation).copied()
    }

    /// Sets or ends a loaded user's membership. Returns its slot.
    pub(super) fn set_membership(
        &mut self,
        user: usize,
        conversation: &ConversationId,
        record: Option<MembershipRecord>,
    ) -> u32 {
        match self.users[user].memberships.entry(conversation.clone()) {
            Entry::Occupied(existing) => {
                self.memberships[*existing.get() as usize] = (record, KnownAbsent::default());
                *existing.get()
            }
            Entry::Vacant(new) => {
                let slot_index = slot(self.memberships.len());
                self.memberships.push((record, KnownAbsent::default()));
                self.bytes += TREE_RECORD_BYTES + conversation.as_str().len();
                *new.insert(slot_index)
            }
        }
    }

    /// Sets or removes a loaded user's device.
    pub(crate) fn set_device(
        &mut self,
        user: usize,
        device: &DeviceId,
        record: Option<DeviceRecord>,
    ) {
        let devices = &mut self.users[user].devices;
        if let Some(existing) = devices.get_mut(device) {
            *existing = record;
        } else {
            devices.insert(device.clone(), record);
            self.bytes += TREE_RECORD_BYTES + device.as_str().len();
        }
    }

    /// Records when a loaded user left a conversation.
    pub(super) fn set_departure(&mut self, user: usize, id: &ConversationId, change: Change) {
        if self.users[user].departures.insert(id.clone(), change).is_none() {
            self.bytes += TREE_RECORD_BYTES + id.as_str().len();
        }
    }

    /// Sets or removes a metadata record.
    pub(crate) fn set_metadata(&mut self, key: Vec<u8>, value: Option<Bytes>) {
        let fixed = TREE_RECORD_BYTES + key.len();
        let size = |value: &Option<Bytes>| fixed + value.as_ref().map_or(0, Bytes::len);
        self.bytes += size(&value);
        self.bytes -= self.metadata_records.insert(key, value).as_ref().map_or(0, size);
    }

    /// Appends a message to a loaded conversation.
    pub(crate) fn push_message(&mut self, conversation: usize, message: Message) {
        self.bytes += memory_of(&message);
        let messages = &mut self.conversations[conversation].messages;
        if messages.is_empty() {
            // Many conversations get only one message, and the first push would allocate for four.
            messages.reserve_exact(1);
        }
        messages.push(message);
    }

    /// Sets the newest version of an existing message in a loaded conversation.
    pub(super) fn revise_message(&mut self, conversation: usize, message: Message) {
        self.bytes += memory_of(&message);
        let existing = self.conversations.get_index_mut(conversation);
        let (id, entry) = existing.expect("a slot is of the active generation");
        let replaced =
            match entry.messages.binary_search_by_key(&message.seq, |existing| existing.seq) {
                Ok(index) => Some(std::mem::replace(&mut entry.messages[index], message)),
                Err(_) => self.revised.entry(id.clone()).or_default().insert(message.seq, message),
            };
        self.bytes -= replaced.as_ref().map_or(0, memory_of);
    }
}

impl UserEntry {
    /// Its checkpointed form.
    pub(crate) fn stored(&self) -> StoredUser {
        StoredUser { record: self.record, subscriptions: self.subscriptions.clone() }
    }
}

impl ConversationEntry {
    /// Its messages with sequences in `from..=to`.
    fn between(&self, from: u64, to: u64) -> &[Message] {
        let start = self.messages.partition_point(|message| message.seq < from);
        let end = self.messages.partition_point(|message| message.seq <= to);
        self.messages.get(start..end).unwrap_or_default()
    }
}

/// A message's approximate memory use.
pub(crate) fn memory_of(message: &Message) -> usize {
    MESSAGE_BYTES
        + message.body.len()
        + message.sender.as_str().len()
        + message.client_id.as_str().len()
        + message.content_type.as_ref().map_or(0, |text| text.len())
        + message.more.as_deref().map_or(0, MessageDetails::memory)
}

/// Slots fit 32 bits: a generation's memory is bounded far below that many entries.
pub(crate) fn slot(slot: usize) -> u32 {
    u32::try_from(slot).expect("a generation has fewer than 2^32 entries")
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_generation_starts_with_the_capacity_of_the_previous_one() {
        let state = State::default();
        let mut last = Generation::after(&state);
        for n in 0..1_000 {
            let record = UserRecord { head: 1, tail: 0, devices: 0 };
            last.insert_user(format!("u{n}").parse().unwrap(), record.into());
        }
        let next = last.successor(&state);
        assert!(next.users.is_empty());
        assert!(next.users.capacity() >= last.users.len());
        assert!(next.conversations.capacity() < last.users.len());
    }
}

//! Record lookups: the hot tier from its newest generation, then the [`Recent`] cache, then the cold tier.
//!
//! The apply path and queries share these lookups, and differ in how they lock the hot tier: see [`Lookup::in_hot`]. No
//! lookup blocks others while it reads the cold tier.
//!
//! A query reads the cold tier after unlocking the hot tier. Anything missing from the hot tier was already in the cold
//! tier, so the result is at least as new as the first read.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::hot::{Hot, HotMessages};
use super::recent::Recent;
use super::thresholds::Thresholds;
use super::{keys, records};
use crate::cold::Cold;
use crate::conversations::ConversationRecord;
use crate::devices::{DeviceRecord, MAX_DEVICES_PER_USER};
use crate::members::MembershipRecord;
use crate::members::set::MemberSet;
use crate::messages::{Change, Message};
use crate::model::{ConversationId, DeviceId, UserId};
use crate::queues::item::SpanContent;
use crate::queues::runs;
use crate::queues::runs::Span;
use crate::streams::model::Streams;
use crate::streams::read::StreamLookup as _;
use crate::streams::subscriptions::{StoredUser, Subscriptions};
use crate::users::UserRecord;
use crate::{Fault, Gather as _};

/// Reads single records from all tiers.
pub(crate) trait Lookup {
    /// Runs a brief read of the hot tier.
    fn in_hot<T>(&self, read: impl FnOnce(&Hot) -> T) -> T;

    /// The cache of records that recently left the hot tier.
    fn recent(&self) -> &Recent;

    /// The cold tier.
    fn cold(&self) -> &Cold;

    /// Counts records that were read, from whichever tier.
    fn count_read(&self, records: usize);

    fn thresholds(&self) -> Thresholds {
        self.in_hot(|hot| hot.thresholds)
    }

    /// The settings version as of the last applied command.
    fn settings_version(&self) -> u64 {
        self.in_hot(|hot| hot.settings_version)
    }

    /// A conversation, even if deleted.
    fn conversation(&self, id: &ConversationId) -> Result<Option<ConversationRecord>, Fault> {
        self.count_read(1);
        let hot_record =
            self.in_hot(|hot| hot.find(|tier| Some(tier.conversations.get(id)?.record.clone())));
        match hot_record.or_else(|| self.recent().conversation(id)) {
            Some(record) => Ok(Some(record)),
            None => stored(self.cold(), "a conversation", &keys::conversation(id)),
        }
    }

    /// A conversation's members; empty if it does not exist.
    fn member_set(&self, id: &ConversationId) -> Result<MemberSet, Fault> {
        if self.in_hot(|hot| hot.streams.has_ended(id)) {
            return Ok(MemberSet::default());
        }
        self.stored_member_set(id)
    }

    /// Like [`Self::member_set`], including members that a deletion has not removed yet.
    fn stored_member_set(&self, id: &ConversationId) -> Result<MemberSet, Fault> {
        self.count_read(1);
        let hot_record =
            self.in_hot(|hot| hot.find(|tier| tier.conversations.get(id)?.members.clone()));
        match hot_record.or_else(|| self.recent().members(id)) {
            Some(member_set) => Ok(member_set),
            None => {
                let member_set =
                    stored(self.cold(), "a conversation's members", &keys::members(id))?;
                Ok(member_set.unwrap_or_default())
            }
        }
    }

    /// A user's record, whose tail includes pending stream events; `None` for an unknown user.
    fn user(&self, id: &UserId) -> Result<Option<UserRecord>, Fault> {
        self.with_user(id, |record, subscriptions, streams| UserRecord {
            tail: record.tail + streams.computed(subscriptions),
            ..*record
        })
    }

    /// A user as it is stored.
    fn stored_user(&self, id: &UserId) -> Result<Option<StoredUser>, Fault> {
        self.with_user(id, |record, subscriptions, _| StoredUser {
            record: *record,
            subscriptions: subscriptions.clone(),
        })
    }

    /// Reads a stored user and the streams consistently. Otherwise an event could be read under another's sequence.
    fn with_user<T>(
        &self,
        id: &UserId,
        read: impl Fn(&UserRecord, &Subscriptions, &Streams) -> T,
    ) -> Result<Option<T>, Fault> {
        self.count_read(1);
        let in_hot = |hot: &Hot| {
            let entry = hot.generations().find_map(|tier| tier.users.get(id))?;
            Some(read(&entry.record, &entry.subscriptions, &hot.streams))
        };
        loop {
            let dropped_generations = match self.in_hot(|hot| in_hot(hot).ok_or(hot.dropped)) {
                Ok(found) => return Ok(Some(found)),
                Err(dropped_generations) => dropped_generations,
            };
            let user = match self.recent().user(id) {
                Some(user) => Some(user),
                None => stored(self.cold(), "a user", &keys::user(id))?,
            };
            let Some(StoredUser { record, subscriptions }) = user else { return Ok(None) };
            if subscriptions.is_empty() {
                return Ok(Some(read(&record, &subscriptions, &Streams::default())));
            }
            let found = self.in_hot(|hot| {
                let unchanged = || read(&record, &subscriptions, &hot.streams);
                in_hot(hot).or_else(|| (hot.dropped == dropped_generations).then(unchanged))
            });
            if found.is_some() {
                return Ok(found);
            }
        }
    }

    /// A user's membership.
    fn membership(
        &self,
        user: &UserId,
        conversation: &ConversationId,
    ) -> Result<Option<MembershipRecord>, Fault> {
        if self.in_hot(|hot| hot.streams.has_ended(conversation)) {
            return Ok(None);
        }
        self.stored_membership(user, conversation)
    }

    /// Like [`Self::membership`], including one that a deletion has not removed yet.
    fn stored_membership(
        &self,
        user: &UserId,
        conversation: &ConversationId,
    ) -> Result<Option<MembershipRecord>, Fault> {
        self.count_read(1);
        let hot_record = self.in_hot(|hot| {
            hot.find(|tier| {
                let slot = tier.users.get(user)?.memberships.get(conversation)?;
                Some(tier.membership(*slot).cloned())
            })
        });
        match hot_record.or_else(|| self.recent().membership(user, conversation).map(Some)) {
            Some(record) => Ok(record),
            None => stored(self.cold(), "a membership", &keys::membership(user, conversation)),
        }
    }

    /// When a user last left a conversation, if recorded.
    fn departure(&self, user: &UserId, id: &ConversationId) -> Result<Option<Change>, Fault> {
        self.count_read(1);
        let hot_record =
            self.in_hot(|hot| hot.find(|tier| tier.users.get(user)?.departures.get(id).copied()));
        match hot_record {
            Some(change) => Ok(Some(change)),
            None => stored(self.cold(), "a departure", &keys::departure(user, id)),
        }
    }

    /// The metadata record with this key.
    fn metadata_at(&self, key: &[u8]) -> Result<Option<Bytes>, Fault> {
        self.count_read(1);
        match self.in_hot(|hot| hot.find(|tier| tier.metadata_records.get(key).cloned())) {
            Some(record) => Ok(record),
            None => stored(self.cold(), "a note", key),
        }
    }

    /// A page of the metadata records with `prefix` after `after`, in key order.
    fn metadata_after(
        &self,
        prefix: Vec<u8>,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Bytes)>, Fault> {
        let mut start = keys::after(after.to_vec()).max(prefix.clone());
        let end = keys::after_prefix(prefix);
        let step = limit.max(self.thresholds().scan_step);
        let mut page = Vec::new();
        while page.len() < limit && start < end {
            // Read a page from each tier. The merge is complete up to the earliest page end.
            let mut complete_to = end.clone();
            let mut records: BTreeMap<Vec<u8>, Option<Bytes>> = BTreeMap::new();
            self.in_hot(|hot| {
                let range = (Bound::Included(&*start), Bound::Excluded(&*end));
                for tier in hot.generations().rev() {
                    for (index, (key, record)) in
                        tier.metadata_records.range::<[u8], _>(range).enumerate()
                    {
                        if index == step {
                            complete_to = complete_to.clone().min(key.clone());
                            break;
                        }
                        records.insert(key.clone(), record.clone());
                    }
                }
            });
            let stored = self.cold().scan(&start, &complete_to, step)?;
            if let Some((last, _)) = stored.last().filter(|_| stored.len() == step) {
                complete_to = keys::after(last.clone());
            }
            for (key, bytes) in stored {
                let record = records::record("a note", &bytes)?;
                records.entry(key).or_insert(Some(record));
            }
            records.split_off(&complete_to);
            self.count_read(records.len().max(1));
            page.extend(records.into_iter().filter_map(|(key, record)| Some((key, record?))));
            start = complete_to;
        }
        page.truncate(limit);
        Ok(page)
    }

    /// A page of the metadata records in `start..end`, in reverse order.
    fn metadata_before(
        &self,
        start: &[u8],
        mut end: Vec<u8>,
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Bytes)>, Fault> {
        let step = limit.max(self.thresholds().scan_step);
        let mut page = Vec::new();
        while page.len() < limit && start < end.as_slice() {
            // Read a page backwards from each tier. The merge is complete from the latest page start.
            let mut merged_from = start.to_vec();
            let mut records: BTreeMap<Vec<u8>, Option<Bytes>> = BTreeMap::new();
            self.in_hot(|hot| {
                let range = (Bound::Included(start), Bound::Excluded(&*end));
                for tier in hot.generations().rev() {
                    let last = tier.metadata_records.range::<[u8], _>(range).rev().take(step);
                    for (count, (key, record)) in (1..).zip(last) {
                        records.insert(key.clone(), record.clone());
                        if count == step && *key > merged_from {
                            merged_from.clone_from(key);
                        }
                    }
                }
            });
            let stored = self.cold().scan_back(&merged_from, &end, step)?;
            if let Some((first, _)) = stored.last().filter(|_| stored.len() == step) {
                merged_from.clone_from(first);
            }
            for (key, bytes) in stored {
                let record = records::record("a note", &bytes)?;
                records.entry(key).or_insert(Some(record));
            }
            let records = records.split_off(&merged_from);
            self.count_read(records.len().max(1));
            page.extend(records.into_iter().rev().filter_map(|(key, record)| Some((key, record?))));
            end = merged_from;
        }
        page.truncate(limit);
        Ok(page)
    }

    /// All devices of a user, in the order of their ids.
    fn devices(&self, user: &UserId) -> Result<Vec<(DeviceId, DeviceRecord)>, Fault> {
        let mut devices: BTreeMap<DeviceId, Option<DeviceRecord>> = self.in_hot(|hot| {
            let oldest_first = hot.generations().rev();
            let entries = oldest_first.filter_map(|tier| tier.users.get(user));
            let devices = entries.flat_map(|entry| &entry.devices);
            devices.map(|(id, record)| (id.clone(), *record)).gather()
        });
        let start = keys::devices_of(user);
        let end = keys::after_prefix(start.clone());
        for (key, bytes) in self.cold().scan(&start, &end, MAX_DEVICES_PER_USER)? {
            let mut parts = keys::Parts::of(&key)?;
            parts.id::<UserId>()?;
            let record = records::record("a device", &bytes)?;
            devices.entry(parts.last_id()?).or_insert(Some(record));
        }
        self.count_read(devices.len().max(1));
        Ok(devices.into_iter().filter_map(|(id, record)| Some((id, record?))).collect())
    }

    /// A user's device.
    fn device(&self, user: &UserId, device: &DeviceId) -> Result<Option<DeviceRecord>, Fault> {
        self.count_read(1);
        let hot_record =
            self.in_hot(|hot| hot.find(|tier| tier.users.get(user)?.devices.get(device).copied()));
        match hot_record {
            Some(record) => Ok(record),
            None => stored(self.cold(), "a device", &keys::device(user, device)),
        }
    }

    /// The segment that contains a message, as of the latest checkpoint.
    fn segment(&self, id: &ConversationId, seq: u64) -> Result<Arc<Vec<Message>>, Fault> {
        Ok(Arc::new(segment(self.cold(), id, seq)?))
    }

    /// The messages of a conversation with sequences in `from..=to`, all of which it must have, as they
    /// are now.
    fn messages(&self, id: &ConversationId, from: u64, to: u64) -> Result<Vec<Message>, Fault> {
        let HotMessages { messages: newest, complete_from } =
            self.in_hot(|hot| hot.messages(id, from, to));
        let mut messages = Vec::new();
        let mut next = from;
        while next < complete_from && next <= to {
            let segment = self.segment(id, next)?;
            let requested = next..=to.min(complete_from - 1);
            messages
                .extend(segment.iter().filter(|message| requested.contains(&message.seq)).cloned());
            next = segment.last().map_or(to, |last| last.seq) + 1;
        }
        messages.extend(newest);
        self.count_read(messages.len());
        // Parts read at different moments must still be contiguous.
        if !messages.iter().map(|message| message.seq).eq(from..=to) {
            let gap = format!("conversation {id} has a gap between {from} and {to}");
            return Err(Fault::invariant(gap));
        }
        // Read revisions last: since the first read, a checkpoint may have emptied changed messages.
        for message in self.in_hot(|hot| hot.revised(id, from, to)) {
            let index = usize::try_from(message.seq - from).ok();
            if let Some(old) = index.and_then(|index| messages.get_mut(index)) {
                *old = message;
            }
        }
        Ok(messages)
    }

    /// The references in `from..=to`, all of which the queue must have.
    fn spans(&self, user: &UserId, from: u64, to: u64) -> Result<Vec<Span>, Fault> {
        let computed_span =
            self.computed_end(user)?.filter(|computed_span| computed_span.first <= to);
        let written_to = computed_span.as_ref().map_or(to, |computed_span| computed_span.first - 1);
        let mut spans = self.written_spans(user, from, written_to)?;
        spans.extend(computed_span);
        if spans.iter().any(|span| matches!(span.content, SpanContent::StreamSpan(_))) {
            for span in std::mem::take(&mut spans) {
                match &span.content {
                    SpanContent::StreamSpan(runs) => {
                        self.expand(user, (span.first, runs), (from, to), &mut spans)?;
                    }
                    _ => spans.push(span),
                }
            }
        }
        match spans.last().map_or(from, |span| span.last() + 1) {
            next if next == to + 1 => Ok(spans),
            next => Err(queue_gap_fault(user, next)),
        }
    }

    /// The written references in `from..=to`, all of which the queue must have. Stream spans are not clipped, so the
    /// first and the last span may reach further.
    fn written_spans(&self, user: &UserId, from: u64, to: u64) -> Result<Vec<Span>, Fault> {
        if from > to {
            return Ok(Vec::new());
        }
        let (hot, complete_from) = self.in_hot(|hot| hot.spans(user, from, to));
        let mut spans = Vec::new();
        if complete_from > from {
            self.stored_spans(user, from, to.min(complete_from - 1), &mut spans)?;
        }
        spans.extend(hot);
        self.count_read(spans.len());
        let mut next = spans.first().map_or(from, |span| span.first.min(from));
        for span in &spans {
            if span.first != next {
                return Err(queue_gap_fault(user, next));
            }
            next = span.last() + 1;
        }
        if next > to { Ok(spans) } else { Err(queue_gap_fault(user, next)) }
    }

    fn stored_spans(
        &self,
        user: &UserId,
        from: u64,
        to: u64,
        out: &mut Vec<Span>,
    ) -> Result<(), Fault> {
        let mut next = from;
        while next <= to {
            let (start, end) = (keys::queue(user, 0), keys::queue(user, next + 1));
            let (key, bytes) = self
                .cold()
                .scan_back(&start, &end, 1)?
                .pop()
                .ok_or_else(|| queue_gap_fault(user, next))?;
            let mut parts = keys::Parts::of(&key)?;
            parts.id::<UserId>()?;
            let segment = runs::decode(parts.last_number()?, &bytes)?;
            out.extend(segment.iter().filter_map(|span| span.clip(next, to)));
            let last = segment.last().map_or(0, Span::last);
            if last < next {
                return Err(queue_gap_fault(user, next));
            }
            next = last + 1;
        }
        Ok(())
    }
}

fn queue_gap_fault(user: &UserId, seq: u64) -> Fault {
    Fault::invariant(format!("the queue of {user} has a gap at {seq}"))
}

/// The stored segment that contains a message, with edits applied.
pub(crate) fn segment(
    cold: &Cold,
    conversation: &ConversationId,
    seq: u64,
) -> Result<Vec<Message>, Fault> {
    let (first, mut messages) = stored_run(cold, conversation, seq)?;
    overlay(cold, conversation, first, &mut messages)?;
    Ok(messages)
}

/// Puts the newest versions of edited messages over those in their segment.
pub(crate) fn overlay(
    cold: &Cold,
    conversation: &ConversationId,
    first: u64,
    messages: &mut [Message],
) -> Result<(), Fault> {
    let next = first + messages.len() as u64;
    let (start, end) = (keys::revision(conversation, first), keys::revision(conversation, next));
    for (key, bytes) in cold.scan(&start, &end, messages.len())? {
        let index = usize::try_from(number(&key)? - first).ok();
        let old = index.and_then(|index| messages.get_mut(index));
        let old = old.ok_or_else(|| Fault::invariant("a changed message that is not there"))?;
        *old = records::record("a changed message", &bytes)?;
    }
    Ok(())
}

/// The stored segment that contains a message, without edits, and its first sequence.
pub(super) fn stored_run(
    cold: &Cold,
    conversation: &ConversationId,
    seq: u64,
) -> Result<(u64, Vec<Message>), Fault> {
    let missing = || Fault::invariant(format!("conversation {conversation} has no message {seq}"));
    let (start, end) = (keys::messages(conversation, 0), keys::messages(conversation, seq + 1));
    let (key, bytes) = cold.scan_back(&start, &end, 1)?.pop().ok_or_else(missing)?;
    let first = number(&key)?;
    let messages = records::messages(first, &bytes)?;
    if seq < first + messages.len() as u64 { Ok((first, messages)) } else { Err(missing()) }
}

/// The number that ends a conversation's key.
pub(crate) fn number(key: &[u8]) -> Result<u64, Fault> {
    let mut parts = keys::Parts::of(key)?;
    parts.id::<ConversationId>()?;
    parts.last_number()
}

/// A record of the cold tier.
pub(crate) fn stored<T: serde::de::DeserializeOwned>(
    cold: &Cold,
    what: &str,
    key: &[u8],
) -> Result<Option<T>, Fault> {
    cold.get(key)?.map(|bytes| records::record(what, &bytes)).transpose()
}

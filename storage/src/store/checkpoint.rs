//! Converts the in-memory changes since the last checkpoint (a frozen *generation*) into writes to the on-disk cold
//! tier.
//!
//! The newest segment of a queue or conversation is extended while it is below the engine's threshold, so that a slowly
//! growing queue does not get a key per reference. Changes are written in key order, which readers rely on (see
//! [`keys`]). Packing reads only the cold tier, which does not change meanwhile.

use std::borrow::Cow;

use serde::Serialize;

use super::hot::{ConversationEntry, Generation, UserEntry};
use super::records::State;
use super::{keys, lookup, records};
use crate::cold::Cold;
use crate::engine::{ChangeRef, Sink};
use crate::limits::{MESSAGE_SEGMENT_BYTES, MESSAGE_SEGMENT_MESSAGES, QUEUE_SEGMENT_MERGE_BYTES};
use crate::messages::Message;
use crate::model::{ConversationId, UserId};
use crate::planted::Bug;
use crate::queues::runs;
use crate::queues::runs::{Segment, Span, SpanRef};
use crate::{Fault, codec, planted};

/// Stored segments removed at a time. A checkpoint removes at most this many dedup segments, and always adds fewer.
const REMOVAL_BATCH: usize = 32_768;

/// Emits, in key order, the changes that bring the cold tier up to the end of `generation`. Returns the bytes made
/// obsolete. During a write burst, an engine with cheap keys extends no segments: finding them would cost more than the
/// rest of the checkpoint.
pub(super) fn pack(
    cold: &Cold,
    generation: &Generation,
    state: &State,
    is_burst: bool,
    sink: &mut Sink<'_>,
) -> Result<u64, Fault> {
    let conversations =
        sorted_by_rank(&generation.conversations, |id| by_length_first(id.as_str()));
    let users = sorted_by_rank(&generation.users, |id| by_length_first(id.as_str()));
    let has_cheap_keys = cold.merge_bytes() < QUEUE_SEGMENT_MERGE_BYTES;
    let merge_bytes = if is_burst && has_cheap_keys { 0 } else { cold.merge_bytes() };
    let mut pack = Packer {
        cold,
        merge_bytes,
        sink,
        value: Vec::new(),
        obsolete_bytes: generation.obsolete_bytes as u64,
    };
    for (id, entry) in &conversations {
        let revised: Vec<_> = revised(generation, id, entry).map(|(_, message)| message).collect();
        pack.messages(id, entry, &revised)?;
    }
    for (id, entry) in &users {
        pack.queue(generation, id, entry)?;
    }
    pack.dedup_records(generation, state)?;
    pack.dedup_index(generation, state)?;
    for (id, entry) in &users {
        for (device, record) in &entry.devices {
            pack.set(&keys::device(id, device), record.as_ref())?;
        }
    }
    for (id, entry) in &users {
        for (conversation, slot) in &entry.memberships {
            pack.set(&keys::membership(id, conversation), generation.membership(*slot))?;
        }
    }
    let by_id = sorted_by_rank(conversations.iter().copied(), |id| by_text(id.as_str()));
    for (id, entry) in &by_id {
        if let Some(members) = entry.members.as_ref().filter(|_| entry.members_changed) {
            pack.set(&keys::members(id), Some(members).filter(|members| !members.is_empty_list()))?;
        }
    }
    for (id, entry) in &by_id {
        pack.put(&keys::conversation(id), &entry.record)?;
    }
    for (id, entry) in sorted_by_rank(users.iter().copied(), |id| by_text(id.as_str())) {
        pack.put(&keys::user(id), &entry.stored())?;
    }
    for (id, entry) in &conversations {
        let head = entry.record.head();
        if head > entry.head {
            pack.remove(&keys::revision(id, 0), &keys::revision(id, head), 0)?;
        }
        for (seq, message) in revised(generation, id, entry) {
            pack.set(&keys::revision(id, *seq), Some(message).filter(|now| now.has_content()))?;
        }
    }
    for (id, blocks) in sorted_by_rank(&generation.endings, |id| by_length_first(id.as_str())) {
        for (first, block) in blocks {
            pack.set(
                &keys::endings(id, *first),
                Some(block.ends()).filter(|ends| !ends.is_empty()),
            )?;
        }
    }
    for (id, entry) in &users {
        for (conversation, change) in &entry.departures {
            pack.put(&keys::departure(id, conversation), change)?;
        }
    }
    for (key, value) in &generation.metadata_records {
        pack.set(key, value.as_ref())?;
    }
    Ok(pack.obsolete_bytes)
}

/// New versions of a conversation's older messages, except purged ones.
fn revised<'a>(
    generation: &'a Generation,
    id: &ConversationId,
    entry: &ConversationEntry,
) -> impl Iterator<Item = (&'a u64, &'a Message)> + use<'a> {
    let revised = generation.revised.get(id).map(|revised| revised.range(entry.record.head()..));
    revised.into_iter().flatten()
}

/// The sort order of length-prefixed IDs.
fn by_length_first(id: &str) -> Rank<'_> {
    (id.len(), id)
}

/// The order of ids that end a key.
fn by_text(id: &str) -> Rank<'_> {
    (0, id)
}

type Rank<'a> = (usize, &'a str);

/// Sorts only the ranks, so that one compiled sort serves all entry types.
fn sorted_by_rank<'a, K, V>(
    entries: impl IntoIterator<Item = (&'a K, &'a V)>,
    rank: fn(&K) -> Rank<'_>,
) -> Vec<(&'a K, &'a V)> {
    let entries: Vec<_> = entries.into_iter().collect();
    let mut ranks: Vec<_> = entries.iter().map(|(id, _)| rank(id)).zip(0_usize..).collect();
    ranks.sort_unstable();
    ranks.into_iter().map(|(_, index)| entries[index]).collect()
}

struct Packer<'a, 'b> {
    cold: &'a Cold,
    /// Segments below this size are extended.
    merge_bytes: usize,
    sink: &'a mut Sink<'b>,
    /// The value that was encoded last.
    value: Vec<u8>,
    /// Bytes of stored content that were removed.
    obsolete_bytes: u64,
}

impl Packer<'_, '_> {
    fn put<T: Serialize + ?Sized>(&mut self, key: &[u8], value: &T) -> Result<(), Fault> {
        codec::encode_over(value, &mut self.value);
        (self.sink)(ChangeRef::Put(key, &self.value))
    }

    /// Writes or deletes a value.
    fn set<T: Serialize + ?Sized>(&mut self, key: &[u8], value: Option<&T>) -> Result<(), Fault> {
        match value {
            Some(value) => self.put(key, value),
            None => (self.sink)(ChangeRef::Delete(key)),
        }
    }

    /// Stores a conversation's new messages, empties older ones that changed, and removes released segments. An edit's
    /// new version gets its own key, so segments only shrink. Unless the engine is atomic, no stored message moves to
    /// another key, since a reader could miss it.
    fn messages(
        &mut self,
        id: &ConversationId,
        entry: &ConversationEntry,
        mut revised: &[&Message],
    ) -> Result<(), Fault> {
        let merge_bytes = self.merge_bytes.min(MESSAGE_SEGMENT_BYTES / 2);
        let head = entry.record.head();
        let has_released = head > entry.head;
        if has_released && let Some(mut oldest) = self.remove_messages(id, entry)? {
            let in_segment =
                revised.partition_point(|message| message.seq < head + oldest.len() as u64);
            self.obsolete_bytes += clear_content(&mut oldest, &revised[..in_segment]);
            revised = &revised[in_segment..];
            self.put(&keys::messages(id, head), &oldest)?;
        }
        let new = &entry.messages[entry.messages.partition_point(|message| message.seq < head)..];
        let mut run = Cow::Borrowed(new);
        // Do not merge after a purge, which may have removed the newest stored segment.
        if let Some(next) =
            new.first().filter(|next| !has_released && next.body.len() < self.merge_bytes)
            && let Some((first, bytes)) =
                self.mergeable_segment(&keys::messages(id, 0), next.seq, merge_bytes)?
        {
            let mut merged = records::messages(first, &bytes)?;
            merged.extend_from_slice(new);
            run = Cow::Owned(merged);
        }
        let run_first = run.first().map_or(u64::MAX, |message| message.seq);
        while let Some(next) = revised.first().filter(|message| message.seq < run_first) {
            let (first, mut stored) = lookup::stored_run(self.cold, id, next.seq)?;
            let end = first + stored.len() as u64;
            let in_segment = revised.partition_point(|message| message.seq < end);
            self.obsolete_bytes += clear_content(&mut stored, &revised[..in_segment]);
            revised = &revised[in_segment..];
            self.put(&keys::messages(id, first), &stored)?;
        }
        if !revised.is_empty() {
            self.obsolete_bytes += clear_content(run.to_mut(), revised);
        }
        for segment in message_segments(&run, run.len() - new.len()) {
            self.put(&keys::messages(id, segment[0].seq), segment)?;
        }
        Ok(())
    }

    /// Removes the stored segments that end before a conversation's first message. Once a quarter of the next one is released,
    /// it removes that too, and returns the rest of it.
    fn remove_messages(
        &mut self,
        id: &ConversationId,
        entry: &ConversationEntry,
    ) -> Result<Option<Vec<Message>>, Fault> {
        let head = entry.record.head();
        let (first_key, at_head) = (keys::messages(id, 0), keys::messages(id, head));
        let next = self.cold.keys(&at_head, &keys::messages(id, u64::MAX), 1)?.pop();
        let next = next.map(|key| lookup::number(&key)).transpose()?;
        // The last segment before the head has it, unless another one begins there.
        let has_head = next.unwrap_or(entry.first) > head;
        let mut rest = None;
        if has_head && self.cold.is_atomic() {
            let (first, mut stored) = lookup::stored_run(self.cold, id, head)?;
            let released = (head - first) as usize;
            rest = (4 * released >= stored.len()).then(|| stored.split_off(released));
        }
        self.remove(&first_key, &at_head, usize::from(has_head && rest.is_none()))?;
        Ok(rest)
    }

    fn queue(
        &mut self,
        generation: &Generation,
        id: &UserId,
        entry: &UserEntry,
    ) -> Result<(), Fault> {
        if entry.record.head > 1 {
            // Keep the last segment that starts before the head, since it may contain the head.
            self.remove(&keys::queue(id, 0), &keys::queue(id, entry.record.head), 1)?;
        }
        if entry.has_no_spans() {
            return Ok(());
        }
        let merge_bytes = self.merge_bytes.min(QUEUE_SEGMENT_MERGE_BYTES);
        let stored = self.mergeable_segment(&keys::queue(id, 0), entry.first, merge_bytes)?;
        let merged: Vec<Span>;
        let run: Vec<SpanRef<'_>> = match stored {
            None => generation.span_refs(entry).collect(),
            Some((first, bytes)) => {
                let mut all = runs::decode(first, &bytes)?;
                let mut new = Vec::new();
                generation.spans_of(entry, entry.first, entry.record.tail, &mut new);
                runs::extend(&mut all, new);
                merged = all;
                merged.iter().map(Span::by_ref).collect()
            }
        };
        for spans in runs::chunks(&run) {
            self.put(&keys::queue(id, spans[0].first), &Segment::of(spans))?;
        }
        Ok(())
    }

    /// Removes the stored keys in `start..end`, except the last `keep_last`.
    fn remove(&mut self, start: &[u8], end: &[u8], keep_last: usize) -> Result<(), Fault> {
        let mut start = start.to_vec();
        loop {
            let mut old = self.cold.keys(&start, end, REMOVAL_BATCH)?;
            let full = old.len() == REMOVAL_BATCH;
            old.truncate(old.len().saturating_sub(keep_last));
            old.iter().try_for_each(|key| (self.sink)(ChangeRef::Delete(key)))?;
            match old.pop() {
                Some(last) if full => start = keys::after(last),
                _ => return Ok(()),
            }
        }
    }

    /// The newest stored segment of the run that starts with the key `first_key` and goes on at
    /// `next`, if it is small enough to be extended.
    fn mergeable_segment(
        &self,
        first_key: &[u8],
        next: u64,
        merge_bytes: usize,
    ) -> Result<Option<(u64, Vec<u8>)>, Fault> {
        if next == 1 || merge_bytes == 0 {
            return Ok(None);
        }
        let mut end = first_key[..first_key.len() - size_of::<u64>()].to_vec();
        end.extend_from_slice(&next.to_be_bytes());
        let Some((key, bytes)) = self.cold.scan_back(first_key, &end, 1)?.pop() else {
            return Err(Fault::invariant("a run goes on whose stored part is missing"));
        };
        if bytes.len() >= merge_bytes {
            return Ok(None);
        }
        let number = key.last_chunk().copied().map(u64::from_be_bytes);
        let first = number.ok_or_else(|| Fault::corrupt("a malformed key"))?;
        Ok(Some((first, bytes)))
    }

    /// Removes expired dedup segments, and stores the new ones.
    fn dedup_records(&mut self, generation: &Generation, state: &State) -> Result<(), Fault> {
        let end = keys::dedup_records(state.dedup_head.min(generation.dedup.first));
        let mut old = self.cold.keys(&keys::dedup_records(0), &end, REMOVAL_BATCH)?;
        // The last one before the head may hold it, unless nothing is left.
        if state.dedup_head < state.dedup_next {
            old.pop();
        }
        for key in old {
            (self.sink)(ChangeRef::Delete(&key))?;
        }
        for (first, records) in generation.dedup.segments() {
            self.put(&keys::dedup_records(first), records)?;
        }
        Ok(())
    }

    /// Adds new dedup records to the index, and removes expired ones.
    fn dedup_index(&mut self, generation: &Generation, state: &State) -> Result<(), Fault> {
        let window = &generation.dedup;
        let mut changes = Vec::with_capacity(window.len());
        let new = window.index().filter(|(_, number)| *number >= state.dedup_head);
        changes.extend(new.map(|(hash, number)| (hash, Some(number))));
        for (hash, number) in &window.expired {
            let replaced = window.newest(hash) >= Some(state.dedup_head);
            let key = keys::dedup(hash);
            if !replaced
                && lookup::stored(self.cold, "a place in the dedup index", &key)? == Some(*number)
            {
                changes.push((*hash, None));
            }
        }
        // New records are already sorted.
        changes.sort();
        for (hash, number) in changes {
            self.set(&keys::dedup(&hash), number.as_ref())?;
        }
        Ok(())
    }
}

/// Clears the content of a run's revised messages. Returns the bytes removed.
fn clear_content(run: &mut [Message], revised: &[&Message]) -> u64 {
    let mut bytes = 0;
    for message in revised {
        if let Ok(index) = run.binary_search_by_key(&message.seq, |stored| stored.seq) {
            let before = codec::encoded_len(&run[index]);
            run[index] = message.emptied();
            bytes += before.saturating_sub(codec::encoded_len(&run[index])) as u64;
        }
    }
    bytes
}

/// Cuts a run of messages into segments; each but the last has about the size of one. The first `stored` messages are
/// under one key already, and stay there.
fn message_segments(run: &[Message], mut stored: usize) -> impl Iterator<Item = &[Message]> {
    let mut rest = run;
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let full = (1..).zip(rest).find(|(count, message)| {
            bytes += stored_size(message);
            bytes >= MESSAGE_SEGMENT_BYTES || *count == MESSAGE_SEGMENT_MESSAGES
        });
        let len = full.map_or(rest.len(), |(count, _)| count).max(std::mem::take(&mut stored));
        let (segment, after) = rest.split_at(len);
        rest = after;
        (!segment.is_empty()).then_some(segment)
    })
}

/// A message's size in a segment.
fn stored_size(message: &Message) -> usize {
    if planted::is(Bug::SegmentsWithoutData) {
        return codec::encoded_len(&Message { more: None, ..message.clone() });
    }
    codec::encoded_len(message)
}

//! Reconciles the index with the store, for changed messages or for all.
//!
//! Both read the store's current state and compare fingerprints, so doing either twice does no harm. A message's
//! conversation, sequence and time never change, and its document is found by these.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::time::Instant;

use roost_storage::conversations::ConversationRecord;
use roost_storage::messages::Message;
use roost_storage::model::ConversationId;
use roost_storage::store::Store;

use crate::Error;
use crate::document::{fingerprint, texts};
use crate::journal::Changes;
use crate::segment::{Builder, Part};

/// Messages that are read from the store at a time.
const READ_BATCH: u64 = 512;
/// Conversations that are listed at a time.
const LIST_BATCH: usize = 256;
/// Looking at a conversation counts as reading this many messages.
const CONVERSATION_COST: u64 = 4;
/// A batch ends once its new segment takes this much memory.
const BATCH_BYTES: usize = 24 << 20;
/// A build begins with the conversations that had a message in this time, in milliseconds.
const ACTIVE_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

/// A bounded piece of work, whose additions become one segment. It must not look at a message twice.
pub(crate) struct Batch<'a> {
    store: &'a Store,
    parts: &'a mut Vec<Part>,
    builder: Option<Builder>,
    /// When the text that it deletes left the store, at the earliest.
    stale_since: Instant,
    /// How many more messages it may read.
    budget: u64,
    added: u64,
    has_deleted: bool,
}

impl<'a> Batch<'a> {
    pub(crate) fn new(
        store: &'a Store,
        parts: &'a mut Vec<Part>,
        stale_since: Option<Instant>,
        budget: u64,
    ) -> Self {
        let stale_since = stale_since.unwrap_or_else(Instant::now);
        Self { store, parts, builder: None, stale_since, budget, added: 0, has_deleted: false }
    }

    fn is_full(&self) -> bool {
        self.budget == 0 || self.builder.as_ref().is_some_and(|it| it.memory() >= BATCH_BYTES)
    }

    /// Adds the new segment to the parts; returns whether anything has changed.
    pub(crate) fn finish(self) -> Result<bool, Error> {
        self.parts.extend(self.builder.map(Builder::finish).transpose()?.map(Part::new));
        Ok(self.added > 0 || self.has_deleted)
    }

    fn record(&mut self, id: &ConversationId) -> Result<Option<ConversationRecord>, Error> {
        self.budget = self.budget.saturating_sub(CONVERSATION_COST);
        Ok(self.store.view(|view| view.stored_conversation(id))?)
    }

    /// Deletes the documents of a conversation up to this sequence.
    fn delete_up_to(&mut self, id: &ConversationId, seq: u64) -> Result<(), Error> {
        for part in self.parts.iter_mut().filter(|part| part.segment.min_seq() <= seq) {
            for document in part.segment.documents_of(id, 0..part.segment.documents)? {
                if !part.deleted.contains(document) && part.segment.seq(document) <= seq {
                    part.delete(document, self.stale_since);
                    self.has_deleted = true;
                }
            }
        }
        Ok(())
    }

    /// Reads messages that are not past their conversation's newest one.
    fn read(
        &mut self,
        id: &ConversationId,
        seqs: RangeInclusive<u64>,
    ) -> Result<Vec<Message>, Error> {
        let (from, to) = seqs.into_inner();
        self.budget = self.budget.saturating_sub(to + 1 - from);
        Ok(self.store.view(|view| view.stored_messages(id, from, to))?)
    }

    /// Compares consecutive messages with their documents, and deletes and adds the differences.
    fn compare(&mut self, id: &ConversationId, messages: &[Message]) -> Result<(), Error> {
        let Some(first) = messages.first() else { return Ok(()) };
        let times = messages.iter().map(|message| message.at_ms);
        let times = times.clone().min().unwrap_or(0)..=times.max().unwrap_or(0);
        let texts: Vec<_> = messages.iter().map(texts).collect();
        let mut missing: Vec<Option<u32>> = messages
            .iter()
            .zip(&texts)
            .map(|(message, texts)| fingerprint(message, texts))
            .collect();
        for part in self.parts.iter_mut() {
            for document in part.segment.documents_of(id, part.segment.sent_in(&times))? {
                let index = part.segment.seq(document).checked_sub(first.seq);
                let expected =
                    index.and_then(|index| missing.get_mut(usize::try_from(index).ok()?));
                let Some(expected) = expected.filter(|_| !part.deleted.contains(document)) else {
                    continue;
                };
                if *expected == Some(part.segment.fingerprint(document)) {
                    *expected = None;
                } else {
                    part.delete(document, self.stale_since);
                    self.has_deleted = true;
                }
            }
        }
        for ((message, texts), fingerprint) in messages.iter().zip(&texts).zip(missing) {
            let Some(fingerprint) = fingerprint else { continue };
            let builder = match &mut self.builder {
                Some(builder) => builder,
                none => none.insert(Builder::new()?),
            };
            builder.add(id, message, texts, fingerprint)?;
            self.added += 1;
        }
        Ok(())
    }

    /// Applies changes until there are none or the batch is full.
    pub(crate) fn apply_changes(&mut self, changes: &mut Changes) -> Result<(), Error> {
        while !self.is_full()
            && let Some((id, ranges)) = changes.ranges.pop_first()
        {
            let Some(record) = self.record(&id)? else { continue };
            let mut ranges = disjoint(ranges);
            if ranges.first().is_some_and(|(first, _)| *first <= record.gone_to()) {
                self.delete_up_to(&id, record.gone_to())?;
            }
            // The newest first.
            while let Some((first, last)) = ranges.pop() {
                let (first, last) = (first.max(record.gone_to() + 1), last.min(record.tail));
                if first > last {
                    continue;
                }
                let from = first.max(last.saturating_sub(READ_BATCH - 1));
                let messages = self.read(&id, from..=last)?;
                self.compare(&id, &messages)?;
                ranges.extend((first < from).then(|| (first, from - 1)));
                if self.is_full() && !ranges.is_empty() {
                    changes.ranges.insert(id, ranges);
                    break;
                }
            }
        }
        Ok(())
    }
}

/// Merges ranges into ascending, disjoint ones.
fn disjoint(mut ranges: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    ranges.sort_unstable();
    ranges.dedup_by(|next, previous| {
        let touches = next.0 <= previous.1 + 1;
        if touches {
            previous.1 = previous.1.max(next.1);
        }
        touches
    });
    ranges
}

/// A comparison of all messages. It first goes through the newest messages of the active conversations, which people
/// look for most, and then through everything.
#[derive(Default)]
pub(crate) struct FullScan {
    /// Since when the index may have text that has left the store; `None` if it began without any.
    pub(crate) stale_since: Option<Instant>,
    /// The documents that it has added.
    pub(crate) added: u64,
    is_first_pass: bool,
    listed: VecDeque<ConversationId>,
    last_listed: Option<ConversationId>,
    /// The current conversation, and its remaining sequences.
    current: Option<(ConversationId, RangeInclusive<u64>)>,
    /// Messages that were read in both passes, and in the first.
    read: u64,
    read_first: u64,
}

impl FullScan {
    pub(crate) fn new(stale_since: Option<Instant>) -> Self {
        Self { stale_since, is_first_pass: true, ..Self::default() }
    }

    /// Progress in percent, given the store's message count; always below 100.
    pub(crate) fn percent(&self, messages: u64) -> u8 {
        (100 * self.read / (messages + self.read_first).max(1)).min(99) as u8
    }

    /// Goes on until the batch is full or a pass ends; returns whether the walk has ended.
    pub(crate) fn advance(
        &mut self,
        batch: &mut Batch<'_>,
        stop_requested: &dyn Fn() -> bool,
    ) -> Result<bool, Error> {
        let mut has_ended = false;
        while !batch.is_full() && !stop_requested() {
            if let Some((id, seqs)) = self.current.take().filter(|(_, seqs)| !seqs.is_empty()) {
                // The conversation may have been deleted since the last chunk.
                let Some(record) = batch.record(&id)? else { continue };
                let first = (*seqs.start()).max(record.gone_to() + 1);
                let last = (*seqs.end()).min(record.tail);
                if first > last {
                    continue;
                }
                let from = first.max(last.saturating_sub(READ_BATCH - 1));
                let messages = batch.read(&id, from..=last)?;
                batch.compare(&id, &messages)?;
                self.read += messages.len() as u64;
                self.current = Some((id, first..=from - 1));
            } else if let Some(id) = self.next_conversation(batch.store)? {
                self.begin(batch, id)?;
            } else {
                has_ended = !std::mem::take(&mut self.is_first_pass);
                self.last_listed = None;
                break;
            }
        }
        self.added += batch.added;
        Ok(has_ended)
    }

    fn next_conversation(&mut self, store: &Store) -> Result<Option<ConversationId>, Error> {
        if self.listed.is_empty() {
            let after = self.last_listed.as_ref();
            self.listed = store.view(|view| view.stored_conversations(after, LIST_BATCH))?.into();
            self.last_listed = self.listed.back().cloned();
        }
        Ok(self.listed.pop_front())
    }

    fn begin(&mut self, batch: &mut Batch<'_>, id: ConversationId) -> Result<(), Error> {
        let Some(record) = batch.record(&id)? else { return Ok(()) };
        let (first, last) = (record.gone_to() + 1, record.tail);
        if !self.is_first_pass {
            batch.delete_up_to(&id, record.gone_to())?;
            self.current = Some((id, first..=last));
        } else if first <= last {
            let newest = batch.read(&id, last..=last)?.pop();
            let active_ms = batch.store.now_ms().saturating_sub(ACTIVE_MS);
            if newest.is_some_and(|newest| newest.at_ms >= active_ms) {
                let first = first.max(last.saturating_sub(READ_BATCH - 1));
                self.read_first += last + 1 - first;
                self.current = Some((id, first..=last));
            }
        }
        Ok(())
    }
}

//! Unread counts and history cursors that skip *ended* (recalled or expired) messages.
//!
//! They use the index of message end times ([endings]). Long runs are skipped by block summaries, without reading
//! messages or blocks.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::endings::{BlockSummary, EndingBlock, block_of, hidden_from_ms, uncounted_from_ms};
use super::limits::{ENDINGS_BLOCK, LAST_MESSAGE_LOOKBACK};
use super::model::Message;
use super::{endings, own_unread};
use crate::Fault;
use crate::conversations::ConversationRecord;
use crate::limits::MAX_PAGE;
use crate::model::{ConversationId, UserId};
use crate::retention::retained::Retained as _;
use crate::store::View;

/// Blocks read individually before switching to block summaries.
const MAX_DIRECT_BLOCK_READS: u64 = 2;

/// The direction of a scan through a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Older,
    Newer,
}

/// A cursor that skips a conversation's ended messages.
pub(crate) struct VisibilityCursor<'a> {
    view: &'a View<'a>,
    id: &'a ConversationId,
    now_ms: u64,
    /// Up to this sequence, an indexed end time may come from a retention setting that has since changed.
    unreliable_to: u64,
    block: Option<(u64, Arc<EndingBlock>)>,
    summaries: Option<BTreeMap<u64, BlockSummary>>,
}

impl<'a> VisibilityCursor<'a> {
    pub(crate) fn new(view: &'a View<'a>, id: &'a ConversationId, now_ms: u64) -> Self {
        Self { view, id, now_ms, unreliable_to: 0, block: None, summaries: None }
    }

    /// Makes the cursor exact, for a reader that must not miss any visible message.
    pub(crate) fn exact(self, record: &ConversationRecord) -> Self {
        Self { unreliable_to: record.released.former.map_or(0, |(to, _)| to), ..self }
    }

    /// Whether the index shows that a message is hidden.
    pub(super) fn is_hidden(&mut self, seq: u64) -> Result<bool, Fault> {
        Ok(self.entry(seq)?.is_some_and(|entry| hidden_from_ms(entry) <= self.trusted_ms(seq)))
    }

    /// A message's entry in the index of end times.
    fn entry(&mut self, seq: u64) -> Result<Option<u64>, Fault> {
        let first = block_of(seq);
        let cached = match self.block.take().filter(|(cached, _)| *cached == first) {
            Some(cached) => cached,
            None => (first, endings::block(self.view, self.id, first)?),
        };
        Ok(self.block.insert(cached).1.ends().get(&seq).copied())
    }

    /// The time up to which indexed end times are reliable, for this message and later ones.
    fn trusted_ms(&self, seq: u64) -> u64 {
        if seq > self.unreliable_to { self.now_ms } else { 0 }
    }

    /// The first message of `range`, in scan direction, that may be visible.
    pub(super) fn next_visible(
        &mut self,
        mut range: Range<u64>,
        direction: Direction,
    ) -> Result<Option<u64>, Fault> {
        let mut blocks_scanned = 0;
        while !range.is_empty() {
            let seq = if direction == Direction::Older { range.end - 1 } else { range.start };
            let first = block_of(seq);
            let mut part = range.start.max(first)..range.end.min(first + ENDINGS_BLOCK);
            range = match direction {
                Direction::Older => range.start..part.start,
                Direction::Newer => part.end..range.end,
            };
            if blocks_scanned >= MAX_DIRECT_BLOCK_READS && self.summaries.is_none() {
                self.summaries = Some(self.view.block_summaries(self.id)?);
            }
            blocks_scanned += 1;
            let summary = self.summaries.as_ref().and_then(|all| all.get(&first));
            if summary.is_some_and(|it| {
                it.entry_count == ENDINGS_BLOCK && it.hidden_ms <= self.trusted_ms(first)
            }) {
                continue;
            }
            while let Some(seq) =
                if direction == Direction::Older { part.next_back() } else { part.next() }
            {
                if !self.is_hidden(seq)? {
                    return Ok(Some(seq));
                }
            }
        }
        Ok(None)
    }
}

/// How many messages a member has not read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unread {
    pub(crate) count: u64,
    /// The period for which the count is valid unless the conversation changes, in milliseconds since the Unix epoch.
    pub(crate) valid_ms: Range<u64>,
}

impl Unread {
    pub(crate) const NONE: Self = Self { count: 0, valid_ms: 0..u64::MAX };

    /// Accounts for `messages` that count as unread until `ends_ms`.
    fn apply_expiry(&mut self, messages: u64, ends_ms: u64, now_ms: u64) {
        if ends_ms <= now_ms {
            self.count = self.count.saturating_sub(messages);
            self.valid_ms.start = self.valid_ms.start.max(ends_ms);
        } else {
            self.valid_ms.end = self.valid_ms.end.min(ends_ms);
        }
    }
}

impl View<'_> {
    /// How many messages above `read` a member is still shown, without its own.
    pub(crate) fn unread(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        (user, read): (&UserId, u64),
        now_ms: u64,
    ) -> Result<Unread, Fault> {
        let (first, tail) = (read.max(record.gone_to()) + 1, record.tail);
        if first > tail {
            return Ok(Unread::NONE);
        }
        let mut unread = Unread { count: tail + 1 - first, ..Unread::NONE };
        let mut from = first;
        let own = own_unread::all(self, (user, id), first)?;
        if let Some(ttl_ms) = record.retention.ttl_ms() {
            if self.is_out_of_order(ttl_ms, now_ms) {
                let count = self.count_visible(id, record, first, &own, now_ms)?;
                return Ok(Unread { count, valid_ms: now_ms..now_ms.saturating_add(1) });
            }
            from = self.first_after(id, first, tail, now_ms.checked_sub(ttl_ms))?;
            if from > first {
                unread.apply_expiry(from - first, now_ms, now_ms);
            }
            if from > tail {
                return Ok(unread);
            }
            for oldest in self.remaining_messages(id, from, from)? {
                unread.apply_expiry(0, oldest.at_ms.saturating_add(ttl_ms), now_ms);
            }
        }
        let mut cursor = VisibilityCursor::new(self, id, now_ms);
        for seq in own.into_iter().filter(|seq| (from..=tail).contains(seq)) {
            let counts = cursor.entry(seq)?.is_none_or(|entry| now_ms < uncounted_from_ms(entry));
            unread.count -= u64::from(counts);
        }
        let count_block = |unread: &mut Unread, block| {
            for (_, entry) in endings::block(self, id, block)?.ends().range(from..=tail) {
                unread.apply_expiry(1, uncounted_from_ms(*entry), now_ms);
            }
            Ok::<_, Fault>(())
        };
        let blocks = block_of(from)..=block_of(tail);
        if blocks.end() - blocks.start() < MAX_DIRECT_BLOCK_READS * ENDINGS_BLOCK {
            blocks
                .step_by(ENDINGS_BLOCK as usize)
                .try_for_each(|it| count_block(&mut unread, it))?;
            return Ok(unread);
        }
        for (&block, summary) in self.block_summaries(id)?.range(blocks) {
            let is_inside = from <= block && block + ENDINGS_BLOCK <= tail;
            if is_inside && !(summary.first_ms..summary.last_ms).contains(&now_ms) {
                unread.apply_expiry(summary.entry_count - summary.timed, 0, now_ms);
                let ends_ms =
                    if summary.first_ms > now_ms { summary.first_ms } else { summary.last_ms };
                unread.apply_expiry(summary.timed, ends_ms, now_ms);
            } else {
                count_block(&mut unread, block)?;
            }
        }
        Ok(unread)
    }

    /// Counts the shown messages from `from` on one by one.
    fn count_visible(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        mut from: u64,
        own: &[u64],
        now_ms: u64,
    ) -> Result<u64, Fault> {
        let mut visible = 0;
        while from <= record.tail {
            let last = record.tail.min(from + MAX_PAGE as u64 - 1);
            let messages = self.retained_messages(id, record, from, last)?;
            visible += messages
                .iter()
                .filter(|message| message.counts() && message.is_shown(now_ms))
                .filter(|message| own.binary_search(&message.seq).is_err())
                .count() as u64;
            from = last + 1;
        }
        Ok(visible)
    }

    /// The newest message that is still shown.
    pub(crate) fn last_visible(
        &self,
        id: &ConversationId,
        record: &ConversationRecord,
        now_ms: u64,
    ) -> Result<Option<Message>, Fault> {
        let mut cursor = VisibilityCursor::new(self, id, now_ms);
        let mut lowest = record.gone_to() + 1;
        let mut next = Some(record.tail).filter(|tail| *tail >= lowest);
        for missed in 0..=LAST_MESSAGE_LOOKBACK {
            let Some(seq) = next else { break };
            let message = self.retained_messages(id, record, seq, seq)?.pop();
            if let Some(message) = message.filter(|message| message.is_shown(now_ms)) {
                return Ok(Some(message));
            }
            if missed == 0 {
                lowest = self.first_visible(id, record, now_ms)?;
            }
            next = cursor.next_visible(lowest..seq, Direction::Older)?;
        }
        Ok(None)
    }
}

//! In-memory queue references added since the last checkpoint (one *generation*). They are run-length encoded as spans,
//! and identify users and conversations by index (*slot*).
//!
//! Fan-out appends to every member's queue, so this is the hottest path in `apply`. Consecutive messages of one
//! conversation share a span, which grows by an integer increment.

use super::item::SpanContent;
use super::runs::{Span, SpanRef};
use crate::store::hot::{Generation, UserEntry, slot};
use crate::streams::model::StreamSpan;

/// [`Span`], with slots of its generation instead of ids.
pub(crate) type HotSpan = Span<u32, u32>;

/// [`SpanContent`], with slots.
pub(crate) type HotContent = SpanContent<u32, u32>;

/// Memory per span, allowing for a vector that has just doubled.
const SPAN_BYTES: usize = 2 * size_of::<HotSpan>();

impl Generation {
    /// Appends a message reference to a loaded user's queue.
    pub(crate) fn push_message_reference(&mut self, user: usize, conversation: usize, seq: u64) {
        let entry = &mut self.users[user];
        entry.record.tail += 1;
        entry.grew = true;
        if let Some(HotSpan {
            content: HotContent::Messages { conversation: last, first_seq, count },
            ..
        }) = &mut entry.newest
            && *last as usize == conversation
            && *first_seq + *count == seq
        {
            *count += 1;
            return;
        }
        let content =
            HotContent::Messages { conversation: slot(conversation), first_seq: seq, count: 1 };
        entry.push(content);
        self.bytes += SPAN_BYTES;
    }

    /// Appends any reference other than a new message to a loaded user's queue.
    pub(crate) fn push_reference(&mut self, user: usize, content: HotContent) {
        let entry = &mut self.users[user];
        entry.record.tail += 1;
        entry.grew = true;
        entry.push(content);
        self.bytes += SPAN_BYTES;
    }

    /// Materializes the computed end of a loaded user's queue. The queue does not grow.
    pub(crate) fn push_stream_span(&mut self, user: usize, stream_span: StreamSpan) {
        self.bytes += SPAN_BYTES + size_of_val(&*stream_span);
        let entry = &mut self.users[user];
        let span =
            HotSpan { first: entry.record.tail + 1, content: HotContent::StreamSpan(stream_span) };
        entry.record.tail = span.last();
        entry.spans.extend(entry.newest.replace(span));
    }

    /// The references of one user of this generation, with ids, as far as they are in `from..=to`.
    pub(crate) fn spans_of(&self, entry: &UserEntry, from: u64, to: u64, out: &mut Vec<Span>) {
        let start = entry.spans.partition_point(|span| span.last() < from);
        let spans = entry.spans[start..].iter().chain(&entry.newest);
        for span in spans.take_while(|span| span.first <= to) {
            out.extend(self.with_ids(span).cloned().clip(from, to));
        }
    }

    /// The references of one user of this generation.
    pub(crate) fn span_refs<'a>(
        &'a self,
        entry: &'a UserEntry,
    ) -> impl Iterator<Item = SpanRef<'a>> {
        entry.spans.iter().chain(&entry.newest).map(|span| self.with_ids(span))
    }

    fn with_ids(&self, span: &HotSpan) -> SpanRef<'_> {
        let conversation = |slot: u32| {
            let known = self.conversations.get_index(slot as usize);
            known.expect("a generation's spans name its own slots").0
        };
        let user = |slot: u32| {
            let known = self.users.get_index(slot as usize);
            known.expect("a generation's spans name its own slots").0
        };
        Span { first: span.first, content: span.content.clone().map(conversation, user) }
    }
}

impl UserEntry {
    /// Whether its queue did not grow in this generation.
    pub(crate) fn has_no_spans(&self) -> bool {
        self.newest.is_none()
    }

    /// Begins a span at the queue's tail.
    fn push(&mut self, content: HotContent) {
        let span = HotSpan { first: self.record.tail, content };
        self.spans.extend(self.newest.replace(span));
    }
}

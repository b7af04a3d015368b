//! Runs of queue references, in memory and as stored segments.
//!
//! References are run-length encoded. Consecutive messages of one conversation, the usual case, form one [`Span`], so a
//! day in a busy group costs each member a few dozen bytes. A segment is a run of spans. Its boundaries depend on
//! checkpoint timing, and must not be observable.

use indexmap::IndexSet;
use serde::{Deserialize, Serialize};

use super::item::SpanContent;
use crate::limits::{MAX_VALUE_BYTES, QUEUE_SEGMENT_SPANS};
use crate::model::{ConversationId, UserId};
use crate::{Fault, codec};

/// A run-length encoded range of references in one queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Span<C = ConversationId, U = UserId> {
    /// The queue sequence of the first.
    pub(crate) first: u64,
    /// The referenced content.
    pub(crate) content: SpanContent<C, U>,
}

/// A [`Span`] that borrows its ids.
pub(crate) type SpanRef<'a> = Span<&'a ConversationId, &'a UserId>;

impl<C, U> Span<C, U> {
    /// The number of references that it covers.
    pub(crate) fn count(&self) -> u64 {
        self.content.count()
    }

    /// The queue sequence of the last.
    pub(crate) fn last(&self) -> u64 {
        self.first + (self.count() - 1)
    }

    /// Borrows the span's IDs.
    pub(crate) fn by_ref(&self) -> Span<&C, &U> {
        Span { first: self.first, content: self.content.as_ref() }
    }
}

impl Span {
    /// Clips the span to the queue sequences `from..=to`; `None` if they do not overlap. Stream spans are returned
    /// whole.
    pub(crate) fn clip(&self, from: u64, to: u64) -> Option<Self> {
        let (low, high) = (self.first.max(from), self.last().min(to));
        if low > high {
            return None;
        }
        if matches!(self.content, SpanContent::StreamSpan(_)) {
            return Some(self.clone());
        }
        let mut content = self.content.clone();
        if let SpanContent::Messages { first_seq, count, .. } = &mut content {
            *first_seq += low - self.first;
            *count = high - low + 1;
        }
        Some(Self { first: low, content })
    }

    /// Merges the following span into this one, if they form one run.
    fn try_merge(&mut self, next: &Self) -> bool {
        match (&mut self.content, &next.content) {
            (
                SpanContent::Messages { conversation, first_seq, count },
                SpanContent::Messages { conversation: other, first_seq: next_seq, count: more },
            ) if conversation == other && *first_seq + *count == *next_seq => {
                *count += more;
                true
            }
            _ => false,
        }
    }
}

impl SpanRef<'_> {
    /// Clones the span's IDs.
    pub(crate) fn cloned(self) -> Span {
        Span { first: self.first, content: self.content.map(Clone::clone, Clone::clone) }
    }
}

/// Appends spans to a run, merging adjacent ones.
pub(crate) fn extend(run: &mut Vec<Span>, spans: impl IntoIterator<Item = Span>) {
    for span in spans {
        if !run.last_mut().is_some_and(|last| last.try_merge(&span)) {
            run.push(span);
        }
    }
}

/// Cuts a run into the parts that are stored as one segment each.
pub(crate) fn chunks<C, U>(mut run: &[Span<C, U>]) -> impl Iterator<Item = &[Span<C, U>]> {
    std::iter::from_fn(move || {
        let mut size = 0;
        let full = run.iter().position(|span| {
            size += if let SpanContent::StreamSpan(runs) = &span.content { runs.len() } else { 1 };
            size >= QUEUE_SEGMENT_SPANS
        });
        let (chunk, rest) = run.split_at(full.map_or(run.len(), |last| last + 1));
        run = rest;
        (!chunk.is_empty()).then_some(chunk)
    })
}

/// A queue segment as it is stored; its key has the first sequence.
#[derive(Serialize, Deserialize)]
pub(crate) struct Segment<C = ConversationId, U = UserId> {
    /// The conversations that its spans refer to by index.
    conversations: Vec<C>,
    spans: Vec<SpanContent<u32, U>>,
}

impl<'a> Segment<&'a ConversationId, &'a UserId> {
    /// The segment of one of the [`chunks`].
    pub(crate) fn of(run: &[SpanRef<'a>]) -> Self {
        let mut conversations: IndexSet<&'a ConversationId, ahash::RandomState> =
            IndexSet::default();
        let mut index = |id: &'a ConversationId| {
            let (index, _) = conversations.insert_full(id);
            u32::try_from(index).expect("a segment has few spans")
        };
        let spans =
            run.iter().map(|span| span.content.clone().map(&mut index, |user| user)).collect();
        Self { conversations: conversations.into_iter().collect(), spans }
    }
}

/// Decodes the segment that starts at `first`.
///
/// # Errors
/// [`Fault::Corrupt`] for spans that no queue can have.
pub(crate) fn decode(first: u64, bytes: &[u8]) -> Result<Vec<Span>, Fault> {
    let Segment { conversations, spans }: Segment =
        codec::decode("a queue segment", bytes, MAX_VALUE_BYTES)?;
    let known = |index: u32| {
        let known = conversations.get(index as usize).cloned();
        known.ok_or_else(|| corrupt_segment("names no conversation"))
    };
    let mut next = first;
    let mut run = Vec::with_capacity(spans.len());
    for content in spans {
        if let SpanContent::Messages { first_seq, count, .. } = &content
            && (*count == 0 || first_seq.checked_add(*count).is_none())
        {
            return Err(corrupt_segment("has an impossible count"));
        }
        if let SpanContent::StreamSpan(runs) = &content
            && (runs.is_empty()
                || runs
                    .iter()
                    .any(|run| run.count == 0 || run.first.checked_add(run.count).is_none()))
        {
            return Err(corrupt_segment("has an impossible stretch"));
        }
        let span = Span { first: next, content: content.try_map(known, Ok)? };
        next = next.checked_add(span.count()).ok_or_else(|| corrupt_segment("has no end"))?;
        run.push(span);
    }
    if run.is_empty() { Err(corrupt_segment("is empty")) } else { Ok(run) }
}

fn corrupt_segment(what: &str) -> Fault {
    Fault::corrupt(format!("a queue segment {what}"))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::members::MemberChange;
    use crate::users::UserChange;

    fn encode(run: &[Span]) -> Vec<u8> {
        codec::encode(&Segment::of(&run.iter().map(Span::by_ref).collect::<Vec<_>>()))
    }

    fn messages(first: u64, conversation: &str, first_seq: u64, count: u64) -> Span {
        let conversation = conversation.parse().unwrap();
        Span { first, content: SpanContent::Messages { conversation, first_seq, count } }
    }

    fn joined(first: u64, user: &str) -> Span {
        let (conversation, user) = ("g-0-1".parse().unwrap(), user.parse().unwrap());
        let change = MemberChange::Joined;
        Span { first, content: SpanContent::Member { conversation, user, change } }
    }

    #[test]
    fn a_busy_groups_day_is_a_few_dozen_bytes_in_a_queue() {
        let mut run = vec![joined(1, "alice")];
        for i in 0..1_300 {
            extend(&mut run, [messages(2 + i, "g-0-1", 1 + i, 1)]);
        }
        assert_eq!(run, [joined(1, "alice"), messages(2, "g-0-1", 1, 1_300)]);
        assert!(encode(&run).len() < 40);
    }

    #[test]
    fn a_gap_in_a_conversation_starts_a_new_span() {
        let mut run = vec![messages(1, "g-0-1", 1, 3)];
        extend(&mut run, [messages(4, "g-0-1", 9, 1), messages(5, "g-0-2", 10, 1)]);
        assert_eq!(run.len(), 3);
    }

    #[test]
    fn segments_keep_their_bytes() {
        let run = [joined(1, "al"), messages(2, "g-0-1", 1, 300), messages(302, "d-x", 9, 1)];
        let hex: String = encode(&run).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "010205672d302d3103642d7803010002616c00000001fb2c0100010901");
        assert_eq!(decode(1, &encode(&run)).unwrap(), run);
    }

    #[test]
    fn changes_and_read_positions_keep_their_bytes() {
        let (conversation, user): (ConversationId, UserId) =
            ("g-0-1".parse().unwrap(), "al".parse().unwrap());
        let run = [
            Span {
                first: 1,
                content: SpanContent::Revision { conversation: conversation.clone(), seq: 300 },
            },
            Span { first: 2, content: SpanContent::Read { conversation, user, seq: 9 } },
        ];
        let hex: String = encode(&run).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "010105672d302d31020200fb2c01030002616c09");
        assert_eq!(decode(1, &encode(&run)).unwrap(), run);
    }

    #[test]
    fn the_feed_events_of_version_10_keep_their_bytes() {
        let (conversation, user) = ("g-0-1".parse().unwrap(), "al".parse().unwrap());
        let run = [
            Span { first: 1, content: SpanContent::Finished { conversation, seq: 300 } },
            Span { first: 2, content: SpanContent::Report { id: 7 } },
            Span { first: 3, content: SpanContent::User { user, change: UserChange::Profile } },
        ];
        let hex: String = encode(&run).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "010105672d302d31030900fb2c010a070502616c02");
        assert_eq!(decode(1, &encode(&run)).unwrap(), run);
    }

    #[test]
    fn long_runs_become_several_segments_that_follow_each_other() {
        let run: Vec<Span> = (0..QUEUE_SEGMENT_SPANS as u64 * 2 + 5)
            .map(|i| messages(1 + 2 * i, if i % 2 == 0 { "g-0-1" } else { "g-0-2" }, 1 + 2 * i, 2))
            .collect();
        let mut decoded = Vec::new();
        for spans in chunks(&run) {
            let first = decoded.last().map_or(1, |span: &Span| span.last() + 1);
            decoded.extend(decode(first, &encode(spans)).unwrap());
        }
        assert_eq!(decoded, run);
    }

    #[test]
    fn clipping_keeps_queue_and_message_sequences_together() {
        let span = messages(10, "g-0-1", 100, 5);
        assert_eq!(span.clip(12, 13), Some(messages(12, "g-0-1", 102, 2)));
        assert_eq!(span.clip(1, u64::MAX), Some(span.clone()));
        assert_eq!(span.clip(15, 20), None);
    }

    #[test]
    fn impossible_segments_are_corrupt() {
        let conversations: Vec<ConversationId> = vec!["g-0-1".parse().unwrap()];
        let bad = [
            SpanContent::<u32, UserId>::Messages { conversation: 0, first_seq: 1, count: 0 },
            SpanContent::Messages { conversation: 0, first_seq: u64::MAX, count: 2 },
            SpanContent::Messages { conversation: 1, first_seq: 1, count: 1 },
        ];
        for span in bad {
            let segment = Segment { conversations: conversations.clone(), spans: vec![span] };
            assert!(matches!(decode(1, &codec::encode(&segment)), Err(Fault::Corrupt(_))));
        }
        let full = SpanContent::<u32, UserId>::Messages {
            conversation: 0,
            first_seq: 1,
            count: u64::MAX - 1,
        };
        let segment = Segment { conversations, spans: vec![full] };
        assert!(matches!(decode(9, &codec::encode(&segment)), Err(Fault::Corrupt(_))));
    }
}

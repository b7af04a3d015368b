//! The documents that may match a search, newest first.
//!
//! Each segment is sorted by time and yields the documents that the query's plan admits. The segments are merged lazily:
//! one is not opened before the search has come to the time of its newest document.

use std::collections::hash_map::Entry;
use std::collections::{BinaryHeap, HashMap};
use std::ops::{Range, RangeInclusive};

use roost_storage::model::{ConversationId, UserId};

use crate::plan::{Documents, Plan, Union};
use crate::segment::Part;
use crate::{Error, FindError, Position};

/// Looking up this many conversations in a segment costs as much as finding out one document's.
const LOOKUPS_PER_DOCUMENT: u64 = 8;

/// The conditions that every candidate meets.
pub(crate) struct Conditions<'a> {
    pub(crate) plan: Plan<'a>,
    pub(crate) sender: Option<&'a UserId>,
    /// The only conversations in which the reader may see anything, if they are known. This only saves time.
    pub(crate) conversations: Option<&'a [ConversationId]>,
    pub(crate) times: RangeInclusive<u64>,
}

/// Gives the first sequence that the reader may see in a conversation, if any.
pub(crate) type Scope<'a> = dyn FnMut(&ConversationId) -> Result<Option<u64>, FindError> + 'a;

/// A document's message, and the fingerprint of the text that was indexed.
type Candidate = (Position, u32);

pub(crate) struct Candidates<'a> {
    conditions: Conditions<'a>,
    sources: Vec<Source<'a>>,
    /// For each source that has more: the time of its next candidate, or an upper bound of that.
    next: BinaryHeap<(u64, usize)>,
    /// The remaining candidates of one millisecond, the last one first.
    tied: Vec<Candidate>,
}

impl<'a> Candidates<'a> {
    pub(crate) fn new(parts: &'a [Part], conditions: Conditions<'a>) -> Self {
        let (mut sources, mut next) = (Vec::new(), BinaryHeap::new());
        for part in parts {
            let documents = part.segment.sent_in(&conditions.times);
            if !documents.is_empty() {
                next.push((part.segment.at_ms(documents.start), sources.len()));
                let (matching, current, conversations) = Default::default();
                sources.push(Source { part, documents, matching, current, conversations });
            }
        }
        Self { conditions, sources, next, tied: Vec::new() }
    }

    /// The next candidate in the reader's scope.
    pub(crate) fn next(&mut self, scope: &mut Scope<'_>) -> Result<Option<Candidate>, FindError> {
        if self.tied.is_empty() {
            // Documents of the same millisecond are in no order, so all are gathered.
            while let Some((at_ms, index)) = self.next.peek().copied()
                && self.tied.first().is_none_or(|(first, _)| first.at_ms == at_ms)
            {
                self.next.pop();
                let source = &mut self.sources[index];
                self.tied.extend(source.current.take());
                source.current = source.advance(&self.conditions, scope)?;
                self.next.extend(source.current.as_ref().map(|(next, _)| (next.at_ms, index)));
            }
            self.tied.sort_unstable();
            self.tied.dedup_by(|one, other| one.0 == other.0);
        }
        Ok(self.tied.pop())
    }
}

/// The candidates of one segment.
struct Source<'a> {
    part: &'a Part,
    /// The documents not yet examined.
    documents: Range<u32>,
    /// `None` until the first candidate is asked for.
    matching: Option<Documents>,
    current: Option<Candidate>,
    /// By the segment's numbers: each conversation, and the first sequence that the reader may see in it.
    conversations: HashMap<u64, Option<(ConversationId, u64)>>,
}

impl Source<'_> {
    fn advance(
        &mut self,
        conditions: &Conditions<'_>,
        scope: &mut Scope<'_>,
    ) -> Result<Option<Candidate>, FindError> {
        if self.matching.is_none() {
            self.matching = matching(self.part, conditions)?;
        }
        let segment = &self.part.segment;
        while let Some(document) = self.next_matching() {
            if self.part.deleted.contains(document) {
                continue;
            }
            let number = segment.conversation_number(document);
            let visible = match self.conversations.entry(number) {
                Entry::Occupied(cached) => cached.into_mut(),
                Entry::Vacant(unknown) => {
                    let id = segment.conversation(number)?;
                    unknown.insert(scope(&id)?.map(|first| (id, first)))
                }
            };
            let seq = segment.seq(document);
            if let Some((conversation, first)) = visible
                && seq >= *first
            {
                let (at_ms, conversation) = (segment.at_ms(document), conversation.clone());
                return Ok(Some((
                    Position { at_ms, conversation, seq },
                    segment.fingerprint(document),
                )));
            }
        }
        Ok(None)
    }

    fn next_matching(&mut self) -> Option<u32> {
        let matching = self.matching.as_mut()?;
        loop {
            let document = self.documents.next()?;
            match matching.bound(document) {
                bound if bound == document => return Some(document),
                bound => self.documents.start = bound,
            }
        }
    }
}

/// The documents of a segment that fulfil the conditions; `None` if it can have none.
fn matching(part: &Part, conditions: &Conditions<'_>) -> Result<Option<Documents>, Error> {
    let segment = &part.segment;
    let with_any = |field, terms: &mut dyn Iterator<Item = &str>| {
        let mut union = Union::new(field);
        for term in terms {
            union.add_term(term)?;
        }
        union.finish()
    };
    let in_any = |ids: &[ConversationId]| {
        with_any(&segment.conversations, &mut ids.iter().map(ConversationId::as_str))
    };
    // Single lookups come first, since a prefix may need many.
    let mut all = Vec::new();
    if let Some(sender) = conditions.sender {
        all.push(with_any(&segment.senders, &mut [sender.as_str()].into_iter())?);
    }
    if let Some(only @ ([] | [_])) = conditions.conversations {
        all.push(in_any(only)?);
    }
    if all.iter().all(Option::is_some) {
        all.push(conditions.plan.open(&segment.text)?);
    }
    let fewest = all.iter().map(|it| it.as_ref().map_or(0, |it| it.count)).min().unwrap_or(0);
    if let Some(several @ [_, _, ..]) = conditions.conversations
        && several.len() as u64 <= u64::from(fewest) * LOOKUPS_PER_DOCUMENT
    {
        all.push(in_any(several)?);
    }
    Ok(all.into_iter().collect::<Option<_>>().map(Documents::all))
}

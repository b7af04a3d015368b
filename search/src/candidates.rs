//! The documents that may match a search, newest first.
//!
//! Each segment is sorted by time and yields the documents that have all required terms. The segments are merged lazily:
//! one is not opened before the search has come to the time of its newest document.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, BinaryHeap, HashMap};
use std::ops::{Range, RangeInclusive};

use roost_storage::model::{ConversationId, UserId};
use tantivy::InvertedIndexReader;
use tantivy::postings::{SegmentPostings, TermInfo};
use tantivy::schema::IndexRecordOption;

use crate::bits::Bits;
use crate::limits::MAX_PREFIX_WORDS;
use crate::segment::{self, Part};
use crate::{Error, FindError, Position};

/// Looking up this many conversations in a segment costs as much as finding out one document's.
const LOOKUPS_PER_DOCUMENT: u64 = 8;

/// What every candidate fulfils.
pub(crate) struct Conditions<'a> {
    /// Terms, each with whether it is a prefix.
    pub(crate) terms: BTreeSet<(&'a str, bool)>,
    pub(crate) sender: Option<&'a UserId>,
    /// The only conversations in which the reader may see anything, if they are known. This only saves time.
    pub(crate) conversations: Option<&'a [ConversationId]>,
    pub(crate) times: RangeInclusive<u64>,
}

/// Gives the first sequence that the reader may see in a conversation, if any.
pub(crate) type Scope<'a> = dyn FnMut(&ConversationId) -> Result<Option<u64>, FindError> + 'a;

pub(crate) struct Candidates<'a> {
    conditions: Conditions<'a>,
    sources: Vec<Source<'a>>,
    /// For each source that has more: the time of its next candidate, or an upper bound of that.
    next: BinaryHeap<(u64, usize)>,
    /// The remaining candidates of one millisecond, the last one first.
    tied: Vec<Position>,
}

impl<'a> Candidates<'a> {
    pub(crate) fn new(parts: &'a [Part], conditions: Conditions<'a>) -> Self {
        let (mut sources, mut next) = (Vec::new(), BinaryHeap::new());
        for part in parts {
            let documents = part.segment.sent_in(&conditions.times);
            if !documents.is_empty() {
                next.push((part.segment.at_ms(documents.start), sources.len()));
                let (clauses, current, conversations) = Default::default();
                sources.push(Source { part, documents, clauses, current, conversations });
            }
        }
        Self { conditions, sources, next, tied: Vec::new() }
    }

    /// The next candidate in the reader's scope.
    pub(crate) fn next(&mut self, scope: &mut Scope<'_>) -> Result<Option<Position>, FindError> {
        if self.tied.is_empty() {
            // Documents of the same millisecond are in no order, so all are gathered.
            while let Some((at_ms, place)) = self.next.peek().copied()
                && self.tied.first().is_none_or(|first| first.at_ms == at_ms)
            {
                self.next.pop();
                let source = &mut self.sources[place];
                self.tied.extend(source.current.take());
                source.current = source.advance(&self.conditions, scope)?;
                self.next.extend(source.current.as_ref().map(|next| (next.at_ms, place)));
            }
            self.tied.sort_unstable();
            self.tied.dedup();
        }
        Ok(self.tied.pop())
    }
}

/// The candidates of one segment.
struct Source<'a> {
    part: &'a Part,
    /// The documents that are still to be looked at.
    documents: Range<u32>,
    /// The rarest first; empty until the first candidate is asked for.
    clauses: Vec<Clause>,
    current: Option<Position>,
    /// By the segment's numbers: each conversation, and the first sequence that the reader may see in it.
    conversations: HashMap<u64, Option<(ConversationId, u64)>>,
}

impl Source<'_> {
    fn advance(
        &mut self,
        conditions: &Conditions<'_>,
        scope: &mut Scope<'_>,
    ) -> Result<Option<Position>, FindError> {
        if self.clauses.is_empty() {
            self.clauses = clauses(self.part, conditions)?;
        }
        let segment = &self.part.segment;
        while let Some(document) = self.next_with_all_clauses() {
            if self.part.deleted.contains(document) {
                continue;
            }
            let number = segment.conversation_number(document);
            let visible = match self.conversations.entry(number) {
                Entry::Occupied(known) => known.into_mut(),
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
                return Ok(Some(Position { at_ms, conversation, seq }));
            }
        }
        Ok(None)
    }

    fn next_with_all_clauses(&mut self) -> Option<u32> {
        let (rarest, others) = self.clauses.split_first_mut()?;
        let Range { start, end } = &mut self.documents;
        'documents: loop {
            let document = rarest.seek(*start).filter(|document| document < end)?;
            for clause in others.iter_mut() {
                *start = clause.seek(document)?;
                if *start > document {
                    continue 'documents;
                }
            }
            *start = document + 1;
            return Some(document);
        }
    }
}

/// The documents that have one of some terms.
enum Clause {
    One(Box<SegmentPostings>),
    Any(Bits),
}

impl Clause {
    fn read(
        field: &InvertedIndexReader,
        terms: &[TermInfo],
        documents: u32,
    ) -> Result<Self, Error> {
        if let [term] = terms {
            let postings = field.read_postings_from_terminfo(term, IndexRecordOption::Basic)?;
            return Ok(Self::One(Box::new(postings)));
        }
        let mut any = Bits::with_room(documents);
        for term in terms {
            add_documents(&mut any, field, term)?;
        }
        Ok(Self::Any(any))
    }

    /// For a prefix of any number of words, which are not kept in memory.
    fn of_prefix(field: &InvertedIndexReader, prefix: &str, documents: u32) -> Result<Self, Error> {
        let mut any = Bits::with_room(documents);
        with_prefix(field, prefix, |_, term| add_documents(&mut any, field, term).map(|()| true))?;
        Ok(Self::Any(any))
    }

    fn seek(&mut self, from: u32) -> Option<u32> {
        match self {
            Self::One(postings) => segment::seek(postings, from),
            Self::Any(documents) => documents.first_from(from),
        }
    }
}

fn add_documents(to: &mut Bits, field: &InvertedIndexReader, term: &TermInfo) -> Result<(), Error> {
    let mut blocks = field.read_block_postings_from_terminfo(term, IndexRecordOption::Basic)?;
    while !blocks.docs().is_empty() {
        blocks.docs().iter().for_each(|document| to.insert(*document));
        blocks.advance();
    }
    Ok(())
}

/// A segment's clauses, the rarest first; none if no document can fulfil them.
fn clauses(part: &Part, conditions: &Conditions<'_>) -> Result<Vec<Clause>, Error> {
    let segment = &part.segment;
    let mut wanted: Vec<(&InvertedIndexReader, Vec<TermInfo>)> = Vec::new();
    let mut common = Vec::new();
    for (term, is_prefix) in &conditions.terms {
        let mut found = Vec::new();
        if *is_prefix {
            with_prefix(&segment.text, term, |_, term| {
                found.push(term.clone());
                Ok(found.len() <= MAX_PREFIX_WORDS)
            })?;
        } else {
            found.extend(segment.text.terms().get(term)?);
        }
        match found.len() {
            0 => return Ok(Vec::new()),
            1..=MAX_PREFIX_WORDS => wanted.push((&segment.text, found)),
            _ => common.push(*term),
        }
    }
    if let Some(sender) = conditions.sender {
        wanted.push((
            &segment.senders,
            Vec::from_iter(segment.senders.terms().get(sender.as_str())?),
        ));
    }
    let count = |terms: &[TermInfo]| terms.iter().map(|term| u64::from(term.doc_freq)).sum::<u64>();
    let fewest =
        wanted.iter().map(|(_, terms)| count(terms)).min().unwrap_or(segment.documents.into());
    if let Some(all) = conditions.conversations
        && all.len() as u64 <= fewest * LOOKUPS_PER_DOCUMENT
    {
        let mut found = Vec::new();
        for conversation in all {
            found.extend(segment.conversations.terms().get(conversation.as_str())?);
        }
        wanted.push((&segment.conversations, found));
    }
    if wanted.iter().any(|(_, terms)| terms.is_empty()) {
        return Ok(Vec::new());
    }
    wanted.sort_by_cached_key(|(_, terms)| count(terms));
    let rare = wanted.iter().map(|(field, terms)| Clause::read(field, terms, segment.documents));
    let common = common.iter().map(|it| Clause::of_prefix(&segment.text, it, segment.documents));
    rare.chain(common).collect()
}

/// Whether more than [`MAX_PREFIX_WORDS`] indexed words have this prefix, whoever may read them.
pub(crate) fn is_common(parts: &[Part], prefix: &str) -> Result<bool, Error> {
    let mut words = BTreeSet::new();
    for part in parts {
        with_prefix(&part.segment.text, prefix, |word, _| {
            if !words.contains(word) {
                words.insert(word.to_vec());
            }
            Ok(words.len() <= MAX_PREFIX_WORDS)
        })?;
    }
    Ok(words.len() > MAX_PREFIX_WORDS)
}

/// Calls `each` with the terms that begin with `prefix`, until it returns false.
fn with_prefix(
    field: &InvertedIndexReader,
    prefix: &str,
    mut each: impl FnMut(&[u8], &TermInfo) -> Result<bool, Error>,
) -> Result<(), Error> {
    let mut terms = field.terms().range().ge(prefix).into_stream()?;
    while terms.advance()
        && terms.key().starts_with(prefix.as_bytes())
        && each(terms.key(), terms.value())?
    {}
    Ok(())
}

//! Query plans: the terms that a candidate document needs, and their evaluation on a segment's posting lists.
//!
//! Whether a document is a candidate never depends on the segment's other documents.

use tantivy::InvertedIndexReader;
use tantivy::postings::{SegmentPostings, TermInfo};
use tantivy::schema::IndexRecordOption;

use crate::bits::BitVector;
use crate::forms::Forms;
use crate::limits::INDEXED_WORD_BYTES;
use crate::terms::{indexed, seam};
use crate::{Error, segment};

/// Up to this many posting lists are read lazily. Further ones are read in full, into one bit set.
const MAX_OPEN_LISTS: usize = 4;
/// A term of this length may be the beginning of a longer word, since a character has up to four bytes.
const MIN_TRUNCATED_BYTES: usize = INDEXED_WORD_BYTES - 3;

pub(crate) enum Plan<'a> {
    Term(String),
    Prefix(String),
    Forms(&'a Forms),
    /// Terms that together cover the text from the first of these offsets to the last, each spanning two of them. Each
    /// offset says whether a single letter needs a [`seam`] there.
    Pieces(&'a str, Vec<(usize, bool)>),
    All(Vec<Self>),
    Any(Vec<Self>),
}

impl Plan<'_> {
    /// Its documents; `None` if the dictionary shows that it has none.
    pub(crate) fn open(&self, field: &InvertedIndexReader) -> Result<Option<Documents>, Error> {
        let mut union = Union::new(field);
        match self {
            Self::Term(term) => union.add_term(indexed(term))?,
            Self::Prefix(prefix) => union.add_from(indexed(prefix), "", |_| true)?,
            Self::Forms(forms) => {
                let is_form =
                    |term: &str| term.len() >= MIN_TRUNCATED_BYTES || forms.contains(term);
                for head in &forms.heads {
                    if is_form(head) {
                        union.add_term(indexed(head))?;
                    }
                    // This passes over codes, of which there can be millions.
                    union.add_from(head, "a", |it| std::str::from_utf8(it).is_ok_and(is_form))?;
                }
            }
            Self::Pieces(text, cuts) => return pieces(field, text, cuts),
            Self::All(all) => {
                let all = all.iter().map(|it| it.open(field)).collect::<Result<Option<_>, _>>()?;
                return Ok(all.map(Documents::all));
            }
            Self::Any(any) => {
                let any = any.iter().filter_map(|it| it.open(field).transpose());
                return Ok(Documents::any(any.collect::<Result<_, _>>()?));
            }
        }
        union.finish()
    }
}

fn pieces(
    field: &InvertedIndexReader,
    text: &str,
    cuts: &[(usize, bool)],
) -> Result<Option<Documents>, Error> {
    let (mut found, mut leads_to_end) = (Vec::new(), vec![false; cuts.len()]);
    leads_to_end[cuts.len() - 1] = true;
    for to in (1..cuts.len()).rev() {
        for from in 0..if leads_to_end[to] { to } else { 0 } {
            if let Some(documents) = piece(field, text, [cuts[from], cuts[to]])? {
                leads_to_end[from] = true;
                found.push((from, to, documents));
            }
        }
    }
    found.reverse();
    Ok(match found.len() {
        _ if !leads_to_end[0] => None,
        1 => found.pop().map(|(_, _, whole)| whole),
        _ => {
            // A row of pieces has no more documents than its rarest one.
            let mut counts = vec![0_u32; cuts.len()];
            counts[0] = u32::MAX;
            for (from, to, piece) in &found {
                counts[*to] = counts[*to].saturating_add(counts[*from].min(piece.count));
            }
            Some(Documents::new(counts[cuts.len() - 1], Source::Pieces(found, counts)))
        }
    })
}

fn piece(
    field: &InvertedIndexReader,
    text: &str,
    ends: [(usize, bool); 2],
) -> Result<Option<Documents>, Error> {
    let piece = &text[ends[0].0..ends[1].0];
    let tied = ends.iter().filter(|(_, needs_seam)| *needs_seam && piece.chars().nth(1).is_none());
    let seams = tied.filter_map(|(at, _)| seam(text, *at)).map(String::from_iter);
    Plan::All(seams.chain([piece.to_owned()]).map(Plan::Term).collect()).open(field)
}

/// Gathers the documents that have one of any number of terms.
pub(crate) struct Union<'a> {
    field: &'a InvertedIndexReader,
    /// The most frequent terms, the rarest last.
    open: Vec<TermInfo>,
    /// The documents of the others, and at most how many they are.
    read: (BitVector, u32),
}

impl<'a> Union<'a> {
    pub(crate) fn new(field: &'a InvertedIndexReader) -> Self {
        Self { field, open: Vec::new(), read: Default::default() }
    }

    pub(crate) fn add_term(&mut self, term: &str) -> Result<(), Error> {
        self.field.terms().get(term)?.map_or(Ok(()), |found| self.add(found))
    }

    /// Adds those terms with a prefix whose rest is at least `min`, and which are wanted.
    fn add_from(
        &mut self,
        prefix: &str,
        min: &str,
        is_wanted: impl Fn(&[u8]) -> bool,
    ) -> Result<(), Error> {
        let mut terms = self.field.terms().range().ge([prefix, min].concat()).into_stream()?;
        while terms.advance() && terms.key().starts_with(prefix.as_bytes()) {
            if is_wanted(terms.key()) {
                self.add(terms.value().clone())?;
            }
        }
        Ok(())
    }

    fn add(&mut self, term: TermInfo) -> Result<(), Error> {
        self.open.insert(self.open.partition_point(|it| it.doc_freq >= term.doc_freq), term);
        if self.open.len() > MAX_OPEN_LISTS
            && let Some(rarest) = self.open.pop()
        {
            let (documents, count) = &mut self.read;
            *count = count.saturating_add(rarest.doc_freq);
            let mut blocks =
                self.field.read_block_postings_from_terminfo(&rarest, IndexRecordOption::Basic)?;
            while !blocks.docs().is_empty() {
                blocks.docs().iter().for_each(|document| documents.insert(*document));
                blocks.advance();
            }
        }
        Ok(())
    }

    pub(crate) fn finish(self) -> Result<Option<Documents>, Error> {
        let (read, count) = self.read;
        let mut any = Vec::from_iter((count > 0).then(|| Documents::new(count, Source::Set(read))));
        for term in &self.open {
            let list = self.field.read_postings_from_terminfo(term, IndexRecordOption::Basic)?;
            any.push(Documents::new(term.doc_freq, Source::List(Box::new(list))));
        }
        Ok(Documents::any(any))
    }
}

/// An ascending cursor over a set of a segment's documents.
pub(crate) struct Documents {
    /// An upper bound of their count.
    pub(crate) count: u32,
    /// The last result of [`Documents::bound`].
    bound: u32,
    source: Source,
}

enum Source {
    List(Box<SegmentPostings>),
    Set(BitVector),
    /// The rarest first.
    All(Vec<Documents>),
    Any(Vec<Documents>),
    /// Each piece with its two cuts, ordered by end, and scratch space for a number at each cut.
    Pieces(Vec<(usize, usize, Documents)>, Vec<u32>),
}

impl Documents {
    fn new(count: u32, source: Source) -> Self {
        Self { count, bound: 0, source }
    }

    pub(crate) fn all(mut all: Vec<Self>) -> Self {
        all.sort_by_key(|it| it.count);
        match all.len() {
            1 => all.remove(0),
            _ => Self::new(all.first().map_or(u32::MAX, |it| it.count), Source::All(all)),
        }
    }

    fn any(mut any: Vec<Self>) -> Option<Self> {
        let count = any.iter().map(|it| it.count).fold(0, u32::saturating_add);
        if any.len() > 1 { Some(Self::new(count, Source::Any(any))) } else { any.pop() }
    }

    /// Returns `from` if the set contains it, and otherwise a lower bound on the next document. `from` must never
    /// decrease.
    pub(crate) fn bound(&mut self, from: u32) -> u32 {
        if self.bound <= from {
            let bound = match &mut self.source {
                Source::List(list) => segment::seek(list, from),
                Source::Set(set) => set.first_from(from),
                Source::All(all) => {
                    all.iter_mut().map(|it| it.bound(from)).find(|it| *it > from).or(Some(from))
                }
                Source::Any(any) => any.iter_mut().map(|it| it.bound(from)).min(),
                Source::Pieces(pieces, bounds) => {
                    bounds.fill(u32::MAX);
                    bounds[0] = from;
                    for (start, end, piece) in pieces {
                        if bounds[*start] < bounds[*end] {
                            bounds[*end] = bounds[*end].min(bounds[*start].max(piece.bound(from)));
                        }
                    }
                    bounds.last().copied()
                }
            };
            self.bound = bound.unwrap_or(u32::MAX);
        }
        self.bound
    }
}

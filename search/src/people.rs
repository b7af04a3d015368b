//! Finds people by the words of their names and IDs, with the same folding as messages.
//!
//! A page holds the folded words of many people in one string, each word after a space. So the beginning of a word is a plain
//! substring, and so is any part of a Chinese or Japanese name, in which each character is a word.

use memchr::memmem::Finder;

use crate::spellings::{with_digraphs, without_digraphs};
use crate::tokens::{Tokens, is_ignored};

/// Precedes each further spelling of a person, and ends the last. No word has it, so no match crosses it.
const SEPARATOR: char = '\t';
/// Shorter words are too easily one letter apart.
const MIN_SIMILAR_CHARS: usize = 3;
/// From this length on, a similar word may have two errors.
const TWO_ERRORS_CHARS: usize = 8;

/// Whether a name shows anything.
pub fn is_visible_name(name: &str) -> bool {
    name.chars().any(|it| !it.is_whitespace() && !it.is_control() && !is_ignored(it))
}

/// A text's folded words, each after a space.
fn words(text: &str) -> String {
    let tokens = Tokens::of(text);
    (0..tokens.all.len()).flat_map(|index| [" ", tokens.text(index)]).collect()
}

/// The searchable text of some people, in the order in which equally good matches are shown.
#[derive(Debug, Default)]
pub struct NamePage {
    /// For each person: the words of the name, of its other spellings, and of the ID.
    text: String,
    ids: String,
    /// Where each person ends in `text` and in `ids`.
    ends: Vec<(u32, u32)>,
}

impl NamePage {
    /// Indexes people by ID and name.
    pub fn of<'a>(people: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        Self::build(people, true)
    }

    /// Like [`Self::of`], for things whose IDs have no words worth finding.
    pub fn of_names<'a>(named: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        Self::build(named, false)
    }

    fn build<'a>(people: impl IntoIterator<Item = (&'a str, &'a str)>, has_id_words: bool) -> Self {
        let mut texts = Vec::new();
        for (id, name) in people {
            let plain = words(name);
            // `O'Brien` as `obrien`, `Müller` as `mueller`, and `Mueller` as `muller`.
            let joined = name.replace(|it: char| "-‐.'’ʼ".contains(it), "");
            let others = [
                (joined != name).then(|| words(&joined)),
                (!name.is_ascii()).then(|| words(&with_digraphs(name))),
                without_digraphs(&plain),
                has_id_words.then(|| words(id)),
            ];
            let spellings = others.iter().flatten().filter(|it| **it != plain).chain([&plain]);
            let mut text = String::new();
            for spelling in spellings.rev() {
                text.push_str(spelling);
                text.push(SEPARATOR);
            }
            texts.push((text, id));
        }
        texts.sort_unstable();
        let mut page = Self::default();
        for (text, id) in texts {
            page.text.push_str(&text);
            page.ids.push_str(id);
            page.ends.push((page.text.len() as u32, page.ids.len() as u32));
        }
        page.text.shrink_to_fit();
        page.ids.shrink_to_fit();
        page.ends.shrink_to_fit();
        page
    }

    /// Its memory, in bytes.
    pub fn bytes(&self) -> usize {
        self.text.len() + self.ids.len() + size_of_val(self.ends.as_slice())
    }

    /// The text and the ID of one person.
    fn person(&self, index: usize) -> (&str, &str) {
        let start = index.checked_sub(1).map_or((0, 0), |before| self.ends[before]);
        let end = self.ends[index];
        (&self.text[start.0 as usize..end.0 as usize], &self.ids[start.1 as usize..end.1 as usize])
    }

    /// Visits the people who match, in the page's order. `visit` returns whether a worse match is still of use.
    pub fn find<'a>(
        &'a self,
        query: &NameQuery,
        mut visit: impl FnMut(NameMatch<&'a str>) -> bool,
    ) {
        let mut index = 0;
        while let Some(found) = self.next_candidate(query, index) {
            let (text, id) = self.person(found);
            index = found + 1;
            let Some(rank) = query.rank(text, id) else { continue };
            if !visit(NameMatch { rank, text, id }) && rank <= 1 {
                // Only the whole ID is a better match.
                let rest = self.ends[found..].windows(2).zip(index..);
                let is_as_long =
                    |ends: &[(u32, u32)]| (ends[1].1 - ends[0].1) as usize == query.typed.len();
                for (_, index) in rest.filter(|(ends, _)| is_as_long(ends)) {
                    let (text, id) = self.person(index);
                    if query.is_whole_id(id) {
                        visit(NameMatch { rank: 0, text, id });
                    }
                }
                return;
            }
        }
    }

    /// The first person from this index on who has the query's longest term.
    fn next_candidate(&self, query: &NameQuery, index: usize) -> Option<usize> {
        self.ends.get(index)?;
        let Some(longest) = query.terms.first().filter(|_| query.max_errors == 0) else {
            return Some(index);
        };
        let from = index.checked_sub(1).map_or(0, |before| self.ends[before].0);
        let at = from + longest.find(&self.text.as_bytes()[from as usize..])? as u32;
        // A common term is mostly in one of the next few.
        self.ends[index..].iter().position(|(end, _)| at < *end).map(|offset| index + offset)
    }
}

/// A person who matches. The best match is the least.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameMatch<T> {
    /// 0 for the whole ID, 1 for the beginning of the name, 2 for other words, and more for similar ones.
    pub rank: u8,
    /// Sorts by name.
    pub text: T,
    pub id: T,
}

/// What somebody has typed to find a person.
#[derive(Debug)]
pub struct NameQuery {
    typed: String,
    /// All of its words.
    folded: String,
    /// The words between two spaces, the longest first. A person must have all.
    terms: Vec<Finder<'static>>,
    max_errors: usize,
}

impl NameQuery {
    /// Takes any text. An empty one matches everybody.
    pub fn new(typed: &str) -> Self {
        let terms = typed.split(|it: char| it.is_whitespace() || it == ',').map(words);
        let terms = terms.filter(|it| !it.is_empty()).map(|it| Finder::new(&it).into_owned());
        let mut terms: Vec<_> = terms.collect();
        terms.sort_by_key(|it| std::cmp::Reverse(it.needle().len()));
        Self { typed: typed.trim().to_owned(), folded: words(typed), terms, max_errors: 0 }
    }

    /// Also matches a word, a name or an ID with a typing error. That compares every person, which is far slower.
    #[must_use]
    pub fn or_similar(mut self) -> Self {
        let length = self.folded.trim_start().chars().count();
        self.max_errors =
            usize::from(length >= MIN_SIMILAR_CHARS) + usize::from(length >= TWO_ERRORS_CHARS);
        self
    }

    fn is_whole_id(&self, id: &str) -> bool {
        id.eq_ignore_ascii_case(&self.typed)
    }

    fn rank(&self, text: &str, id: &str) -> Option<u8> {
        if self.is_whole_id(id) {
            return Some(0);
        }
        if self.terms.is_empty() {
            return self.typed.is_empty().then_some(1);
        }
        if text.starts_with(&self.folded) {
            return Some(1);
        }
        if self.terms.iter().all(|term| term.find(text.as_bytes()).is_some()) {
            return Some(2);
        }
        if self.max_errors == 0 {
            return None;
        }
        let typed = self.folded.trim_start();
        let whole = text.split(SEPARATOR).map(str::trim_start);
        let parts = whole.chain(text.split_whitespace());
        let near = parts.filter(|it| it.len().abs_diff(typed.len()) <= self.max_errors);
        let errors = near.map(|it| strsim::osa_distance(it, typed)).min()?;
        (errors <= self.max_errors).then_some(2 + errors as u8)
    }
}

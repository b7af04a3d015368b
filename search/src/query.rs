//! Parses a query into required terms, and locates them in a text. There are no syntax errors.

use std::cell::LazyCell;
use std::ops::Range;

use crate::limits::{MAX_RANGES, MAX_TERMS, MIN_PREFIX_CHARS};
use crate::pattern::{Pattern, Phrase, STARS};
use crate::plan::Plan;
use crate::tokens::{Kind, Tokens};

/// The quotes that may open a phrase, with those that close it. Keyboards mix straight and curly ones.
const QUOTES: [(&str, &str); 5] =
    [("\"＂“”„‟", "\"＂“”‟"), ("«", "»"), ("»", "«"), ("「｢", "」｣"), ("『", "』")];
/// A prefix of this many bytes is also matched as a whole term, whose separators may differ.
const MIN_JOINED_PREFIX: usize = 4;

/// Why a query is refused. The messages never quote it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// It has nothing that is indexed.
    #[error("`text` has no letter, digit or emoji")]
    Empty,
    /// See [`MAX_TERMS`].
    #[error("`text` has more than {MAX_TERMS} terms")]
    TooManyTerms,
    /// See [`MIN_PREFIX_CHARS`].
    #[error("a prefix needs at least {MIN_PREFIX_CHARS} characters before `*`: use a longer one")]
    ShortPrefix,
}

/// A parsed query. It has no `Debug`, so that its text stays out of logs.
pub struct Query {
    /// Each term as if it were quoted.
    terms: Vec<Phrase>,
    /// One for each term, and then those of several terms.
    alternatives: Vec<Alternative>,
}

/// One way for a text to match a term, or adjacent terms joined into one word.
struct Alternative {
    terms: Range<usize>,
    is_quoted: bool,
    patterns: Vec<Pattern>,
}

/// Where a query occurs in a message's texts: for each text, ascending byte ranges that do not touch.
pub type Highlights = Vec<Vec<Range<usize>>>;

impl Query {
    /// Parses a query.
    ///
    /// # Errors
    /// It is empty or past a limit.
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        let (mut terms, mut alternatives, mut words) = (Vec::new(), Vec::new(), Vec::new());
        for (text, quoted) in split(text) {
            let exact = Phrase::parse(text, Tokens::exact(text), quoted == Some(true))?;
            if exact.tokens.all.is_empty() {
                continue;
            } else if terms.len() == MAX_TERMS {
                return Err(QueryError::TooManyTerms);
            }
            let (is_quoted, is_prefix) = (quoted.is_some(), exact.is_prefix.contains(&true));
            let patterns = if is_quoted {
                vec![Pattern::Phrase(exact.clone())]
            } else if is_prefix {
                let mut all = vec![Pattern::Phrase(Phrase::parse(text, Tokens::of(text), false)?)];
                if exact.tokens.folded.len() >= MIN_JOINED_PREFIX {
                    all.extend(Pattern::spelled(text));
                }
                all
            } else {
                Pattern::loose(text)
            };
            if !is_quoted && !is_prefix && exact.tokens.all.iter().all(|it| it.kind == Kind::Word) {
                words.push((terms.len(), text));
            }
            alternatives.push(Alternative {
                terms: terms.len()..terms.len() + 1,
                is_quoted,
                patterns,
            });
            terms.push(exact);
        }
        alternatives
            .extend(words.chunk_by(|one, next| one.0 + 1 == next.0).flat_map(joined_alternatives));
        if terms.is_empty() { Err(QueryError::Empty) } else { Ok(Self { terms, alternatives }) }
    }

    /// Where the terms occur in these texts; `None` unless each occurs in one of them.
    pub fn find(&self, texts: &[&str]) -> Option<Highlights> {
        let exact = LazyCell::new(|| Vec::from_iter(texts.iter().copied().map(Tokens::exact)));
        let loose = LazyCell::new(|| Vec::from_iter(texts.iter().copied().map(Tokens::of)));
        let mut is_found = vec![false; self.terms.len()];
        let mut highlights = vec![Vec::new(); texts.len()];
        for Alternative { terms, is_quoted, patterns } in &self.alternatives {
            let is_found = &mut is_found[terms.clone()];
            if !is_found.contains(&false) {
                continue;
            }
            let tokens: &[Tokens] = if *is_quoted { &exact } else { &loose };
            for ((text, tokens), ranges) in texts.iter().zip(tokens).zip(&mut highlights) {
                let before = ranges.len();
                for pattern in patterns {
                    ranges.extend(
                        (0..tokens.all.len()).filter_map(|at| pattern.find_at(text, tokens, at)),
                    );
                }
                if ranges.len() > before {
                    is_found.fill(true);
                    merge(ranges);
                }
            }
        }
        highlights.iter_mut().for_each(|ranges| ranges.truncate(MAX_RANGES));
        (!is_found.contains(&false)).then_some(highlights)
    }

    /// The index lookups that cover every match.
    pub(crate) fn plan(&self) -> Plan<'_> {
        let terms = (0..self.terms.len()).map(|index| {
            let alternatives = self.alternatives.iter().filter(|it| it.terms.contains(&index));
            Plan::Any(alternatives.flat_map(|it| &it.patterns).map(Pattern::plan).collect())
        });
        Plan::All(terms.collect())
    }
}

/// How a text may write adjacent words as one: any two, all of them, or the groups of a number. Each word comes with its
/// index among the terms.
fn joined_alternatives(words: &[(usize, &str)]) -> Vec<Alternative> {
    let has_digit = |(_, word): &(usize, &str)| word.contains(char::is_numeric);
    let numbers = words.chunk_by(|one, next| has_digit(one) && has_digit(next));
    let longer = numbers.filter(|run| run.len() < words.len()).chain([words]);
    let alternatives = longer.filter(|run| run.len() > 2).chain(words.windows(2)).map(|run| {
        let typed = Vec::from_iter(run.iter().map(|(_, word)| *word)).join(" ");
        let patterns = match run.iter().any(has_digit) {
            true => Pattern::loose(&typed),
            false => vec![Pattern::Phrase(Phrase::of(&Tokens::of(&typed).folded))],
        };
        Alternative { terms: run[0].0..run[0].0 + run.len(), is_quoted: false, patterns }
    });
    alternatives.collect()
}

/// Sorts ranges, and merges adjacent or overlapping ones.
fn merge(ranges: &mut Vec<Range<usize>>) {
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|next, previous| {
        let touches = next.start <= previous.end;
        if touches {
            previous.end = previous.end.max(next.end);
        }
        touches
    });
}

/// Splits a query at spaces and around phrases. A phrase comes with whether a star follows its closing quote.
fn split(text: &str) -> Vec<(&str, Option<bool>)> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (at, character) in text.char_indices() {
        if at < start {
            continue;
        }
        let rest = &text[at + character.len_utf8()..];
        let closing = QUOTES.iter().find(|(opening, _)| opening.contains(character));
        let phrase = closing.and_then(|(_, closing)| rest.split_once(|it| closing.contains(it)));
        if let Some((phrase, after)) = phrase {
            parts.extend([(&text[start..at], None), (phrase, Some(after.starts_with(STARS)))]);
            start = text.len() - after.len();
        } else if character.is_whitespace() {
            parts.push((&text[start..at], None));
            start = text.len() - rest.len();
        }
    }
    parts.push((&text[start..], None));
    parts
}

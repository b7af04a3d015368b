//! Patterns by which a query term can match a text. Each finds its occurrences and plans its index lookups.

use std::ops::Range;

use crate::QueryError;
use crate::forms::Forms;
use crate::joined::Joined;
use crate::limits::MIN_PREFIX_CHARS;
use crate::plan::Plan;
use crate::spellings::{self, with_digraphs, without_digraphs};
use crate::terms::{DIGITS, long_numbers, parts};
use crate::tokens::{Kind, Tokens};
use crate::variants::unified;

pub(crate) const STARS: [char; 2] = ['*', '＊'];
/// A longer term must have the text's separators: its lookups grow with the square of its length.
const MAX_JOINED_CHARS: usize = 40;
/// Minimum length at which a term matches as a prefix of an alphanumeric code, such as a commit hash. The code must be
/// [`MIN_CODE_REST`] characters longer: one of similar length is a different code.
const MIN_CODE_START: usize = 6;
const MIN_CODE_REST: usize = 4;

pub(crate) enum Pattern {
    Phrase(Phrase),
    Joined(Joined),
    /// A term with digraphs, where the text has the letters that they stand for.
    Umlauts {
        short: Phrase,
        typed: String,
    },
    Forms(Forms),
    /// A part of a long number.
    Digits(String),
    /// The beginning of a long code.
    CodeStart(String),
}

impl Pattern {
    /// All patterns for a term without quotes or a wildcard.
    pub(crate) fn loose(typed: &str) -> Vec<Self> {
        let tokens = Tokens::of(typed);
        let (folded, mut all) = (&tokens.folded, Self::spelled(typed));
        all.extend(spellings::others(typed, &tokens).iter().flat_map(|it| Self::spelled(it)));
        if tokens.all.iter().any(|token| token.kind != Kind::Word) {
            return all;
        }
        if !tokens.all.iter().any(|token| token.has_digit) {
            all.extend(Forms::of(folded).into_iter().map(Self::Forms));
            let words: Vec<_> = (0..tokens.all.len()).map(|index| tokens.text(index)).collect();
            let short = without_digraphs(&words.join(" ")).map(|it| Phrase::of(&it));
            all.extend(short.map(|short| Self::Umlauts { short, typed: folded.clone() }));
        } else if folded.len() >= MIN_CODE_START && parts(folded).count() > 1 {
            all.push(Self::CodeStart(folded.clone()));
        }
        all
    }

    /// The patterns that match exactly these characters, with any separators.
    pub(crate) fn spelled(typed: &str) -> Vec<Self> {
        let folded = Tokens::of(typed).folded;
        let is_number = folded.len() >= DIGITS
            && folded.bytes().all(|it| it.is_ascii_digit())
            && !typed.contains(['.', ',', ':']);
        match folded.chars().count() {
            0 => Vec::new(),
            1..=MAX_JOINED_CHARS if is_number => {
                vec![Self::Joined(Joined::new(typed)), Self::Digits(folded)]
            }
            1..=MAX_JOINED_CHARS => vec![Self::Joined(Joined::new(typed))],
            _ => vec![Self::Phrase(Phrase::of(typed))],
        }
    }

    pub(crate) fn plan(&self) -> Plan<'_> {
        match self {
            Self::Phrase(phrase) | Self::Umlauts { short: phrase, .. } => {
                phrase.plan(|term| term.chars().filter_map(unified).collect())
            }
            Self::Joined(joined) => joined.plan(),
            Self::Forms(forms) => Plan::Forms(forms),
            Self::Digits(digits) => {
                let groups = (DIGITS..=digits.len()).map(|end| &digits[end - DIGITS..end]);
                Plan::All(groups.map(|group| Plan::Term(group.into())).collect())
            }
            Self::CodeStart(start) => Plan::Prefix(start.clone()),
        }
    }

    /// Where it occurs in a text, if it begins within this token.
    pub(crate) fn find_at(
        &self,
        text: &str,
        tokens: &Tokens,
        index: usize,
    ) -> Option<Range<usize>> {
        let token = &tokens.all[index];
        let part = |at: usize, length: usize| {
            let start = token.folded.start + at;
            tokens.source(text, index..=index, start..start + length)
        };
        match self {
            Self::Phrase(phrase) => phrase.find_at(tokens, index),
            Self::Joined(joined) => joined.find_at(text, tokens, index),
            Self::Umlauts { short, typed } => short
                .find_at(tokens, index)
                .filter(|found| Tokens::of(&with_digraphs(&text[found.clone()])).folded == *typed),
            Self::Forms(forms) => forms.contains(tokens.text(index)).then(|| token.source.clone()),
            Self::Digits(_) | Self::CodeStart(_) if !token.has_digit => None,
            Self::Digits(digits) => {
                let word = tokens.text(index);
                let at =
                    long_numbers(word).find_map(|it| Some(it.start + word[it].find(digits)?))?;
                Some(part(at, digits.len()))
            }
            Self::CodeStart(start) => {
                let rest = tokens.text(index).strip_prefix(start)?;
                (rest.len() >= MIN_CODE_REST).then(|| part(0, start.len()))
            }
        }
    }
}

/// Tokens that must follow each other as they are.
#[derive(Clone)]
pub(crate) struct Phrase {
    pub(crate) tokens: Tokens,
    /// For each token, whether it is only the beginning of a word.
    pub(crate) is_prefix: Vec<bool>,
}

impl Phrase {
    pub(crate) fn of(text: &str) -> Self {
        let tokens = Tokens::of(text);
        Self { is_prefix: vec![false; tokens.all.len()], tokens }
    }

    /// Finds the prefixes among a text's tokens. `is_starred` says that a star follows the text.
    pub(crate) fn parse(text: &str, tokens: Tokens, is_starred: bool) -> Result<Self, QueryError> {
        let mut is_prefix = Vec::with_capacity(tokens.all.len());
        for (index, token) in tokens.all.iter().enumerate() {
            let after =
                text[token.source.end..].split(char::is_whitespace).next().unwrap_or_default();
            let has_star = match after {
                "" => is_starred && token.source.end == text.len(),
                after => after.trim_start_matches(STARS).is_empty(),
            };
            let prefix = has_star && token.kind == Kind::Word;
            if prefix && tokens.text(index).chars().count() < MIN_PREFIX_CHARS {
                return Err(QueryError::ShortPrefix);
            }
            is_prefix.push(prefix);
        }
        Ok(Self { tokens, is_prefix })
    }

    /// `spell` gives a term as the index has it.
    pub(crate) fn plan(&self, spell: fn(&str) -> String) -> Plan<'_> {
        let terms = self.is_prefix.iter().enumerate().filter_map(|(index, is_prefix)| {
            let term = spell(self.tokens.lookup(index)?);
            Some(if *is_prefix { Plan::Prefix(term) } else { Plan::Term(term) })
        });
        Plan::All(terms.collect())
    }

    fn find_at(&self, text: &Tokens, start: usize) -> Option<Range<usize>> {
        let found = text.all.get(start..start + self.tokens.all.len())?;
        let matches = |index: usize| {
            let (expected, actual) = (self.tokens.text(index), text.text(start + index));
            let is_same = if self.is_prefix[index] {
                actual.starts_with(expected)
            } else {
                actual == expected
            };
            is_same && (index == 0 || found[index].continues == self.tokens.all[index].continues)
        };
        let last = found.last().filter(|_| (0..found.len()).all(matches))?;
        Some(found[0].source.start..last.source.end)
    }
}

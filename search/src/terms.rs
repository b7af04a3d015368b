//! The terms under which a text is indexed. Other forms of a word, and words that are written together, are found when
//! a query is answered, so they cost the index nothing.
//!
//! A change here needs a new [`FORMAT_VERSION`](crate::manifest::FORMAT_VERSION).

use std::ops::{Range, RangeInclusive};

use crate::limits::INDEXED_WORD_BYTES;
use crate::tokens::{Kind, Tokens};

/// A longer word, or one with more runs of letters and of digits, is mostly a hash or a key, whose parts would fill the index.
const MAX_CODE_BYTES: usize = 24;
const MAX_CODE_PARTS: usize = 3;
/// A number of this length is found by any [`DIGITS`] or more consecutive digits.
const LONG_NUMBER: RangeInclusive<usize> = 6..=32;
pub(crate) const DIGITS: usize = 4;

/// The terms under which a text is indexed, in order: its words and emoji, the parts of its codes and long numbers, the
/// seams of single letters, and each character and adjacent pair of the scripts without spaces.
pub fn terms(text: &str) -> Vec<String> {
    let (mut tokens, mut ranges) = (Tokens::of(text), Vec::new());
    add_terms(text, &mut tokens, &mut ranges);
    ranges.into_iter().map(|index| tokens.folded[index].to_owned()).collect()
}

/// Adds the range of each term in [`Tokens::folded`], to which it appends the seams.
pub(crate) fn add_terms(text: &str, tokens: &mut Tokens, to: &mut Vec<Range<usize>>) {
    for (index, token) in tokens.all.iter().enumerate() {
        let Range { start, end } = token.folded;
        if token.kind == Kind::Character {
            if token.continues || tokens.is_loose_pair(text, index) {
                to.push(tokens.all[index - 1].folded.start..end);
            }
            to.push(start..end);
            continue;
        }
        if index > 0
            && text.as_bytes().get(tokens.all[index - 1].source.end..token.source.start)
                != Some(b" ")
            && tokens.gap(text, index).chars().nth(1).is_none()
            && has_single_letter(tokens, index)
            && let Some(seam) = seam(&tokens.folded, start)
        {
            let at = tokens.folded.len();
            tokens.folded.extend(seam);
            to.push(at..tokens.folded.len());
        }
        let word = tokens.text(index);
        to.push(start..start + indexed(word).len());
        if token.has_digit {
            if is_code(word) {
                to.extend(parts(word).map(|part| start + part.start..start + part.end));
            }
            let starts = long_numbers(word).flat_map(|number| number.start..=number.end - DIGITS);
            to.extend(starts.map(|at| start + at..start + at + DIGITS));
        }
    }
}

/// The term that says that punctuation ties a single letter to a word here, as in `I'm`; `None` beside a digit. Without
/// it, each message with `to` and `I'm` would be a candidate for `tom`.
pub(crate) fn seam(folded: &str, at: usize) -> Option<[char; 3]> {
    let seam = [folded[..at].chars().next_back()?, '-', folded[at..].chars().next()?];
    (!seam.iter().any(char::is_ascii_digit)).then_some(seam)
}

/// Whether a token and the one before it are words, and a single letter is on one side of where they meet.
pub(crate) fn has_single_letter(tokens: &Tokens, index: usize) -> bool {
    let seconds = [tokens.text(index - 1).chars().nth_back(1), tokens.text(index).chars().nth(1)];
    seconds.iter().any(|second| second.is_none_or(|it| it.is_ascii_digit()))
        && tokens.all[index - 1..=index].iter().all(|token| token.kind == Kind::Word)
}

/// The indexed prefix of a word.
pub(crate) fn indexed(word: &str) -> &str {
    match word.len() {
        ..=INDEXED_WORD_BYTES => word,
        _ => (0..=INDEXED_WORD_BYTES).rev().find_map(|end| word.get(..end)).unwrap_or_default(),
    }
}

/// A word's runs of digits and of other characters.
pub(crate) fn parts(word: &str) -> impl Iterator<Item = Range<usize>> {
    let runs = word.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit());
    runs.scan(0, |end, run| {
        *end += run.len();
        Some(*end - run.len()..*end)
    })
}

/// Whether a word is also found by its [`parts`], like `iphone15`.
pub(crate) fn is_code(word: &str) -> bool {
    word.len() <= MAX_CODE_BYTES && (2..=MAX_CODE_PARTS).contains(&parts(word).count())
}

pub(crate) fn long_numbers(word: &str) -> impl Iterator<Item = Range<usize>> {
    parts(word)
        .filter(|it| LONG_NUMBER.contains(&it.len()) && word.as_bytes()[it.start].is_ascii_digit())
}

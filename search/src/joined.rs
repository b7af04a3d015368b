//! Matching a term whose separators differ from the text's: `wifi` and `Wi-Fi`, `iphone` and `iPhone15`.

use std::ops::Range;

use crate::plan::Plan;
use crate::terms::{has_single_letter, is_code, parts};
use crate::tokens::{Kind, Tokens};

/// A number of this many digits may be grouped in any way, and a shorter one only in thousands: `15` is not `1.5`.
const MIN_FREELY_GROUPED_DIGITS: usize = 6;

/// Whether the text may have a token boundary at an offset in the query term.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Boundary {
    Never,
    /// After a separator that can stand within a word or a number.
    InWord,
    /// After any separator, since the term has one there.
    Any,
    Required,
}

pub(crate) struct Joined {
    tokens: Tokens,
    /// For each byte of the folded term, the boundary before it.
    cuts: Vec<Boundary>,
    chars: usize,
    has_digit: bool,
}

impl Joined {
    pub(crate) fn new(typed: &str) -> Self {
        let tokens = Tokens::of(typed);
        let folded = tokens.folded.as_str();
        let mut cuts = vec![Boundary::Never; folded.len()];
        for (index, token) in tokens.all.iter().enumerate() {
            let (start, word) = (token.folded.start, tokens.text(index));
            if token.kind == Kind::Word {
                for (at, _) in word.char_indices().filter(|(at, _)| may_group(folded, start + at)) {
                    cuts[start + at] = Boundary::InWord;
                }
            }
            // A fraction, a version, an address or a time; not thousands.
            let is_point = || {
                is_in_number(folded, start)
                    && matches!(tokens.gap(typed, index), "." | "," | ":")
                    && word.bytes().take_while(u8::is_ascii_digit).count() != 3
            };
            cuts[start] = match (index.checked_sub(1).map(|it| tokens.all[it].kind), token.kind) {
                (None, _) => Boundary::Never,
                _ if token.continues => Boundary::InWord,
                (Some(Kind::Word), Kind::Word) if may_group(folded, start) && !is_point() => {
                    Boundary::Any
                }
                _ => Boundary::Required,
            };
        }
        let has_digit = tokens.all.iter().any(|token| token.has_digit);
        Self { chars: folded.chars().count(), has_digit, tokens, cuts }
    }

    /// Each stretch of words may be in the index in any pieces that its cuts allow.
    pub(crate) fn plan(&self) -> Plan<'_> {
        let (tokens, mut all) = (&self.tokens, Vec::new());
        for run in tokens.all.chunk_by(|_, next| self.cuts[next.folded.start] == Boundary::Any) {
            let (start, end) = (run[0].folded.start, run[run.len() - 1].folded.end);
            if run[0].kind != Kind::Character {
                let inner = (start + 1..end).filter(|at| self.cuts[*at] != Boundary::Never);
                let cuts = [start].into_iter().chain(inner).chain([end]);
                let cuts = cuts
                    .map(|at| (at, !self.has_digit && self.cuts.get(at) == Some(&Boundary::InWord)))
                    .collect();
                all.push(Plan::Pieces(&tokens.folded, cuts));
            }
        }
        let characters = (0..tokens.all.len()).filter(|it| tokens.all[*it].kind == Kind::Character);
        all.extend(characters.filter_map(|it| tokens.lookup(it)).map(|it| Plan::Term(it.into())));
        Plan::All(all)
    }

    /// Where it occurs in a text, if it begins within the token `first`.
    pub(crate) fn find_at(
        &self,
        text: &str,
        tokens: &Tokens,
        first: usize,
    ) -> Option<Range<usize>> {
        let (token, expected) = (&tokens.all[first], self.tokens.folded.as_bytes());
        let from = |offset| {
            let start = token.folded.start + offset;
            let rest: &[u8] = &tokens.folded.as_bytes()[start..];
            let exists = rest.first() == expected.first() && rest.starts_with(expected);
            exists.then(|| self.original_range(text, tokens, first, start)).flatten()
        };
        match token.has_digit && self.may_divide(tokens.text(first)) {
            true => parts(tokens.text(first)).find_map(|part| from(part.start)),
            false => from(0),
        }
    }

    fn may_divide(&self, word: &str) -> bool {
        self.chars > 1 && is_code(word)
    }

    /// The folded text has the term at `start`. This is its range in the original, if the tokens begin and end where
    /// they may.
    fn original_range(
        &self,
        text: &str,
        tokens: &Tokens,
        first: usize,
        start: usize,
    ) -> Option<Range<usize>> {
        let (end, mut last) = (start + self.cuts.len(), first);
        let mut required = self.cuts.iter().filter(|cut| **cut == Boundary::Required).count();
        while tokens.all[last].folded.end < end {
            last += 1;
            match self.cuts[tokens.all[last].folded.start - start] {
                Boundary::Required => required -= 1,
                Boundary::Any => {}
                Boundary::InWord if self.is_optional_separator(text, tokens, last) => {}
                Boundary::InWord | Boundary::Never => return None,
            }
        }
        let (word, matched_len) = (tokens.text(last), end - tokens.all[last].folded.start);
        let ends = matched_len == word.len()
            || self.may_divide(word) && parts(word).any(|it| it.end == matched_len);
        (ends && required == 0).then(|| tokens.source(text, first..=last, start..end))
    }

    /// Whether the separator before a token is one that people often omit.
    fn is_optional_separator(&self, text: &str, tokens: &Tokens, index: usize) -> bool {
        let (token, gap) = (&tokens.all[index], tokens.gap(text, index));
        if token.kind != Kind::Word || tokens.all[index - 1].kind != Kind::Word {
            // Two characters often meet across a space by chance.
            return token.continues || self.chars > 2 && tokens.is_loose_pair(text, index);
        }
        let has_digit = self.has_digit && (token.has_digit || tokens.all[index - 1].has_digit);
        match gap.chars().take(4).count() {
            _ if gap.contains('\n') => false,
            // `apart` is not `a part`.
            1 if gap.trim().is_empty() => has_digit || !has_single_letter(tokens, index),
            0 | 1 => true,
            2 | 3 => has_digit && gap.chars().all(|it| " ()（）-–/#".contains(it)),
            _ => false,
        }
    }
}

fn is_in_number(folded: &str, at: usize) -> bool {
    at > 0 && folded.as_bytes()[at - 1..=at].iter().all(u8::is_ascii_digit)
}

/// Whether a separator at this offset leaves the meaning as it is.
fn may_group(folded: &str, at: usize) -> bool {
    let before = folded[..at].bytes().rev().take_while(u8::is_ascii_digit).count();
    let after = folded[at..].bytes().take_while(u8::is_ascii_digit).count();
    !is_in_number(folded, at) || after == 3 || before + after >= MIN_FREELY_GROUPED_DIGITS
}

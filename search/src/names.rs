//! Name prefix search, with the same character folding as messages.
//!
//! The store sorts names almost as they are written, since `apply` must not depend on Unicode's tables. So a list goes
//! through them in that order, and jumps from each name that does not match to the next one that could.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use unicode_normalization::UnicodeNormalization as _;

use crate::spellings::with_digraphs;
use crate::tokens::{Tokens, is_ignored, is_letter};
use crate::variants::unified;

/// Within a prefix, these need not be in the name.
const OPTIONAL_SEPARATORS: &str = " -‐–_.,'’ʼ・·";
/// Unicode has no letters from here on.
const AFTER_LETTERS: char = '\u{40000}';

/// The possible targets of a seek.
#[derive(Default)]
struct SeekTargets {
    /// The letters that folding changes, each after the first character that it becomes.
    letters: BTreeSet<(char, char)>,
    /// The first of each run of separators.
    separators: BTreeSet<char>,
}

static SEEK_TARGETS: LazyLock<SeekTargets> = LazyLock::new(|| {
    let (mut targets, mut is_in_run) = (SeekTargets::default(), false);
    for character in '\0'..AFTER_LETTERS {
        let was_in_run = std::mem::replace(&mut is_in_run, is_separator(character));
        if is_in_run {
            targets.separators.extend((!was_in_run).then_some(character));
            continue;
        }
        // Nearly all letters are in these blocks of Han and Hangul, which need no normalization.
        let first = match character {
            '\u{3400}'..'\u{a000}'
            | '\u{ac00}'..'\u{d7a4}'
            | '\u{20000}'..'\u{2f800}'
            | '\u{30000}'.. => unified(character),
            _ => fold(character).chars().next(),
        };
        match first {
            Some(first) => {
                targets.letters.extend((first != character).then_some((first, character)));
            }
            None => targets.separators.extend([character]),
        }
    }
    targets
});

/// Whether a character may occur anywhere in a name without being typed. NUL terminates a name in the store.
fn is_separator(character: char) -> bool {
    character != '\0' && (!is_letter(character) || is_ignored(character))
}

/// Folds a character as in messages, but keeps word separators.
fn fold(character: char) -> String {
    let folded = Tokens::of(character.encode_utf8(&mut [0; 4])).folded;
    if !folded.is_empty() {
        return folded;
    }
    // A message has the voicing marks of kana as parts of their letters.
    let is_kept = |it: &char| !is_ignored(*it) || matches!(it, '\u{3099}' | '\u{309a}');
    character.nfkc().filter(is_kept).filter_map(unified).collect()
}

/// A name prefix from user input.
#[derive(Debug)]
pub struct NamePrefix {
    spellings: BTreeSet<String>,
}

impl NamePrefix {
    /// Takes any text. An empty one matches all names.
    pub fn new(typed: &str) -> Self {
        let spell = |text: String| {
            let folded: String = text.chars().map(fold).collect();
            let is_optional = |it| OPTIONAL_SEPARATORS.contains(it);
            let inner = folded.trim_matches(is_optional);
            [folded.replacen(inner, &inner.replace(is_optional, ""), 1), folded]
        };
        // Names are not normalized. Other decomposed letters would lose a mark that matters, as `й` does.
        let decomposed = typed.nfkc().flat_map(|it| match it {
            '\u{3040}'.. => it.nfd().collect(),
            _ => vec![it],
        });
        let all =
            [typed.to_owned(), typed.nfkc().collect(), decomposed.collect(), with_digraphs(typed)];
        Self { spellings: all.into_iter().flat_map(spell).collect() }
    }

    /// `None` if the name matches. Otherwise the next key to seek to: no name in between matches.
    pub fn skip(&self, name: &str) -> Option<String> {
        let mut suffixes: BTreeSet<&str> = self.spellings.iter().map(String::as_str).collect();
        for (at, character) in name.char_indices() {
            let mut foldings = vec![fold(character)];
            if !character.is_ascii() {
                foldings.push(with_digraphs(&character.to_string()).chars().map(fold).collect());
            }
            let mut next = if is_separator(character) { suffixes.clone() } else { BTreeSet::new() };
            for folding in &foldings {
                if suffixes.iter().any(|rest| folding.starts_with(rest)) {
                    return None;
                }
                next.extend(suffixes.iter().filter_map(|rest| rest.strip_prefix(folding)));
            }
            if next.is_empty() {
                let after = (character..=char::MAX).nth(1).unwrap_or(char::MAX);
                return Some(format!("{}{}", &name[..at], first_possible(&suffixes, after)));
            }
            suffixes = next;
        }
        (!suffixes.contains("")).then(|| format!("{name}{}", first_possible(&suffixes, '\0')))
    }
}

/// The first character from this one on with which a name could continue.
fn first_possible(suffixes: &BTreeSet<&str>, from: char) -> char {
    let letters = suffixes.iter().filter_map(|rest| rest.chars().next()).flat_map(|requested| {
        let other = SEEK_TARGETS.letters.range((requested, from)..=(requested, char::MAX)).next();
        other.map(|(_, letter)| *letter).into_iter().chain((requested >= from).then_some(requested))
    });
    letters.chain(SEEK_TARGETS.separators.range(from..).next().copied()).min().unwrap_or(from)
}

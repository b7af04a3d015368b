//! Splitting text into tokens. Indexing, queries and verification all use this.
//!
//! Text is normalized (NFKC), case is folded, accents are removed, and [variants](crate::variants) are unified. Scripts that
//! are written without spaces yield one token for each character, other scripts yield words, and each emoji is a token.
//! Everything else separates tokens, except the signs of `C#` and `C++`.
//!
//! A change here needs a new [`FORMAT_VERSION`](crate::manifest::FORMAT_VERSION).

use std::ops::{Range, RangeInclusive};

use icu_properties::props::{
    BinaryProperty as _, DefaultIgnorableCodePoint, EnumeratedProperty as _, ExtendedPictographic,
    LineBreak, Script,
};
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::{decompose_canonical, is_combining_mark};

use crate::variants::{COMMON_HAN, unified};

const ZERO_WIDTH_SPACE: char = '\u{200b}';
const ZERO_WIDTH_JOINER: char = '\u{200d}';
/// The signs that belong to a single letter before them, each with its folded form.
const SIGNS: [(&str, &str); 5] =
    [("#", "#"), ("＃", "#"), ("♯", "#"), ("++", "++"), ("＋＋", "++")];

/// The kind of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Word,
    /// One character of a script without spaces.
    Character,
    Emoji,
}

#[derive(Debug, Clone)]
pub(crate) struct Token {
    pub(crate) kind: Kind,
    /// Its range in [`Tokens::folded`].
    pub(crate) folded: Range<usize>,
    /// Its range in the original text.
    pub(crate) source: Range<usize>,
    /// Whether it and the token before it are characters with nothing between them.
    pub(crate) continues: bool,
    pub(crate) has_digit: bool,
}

/// The tokens of a text. It is reused for the next text.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tokens {
    /// All tokens, one after the other.
    pub(crate) folded: String,
    pub(crate) all: Vec<Token>,
    /// The kind of the last token, unless a separator has followed it.
    open: Option<Kind>,
    keeps_variants: bool,
}

impl Tokens {
    pub(crate) fn of(text: &str) -> Self {
        let mut tokens = Self::default();
        tokens.read(text);
        tokens
    }

    /// The tokens that a quoted phrase is compared with: variants stay apart.
    pub(crate) fn exact(text: &str) -> Self {
        let mut tokens = Self { keeps_variants: true, ..Self::default() };
        tokens.read(text);
        tokens
    }

    /// Replaces the tokens with those of `text`.
    pub(crate) fn read(&mut self, text: &str) {
        self.folded.clear();
        self.all.clear();
        self.open = None;
        self.folded.reserve(text.len());
        self.all.reserve(text.len() / 3);
        let mut at = self.read_ascii(text, 0);
        while let Some(first) = text[at..].chars().next() {
            let (rest, mut end) = (&text[at..], at + first.len_utf8());
            let stands_alone = text[end..].chars().next().is_none_or(|next| !extends(next));
            if is_common_han(first) && stands_alone {
                self.push(Kind::Character, first, at..end);
            } else if let Some(length) = self.push_sign(rest, at) {
                end = at + length;
            } else if stands_alone && first.is_ascii_alphanumeric() {
                self.push(Kind::Word, first.to_ascii_lowercase(), at..end);
            } else if stands_alone
                && (first.is_ascii() || matches!(first, '，' | '。' | '？' | '！' | '、'))
            {
                self.open = None;
            } else if let Some(length) = emoji_length(rest) {
                end = at + length;
                self.push_emoji(&rest[..length], at..end);
            } else {
                end += text[end..].find(|next| !extends(next)).unwrap_or(text.len() - end);
                for character in text[at..end].nfkc().flat_map(char::to_lowercase) {
                    self.add(character, at..end);
                }
            }
            at = if text.as_bytes().get(end).is_some_and(u8::is_ascii) {
                self.read_ascii(text, end)
            } else {
                end
            };
        }
    }

    /// Fast path for ASCII words. Returns the offset at which it stopped: a symbol, or a possible combining mark.
    fn read_ascii(&mut self, text: &str, mut at: usize) -> usize {
        let bytes = text.as_bytes();
        loop {
            let (start, mut has_digit) = (at, false);
            while let Some(byte) = bytes.get(at).filter(|byte| byte.is_ascii_alphanumeric()) {
                (at, has_digit) = (at + 1, has_digit || *byte <= b'9');
            }
            if at > start && bytes.get(at).is_some_and(|next| !next.is_ascii()) {
                at -= 1;
                has_digit = bytes[start..at].iter().any(u8::is_ascii_digit);
            }
            if at > start {
                let from = self.folded.len();
                self.folded.push_str(&text[start..at]);
                self.folded[from..].make_ascii_lowercase();
                self.extend(Kind::Word, from, start..at, has_digit);
            }
            match bytes[at..] {
                [] | [b'#' | b'+' | 0x80..=0xff, ..] | [_, 0x80..=0xff, ..] => return at,
                _ => (at, self.open) = (at + 1, None),
            }
        }
    }

    /// If the text goes on at `at` with a sign that belongs to the last token, adds it and returns its length.
    fn push_sign(&mut self, rest: &str, at: usize) -> Option<usize> {
        let letter = self.all.last_mut().filter(|it| it.folded.len() == 1 && !it.has_digit)?;
        let (sign, folded) = SIGNS.iter().find(|(sign, _)| rest.starts_with(sign))?;
        if self.open.is_none()
            || rest[sign.len()..].starts_with(|it: char| it.is_ascii_alphabetic() || extends(it))
        {
            return None;
        }
        self.folded.push_str(folded);
        (letter.folded.end, self.open) = (self.folded.len(), None);
        letter.source.end = at + sign.len();
        Some(sign.len())
    }

    /// Takes a normalized character in lower case.
    fn add(&mut self, character: char, source: Range<usize>) {
        // It ends a word. Thai and Khmer have it within runs, which are searched without it.
        if character == ZERO_WIDTH_SPACE && self.open == Some(Kind::Word) {
            self.open = None;
        }
        if is_invisible(character) {
            return;
        }
        let (script, is_mark) = (Script::for_char(character), is_combining_mark(character));
        let is_letter = is_letter(character);
        if (is_letter || is_mark) && is_unspaced(character, script) {
            self.push(Kind::Character, character, source);
        } else if is_mark {
            if !has_accents(script) && self.open == Some(Kind::Word) {
                self.push(Kind::Word, character, source);
            }
        } else if !is_letter {
            self.open = None;
        } else if script == Script::Latin || script == Script::Greek || character == 'ё' {
            decompose_canonical(character, |part| match plain_letters(part) {
                Some(plain) => {
                    plain.chars().for_each(|it| self.push(Kind::Word, it, source.clone()));
                }
                None if is_combining_mark(part) => {}
                None => self.push(Kind::Word, part, source.clone()),
            });
        } else {
            self.push(Kind::Word, character, source);
        }
    }

    fn push(&mut self, kind: Kind, character: char, source: Range<usize>) {
        let kept = if self.keeps_variants { Some(character) } else { unified(character) };
        let start = self.folded.len();
        if let Some(kept) = kept {
            self.folded.push(kept);
        }
        self.extend(kind, start, source, kept.is_some_and(|it| it.is_ascii_digit()));
    }

    /// Makes the folded text from `start` on a token, or a part of the open word.
    #[inline]
    fn extend(&mut self, kind: Kind, start: usize, source: Range<usize>, has_digit: bool) {
        let (end, continues) = (self.folded.len(), self.open.replace(kind) == Some(kind));
        match self.all.last_mut() {
            Some(word) if continues && kind == Kind::Word => {
                (word.folded.end, word.source.end) = (end, source.end);
                word.has_digit |= has_digit;
            }
            _ => self.all.push(Token { kind, folded: start..end, source, continues, has_digit }),
        }
    }

    /// Adds an emoji without its skin tones and presentation selectors.
    fn push_emoji(&mut self, emoji: &str, source: Range<usize>) {
        let start = self.folded.len();
        let kept = emoji.char_indices().filter(|(at, part)| *at == 0 || !is_emoji_variant(*part));
        self.folded.extend(kept.map(|(_, part)| part));
        let folded = start..self.folded.len();
        self.all.push(Token {
            kind: Kind::Emoji,
            folded,
            source,
            continues: false,
            has_digit: false,
        });
        self.open = None;
    }

    /// The normalized text of a token.
    pub(crate) fn text(&self, index: usize) -> &str {
        &self.folded[self.all[index].folded.clone()]
    }

    /// What to look up for a token of a query: itself, or a character together with the one that it continues. `None` if
    /// the next pair has it.
    pub(crate) fn lookup(&self, index: usize) -> Option<&str> {
        let pair = |index: usize| {
            let token = self.all.get(index).filter(|token| token.continues)?;
            Some(&self.folded[self.all[index - 1].folded.start..token.folded.end])
        };
        pair(index).or_else(|| pair(index + 1).is_none().then(|| self.text(index)))
    }

    /// What the original text has between a token and the one before it.
    pub(crate) fn gap<'a>(&self, text: &'a str, index: usize) -> &'a str {
        text.get(self.all[index - 1].source.end..self.all[index].source.start).unwrap_or_default()
    }

    /// Whether a token and the one before it are characters with a separator that a name or a compound may have.
    pub(crate) fn is_loose_pair(&self, text: &str, index: usize) -> bool {
        index > 0
            && self.all[index - 1..=index].iter().all(|token| token.kind == Kind::Character)
            && matches!(
                self.gap(text, index),
                " " | "\u{3000}" | "-" | "・" | "･" | "·" | "‧" | "•" | "＝"
            )
    }

    /// The range in the original text of a part of these tokens. Only a token in ASCII is divided.
    pub(crate) fn source(
        &self,
        text: &str,
        tokens: RangeInclusive<usize>,
        folded: Range<usize>,
    ) -> Range<usize> {
        let (first, last) = (&self.all[*tokens.start()], &self.all[*tokens.end()]);
        let index = |token: &Token, at: usize| {
            text[token.source.clone()]
                .is_ascii()
                .then(|| token.source.start + at - token.folded.start)
        };
        index(first, folded.start).unwrap_or(first.source.start)
            ..index(last, folded.end).unwrap_or(last.source.end)
    }
}

fn is_common_han(character: char) -> bool {
    COMMON_HAN.contains(&character)
}

/// A letter or a digit.
pub(crate) fn is_letter(character: char) -> bool {
    // These three are letters to Unicode, and apostrophes to those who type them.
    character.is_alphanumeric() && !matches!(character, 'ʹ' | 'ʻ' | 'ʼ')
}

/// Whether a character is left out without ending a word.
pub(crate) fn is_ignored(character: char) -> bool {
    is_invisible(character)
        || is_combining_mark(character) && has_accents(Script::for_char(character))
}

fn is_invisible(character: char) -> bool {
    // The Arabic tatweel only stretches a word.
    DefaultIgnorableCodePoint::for_char(character) || character == '\u{640}'
}

/// Whether the marks of a script are optional.
fn has_accents(script: Script) -> bool {
    [Script::Inherited, Script::Arabic, Script::Hebrew].contains(&script)
}

/// Whether a character belongs to the one before it: a mark, a half-width voicing mark, or a Hangul vowel or final consonant.
fn extends(character: char) -> bool {
    !character.is_ascii()
        && !is_common_han(character)
        && (is_combining_mark(character)
            || matches!(character, '\u{ff9e}' | '\u{ff9f}' | '\u{1160}'..='\u{11ff}'))
}

/// Whether a letter is of a script whose words are not separated by spaces. Korean counts, since it attaches particles to words.
fn is_unspaced(character: char, script: Script) -> bool {
    const SCRIPTS: [Script; 8] = [
        Script::Han,
        Script::Hiragana,
        Script::Katakana,
        Script::Hangul,
        Script::Bopomofo,
        Script::Yi,
        Script::Javanese,
        Script::Balinese,
    ];
    SCRIPTS.contains(&script)
        || matches!(character, 'ー' | '〆' | '〱'..='〵')
        // Thai, Lao, Khmer, Myanmar and the Tai scripts.
        || LineBreak::for_char(character) == LineBreak::ComplexContext
}

/// The plain spelling of a letter that has no Unicode decomposition.
fn plain_letters(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ß' => "ss",
        'æ' => "ae",
        'œ' => "oe",
        'ø' => "o",
        'đ' => "d",
        'ħ' => "h",
        'ı' => "i",
        'ł' => "l",
        'ς' => "σ",
        _ => return None,
    })
}

/// A presentation selector or a skin tone.
fn is_emoji_variant(character: char) -> bool {
    matches!(character, '\u{fe0e}' | '\u{fe0f}' | '\u{1f3fb}'..='\u{1f3ff}')
}

/// The length in bytes of the emoji that a text begins with: a keycap, a flag, or pictographs with what joins and varies them.
fn emoji_length(text: &str) -> Option<usize> {
    let is_flag_letter = |it: char| matches!(it, '\u{1f1e6}'..='\u{1f1ff}');
    let is_tag = |it: char| matches!(it, '\u{e0020}'..='\u{e007f}');
    let mut rest = text.strip_prefix(|it: char| it.is_ascii_digit() || it == '#' || it == '*');
    if let Some(after) = rest {
        rest = after.strip_prefix('\u{fe0f}').unwrap_or(after).strip_prefix('\u{20e3}');
    } else if let Some(after) = text.strip_prefix(is_flag_letter) {
        rest = Some(after.strip_prefix(is_flag_letter).unwrap_or(after));
    } else {
        let mut next = Some(text);
        while let Some(after) = next.and_then(|it| it.strip_prefix(ExtendedPictographic::for_char))
        {
            let after = after.trim_start_matches(|it| is_emoji_variant(it) || is_tag(it));
            (rest, next) = (Some(after), after.strip_prefix(ZERO_WIDTH_JOINER));
        }
    }
    rest.map(|rest| text.len() - rest.len())
}

//! Other ways to write a term, where more differs than [one character for another](crate::variants).

use unicode_normalization::UnicodeNormalization as _;

use crate::tokens::Tokens;

/// What German and Nordic writers type if their keyboard lacks a letter.
const DIGRAPHS: [(char, &str); 5] =
    [('ä', "ae"), ('ö', "oe"), ('ü', "ue"), ('ø', "oe"), ('å', "aa")];
/// Both ways to write a foreign V, in unified kana.
const KANA: [(&str, &str); 5] =
    [("ゔあ", "ば"), ("ゔい", "び"), ("ゔえ", "べ"), ("ゔお", "ぼ"), ("ゔ", "ぶ")];
/// Fewest characters of another spelling.
const MIN_CHARS: usize = 3;
/// Fewest digits of a phone number with a country code or a leading zero.
const MIN_PHONE_DIGITS: usize = 10;

/// The spellings of a term, besides the one that was typed.
pub(crate) fn others(typed: &str, tokens: &Tokens) -> Vec<String> {
    let folded = tokens.folded.as_str();
    let mut all = Vec::new();
    if !typed.is_ascii() {
        all.push(with_digraphs(typed));
        all.extend(folded.strip_suffix('ー').map(str::to_owned));
        all.push(KANA.iter().fold(folded.to_owned(), |text, (v, b)| text.replace(v, b)));
        all.extend(KANA.iter().map(|(v, b)| folded.replace(b, v)));
    }
    if tokens.all.len() > 1 && folded.bytes().all(|it| it.is_ascii_alphabetic()) {
        // `T-shirt` and `T-shirts`.
        all.push(typed.strip_suffix('s').map_or_else(|| format!("{typed}s"), str::to_owned));
    }
    if folded.len() >= MIN_PHONE_DIGITS && folded.bytes().all(|it| it.is_ascii_digit()) {
        let country_code = if typed.starts_with('+') { 3 } else { 0 };
        all.extend((1..=country_code).map(|digits| folded[digits..].to_owned()));
        all.extend(folded.strip_prefix('0').map(str::to_owned));
    }
    all.retain(|other| other.chars().count() >= MIN_CHARS && Tokens::of(other).folded != folded);
    all
}

/// `Schröder` as `schroeder`.
pub(crate) fn with_digraphs(text: &str) -> String {
    let lower: String = text.nfc().flat_map(char::to_lowercase).collect();
    DIGRAPHS.iter().fold(lower, |text, (letter, digraph)| text.replace(*letter, digraph))
}

/// `schroeder` as `schroder`, which the index has for `Schröder`; `None` if it has no digraph.
pub(crate) fn without_digraphs(folded: &str) -> Option<String> {
    let mut short = String::new();
    for (at, letter) in folded.char_indices() {
        let so_far = &folded[..at + letter.len_utf8()];
        let ends_digraph = DIGRAPHS.iter().any(|(_, it)| so_far.ends_with(it))
            && !["aue", "eue", "que"].iter().any(|it| so_far.ends_with(it));
        short.extend((!ends_digraph).then_some(letter));
    }
    (MIN_CHARS..folded.len()).contains(&short.len()).then_some(short)
}

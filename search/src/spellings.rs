//! Alternative spellings of a query term, such as `oe` for `ö`, beyond [single-character variants](crate::variants).

use unicode_normalization::UnicodeNormalization as _;

use crate::tokens::Tokens;
use crate::variants::COMMON_HAN;

/// What German and Nordic writers type if their keyboard lacks a letter.
const DIGRAPHS: [(char, &str); 5] =
    [('ä', "ae"), ('ö', "oe"), ('ü', "ue"), ('ø', "oe"), ('å', "aa")];
/// Both ways to write a foreign V, in unified kana.
const KANA: [(&str, &str); 5] =
    [("ゔあ", "ば"), ("ゔい", "び"), ("ゔえ", "べ"), ("ゔお", "ぼ"), ("ゔ", "ぶ")];
/// The Japanese verbs that most often begin a compound, in which their kana may be left out.
const VERB_STEMS: &str = "申し 打ち 問い 引き 引っ 受け 取り 振り 払い 売り 買い 貸し 借り 切り 組み 立ち 立て 待ち 乗り 締め 差し 割り 繰り 持ち 呼び 積み";
/// Maximum positions in a term at which a long vowel is added or omitted.
const MAX_VOWEL_POSITIONS: usize = 8;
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
    if typed.contains(|it: char| ('ァ'..='ヶ').contains(&it)) {
        all.extend(long_vowels(folded));
    }
    if tokens.all.len() > 1 && folded.bytes().all(|it| it.is_ascii_alphabetic()) {
        // `T-shirt` and `T-shirts`.
        all.push(typed.strip_suffix('s').map_or_else(|| format!("{typed}s"), str::to_owned));
    }
    if folded.len() >= MIN_PHONE_DIGITS && folded.bytes().all(|it| it.is_ascii_digit()) {
        let country_code = if typed.starts_with('+') { 3 } else { 0 };
        for national in (1..=country_code).map(|digits| &folded[digits..]) {
            all.extend([national.to_owned(), format!("0{national}")]);
        }
        all.extend(folded.strip_prefix('0').map(str::to_owned));
    }
    all.retain(|other| other.chars().count() >= MIN_CHARS && Tokens::of(other).folded != folded);
    all.extend(compounds(typed));
    all
}

fn is_hiragana(character: char) -> bool {
    ('ぁ'..='ゖ').contains(&character)
}

/// A folded term with one `ー` more or less within it. Near its start, that would make another word: `ビル`, `ビール`.
fn long_vowels(folded: &str) -> Vec<String> {
    let positions = folded.char_indices().skip(MIN_CHARS).take(MAX_VOWEL_POSITIONS);
    let spellings = positions.filter_map(|(at, _)| {
        let (start, rest) = folded.split_at(at);
        match rest.strip_prefix('ー') {
            Some(rest) => (!rest.is_empty()).then(|| format!("{start}{rest}")),
            None => start.ends_with(is_hiragana).then(|| format!("{start}ー{rest}")),
        }
    });
    spellings.collect()
}

/// `申し込み` as `申込`, and `打合せ` as `打ち合`: without the last kana, which vary too.
fn compounds(typed: &str) -> Vec<String> {
    let word = typed.trim_end_matches(is_hiragana);
    let spellings = VERB_STEMS.split(' ').filter_map(|stem| {
        let kanji = stem.trim_end_matches(is_hiragana);
        let (other, rest) = match word.strip_prefix(stem) {
            Some(rest) => (kanji, rest),
            None => (stem, word.strip_prefix(kanji)?),
        };
        rest.starts_with(|it: char| COMMON_HAN.contains(&it)).then(|| format!("{other}{rest}"))
    });
    spellings.collect()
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

//! Interchangeable character variants. The index stores one of each set.
//!
//! A change here needs a new [`FORMAT_VERSION`](crate::manifest::FORMAT_VERSION).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::LazyLock;

use hanconv::RawDictionary;
use icu_properties::props::{EnumeratedProperty as _, GeneralCategory};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The main block of Han characters, which normalization does not change.
pub(crate) const COMMON_HAN: RangeInclusive<char> = '\u{4e00}'..='\u{9fff}';

// OpenCC's tables from traditional characters. As constants, they keep its megabyte of phrases out of the program.
const SIMPLIFIED: &str = RawDictionary::TSCharacters.text();
const TAIWAN: &str = RawDictionary::TWVariants.text();
const HONG_KONG: &str = RawDictionary::HKVariants.text();
const JAPAN: &str = RawDictionary::JPVariants.text();

/// The simplified form of each Han character that has one.
static HAN: LazyLock<BTreeMap<char, char>> = LazyLock::new(|| {
    let mut table: BTreeMap<char, char> = rows(SIMPLIFIED).collect();
    let chinese: BTreeSet<char> = rows(SIMPLIFIED).flat_map(<[char; 2]>::from).collect();
    // Some regional forms are other words in Chinese, and must stay apart.
    let japanese = rows(JAPAN).filter(|(traditional, _)| chinese.contains(traditional));
    for (traditional, regional) in rows(TAIWAN).chain(rows(HONG_KONG)).chain(japanese) {
        if !chinese.contains(&regional) {
            table.entry(regional).or_insert(traditional);
        }
    }
    let next = |character| table.get(&character).copied().unwrap_or(character);
    table.iter().map(|(from, to)| (*from, next(next(*to)))).collect()
});

/// A direct lookup table of the simplified forms of [`COMMON_HAN`].
static COMMON: LazyLock<Vec<char>> =
    LazyLock::new(|| COMMON_HAN.map(|it| HAN.get(&it).copied().unwrap_or(it)).collect());

fn rows(table: &str) -> impl Iterator<Item = (char, char)> {
    table.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let (from, to) = line.split_once('\t')?;
        from.chars().next().zip(to.chars().next())
    })
}

/// Changes with OpenCC's tables.
pub(crate) fn checksum() -> u64 {
    let tables = [SIMPLIFIED, TAIWAN, HONG_KONG, JAPAN];
    tables.iter().fold(0, |hash, table| xxh3_64_with_seed(table.as_bytes(), hash))
}

/// The indexed form of a normalized character; `None` for a mark that people often omit.
#[inline]
pub(crate) fn unified(character: char) -> Option<char> {
    match COMMON_HAN.contains(&character) {
        true => Some(COMMON[character as usize - *COMMON_HAN.start() as usize]),
        false => unified_other(character),
    }
}

fn unified_other(character: char) -> Option<char> {
    let code = u32::from(character);
    let is_digit = |it| GeneralCategory::for_char(it) == GeneralCategory::DecimalNumber;
    match character {
        ..'\u{590}' => Some(character),
        // Hebrew final letters and small kana come right before their ordinary forms.
        'ך' | 'ם' | 'ן' | 'ף' | 'ץ' | 'ぁ' | 'ぃ' | 'ぅ' | 'ぇ' | 'ぉ' => {
            char::from_u32(code + 1)
        }
        'أ' | 'إ' | 'آ' | 'ٱ' => Some('ا'),
        'ى' | 'ی' | 'ئ' => Some('ي'),
        'ة' | 'ۀ' | 'ہ' | 'ھ' => Some('ه'),
        'ؤ' => Some('و'),
        'ک' => Some('ك'),
        // Devanagari's nukta, and its two marks for a nasal vowel.
        '\u{93c}' => None,
        '\u{901}' => Some('\u{902}'),
        'ゕ' => Some('か'),
        'ゖ' => Some('け'),
        'ぢ' => Some('じ'),
        'づ' => Some('ず'),
        // Katakana are in the order of hiragana.
        'ァ'..='ヶ' => char::from_u32(code - 0x60).and_then(unified_other),
        '\u{3400}'..='\u{4dbf}' | '\u{20000}'.. => HAN.get(&character).copied().or(Some(character)),
        // Unicode keeps each script's digits in a row, from zero.
        _ if is_digit(character) => {
            let before = ('\0'..character).rev().take_while(|it| is_digit(*it)).count();
            char::from_digit(before as u32 % 10, 10)
        }
        _ => Some(character),
    }
}

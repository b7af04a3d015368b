//! Stemming: matches the inflected forms of a query word. The language is inferred from the script, and Latin counts as
//! English.

use std::borrow::Cow;

use frostem::{Algorithm, Stemmer};
use icu_properties::props::{EnumeratedProperty as _, Script};

/// Fewest characters of a stem. Unrelated words share shorter ones.
const MIN_STEM: usize = 3;

/// What a language attaches to a noun, in [unified](crate::variants) letters and separated by spaces. Snowball has no
/// Hebrew, and its Arabic and Persian need letters that the index does not tell apart.
struct Affixes {
    /// The prefixes that are also removed from a query. The others begin too many words.
    articles: &'static str,
    particles: &'static str,
    suffixes: &'static str,
}

const ARABIC_AND_PERSIAN: Affixes = Affixes {
    articles: "ال وال بال فال كال لل ولل",
    particles: "و ب ل",
    suffixes: "ه ات ان ون ين ي يه ا ك كم نا ها هم تي تك ته تها تنا تكم تين هاي هايي م ت ش",
};
const HEBREW: Affixes =
    Affixes {
        articles: "ה וה שה מה", particles: "ו ב ל מ ש וב ול", suffixes: "ה ת ימ ות יות י"
    };

/// The words that are forms of one word.
pub(crate) struct Forms {
    /// Prefixes for finding the forms in a term dictionary.
    pub(crate) heads: Vec<String>,
    rule: Rule,
}

enum Rule {
    Stem { stemmer: Stemmer, word: String, stem: String },
    Suffixes(&'static str),
}

impl Forms {
    /// The forms of a folded word, for each language that it may be in.
    pub(crate) fn of(word: &str) -> Vec<Self> {
        let algorithms: &[Algorithm] = match word.chars().next().map(Script::for_char) {
            Some(Script::Latin) if word.is_ascii() => &[Algorithm::English],
            Some(Script::Cyrillic) => &[Algorithm::Russian, Algorithm::Ukrainian],
            Some(Script::Greek) => &[Algorithm::Greek],
            Some(Script::Armenian) => &[Algorithm::Armenian],
            Some(Script::Devanagari) => &[Algorithm::Hindi],
            Some(Script::Tamil) => &[Algorithm::Tamil],
            Some(Script::Arabic) => return vec![Self::with_affixes(word, &ARABIC_AND_PERSIAN)],
            Some(Script::Hebrew) => return vec![Self::with_affixes(word, &HEBREW)],
            _ => &[],
        };
        algorithms.iter().map(|it| Self::with_stem(word, Stemmer::new(*it))).collect()
    }

    fn with_stem(word: &str, stemmer: Stemmer) -> Self {
        let stem = stem_of(stemmer, word).into_owned();
        let shared = word.chars().zip(stem.chars()).take_while(|(one, other)| one == other);
        let mut heads = vec![stem.clone(), shared.map(|(letter, _)| letter).collect()];
        // The stem of `city` is `citi`, and that of `making` is `make`.
        heads.extend(stem.strip_suffix('i').map(|rest| format!("{rest}y")));
        heads.extend(stem.strip_suffix('e').map(|rest| format!("{rest}ing")));
        // A Tamil plural replaces this letter.
        heads.extend(stem.strip_suffix("ம்").map(str::to_owned));
        heads.retain(|head| is_long(head) && is_long(&stem));
        heads.sort_unstable();
        heads.dedup_by(|longer, previous| longer.starts_with(previous.as_str()));
        Self { heads, rule: Rule::Stem { stemmer, word: word.to_owned(), stem } }
    }

    fn with_affixes(word: &str, affixes: &Affixes) -> Self {
        let or_none = |all: &'static str| all.split(' ').chain([""]);
        let mut heads = Vec::new();
        for noun in or_none(affixes.articles).filter_map(|it| word.strip_prefix(it)) {
            let stems = or_none(affixes.suffixes).filter_map(|it| noun.strip_suffix(it));
            for stem in stems.filter(|stem| is_long(stem)) {
                let prefixes = or_none(affixes.articles).chain(affixes.particles.split(' '));
                heads.extend(prefixes.map(|prefix| format!("{prefix}{stem}")));
            }
        }
        Self { heads, rule: Rule::Suffixes(affixes.suffixes) }
    }

    pub(crate) fn contains(&self, other: &str) -> bool {
        let mut endings = self.heads.iter().filter_map(|head| other.strip_prefix(head.as_str()));
        endings.any(|ending| match &self.rule {
            Rule::Suffixes(all) => ending.is_empty() || all.split(' ').any(|it| it == ending),
            Rule::Stem { .. } if ending.bytes().any(|it| it.is_ascii_digit()) => false,
            // A stemmer may shorten a word that is already the stem of its other forms.
            Rule::Stem { stemmer, word, stem } => {
                other == stem || [stem.as_str(), word].contains(&&*stem_of(*stemmer, other))
            }
        })
    }
}

fn stem_of(stemmer: Stemmer, word: &str) -> Cow<'_, str> {
    let stem = stemmer.stem(word);
    // Snowball leaves this letter in the singular of a Greek neuter, and not in its plural.
    stem.strip_suffix('ι').map(|rest| rest.to_owned().into()).unwrap_or(stem)
}

fn is_long(stem: &str) -> bool {
    stem.chars().count() >= MIN_STEM
}

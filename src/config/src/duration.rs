//! Case-insensitive parsing of durations in flags, settings and requests.

use std::time::Duration;

use anyhow::{anyhow, bail};

use crate::limits::MAX_EXCERPT_BYTES;
use crate::quote::{excerpt, shorten};

/// Parses a duration. `M` is rejected, since it could mean months or minutes.
pub fn parse(text: &str) -> anyhow::Result<Duration> {
    let text = text.trim();
    if text.split(|letter: char| !letter.is_alphabetic()).any(|unit| unit == "M") {
        let text = excerpt(text);
        let [minutes, months] = ["min", "month"].map(|unit| text.replace('M', unit));
        bail!("{text} is ambiguous: write {minutes} for minutes, or {months} for months");
    }
    let time = humantime::parse_duration(&text.to_lowercase());
    time.map_err(|why| {
        let why = why.to_string();
        anyhow!("write a duration such as 90d or 12h ({})", shorten(&why, 3 * MAX_EXCERPT_BYTES))
    })
}

/// Parses a duration into milliseconds.
pub fn millis(text: &str) -> anyhow::Result<u64> {
    u64::try_from(parse(text)?.as_millis())
        .map_err(|_| anyhow!("{} is too long", excerpt(text.trim())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_capital_m_alone_is_refused_with_both_spellings() {
        for text in ["1M", " 1 M ", "1d 1M", "1M2d"] {
            let why = millis(text).unwrap_err().to_string();
            assert!(why.contains("min") && why.contains("month"), "{why}");
        }
        let read = ["1m", "1MIN", "1MS", "2H", "1Month"].map(|text| millis(text).unwrap());
        assert_eq!(read, [60_000, 60_000, 1, 7_200_000, 2_630_016_000]);
    }
}

//! Parses the dates and times of command lines. A date is a day in UTC.

use std::time::UNIX_EPOCH;

use anyhow::Context as _;
use roost_cluster::host::unix_ms;
use roost_config::duration;

const END_OF_DAY: &str = "23:59:59.999";

/// The start of a period. A duration counts back from now.
pub(crate) fn since(input: &str) -> anyhow::Result<u64> {
    parse(input, "00:00:00", u64::saturating_sub)
}

/// The end of a period. A duration counts back from now.
pub(crate) fn until(input: &str) -> anyhow::Result<u64> {
    parse(input, END_OF_DAY, u64::saturating_sub)
}

/// An end in the future. A duration counts from now.
pub(crate) fn deadline(input: &str) -> anyhow::Result<u64> {
    parse(input, END_OF_DAY, u64::saturating_add)
}

/// A time in milliseconds since the Unix epoch. A date alone stands for this time of its day.
fn parse(input: &str, time_of_day: &str, shift: fn(u64, u64) -> u64) -> anyhow::Result<u64> {
    let input = input.trim();
    let forms = [input.to_owned(), format!("{input}:00"), format!("{input}T{time_of_day}")];
    match forms.iter().find_map(|form| humantime::parse_rfc3339_weak(form).ok()) {
        Some(moment) => Ok(moment.duration_since(UNIX_EPOCH)?.as_millis() as u64),
        None => duration::millis(input)
            .map(|ms| shift(unix_ms(), ms))
            .context("write a date such as 2026-03-01, a time such as 2026-03-01T12:00:00Z, or a duration such as 7d"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_a_date_a_moment_or_a_duration() {
        assert_eq!(
            (since("1970-01-02").unwrap(), until("1970-01-01").unwrap()),
            (86_400_000, 86_399_999)
        );
        assert_eq!(
            (until("1970-01-01 00:01").unwrap(), since("1970-01-01T00:00:02Z").unwrap()),
            (60_000, 2_000)
        );
        assert!(unix_ms().abs_diff(since("2h").unwrap() + 7_200_000) < 60_000);
        assert!(since("yesterday").is_err());
    }
}

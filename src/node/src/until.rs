//! Resolves the time of `roost restore --until` to a log entry.
//!
//! An entry has the time of its leader's clock. If that clock was wrong for a while, the log passes the same time more
//! than once, and only the operator knows which of them is meant.

use std::fmt::Write as _;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, bail, ensure};
use roost_backups::{Source, backup_lineage};
use roost_cluster::entry_time_ms;
use roost_storage::log::read_part;

use super::Saved;

/// A smaller step back is the difference between two leaders' clocks.
const MAX_SKEW_MS: u64 = 1_000;
/// How many candidates an error lists.
const MAX_LISTED: usize = 10;

/// Where a restore ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Until {
    /// The last entry to apply.
    pub entry: u64,
    /// How many parts are needed for it.
    pub parts: usize,
    /// The time of the newest entry with one, up to there.
    before_ms: Option<u64>,
    /// The next entry's time; `None` at the end of the saved log.
    after_ms: Option<u64>,
}

/// Finds the points at which a log passes a time.
struct Scan {
    until_ms: u64,
    at: Until,
    is_past: bool,
    candidates: Vec<Until>,
}

impl Scan {
    fn new(until_ms: u64, entry: u64) -> Self {
        let at = Until { entry, parts: 0, before_ms: None, after_ms: None };
        Self { until_ms, at, is_past: false, candidates: Vec::new() }
    }

    fn push(&mut self, entry: u64, parts: usize, time_ms: Option<u64>) {
        match time_ms {
            Some(ms) if ms > self.until_ms && !self.is_past => {
                self.candidates.push(Until { after_ms: time_ms, ..self.at });
                self.is_past = true;
            }
            Some(ms) if ms <= self.until_ms && self.at.before_ms > Some(ms + MAX_SKEW_MS) => {
                self.is_past = false;
            }
            _ => {}
        }
        self.at = Until { entry, parts, before_ms: time_ms.or(self.at.before_ms), after_ms: None };
    }

    fn finish(mut self) -> Vec<Until> {
        self.candidates.extend((!self.is_past).then_some(self.at));
        self.candidates
    }
}

/// Reads the chain's parts and the `later` ones that follow without a gap. With `chosen`, that entry is the answer.
///
/// # Errors
/// A needed part cannot be read, the time is ambiguous, or the parts lack the chosen entry.
pub fn resolve_until(
    saved: &Saved,
    later: &[Source],
    chosen: Option<u64>,
) -> anyhow::Result<Until> {
    let first = backup_lineage(&saved.file)?.applied.map_or(0, |applied| applied.index);
    let mut scan = Scan::new(saved.until_ms, first);
    let mut found = (chosen == Some(first)).then_some(scan.at);
    for (number, part) in (1..).zip(saved.log.iter().chain(later)) {
        let mut has_gap = false;
        let read = part.reader().map_err(anyhow::Error::from).and_then(|content| {
            Ok(read_part(content, |entry| {
                let index = entry.position.index;
                has_gap = index > scan.at.entry + 1;
                if index == scan.at.entry + 1 {
                    scan.push(index, number, entry_time_ms(&entry)?);
                    found = found.or((chosen == Some(index)).then_some(scan.at));
                }
                Ok(!has_gap)
            })?)
        });
        if number <= saved.log.len() {
            read.with_context(|| format!("{} can't be restored", part.address))?;
            // The restore names the gap.
            scan.at.parts = if has_gap { saved.log.len() } else { scan.at.parts };
        } else if read.is_err() {
            break;
        }
        if has_gap {
            break;
        }
    }
    if let Some(entry) = chosen {
        let last = scan.at.entry;
        return found.with_context(|| {
            format!("--until-entry {entry}: this chain has the entries from {first} to {last}")
        });
    }
    let candidates = scan.finish();
    ensure!(!candidates.is_empty(), "no saved log reaches that time");
    if let [only] = candidates[..] {
        return Ok(only);
    }
    bail!("{}", ambiguity(&candidates))
}

fn ambiguity(candidates: &[Until]) -> String {
    let time = |ms| humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms));
    let mut text = format!(
        "a clock was wrong, so the saved log passes that time {} times. Repeat the command with one of:",
        candidates.len()
    );
    for Until { entry, before_ms, after_ms, .. } in candidates.iter().take(MAX_LISTED) {
        let before = before_ms.map_or("the full backup".to_owned(), |ms| time(ms).to_string());
        let after = after_ms.map_or("the saved log ends".to_owned(), |ms| {
            format!("the next entry has {}", time(ms))
        });
        let _ = write!(text, " `--until-entry {entry}` (up to {before}; {after}),");
    }
    text.trim_end_matches(',').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(seconds: &[f64], until_s: u64) -> Vec<u64> {
        let mut scan = Scan::new(until_s * 1_000, 0);
        for (entry, second) in (1..).zip(seconds) {
            scan.push(entry, 1, (*second > 0.0).then_some((second * 1_000.0) as u64));
        }
        scan.finish().iter().map(|it| it.entry).collect()
    }

    #[test]
    fn a_time_is_ambiguous_only_if_the_clock_stepped_back_over_it() {
        assert_eq!(entries(&[10.0, 0.0, 20.0, 30.0], 15), [2]);
        assert_eq!(entries(&[10.0, 20.0], 5), [0]);
        assert_eq!(entries(&[10.0, 20.0], 25), [2]);
        assert_eq!(entries(&[10.0, 15.2, 14.9, 16.0], 15), [1], "two leaders' clocks");
        let ahead = [10.0, 9_000.0, 9_014.0, 24.0, 30.0, 40.0];
        assert_eq!(entries(&ahead, 35), [1, 5]);
        assert_eq!(entries(&ahead, 45), [1, 6]);
        assert_eq!(entries(&ahead, 15), [1]);
        assert_eq!(entries(&[10.0, 20.0, 1.0, 2.0, 30.0], 15), [1, 4]);
    }
}

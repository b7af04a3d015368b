//! Command output: results on stdout, everything else on stderr.
//!
//! All user-controlled text passes through here. Terminal and bidirectional controls are escaped; [`name`] and [`text`]
//! also escape line breaks.
//!
//! A broken pipe (`roost status | head -1`) does not affect a command or its exit code. Any other write error, such as a
//! full disk, is a failure.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use roost_config::quote::{abridge, escape, escape_except, escape_json, is_control};
use serde::Serialize;

/// Prints a line to stdout.
#[macro_export]
macro_rules! say {
    ($($argument:tt)*) => { $crate::output::line(format_args!($($argument)*)) };
}

/// Prints a line to stdout, ignoring write errors.
#[macro_export]
macro_rules! announce {
    ($($argument:tt)*) => { $crate::output::announce_line(format_args!($($argument)*)) };
}

/// Prints a line to stderr.
#[macro_export]
macro_rules! note {
    ($($argument:tt)*) => { $crate::output::note_line(format_args!($($argument)*)) };
}

pub use crate::{announce, note, say};

/// The first write error on stdout.
static STDOUT_ERROR: OnceLock<io::Error> = OnceLock::new();

/// Writes and flushes one line to stdout.
pub fn line(text: std::fmt::Arguments<'_>) {
    write(&escape_controls(&text.to_string()));
}

/// Writes one line to stdout as it is, with its colours. The caller has escaped whatever users chose.
pub(crate) fn styled_line(line: &str) {
    write(line);
}

/// Writes a value to stdout as JSON, over several lines.
pub fn pretty_json(value: &impl Serialize) -> anyhow::Result<()> {
    write(&escape_json(serde_json::to_string_pretty(value)?));
    Ok(())
}

/// Writes a value to stdout as one line of JSON.
pub(crate) fn json_line(value: &impl Serialize) -> anyhow::Result<()> {
    write(&json(value)?);
    Ok(())
}

/// A value as one line of JSON.
pub(crate) fn json(value: &impl Serialize) -> anyhow::Result<String> {
    Ok(escape_json(serde_json::to_string(value)?))
}

fn write(text: &str) {
    let mut stdout = io::stdout().lock();
    match writeln!(stdout, "{text}").and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => drop(STDOUT_ERROR.set(error)),
        _ => {}
    }
}

/// Checks that all output was written to stdout.
///
/// # Errors
/// The first write error.
pub fn written() -> anyhow::Result<()> {
    match STDOUT_ERROR.get() {
        None => Ok(()),
        Some(error) => {
            Err(io::Error::new(error.kind(), error.to_string())).context("cannot write the output")
        }
    }
}

/// Writes and flushes one line to stdout, ignoring errors.
pub fn announce_line(text: std::fmt::Arguments<'_>) {
    let mut stdout = io::stdout().lock();
    let _ =
        writeln!(stdout, "{}", escape_controls(&text.to_string())).and_then(|()| stdout.flush());
}

/// The program name for suggested commands: `roost`, if that resolves to this program.
pub fn invocation() -> String {
    std::env::args().next().unwrap_or_else(|| "roost".to_owned())
}

/// Writes one line to stderr, ignoring errors.
pub fn note_line(text: std::fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr().lock(), "{}", escape_controls(&text.to_string()));
}

/// Says why a command failed, in one line of bounded length.
pub fn complain(error: &anyhow::Error) {
    note!("roost: {}", abridge(text(&one_line(&describe(error))).into_owned()));
}

/// An error with its causes, omitting those that its message already includes.
fn describe(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Folds a text to one line.
pub(crate) fn one_line(text: &str) -> String {
    text.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Escapes terminal control characters.
fn escape_controls(text: &str) -> Cow<'_, str> {
    escape_except(text, &['\n', '\t'])
}

/// Escapes user-supplied text so that it stays on one line.
pub(crate) fn text(text: &str) -> Cow<'_, str> {
    escape(text)
}

/// Formats a user-chosen name, quoted if it would be ambiguous.
pub fn name(name: &str) -> Cow<'_, str> {
    let invisible =
        |c: char| matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
    let odd = |c: char| is_control(c) || c.is_whitespace() || c == '"' || invisible(c);
    if !name.is_empty() && !name.contains(odd) {
        return name.into();
    }
    let mut shown = String::from("\"");
    for character in name.chars() {
        if is_control(character) || invisible(character) || matches!(character, '"' | '\\') {
            shown.extend(character.escape_default());
        } else {
            shown.push(character);
        }
    }
    shown.push('"');
    shown.into()
}

/// Formats rows as a table, padding each column to its widest cell.
pub fn aligned<const N: usize>(rows: &[[String; N]]) -> Vec<String> {
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<_> = (0..N).map(width).collect();
    let line = |row: &[String; N]| {
        let cells: Vec<_> =
            row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
        cells.join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Prints a header and rows, [`aligned`].
pub fn print_table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) {
    let rows = Vec::from_iter([header.map(str::to_owned)].into_iter().chain(rows));
    aligned(&rows).iter().for_each(|row| line(format_args!("{row}")));
}

/// A time in milliseconds since the Unix epoch as RFC 3339 in UTC.
pub fn time(at_ms: u64) -> String {
    // RFC 3339 ends at the year 9999, which no log reaches.
    let at_ms = at_ms.min(253_402_300_799_000);
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(at_ms)).to_string()
}

/// A duration as a command line takes it.
pub(crate) fn period(ms: u64) -> String {
    const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
    // `humantime` would print months.
    match ms % DAY_MS {
        0 => format!("{}d", ms / DAY_MS),
        _ => humantime::format_duration(std::time::Duration::from_millis(ms)).to_string(),
    }
}

/// A number with thousands separators, for sentences: `221,597`. Tables have plain ones.
pub fn number(value: u64) -> String {
    let digits = value.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `--data DIR` for the hints, where it is needed.
pub fn data_flag(data: &Path) -> String {
    let default = std::path::absolute(roost_config::DEFAULT_DATA).ok();
    if std::path::absolute(data).ok() == default {
        return String::new();
    }
    roost_config::quote::data_flag(data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_by_thousands() {
        for (value, text) in [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (221_597, "221,597"),
            (12_345_678, "12,345,678"),
        ] {
            assert_eq!(number(value), text);
        }
    }

    #[test]
    fn times_are_utc_to_the_millisecond() {
        assert_eq!(time(1_760_000_000_007), "2025-10-09T08:53:20.007Z");
        assert_eq!(time(u64::MAX), "9999-12-31T23:59:59.000Z");
    }

    #[test]
    fn a_cause_is_said_once() {
        let error = anyhow::anyhow!("busy").context("cannot listen: busy").context("no node");
        assert_eq!(describe(&error), "no node: cannot listen: busy");
    }

    #[test]
    fn an_error_is_one_line() {
        assert_eq!(one_line("a\n  b\n\nc"), "a b c");
    }

    #[test]
    fn a_name_is_printed_as_one_unambiguous_word() {
        for plain in
            ["alice", "user:example.org", "ann@example.org", "Jürgen", "小明", "-x", "a\\b"]
        {
            assert_eq!(name(plain), plain);
        }
        for (odd, shown) in [
            ("", r#""""#),
            ("Ann Lee", r#""Ann Lee""#),
            ("bob: yes", r#""bob: yes""#),
            ("a\n2 b", r#""a\n2 b""#),
            ("a\u{1b}[2K", r#""a\u{1b}[2K""#),
            ("a\"b", r#""a\"b""#),
            ("\u{202e}ecila", r#""\u{202e}ecila""#),
            ("ali\u{200b}ce", r#""ali\u{200b}ce""#),
        ] {
            assert_eq!(name(odd), shown);
        }
    }

    #[test]
    fn a_text_is_one_line_and_keeps_its_letters() {
        assert_eq!(text("a\n\u{1b}[2J\u{9b}b"), r"a\n\u{1b}[2J\u{9b}b");
        for kept in ["C:\\new", "سلام\u{200f} 👩\u{200d}👧", "naïve"] {
            assert_eq!(text(kept), kept);
        }
    }

    #[test]
    fn json_stays_the_same_value_without_controls() {
        let value = "a\u{7f}\u{9b}2J\u{202e}\n";
        let shown = json(&value).unwrap();
        assert!(!shown.contains(is_control), "{shown:?}");
        assert_eq!(serde_json::from_str::<String>(&shown).unwrap(), value);
    }

    #[test]
    fn columns_are_aligned() {
        let rows = [["a", "bb"], ["ccc", "d"]].map(|row| row.map(str::to_owned));
        assert_eq!(aligned(&rows), ["a    bb", "ccc  d"]);
    }

    #[test]
    fn hints_name_the_data_folder_only_where_it_is_needed() {
        assert_eq!(data_flag(Path::new("./roost-data")), "");
        assert_eq!(data_flag(Path::new("/srv/roost")), " --data /srv/roost");
        assert_eq!(data_flag(Path::new("/a b's")), r" --data '/a b'\''s'");
    }
}

//! Parses a chat trace into days, users and messages.
//!
//! Each line has five tab-separated columns: day, clock (`HH:MM`), kind (`say`, `join` or `part`), user and text. It may
//! be gzipped, and in any encoding that [`Lines`] reads. Within a day, file order counts, since some traces use a
//! 12-hour clock. Only `say` lines are kept. A day's members are all its speakers in the whole file, so a message limit
//! does not change its group.

use std::collections::{HashMap, HashSet};
use std::io::BufRead;
use std::path::Path;

use anyhow::{Context as _, bail};
use data_encoding::HEXLOWER;
use roost_config::quote::excerpt;
use roost_storage::conversations::MAX_NAME_BYTES;
use roost_storage::limits::MAX_ID_BYTES;
use roost_storage::messages::MAX_BODY_BYTES;
use sha2::{Digest as _, Sha256};

use crate::limits::{MAX_TRACE_BYTES, MAX_TRACE_LINE_BYTES};
use crate::lines::{self, Lines};

/// The period of a 12-hour clock.
const HALF_DAY_MINUTES: i64 = 12 * 60;

/// A trace.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    /// The speakers' ids.
    pub(crate) users: Vec<String>,
    /// The days, in the order of their first message.
    pub(crate) days: Vec<Day>,
    /// The line of the first message beyond the limit, if there is one.
    pub(crate) first_omitted_line: Option<u64>,
    /// A hash of the file's contents.
    pub(crate) fingerprint: String,
    /// Whether its messages are played with what [`full_size`](super::full_size) adds.
    pub(crate) full_size: bool,
    text: String,
}

/// One day of a trace: a group and its messages.
#[derive(Debug)]
pub(crate) struct Day {
    /// `YYYY-MM-DD`, the group's name.
    pub(crate) name: String,
    /// The speakers, as indexes into the trace's users, in order of first appearance.
    pub(crate) members: Vec<u32>,
    /// The messages in order, up to the limit.
    pub(crate) messages: Vec<TraceMessage>,
}

/// One message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TraceMessage {
    /// Its line in the file, from 1.
    pub(crate) line: u64,
    /// Its number among the file's messages, from 1.
    pub(crate) number: usize,
    /// The sender, as an index into the trace's users.
    pub(crate) user: u32,
    /// Minutes since the day's first message.
    pub(crate) minute: u32,
    start: usize,
    len: u32,
}

impl Trace {
    /// Reads a file, keeping the first `limit` messages.
    ///
    /// # Errors
    /// The file cannot be read, or a line is not in the format; the error names the line.
    pub(crate) fn read(path: &Path, limit: usize) -> anyhow::Result<Self> {
        let name = if path == Path::new("-") { Path::new("stdin") } else { path };
        Self::parse(lines::open(path)?, limit).with_context(|| name.display().to_string())
    }

    /// Parses lines.
    pub(crate) fn parse(input: impl BufRead, limit: usize) -> anyhow::Result<Self> {
        let mut lines = Lines::new(input)?;
        let mut parser = Parser { limit, ..Parser::default() };
        let mut hash = Sha256::new();
        let (mut line, mut bytes) = (Vec::new(), 0);
        for number in 1.. {
            let named = || format!("line {number}");
            if !lines.next(&mut line, MAX_TRACE_LINE_BYTES as u64).with_context(named)? {
                break;
            }
            bytes += line.len();
            if bytes > MAX_TRACE_BYTES {
                bail!("the trace is longer than the limit of {MAX_TRACE_BYTES} bytes");
            }
            hash.update(&line);
            parser.line(number, &line).with_context(named)?;
        }
        let mut trace = parser.trace;
        // Days begin in the order of their first message, so a limit cuts off the last ones, and
        // the others keep their numbers.
        trace.days.retain(|day| !day.messages.is_empty());
        trace.fingerprint = HEXLOWER.encode(&hash.finalize()[..6]);
        Ok(trace)
    }

    /// A message's text.
    pub(crate) fn text(&self, message: &TraceMessage) -> &str {
        &self.text[message.start..message.start + message.len as usize]
    }

    /// How many messages there are.
    pub(crate) fn messages(&self) -> usize {
        self.days.iter().map(|day| day.messages.len()).sum()
    }
}

#[derive(Default)]
struct Parser {
    trace: Trace,
    limit: usize,
    taken: usize,
    users: HashMap<String, u32>,
    days: HashMap<String, usize>,
    /// One for each day.
    progress: Vec<DayProgress>,
}

#[derive(Default)]
struct DayProgress {
    /// The speakers seen so far.
    speakers: HashSet<u32>,
    /// The clock at the last message, and the minutes since the first.
    last: Option<(i64, u32)>,
}

impl Parser {
    fn line(&mut self, number: u64, line: &[u8]) -> anyhow::Result<()> {
        let line = std::str::from_utf8(line).context("not UTF-8: save the file as UTF-8")?;
        let line = line.strip_suffix('\n').unwrap_or(line);
        if line.trim().is_empty() {
            return Ok(());
        }
        let mut columns = line.splitn(5, '\t');
        let mut column = |name| {
            columns
                .next()
                .with_context(|| format!("missing column `{name}`; columns are separated by tabs"))
        };
        let (day, clock, kind, user) =
            (column("day")?, column("clock")?, column("kind")?, column("user")?);
        let [day, clock, kind, user] = [day, clock, kind, user].map(str::trim);
        match kind.to_ascii_lowercase().as_str() {
            "say" => {}
            "join" | "part" => return Ok(()),
            _ => bail!("kind \"{}\" is not say, join or part", excerpt(kind)),
        }
        let text = column("text")?;
        if text.split('\r').skip(1).any(is_event) {
            bail!("the line contains another line: save the file with consistent line endings");
        }
        let clock =
            minutes(clock).with_context(|| format!("clock \"{}\" is not HH:MM", excerpt(clock)))?;
        check_length("day", day, MAX_NAME_BYTES)?;
        check_length("user", user, MAX_ID_BYTES)?;
        check_length("text", text, MAX_BODY_BYTES)?;
        let (day, user) = (self.day(day), self.user(user)?);
        self.add_message(number, day, clock, user, text);
        Ok(())
    }

    fn add_message(&mut self, line: u64, day: usize, clock: i64, user: u32, text: &str) {
        let DayProgress { speakers, last } = &mut self.progress[day];
        let into = &mut self.trace.days[day];
        if speakers.insert(user) {
            into.members.push(user);
        }
        let minute = last.map_or(0, |(before, minute)| minute + minutes_between(before, clock));
        *last = Some((clock, minute));
        if self.taken == self.limit {
            self.trace.first_omitted_line.get_or_insert(line);
        } else {
            self.taken += 1;
            let start = self.trace.text.len();
            self.trace.text.push_str(text);
            into.messages.push(TraceMessage {
                line,
                number: self.taken,
                user,
                minute,
                start,
                len: text.len() as u32,
            });
        }
    }

    fn day(&mut self, name: &str) -> usize {
        if let Some(index) = self.days.get(name) {
            return *index;
        }
        let index = self.trace.days.len();
        self.days.insert(name.to_owned(), index);
        self.trace.days.push(Day {
            name: name.to_owned(),
            members: Vec::new(),
            messages: Vec::new(),
        });
        self.progress.push(DayProgress::default());
        index
    }

    fn user(&mut self, id: &str) -> anyhow::Result<u32> {
        if let Some(index) = self.users.get(id) {
            return Ok(*index);
        }
        let index = u32::try_from(self.trace.users.len()).context("too many users")?;
        self.users.insert(id.to_owned(), index);
        self.trace.users.push(id.to_owned());
        Ok(index)
    }
}

fn check_length(name: &str, value: &str, max: usize) -> anyhow::Result<()> {
    if value.is_empty() && name != "text" {
        bail!("column `{name}` is empty");
    }
    if value.len() > max {
        bail!("column `{name}` has more than {max} bytes");
    }
    Ok(())
}

/// Minutes since midnight, or noon on a 12-hour clock.
fn minutes(clock: &str) -> Option<i64> {
    let (hours, minutes) = clock.split_once(':')?;
    let (hours, minutes) = (hours.parse::<u8>().ok()?, minutes.parse::<u8>().ok()?);
    (hours < 24 && minutes < 60).then(|| i64::from(hours) * 60 + i64::from(minutes))
}

/// Minutes between two messages. A clock that goes back has passed noon on a 12-hour clock, or is
/// off by a little, which counts as no time.
fn minutes_between(before: i64, clock: i64) -> u32 {
    let passed = if clock >= before {
        clock - before
    } else {
        (clock - before).rem_euclid(HALF_DAY_MINUTES)
    };
    let went_back_a_little = clock < before && passed > HALF_DAY_MINUTES / 2;
    if went_back_a_little { 0 } else { passed as u32 }
}

/// Whether a message's text looks like another trace line.
fn is_event(text: &str) -> bool {
    let mut columns = text.split('\t').skip(1);
    columns.next().is_some_and(|clock| minutes(clock).is_some())
        && matches!(columns.next(), Some("say" | "join" | "part"))
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{self, BufReader, Write as _};

    use super::*;

    const SAMPLE: &str = "2004-11-15\t12:18\tsay\tu1\thi\n\
        2004-11-15\t12:18\tjoin\tu9\t\n\
        2004-11-15\t12:20\tsay\tu2\ta\tb\n\
        2004-11-16\t01:00\tsay\tu1\t\n\
        2004-11-16\t01:00\tpart\tu2\t\n\
        2004-11-15\t12:21\tsay\tu1\tagain\n";

    fn parse(text: &str, limit: usize) -> anyhow::Result<Trace> {
        Trace::parse(text.as_bytes(), limit)
    }

    #[test]
    fn a_day_is_a_group_of_those_who_speak_in_the_order_of_the_file() {
        let trace = parse(SAMPLE, usize::MAX).unwrap();
        assert_eq!(trace.users, ["u1", "u2"]);
        let names: Vec<_> =
            trace.days.iter().map(|day| (day.name.as_str(), day.members.clone())).collect();
        assert_eq!(names, [("2004-11-15", vec![0, 1]), ("2004-11-16", vec![0])]);
        let texts: Vec<_> = trace.days[0]
            .messages
            .iter()
            .map(|message| (message.line, trace.text(message)))
            .collect();
        assert_eq!(texts, [(1, "hi"), (3, "a\tb"), (6, "again")]);
        assert_eq!(trace.text(&trace.days[1].messages[0]), "");
    }

    #[test]
    fn a_limit_cuts_messages_but_not_members() {
        let trace = parse(SAMPLE, 1).unwrap();
        assert_eq!((trace.messages(), trace.days.len(), trace.first_omitted_line), (1, 1, Some(3)));
        assert_eq!(trace.days[0].members, [0, 1]);
        assert_eq!(trace.fingerprint, parse(SAMPLE, 9).unwrap().fingerprint);
    }

    #[test]
    fn gzip_is_distinguished_from_plain_text_by_its_first_bytes() {
        let temp = tempfile::tempdir().unwrap();
        let (plain, zipped) = (temp.path().join("a"), temp.path().join("b"));
        std::fs::write(&plain, SAMPLE).unwrap();
        let mut encoder =
            flate2::write::GzEncoder::new(File::create(&zipped).unwrap(), Default::default());
        encoder.write_all(SAMPLE.as_bytes()).unwrap();
        encoder.finish().unwrap();
        let read = |path: &Path| Trace::read(path, usize::MAX).unwrap().fingerprint;
        assert_eq!(read(&plain), read(&zipped));
    }

    #[test]
    fn what_is_not_in_the_format_is_an_error_that_names_the_line() {
        let long = format!("d\t00:00\tsay\tu\t{}\n", "x".repeat(MAX_BODY_BYTES + 1));
        for wrong in [
            "d\t00:00\tsay\tu\n",
            "d\t25:00\tsay\tu\thi\n",
            "d\t00:00\tshout\tu\thi\n",
            "\t00:00\tsay\tu\thi\n",
            "d\n",
            &long,
        ] {
            let error = parse(&format!("d\t00:00\tsay\tu\tok\n{wrong}"), 9).unwrap_err();
            assert!(format!("{error:#}").contains("line 2"), "{error:#}");
        }
        assert!(Trace::parse(&b"d\t00:00\tsay\tu\t\xff\n"[..], 9).is_err());
        let endless = BufReader::new(std::io::repeat(b'x'));
        assert!(format!("{:#}", Trace::parse(endless, 9).unwrap_err()).contains("line 1"));
    }

    #[test]
    fn a_file_reads_alike_however_an_editor_saved_it() {
        let fingerprint = |bytes: Vec<u8>| Trace::parse(&bytes[..], 9).unwrap().fingerprint;
        let plain = fingerprint(SAMPLE.into());
        let utf16 = |bytes: fn(u16) -> [u8; 2]| {
            format!("\u{feff}{SAMPLE}").encode_utf16().flat_map(bytes).collect()
        };
        for saved in [
            format!("\u{feff}{SAMPLE}").into(),
            SAMPLE.replace('\n', "\r\n").into(),
            SAMPLE.replace('\n', "\r").into(),
            format!("\u{feff}{SAMPLE}").replace('\n', "\r").into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            assert_eq!(fingerprint(saved), plain);
        }
        let refusal = |bytes: &[u8]| format!("{:#}", Trace::parse(bytes, 9).unwrap_err());
        let unmarked: Vec<u8> = SAMPLE.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert!(refusal(&unmarked).contains("UTF-16"));
        assert!(refusal(SAMPLE.replacen('\n', "\r", 1).as_bytes()).contains("line endings"));
        // A message may contain characters that other formats treat as line endings.
        assert_eq!(parse("d\t00:00\tsay\tu\ta\rb\n", 9).unwrap().messages(), 1);
    }

    #[test]
    fn the_clock_never_goes_back() {
        assert_eq!(minutes_between(10, 12), 2);
        assert_eq!(minutes_between(12 * 60 + 59, 60), 1);
        assert_eq!(minutes_between(100, 98), 0);
    }

    #[test]
    fn an_endless_line_in_utf16_is_refused_without_reading_it_all() {
        let endless = io::Read::chain(&[0xff_u8, 0xfe][..], io::repeat(b'a'));
        let why = Trace::parse(BufReader::new(endless), 1).unwrap_err();
        assert!(format!("{why:#}").starts_with("line 1: it has more than"), "{why:#}");
    }

    #[test]
    fn utf16_is_decoded_across_its_pieces() {
        for padding in ["", "x"] {
            let body = "😀".repeat(10_000);
            let text = format!("{padding}day\t10:00\tsay\tann\t{body}\n")
                + &format!("day\t10:00\tsay\tann\t{body}x\n").repeat(9);
            let saved = format!("\u{feff}{text}");
            let saved: Vec<u8> = saved.encode_utf16().flat_map(u16::to_be_bytes).collect();
            let trace = Trace::parse(&saved[..], usize::MAX).unwrap();
            assert_eq!(trace.fingerprint, parse(&text, usize::MAX).unwrap().fingerprint);
            assert!(Trace::parse(&saved[..saved.len() - 1], usize::MAX).is_err());
        }
    }
}

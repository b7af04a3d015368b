//! Parses input lines and sorts them externally into the order that the [plan](super::plan) needs.
//!
//! A sort key begins with a [`Section`]. A conversation's keys continue with the length of its ID,
//! the ID and a [`Part`]. A record is a line number and a value.

use std::path::Path;

use anyhow::{Context as _, ensure};
use quick_cache::unsync::Cache;
use roost_api::imports::ImportRelation;

use super::findings::{Findings, SKIPPED_FIELDS, SKIPPED_LINES, SKIPPED_MEMBERS, SKIPPED_MESSAGES};
use super::format::{Context, Line, MessageLine};
use super::spool::Sorter;
use super::unreadable::{may_restrict, message_time};
use crate::exit::{Cause, Failure};
use crate::limits::MAX_IMPORT_LINE_BYTES;
use crate::lines::{self, Lines};
use crate::progress::Progress;

/// Capacity of the cache of user IDs already passed to the sorter.
const USER_CACHE_CAPACITY: usize = 100_000;

#[derive(Clone, Copy)]
pub(super) enum Section {
    /// Every user whom a line names, at least once.
    Named,
    /// The users of each direct conversation.
    Pairs,
    Users,
    /// Blocks come last, since they would prevent contacts.
    Relations,
    Conversations,
}

#[derive(Clone, Copy)]
pub(super) enum Part {
    Head,
    Members,
    /// The message IDs that other lines name.
    References,
    Ids,
    Messages,
}

/// The start of the keys of a conversation's part.
pub(super) fn prefix(conversation: &str, part: Part) -> Vec<u8> {
    let length = (conversation.len() as u16).to_be_bytes();
    [&[Section::Conversations as u8][..], &length, conversation.as_bytes(), &[part as u8]].concat()
}

/// Extracts the conversation ID from a key that starts with a [`prefix`].
pub(super) fn conversation_in(key: &[u8]) -> String {
    String::from_utf8_lossy(&key[3..][..usize::from(u16::from_be_bytes([key[1], key[2]]))])
        .into_owned()
}

/// Orders messages of one millisecond: numeric IDs by their value, and then the others by their lines.
fn tiebreaker(id: &str) -> (u8, &str) {
    let digits = id.trim_start_matches('0');
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    match whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        true => (whole.len() as u8, digits),
        false => (u8::MAX, ""),
    }
}

fn skip_line(findings: &mut Findings, line: u64, text: &str, kind: &'static str) {
    findings.count(kind);
    if kind == SKIPPED_MESSAGES {
        findings.refused_at_ms.extend(message_time(text));
    }
    // The users of a direct conversation join without a line.
    if [SKIPPED_LINES, SKIPPED_MEMBERS].contains(&kind) && may_restrict(text) {
        findings.unskippable(line);
    }
}

pub(super) struct Input {
    pub(super) sorter: Sorter,
    pub(super) messages: u64,
    pub(super) progress: Progress,
    pub(super) context: Context,
    named: Cache<String, ()>,
}

impl Input {
    pub(super) fn new(context: Context) -> anyhow::Result<Self> {
        let progress = Progress::new("reading", 0);
        Ok(Self {
            sorter: Sorter::new()?,
            messages: 0,
            progress,
            context,
            named: Cache::new(USER_CACHE_CAPACITY),
        })
    }

    /// Reads a file, or standard input.
    pub(super) fn read(&mut self, path: &Path, findings: &mut Findings) -> anyhow::Result<()> {
        let unreadable = || format!("cannot read {}", path.display());
        let (head, input) = lines::peek_header(lines::open(path)?).with_context(unreadable)?;
        ensure!(
            head != b"PK\x03\x04",
            "this is a ZIP file; for a Slack export, use `roost import slack`"
        );
        let (mut lines, mut line, mut number) =
            (Lines::new(input).with_context(unreadable)?, Vec::new(), 0);
        let mut is_empty = true;
        while lines
            .next(&mut line, MAX_IMPORT_LINE_BYTES as u64)
            .with_context(|| format!("{}: line {}", unreadable(), number + 1))?
        {
            number += 1;
            // Files that were joined have byte order marks in the middle, and `copy` ends them with Ctrl-Z.
            let is_blank = |it: char| it.is_whitespace() || matches!(it, '\u{feff}' | '\u{1a}');
            match std::str::from_utf8(&line).map(|text| text.trim_matches(is_blank)) {
                Ok("") => continue,
                Ok(text) if is_empty && (text == "[" || text.starts_with("[{")) => {
                    let why = format!(
                        "line {number}: this is a JSON array; put each record on a line, as `jq -c '.[]'` does"
                    );
                    return Err(Failure::new(Cause::Refused, why).into());
                }
                Ok(text) => self.add(findings, number, text)?,
                Err(_) => {
                    findings.problem(
                        number,
                        "it is not UTF-8; in MySQL, use the character set utf8mb4",
                    );
                    skip_line(findings, number, &String::from_utf8_lossy(&line), SKIPPED_LINES);
                }
            }
            is_empty = false;
        }
        // The program before a pipe may have failed.
        ensure!(!is_empty, "the input is empty");
        Ok(())
    }

    pub(super) fn add(
        &mut self,
        findings: &mut Findings,
        line: u64,
        text: &str,
    ) -> anyhow::Result<()> {
        self.progress.add(1);
        let (kind, (parsed, problems)) = self.context.parse(text);
        problems.iter().for_each(|why| findings.problem(line, why));
        if parsed.is_some() {
            findings.add(SKIPPED_FIELDS, problems.len() as u64);
        }
        match parsed {
            None => skip_line(findings, line, text, kind),
            Some(Line::User(it)) => {
                self.name([&it.user.id])?;
                self.sorter
                    .push(&[&[Section::Users as u8], it.user.id.as_bytes()], &(line, &it))?;
            }
            Some(Line::Relation(mut it)) => {
                self.name([&it.user, &it.other])?;
                if std::mem::take(&mut it.blocked) {
                    let block = ImportRelation {
                        user: it.user.clone(),
                        other: it.other.clone(),
                        blocked: true,
                        ..Default::default()
                    };
                    self.sorter.push(
                        &[&[Section::Relations as u8, 1], it.user.as_bytes()],
                        &(line, block),
                    )?;
                }
                self.sorter
                    .push(&[&[Section::Relations as u8, 0], it.user.as_bytes()], &(line, &it))?;
            }
            Some(Line::Conversation(id, it)) => {
                self.name(
                    it.source
                        .users
                        .iter()
                        .chain(it.readers.iter().flatten())
                        .chain(&it.description.banned),
                )?;
                if let ([a, b], None) = (&it.source.users[..], &it.source.key) {
                    let key =
                        [&[Section::Pairs as u8, a.len() as u8][..], a.as_bytes(), b.as_bytes()];
                    self.sorter.push(&key, &(line, [a, b]))?;
                }
                self.sorter.push(&[&prefix(&id, Part::Head)], &(line, it))?;
            }
            Some(Line::Member(id, it)) => {
                self.name([&it.member.user])?;
                self.refer(&id, line, [&it.read, &it.cleared_to, &it.joined_after])?;
                self.sorter.push(&[&prefix(&id, Part::Members)], &(line, it))?;
            }
            Some(Line::Message(id, it)) => self.message(&id, line, &it)?,
        }
        Ok(())
    }

    fn message(&mut self, conversation: &str, line: u64, it: &MessageLine) -> anyhow::Result<()> {
        self.messages += 1;
        self.name(
            it.message.reactions.iter().flat_map(|it| &it.users).chain([&it.message.sender]),
        )?;
        self.refer(conversation, line, [&it.reply_to, &it.thread])?;
        self.sorter.push(&[&prefix(conversation, Part::Ids), it.id.as_bytes()], &(line, &it.id))?;
        let (at_ms, (length, digits)) = (it.message.at_ms.to_be_bytes(), tiebreaker(&it.id));
        self.sorter.push(
            &[&prefix(conversation, Part::Messages), &at_ms, &[length], digits.as_bytes()],
            &(line, it),
        )
    }

    fn refer<const N: usize>(
        &mut self,
        conversation: &str,
        line: u64,
        ids: [&Option<String>; N],
    ) -> anyhow::Result<()> {
        let mut ids = ids.into_iter().flatten();
        ids.try_for_each(|id| {
            self.sorter.push(&[&prefix(conversation, Part::References)], &(line, id))
        })
    }

    fn name<'a>(&mut self, users: impl IntoIterator<Item = &'a String>) -> anyhow::Result<()> {
        for user in users {
            if self.named.get(user).is_none() {
                self.named.insert(user.clone(), ());
                self.sorter.push(&[&[Section::Named as u8], user.as_bytes()], user)?;
            }
        }
        Ok(())
    }
}

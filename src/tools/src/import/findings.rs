//! Collects an import's errors (problems) and informational counts (remarks). Problems are printed
//! immediately, since there may be millions.

use std::collections::BTreeMap;
use std::fmt::Display;

use crate::exit::{Cause, Failure};
use crate::output::{note, number, text};

pub(super) const SKIPPED_USERS: &str = "users left out";
pub(super) const SKIPPED_RELATIONS: &str = "relations left out";
pub(super) const SKIPPED_CONVERSATIONS: &str = "conversations left out";
pub(super) const SKIPPED_MEMBERS: &str = "members left out";
pub(super) const SKIPPED_MESSAGES: &str = "messages left out";
pub(super) const SKIPPED_PRESERVED: &str = "copies that a legal hold preserved, left out";
pub(super) const SKIPPED_LINES: &str = "unreadable lines left out";
pub(super) const SKIPPED_FIELDS: &str = "fields left out, or given their strictest value";

#[derive(Default)]
pub(super) struct Findings {
    pub(super) problems: u64,
    /// Whether any problem cannot be skipped.
    is_fatal: bool,
    remarks: BTreeMap<&'static str, u64>,
    /// The times of refused messages, by the fingerprint of conversation and ID. A member may have cleared its history up to one.
    pub(super) refused_at_ms: BTreeMap<u64, u64>,
    /// For an archive: the number of entries before each file, and the file's name.
    files: Vec<(u64, String)>,
}

impl Findings {
    /// Attributes the following lines to a file of an archive.
    pub(super) fn enter(&mut self, after: u64, file: &str) {
        self.files.push((after, file.to_owned()));
    }

    pub(super) fn location(&self, line: u64) -> String {
        match self.files[..self.files.partition_point(|(after, _)| *after < line)].last() {
            Some((after, file)) => format!("{file}, entry {}", line - after),
            None => format!("line {line}"),
        }
    }

    pub(super) fn problem(&mut self, line: u64, why: impl Display) {
        self.problem_without_line(&format!("{}: {why}", self.location(line)));
    }

    pub(super) fn problem_without_line(&mut self, why: &str) {
        self.problems += 1;
        note!("{}", text(why));
    }

    /// Reports a problem that `--skip-invalid` does not skip.
    pub(super) fn fatal(&mut self, why: &str) {
        (self.problems, self.is_fatal) = (self.problems + 1, true);
        note!("{}", text(why));
    }

    /// Increments an informational counter.
    pub(super) fn count(&mut self, what: &'static str) {
        self.add(what, 1);
    }

    pub(super) fn add(&mut self, what: &'static str, count: u64) {
        if count > 0 {
            *self.remarks.entry(what).or_default() += count;
        }
    }

    /// Increments the counter `what`, and prints the instance `which`.
    pub(super) fn count_and_print(&mut self, what: &'static str, which: impl Display) {
        self.count(what);
        note!("{}", text(&which.to_string()));
    }

    /// Reports a line that cannot be skipped, since somebody would get more access.
    pub(super) fn unskippable(&mut self, line: u64) {
        self.fatal(&format!(
            "{}: it may restrict somebody, so it cannot be skipped",
            self.location(line)
        ));
    }

    /// The remarks since the last call.
    pub(super) fn remarks(&mut self) -> impl Iterator<Item = String> + use<> {
        std::mem::take(&mut self.remarks)
            .into_iter()
            .map(|(what, count)| format!("{what}: {}", number(count)))
    }

    pub(super) fn verdict(&self, skips: bool) -> anyhow::Result<()> {
        let problems = match self.problems {
            0 => return Ok(()),
            1 => "1 problem".to_owned(),
            count => format!("{} problems", number(count)),
        };
        if skips && !self.is_fatal {
            note!("skipping the fields or lines of {problems}");
            return Ok(());
        }
        let hint = if self.is_fatal { "" } else { "; correct the input, or use --skip-invalid" };
        Err(Failure::new(Cause::Refused, format!("found {problems}{hint}")).into())
    }
}

//! What an import says about its input. Problems are printed as they are found, since there may be millions.

use std::collections::BTreeMap;
use std::fmt::Display;

use crate::exit::{Cause, Failure};
use crate::output::{note, number, text};

#[derive(Default)]
pub(super) struct Findings {
    pub(super) problems: u64,
    /// Whether one of them cannot be skipped.
    is_fatal: bool,
    remarks: BTreeMap<&'static str, u64>,
    /// In an archive: each file, after how many entries.
    files: Vec<(u64, String)>,
}

impl Findings {
    /// Has the lines after this one be called the entries of a file.
    pub(super) fn enter(&mut self, after: u64, file: &str) {
        self.files.push((after, file.to_owned()));
    }

    pub(super) fn place(&self, line: u64) -> String {
        match self.files[..self.files.partition_point(|(after, _)| *after < line)].last() {
            Some((after, file)) => format!("{file}, entry {}", line - after),
            None => format!("line {line}"),
        }
    }

    pub(super) fn problem(&mut self, line: u64, why: impl Display) {
        self.problems += 1;
        note!("{}", text(&format!("{}: {why}", self.place(line))));
    }

    /// Reports a problem that `--skip-invalid` does not skip.
    pub(super) fn fatal(&mut self, why: &str) {
        (self.problems, self.is_fatal) = (self.problems + 1, true);
        note!("{}", text(why));
    }

    /// Counts something that is no problem, but worth knowing.
    pub(super) fn count(&mut self, what: &'static str) {
        *self.remarks.entry(what).or_default() += 1;
    }

    pub(super) fn remarks(&self) -> impl Iterator<Item = String> {
        self.remarks.iter().map(|(what, count)| format!("{what}: {}", number(*count)))
    }

    pub(super) fn verdict(&self, skips: bool) -> anyhow::Result<()> {
        let problems = match self.problems {
            0 => return Ok(()),
            1 => "1 problem".to_owned(),
            count => format!("{} problems", number(count)),
        };
        if skips && !self.is_fatal {
            note!("skipping the lines of {problems}");
            return Ok(());
        }
        let hint = if self.is_fatal { "" } else { "; correct the input, or use --skip-invalid" };
        Err(Failure::new(Cause::Refused, format!("found {problems}{hint}")).into())
    }
}

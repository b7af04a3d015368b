//! Checks a history of client calls against Roost's promises.
//!
//! A history records each call's invocation and completion, with times and nodes, as JSON lines. The checker knows only
//! the client protocol, so it works for simulated and real clusters alike.
//!
//! Each promise has a file under `promises/`, and uses the anomaly names of Jepsen's `kafka`, `queue` and `set-full`
//! workloads. A call that timed out is *unknown*: it may take effect at any time, or never. Apart from sorting, checking
//! is linear in the history's length, thanks to server-assigned sequences. Only device cursors and dedup keys need a
//! linearizability search ([`registers`]).
//!
//! Reading order: [`history`], `recording`, [`report`], `index`, `promises`, [`linear`], [`registers`], [`svg`]. A hub and its
//! sites have other promises, and a record of their own ([`sites`]).

pub mod history;

mod recording;

pub mod report;

mod index;

mod promises;

pub mod linear;

pub mod registers;

pub mod svg;

pub mod sites;

pub use history::{Answer, Event, History, Op, Stage};
pub use report::{Report, Verdict, Violation};

/// Checks every promise.
pub fn check(history: &History) -> Report {
    let index = index::Index::new(history);
    let mut report = Report::new(&index);
    promises::check(&index, &mut report);
    registers::check(&index, &mut report);
    report.finish()
}

//! Open reports.

use super::View;
use super::notes::Noted as _;
use crate::Fault;
use crate::command::Command;
use crate::limits::MAX_OPEN_REPORTS;
use crate::model::{Report, UserId};
use crate::store::lookup::Lookup as _;
use crate::store::{keys, records};

impl View<'_> {
    /// A report, if it is open.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn report(&self, id: u64) -> Result<Option<Report>, Fault> {
        self.noted_if("a report", &keys::report(id))
    }

    /// At most so many open reports above `after`, the oldest first.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn reports(&self, after: u64, limit: usize) -> Result<Vec<Report>, Fault> {
        let notes = self.notes_after(keys::all_reports(), &keys::report(after), limit)?;
        notes.iter().map(|(_, note)| records::record("a report", note)).collect()
    }

    /// The numbers of the open reports that a user made.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn reports_by(&self, user: &UserId) -> Result<Vec<u64>, Fault> {
        let notes = self.notes_after(keys::reports_by(user), &[], MAX_OPEN_REPORTS)?;
        notes.iter().map(|(key, _)| keys::last_number(key)).collect()
    }

    /// What has to be proposed if the oldest report's time is up at `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn expired_reports(&self, now_ms: u64) -> Result<Option<Command>, Fault> {
        let is_due = |report: &Report| report.has_expired(now_ms);
        Ok(self.reports(0, 1)?.pop().filter(is_due).map(|_| Command::ExpireReports))
    }
}

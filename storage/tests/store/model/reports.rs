//! The model's open reports.

use std::collections::BTreeMap;

use compact_str::CompactString;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::limits::{MAX_OPEN_REPORTS, MAX_REASON_BYTES, REPORT_KEPT_MS, REPORTS_PER_STEP};
use roost_storage::model::{Message, Replies, Report, Reported, UserId};

use super::feed::Event;
use super::{Model, bad, too_large};

#[derive(Debug, Default)]
pub(super) struct Reports {
    open: BTreeMap<u64, Report>,
    pub(super) made: u64,
}

fn subject_of(report: &Report) -> Reported {
    match &report.message {
        Some((id, message)) => Reported::Message(id.clone(), message.seq),
        None => Reported::User(report.user.clone()),
    }
}

impl Model {
    pub(crate) fn reports(&self) -> impl Iterator<Item = &Report> {
        self.reports.open.values()
    }

    pub(super) fn open_report(
        &mut self,
        reporter: UserId,
        subject: Reported,
        reason: CompactString,
    ) -> Outcome {
        if reason.len() > MAX_REASON_BYTES {
            return Err(too_large());
        }
        self.check_there([&reporter])?;
        let own: Vec<&Report> = self.reports().filter(|it| it.reporter == reporter).collect();
        if own.iter().any(|it| it.reason == reason && subject_of(it) == subject) {
            return Ok(Reply::Done);
        }
        let is_full = own.len() == MAX_OPEN_REPORTS;
        let (user, message) = match subject {
            Reported::User(user) if self.users.contains_key(&user) => {
                self.check_there([&user])?;
                (user, None)
            }
            Reported::User(_) => return Err(Rejection::NotFound("user".to_owned())),
            Reported::Message(id, seq) => {
                self.live(&id)?;
                self.role(&reporter, &id)?;
                let message = self.visible(Some(&reporter), &id, seq)?.clone();
                let mut copy = Message { expires_at_ms: None, ..message };
                if let Some(more) = &mut copy.more {
                    (more.reactions, more.extras.mentions) = Default::default();
                    more.extras.replies = Replies::default();
                }
                (copy.sender.clone(), Some((id, copy)))
            }
        };
        if user == reporter {
            return Err(bad());
        }
        if is_full {
            return Err(too_large());
        }
        self.users.entry(reporter.clone()).or_default();
        self.reports.made += 1;
        let (id, at_ms) = (self.reports.made, self.now_ms);
        self.reports.open.insert(id, Report { id, at_ms, reporter, user, reason, message });
        self.report(Event::Report(id));
        Ok(Reply::Done)
    }

    pub(super) fn close_report(&mut self, id: u64) -> Outcome {
        let closed = self.reports.open.remove(&id);
        closed.map(|_| Reply::Deleted).ok_or_else(|| Rejection::NotFound("report".to_owned()))
    }

    pub(super) fn expire_reports(&mut self) -> Outcome {
        let oldest = self.reports().take(REPORTS_PER_STEP);
        let over = oldest.filter(|it| it.at_ms + REPORT_KEPT_MS <= self.settled_ms());
        for id in over.map(|it| it.id).collect::<Vec<_>>() {
            self.reports.open.remove(&id);
        }
        Ok(Reply::Deleted)
    }

    /// One step of a user's deletion: of its own reports, or else of those about it. Returns how many went.
    pub(super) fn forget_reports(&mut self, user: &UserId) -> usize {
        let has_own = self.reports().any(|it| it.reporter == *user);
        let goes = |it: &&Report| if has_own { it.reporter == *user } else { it.user == *user };
        let going: Vec<u64> =
            self.reports().filter(goes).take(REPORTS_PER_STEP).map(|it| it.id).collect();
        self.reports.open.retain(|id, _| !going.contains(id));
        going.len()
    }
}

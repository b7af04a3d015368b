//! Reports to moderators: kept until they are closed, they expire, or their reporter is deleted.

mod evidence;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

pub use self::evidence::{MessageReport, REPORTER_TEXT};
use crate::command::{Command, Fingerprint, Rejection, Reply};
use crate::members::rights::check_visible;
use crate::messages::revise::require_visible_message;
use crate::messages::{Message, Replies};
use crate::model::{ConversationId, UserId};
use crate::queues::spans::HotContent;
use crate::store::apply::check_size;
use crate::store::dedup::fields_fingerprint;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata, records};
use crate::users::Deletion;
use crate::users::delete::check_not_deleted;
use crate::{Fault, codec, store, version};

/// Longest reason of a report, in bytes.
pub const MAX_REASON_BYTES: usize = 1_024;
/// Maximum open reports that one user has made.
pub const MAX_OPEN_REPORTS: usize = 100;
/// How long a report stays open at most, in milliseconds (90 days).
pub const REPORT_KEPT_MS: u64 = 90 * 24 * 60 * 60 * 1_000;
/// Reports read in one step of their expiry, or of a user's deletion.
pub const REPORTS_PER_STEP: usize = 16;

/// The subject of a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reported {
    /// A user.
    User(UserId),
    /// A message, by its conversation and sequence.
    Message(ConversationId, u64),
}

/// An open report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Its number. The first one is 1, and none is used twice.
    pub id: u64,
    /// When it was made, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    pub reporter: UserId,
    /// The reported user, or the reported message's sender.
    pub user: UserId,
    pub reason: CompactString,
    /// A copy of the reported message, without mentions, reactions and lifetime. It names files, and does not hold them.
    /// If the content is not available, it is like a recalled message, whose sender is [`UserId::feed`] if unknown.
    pub message: Option<(ConversationId, Message)>,
}

impl Report {
    /// Whether it has been open for too long at `now_ms`.
    pub(crate) fn has_expired(&self, now_ms: u64) -> bool {
        self.at_ms.saturating_add(REPORT_KEPT_MS) <= now_ms
    }
}

/// Opens a report, unless the reporter has an open one with the same subject and reason.
pub(crate) fn report(
    tx: &mut Tx<'_>,
    reporter: UserId,
    subject: Reported,
    reason: CompactString,
) -> Result<Reply, Refusal> {
    check_size("bytes of `reason`", reason.len(), MAX_REASON_BYTES)?;
    check_not_deleted(tx, [&reporter])?;
    let fingerprint = fingerprint(&subject, &reason);
    let open_reports = tx.metadata_after(keys::reports_by(&reporter), &[], MAX_OPEN_REPORTS)?;
    let encoded_fingerprint = codec::encode(&fingerprint);
    if open_reports.iter().any(|(_, value)| *value == encoded_fingerprint) {
        return Ok(Reply::Done);
    }
    let (user, message) = match subject {
        Reported::User(user) => {
            check_not_deleted(tx, [&user])?;
            let record = tx.user(&user)?.filter(|_| !user.is_feed());
            record.ok_or_else(|| Rejection::NotFound("user".to_owned()))?;
            (user, None)
        }
        Reported::Message(conversation, seq) => {
            let head = tx.require_conversation(&conversation)?;
            tx.require_membership(&reporter, &conversation)?;
            check_visible(tx, Some(&reporter), (&conversation, &head), seq)?;
            let message = evidence_copy(require_visible_message(tx, &conversation, &head, seq)?);
            (message.sender.clone(), Some((conversation, message)))
        }
    };
    insert(
        tx,
        Report { id: 0, at_ms: tx.now_ms(), reporter, user, reason, message },
        open_reports.len(),
    )
}

/// Opens a report of a message, unless it adds nothing to the reporter's latest one for that message and reason.
pub(crate) fn report_message(tx: &mut Tx<'_>, request: MessageReport) -> Result<Reply, Refusal> {
    request.check()?;
    check_not_deleted(tx, [&request.reporter])?;
    let found = evidence::find(tx, &request);
    let MessageReport { reporter, conversation, seq, reason, text, .. } = request;
    let open_reports = tx.metadata_after(keys::reports_by(&reporter), &[], MAX_OPEN_REPORTS)?;
    let encoded_fingerprint =
        codec::encode(&fingerprint(&Reported::Message(conversation.clone(), seq), &reason));
    let earlier = open_reports.iter().rfind(|(_, value)| *value == encoded_fingerprint);
    let earlier =
        earlier.map(|(key, _)| indexed_report(tx, key)).transpose()?.and_then(|it| it.message);
    let message = match (found, earlier) {
        (Err(Refusal::Rejected(_)), Some(_)) => return Ok(Reply::Done),
        (Ok(new), Some((_, old))) if !evidence::is_new(&new, &old, text.as_ref()) => {
            return Ok(Reply::Done);
        }
        (found, _) => found?,
    };
    let (user, message) = (message.sender.clone(), Some((conversation, message)));
    insert(
        tx,
        Report { id: 0, at_ms: tx.now_ms(), reporter, user, reason, message },
        open_reports.len(),
    )
}

fn fingerprint(subject: &Reported, reason: &CompactString) -> Fingerprint {
    fields_fingerprint(b"report", &(subject, reason))
}

/// Numbers and stores a report. `open_reports` is the reporter's count of open reports.
fn insert(tx: &mut Tx<'_>, report: Report, open_reports: usize) -> Result<Reply, Refusal> {
    if report.user == report.reporter {
        return Err(Rejection::BadRequest("users cannot report themselves".to_owned()).into());
    }
    check_size("open reports of one user", open_reports + 1, MAX_OPEN_REPORTS)?;
    // A deletion finds only users who exist.
    tx.user_slot(&report.reporter)?;
    let id = tx.decoded_or_default::<u64>("the newest report", &keys::last_report())? + 1;
    metadata::put_value(tx, keys::last_report(), Some(&id))?;
    put(tx, &Report { id, ..report })?;
    tx.write(|to| to.push_feed(HotContent::Report { id }));
    Ok(Reply::Done)
}

fn put(tx: &mut Tx<'_>, report: &Report) -> Result<(), Fault> {
    let Report { id, reporter, user, reason, message, .. } = report;
    let subject = match message {
        Some((conversation, message)) => Reported::Message(conversation.clone(), message.seq),
        None => Reported::User(user.clone()),
    };
    metadata::put_value(tx, keys::report_by(reporter, *id), Some(&fingerprint(&subject, reason)))?;
    metadata::put_value(tx, keys::report_about(user, *id), Some(&()))?;
    metadata::put_value(tx, keys::report(*id), Some(report))
}

/// The report that an index entry names.
fn indexed_report(tx: &Tx<'_>, key: &[u8]) -> Result<Report, Fault> {
    let report = tx.decoded("a report", &keys::report(store::keys::last_number(key)?))?;
    report.ok_or_else(|| Fault::invariant("a report is listed, but missing"))
}

/// Copies a message without other users' activity and names, which their deletions would not find here.
fn evidence_copy(mut message: Message) -> Message {
    if let Some(more) = &mut message.more {
        more.reactions.clear();
        more.extras.mentions.clear();
        more.extras.replies = Replies::default();
    }
    Message { expires_at_ms: None, changed: None, ..message }
}

pub(crate) fn close(tx: &mut Tx<'_>, id: u64) -> Result<Reply, Refusal> {
    let report: Option<Report> = tx.decoded("a report", &keys::report(id))?;
    remove(tx, &report.ok_or_else(|| Rejection::NotFound("report".to_owned()))?)?;
    Ok(Reply::Deleted)
}

/// Removes a batch of the oldest reports that have expired.
pub(crate) fn expire(tx: &mut Tx<'_>) -> Result<Reply, Refusal> {
    let now_ms = tx.ledger.state.settled_ms();
    for (_, value) in tx.metadata_after(keys::all_reports(), &[], REPORTS_PER_STEP)? {
        let report: Report = records::record("a report", &value)?;
        if report.has_expired(now_ms) {
            remove(tx, &report)?;
        }
    }
    Ok(Reply::Deleted)
}

/// Removes a batch of reports by a deleted user, or reassigns those about the user to its placeholder. Returns the
/// count.
pub(crate) fn forget_user(
    tx: &mut Tx<'_>,
    user: &UserId,
    deletion: &Deletion,
) -> Result<usize, Fault> {
    let (successor, outlives_subject) = (&deletion.successor, !tx.before(version::LASTING_REPORTS));
    let mut entries = tx.metadata_after(keys::reports_by(user), &[], REPORTS_PER_STEP)?;
    if entries.is_empty() && !(outlives_subject && successor == user) {
        entries = tx.metadata_after(keys::reports_about(user), &[], REPORTS_PER_STEP)?;
    }
    for (key, _) in &entries {
        let report = indexed_report(tx, key)?;
        remove(tx, &report)?;
        if outlives_subject && report.reporter != *user {
            let message = report.message.map(|(id, old)| {
                let kept = if deletion.keeps_messages { old } else { old.recalled() };
                (id, Message { sender: successor.clone(), ..kept })
            });
            put(tx, &Report { user: successor.clone(), message, ..report })?;
        }
    }
    Ok(entries.len())
}

fn remove(tx: &mut Tx<'_>, Report { id, reporter, user, .. }: &Report) -> Result<(), Fault> {
    let keys = [keys::report(*id), keys::report_by(reporter, *id), keys::report_about(user, *id)];
    keys.into_iter().try_for_each(|key| metadata::put(tx, key, None))
}

impl View<'_> {
    /// A report, if it is open.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn report(&self, id: u64) -> Result<Option<Report>, Fault> {
        self.decoded("a report", &keys::report(id))
    }

    /// A page of open reports above `after`, the oldest first.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn reports(&self, after: u64, limit: usize) -> Result<Vec<Report>, Fault> {
        let entries = self.metadata_after(keys::all_reports(), &keys::report(after), limit)?;
        entries.iter().map(|(_, value)| records::record("a report", value)).collect()
    }

    /// The numbers of the open reports that a user made.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn reports_by(&self, user: &UserId) -> Result<Vec<u64>, Fault> {
        let entries = self.metadata_after(keys::reports_by(user), &[], MAX_OPEN_REPORTS)?;
        entries.iter().map(|(key, _)| store::keys::last_number(key)).collect()
    }

    /// The command to propose if the oldest report has expired at `now_ms`.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn expired_reports(&self, now_ms: u64) -> Result<Option<Command>, Fault> {
        let is_due = |report: &Report| report.has_expired(now_ms);
        Ok(self.reports(0, 1)?.pop().filter(is_due).map(|_| Command::ExpireReports))
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::model::UserId;
    use crate::store::keys::{key_for, with_number};

    /// A report.
    pub(crate) fn report(id: u64) -> Vec<u8> {
        with_number(all_reports(), id)
    }

    /// The prefix of the `report` keys.
    pub(super) fn all_reports() -> Vec<u8> {
        key_for(Kind::Report, "", "")
    }

    /// The number of the newest report.
    pub(crate) fn last_report() -> Vec<u8> {
        key_for(Kind::LastReport, "", "")
    }

    /// Records that a user made a report.
    pub(crate) fn report_by(user: &UserId, id: u64) -> Vec<u8> {
        with_number(reports_by(user), id)
    }

    /// The prefix of the `report_by` keys for a user.
    pub(super) fn reports_by(user: &UserId) -> Vec<u8> {
        key_for(Kind::ReportByReporter, user.as_str(), "")
    }

    /// Records that a report is about a user, or one of its messages.
    pub(crate) fn report_about(user: &UserId, id: u64) -> Vec<u8> {
        with_number(reports_about(user), id)
    }

    /// The prefix of the `report_about` keys for a user.
    pub(super) fn reports_about(user: &UserId) -> Vec<u8> {
        key_for(Kind::ReportBySubject, user.as_str(), "")
    }
}

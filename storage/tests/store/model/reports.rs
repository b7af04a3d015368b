//! Reference model: open reports.

use std::collections::BTreeMap;

use compact_str::CompactString;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::messages::{MAX_BODY_BYTES, Message, Progress, Replies};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::reports::{
    MAX_OPEN_REPORTS, MAX_REASON_BYTES, MessageReport, REPORT_KEPT_MS, REPORTER_TEXT,
    REPORTS_PER_STEP, Report, Reported,
};
use roost_storage::retention::Retention;

use super::feed::Event;
use super::{Model, bad_request, too_large};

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

fn snapshot_for_report(message: &Message) -> Message {
    let mut copy = Message { expires_at_ms: None, ..message.clone() };
    if let Some(more) = &mut copy.more {
        (more.reactions, more.extras.mentions) = Default::default();
        more.extras.replies = Replies::default();
    }
    copy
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
        self.check_exist([&reporter])?;
        let own: Vec<&Report> = self.reports().filter(|it| it.reporter == reporter).collect();
        if own.iter().any(|it| it.reason == reason && subject_of(it) == subject) {
            return Ok(Reply::Done);
        }
        let (user, message) = match subject {
            Reported::User(user) if self.users.contains_key(&user) => {
                self.check_exist([&user])?;
                (user, None)
            }
            Reported::User(_) => return Err(Rejection::NotFound("user".to_owned())),
            Reported::Message(id, seq) => {
                self.live(&id)?;
                self.role(&reporter, &id)?;
                let copy = snapshot_for_report(self.visible_message(Some(&reporter), &id, seq)?);
                (copy.sender.clone(), Some((id, copy)))
            }
        };
        self.add_report(reporter, user, reason, message)
    }

    pub(super) fn report_message(&mut self, request: &MessageReport) -> Outcome {
        let MessageReport { reporter, conversation: id, seq, reason, so_far, text, .. } =
            request.clone();
        let text = text.unwrap_or_default();
        if reason.len() > MAX_REASON_BYTES
            || text.len() > MAX_BODY_BYTES
            || so_far.is_some_and(|it| it.len() > MAX_BODY_BYTES)
        {
            return Err(too_large());
        }
        self.check_exist([&reporter])?;
        let mut seen = self.live(&id).map(drop).and_then(|()| self.seen_by_reporter(request));
        let lacks = |it: &Message| !it.body.starts_with(text.as_bytes());
        let unconfirmed = seen.as_mut().ok().filter(|it| {
            lacks(it)
                && match it.is_recalled() {
                    true => self.check_exist([&it.sender]).is_ok(),
                    false => {
                        it.progress() != Progress::Whole
                            || it.more.iter().any(|it| it.edited_at_ms.is_some())
                    }
                }
        });
        let is_unconfirmed = unconfirmed.is_some();
        if let Some(copy) = unconfirmed {
            copy.more
                .get_or_insert_default()
                .extras
                .data
                .insert(REPORTER_TEXT.into(), text.clone());
        }
        let own = self.reports().filter(|it| it.reporter == reporter && it.reason == reason);
        let earlier = own
            .filter_map(|it| it.message.as_ref())
            .filter(|(of, it)| *of == id && it.seq == seq)
            .last();
        let content =
            |it: &Message| (it.body.clone(), it.more.clone().unwrap_or_default().extras.data);
        if earlier.is_some_and(|(_, old)| {
            if is_unconfirmed {
                return !lacks(old) || content(old).1.get(REPORTER_TEXT) == Some(&text);
            }
            !seen.as_ref().is_ok_and(|new| !new.is_recalled() && content(new) != content(old))
        }) {
            return Ok(Reply::Done);
        }
        let seen = seen?;
        self.add_report(reporter, seen.sender.clone(), reason, Some((id, seen)))
    }

    fn seen_by_reporter(&self, request: &MessageReport) -> Result<Message, Rejection> {
        let MessageReport { reporter, conversation: id, seq, so_far, sender, .. } = request;
        let (known, missing) = (&self.conversations[id], Rejection::NotFound("message".to_owned()));
        let is_member = known.members.contains_key(reporter);
        let last_received =
            known.left_after.get(reporter).filter(|_| known.kind != ConversationKind::Direct);
        if !is_member && last_received.is_none_or(|last| last < seq) {
            return Err(Rejection::NotAMember);
        }
        let (left, joined) = (known.departures.get(reporter), self.joined_after(reporter, id));
        let hidden_to = [
            if is_member && left.is_some() { 0 } else { joined },
            self.preferences_for(reporter, id).cleared_to,
            known.cleared.get(reporter).copied().unwrap_or(0),
            known.tail_at_deletion as u64,
        ];
        if hidden_to.iter().any(|to| seq <= to) || *seq > self.message_count(id) {
            return Err(missing);
        }
        let index = *seq as usize - 1;
        let message = &known.messages[index];
        if index < known.soft_deleted_seq {
            let mut bare = message.recalled();
            if index < known.purged_seq {
                let peer = known.members.keys().find(|it| *it != reporter);
                let named =
                    if known.kind == ConversationKind::Direct { peer } else { sender.as_ref() };
                let named = named
                    .filter(|it| self.users.contains_key(*it) && self.check_exist([*it]).is_ok());
                bare.sender = named.cloned().unwrap_or_else(UserId::feed);
                (bare.at_ms, bare.client_id) = (0, "unknown".parse().unwrap());
            }
            return matches!(known.retention, Retention::UntilDelivered { .. })
                .then_some(bare)
                .ok_or(missing);
        }
        let missed_change = (!is_member || *seq <= joined)
            && known.changes.get(&index).zip(left).is_some_and(|(changed, left)| changed >= left);
        let is_gone = message.is_recalled()
            || request.text.is_some() && self.visible_message(None, id, *seq).is_err();
        let message = &if is_gone { message.recalled() } else { message.clone() };
        let with_text = so_far.clone().map(|body| Message { body, ..snapshot_for_report(message) });
        if is_gone {
            let with_text = with_text.filter(|_| self.check_exist([&message.sender]).is_ok());
            return Ok(with_text.unwrap_or_else(|| message.recalled()));
        }
        let is_edited =
            self.visible_message(None, id, *seq)?.more.iter().any(|it| it.edited_at_ms.is_some());
        Ok(with_text.unwrap_or_else(|| {
            if missed_change && is_edited {
                message.recalled()
            } else {
                snapshot_for_report(message)
            }
        }))
    }

    fn add_report(
        &mut self,
        reporter: UserId,
        user: UserId,
        reason: CompactString,
        message: Option<(ConversationId, Message)>,
    ) -> Outcome {
        if user == reporter {
            return Err(bad_request());
        }
        if self.reports().filter(|it| it.reporter == reporter).count() == MAX_OPEN_REPORTS {
            return Err(too_large());
        }
        self.users.entry(reporter.clone()).or_default();
        self.reports.made += 1;
        let (id, at_ms) = (self.reports.made, self.now_ms);
        self.reports.open.insert(id, Report { id, at_ms, reporter, user, reason, message });
        self.emit_event(Event::Report(id));
        Ok(Reply::Done)
    }

    pub(super) fn close_report(&mut self, id: u64) -> Outcome {
        let closed = self.reports.open.remove(&id);
        closed.map(|_| Reply::Deleted).ok_or_else(|| Rejection::NotFound("report".to_owned()))
    }

    pub(super) fn expire_reports(&mut self) -> Outcome {
        let oldest = self.reports().take(REPORTS_PER_STEP);
        let expired = oldest.filter(|it| it.at_ms + REPORT_KEPT_MS <= self.settled_ms());
        for id in expired.map(|it| it.id).collect::<Vec<_>>() {
            self.reports.open.remove(&id);
        }
        Ok(Reply::Deleted)
    }

    /// One step of a user's deletion: of its own reports, or else of those about it. Returns how many it changed.
    pub(super) fn erase_user_reports(
        &mut self,
        user: &UserId,
        successor: &UserId,
        keeps: bool,
    ) -> usize {
        let has_own = self.reports().any(|it| it.reporter == *user);
        if !has_own && self.threads.supports_stops && user == successor {
            return 0;
        }
        let is_expired =
            |it: &&Report| if has_own { it.reporter == *user } else { it.user == *user };
        let going: Vec<u64> =
            self.reports().filter(is_expired).take(REPORTS_PER_STEP).map(|it| it.id).collect();
        if has_own || !self.threads.supports_stops {
            self.reports.open.retain(|id, _| !going.contains(id));
            return going.len();
        }
        for id in &going {
            let report = self.reports.open.get_mut(id).unwrap();
            report.user = successor.clone();
            if let Some((_, message)) = &mut report.message {
                message.sender = successor.clone();
                if !keeps {
                    *message = message.recalled();
                }
            }
        }
        going.len()
    }
}

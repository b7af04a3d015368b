//! Authorizes message reports, and copies the message as evidence.

use bytes::Bytes;
use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::{MAX_REASON_BYTES, evidence_copy};
use crate::Fault;
use crate::command::{Rejection, maybe_copied};
use crate::conversations::ConversationKind;
use crate::members::query::MemberLookup;
use crate::members::rights::Rights as _;
use crate::messages::revise::require_visible_message;
use crate::messages::{Change, MAX_BODY_BYTES, Message, Progress};
use crate::model::{ClientId, ConversationId, UserId};
use crate::notifications::query::PreferenceLookup as _;
use crate::retention::Retention;
use crate::store::apply::check_len;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Head, Refusal, Tx};
use crate::users::query::DeletionLookup as _;

/// The `data` key under which the evidence stores an unconfirmed [`MessageReport::text`].
pub const REPORTER_TEXT: &str = "roost.reporter_text";

/// A request to report a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageReport {
    pub reporter: UserId,
    pub conversation: ConversationId,
    pub seq: u64,
    pub reason: CompactString,
    /// The text so far, if the message was streaming when the request arrived.
    #[serde(deserialize_with = "maybe_copied")]
    pub so_far: Option<Bytes>,
    /// The sender according to the reporter. Used only if the store no longer knows.
    pub sender: Option<UserId>,
    /// The text according to the reporter. Used only if the message may have changed since.
    pub text: Option<CompactString>,
}

impl MessageReport {
    /// Creates a report without the optional fields.
    pub fn new(
        reporter: UserId,
        conversation: ConversationId,
        seq: u64,
        reason: CompactString,
    ) -> Self {
        Self { reporter, conversation, seq, reason, so_far: None, sender: None, text: None }
    }

    pub(super) fn check(&self) -> Result<(), Rejection> {
        check_size("bytes of `reason`", self.reason.len(), MAX_REASON_BYTES)?;
        check_len("bytes of `text`", self.text.as_ref(), MAX_BODY_BYTES)?;
        check_len("bytes of the body", self.so_far.as_ref(), MAX_BODY_BYTES)
    }
}

fn not_found() -> Refusal {
    Rejection::NotFound("message".to_owned()).into()
}

/// The copy for a report, with the reporter's text if the store can neither confirm nor rule out that it was shown.
pub(super) fn find(tx: &Tx<'_>, report: &MessageReport) -> Result<Message, Refusal> {
    let mut message = stored_copy(tx, report)?;
    let may_differ = is_replaced(&message) || message.progress() != Progress::Whole;
    if let Some(text) = &report.text
        && may_differ
        && !message.body.starts_with(text.as_bytes())
        && !is_erased(tx, &message)?
    {
        message.more.get_or_insert_default().extras.data.insert(REPORTER_TEXT.into(), text.clone());
    }
    Ok(message)
}

fn is_replaced(message: &Message) -> bool {
    message.is_recalled() || message.more.as_ref().is_some_and(|it| it.edited_at_ms.is_some())
}

/// Whether the message may have been erased with its deleted sender. A report must not restore such text.
fn is_erased(tx: &Tx<'_>, message: &Message) -> Result<bool, Fault> {
    Ok(message.is_recalled() && tx.deletion(&message.sender)?.is_some())
}

/// The message as the reporter saw it. It is like a recalled one if only the reporter's devices still have that content.
fn stored_copy(tx: &Tx<'_>, report: &MessageReport) -> Result<Message, Refusal> {
    let (id, seq) = (&report.conversation, report.seq);
    let head = tx.require_conversation(id)?;
    let left = check_received(tx, report, &head)?;
    if seq <= head.gone_to {
        let is_delivered = matches!(head.retention, Retention::UntilDelivered { .. });
        return if is_delivered { Ok(delivered(tx, report, &head)?) } else { Err(not_found()) };
    }
    let stored = tx.messages(id, seq, seq)?.pop().ok_or_else(not_found)?;
    let is_changed_since = stored.changed.zip(left).is_some_and(|(changed, left)| changed >= left);
    let message = match require_visible_message(tx, id, &head, seq) {
        Err(Refusal::Rejected(_)) if stored.is_recalled() || report.text.is_some() => {
            stored.recalled()
        }
        found => found?,
    };
    Ok(match report.so_far.clone() {
        Some(body) if !is_erased(tx, &message)? => Message { body, ..evidence_copy(message) },
        _ if message.is_recalled() || is_changed_since && is_replaced(&message) => {
            evidence_copy(message).recalled()
        }
        _ => evidence_copy(message),
    })
}

/// Rejects a message that the reporter cannot have received. Returns when the reporter stopped receiving its changes.
fn check_received(
    tx: &Tx<'_>,
    report: &MessageReport,
    head: &Head,
) -> Result<Option<Change>, Refusal> {
    let MessageReport { reporter, conversation: id, seq, .. } = report;
    let is_member = tx.membership(reporter, id)?.is_some();
    if !is_member
        && (head.kind == ConversationKind::Direct
            || tx.stay(id, reporter)?.to.is_none_or(|to| to < *seq))
    {
        return Err(Rejection::NotAMember.into());
    }
    let cleared_to =
        tx.preferences(id, reporter)?.cleared_to.max(tx.former_member_cleared_to(id, reporter)?);
    let (is_past, left) =
        (*seq <= tx.pre_join_hidden_to(id, head.terms, reporter)?, tx.departure(reporter, id)?);
    // A member who was removed and added again may have it from the earlier stay.
    let is_hidden = is_past && !(is_member && left.is_some());
    if is_hidden || *seq <= cleared_to.max(head.recreated_after) || *seq > head.tail {
        return Err(not_found());
    }
    Ok(left.filter(|_| !is_member || is_past))
}

/// What is known of a message that was removed after its delivery.
fn delivered(tx: &Tx<'_>, report: &MessageReport, head: &Head) -> Result<Message, Fault> {
    let (id, seq) = (&report.conversation, report.seq);
    if seq >= head.first
        && let Some(slot) = tx.messages(id, seq, seq)?.pop()
    {
        return Ok(evidence_copy(slot).recalled());
    }
    let named = match head.kind {
        ConversationKind::Direct => {
            MemberLookup::members(tx, id)?.keys().find(|it| **it != report.reporter).cloned()
        }
        _ => report.sender.clone(),
    };
    let sender = match named {
        Some(user) if tx.user(&user)?.is_some() && tx.deletion(&user)?.is_none() => user,
        _ => UserId::feed(),
    };
    Ok(Message {
        seq,
        sender,
        at_ms: 0,
        body: Bytes::new(),
        content_type: None,
        client_id: ClientId::new("unknown").expect("a short ID"),
        expires_at_ms: Some(0),
        changed: None,
        more: None,
    })
}

fn reporter_text(copy: &Message) -> Option<&CompactString> {
    copy.more.as_ref()?.extras.data.get(REPORTER_TEXT)
}

/// Whether a copy has content that an earlier one lacks. If it needs the reporter's `text`, only that counts.
pub(super) fn is_new(new: &Message, old: &Message, text: Option<&CompactString>) -> bool {
    if let Some(text) = text.filter(|text| reporter_text(new) == Some(text)) {
        return reporter_text(old) != Some(text) && !old.body.starts_with(text.as_bytes());
    }
    let [new_data, old_data] =
        [new, old].map(|it| it.more.iter().flat_map(|more| &more.extras.data));
    !new.is_recalled() && (new.body != old.body || new_data.ne(old_data))
}

//! Edits and recalls: the new version replaces the old, and every member's queue gets a reference to it.

use super::edit;
use super::edit::Edit;
use super::limits::MAX_BODY_BYTES;
use super::model::{Message, Revision};
use crate::Fault;
use crate::command::{Attempt, Fingerprint, Rejection, Reply};
use crate::files::holders;
use crate::legal_holds::{Loss, copies};
use crate::members::rights::{
    Action, as_backend, check_visible, permit, permit_revision, permit_system_revision,
};
use crate::model::{ClientId, ConversationId, UserId};
use crate::retention::expiry;
use crate::store::apply::check_size;
use crate::store::dedup;
use crate::store::dedup::{DedupKeyRef, DedupOutcome};
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Admission, Head, Refusal, Tx};
use crate::{reactions, threads, version};

/// Identifies a message.
pub(crate) struct MessageRef {
    pub(crate) conversation: ConversationId,
    pub(crate) seq: u64,
}

/// Changes a message. `original_fingerprint` identifies the original request, if it was rewritten.
pub(crate) fn revise(
    tx: &mut Tx<'_>,
    user: &UserId,
    key: MessageRef,
    client_id: &ClientId,
    attempt: Attempt,
    revision: Revision,
    original_fingerprint: Option<Fingerprint>,
) -> Result<Reply, Refusal> {
    let by_backend = revision == Revision::TakeDown;
    if by_backend {
        tx.ledger.state.require(version::PERMISSIONS)?;
    }
    let (action, body) = match &revision {
        Revision::Edit { body } => (Action::Edit, Some(&body[..])),
        Revision::Recall | Revision::TakeDown => (Action::Recall, None),
    };
    check_size("bytes of the body", body.map_or(0, <[u8]>::len), MAX_BODY_BYTES)?;
    let MessageRef { conversation, seq } = key;
    let fingerprint = original_fingerprint
        .unwrap_or_else(|| dedup::revision_fingerprint(&conversation, seq, body));
    let ticket = match tx.admit(DedupKeyRef { sender: user, client_id }, fingerprint, attempt)? {
        Admission::Duplicate(reply) => return Ok(reply),
        Admission::New(ticket) => ticket,
    };
    // `edit` decides whether it needs more than that.
    let required = if action == Action::Edit { Action::Finish } else { action };
    let check = |tx: &mut Tx<'_>| permit(tx, Some(user), &conversation, required);
    let (head, role) = if by_backend { as_backend(tx, check) } else { check(tx) }?;
    let member = (!by_backend).then_some((user, role));
    if action == Action::Recall
        && holders::recall_delivered(tx, member, (&conversation, &head), seq)?
    {
        let (user_slot, at_ms) = (tx.user_slot(user)?, tx.now_ms());
        return Ok(tx.write(|to| {
            let seq = to.tail(user_slot);
            to.record_request(ticket, DedupOutcome::Revised { seq });
            Reply::Revised { seq, at_ms }
        }));
    }
    let old = require_visible_message(tx, &conversation, &head, seq)?;
    if !by_backend {
        check_visible(tx, Some(user), (&conversation, &head), seq)?;
        permit_revision((user, role), &old.sender, action)?;
        permit_system_revision(tx, role, &old, action)?;
    }
    if let Revision::Edit { body } = revision {
        let edit = Edit { body: Some(body), ..Edit::default() };
        return edit::edit(tx, (Some(user), ticket), (&conversation, &old), edit);
    }
    let (user_slot, at_ms) = (tx.user_slot(user)?, tx.now_ms());
    recall(tx, &conversation, &old, old.recalled())?;
    Ok(tx.write(|to| {
        let seq = to.tail(user_slot);
        to.record_request(ticket, DedupOutcome::Revised { seq });
        Reply::Revised { seq, at_ms }
    }))
}

/// Replaces a message that is shown with its tombstone, and notifies the members.
pub(crate) fn recall(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    old: &Message,
    tombstone: Message,
) -> Result<(), Fault> {
    let changed = tx.logical_time();
    let slot = tx.conversation_slot(conversation)?;
    tx.load_members(slot)?;
    let is_recorded = changed.is_some();
    if is_recorded {
        tx.load_endings(conversation, old.seq)?;
    }
    copies::keep(tx, conversation, [old], Loss::Recalled)?;
    reactions::forget(tx, conversation, old)?;
    holders::release_all(tx, conversation, old)?;
    expiry::forget(tx, conversation, old)?;
    threads::forget(tx, conversation, old)?;
    tx.write(|to| {
        if is_recorded {
            to.set_ending(slot, old.seq, 0);
        }
        to.revise(slot, old, Message { changed, ..tombstone });
    });
    Ok(())
}

/// Loads a message in its stored form, or rejects the command if it is no longer visible.
pub(crate) fn require_visible_message(
    tx: &Tx<'_>,
    conversation: &ConversationId,
    head: &Head,
    seq: u64,
) -> Result<Message, Refusal> {
    let message = visible_message(tx, conversation, head, seq)?;
    Ok(message.ok_or_else(|| Rejection::NotFound("message".to_owned()))?)
}

/// Loads a message in its stored form, if it is still visible.
pub(crate) fn visible_message(
    tx: &Tx<'_>,
    conversation: &ConversationId,
    head: &Head,
    seq: u64,
) -> Result<Option<Message>, Fault> {
    let live_range = head.gone_to + 1..=head.tail;
    let message =
        if live_range.contains(&seq) { tx.messages(conversation, seq, seq)?.pop() } else { None };
    let shown_ms = tx.ledger.state.shown_ms();
    Ok(message.filter(|message| {
        head.lifetimes.end_of(message).is_none_or(|(ends_ms, _)| shown_ms < ends_ms)
    }))
}

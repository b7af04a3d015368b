//! Promise 2: each item comes from an attempted, authorised send.
//!
//! *Unexpected*: nobody sent it, or not to this user. *Aborted read*: every attempt had definitely
//! failed. *Corrupt*: no attempt or edit had this body, or no attempt these other fields. *Future read*: it was read before it was sent.

use roost_protocol::Message;

use crate::history::{Extras, Op, Stage};
use crate::index::{Index, content_of, message_of};
use crate::report::Report;

const PROMISE: u8 = 2;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for seen in &index.seen {
        for item in seen.items {
            let Some((conversation, message)) = content_of(item) else { continue };
            // An edit also reaches members who joined after the send.
            let reader = message_of(item).map(|_| seen.user);
            check_message(index, report, conversation, message, seen.event, reader);
        }
    }
    for seen in &index.histories {
        for message in seen.messages {
            check_message(index, report, seen.conversation, message, seen.event, None);
        }
    }
}

fn check_message(
    index: &Index<'_>,
    report: &mut Report,
    conversation: &str,
    message: &Message,
    event: usize,
    reader: Option<&str>,
) {
    let key = index.key(conversation, message);
    let mut found = |anomaly: &'static str, why: &str, events: &[usize]| {
        report.add(PROMISE, anomaly, || format!("{}'s send {}: {why}", key.0, key.1), events);
    };
    let Some(attempts) = index.attempts.get(&key) else {
        found("unexpected", "it was read, but never attempted", &[event]);
        return;
    };
    let mut calls = attempts.calls.iter().map(|&at| &index.calls[at]);
    let ends = |stage: Stage| calls.clone().filter(move |call| call.stage == stage);
    if ends(Stage::Ok).chain(ends(Stage::Unknown)).next().is_none() {
        let mut events: Vec<usize> =
            calls.clone().flat_map(|call| index.event_indices(call)).collect();
        events.push(event);
        found("aborted read", "every attempt had failed, and yet it was read", &events);
        return;
    }
    let Some(first) = calls.clone().next() else { return };
    if event < first.begin {
        found("future read", "it was read before it was sent", &[event, first.begin]);
    }
    let text = message.body.text();
    let same = |op: &Op| matches!(op, Op::Send { body, .. } if Some(body.as_str()) == text);
    let changes = index.changes.messages.get(&(conversation, message.seq));
    let mut edits = changes.into_iter().flat_map(|changes| &changes.edits);
    let is_edit = edits.any(|edit| edit.effect.begin < event && Some(edit.body) == text);
    // The text of an interrupted message is compared with its chunks instead.
    if !is_edit && !message.status().interrupted && !calls.clone().any(|call| same(call.op)) {
        found("corrupt", "it was read with a body that no attempt had", &[first.begin, event]);
    }
    if !calls.any(|call| has_extras(index, call.op, message, event)) {
        found("corrupt", "it was read with fields that no attempt had", &[first.begin, event]);
    }
    if let Some(user) = reader
        && !index.may_receive(first.op, user, (first.begin, event))
    {
        found("unexpected", "it is in a queue that it was not sent to", &[first.begin, event]);
    }
}

/// Whether a message has the fields of this send, but for the names of deleted users.
fn has_extras(index: &Index<'_>, op: &Op, message: &Message, event: usize) -> bool {
    let Op::Send { extras, .. } = op else { return false };
    let none = Extras::default();
    let sent = extras.as_deref().unwrap_or(&none);
    let more = message.more.as_ref().map(|more| &more.extras);
    let mut shown = Extras::of(message.content_type.as_deref(), more);
    (shown.thread, shown.streaming) = (message.status().thread, sent.streaming);
    for (shown, sent) in shown.mentions.iter_mut().zip(&sent.mentions) {
        if index.changes.may_be_deleted(sent, event) {
            shown.clone_from(sent);
        }
    }
    shown == *sent
}

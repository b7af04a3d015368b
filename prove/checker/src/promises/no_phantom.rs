//! Guarantee 2: each item comes from an attempted, authorised send.
//!
//! *Unexpected*: nobody sent it, or not to this user. *Aborted read*: every attempt had definitely
//! failed. *Corrupt*: no attempt or edit had this body, or no attempt these other fields. *Future read*: it was read before it was sent.

use roost_protocol::Message;

use crate::history::{Extras, Op, Stage};
use crate::index::Index;
use crate::index::views::Observation;
use crate::report::Report;

const GUARANTEE: u8 = 2;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for observation in index.observations() {
        check_message(index, report, &observation);
    }
}

fn check_message(index: &Index<'_>, report: &mut Report, observation: &Observation<'_>) {
    let Observation { reader, conversation, message, event, is_delivery, .. } = *observation;
    let key = index.key(conversation, message);
    let mut report_anomaly = |anomaly: &'static str, why: &str, events: &[usize]| {
        report.add(GUARANTEE, anomaly, || format!("{}'s send {}: {why}", key.0, key.1), events);
    };
    let Some(attempts) = index.attempts.get(&key) else {
        report_anomaly("unexpected", "it was read, but never attempted", &[event]);
        return;
    };
    let mut calls = attempts.calls.iter().map(|&at| &index.calls[at]);
    let calls_ending_in = |stage: Stage| calls.clone().filter(move |call| call.stage == stage);
    if calls_ending_in(Stage::Ok).chain(calls_ending_in(Stage::Unknown)).next().is_none() {
        let mut events: Vec<usize> =
            calls.clone().flat_map(|call| index.event_indices(call)).collect();
        events.push(event);
        report_anomaly("aborted read", "every attempt had failed, and yet it was read", &events);
        return;
    }
    let Some(first) = calls.clone().next() else { return };
    let evidence = [first.begin, event];
    if event < first.begin {
        report_anomaly("future read", "it was read before it was sent", &evidence);
    }
    let text = message.body.text();
    let has_same_body =
        |op: &Op| matches!(op, Op::Send { body, .. } if Some(body.as_str()) == text);
    let changes = index.changes.messages.get(&(conversation, message.seq));
    let mut edits = changes.into_iter().flat_map(|changes| &changes.edits);
    let is_edit = edits.any(|edit| edit.effect.begin < event && Some(edit.body) == text);
    // The text of an interrupted message is compared with its chunks instead.
    if !is_edit && !message.interrupted && !calls.clone().any(|call| has_same_body(call.op)) {
        report_anomaly("corrupt", "it was read with a body that no attempt had", &evidence);
    }
    if !calls.any(|call| has_extras(index, call.op, message, event)) {
        report_anomaly("corrupt", "it was read with fields that no attempt had", &evidence);
    }
    // An edit also reaches members who joined after the send.
    if is_delivery && !index.may_receive(first.op, reader, (first.begin, event)) {
        report_anomaly("unexpected", "it is in a queue that it was not sent to", &evidence);
    }
}

/// Whether a message has the fields of this send, but for the names of deleted users.
fn has_extras(index: &Index<'_>, op: &Op, message: &Message, event: usize) -> bool {
    let Op::Send { extras, .. } = op else { return false };
    let no_extras = Extras::default();
    let sent = extras.as_deref().unwrap_or(&no_extras);
    let mut observed = Extras { streaming: sent.streaming, ..Extras::of(message) };
    for (observed, sent) in observed.mentions.iter_mut().zip(&sent.mentions) {
        if index.changes.may_be_deleted(sent, event) {
            observed.clone_from(sent);
        }
    }
    observed == *sent
}

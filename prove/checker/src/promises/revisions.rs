//! Guarantees 2 and 7, for edits, recalls and reactions: a message shows only what was done to it, and all that its node
//! has applied.
//!
//! *Stale edit*: a body that an applied edit had replaced. *Recall undone*: a message whose recall was applied. *Lost
//! reaction*: fewer reactions than certainly succeeded. *Invented reaction*: more than may have.

use roost_protocol::ItemContent;

use crate::index::Index;
use crate::index::changes::{Effect, MessageChanges};
use crate::index::views::Observation;
use crate::report::Report;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for seen in &index.seen {
        let (reader, event) = (seen.user, seen.event);
        for item in seen.items {
            if let ItemContent::Reaction { conversation, reaction } = &item.content {
                let changes = index.changes.messages.get(&(conversation.as_str(), reaction.seq));
                let reaction_key = (reaction.user.as_str(), reaction.text.as_str());
                let calls = changes.and_then(|changes| changes.reactions.get(&reaction_key));
                let mut calls = calls.into_iter().flatten();
                if !calls.any(|(on, effect)| *on == reaction.on && effect.begin < event) {
                    let describe =
                        || format!("item {} of {reader}'s queue: {reaction:?}", item.seq);
                    report.add(2, "invented reaction", describe, &[event]);
                }
            }
        }
    }
    for observation in index.observations() {
        check_message(index, report, &observation);
    }
}

fn check_message(index: &Index<'_>, report: &mut Report, observation: &Observation<'_>) {
    let Observation { conversation, message, event, applied, .. } = *observation;
    let mut report_anomaly =
        |guarantee: u8, anomaly: &'static str, detail: &str, evidence: usize| {
            let describe =
                || format!("message {} of {conversation} at index {applied} {detail}", message.seq);
            report.add(guarantee, anomaly, describe, &[evidence, event]);
        };
    let observed_reactions = &message.reactions;
    let Some(changes) = index.changes.messages.get(&(conversation, message.seq)) else {
        if !observed_reactions.is_empty() {
            report_anomaly(2, "invented reaction", "has reactions, and nobody reacted", event);
        }
        return;
    };
    if let Some(recall) = changes.recalls.iter().find(|recall| recall.is_visible_at(applied)) {
        report_anomaly(7, "recall undone", "is shown, and had been recalled", recall.begin);
    }
    if let Some(edit) = superseding_edit(changes, observation) {
        report_anomaly(7, "stale edit", "has a body that had been replaced", edit);
    }
    let calls =
        |text: &str| changes.reactions.iter().filter(|((_, other), _)| *other == text).collect();
    for reaction in observed_reactions {
        let calls: Vec<_> = calls(&reaction.text);
        let users =
            calls.into_iter().filter(|(_, calls)| reaction_may_be(true, calls, observation));
        let users: Vec<&str> = users.map(|((user, _), _)| *user).collect();
        if reaction.count as usize > users.len()
            || reaction.mine && !users.contains(&observation.reader)
        {
            let detail = format!("has {reaction:?}, of {users:?}");
            report_anomaly(2, "invented reaction", &detail, event);
        }
    }
    // Former members are not shown reactions.
    let begin = index.stored.get(&(conversation, message.seq)).map_or(0, |stored| stored.begin);
    if changes.reactions.is_empty()
        || index.may_join_or_leave(conversation, observation.reader, (begin, event))
    {
        return;
    }
    let certain = changes.reactions.iter().filter(|((user, _), calls)| {
        !reaction_may_be(false, calls, observation) && !index.changes.may_be_deleted(user, event)
    });
    let certain: Vec<&str> = certain.map(|((_, text), _)| *text).collect();
    for text in &certain {
        let count = observed_reactions
            .iter()
            .find(|other| other.text == *text)
            .map_or(0, |other| other.count);
        if (count as usize) < certain.iter().filter(|other| *other == text).count() {
            let detail = format!("has {count} reactions {text:?}, too few");
            report_anomaly(7, "lost reaction", &detail, event);
        }
    }
}

/// The start of an applied edit that certainly followed the write of the shown body.
fn superseding_edit(changes: &MessageChanges<'_>, observation: &Observation<'_>) -> Option<usize> {
    let body = observation.message.body.text();
    let edits = &changes.edits;
    let applied = edits.iter().filter(|edit| edit.effect.is_visible_at(observation.applied));
    // A retry gets the response of the attempt that took effect.
    let first =
        applied.filter_map(|edit| edits.iter().find(|other| other.client_id == edit.client_id));
    let begin = first.map(|edit| edit.effect.begin).max()?;
    let mut writers = edits.iter().filter(|edit| Some(edit.body) == body);
    (!writers.any(|edit| edit.effect.may_be_within((begin, observation.event)))).then_some(begin)
}

/// Whether a user's reaction may be on, or off, in what was seen.
fn reaction_may_be(on: bool, calls: &[(bool, Effect)], observation: &Observation<'_>) -> bool {
    let applied = calls.iter().filter(|(_, effect)| effect.is_visible_at(observation.applied));
    let newest = applied.map(|(_, effect)| effect.begin).max();
    let span = (newest.unwrap_or(0), observation.event);
    newest.is_none() && !on
        || calls.iter().any(|(adds, effect)| *adds == on && effect.may_be_within(span))
}

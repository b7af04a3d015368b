//! Promises 3 and 8: the hub has each write once, unless a site lists it as refused, and its feed each message.

use std::collections::{BTreeMap, BTreeSet};

use super::timeline::Timeline;
use super::{Act, Episode, Findings, Holdings, Shown, Write};

pub(super) fn check_effects(timeline: &Timeline<'_>, hub: &Holdings, found: &mut Findings) {
    let mut stored = BTreeSet::new();
    for (id, conversation) in &hub.conversations {
        for shown in &conversation.messages {
            let message = shown.text.message;
            found.require(3, stored.insert(message), || {
                format!("the hub has message {message} twice")
            });
            let send = timeline.send_of(message);
            let is_sent = send.is_some_and(|it| it.conversation == *id && it.user == shown.sender);
            found.require(3, is_sent, || format!("nobody has sent {shown:?} to {id}"));
            check_state(timeline, shown, found);
        }
    }
    for send @ Write { message, place, .. } in timeline.sends() {
        let holdings = timeline.episode.places.get(place);
        let is_refused = holdings.is_some_and(|it| it.refused.contains(message));
        if stored.contains(message) {
            found.require(3, !is_refused, || format!("the hub has the refused message {message}"));
        } else {
            let is_recalled = timeline.recalls_of(*message).next().is_some();
            found.require(3, is_refused || is_recalled || !timeline.is_kept(send), || {
                format!(
                    "the hub lacks message {message} from {place}, which is not listed as refused"
                )
            });
        }
    }
}

/// The last change to reach the hub wins, and a recall is final.
fn check_state(timeline: &Timeline<'_>, shown: &Shown, found: &mut Findings) {
    let message = shown.text.message;
    let is_recalled = timeline.recalls_of(message).any(|it| timeline.is_certain(it));
    found.require(3, !is_recalled, || format!("the hub shows message {message} after its recall"));

    let edits = timeline.writes_of(message).filter_map(|write| match write.act {
        Act::Edit { version } => Some((write, version)),
        _ => None,
    });
    let versions = possible(timeline, 0, &edits.collect::<Vec<_>>());
    found.require(3, versions.contains(&shown.text.version), || {
        format!("the hub shows {}, but only the versions {versions:?} can be the last", shown.text)
    });

    let mut toggles = BTreeMap::from_iter(shown.reactions.iter().map(|it| (it, Vec::new())));
    for write in timeline.writes_of(message) {
        if let Act::React { reaction, on } = &write.act {
            toggles.entry(reaction).or_default().push((write, *on));
        }
    }
    for (reaction, changes) in toggles {
        let is_on = shown.reactions.contains(reaction);
        found.require(3, possible(timeline, false, &changes).contains(&is_on), || {
            let state = if is_on { "has" } else { "lacks" };
            format!("message {message} {state} the reaction {reaction} at the hub")
        });
    }
}

/// The values that a part of a message may end with: those that no certain change has replaced.
fn possible<T: Copy>(timeline: &Timeline<'_>, initial: T, changes: &[(&Write, T)]) -> Vec<T> {
    let mut certain: Vec<&Write> = changes.iter().map(|(write, _)| *write).collect();
    certain.retain(|it| timeline.is_certain(it) && !timeline.precedes_a_restore(it));
    // A restored place may take the opposite of a reaction that it has lost for no change, and then sends nothing.
    let may_return = |it: &Write| matches!(it.act, Act::React { .. }) && timeline.may_be_lost(it);
    let is_replaced = |it: &Write| certain.iter().any(|later| timeline.is_ordered(it, later));
    let stands = |write: &Write| may_return(write) || !is_replaced(write);
    let standing = changes.iter().filter(|(write, _)| stands(write)).map(|(_, value)| *value);
    standing.chain(certain.is_empty().then_some(initial)).collect()
}

pub(super) fn check_feed(episode: &Episode, hub: &Holdings, found: &mut Findings) {
    let mut events = BTreeMap::<_, usize>::new();
    for (id, seq) in &episode.feed {
        *events.entry((id, *seq)).or_default() += 1;
    }
    for (id, conversation) in &hub.conversations {
        for Shown { seq, text, .. } in &conversation.messages {
            let count = events.get(&(id, *seq)).copied().unwrap_or(0);
            found.require(8, count == 1, || format!("the feed has {count} events for {text}"));
        }
    }
}

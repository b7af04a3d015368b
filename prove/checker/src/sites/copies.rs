//! Promises 2, 4 and 5: each site has its people's conversations as the hub has them, in an order that fits their writing.

use std::collections::{BTreeMap, BTreeSet};

use super::timeline::Timeline;
use super::{Act, Conversation, Findings, Holdings, Shown};

pub(super) fn check(timeline: &Timeline<'_>, hub: &Holdings, found: &mut Findings) {
    let episode = timeline.episode;
    let nothing = Holdings::default();
    for (site, people) in &episode.people {
        let held = &episode.places.get(site).unwrap_or(&nothing).conversations;
        for id in BTreeSet::from_iter(hub.conversations.keys().chain(held.keys())) {
            let has_reader =
                |it: &&Conversation| people.iter().any(|user| it.members.contains(user));
            match (hub.conversations.get(id).filter(has_reader), held.get(id)) {
                (Some(original), Some(copy)) => {
                    compare(timeline, (site, id), original, copy, found);
                }
                (Some(_), None) => found.require(2, false, || format!("{site} lacks {id}")),
                (None, copy) => found.require(7, copy.is_none(), || {
                    format!("{site} keeps {id}, which none of its people may read")
                }),
            }
        }
    }
    for (place, holdings) in &episode.places {
        for conversation in holdings.conversations.values() {
            check_order(timeline, place, &conversation.messages, found);
        }
    }
}

fn by_message(conversation: &Conversation) -> BTreeMap<u64, &Shown> {
    conversation.messages.iter().map(|it| (it.text.message, it)).collect()
}

fn compare(
    timeline: &Timeline<'_>,
    (site, id): (&str, &str),
    original: &Conversation,
    copy: &Conversation,
    found: &mut Findings,
) {
    found.require(4, original.members == copy.members, || {
        format!("{id} has {:?} at {site}, and {:?} at the hub", copy.members, original.members)
    });
    let (there, here) = (by_message(original), by_message(copy));
    found.require(4, here.len() == copy.messages.len(), || {
        format!("{site} has a message of {id} twice")
    });
    // A site discards nothing that a restored hub has lost, and undoes no recall.
    let is_restored = timeline.was_hub_restored();
    for message in BTreeSet::from_iter(there.keys().chain(here.keys()).copied()) {
        let (original, copy) = (there.get(&message), here.get(&message));
        let agrees = match (original, copy) {
            (Some(&original), Some(copy)) => {
                let thread = if is_restored { copy.thread } else { original.thread };
                **copy == Shown { seq: copy.seq, thread, ..original.clone() }
            }
            (Some(_), None) => {
                is_restored && timeline.recalls_of(message).any(|it| timeline.may_be_lost(it))
            }
            (None, _) => {
                is_restored && timeline.send_of(message).is_some_and(|it| timeline.may_be_lost(it))
            }
        };
        found.require(4, agrees, || {
            format!("{site} shows {copy:?} of {id}, and the hub {original:?}")
        });
    }
}

/// After a restore, what a place has lost returns as history, which may come late.
fn check_order(timeline: &Timeline<'_>, place: &str, messages: &[Shown], found: &mut Findings) {
    if !timeline.episode.restores.is_empty() {
        return;
    }
    let seqs = BTreeMap::from_iter(messages.iter().map(|it| (it.text.message, it.seq)));
    let mut previous = BTreeMap::new();
    for Shown { seq, text, .. } in messages {
        let Some(send) = timeline.send_of(text.message) else { continue };
        if let Some(before) = previous.insert(&send.place, send) {
            found.require(5, !timeline.is_ordered(send, before), || {
                format!("{place} has swapped the messages {} and {}", send.message, before.message)
            });
        }
        if let Act::Send { follows: Some(seen) } = send.act {
            found.require(5, seqs.get(&seen).is_none_or(|it| it < seq), || {
                format!(
                    "{place} has message {} before {seen}, which its author had seen",
                    send.message
                )
            });
        }
    }
}

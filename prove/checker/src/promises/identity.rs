//! Guarantee 3: (user, sequence) permanently identifies one item on all nodes; (conversation, sequence) identifies one
//! message.
//!
//! *Inconsistent offset*: two reads of the same position differ. Guarantee 20 covers removed messages, and guarantees 2 and
//! 7 cover edits and reactions.

use roost_protocol::{Item, ItemContent, Message};

use crate::history::Op;
use crate::index::views::{Ack, Observation};
use crate::index::{Index, position_of};
use crate::report::Report;

const GUARANTEE: u8 = 3;
const ANOMALY: &str = "inconsistent offset";

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for seen in &index.seen {
        let Some(queue) = index.queues.get(seen.user) else { continue };
        for item in seen.items {
            let (first, event) = queue[&item.seq];
            if !is_same(first, item)
                && !is_erased(index, first, item)
                && !is_erased(index, item, first)
            {
                let describe =
                    || format!("item {} of {}'s queue has two contents", item.seq, seen.user);
                report.add(GUARANTEE, ANOMALY, describe, &[event, seen.event]);
            }
        }
    }
    for Observation { conversation, message, event, .. } in index.observations() {
        let (first, seen) = index.conversations[conversation][&message.seq];
        if first != message && !is_revised(index, conversation, first, message) {
            let describe = || format!("message {} of {conversation} has two contents", message.seq);
            report.add(GUARANTEE, ANOMALY, describe, &[seen, event]);
        }
    }
    check_replies(index, report);
}

/// Whether `item` is the known item or a later state of it. Message contents are compared separately.
fn is_same(known: &Item, item: &Item) -> bool {
    use ItemContent::{Edit, Expired, Message, Reaction, Recall, Relation};
    match (&known.content, &item.content) {
        (_, Expired) if position_of(known).is_some() => true,
        (Message { .. }, Message { .. })
        | (Edit { .. }, Edit { .. })
        | (Message { .. } | Edit { .. } | Recall { .. }, Recall { .. }) => {
            position_of(known) == position_of(item)
        }
        // These items carry the reaction count or relation as of the read.
        (Reaction { reaction: one, .. }, Reaction { reaction: other, .. }) => {
            position_of(known) == position_of(item)
                && (&one.user, &one.text, one.on) == (&other.user, &other.text, other.on)
        }
        (Relation { relation: one }, Relation { relation: other }) => one.user == other.user,
        (one, other) => one == other,
    }
}

/// Whether a reaction's item reads as an edit, as it does once the reaction's text is erased.
fn is_erased(index: &Index<'_>, before: &Item, after: &Item) -> bool {
    let (ItemContent::Reaction { conversation, reaction }, ItemContent::Edit { .. }) =
        (&before.content, &after.content)
    else {
        return false;
    };
    position_of(before) == position_of(after)
        && index.changes.may_be_unused((conversation, reaction.seq), &reaction.text)
}

/// Whether two observations of a message differ only in ways that some call explains.
fn is_revised(index: &Index<'_>, conversation: &str, one: &Message, other: &Message) -> bool {
    let changes = index.changes.messages.get(&(conversation, one.seq));
    let retention_changes = index.changes.conversations.get(conversation);
    index.key(conversation, one) == index.key(conversation, other)
        && one.at_ms == other.at_ms
        && one.files == other.files
        && (one.body.as_bytes() == other.body.as_bytes()
            || one.streaming != other.streaming
            || changes.is_some_and(|changes| !changes.edits.is_empty()))
        && (one.expires_at_ms == other.expires_at_ms
            || retention_changes.is_some_and(|changes| !changes.retention_changes.is_empty()))
}

/// Checks the message position in each reply.
fn check_replies(index: &Index<'_>, report: &mut Report) {
    for Ack { call, end, position: (conversation, seq), .. } in index.acks() {
        let Op::Send { user, client_id, .. } = call.op else { continue };
        let found = index.conversations.get(conversation).and_then(|all| all.get(&seq));
        let Some(&(message, event)) = found else { continue };
        if index.key(conversation, message) != (user.as_str(), client_id.as_str()) {
            let describe = || {
                format!(
                    "{user}'s send {client_id} was said to be message {seq} of {conversation}, which is another one"
                )
            };
            report.add(GUARANTEE, ANOMALY, describe, &[call.begin, end, event]);
        }
    }
}

//! Guarantee 20: nothing disappears without a cause.
//!
//! A message that is missing is explained by a call that began before its absence was observed and did not fail: a recall, a
//! lifetime or retention that may have ended, delivery to all, a deletion, cleared or hidden history, or eviction.
//!
//! *Expired without a cause*, *recalled without a cause*: an item in a queue. *Missing without a cause*: a page of
//! history leaves a message out. *Trimmed without a cause*: a queue's head has moved past what its limits keep. *Gone
//! too early*: the only cause would be delivery, and a device or webhook was still waiting. *No trace*: a queue has
//! neither an acknowledged message nor an expired or recalled item in its place.

use std::collections::{BTreeMap, HashMap, HashSet};

use roost_protocol::{Item, ItemContent};

use crate::history::{Answer, Op};
use crate::index::causes::{Location, Miss, Unexplained};
use crate::index::views::Ack;
use crate::index::{Index, Position, message_of, position_of};
use crate::report::Report;

const GUARANTEE: u8 = 20;
const EXPIRED: &str = "expired without a cause";

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    check_queue_items(index, report);
    check_unobserved_messages(index, report);
    check_history_pages(index, report);
    check_queue_heads(index, report);
}

fn report_missing(
    index: &Index<'_>,
    report: &mut Report,
    anomaly: &'static str,
    position: Position<'_>,
    miss: Miss<'_>,
    reason: &Unexplained<'_>,
) {
    let (anomaly, reason) = match reason {
        Unexplained::NoCause => (anomaly, "nothing explains that".to_owned()),
        Unexplained::PendingRecipient(pending_recipient) => {
            ("gone too early", pending_recipient.to_string())
        }
    };
    let reader = miss.reader.unwrap_or_default();
    let from = match miss.location {
        Location::Item(seq) => format!("item {seq} of {reader}'s queue"),
        Location::Queue => format!("{reader}'s queue"),
        Location::History => "its history".to_owned(),
    };
    let describe =
        || format!("message {} of {} is gone from {from}, and {reason}", position.1, position.0);
    let sent = index.stored.get(&position).map(|stored| stored.begin);
    report.add(GUARANTEE, anomaly, describe, &[sent.unwrap_or(miss.event), miss.event]);
}

/// Checks each item when it is first observed as expired or recalled.
fn check_queue_items(index: &Index<'_>, report: &mut Report) {
    let mut checked = HashSet::new();
    for seen in &index.seen {
        for item in seen.items {
            let miss = Miss {
                event: seen.event,
                reader: Some(seen.user),
                location: Location::Item(item.seq),
            };
            match &item.content {
                ItemContent::Expired if checked.insert((seen.user, item.seq, true)) => {
                    check_expired_item(index, report, index.queues[seen.user][&item.seq].0, miss);
                }
                ItemContent::Recall { conversation, message }
                    if checked.insert((seen.user, item.seq, false)) =>
                {
                    let position = (conversation.as_str(), message.seq);
                    if !index.may_be_recalled(position, seen.event) {
                        let anomaly = "recalled without a cause";
                        let reason = Unexplained::NoCause;
                        report_missing(index, report, anomaly, position, miss, &reason);
                    }
                }
                _ => {}
            }
        }
    }
}

/// Checks an expired item, given its most detailed observation.
fn check_expired_item<'h>(index: &Index<'h>, report: &mut Report, known: &'h Item, miss: Miss<'h>) {
    let reader = miss.reader.unwrap_or_default();
    if let Some(position) = position_of(known) {
        // Former members are not shown reactions.
        let begin = index.stored.get(&position).map_or(0, |stored| stored.begin);
        if matches!(known.content, ItemContent::Reaction { .. })
            && index.may_join_or_leave(position.0, reader, (begin, miss.event))
        {
            return;
        }
        // The queue keeps a cleared message, but not its edits and reactions.
        let is_cleared_with_message = match known.content {
            ItemContent::Edit { .. } | ItemContent::Reaction { .. } => true,
            // An edit reads as a recall once its message is recalled.
            ItemContent::Recall { .. } => {
                index.queue_seqs.get(&(reader, position)).is_none_or(|(seq, _)| *seq != known.seq)
            }
            _ => false,
        };
        if is_cleared_with_message && index.may_be_cleared(position, reader, miss.event) {
            return;
        }
        // An edit or reaction comes later in the queue than its message.
        let location = if message_of(known).is_some() { miss.location } else { Location::Queue };
        if let Err(reason) = index.explain(position, Miss { location, ..miss }) {
            report_missing(index, report, EXPIRED, position, miss, &reason);
        }
    } else if index.changes.first_removal.is_none_or(|first| first > miss.event) {
        let describe = || format!("item {} of {reader}'s queue is expired", known.seq);
        report.add(GUARANTEE, EXPIRED, describe, &[miss.event]);
    }
}

/// Acknowledged messages that a recipient's queue never showed: one of the items that could be it must have a cause.
fn check_unobserved_messages(index: &Index<'_>, report: &mut Report) {
    let mut checked = HashSet::new();
    for Ack { call, end, position, applied, .. } in index.acks() {
        let Some(stored) = index.stored.get(&position).filter(|_| checked.insert(position)) else {
            continue;
        };
        for user in index.recipients(call.op, (stored.begin, end)) {
            if !index.queue_seqs.contains_key(&(user, position))
                && let Some(highest) = index.max_queue_seq(user, position, applied)
                && let Some((anomaly, miss, reason)) =
                    find_anomaly(index, user, position, highest, end)
            {
                report_missing(index, report, anomaly, position, miss, &reason);
            }
        }
    }
}

/// The anomaly if no item up to `highest` can account for a message acknowledged at event `end`.
fn find_anomaly<'h>(
    index: &Index<'h>,
    user: &'h str,
    position: Position<'h>,
    highest: u64,
    end: usize,
) -> Option<(&'static str, Miss<'h>, Unexplained<'h>)> {
    let queue = index.queues.get(user)?;
    let miss = Miss { event: end, reader: Some(user), location: Location::Queue };
    let mut anomaly_found = ("no trace", miss, Unexplained::NoCause);
    for seq in index.min_queue_seq(user, position)..=highest {
        // An item that nobody read may be the message itself.
        let &(item, event) = queue.get(&seq)?;
        match &item.content {
            ItemContent::Recall { .. } if position_of(item) == Some(position) => return None,
            ItemContent::Expired => {
                let miss = Miss { event, reader: Some(user), location: Location::Item(seq) };
                anomaly_found = (EXPIRED, miss, index.explain(position, miss).err()?);
            }
            _ => {}
        }
    }
    Some(anomaly_found)
}

/// Checks history pages for omissions: before their last message, and after it if `more` is false.
fn check_history_pages(index: &Index<'_>, report: &mut Report) {
    let mut acknowledged: HashMap<&str, BTreeMap<u64, (u64, usize)>> = HashMap::new();
    for Ack { end, position: (conversation, seq), applied, .. } in index.acks() {
        acknowledged.entry(conversation).or_default().entry(seq).or_insert((applied, end));
    }
    let mut checked = HashSet::new();
    for call in &index.calls {
        let (
            Op::History { user, conversation, after, last },
            Some(Answer::Messages { messages, more, applied }),
            Some(event),
        ) = (call.op, call.answer, call.end)
        else {
            continue;
        };
        let is_required = |&(from, end): &(u64, usize)| match *applied {
            0 => *last && end < call.begin,
            applied => (1..=applied).contains(&from),
        };
        let mut sent = acknowledged.get(conversation.as_str()).into_iter().flatten();
        let last_required = if *more { None } else { sent.rfind(|(_, sent)| is_required(sent)) };
        let newest =
            messages.last().map(|message| message.seq).max(last_required.map(|(seq, _)| *seq));
        let returned_seqs: HashSet<u64> = messages.iter().map(|message| message.seq).collect();
        let miss = Miss { event, reader: Some(user), location: Location::History };
        for seq in after.saturating_add(1)..=newest.unwrap_or(0) {
            let position = (conversation.as_str(), seq);
            if !returned_seqs.contains(&seq)
                && checked.insert((user, position))
                && let Err(reason) = index.explain(position, miss)
            {
                report_missing(index, report, "missing without a cause", position, miss, &reason);
                break;
            }
        }
    }
}

/// Checks every queue head that a page or a connect response reports.
fn check_queue_heads(index: &Index<'_>, report: &mut Report) {
    let mut checked = HashSet::new();
    for call in &index.calls {
        let (
            Op::Pull { user, .. } | Op::Connect { user, .. },
            Some(Answer::Items { head, tail, .. } | Answer::Connected { head, tail, .. }),
            Some(event),
        ) = (call.op, call.answer, call.end)
        else {
            continue;
        };
        if *head > 1
            && checked.insert((user, *head))
            && !is_trim_explained(index, user, (*head, *tail), event)
        {
            let describe = || format!("{user}'s queue holds items {head} to {tail} only");
            report.add(GUARANTEE, "trimmed without a cause", describe, &index.event_indices(call));
        }
    }
}

fn is_trim_explained(
    index: &Index<'_>,
    user: &str,
    (head, tail): (u64, u64),
    event: usize,
) -> bool {
    let changes = &index.changes;
    // Timestamps are not monotonic, so the last trimmed message or any later one may satisfy the age limit.
    let is_old = |ms: u64| {
        let Some(queue) = index.queues.get(user) else { return true };
        let mut later = queue.range(head - 1..).filter_map(|(_, (item, _))| message_of(item));
        queue.get(&(head - 1)).and_then(|(item, _)| message_of(item)).is_none()
            || later.any(|(_, one)| changes.may_have_reached(one.at_ms.saturating_add(ms), event))
    };
    let retained_count = (tail + 1).saturating_sub(head);
    changes.may_be_deleted(user, event)
        || changes.may_evict(event)
        || changes.limits(user, event).any(|limit| {
            limit.items.is_some_and(|items| retained_count >= items) || limit.ms.is_some_and(is_old)
        })
}

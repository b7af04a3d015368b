//! Promise 1: an acknowledged send is in every recipient's queue once faults end.
//!
//! *Lost write*: a node's final read lacks it. *Lost after seen*: an item that some reader saw is gone from a node.
//! Sends that no final read covers are counted as *unseen*. A message that may have been removed before anybody saw it
//! is left to promise 20.

use std::collections::BTreeSet;

use crate::history::Answer;
use crate::index::{Attempts, Drain, Index, Key, message_of};
use crate::report::Report;

const PROMISE: u8 = 1;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for (&key, attempts) in &index.attempts {
        check_message(index, report, key, attempts);
    }
    seen_and_gone(index, report);
}

/// Checks a message at every position that was reported for it.
fn check_message<'h>(index: &Index<'h>, report: &mut Report, key: Key<'h>, attempts: &Attempts) {
    let mut checked = BTreeSet::new();
    for (call, end) in index.acknowledged(attempts) {
        let Some(Answer::Sent { conversation, seq, .. }) = call.answer else { continue };
        let position = (conversation.as_str(), *seq);
        if !checked.insert(position) {
            continue;
        }
        for user in index.recipients(call.op, index.span(attempts, end)) {
            let drains = index.drains.get(user).into_iter().flatten();
            let whole: Vec<_> = drains.filter(|(_, drain)| drain.whole).collect();
            if whole.is_empty() {
                report.unseen += 1;
                continue;
            }
            let cursor = index.queue_seqs.get(&(user, position)).map(|(seq, _)| *seq);
            let event = whole.iter().map(|(_, drain)| drain.event).min().unwrap_or(end);
            if cursor.is_none() && index.may_be_gone(position, Some(user), event) {
                continue;
            }
            report.looked_for += 1;
            for (node, drain) in whole {
                let there = match cursor {
                    Some(cursor) => cursor < drain.head || drain.seqs.contains(&cursor),
                    None => may_be_trimmed(index, user, drain, position),
                };
                if !there {
                    let what = || {
                        format!(
                            "{}'s send {} was acknowledged, and is not in {user}'s queue on node {node}",
                            key.0, key.1
                        )
                    };
                    report.add(PROMISE, "lost write", what, &[call.begin, end, drain.event]);
                }
            }
        }
    }
}

/// Whether an unobserved message may have been trimmed. Only an older message of its conversation in the queue disproves
/// that.
fn may_be_trimmed(index: &Index<'_>, user: &str, drain: &Drain, (id, seq): (&str, u64)) -> bool {
    let Some(queue) = index.queues.get(user).filter(|_| drain.head > 1) else {
        return drain.head > 1;
    };
    let kept = drain.seqs.range(drain.head..).filter_map(|kept| message_of(queue.get(kept)?.0));
    !kept.into_iter().any(|(conversation, message)| conversation == id && message.seq < seq)
}

fn seen_and_gone(index: &Index<'_>, report: &mut Report) {
    for (user, queue) in &index.queues {
        let drains = index.drains.get(user).into_iter().flatten();
        for (node, drain) in drains.filter(|(_, drain)| drain.whole) {
            for (&seq, &(_, event)) in queue.range(drain.head..) {
                if !drain.seqs.contains(&seq) {
                    let what = || {
                        format!("item {seq} of {user}'s queue was seen, and is gone on node {node}")
                    };
                    report.add(PROMISE, "lost after seen", what, &[event, drain.event]);
                }
            }
        }
    }
}

//! Guarantee 1: an acknowledged send is in every recipient's queue once faults end.
//!
//! *Lost write*: a node's final read lacks it. *Lost after seen*: an item that some reader saw is gone from a node.
//! Sends that no final read covers are counted as *unseen*. A message that may have been removed before anybody saw it
//! is left to guarantee 20.

use std::collections::BTreeSet;

use crate::history::Answer;
use crate::index::{Attempts, FinalRead, Index, Key, message_of};
use crate::report::Report;

const GUARANTEE: u8 = 1;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for (&key, attempts) in &index.attempts {
        check_message(index, report, key, attempts);
    }
    check_lost_after_seen(index, report);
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
            let final_reads = index.final_reads.get(user).into_iter().flatten();
            let complete_reads: Vec<_> =
                final_reads.filter(|(_, final_read)| final_read.is_complete).collect();
            if complete_reads.is_empty() {
                report.unseen += 1;
                continue;
            }
            let queue_seq = index.queue_seqs.get(&(user, position)).map(|(seq, _)| *seq);
            let event =
                complete_reads.iter().map(|(_, final_read)| final_read.event).min().unwrap_or(end);
            if queue_seq.is_none() && index.may_be_absent(position, Some(user), event) {
                continue;
            }
            report.looked_for += 1;
            for (node, final_read) in complete_reads {
                let is_present = match queue_seq {
                    Some(queue_seq) => {
                        queue_seq < final_read.head || final_read.seqs.contains(&queue_seq)
                    }
                    None => may_be_trimmed(index, user, final_read, position),
                };
                if !is_present {
                    let describe = || {
                        format!(
                            "{}'s send {} was acknowledged, and is not in {user}'s queue on node {node}",
                            key.0, key.1
                        )
                    };
                    report.add(
                        GUARANTEE,
                        "lost write",
                        describe,
                        &[call.begin, end, final_read.event],
                    );
                }
            }
        }
    }
}

/// Whether an unobserved message may have been trimmed. Only an older message of its conversation in the queue disproves
/// that.
fn may_be_trimmed(
    index: &Index<'_>,
    user: &str,
    final_read: &FinalRead,
    (id, seq): (&str, u64),
) -> bool {
    let Some(queue) = index.queues.get(user).filter(|_| final_read.head > 1) else {
        return final_read.head > 1;
    };
    let retained = final_read
        .seqs
        .range(final_read.head..)
        .filter_map(|retained| message_of(queue.get(retained)?.0));
    !retained.into_iter().any(|(conversation, message)| conversation == id && message.seq < seq)
}

fn check_lost_after_seen(index: &Index<'_>, report: &mut Report) {
    for (user, queue) in &index.queues {
        let final_reads = index.final_reads.get(user).into_iter().flatten();
        for (node, final_read) in final_reads.filter(|(_, final_read)| final_read.is_complete) {
            for (&seq, &(_, event)) in queue.range(final_read.head..) {
                if !final_read.seqs.contains(&seq) {
                    let describe = || {
                        format!("item {seq} of {user}'s queue was seen, and is gone on node {node}")
                    };
                    report.add(GUARANTEE, "lost after seen", describe, &[event, final_read.event]);
                }
            }
        }
    }
}

//! Guarantee 10: reference counts equal a full scan: no orphan, no dangling reference.
//!
//! A node's counts must match a read of all queues and conversations. *Count mismatch*: they do not. *Dangling
//! reference*: a queue's item names a message that its conversation, read to the end, lacks. The counts are compared
//! only where every user's queue was read on that node after its faults; and those of messages only where nothing may
//! have removed any.

use std::collections::{HashMap, HashSet};

use crate::history::Answer;
use crate::index::{Index, message_of};
use crate::promises::density::final_histories;
use crate::report::Report;

const GUARANTEE: u8 = 10;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    check_counts(index, report);
    check_dangling(index, report);
}

/// Checks the counts in each node's latest status.
fn check_counts(index: &Index<'_>, report: &mut Report) {
    let mut newest: HashMap<u64, usize> = HashMap::new();
    for (at, call) in index.calls.iter().enumerate() {
        if matches!(call.answer, Some(Answer::Status { .. })) {
            newest.insert(call.node, at);
        }
    }
    for (node, at) in newest {
        let call = &index.calls[at];
        let (Some(Answer::Status { users, messages, references, .. }), Some(event)) =
            (call.answer, call.end)
        else {
            continue;
        };
        let final_reads: Vec<_> = index
            .final_reads
            .iter()
            .filter_map(|(user, final_reads)| Some((*user, final_reads.get(&node)?)))
            .filter(|(_, final_read)| final_read.is_complete)
            .collect();
        // An empty queue may belong to a nonexistent user.
        let non_empty = final_reads.iter().filter(|(_, final_read)| final_read.tail > 0).count();
        if final_reads.len() as u64 != *users && non_empty as u64 != *users {
            continue;
        }
        let references_read: u64 = final_reads
            .iter()
            .map(|(_, final_read)| final_read.seqs.range(final_read.head..).count() as u64)
            .sum();
        let mut distinct_messages: HashSet<(&str, u64)> = HashSet::new();
        // It is unknown whether possibly removed messages are still counted.
        let mut may_have_removals = index.changes.first_removal.is_some();
        for (user, final_read) in &final_reads {
            let queue = &index.queues.get(user);
            let items = final_read.seqs.iter().filter_map(|seq| Some(queue.as_ref()?.get(seq)?.0));
            may_have_removals |= final_read.head > 1;
            let messages = items.filter_map(message_of);
            distinct_messages
                .extend(messages.map(|(conversation, message)| (conversation, message.seq)));
        }
        let comparisons = [
            ("references", *references, references_read),
            ("messages", *messages, distinct_messages.len() as u64),
        ];
        for (name, counted, found) in comparisons {
            if counted != found && !(may_have_removals && name == "messages") {
                let describe =
                    || format!("node {node} counts {counted} {name}, reading finds {found}");
                report.add(GUARANTEE, "count mismatch", describe, &[event]);
            }
        }
    }
}

fn check_dangling(index: &Index<'_>, report: &mut Report) {
    let read = final_histories(index);
    for (user, queue) in &index.queues {
        for (&seq, &(item, event)) in queue {
            let Some((conversation, message)) = message_of(item) else { continue };
            let Some(read) = read.get(conversation) else { continue };
            if read.lacks(index, (conversation, message.seq)) {
                let describe = || {
                    format!(
                        "item {seq} of {user}'s queue names message {} of {conversation}, which is not there",
                        message.seq
                    )
                };
                report.add(GUARANTEE, "dangling reference", describe, &[event, read.event]);
            }
        }
    }
}

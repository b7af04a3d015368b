//! Guarantee 9: once a send is acknowledged, all recipients have it; otherwise all or none do.
//!
//! *Partial fan-out*: in the final read, only some recipients' queues have a message; or a node that had applied an
//! acknowledged send showed a recipient's queue without it.

use std::collections::HashMap;

use crate::history::{Answer, Op};
use crate::index::{Attempts, Index, Key};
use crate::report::Report;

const GUARANTEE: u8 = 9;
const ANOMALY: &str = "partial fan-out";

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for (&key, attempts) in &index.attempts {
        check_final_reads(index, report, key, attempts);
    }
    check_by_applied_index(index, report);
}

/// Checks an observed message against the final reads, at each of its positions.
fn check_final_reads<'h>(
    index: &Index<'h>,
    report: &mut Report,
    key: Key<'h>,
    attempts: &Attempts,
) {
    let Some(&first) = attempts.calls.first() else { return };
    let op = index.calls[first].op;
    // If a message was stored again after the dedup window, the responsible attempt is unknown, and so is the membership
    // at that time.
    if !index.is_stored_once(key) {
        return;
    }
    // Unless it was acknowledged, it may have taken effect at any time.
    let until = index.acknowledged(attempts).map(|(_, end)| end).min();
    let span = index.span(attempts, until.unwrap_or(usize::MAX));
    for &position in index.positions.get(&key).into_iter().flat_map(|all| all.keys()) {
        let mut present_in: Option<(&str, usize)> = None;
        let mut missing_from: Option<(&str, usize)> = None;
        for user in index.recipients(op, span) {
            let mut final_reads =
                index.final_reads.get(user).into_iter().flat_map(|all| all.values());
            let Some(final_read) = final_reads.find(|final_read| final_read.is_complete) else {
                continue;
            };
            match index.queue_seqs.get(&(user, position)) {
                Some(&(_, event)) => present_in = Some((user, event)),
                // It may have been among the trimmed or legitimately deleted items.
                None if final_read.head > 1
                    || index.may_be_absent(position, Some(user), final_read.event) => {}
                None => missing_from = Some((user, final_read.event)),
            }
        }
        if let (Some((with, seen)), Some((without, read))) = (present_in, missing_from) {
            let describe =
                || format!("{}'s send {} reached {with} but not {without}", key.0, key.1);
            report.add(GUARANTEE, ANOMALY, describe, &[index.calls[first].begin, seen, read]);
        }
    }
}

/// Computes the sequence that each queue must reach at each applied index, and checks every page against it.
fn check_by_applied_index(index: &Index<'_>, report: &mut Report) {
    let mut required_tails: HashMap<&str, Vec<(u64, u64, usize)>> = HashMap::new();
    for ack in index.acks().filter(|ack| !ack.is_duplicate) {
        for recipient in index.candidates(ack.call.op) {
            if let Some(&(seq, _)) = index.queue_seqs.get(&(recipient, ack.position)) {
                required_tails.entry(recipient).or_default().push((ack.applied, seq, ack.end));
            }
        }
    }
    for list in required_tails.values_mut() {
        list.sort_unstable();
        // Each entry then holds the greatest sequence up to its index.
        for at in 1..list.len() {
            if list[at - 1].1 > list[at].1 {
                (list[at].1, list[at].2) = (list[at - 1].1, list[at - 1].2);
            }
        }
    }
    for call in &index.calls {
        let (Op::Pull { user, .. }, Some(Answer::Items { tail, applied, .. }), Some(end)) =
            (call.op, call.answer, call.end)
        else {
            continue;
        };
        let Some(list) = required_tails.get(user.as_str()) else { continue };
        let upto = list.partition_point(|required| required.0 <= *applied);
        let Some(&(at, seq, event)) = upto.checked_sub(1).map(|last| &list[last]) else { continue };
        if *tail < seq {
            let describe = || {
                format!(
                    "{user}'s queue on node {} at index {applied} ends at {tail}, but {seq} was there at {at}",
                    call.node
                )
            };
            report.add(GUARANTEE, ANOMALY, describe, &[event, end]);
        }
    }
}

//! Guarantee 5: the same (sender, client id) is stored once within the dedup window, and gives the same reply.
//!
//! *Duplicate*: two positions for one send, in a queue, in conversations or in replies. *Reused client id*: another body
//! was acknowledged under it. *False duplicate*: the only attempt was told that an earlier one had stored it.

use std::collections::{BTreeMap, HashMap};

use roost_protocol::limits::DEDUP_WINDOW_MS;

use crate::history::{Answer, Op};
use crate::index::{Attempts, Index, Key, Position, message_of};
use crate::report::Report;

const GUARANTEE: u8 = 5;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    for (&key, attempts) in &index.attempts {
        check_replies(index, report, key, attempts);
    }
    for (&key, positions) in &index.positions {
        check_dedup_window(report, key, positions);
    }
    check_queues(index, report);
}

/// The first reply that reported a position for the message.
struct FirstReply<'h> {
    op: &'h Op,
    event: usize,
    /// The event of the reply with `duplicate: false`. A position may have only one.
    non_duplicate_event: Option<usize>,
}

fn check_replies(index: &Index<'_>, report: &mut Report, key: Key<'_>, attempts: &Attempts) {
    let mut positions: HashMap<Position<'_>, FirstReply<'_>> = HashMap::new();
    for (call, end) in index.acknowledged(attempts) {
        let Some(Answer::Sent { conversation, seq, duplicate, .. }) = call.answer else { continue };
        let report_anomaly = |anomaly: &'static str, report: &mut Report, events: &[usize]| {
            report.add(GUARANTEE, anomaly, || format!("{}'s send {}", key.0, key.1), events);
        };
        let known = positions.entry((conversation, *seq)).or_insert(FirstReply {
            op: call.op,
            event: end,
            non_duplicate_event: None,
        });
        if !same_body(known.op, call.op) {
            report_anomaly("reused client id", report, &[known.event, call.begin, end]);
        }
        if !duplicate && let Some(event) = known.non_duplicate_event.replace(end) {
            report_anomaly("duplicate", report, &[event, end]);
        }
        if *duplicate && attempts.calls.len() == 1 {
            report_anomaly("false duplicate", report, &[call.begin, end]);
        }
    }
}

/// Every position of one message must be a dedup window after the one before.
fn check_dedup_window(
    report: &mut Report,
    key: Key<'_>,
    positions: &BTreeMap<Position<'_>, (u64, usize)>,
) {
    let mut by_time: Vec<(u64, usize)> = positions.values().copied().collect();
    by_time.sort_unstable();
    for pair in by_time.windows(2) {
        let ((first_ms, first), (next_ms, next)) = (pair[0], pair[1]);
        if next_ms - first_ms < DEDUP_WINDOW_MS {
            let describe = || {
                format!("{}'s send {} is stored at {first_ms} ms and {next_ms} ms", key.0, key.1)
            };
            report.add(GUARANTEE, "duplicate", describe, &[first, next]);
        }
    }
}

fn same_body(one: &Op, other: &Op) -> bool {
    match (one, other) {
        (Op::Send { body: a, .. }, Op::Send { body: b, .. }) => a == b,
        _ => false,
    }
}

/// A queue has each message once.
fn check_queues(index: &Index<'_>, report: &mut Report) {
    for (user, queue) in &index.queues {
        for (&seq, &(item, event)) in queue {
            let Some((conversation, message)) = message_of(item) else { continue };
            let (first, observation) = index.queue_seqs[&(*user, (conversation, message.seq))];
            if first != seq {
                let key = index.key(conversation, message);
                let describe = || {
                    format!("{}'s send {} is in {user}'s queue at {first} and {seq}", key.0, key.1)
                };
                report.add(GUARANTEE, "duplicate", describe, &[observation, event]);
            }
        }
    }
}

//! Guarantee 19: a backend that polls the event feed receives each message once, in conversation order.
//!
//! Calls are ordered by their event indices in the recorded history.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::history::{Answer, Op};
use crate::index::Index;
use crate::index::views::Ack;
use crate::report::Report;

const GUARANTEE: u8 = 19;

// Anomaly names, as the report prints them.
/// A conversation's sequence numbers have a gap that no removal explains.
const GAP: &str = "feed skip";
/// A conversation's sequence number repeats or decreases.
const DUPLICATE: &str = "told twice";
/// A message that was sent and acknowledged after the first poll is missing once the feed is drained.
const UNDELIVERED: &str = "untold write";
/// The server rejected the consumer's feed position with `not_found`.
const RESUME_FAILED: &str = "lost place";

/// The feed as one backend received it.
#[derive(Default)]
struct Consumer<'h> {
    /// The event index of its first response, after which it must receive everything.
    subscribed_at: usize,
    /// The event index at the start of the poll that drained the feed.
    drained_at: Option<usize>,
    /// Each conversation's last received sequence number, with the event that reported it.
    newest: HashMap<&'h str, (u64, usize)>,
    received: BTreeSet<(&'h str, u64)>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let mut consumers: BTreeMap<u64, Consumer<'_>> = BTreeMap::new();
    let feed_polls = index.calls.iter().filter(|call| matches!(call.op, Op::Follow {}));
    for call in feed_polls {
        if call.error == Some("not_found") {
            report.add(
                GUARANTEE,
                RESUME_FAILED,
                || "it was sent back".to_owned(),
                &index.event_indices(call),
            );
        }
        let (Some(Answer::Heard { messages, last: is_drained }), Some(end)) =
            (call.answer, call.end)
        else {
            continue;
        };
        let consumer = consumers
            .entry(call.process)
            .or_insert_with(|| Consumer { subscribed_at: end, ..Consumer::default() });
        for (conversation, seq) in messages {
            check_received(index, report, consumer, (conversation, *seq), end);
        }
        consumer.drained_at = is_drained.then_some(call.begin).or(consumer.drained_at);
    }
    for consumer in consumers.values() {
        if let Some(drained_at) = consumer.drained_at {
            for ack in index.acks().filter(|ack| !ack.is_duplicate) {
                check_undelivered(index, report, consumer, drained_at, &ack);
            }
        }
    }
}

/// Records a received message, and checks that it directly follows its conversation's previous one.
fn check_received<'h>(
    index: &Index<'_>,
    report: &mut Report,
    consumer: &mut Consumer<'h>,
    (conversation, seq): (&'h str, u64),
    event: usize,
) {
    consumer.received.insert((conversation, seq));
    let Some((previous_seq, previous_event)) = consumer.newest.insert(conversation, (seq, event))
    else {
        return;
    };
    let anomaly = match seq {
        _ if seq <= previous_seq => DUPLICATE,
        // The feed omits removed messages, so those may leave a gap.
        _ if (previous_seq + 1..seq)
            .any(|seq| !index.may_be_absent((conversation, seq), None, event)) =>
        {
            GAP
        }
        _ => return,
    };
    let describe = || format!("{conversation}: message {seq} follows {previous_seq}");
    report.add(GUARANTEE, anomaly, describe, &[previous_event, event]);
}

/// Reports `call` if it is an acknowledged send that the consumer should have received but did not.
fn check_undelivered(
    index: &Index<'_>,
    report: &mut Report,
    consumer: &Consumer<'_>,
    drained_at: usize,
    ack: &Ack<'_, '_>,
) {
    let Ack { call, end, position, .. } = *ack;
    let is_required = call.begin > consumer.subscribed_at && end < drained_at;

    if is_required
        && !consumer.received.contains(&position)
        && !index.may_be_absent(position, None, drained_at)
    {
        let describe = || format!("{}: nobody told of message {}", position.0, position.1);
        report.add(GUARANTEE, UNDELIVERED, describe, &[call.begin, end, drained_at]);
    }
}

//! Guarantee 11: timestamps come from the leader through the log, are monotonic, and are equal on all nodes.
//!
//! *Time went back*: a message is older than its predecessor in a conversation or queue. That is allowed only after a
//! clock correction or a change to a leader with another clock, and by more than normal skew; or by less, if log time
//! jumped that far in between. *Two times*: replies or items disagree on a message's timestamp.

use std::collections::HashMap;

use roost_protocol::Message;

use crate::history::Op;
use crate::index::views::Ack;
use crate::index::{Index, Position, message_of};
use crate::report::Report;

const GUARANTEE: u8 = 11;
/// Tolerated clock skew, in milliseconds.
pub(crate) const CLOCK_SKEW_MS: u64 = 60 * 1_000;

/// The timestamps in send responses.
#[derive(Default)]
struct Timestamps<'h> {
    /// Event indices and timestamps, in response order.
    by_event: Vec<(usize, u64)>,
    /// The event that acknowledged each message.
    ack_events: HashMap<Position<'h>, usize>,
}

impl<'h> Timestamps<'h> {
    fn of(index: &Index<'h>) -> Self {
        let mut stamps = Self::default();
        for ack in index.acks() {
            stamps.by_event.push((ack.end, ack.at_ms));
            stamps.ack_events.entry(ack.position).or_insert(ack.end);
        }
        stamps.by_event.sort_unstable();
        stamps
    }

    /// Whether the log's time was far from `at_ms` at some moment between two messages.
    fn has_clock_jump(&self, at_ms: u64, from: Position<'_>, to: Position<'_>) -> bool {
        let from = self.ack_events.get(&from).copied().unwrap_or(0);
        let to = self.ack_events.get(&to).copied().unwrap_or(usize::MAX);
        let mut between = self.by_event.iter().filter(|(event, _)| (from..=to).contains(event));
        between.any(|(_, other)| other.abs_diff(at_ms) > CLOCK_SKEW_MS)
    }
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let stamps = Timestamps::of(index);
    for (user, queue) in &index.queues {
        let messages = queue.values().filter_map(|&(item, event)| {
            let (conversation, message) = message_of(item)?;
            Some(((conversation, message.seq), message, event))
        });
        check_monotonic(report, &stamps, &format!("{user}'s queue"), messages);
    }
    for (conversation, messages) in &index.conversations {
        let messages = messages.iter();
        let messages =
            messages.map(|(&seq, &(message, event))| ((*conversation, seq), message, event));
        check_monotonic(report, &stamps, conversation, messages);
    }
    check_agreement(index, report);
}

fn check_monotonic<'h>(
    report: &mut Report,
    stamps: &Timestamps<'_>,
    name: &str,
    messages: impl Iterator<Item = (Position<'h>, &'h Message, usize)>,
) {
    let mut newest: Option<(u64, Position<'h>, usize)> = None;
    for (position, message, event) in messages {
        if let Some((at_ms, last, before)) = newest
            && (1..=CLOCK_SKEW_MS).contains(&at_ms.saturating_sub(message.at_ms))
            && !stamps.has_clock_jump(at_ms, last, position)
        {
            let describe = || format!("{name} goes back from {at_ms} ms to {} ms", message.at_ms);
            report.add(GUARANTEE, "time went back", describe, &[before, event]);
        }
        newest = Some((message.at_ms, position, event));
    }
}

fn check_agreement(index: &Index<'_>, report: &mut Report) {
    let mut times: HashMap<Position<'_>, (u64, usize)> = HashMap::new();
    for (&conversation, messages) in &index.conversations {
        let seen = messages.iter().map(|(&seq, &(message, event))| (seq, message.at_ms, event));
        times.extend(seen.map(|(seq, at_ms, event)| ((conversation, seq), (at_ms, event))));
    }
    for Ack { call, end, position, at_ms, .. } in index.acks() {
        let Op::Send { user, client_id, .. } = call.op else { continue };
        let (first, event) = *times.entry(position).or_insert((at_ms, end));
        if first != at_ms {
            let describe =
                || format!("{user}'s send {client_id} is of {first} ms and of {at_ms} ms");
            report.add(GUARANTEE, "two times", describe, &[event, end]);
        }
    }
}

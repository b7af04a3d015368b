//! Guarantee 11, for lifetimes: a message that has expired by log time is never shown, regardless of the reading node's
//! clock.
//!
//! *Outlived*: a node shows it after applying an entry with a later timestamp. Acknowledged sends give a lower bound for
//! the time at an applied index, unless a later one rolls the time back. A node whose clock is ahead may hide a message
//! sooner.

use crate::history::{Answer, Op};
use crate::index::{Index, message_of};
use crate::promises::log_time::CLOCK_SKEW_MS;
use crate::report::Report;

const GUARANTEE: u8 = 11;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let times = log_time_bounds(index);
    let is_jump = |pair: &&[(u64, u64, usize)]| pair[1].1 > pair[0].1.saturating_add(CLOCK_SKEW_MS);
    let jumps: Vec<_> =
        times.windows(2).filter(is_jump).map(|pair| (pair[0].1, pair[1].1)).collect();
    for call in &index.calls {
        let (messages, applied): (Vec<_>, _) = match (call.op, call.answer) {
            (Op::Pull { .. }, Some(Answer::Items { items, applied, .. })) => {
                (items.iter().filter_map(message_of).map(|(_, message)| message).collect(), applied)
            }
            (Op::Thread { .. }, Some(Answer::Messages { messages, applied, .. })) => {
                (messages.iter().collect(), applied)
            }
            (_, Some(Answer::Hits { hits, applied })) => {
                (hits.iter().map(|(_, message)| message).collect(), applied)
            }
            _ => continue,
        };
        let Some(end) = call.end else { continue };
        let upto = times.partition_point(|(bound_index, ..)| bound_index <= applied);
        if upto == times.len() {
            // Log time may have moved backwards since, in an unobserved entry.
            continue;
        }
        let Some(&(bound_index, now_ms, event)) = upto.checked_sub(1).map(|last| &times[last])
        else {
            continue;
        };
        if *applied > bound_index && times[upto].1 > now_ms.saturating_add(CLOCK_SKEW_MS) {
            // The next timestamp follows a clock jump, which may mask a rollback.
            continue;
        }
        for message in messages {
            // Between two known timestamps, time may have rolled back to the start of a jump.
            let jump =
                jumps.iter().find(|(_, to_ms)| *applied > bound_index && *to_ms > message.at_ms);
            let now_ms = jump.map_or(now_ms, |(from_ms, _)| now_ms.min(*from_ms));
            if let Some(expires_at_ms) =
                message.expires_at_ms.filter(|expiry_ms| *expiry_ms <= now_ms)
            {
                let describe = || {
                    format!(
                        "{}'s send {} ended at {expires_at_ms} ms, and is shown at index {applied}, \
                         while it was {now_ms} ms at {bound_index}",
                        message.sender, message.client_id
                    )
                };
                report.add(GUARANTEE, "outlived", describe, &[event, end]);
            }
        }
    }
}

/// Applied index → a lower bound of log time, and the event that proves it; both ascend.
fn log_time_bounds(index: &Index<'_>) -> Vec<(u64, u64, usize)> {
    let sent = index.acks().filter(|ack| !ack.is_duplicate);
    let mut times: Vec<_> = sent.map(|ack| (ack.applied, ack.at_ms, ack.end)).collect();
    times.sort_unstable();
    // A timestamp above a later one came from a fast clock. When and how far the time moved back is unknown.
    let mut later_ms = u64::MAX;
    times.reverse();
    times.retain(|(_, at_ms, _)| {
        later_ms = later_ms.min(*at_ms);
        *at_ms == later_ms
    });
    times.reverse();
    times
}

//! Guarantee 12: cursors never decrease, never pass the tail, and survive failover.
//!
//! *Cursor went back*: a response shows less than one that completed before the call began. *Cursor past the tail*: it
//! exceeds its queue's tail. *Invented cursor*: nothing acknowledged that far. This is a single pass; `registers` has
//! the stronger linearizability check.

use std::collections::HashMap;

use crate::history::{Answer, Op};
use crate::index::{Call, Index};
use crate::report::Report;

const GUARANTEE: u8 = 12;

#[derive(Default)]
struct Device {
    /// The highest cursor of a completed call, and its event.
    max_observed: (u64, usize),
    /// The highest sequence that anybody asked to acknowledge, and the event.
    max_requested: (u64, usize),
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let mut devices: HashMap<(&str, &str), Device> = HashMap::new();
    let mut floors: HashMap<usize, (u64, usize)> = HashMap::new();
    for (event, is_end, at) in index.steps() {
        let call = &index.calls[at];
        let (Op::Ack { user, device, .. } | Op::Connect { user, device, .. }) = call.op else {
            continue;
        };
        if index.may_lose_cursor(user, device) {
            continue;
        }
        let state = devices.entry((user, device)).or_default();
        if is_end {
            check_response(report, call, state, floors.remove(&at).unwrap_or_default(), event);
        } else {
            floors.insert(at, state.max_observed);
            if let Op::Ack { seq, .. } = call.op
                && *seq > state.max_requested.0
            {
                state.max_requested = (*seq, event);
            }
        }
    }
}

fn check_response(
    report: &mut Report,
    call: &Call<'_>,
    state: &mut Device,
    floor: (u64, usize),
    event: usize,
) {
    let (cursor, tail) = match call.answer {
        Some(Answer::Acked { cursor }) => (*cursor, None),
        Some(Answer::Connected { cursor, tail, .. }) => (*cursor, Some(*tail)),
        _ => return,
    };
    // A node without a leader may accept a `connect` that has `after`.
    let fresh = !matches!(call.op, Op::Connect { after: Some(_), .. });
    if fresh && cursor < floor.0 {
        let describe = || format!("a cursor of {cursor} after one of {}", floor.0);
        report.add(GUARANTEE, "cursor went back", describe, &[floor.1, call.begin, event]);
    }
    if let Op::Ack { seq, .. } = call.op
        && cursor < *seq
    {
        let describe = || format!("{seq} was acknowledged, and the cursor is {cursor}");
        report.add(GUARANTEE, "cursor went back", describe, &[call.begin, event]);
    }
    if let Some(tail) = tail
        && cursor > tail
    {
        let describe = || format!("a cursor of {cursor} with a tail of {tail}");
        report.add(GUARANTEE, "cursor past the tail", describe, &[event]);
    }
    if cursor > state.max_requested.0 {
        let describe =
            || format!("a cursor of {cursor}, and at most {} was asked for", state.max_requested.0);
        report.add(GUARANTEE, "invented cursor", describe, &[state.max_requested.1, event]);
    }
    if cursor > state.max_observed.0 {
        state.max_observed = (cursor, event);
    }
}

//! Guarantee 6: paging from a cursor returns exactly the next items, on any node.
//!
//! *Internal poll skip* and *internal nonmonotonic poll* occur within one page. *Poll skip* and *nonmonotonic poll*
//! occur between a page and its cursor, or the connection's previous push. A final page that ends below its own tail is
//! also a *poll skip*, since the client stops there.

use std::collections::HashMap;

use roost_protocol::Item;

use crate::history::{Answer, Op};
use crate::index::{Call, Index};
use crate::report::Report;

const GUARANTEE: u8 = 6;

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let mut streams = streams(index);
    for call in &index.calls {
        let (Some(Answer::Items { items, head, tail, .. }), Some(end)) = (call.answer, call.end)
        else {
            continue;
        };
        check_contiguous(report, items, end);
        match call.op {
            Op::Pull { after, .. } => {
                check_page_start(index, report, call, *after, (*head, *tail), items);
                check_page_end(index, report, call);
            }
            Op::Push { connection, .. } => {
                if let Some(stream) = streams.get_mut(connection) {
                    check_push(report, stream, items, end);
                }
            }
            _ => {}
        }
    }
}

/// Within a page, each item follows the one before.
fn check_contiguous(report: &mut Report, items: &[Item], event: usize) {
    for pair in items.windows(2) {
        let (previous, next) = (pair[0].seq, pair[1].seq);
        let anomaly = if next > previous + 1 {
            "internal poll skip"
        } else if next <= previous {
            "internal nonmonotonic poll"
        } else {
            continue;
        };
        report.add(
            GUARANTEE,
            anomaly,
            || format!("{next} follows {previous} in one page"),
            &[event],
        );
    }
}

fn check_page_start(
    index: &Index<'_>,
    report: &mut Report,
    call: &Call<'_>,
    after: u64,
    (head, tail): (u64, u64),
    items: &[Item],
) {
    let expected = (after + 1).max(head);
    let describe = |got: String| move || format!("after {after}, {expected} was expected: {got}");
    match items.first() {
        Some(item) if item.seq > expected => {
            let describe = describe(format!("{} came", item.seq));
            report.add(GUARANTEE, "poll skip", describe, &index.event_indices(call));
        }
        Some(item) if item.seq < expected => {
            let describe = describe(format!("{} came", item.seq));
            report.add(GUARANTEE, "nonmonotonic poll", describe, &index.event_indices(call));
        }
        None if tail >= expected => {
            let describe = describe(format!("nothing came, with a tail of {tail}"));
            report.add(GUARANTEE, "poll skip", describe, &index.event_indices(call));
        }
        _ => {}
    }
}

/// A page without more has everything up to its own tail.
fn check_page_end(index: &Index<'_>, report: &mut Report, call: &Call<'_>) {
    let Some(Answer::Items { items, tail, more: false, .. }) = call.answer else { return };
    let Some(last) = items.last().filter(|last| last.seq < *tail) else { return };
    let describe =
        || format!("a page ends at {} of {tail}, and says that there is no more", last.seq);
    report.add(GUARANTEE, "poll skip", describe, &index.event_indices(call));
}

/// A connection's pushes: the next sequence, and the event that fixed it.
struct Stream {
    next: u64,
    evidence: usize,
}

fn streams(index: &Index<'_>) -> HashMap<u64, Stream> {
    let connect = |call: &Call<'_>| {
        let Op::Connect { after, .. } = call.op else { return None };
        let Some(Answer::Connected { head, cursor, resumed, .. }) = call.answer else {
            return None;
        };
        let start = if *resumed { after.unwrap_or(*cursor) + 1 } else { *head };
        Some((call.id, Stream { next: start, evidence: call.end? }))
    };
    index.calls.iter().filter_map(connect).collect()
}

fn check_push(report: &mut Report, stream: &mut Stream, items: &[Item], event: usize) {
    let (Some(first), Some(last)) = (items.first(), items.last()) else { return };
    let anomaly = match first.seq.cmp(&stream.next) {
        std::cmp::Ordering::Greater => Some("poll skip"),
        std::cmp::Ordering::Less => Some("nonmonotonic poll"),
        std::cmp::Ordering::Equal => None,
    };
    if let Some(anomaly) = anomaly {
        let describe = || format!("{} was pushed where {} was next", first.seq, stream.next);
        report.add(GUARANTEE, anomaly, describe, &[stream.evidence, event]);
    }
    *stream = Stream { next: last.seq + 1, evidence: event };
}

//! Promise 19: a backend that follows the feed receives each message once, in conversation order.
//!
//! *Feed skip* and *told twice*: a gap or duplicate between a conversation's consecutive feed messages. *Untold write*:
//! a send acknowledged after the feed began is missing once the feed is drained. *Lost place*: the feed could not resume
//! from the backend's position.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::history::{Answer, Op};
use crate::index::{Call, Index};
use crate::report::Report;

const PROMISE: u8 = 19;

/// The feed as one backend received it.
#[derive(Default)]
struct Follower<'h> {
    /// The event index of its first response, after which it must receive everything.
    begun: usize,
    /// The start of the read that drained the feed.
    ended: Option<usize>,
    /// The newest message of each conversation, with the event that reported it.
    newest: HashMap<&'h str, (u64, usize)>,
    received: BTreeSet<(&'h str, u64)>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let mut followers: BTreeMap<u64, Follower<'_>> = BTreeMap::new();
    for call in index.calls.iter().filter(|call| matches!(call.op, Op::Follow {})) {
        if call.error.is_some_and(|error| error.contains("404")) {
            report.add(
                PROMISE,
                "lost place",
                || "it was sent back".to_owned(),
                &index.event_indices(call),
            );
        }
        let (Some(Answer::Heard { messages, last }), Some(end)) = (call.answer, call.end) else {
            continue;
        };
        let follower = followers
            .entry(call.process)
            .or_insert_with(|| Follower { begun: end, ..Follower::default() });
        for (conversation, seq) in messages {
            check_received(index, report, follower, (conversation, *seq), end);
        }
        follower.ended = last.then_some(call.begin).or(follower.ended);
    }
    for follower in followers.values() {
        if let Some(ended) = follower.ended {
            for call in &index.calls {
                check_undelivered(index, report, follower, ended, call);
            }
        }
    }
}

fn check_received<'h>(
    index: &Index<'_>,
    report: &mut Report,
    follower: &mut Follower<'h>,
    (conversation, seq): (&'h str, u64),
    event: usize,
) {
    follower.received.insert((conversation, seq));
    let Some((before, then)) = follower.newest.insert(conversation, (seq, event)) else { return };
    let anomaly = match seq {
        _ if seq <= before => "told twice",
        // The feed no longer reports the position of a removed message.
        _ if (before + 1..seq)
            .any(|seq| !index.may_be_absent((conversation, seq), None, event)) =>
        {
            "feed skip"
        }
        _ => return,
    };
    let what = || format!("{conversation}: message {seq} follows {before}");
    report.add(PROMISE, anomaly, what, &[then, event]);
}

fn check_undelivered(
    index: &Index<'_>,
    report: &mut Report,
    follower: &Follower<'_>,
    ended: usize,
    call: &Call<'_>,
) {
    let (Some(Answer::Sent { conversation, seq, duplicate: false, .. }), Some(end)) =
        (call.answer, call.end)
    else {
        return;
    };
    let is_required = call.begin > follower.begun && end < ended;
    let position = (conversation.as_str(), *seq);
    if is_required
        && !follower.received.contains(&position)
        && !index.may_be_absent(position, None, ended)
    {
        let what = || format!("{conversation}: nobody told of message {seq}");
        let events: Vec<usize> = index.event_indices(call).into_iter().chain([ended]).collect();
        report.add(PROMISE, "untold write", what, &events);
    }
}

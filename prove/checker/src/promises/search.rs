//! Guarantee 15, for searches: a search may omit any message, but shows none that its user cannot read.
//!
//! *Found outside*: the user is no member, and the conversation was never listed.
//! *Found deleted*: the conversation was deleted. *Found
//! hidden*: the user cleared the message, or joined after it where the past is hidden. Hits are also checked like any
//! other read, which covers recalled, edited and expired messages.
//!
//! A node that is behind may show what was readable a moment ago. A change counts once the node has applied a send that
//! began after the change had ended.

use std::collections::HashMap;

use roost_protocol::Message;

use crate::history::{Answer, Op, Stage};
use crate::index::Index;
use crate::index::changes::Effect;
use crate::report::Report;

const GUARANTEE: u8 = 15;

/// The calls that decide who reads a conversation, besides those that change a group's members.
#[derive(Default)]
struct Access<'h> {
    /// The users of a direct conversation.
    parties: Option<[&'h str; 2]>,
    /// Who cleared it, and up to which message.
    clears: Vec<(&'h str, u64, Effect)>,
    hides: Vec<Effect>,
    shows: Vec<Effect>,
    /// The event at which the first call to list it began.
    listed: Option<usize>,
}

/// A message that a search found.
struct Hit<'h> {
    user: &'h str,
    conversation: &'h str,
    message: &'h Message,
    /// The node had applied every call that ended before this event.
    horizon: usize,
    event: usize,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let (access, horizons, none) = (access(index), horizons(index), Access::default());
    for call in &index.calls {
        let (Op::Search { user, .. }, Some(Answer::Hits { hits, applied }), Some(event)) =
            (call.op, call.answer, call.end)
        else {
            continue;
        };
        let reached = &horizons[..horizons.partition_point(|(at, _)| at <= applied)];
        let horizon = reached.last().map_or(0, |(_, horizon)| *horizon);
        for (conversation, message) in hits {
            let hit = Hit { user, conversation, message, horizon, event };
            if let Some(anomaly) =
                find_anomaly(index, access.get(hit.conversation).unwrap_or(&none), &hit)
            {
                let describe = || format!("{user} finds message {} of {conversation}", message.seq);
                report.add(GUARANTEE, anomaly, describe, &[call.begin, event]);
            }
        }
    }
}

/// Applied index → the latest beginning of a send that was stored by then; both ascend.
fn horizons(index: &Index<'_>) -> Vec<(u64, usize)> {
    let sends =
        index.acks().filter(|ack| !ack.is_duplicate).map(|ack| (ack.applied, ack.call.begin));
    let mut horizons: Vec<_> = sends.collect();
    horizons.sort_unstable();
    for at in 1..horizons.len() {
        horizons[at].1 = horizons[at].1.max(horizons[at - 1].1);
    }
    horizons
}

fn access<'h>(index: &Index<'h>) -> HashMap<&'h str, Access<'h>> {
    let mut all: HashMap<&str, Access<'_>> = HashMap::new();
    for ((conversation, _), stored) in &index.stored {
        if let Op::Send { user, to: Some(to), .. } = stored.op {
            all.entry(conversation).or_default().parties = Some([user, to]);
        }
    }
    for call in index.calls.iter().filter(|call| call.stage != Stage::Fail) {
        let effect = Effect::of(call);
        match call.op {
            Op::Clear { user, conversation, to } => {
                all.entry(conversation).or_default().clears.push((user, *to, effect));
            }
            Op::HidePast { conversation } => {
                all.entry(conversation).or_default().hides.push(effect);
            }
            Op::ShowPast { conversation } => {
                all.entry(conversation).or_default().shows.push(effect);
            }
            Op::List { conversation } => {
                all.entry(conversation).or_default().listed.get_or_insert(call.begin);
            }
            _ => {}
        }
    }
    all
}

/// The anomaly, if the user surely could not read the message.
fn find_anomaly<'h>(index: &Index<'h>, access: &Access<'h>, hit: &Hit<'h>) -> Option<&'static str> {
    let Hit { user, conversation, message, horizon, event } = *hit;
    // The message existed at this event.
    let (_, stored) =
        index.positions[&index.key(conversation, message)][&(conversation, message.seq)];
    let joined = match index.group(conversation) {
        Some(group) => group.earliest_join(user, (horizon, event)),
        None => access.parties.is_none_or(|parties| parties.contains(&user)).then_some(0),
    };
    // One who only looks in sees what a member who joins now would.
    let joined = joined.or(access.listed.filter(|listed| *listed < event).map(|_| event));
    let Some(joined) = joined else { return Some("found outside") };
    let changes = index.changes.conversations.get(conversation);
    let mut deletions = changes.into_iter().flat_map(|changes| &changes.deletions);
    if deletions.any(|deletion| stored < deletion.begin && deletion.is_before(horizon)) {
        return Some("found deleted");
    }
    let mut clears = access.clears.iter();
    let is_cleared = clears
        .any(|(who, to, clear)| *who == user && message.seq <= *to && clear.is_before(horizon));
    let hides_past = access.hides.iter().any(|hide| {
        hide.is_before(horizon)
            && !access.shows.iter().any(|show| show.may_be_within((hide.begin, event)))
    });
    (is_cleared || hides_past && stored < joined).then_some("found hidden")
}

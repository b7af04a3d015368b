//! Guarantee 15, for queues: non-members receive nothing from a group, and members miss nothing.
//!
//! A queue records when its user joined and left a group; in between, it has all of the group's messages in order.
//! *Received outside*: a group's item arrived while the user was not a member. *Missed inside*: the group's sequence has
//! a gap during a membership. Only queues observed from their start without a gap are checked.

use std::collections::{BTreeSet, HashMap};

use roost_protocol::{ItemContent, MemberChange};

use crate::history::Op;
use crate::index::Index;
use crate::report::Report;

const GUARANTEE: u8 = 15;

/// A user's membership state in a group.
#[derive(Debug, Default)]
struct MemberState {
    /// Whether the user is a member, and the event that says so.
    is_member: bool,
    evidence: Option<usize>,
    /// The newest message since the user joined, and how many items had expired by then.
    newest: Option<(u64, u64)>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let groups = groups(index);
    for user in index.queues.keys() {
        check_queue(index, report, user, &groups);
    }
}

/// Conversations with observed membership changes, excluding direct ones.
fn groups<'h>(index: &Index<'h>) -> BTreeSet<&'h str> {
    let items = index.queues.values().flat_map(|queue| queue.values());
    let changed = items.filter_map(|(item, _)| match &item.content {
        ItemContent::Member { conversation, .. } => Some(conversation.as_str()),
        _ => None,
    });
    // The deletion of a direct conversation, or of one of its users, is reported in the same way.
    let mut groups: BTreeSet<&str> = changed.collect();
    for ((conversation, _), stored) in &index.stored {
        if matches!(stored.op, Op::Send { to: Some(_), .. }) {
            groups.remove(conversation);
        }
    }
    groups
}

fn check_queue(index: &Index<'_>, report: &mut Report, user: &str, groups: &BTreeSet<&str>) {
    let queue = &index.queues[user];
    if queue.keys().zip(1..).any(|(seq, expected)| *seq != expected) {
        return;
    }
    let mut expired = 0;
    let mut states: HashMap<&str, MemberState> = HashMap::new();
    for (&seq, &(item, event)) in queue {
        let conversation = match &item.content {
            ItemContent::Expired | ItemContent::Recall { .. } => {
                expired += 1;
                continue;
            }
            ItemContent::Message { conversation, .. }
            | ItemContent::Member { conversation, .. } => conversation.as_str(),
            _ => continue,
        };
        if !groups.contains(conversation) {
            continue;
        }
        let state = states.entry(conversation).or_default();
        let events: Vec<usize> = state.evidence.into_iter().chain([event]).collect();
        let describe = |detail: String| move || format!("item {seq} of {user}'s queue: {detail}");
        match &item.content {
            ItemContent::Member { user: affected_user, change, .. } if affected_user == user => {
                let is_member = *change == MemberChange::Joined;
                *state = MemberState { is_member, evidence: Some(event), newest: None };
            }
            _ if !state.is_member => {
                let detail = format!("{user} is no member of {conversation}");
                report.add(GUARANTEE, "received outside", describe(detail), &events);
            }
            ItemContent::Message { message, .. } => {
                // Expired items may account for the gap.
                let gap = state.newest.filter(|(newest, expired_before)| {
                    message.seq.saturating_sub(newest + 1) > expired - expired_before
                });
                if let Some((newest, _)) = gap {
                    let detail = format!("{} follows {newest} of {conversation}", message.seq);
                    report.add(GUARANTEE, "missed inside", describe(detail), &events);
                }
                state.newest = Some((message.seq, expired));
            }
            _ => {}
        }
    }
}

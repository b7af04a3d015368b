//! Guarantee 5, for changes other than sends: one call takes effect at most once.
//!
//! *Repeated effect*: a queue shows a change of a membership, a reaction, a message or a relation more often than calls
//! asked for it. Each item needs a call of its own that did not fail, began before the item was seen, and had not ended
//! when an earlier message of the queue was sent. A retry is another call, unless it has the same client ID.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use roost_protocol::{Item, ItemContent, MemberChange};

use crate::history::{Op, Stage};
use crate::index::changes::{Effect, Reaction};
use crate::index::{Index, Position, message_of};
use crate::report::Report;

const GUARANTEE: u8 = 5;
/// The end of a call that may take effect at any later time.
const UNBOUNDED: usize = usize::MAX;

/// The events between which a call may have taken effect.
type Span = (usize, usize);
/// The calls that change a relation, by its two users in either order.
type Relations<'h> = HashMap<(&'h str, &'h str), Vec<Span>>;

/// A change that an item shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Change<'h> {
    Member { conversation: &'h str, user: &'h str, joins: bool },
    Reaction { message: Position<'h>, reaction: Reaction<'h>, on: bool },
    Edit { message: Position<'h> },
    Relation { with: &'h str },
}

/// The calls for one change that no item has used yet.
struct UnmatchedCalls {
    /// Those that began after the last item was seen, the latest first.
    not_started: Vec<Span>,
    /// The remaining calls, as (end, begin).
    candidates: BinaryHeap<Reverse<(usize, usize)>>,
    /// The start of the last call used.
    last_matched: Option<usize>,
}

pub(crate) fn check(index: &Index<'_>, report: &mut Report) {
    let mut relations = Relations::new();
    for call in index.calls.iter().filter(|call| call.stage != Stage::Fail) {
        if let Op::Relate { user, other } = call.op {
            for (one, other) in [(user, other), (other, user)] {
                relations.entry((one, other)).or_default().push(span(Effect::of(call)));
            }
        }
    }
    for owner in index.queues.keys() {
        check_queue(index, report, &relations, owner);
    }
}

fn check_queue<'h>(
    index: &Index<'h>,
    report: &mut Report,
    relations: &Relations<'h>,
    owner: &'h str,
) {
    let queue = &index.queues[owner];
    // An item existed by the time that it, or a later one, was seen.
    let mut seen_by: Vec<usize> = queue.values().map(|(_, event)| *event).collect();
    for at in (1..seen_by.len()).rev() {
        seen_by[at - 1] = seen_by[at - 1].min(seen_by[at]);
    }
    let mut unmatched_by_change: HashMap<Change<'_>, Option<UnmatchedCalls>> = HashMap::new();
    let mut from = 0;
    for (&(item, event), until) in queue.values().zip(seen_by) {
        if let Some((conversation, message)) = message_of(item)
            && let Some(stored) = index.stored.get(&(conversation, message.seq))
        {
            from = from.max(stored.begin);
        }
        let Some(change) = Change::of(item) else { continue };
        let calls = || change.calls(index, relations, owner).map(UnmatchedCalls::new);
        if let Some(unmatched) = unmatched_by_change.entry(change).or_insert_with(calls)
            && !unmatched.match_item((from, until))
        {
            let describe =
                || format!("no call is left for item {} of {owner}'s queue: {change:?}", item.seq);
            report.add(
                GUARANTEE,
                "repeated effect",
                describe,
                &[unmatched.last_matched.unwrap_or(event), event],
            );
        }
    }
}

fn span(effect: Effect) -> Span {
    (effect.begin, effect.end.unwrap_or(UNBOUNDED))
}

impl<'h> Change<'h> {
    fn of(item: &'h Item) -> Option<Self> {
        Some(match &item.content {
            ItemContent::Member { conversation, user, change } => {
                Self::Member { conversation, user, joins: *change == MemberChange::Joined }
            }
            ItemContent::Reaction { conversation, reaction } => Self::Reaction {
                message: (conversation, reaction.seq),
                reaction: (&reaction.user, &reaction.text),
                on: reaction.on,
            },
            ItemContent::Edit { conversation, message } => {
                Self::Edit { message: (conversation, message.seq) }
            }
            ItemContent::Relation { relation } => Self::Relation { with: &relation.user },
            _ => return None,
        })
    }

    /// The calls that may put it into a queue; `None` if the history does not record them.
    fn calls(self, index: &Index<'h>, relations: &Relations<'h>, owner: &str) -> Option<Vec<Span>> {
        let changes = &index.changes;
        match self {
            Self::Member { conversation, user, joins } => {
                let group = index.group(conversation)?;
                let mut calls: Vec<Span> = group.changes_of(user, joins).collect();
                if !joins {
                    // A user's deletion goes on after its response.
                    let deletions = changes.users.get(user).into_iter().flatten();
                    calls.extend(deletions.map(|(_, effect)| (effect.begin, UNBOUNDED)));
                }
                // A group's creation and deletion notify each member only of its own membership.
                let lifecycle = changes.conversations.get(conversation).filter(|_| user == owner);
                match lifecycle {
                    Some(lifecycle) if joins => {
                        let created = lifecycle.created.first().filter(|_| group.began_with(user));
                        calls.extend(created.map(|(_, effect)| (0, span(*effect).1)));
                    }
                    Some(lifecycle) => calls.extend(lifecycle.deletions.iter().copied().map(span)),
                    None => {}
                }
                Some(calls)
            }
            Self::Reaction { message, reaction, on } => {
                let calls = changes.messages.get(&message)?.reactions.get(&reaction)?;
                Some(calls.iter().filter(|call| call.0 == on).map(|call| span(call.1)).collect())
            }
            Self::Edit { message } => {
                let mut calls: HashMap<&str, Span> = HashMap::new();
                for edit in &changes.messages.get(&message)?.edits {
                    let attempt = span(edit.effect);
                    let call = calls.entry(edit.client_id).or_insert(attempt);
                    call.1 = call.1.min(attempt.1);
                }
                let interruption = index.streamed_start(message).map(|_| (0, UNBOUNDED));
                let reactions = changes.messages.get(&message)?.reactions.iter();
                let erased =
                    reactions.filter(|((_, text), _)| changes.may_be_unused(message, text));
                let erased = erased.flat_map(|(_, calls)| calls).map(|call| span(call.1));
                Some(calls.into_values().chain(interruption).chain(erased).collect())
            }
            // A deletion ends a relation in several steps.
            Self::Relation { with } => {
                let is_deleted = [owner, with].iter().any(|user| changes.users.contains_key(user));
                relations.get(&(owner, with)).filter(|_| !is_deleted).cloned()
            }
        }
    }
}

impl UnmatchedCalls {
    fn new(mut not_started: Vec<Span>) -> Self {
        not_started.sort_unstable_by_key(|span| Reverse(*span));
        Self { not_started, candidates: BinaryHeap::new(), last_matched: None }
    }

    /// Uses a call for an item that was written between two events; false if none is left. Both events ascend along a
    /// queue, so taking the call that ends first leaves the most for later items.
    fn match_item(&mut self, (from, until): Span) -> bool {
        while let Some((begin, end)) = self.not_started.pop_if(|(begin, _)| *begin < until) {
            self.candidates.push(Reverse((end, begin)));
        }
        while let Some(Reverse((end, begin))) = self.candidates.pop() {
            if end > from {
                self.last_matched = Some(begin);
                return true;
            }
        }
        false
    }
}

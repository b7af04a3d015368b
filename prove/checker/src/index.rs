//! Lookup tables for the checks, built in one pass over the history.

mod bounds;
pub(crate) mod causes;
pub(crate) mod changes;
mod delivery;
mod groups;
pub(crate) mod views;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use roost_protocol::limits::DEDUP_WINDOW_MS;
use roost_protocol::{Item, ItemContent, Message};

use self::bounds::Bounds;
use self::changes::Changes;
use self::delivery::Receivers;
use self::groups::{Change, Group};
use self::views::Observation;
use crate::history::{Answer, Event, History, Op, Stage};

/// A message's identity: its sender and client ID.
pub(crate) type Key<'h> = (&'h str, &'h str);

/// A call with its invocation and completion.
#[derive(Debug)]
pub(crate) struct Call<'h> {
    pub(crate) id: u64,
    pub(crate) process: u64,
    pub(crate) node: u64,
    pub(crate) op: &'h Op,
    /// The history index of its first event.
    pub(crate) begin: usize,
    /// The history index of its last event, if it has ended.
    pub(crate) end: Option<usize>,
    pub(crate) stage: Stage,
    pub(crate) answer: Option<&'h Answer>,
    pub(crate) error: Option<&'h str>,
}

/// Queue items that a client observed.
#[derive(Debug)]
pub(crate) struct SeenItems<'h> {
    /// The history index of the event that showed them.
    pub(crate) event: usize,
    pub(crate) user: &'h str,
    pub(crate) items: &'h [Item],
    /// The index that the node had applied; 0 if unknown.
    pub(crate) applied: u64,
}

/// Messages of a conversation that somebody saw in its history, in a thread or by a search.
#[derive(Debug)]
pub(crate) struct SeenMessages<'h> {
    pub(crate) event: usize,
    pub(crate) user: &'h str,
    pub(crate) conversation: &'h str,
    pub(crate) messages: &'h [Message],
    pub(crate) applied: u64,
}

/// The final read of one queue on one node.
#[derive(Debug, Default)]
pub(crate) struct FinalRead {
    pub(crate) head: u64,
    pub(crate) tail: u64,
    pub(crate) seqs: BTreeSet<u64>,
    /// The history index of its last page.
    pub(crate) event: usize,
    /// Whether the read reached the tail.
    pub(crate) is_complete: bool,
}

/// A message's conversation and sequence.
pub(crate) type Position<'h> = (&'h str, u64);

/// The attempts of one message.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    /// Indices into [`Index::calls`], in invocation order.
    pub(crate) calls: Vec<usize>,
}

/// The known facts about the message at a position.
#[derive(Debug)]
pub(crate) struct Stored<'h> {
    pub(crate) key: Key<'h>,
    /// Its first attempt, and where that began.
    pub(crate) op: &'h Op,
    pub(crate) begin: usize,
    pub(crate) at_ms: u64,
    /// The shortest lifetime of its attempts.
    pub(crate) ttl_ms: Option<u64>,
}

/// The index.
#[derive(Debug, Default)]
pub(crate) struct Index<'h> {
    pub(crate) events: &'h [Event],
    pub(crate) calls: Vec<Call<'h>>,
    pub(crate) attempts: HashMap<Key<'h>, Attempts>,
    pub(crate) seen: Vec<SeenItems<'h>>,
    pub(crate) histories: Vec<SeenMessages<'h>>,
    /// Queue → sequence → the first of its most detailed observations.
    pub(crate) queues: HashMap<&'h str, BTreeMap<u64, (&'h Item, usize)>>,
    /// Conversation → sequence → its first observation, in a queue or a history.
    pub(crate) conversations: HashMap<&'h str, BTreeMap<u64, (&'h Message, usize)>>,
    /// Queue and message → its sequence when first observed.
    pub(crate) queue_seqs: HashMap<(&'h str, Position<'h>), (u64, usize)>,
    /// Message → every acknowledged or observed position, with its time and event. Several are allowed if the
    /// deduplication window expired between them.
    pub(crate) positions: HashMap<Key<'h>, BTreeMap<Position<'h>, (u64, usize)>>,
    /// Messages with an acknowledged or observed position.
    pub(crate) stored: HashMap<Position<'h>, Stored<'h>>,
    pub(crate) changes: Changes<'h>,
    receivers: Receivers<'h>,
    bounds: Bounds<'h>,
    groups: HashMap<&'h str, Group<'h>>,
    /// Queue → node → the final read.
    pub(crate) final_reads: HashMap<&'h str, BTreeMap<u64, FinalRead>>,
}

impl<'h> Index<'h> {
    pub(crate) fn new(history: &'h History) -> Self {
        let mut index = Self { events: &history.events, ..Self::default() };
        index.pair_events();
        for at in 0..index.calls.len() {
            index.record_call(at);
        }
        for at in 0..index.calls.len() {
            index.record_membership_change(at);
            index.changes.record(&index.calls[at]);
            index.receivers.record(&index.calls[at]);
        }
        index.seen.sort_by_key(|seen| seen.event);
        index.index_first_observations();
        index.record_stored();
        index.bounds = Bounds::new(&index.calls, &index.queue_seqs);
        index
    }

    /// Pairs each invocation with its completion.
    fn pair_events(&mut self) {
        let mut calls_by_id: HashMap<u64, usize> = HashMap::new();
        for (index, event) in self.events.iter().enumerate() {
            if let Some(op) = &event.op {
                calls_by_id.insert(event.call, self.calls.len());
                let done = event.stage != Stage::Invoke;
                self.calls.push(Call {
                    id: event.call,
                    process: event.process,
                    node: event.node,
                    op,
                    begin: index,
                    end: done.then_some(index),
                    stage: if done { event.stage } else { Stage::Unknown },
                    answer: event.answer.as_ref(),
                    error: event.error.as_deref(),
                });
            } else if let Some(&at) = calls_by_id.get(&event.call) {
                let call = &mut self.calls[at];
                call.end = Some(index);
                call.stage = event.stage;
                call.answer = event.answer.as_ref();
                call.error = event.error.as_deref();
            }
        }
    }

    fn record_call(&mut self, at: usize) {
        let call = &self.calls[at];
        let (begin, end, node, op, answer) =
            (call.begin, call.end.unwrap_or(call.begin), call.node, call.op, call.answer);
        match (op, answer) {
            (Op::Send { user, client_id, .. }, answer) => {
                self.attempts.entry((user, client_id)).or_default().calls.push(at);
                if let Some(Answer::Sent { conversation, seq, at_ms, .. }) = answer {
                    let positions = self.positions.entry((user, client_id)).or_default();
                    positions.entry((conversation, *seq)).or_insert((*at_ms, end));
                }
            }
            (Op::Create { members, .. }, Some(Answer::Created { conversation })) => {
                self.groups.entry(conversation).or_default().initial = members;
            }
            (
                Op::Pull { user, last, after, .. },
                Some(Answer::Items { items, head, tail, more, applied }),
            ) => {
                self.seen.push(SeenItems { event: end, user, items, applied: *applied });
                if *last {
                    let final_read =
                        self.final_reads.entry(user).or_default().entry(node).or_default();
                    final_read.seqs.extend(items.iter().map(|item| item.seq));
                    final_read.head = *head;
                    final_read.tail = final_read.tail.max(*tail);
                    final_read.event = end;
                    let reached = items.last().map_or(*after, |item| item.seq);
                    final_read.is_complete = !more && (reached >= *tail || head > tail);
                }
            }
            (Op::Push { user, .. }, Some(Answer::Items { items, .. })) => {
                self.seen.push(SeenItems { event: begin, user, items, applied: 0 });
            }
            (
                Op::History { user, conversation, .. } | Op::Thread { user, conversation, .. },
                Some(Answer::Messages { messages, applied, .. }),
            ) => {
                let applied = *applied;
                self.histories.push(SeenMessages {
                    event: end,
                    user,
                    conversation,
                    messages,
                    applied,
                });
            }
            (Op::Search { user, .. }, Some(Answer::Hits { hits, applied })) => {
                self.histories.extend(hits.iter().map(|(conversation, message)| {
                    let messages = std::slice::from_ref(message);
                    SeenMessages { event: end, user, conversation, messages, applied: *applied }
                }));
            }
            _ => {}
        }
    }

    /// Records a membership change, unless it failed.
    fn record_membership_change(&mut self, at: usize) {
        let call = &self.calls[at];
        let (conversation, users, joins) = match call.op {
            Op::AddMembers { conversation, members, .. } => (conversation, &members[..], true),
            Op::RemoveMembers { conversation, members, .. } => (conversation, &members[..], false),
            Op::Leave { user, conversation } => (conversation, std::slice::from_ref(user), false),
            Op::Ban { conversation, member } => (conversation, std::slice::from_ref(member), false),
            _ => return,
        };
        if call.stage == Stage::Fail {
            return;
        }
        let (begin, end) = (call.begin, call.end.filter(|_| call.stage == Stage::Ok));
        let group = self.groups.entry(conversation).or_default();
        group.changes.extend(users.iter().map(|user| Change { user, joins, begin, end }));
    }

    fn index_first_observations(&mut self) {
        for seen in &self.seen {
            for item in seen.items {
                let queue = self.queues.entry(seen.user).or_default();
                let first = queue.entry(item.seq).or_insert((item, seen.event));
                if detail_level(first.0) < detail_level(item) {
                    // A node that is behind may still show it.
                    *first = (item, seen.event);
                }
                if let Some((conversation, message)) = message_of(item) {
                    let key = (seen.user, (conversation, message.seq));
                    self.queue_seqs.entry(key).or_insert((item.seq, seen.event));
                }
            }
        }
        for Observation { conversation, message, event, .. } in self.observations() {
            let messages = self.conversations.entry(conversation).or_default();
            messages.entry(message.seq).or_insert((message, event));
            let key = self.key(conversation, message);
            let positions = self.positions.entry(key).or_default();
            positions.entry((conversation, message.seq)).or_insert((message.at_ms, event));
        }
    }

    fn record_stored(&mut self) {
        for (&key, positions) in &self.positions {
            let Some(attempts) = self.attempts.get(&key) else { continue };
            let calls = attempts.calls.iter().map(|&at| &self.calls[at]);
            let Some(&Call { op, begin, .. }) = calls.clone().next() else { continue };
            let lifetimes = calls.filter_map(|call| match call.op {
                Op::Send { ttl_ms, .. } => *ttl_ms,
                _ => None,
            });
            let ttl_ms = lifetimes.min();
            for (&position, &(at_ms, _)) in positions {
                self.stored.insert(position, Stored { key, op, begin, at_ms, ttl_ms });
            }
        }
    }

    /// A message's key. A deleted user's message shows another sender, but keeps its original key.
    pub(crate) fn key(&self, conversation: &'h str, message: &'h Message) -> Key<'h> {
        let observed_key: Key<'h> = (&message.sender, &message.client_id);
        if self.changes.users.is_empty() || self.attempts.contains_key(&observed_key) {
            return observed_key;
        }
        let deleted = self.changes.users.keys().map(|user| (*user, observed_key.1));
        let match_score = |key: &Key<'h>| {
            let positions = self.positions.get(key);
            let mut ops = self.attempts[key].calls.iter().map(|&at| self.calls[at].op);
            let text = message.body.text();
            (
                positions.is_some_and(|all| all.contains_key(&(conversation, message.seq))),
                ops.any(|op| matches!(op, Op::Send { body, .. } if Some(body.as_str()) == text)),
                *key,
            )
        };
        deleted
            .filter(|key| self.attempts.contains_key(key))
            .max_by_key(match_score)
            .unwrap_or(observed_key)
    }

    /// A group whose creation was acknowledged.
    pub(crate) fn group(&self, conversation: &str) -> Option<&Group<'h>> {
        self.groups.get(conversation).filter(|group| !group.initial.is_empty())
    }

    /// The text that a message was sent with, if it is a streamed reply.
    pub(crate) fn streamed_start(&self, position: Position<'h>) -> Option<&'h str> {
        match self.stored.get(&position)?.op {
            Op::Send { body, extras: Some(extras), .. } if extras.streaming => Some(body),
            _ => None,
        }
    }

    /// Whether a user may have joined or left a conversation between two events.
    pub(crate) fn may_join_or_leave(
        &self,
        conversation: &str,
        user: &str,
        (from, until): (usize, usize),
    ) -> bool {
        let mut changes = self.groups.get(conversation).into_iter().flat_map(|all| &all.changes);
        self.changes.may_be_deleted(user, until)
            || changes.any(|change| {
                change.user == user
                    && change.begin < until
                    && change.end.is_none_or(|end| end > from)
            })
    }

    /// The definite recipients of a send that took effect within `span`. Excludes users whose membership was unknown or
    /// changing.
    pub(crate) fn recipients(&self, op: &'h Op, span: (usize, usize)) -> Vec<&'h str> {
        let mut candidates = self.candidates(op);
        if let Op::Send { conversation: Some(conversation), .. } = op {
            candidates.retain(|user| self.is_member(conversation, user, span) == Some(true));
        }
        candidates.retain(|user| !self.changes.may_be_deleted(user, span.1));
        candidates
    }

    /// The possible recipients of a send.
    pub(crate) fn candidates(&self, op: &'h Op) -> Vec<&'h str> {
        let Op::Send { user, conversation, to, .. } = op else { return Vec::new() };
        match (conversation, to) {
            (_, Some(to)) if to == user => vec![user],
            (_, Some(to)) => vec![user, to],
            (Some(conversation), None) => {
                let Some(group) = self.groups.get(conversation.as_str()) else { return Vec::new() };
                let initial = group.initial.iter().map(String::as_str);
                let joined = group.changes.iter().filter(|change| change.joins);
                let all: BTreeSet<&str> = initial.chain(joined.map(|change| change.user)).collect();
                all.into_iter().collect()
            }
            (None, None) => Vec::new(),
        }
    }

    /// Whether a user was a member throughout an interval; `None` if uncertain.
    fn is_member(
        &self,
        conversation: &str,
        user: &str,
        (from, until): (usize, usize),
    ) -> Option<bool> {
        let group = self.group(conversation)?;
        if self.changes.may_be_deleted(user, until) {
            return None;
        }
        let mut member = group.began_with(user);
        let mut previous_end = 0;
        let changes = group.changes.iter().filter(|change| change.user == user);
        for change in changes.take_while(|change| change.begin < until) {
            let end = change.end.filter(|end| *end < from)?;
            if change.begin < previous_end {
                return None;
            }
            (member, previous_end) = (change.joins, end);
        }
        Some(member)
    }

    /// Whether this user may be one of a send's recipients.
    pub(crate) fn may_receive(&self, op: &'h Op, user: &str, span: (usize, usize)) -> bool {
        match op {
            Op::Send { conversation: Some(conversation), to: None, .. } => {
                self.is_member(conversation, user, span) != Some(false)
            }
            op => self.candidates(op).contains(&user),
        }
    }

    /// The interval in which a send took effect: from its first attempt to an event that shows the message.
    pub(crate) fn span(&self, attempts: &Attempts, until: usize) -> (usize, usize) {
        let begin = attempts.calls.first().map_or(0, |&at| self.calls[at].begin);
        (begin, until)
    }

    /// Whether all observed positions of a message fall in one deduplication window, so that only one is allowed.
    pub(crate) fn is_stored_once(&self, key: Key<'h>) -> bool {
        let times = self.positions.get(&key).into_iter().flat_map(|positions| positions.values());
        let times = times.map(|(at_ms, _)| *at_ms);
        match (times.clone().min(), times.max()) {
            (Some(first_ms), Some(last_ms)) => last_ms - first_ms < DEDUP_WINDOW_MS,
            _ => true,
        }
    }

    /// A message's acknowledged attempts, with the event indices of their responses.
    pub(crate) fn acknowledged<'a>(
        &'a self,
        attempts: &'a Attempts,
    ) -> impl Iterator<Item = (&'a Call<'h>, usize)> {
        attempts.calls.iter().map(|&at| &self.calls[at]).filter_map(|call| match call.stage {
            Stage::Ok => Some((call, call.end?)),
            _ => None,
        })
    }

    /// The indices of a call's events.
    pub(crate) fn event_indices(&self, call: &Call<'h>) -> Vec<usize> {
        std::iter::once(call.begin).chain(call.end).collect()
    }
}

/// How detailed an observation of an item is.
fn detail_level(item: &Item) -> u8 {
    match item.content {
        ItemContent::Expired => 0,
        ItemContent::Recall { .. } => 1,
        _ => 2,
    }
}

/// The message that an item shows, as new or as edited.
pub(crate) fn content_of(item: &Item) -> Option<(&str, &Message)> {
    match &item.content {
        ItemContent::Edit { conversation, message } => Some((conversation, message)),
        _ => message_of(item),
    }
}

/// The message that an item refers to, if any.
pub(crate) fn position_of(item: &Item) -> Option<Position<'_>> {
    match &item.content {
        ItemContent::Recall { conversation, message } => Some((conversation, message.seq)),
        ItemContent::Reaction { conversation, reaction } => Some((conversation, reaction.seq)),
        _ => content_of(item).map(|(conversation, message)| (conversation, message.seq)),
    }
}

/// The message of an item, if it is one.
pub(crate) fn message_of(item: &Item) -> Option<(&str, &Message)> {
    match &item.content {
        ItemContent::Message { conversation, message } => Some((conversation, message)),
        _ => None,
    }
}

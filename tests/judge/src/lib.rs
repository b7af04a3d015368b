//! A second opinion on a history: [Porcupine](porcupine_rs) searches for a linearization of each queue and each
//! conversation. Of Roost's own checker, only the format of the history is used.
//!
//! Both are append-only lists. A message is appended between the first attempt to send it and the moment at which a
//! client first knows of it, from a reply or from any read. A linearizable read returns the list's length. Positions
//! that no client has seen filled with a message are left out.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use porcupine_rs::{Model, Operation, check_operations};
use roost_checker::{Answer, History, Op};
use roost_protocol::{ItemContent, Message};

/// The result.
#[derive(Debug, Default)]
pub struct Judgement {
    /// How many queues and conversations were judged.
    pub lists: usize,
    /// How many operations they had.
    pub operations: usize,
    /// Those without a linearization.
    pub rejected: Vec<String>,
}

/// An append-only list, whose state is its length.
#[derive(Debug, Clone)]
struct List;

#[derive(Debug, Clone, Copy)]
enum Access {
    /// Puts a message behind this many others.
    Append(usize),
    /// Finds this many.
    Read(usize),
}

impl Model for List {
    type State = usize;
    type Op = Access;
    type Metadata = ();

    fn init() -> usize {
        0
    }

    fn step(length: &usize, access: &Access) -> (bool, usize) {
        match *access {
            Access::Append(before) => (before == *length, length + 1),
            Access::Read(found) => (found == *length, *length),
        }
    }
}

/// A sender and a client ID.
type SendKey<'h> = (&'h str, &'h str);
/// A conversation and a sequence in it.
type Place<'h> = (&'h str, u64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Name<'h> {
    Queue(&'h str),
    Conversation(&'h str),
}

/// What clients have seen of one list. Times are the numbers of events.
#[derive(Default)]
struct Seen<'h> {
    /// The messages at each position.
    messages: BTreeSet<(u64, Place<'h>, SendKey<'h>)>,
    /// The beginning and end of each linearizable read, and the last position that it found.
    reads: Vec<(usize, usize, u64)>,
}

#[derive(Default)]
struct Observations<'h> {
    first_attempts: HashMap<SendKey<'h>, usize>,
    first_known: HashMap<(Place<'h>, SendKey<'h>), usize>,
    lists: BTreeMap<Name<'h>, Seen<'h>>,
    /// Deleted users and conversations, whose positions may begin again.
    deleted: BTreeSet<&'h str>,
    /// Each direct conversation, with each of its users.
    direct: BTreeSet<(&'h str, &'h str)>,
}

impl<'h> Observations<'h> {
    fn of(history: &'h History) -> Self {
        let (mut found, mut calls) = (Self::default(), HashMap::new());
        for (now, event) in history.events.iter().enumerate() {
            if let Some(op) = &event.op {
                calls.insert(event.call, (now, op));
                found.invoked(op, now);
            }
            if let Some(((began, op), answer)) = calls.get(&event.call).zip(event.answer.as_ref()) {
                found.answered(op, answer, *began, now);
            }
        }
        found
    }

    fn invoked(&mut self, op: &'h Op, now: usize) {
        match op {
            Op::Send { user, client_id, .. } => {
                self.first_attempts.entry((user, client_id)).or_insert(now);
            }
            Op::DeleteUser { user: name, .. } | Op::DeleteConversation { conversation: name } => {
                self.deleted.insert(name);
            }
            _ => {}
        }
    }

    fn answered(&mut self, op: &'h Op, answer: &'h Answer, began: usize, now: usize) {
        match (op, answer) {
            (Op::Send { user, client_id, to, .. }, Answer::Sent { conversation, seq, .. }) => {
                self.stored((conversation, *seq), (user, client_id), now);
                let users = to.iter().flat_map(|to| [to, user]);
                self.direct.extend(users.map(|user| (conversation.as_str(), user.as_str())));
            }
            (Op::History { conversation, .. }, Answer::Messages { messages, .. }) => {
                for message in messages {
                    self.stored((conversation, message.seq), key_of(message), now);
                }
            }
            (Op::Pull { user, .. } | Op::Push { user, .. }, Answer::Items { items, tail, .. }) => {
                for item in items {
                    if let ItemContent::Message { conversation, message } = &item.content {
                        let (place, key) = ((conversation.as_str(), message.seq), key_of(message));
                        self.stored(place, key, now);
                        self.list(Name::Queue(user)).messages.insert((item.seq, place, key));
                    }
                }
                if matches!(op, Op::Pull { linearizable: true, .. }) {
                    self.list(Name::Queue(user)).reads.push((began, now, *tail));
                }
            }
            (Op::Connect { user, after: None, .. }, Answer::Connected { tail, .. }) => {
                self.list(Name::Queue(user)).reads.push((began, now, *tail));
            }
            _ => {}
        }
    }

    fn stored(&mut self, place: Place<'h>, key: SendKey<'h>, now: usize) {
        self.first_known.entry((place, key)).or_insert(now);
        self.list(Name::Conversation(place.0)).messages.insert((place.1, place, key));
    }

    fn list(&mut self, name: Name<'h>) -> &mut Seen<'h> {
        self.lists.entry(name).or_default()
    }

    fn may_begin_again(&self, name: Name<'h>) -> bool {
        let (Name::Queue(id) | Name::Conversation(id)) = name;
        self.deleted.contains(id)
            || self.deleted.iter().any(|user| self.direct.contains(&(id, user)))
    }

    /// A list's operations. Messages of senders that the history does not record are left out.
    fn operations(&self, seen: &Seen<'h>) -> Vec<Operation<List>> {
        let appends: Vec<_> = (seen.messages.iter())
            .filter_map(|(position, place, key)| {
                Some((*position, *self.first_attempts.get(key)?, self.first_known[&(*place, *key)]))
            })
            .collect();
        let count_below = |end: u64| appends.partition_point(|(position, ..)| *position < end);
        // Two messages at one position both claim to follow the same ones, which only one can.
        let written = (appends.iter())
            .map(|&(position, began, ended)| (began, ended, Access::Append(count_below(position))));
        let read = (seen.reads.iter())
            .map(|&(began, ended, last)| (began, ended, Access::Read(count_below(last + 1))));
        let operation = |(began, ended, op): (usize, usize, Access)| Operation {
            client_id: None,
            call_time: 2 * began as i64,
            return_time: 2 * ended as i64 + 1,
            op,
            metadata: None,
        };
        written.chain(read).map(operation).collect()
    }
}

fn key_of(message: &Message) -> SendKey<'_> {
    (&message.sender, &message.client_id)
}

/// Judges every queue and conversation.
pub fn judge(history: &History) -> Judgement {
    let (observed, mut judgement) = (Observations::of(history), Judgement::default());
    for (name, seen) in observed.lists.iter().filter(|(it, _)| !observed.may_begin_again(**it)) {
        let operations = observed.operations(seen);
        judgement.lists += 1;
        judgement.operations += operations.len();
        let is_seen_before_sent = operations.iter().any(|it| it.return_time < it.call_time);
        if is_seen_before_sent || !check_operations(&operations) {
            judgement.rejected.push(match name {
                Name::Queue(user) => format!("the queue of {user}"),
                Name::Conversation(id) => format!("the conversation {id}"),
            });
        }
    }
    judgement
}

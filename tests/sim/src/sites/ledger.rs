//! Follows each write from the place that committed it to the hub.
//!
//! Clients report what was acknowledged, and each place's reference store what was committed. The second must include the
//! first. Neither comes from an outbox, so a write that never entered one is missed at the hub too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::ensure;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_protocol::CompactString;
use roost_storage::Fault;
use roost_storage::command::{Command, Reply};
use roost_storage::messages::{Message, PostRequest, Revision};
use roost_storage::model::{ClientId, ConversationId, SiteId, UserId};
use roost_storage::sites::{MessageId, RefusedAction};
use roost_storage::store::View;

use super::copies::stored;
use super::{Company, Place};
use crate::reference::Observer;
use crate::trace::Trace;

/// Where, by whom, and in which conversation.
type Author = (SiteId, UserId, ConversationId);

struct Send {
    author: Author,
    id: MessageId,
    body: Bytes,
    /// The message before it, at its place.
    follows: Option<MessageId>,
}

/// A part of a message that writes replace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Text,
    IsRecalled,
    Reaction(UserId, CompactString),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Value {
    Text(Bytes),
    Flag(bool),
}

#[derive(Default)]
struct State {
    acknowledged: Vec<CompactString>,
    /// Client IDs, which are unique in a run.
    committed: BTreeSet<CompactString>,
    /// Where each send was stored at its place.
    sequences: BTreeMap<CompactString, (ConversationId, u64)>,
    sends: Vec<Send>,
    creations: Vec<Author>,
    /// The last value that each user has given a part at each place.
    changes: BTreeMap<(ConversationId, MessageId, Part), BTreeMap<Author, Value>>,
}

/// All writes of a run. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Ledger(Arc<Mutex<State>>);

impl Ledger {
    /// Records that a write with this client ID was acknowledged.
    pub(crate) fn acknowledge(&self, client_id: CompactString) {
        self.0.lock().acknowledged.push(client_id);
    }

    pub(super) fn count_acknowledged(&self) -> usize {
        self.0.lock().acknowledged.len()
    }

    /// For a place's reference store.
    pub(super) fn observer(&self, place: SiteId, trace: Trace) -> Observer {
        let state = self.0.clone();
        Box::new(move |view, _, accepted| {
            let mut entry = Entry { state: &mut state.lock(), view, place: &place, trace: &trace };
            accepted.iter().try_for_each(|(command, reply)| entry.record(command, reply))
        })
    }

    /// Promise 3, once all outboxes are empty.
    pub(super) fn check_writes(&self, company: &Company) -> anyhow::Result<()> {
        let (state, hub) = (self.0.lock(), &company.hub);
        let lost = state.acknowledged.iter().find(|id| !state.committed.contains(*id));
        ensure!(lost.is_none(), "{lost:?} was acknowledged, but not committed");
        let refusals = Refusals::of(company);
        for author @ (.., id) in &state.creations {
            let exists = hub.view(|view| view.conversation(id)).is_some();
            let is_refused = refusals.count(author, RefusedAction::Create) > 0;
            ensure!(exists || is_refused, "the hub lacks what was created by {author:?}");
        }
        let messages = state.check_sends(hub, &refusals)?;
        for ((conversation, id, part), values) in &state.changes {
            let Some(message) = messages.get(&(conversation, id)) else { continue };
            let (action, found) = match part {
                Part::IsRecalled => (RefusedAction::Recall, Value::Flag(message.is_recalled())),
                _ if message.is_recalled() => continue,
                Part::Text => (RefusedAction::Edit, Value::Text(message.body.clone())),
                Part::Reaction(user, text) => {
                    let texts = hub.view(|view| view.reacts(user, conversation, message));
                    (RefusedAction::React, Value::Flag(texts.contains(text)))
                }
            };
            // The last one to reach the hub wins.
            ensure!(
                values.iter().any(|(by, it)| *it == found || refusals.count(by, action) > 0),
                "{part:?} of {id} in {conversation} is {found:?} at the hub, after {values:?}"
            );
        }
        Ok(())
    }

    /// Promise 5: no message comes before the one that it followed where it was written.
    pub(super) fn check_order(&self, place: &Place) -> anyhow::Result<()> {
        for Send { author: (.., conversation), id, follows, .. } in &self.0.lock().sends {
            let Some(follows) = follows else { continue };
            let all = stored(place, conversation);
            let position = |wanted| all.iter().position(|(id, _)| id == wanted);
            if let Some((earlier, later)) = position(follows).zip(position(id)) {
                ensure!(
                    earlier < later,
                    "{} has {id} before {follows} in {conversation}",
                    place.name
                );
            }
        }
        Ok(())
    }
}

impl State {
    /// Each send is at the hub once, or is refused, and the hub has nothing else. Returns the hub's messages.
    fn check_sends(
        &self,
        hub: &Place,
        refusals: &Refusals,
    ) -> anyhow::Result<BTreeMap<(&ConversationId, &MessageId), Message>> {
        let mut unexplained = BTreeMap::new();
        for conversation in BTreeSet::from_iter(self.sends.iter().map(|send| &send.author.2)) {
            for (id, message) in stored(hub, conversation) {
                let other = unexplained.insert((conversation, id), message);
                ensure!(other.is_none(), "the hub has {other:?} of {conversation} twice");
            }
        }
        let (mut messages, mut missing) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
        for Send { author: author @ (_, user, conversation), id, body, .. } in &self.sends {
            let absent = missing.entry(author).or_default();
            let Some(message) = unexplained.remove(&(conversation, id.clone())) else {
                absent.push(id.to_string());
                continue;
            };
            let has = |part| self.changes.contains_key(&(conversation.clone(), id.clone(), part));
            let is_explained = match message.is_recalled() {
                true => has(Part::IsRecalled),
                false => message.sender == *user && (message.body == body || has(Part::Text)),
            };
            ensure!(is_explained, "the hub has {message:?} for {body:?} by {author:?}");
            messages.insert((conversation, id), message);
        }
        ensure!(unexplained.is_empty(), "nobody has sent {unexplained:?}");
        for (author, ids) in missing {
            let refused = refusals.count(author, RefusedAction::Send);
            ensure!(
                ids.len() == refused,
                "the hub lacks {ids:?} by {author:?}, and {refused} are refused"
            );
        }
        Ok(messages)
    }
}

/// What the sites list as refused.
struct Refusals(Vec<(Author, RefusedAction)>);

impl Refusals {
    fn of(company: &Company) -> Self {
        let at = |place: &Place| {
            let (listed, name) = (place.view(|view| view.refused_writes(0)), place.name.clone());
            listed
                .into_iter()
                .map(move |(_, it)| ((name.clone(), it.user, it.conversation), it.action))
        };
        Self(company.places().flat_map(at).collect())
    }

    fn count(&self, author: &Author, action: RefusedAction) -> usize {
        self.0.iter().filter(|it| it.0 == *author && it.1 == action).count()
    }
}

/// A place's state after an entry of its log.
struct Entry<'a> {
    state: &'a mut State,
    view: &'a View<'a>,
    place: &'a SiteId,
    trace: &'a Trace,
}

impl Entry<'_> {
    fn record(&mut self, command: &Command, reply: &Reply) -> Result<(), Fault> {
        let text = |body: &Bytes| (Part::Text, Value::Text(body.clone()));
        match command.unguarded() {
            Command::Send { sender: user, client_id, body, .. }
            | Command::Post {
                user, client_id, payload: PostRequest::Message { body, .. }, ..
            } => self.send(user, client_id, body, reply),
            Command::Post {
                user,
                client_id,
                payload: PostRequest::Edit { conversation, seq, body },
                ..
            } if self.is_new(client_id) => self.change(user, (conversation, *seq), text(body)),
            Command::Revise { user, conversation, seq, client_id, revision, .. }
                if self.is_new(client_id) =>
            {
                let change = match revision {
                    Revision::Edit { body } => text(body),
                    _ => (Part::IsRecalled, Value::Flag(true)),
                };
                self.change(user, (conversation, *seq), change)
            }
            Command::React { user, conversation, seq, reaction, on } => {
                let part = Part::Reaction(user.clone(), reaction.clone());
                self.change(user, (conversation, *seq), (part, Value::Flag(*on)))
            }
            Command::CreateConversation { owner, client_id, .. } => {
                self.create(owner, client_id, reply);
                Ok(())
            }
            Command::CreateGoverned { creation, .. } => {
                self.create(&creation.owner, &creation.client_id, reply);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Records a client ID. Returns `false` for a retry.
    fn is_new(&mut self, client_id: &ClientId) -> bool {
        self.state.committed.insert(client_id.as_str().into())
    }

    fn author(&self, user: &UserId, conversation: &ConversationId) -> Author {
        (self.place.clone(), user.clone(), conversation.clone())
    }

    fn create(&mut self, owner: &UserId, client_id: &ClientId, reply: &Reply) {
        self.is_new(client_id);
        if let Reply::Created { conversation, duplicate: false } = reply {
            let author = self.author(owner, conversation);
            self.state.creations.push(author);
        }
    }

    fn send(
        &mut self,
        user: &UserId,
        client_id: &ClientId,
        body: &Bytes,
        reply: &Reply,
    ) -> Result<(), Fault> {
        let Reply::Sent { conversation, seq, .. } = reply else { return Ok(()) };
        let stored = (conversation.clone(), *seq);
        let first = self.state.sequences.entry(client_id.as_str().into()).or_insert(stored.clone());
        if *first != stored {
            self.trace.violate("promise 3", format!("{client_id} is {first:?} and {stored:?}"));
        }
        if !self.is_new(client_id) {
            return Ok(());
        }
        let id_at = |seq| self.view.message_id((conversation, self.place), seq);
        let (Some(id), follows) = (id_at(*seq)?, id_at(seq - 1)?) else {
            self.trace.violate("promise 3", format!("{client_id} is not stored as {stored:?}"));
            return Ok(());
        };
        let author = self.author(user, conversation);
        self.state.sends.push(Send { author, id, body: body.clone(), follows });
        Ok(())
    }

    fn change(
        &mut self,
        user: &UserId,
        (conversation, seq): (&ConversationId, u64),
        (part, value): (Part, Value),
    ) -> Result<(), Fault> {
        if let Some(id) = self.view.message_id((conversation, self.place), seq)? {
            let author = self.author(user, conversation);
            let key = (conversation.clone(), id, part);
            self.state.changes.entry(key).or_default().insert(author, value);
        }
        Ok(())
    }
}

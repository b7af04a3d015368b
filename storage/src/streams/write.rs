//! Infallible [`Writer`] methods for the event streams of large conversations, and for subscriptions to them.
//!
//! A subscriber's newest queue items are computed from its streams on reading; *sealing* materializes them. A *written*
//! member has no subscription, and gets ordinary fan-out.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::sync::Arc;

use bytes::Bytes;

use super::keys;
use super::model::{Event, Stage, Stream, StreamRecord};
use crate::codec;
use crate::command::Effect;
use crate::members::Role;
use crate::model::{ConversationId, UserId};
use crate::queues::item::SpanContent;
use crate::store::writer::{UserSlot, Writer};

/// The empty value of an index entry.
const INDEX_VALUE: Bytes = Bytes::from_static(&[]);

impl Writer<'_> {
    /// Gives a conversation a stream, unless it has one. Its members stay written until they are converted.
    pub(crate) fn create_stream(&mut self, id: &ConversationId) {
        if self.streams.record(id).is_none() {
            let record = StreamRecord {
                block_events: self.thresholds.stream_block_events,
                floor: 0,
                tail: 0,
                subscribers: 0,
                holders: 0,
                stage: Stage::Converting(None),
            };
            self.streams
                .all
                .insert(id.clone(), Stream { record, open: Arc::default(), stored: None });
            self.change_stream(id);
        }
    }

    /// Removes a stream to which nothing refers.
    pub(super) fn remove_stream(&mut self, id: &ConversationId) {
        let stored = self.streams.all.remove(id).and_then(|stream| stream.stored);
        self.set_metadata(keys::stream(id), stored.as_ref(), None);
    }

    /// The record of a stream that exists. It is stored when the batch ends.
    pub(super) fn change_stream(&mut self, id: &ConversationId) -> &mut StreamRecord {
        if !self.ledger.changed_streams.contains_key(id) {
            self.ledger.changed_streams.insert(id.clone(), false);
        }
        &mut self.streams.all.get_mut(id).expect("a stream outlasts its subscriptions").record
    }

    /// Sets the stage of a stream's pending member work.
    pub(crate) fn set_stage(&mut self, id: &ConversationId, stage: Stage) {
        if stage.has_ended_members() != self.streams.has_ended(id) {
            let ended = Arc::make_mut(&mut self.streams.ended);
            if !ended.remove(id) {
                ended.insert(id.clone());
            }
        }
        self.change_stream(id).stage = stage;
    }

    /// Publishes an event to a conversation's subscribers, if it has any.
    pub(crate) fn append_event(
        &mut self,
        id: &ConversationId,
        content: SpanContent<(), Option<UserId>>,
    ) {
        let Some(stream) = self.streams.all.get_mut(id).filter(|it| it.record.subscribers > 0)
        else {
            return;
        };
        let state = &mut self.ledger.state;
        state.global_seq += 1;
        state.counts.references += stream.record.subscribers;
        self.ledger.changed_streams.insert(id.clone(), true);
        let block = stream.record.open_block();
        Arc::make_mut(&mut stream.open).push(Event { global_seq: state.global_seq, content });
        stream.record.tail += 1;
        if stream.record.open_block() > block {
            let events = codec::encode(&*std::mem::take(&mut stream.open)).into();
            let holders = std::mem::take(&mut stream.record.holders);
            self.set_metadata(keys::stream_block(id, block), None, Some(events));
            if holders > 0 {
                let holders = codec::encode(&holders).into();
                self.set_metadata(keys::block_holders(id, block), None, Some(holders));
            }
        }
    }

    /// The newest sequence of a user's queue, with its computed end.
    pub(crate) fn tail(&self, user: usize) -> u64 {
        let entry = &self.active.users[user];
        entry.record.tail + self.streams.computed(&entry.subscriptions)
    }

    /// Materializes a user's pending stream events as one span. The queue's visible contents do not change.
    #[inline]
    pub(crate) fn seal(&mut self, user: usize) {
        if !self.active.users[user].subscriptions.is_empty() {
            self.seal_subscriber(user);
        }
    }

    fn seal_subscriber(&mut self, user: usize) {
        let stream_span = self.streams.computed_end(&self.active.users[user].subscriptions);
        if stream_span.is_empty() {
            return;
        }
        self.touch(user);
        for run in &stream_span {
            // The run now holds the block where the subscription was.
            self.change_stream(&run.stream).holders += 1;
            self.active.users[user].subscriptions.set(&run.stream, Some(run.first + run.count));
        }
        let entry = &self.active.users[user];
        let hashes = SpanContent::StreamSpan(stream_span.clone());
        hashes.add_to(&mut self.ledger.state.digest, entry.hash, entry.record.tail + 1);
        self.active.push_stream_span(user, stream_span);
    }

    /// Subscribes a member to its conversation's stream, if there is one and the user may have another; says whether the
    /// user is subscribed now.
    pub(crate) fn subscribe(&mut self, id: &ConversationId, (name, user): UserSlot<'_>) -> bool {
        let subscriptions = &self.active.users[user].subscriptions;
        if subscriptions.contains(id) {
            return true;
        }
        if self.streams.record(id).is_none()
            || subscriptions.as_slice().len() >= self.thresholds.subscriptions
        {
            return false;
        }
        self.touch(user);
        let record = self.change_stream(id);
        record.subscribers += 1;
        record.holders += 1;
        let tail = record.tail;
        let subscriptions = &mut self.active.users[user].subscriptions;
        let before = subscriptions.memory();
        subscriptions.set(id, Some(tail));
        self.active.bytes += subscriptions.memory() - before;
        self.emit(Effect::SubscriptionsChanged { user: name.clone() });
        true
    }

    /// Ends a member's subscription, keeping the events already received. Returns whether there was one.
    pub(crate) fn unsubscribe(&mut self, id: &ConversationId, (name, user): UserSlot<'_>) -> bool {
        if !self.active.users[user].subscriptions.contains(id) {
            return false;
        }
        self.seal(user);
        self.touch(user);
        let record = self.change_stream(id);
        record.subscribers = record.subscribers.saturating_sub(1);
        record.holders -= 1;
        self.active.users[user].subscriptions.set(id, None);
        self.emit(Effect::SubscriptionsChanged { user: name.clone() });
        true
    }

    /// Takes a member into the index of written members, or out of it, once conversion has reached the member.
    pub(crate) fn index_written(&mut self, id: &ConversationId, user: &UserId, on: bool) {
        if self.is_indexed(id, user) {
            self.set_index_entry(keys::written_member(id, user), on);
        }
    }

    /// Like [`Self::index_written`], for the index of the owner and admins.
    pub(crate) fn index_role(&mut self, id: &ConversationId, user: &UserId, role: Role, on: bool) {
        if role.runs() && self.is_indexed(id, user) {
            self.set_index_entry(keys::member_with_role(id, role, user), on);
        }
    }

    fn is_indexed(&self, id: &ConversationId, user: &UserId) -> bool {
        self.streams.record(id).is_some_and(|record| record.stage.indexes(user))
    }

    fn set_index_entry(&mut self, key: Vec<u8>, on: bool) {
        self.set_metadata(key, (!on).then_some(&INDEX_VALUE), on.then_some(INDEX_VALUE));
    }

    /// Ends a batch: stores the streams that it changed, and says which of them grew.
    pub(crate) fn settle_streams(&mut self, effects: &mut Vec<Effect>) {
        while let Some((id, grew)) = self.ledger.changed_streams.pop_first() {
            let Some(stream) = self.streams.all.get_mut(&id) else { continue };
            let new = stream.encode();
            let old = stream.stored.replace(new.clone());
            self.set_metadata(keys::stream(&id), old.as_ref(), Some(new));
            if grew {
                effects.push(Effect::StreamGrew { conversation: id });
            }
        }
    }
}

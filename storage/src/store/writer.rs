//! Infallible state mutations. Each updates the digest, the counts and the active generation together.
//!
//! Everything that a method touches was loaded into the active generation before ([`Tx`](crate::store::tx::Tx) does
//! that); a method that gets a slot trusts it.

use bytes::Bytes;

use super::dedup::{DedupOutcome, DedupRecord};
use super::hot::{Generation, Hot, TREE_RECORD_BYTES, memory_of, slot};
use super::summaries::Journals;
use super::thresholds::Thresholds;
use super::tx::{Ledger, SenderSlot, Ticket};
use super::{digest, keys};
use crate::command::Effect;
use crate::conversations::{ConversationChange, ConversationRecord, Existence, Terms};
use crate::devices::DeviceRecord;
use crate::members::set::MemberSet;
use crate::members::{Member, MemberChange, MembershipRecord, Role};
use crate::messages::{Change, Message};
use crate::model::{ConversationId, DeviceId, UserId};
use crate::planted;
use crate::planted::Bug;
use crate::queues::item::SpanContent;
use crate::queues::runs::Span;
use crate::queues::spans::HotContent;
use crate::receipts::readers::summary::PositionChange;
use crate::retention::Retention;
use crate::streams::model::Streams;
use crate::users::{UserChange, UserRecord};

/// Changes the active generation and the ledger as one.
pub(crate) struct Writer<'a> {
    pub(crate) active: &'a mut Generation,
    pub(crate) streams: &'a mut Streams,
    pub(crate) journals: &'a mut Journals,
    pub(crate) thresholds: &'a Thresholds,
    pub(crate) ledger: &'a mut Ledger,
}

/// A user's ID and slot.
pub(crate) type UserSlot<'a> = (&'a UserId, usize);

impl<'a> Writer<'a> {
    pub(crate) fn new(hot: &'a mut Hot, ledger: &'a mut Ledger) -> Self {
        let Hot { active, streams, journals, thresholds, .. } = hot;
        Self { active, streams, journals, thresholds, ledger }
    }

    pub(super) fn create_user(&mut self, id: &UserId) -> usize {
        let record = UserRecord { head: 1, tail: 0, devices: 0 };
        let user = self.active.insert_user(id.clone(), record.into());
        self.index_new_key(&keys::user(id));
        self.ledger.state.counts.users += 1;
        self.ledger.state.digest.add(digest::user(self.active.users[user].hash, &record));
        self.push_feed(HotContent::User { user: slot(user), change: UserChange::Appeared });
        user
    }

    /// Makes a conversation without members.
    pub(crate) fn create_conversation(
        &mut self,
        id: &ConversationId,
        record: ConversationRecord,
    ) -> usize {
        self.index_new_key(&keys::conversation(id));
        let conversation = self.active.insert_conversation(id.clone(), record);
        let entry = &mut self.active.conversations[conversation];
        entry.members = Some(MemberSet::default());
        entry.members_changed = true;
        let state = &mut self.ledger.state;
        state.counts.conversations += 1;
        state.digest.add(digest::conversation(entry.hash, &entry.record));
        self.report_conversation(conversation, ConversationChange::Created);
        conversation
    }

    /// Makes a new record visible to lists before the cold tier has it.
    fn index_new_key(&mut self, key: &[u8]) {
        self.active.bytes += TREE_RECORD_BYTES + key.len();
        self.active.created.insert(key.to_vec());
    }

    /// Appends a conversation change to the feed.
    pub(crate) fn report_conversation(&mut self, conversation: usize, change: ConversationChange) {
        self.push_feed(HotContent::Conversation { conversation: slot(conversation), change });
    }

    /// Appends to the feed, if there is one.
    pub(crate) fn push_feed(&mut self, content: HotContent) {
        if let Some(feed) = self.active.feed {
            self.enqueue(feed, content);
        }
    }

    /// Deletes a conversation. Its feed event follows that of its last member.
    pub(crate) fn delete_conversation(&mut self, conversation: usize) {
        let erases_name = self.ledger.state.since(crate::version::ERASURE);
        self.change_conversation(conversation, |record| {
            record.existence = Existence::Deleted;
            record.name.take_if(|_| erases_name);
        });
        self.ledger.state.counts.conversations -= 1;
        let tail = self.active.conversations[conversation].record.tail;
        self.record_messages(conversation, 1, tail, true);
    }

    /// Restarts a deleted conversation, without members. Its old messages stay deleted.
    pub(crate) fn recreate_conversation(
        &mut self,
        conversation: usize,
        name: Option<String>,
        retention: Retention,
    ) {
        let created_at_ms = self.ledger.state.now_ms;
        self.change_conversation(conversation, |record| {
            record.existence = Existence::Renewed { after: record.tail };
            record.created_at_ms = created_at_ms;
            (record.name, record.retention) = (name, retention);
            (record.terms, record.new_ttl_ms) = (Terms::default(), None);
        });
        self.ledger.state.counts.conversations += 1;
        self.report_conversation(conversation, ConversationChange::Created);
    }

    /// Records when a message expires or was recalled. Its block of end times must be loaded.
    pub(crate) fn set_ending(&mut self, conversation: usize, seq: u64, ends_ms: u64) {
        let (id, hash) = self.conversation(conversation);
        let old = self.active.set_ending(&id, seq, ends_ms);
        if seq <= self.active.conversations[conversation].record.tail {
            self.journals.fewer_unread.push(id, self.thresholds);
        }
        let digest = &mut self.ledger.state.digest;
        if let Some(old_ms) = old {
            digest.remove(digest::ending(hash, seq, old_ms));
        }
        digest.add(digest::ending(hash, seq, ends_ms));
    }

    /// Records that a user left. `old` is the previous departure.
    pub(crate) fn record_departure(
        &mut self,
        conversation: usize,
        user: usize,
        old: Option<Change>,
        now: Change,
    ) {
        let (id, hash) = self.conversation(conversation);
        let user_hash = self.active.users[user].hash;
        let digest = &mut self.ledger.state.digest;
        if let Some(old) = old {
            digest.remove(digest::departure(user_hash, hash, old));
        }
        digest.add(digest::departure(user_hash, hash, now));
        self.active.set_departure(user, &id, now);
    }

    /// Replaces the metadata record `old`, or removes it.
    pub(crate) fn set_metadata(&mut self, key: Vec<u8>, old: Option<&Bytes>, new: Option<Bytes>) {
        let digest = &mut self.ledger.state.digest;
        if let Some(old) = old {
            digest.remove(digest::metadata(&key, old));
        }
        if let Some(new) = &new {
            digest.add(digest::metadata(&key, new));
        }
        self.active.set_metadata(key, new);
    }

    /// Stores a message and puts a reference into each member's queue. The sequence is the
    /// conversation's next one, which the message must have.
    pub(crate) fn send(&mut self, conversation: usize, message: Message) {
        let seq = message.seq;
        self.change_conversation(conversation, |record| record.tail = seq);
        self.record_messages(conversation, seq, seq, false);
        let entry = &mut self.active.conversations[conversation];
        let hash = entry.hash;
        let fan_out = std::mem::take(&mut entry.fan_out);
        let state = &mut self.ledger.state;
        state.digest.add(digest::message(hash, &message));
        state.counts.messages += 1;
        state.counts.references += fan_out.len() as u64 + u64::from(self.active.feed.is_some());
        self.active.push_message(conversation, message);
        let skips_first = planted::is(Bug::PartialFanOut) && seq.is_multiple_of(5);
        for recipient in fan_out.iter().skip(usize::from(skips_first)) {
            self.enqueue_message(recipient.user as usize, conversation, (hash, seq));
        }
        if let Some(feed) = self.active.feed {
            self.enqueue_message(feed, conversation, (hash, seq));
        }
        self.active.conversations[conversation].fan_out = fan_out;
        let content =
            HotContent::Messages { conversation: slot(conversation), first_seq: seq, count: 1 };
        self.broadcast_to_subscribers(conversation, &content);
    }

    /// Appends a reference to a new message to a user's queue: apply's hottest path. The message is identified by its
    /// conversation's hash, and its sequence.
    #[inline]
    fn enqueue_message(&mut self, user: usize, conversation: usize, (hash, seq): (u128, u64)) {
        if !planted::is(Bug::MessageDoesNotSeal) {
            self.seal(user);
        }
        self.touch(user);
        self.active.push_message_reference(user, conversation, seq);
        let entry = &self.active.users[user];
        let reference = digest::message_reference(entry.hash, entry.record.tail, hash, seq);
        self.ledger.state.digest.add(reference);
    }

    /// Tells a user, in its queue, that somebody's membership changed.
    pub(crate) fn notify_membership(
        &mut self,
        user: usize,
        conversation: usize,
        member: usize,
        change: MemberChange,
    ) {
        let (conversation, member) = (slot(conversation), slot(member));
        self.enqueue(user, HotContent::Member { conversation, user: member, change });
    }

    /// Replaces a message with a new version, and notifies every member.
    pub(crate) fn revise(&mut self, conversation: usize, old: &Message, new: Message) {
        let seq = new.seq;
        self.replace(conversation, old, new);
        let content = HotContent::Revision { conversation: slot(conversation), seq };
        self.broadcast(conversation, &content);
        self.push_feed(content);
    }

    /// Like [`Self::revise`], for the version that ends streaming. The feed distinguishes this from an edit.
    pub(crate) fn finish(&mut self, conversation: usize, old: &Message, new: Message) {
        let (slot_index, seq) = (slot(conversation), new.seq);
        self.replace(conversation, old, new);
        self.broadcast(conversation, &HotContent::Revision { conversation: slot_index, seq });
        self.push_feed(HotContent::Finished { conversation: slot_index, seq });
    }

    /// Replaces a message with a new version.
    pub(crate) fn replace(&mut self, conversation: usize, old: &Message, new: Message) {
        if self.ledger.reports_messages && !old.has_same_content(&new) {
            self.record_messages(conversation, new.seq, new.seq, true);
        }
        let hash = self.active.conversations[conversation].hash;
        let digest = &mut self.ledger.state.digest;
        digest.remove(digest::message(hash, old));
        digest.add(digest::message(hash, &new));
        self.active.revise_message(conversation, new);
    }

    /// Removes `messages`, a conversation's oldest, and releases the content of all up to `to`. Their blocks of endings
    /// must be loaded.
    pub(crate) fn release(&mut self, conversation: usize, messages: &[Message], to: u64) {
        self.change_conversation(conversation, |record| {
            record.released.places += messages.len() as u64;
            record.released.to = record.released.to.max(to);
        });
        self.record_messages(conversation, 1, to, true);
        let (id, hash) = self.conversation(conversation);
        let state = &mut self.ledger.state;
        state.counts.messages -= messages.len() as u64;
        for message in messages {
            state.digest.remove(digest::message(hash, message));
            if let Some(ends_ms) = self.active.forget_ending(&id, message.seq) {
                state.digest.remove(digest::ending(hash, message.seq, ends_ms));
            }
        }
        self.journals.fewer_unread.push(id, self.thresholds);
        self.active.obsolete_bytes += messages.iter().map(memory_of).sum::<usize>();
    }

    /// Removes `spans`, a queue's oldest references, so that it begins at `head`. A stream span counts in the digest until
    /// its last item is removed.
    pub(crate) fn trim_queue(&mut self, user: usize, spans: &[Span], head: u64) {
        self.touch(user);
        let entry = &mut self.active.users[user];
        let from = std::mem::replace(&mut entry.record.head, head);
        let state = &mut self.ledger.state;
        for span in spans {
            if span.last() < head {
                let hashes = span.content.hashes();
                hashes.each_reference(entry.hash, span.first, |hash| state.digest.remove(hash));
            }
            if !matches!(span.content, SpanContent::Revision { .. })
                || !planted::is(Bug::EditStaysCounted)
            {
                state.counts.references -= head.min(span.last() + 1) - span.first.max(from);
            }
        }
    }

    /// Appends a reference to a user's queue.
    pub(crate) fn enqueue(&mut self, user: usize, content: HotContent) {
        self.seal(user);
        self.touch(user);
        self.active.push_reference(user, content.clone());
        let Generation { conversations, users, .. } = &self.active;
        let hashes =
            content.map(|slot| conversations[slot as usize].hash, |slot| users[slot as usize].hash);
        let entry = &users[user];
        hashes.add_to(&mut self.ledger.state.digest, entry.hash, entry.record.tail);
        self.ledger.state.counts.references += 1;
    }

    pub(crate) fn remove_member(
        &mut self,
        conversation: usize,
        user: UserSlot<'_>,
        change: MemberChange,
    ) {
        if planted::is(Bug::RemovedStays) {
            return;
        }
        self.set_member(conversation, user, None);
        self.set_membership(conversation, user.1, None);
        self.index_position(conversation, user.1, PositionChange::Left);
        self.report_member(conversation, user.1, change);
    }

    pub(crate) fn report_member(&mut self, conversation: usize, user: usize, change: MemberChange) {
        let (conversation, user) = (slot(conversation), slot(user));
        self.push_feed(HotContent::Member { conversation, user, change });
    }

    /// Changes a member's role.
    pub(crate) fn set_role(&mut self, conversation: usize, (id, user): UserSlot<'_>, role: Role) {
        let (slot, _) = self.conversation(conversation);
        let Some(membership) = self.active.membership_slot(user, &slot) else { return };
        if let Some(MembershipRecord { joined_at_ms, .. }) = self.active.membership(membership) {
            let member = Member { role, joined_at_ms: *joined_at_ms };
            self.set_member(conversation, (id, user), Some(member));
            let slot = SenderSlot { conversation, user, membership };
            self.change_membership(slot, |record| record.role = role);
            if self.ledger.place == Some(crate::sites::Place::Hub) {
                self.report_member(conversation, user, MemberChange::Role);
            }
        }
    }

    /// Moves a sender's read position forward.
    pub(crate) fn read(&mut self, sender: SenderSlot, seq: u64) {
        self.change_membership(sender, |record| record.read = record.read.max(seq));
        self.index_position(sender.conversation, sender.user, PositionChange::Read(seq));
    }

    /// Replaces the device `old`, or removes it.
    pub(crate) fn set_device(
        &mut self,
        user: usize,
        device: &DeviceId,
        old: Option<DeviceRecord>,
        new: Option<DeviceRecord>,
    ) {
        if old.is_some() != new.is_some() {
            self.touch(user);
            let user_count = &mut self.active.users[user].record.devices;
            let total_count = &mut self.ledger.state.counts.devices;
            (*user_count, *total_count) = match new {
                Some(_) => (*user_count + 1, *total_count + 1),
                None => (*user_count - 1, *total_count - 1),
            };
            self.push_feed(HotContent::User { user: slot(user), change: UserChange::Devices });
        }
        let (hash, digest) = (self.active.users[user].hash, &mut self.ledger.state.digest);
        if let Some(old) = &old {
            digest.remove(digest::device(hash, device, old));
        }
        if let Some(new) = &new {
            digest.add(digest::device(hash, device, new));
        }
        self.active.set_device(user, device, new);
    }

    /// Emits an effect for this node.
    pub(crate) fn emit(&mut self, effect: Effect) {
        self.ledger.effects.push(effect);
    }

    /// Reports that the messages in `first..=last` changed, if that was requested.
    pub(crate) fn record_messages(
        &mut self,
        conversation: usize,
        first: u64,
        last: u64,
        removes: bool,
    ) {
        if self.ledger.reports_messages && first <= last {
            let (conversation, _) = self.conversation(conversation);
            self.emit(Effect::MessagesChanged { conversation, first, last, removes });
        }
    }

    /// Puts an accepted request into the dedup window.
    pub(crate) fn record_request(&mut self, ticket: Ticket, outcome: DedupOutcome) {
        let Ticket { key, hash, fingerprint, attempt } = ticket;
        let state = &mut self.ledger.state;
        let (number, at_ms) = (state.dedup_next, state.now_ms);
        let record = DedupRecord { key, at_ms, attempt, fingerprint, outcome };
        state.dedup_next += 1;
        state.counts.dedup += 1;
        state.digest.add(digest::dedup(number, &record));
        self.ledger.dedup_filter.add(&hash, number, self.ledger.state.dedup_head);
        self.active.bytes += self.active.dedup.push(hash, record);
    }

    /// Takes the oldest record out of the dedup window.
    pub(crate) fn expire_dedup(&mut self, number: u64, record: &DedupRecord) {
        let state = &mut self.ledger.state;
        state.dedup_head = number + 1;
        state.counts.dedup -= 1;
        state.digest.remove(digest::dedup(number, record));
        self.active.bytes += self.active.dedup.expire(record.key.as_ref().hash(), number);
    }

    /// Ends a batch: brings the changed users' records into the digest, and returns its effects.
    pub(super) fn settle(&mut self) -> Vec<Effect> {
        let mut effects = std::mem::take(&mut self.ledger.effects);
        self.settle_streams(&mut effects);
        for user in self.ledger.changed_users.drain(..) {
            let (id, entry) = self
                .active
                .users
                .get_index_mut(user as usize)
                .expect("a touched user is of the active generation");
            entry.touched = false;
            self.ledger.state.digest.add(digest::subscriber(
                entry.hash,
                &entry.record,
                &entry.subscriptions,
            ));
            if entry.grew {
                entry.grew = false;
                let seq = entry.record.tail + self.streams.computed(&entry.subscriptions);
                effects.push(Effect::QueueGrew { user: id.clone(), seq });
            }
        }
        effects
    }

    /// Takes a user's record out of the digest until the batch ends.
    pub(crate) fn touch(&mut self, user: usize) {
        let entry = &mut self.active.users[user];
        if !entry.touched {
            entry.touched = true;
            self.ledger.state.digest.remove(digest::subscriber(
                entry.hash,
                &entry.record,
                &entry.subscriptions,
            ));
            self.ledger.changed_users.push(slot(user));
        }
    }

    /// Changes a conversation's record.
    pub(crate) fn change_conversation(
        &mut self,
        conversation: usize,
        change: impl FnOnce(&mut ConversationRecord),
    ) {
        let entry = &mut self.active.conversations[conversation];
        let digest = &mut self.ledger.state.digest;
        digest.remove(digest::conversation(entry.hash, &entry.record));
        change(&mut entry.record);
        digest.add(digest::conversation(entry.hash, &entry.record));
    }

    fn change_membership(&mut self, slot: SenderSlot, change: impl FnOnce(&mut MembershipRecord)) {
        let user = self.active.users[slot.user].hash;
        let conversation = self.active.conversations[slot.conversation].hash;
        let digest = &mut self.ledger.state.digest;
        if let Some(record) = self.active.membership_mut(slot.membership) {
            digest.remove(digest::membership(user, conversation, record));
            change(record);
            digest.add(digest::membership(user, conversation, record));
        }
    }

    pub(crate) fn set_membership(
        &mut self,
        conversation: usize,
        user: usize,
        new: Option<MembershipRecord>,
    ) {
        let (id, hash) = self.conversation(conversation);
        let user_hash = self.active.users[user].hash;
        let known = self.active.membership_slot(user, &id);
        let digest = &mut self.ledger.state.digest;
        if let Some(old) = known.and_then(|slot| self.active.membership(slot)) {
            digest.remove(digest::membership(user_hash, hash, old));
        }
        if let Some(new) = &new {
            digest.add(digest::membership(user_hash, hash, new));
        }
        self.active.set_membership(user, &id, new);
    }

    /// A conversation's id, and its hash.
    pub(crate) fn conversation(&self, conversation: usize) -> (ConversationId, u128) {
        let known = self.active.conversations.get_index(conversation);
        let (id, entry) = known.expect("a slot is of the active generation");
        (id.clone(), entry.hash)
    }
}

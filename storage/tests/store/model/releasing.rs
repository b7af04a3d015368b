//! Reference model: retention, expiry, and the deletion (*release*) of a conversation's oldest messages.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use roost_storage::command::{Actor, Outcome, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::Permission;
use roost_storage::legal_holds::Loss;
use roost_storage::members::MAX_MEMBERS_TOLD_OF_CHANGES;
use roost_storage::messages::{MAX_TTL_MS, Message};
use roost_storage::model::ConversationId;
use roost_storage::retention::{
    EXPIRED_KEPT_MS, MAX_EXPIRED_PER_COMMAND, RELEASED_PER_COMMAND, Retention,
};

use super::{
    Conversation, Model, Reference, bad_request, forbidden, no_conversation, too_large,
    unsupported_version,
};

/// A conversation's retention, and the last sequence and duration of an earlier retention that messages may still carry.
pub(super) type Lifetimes = (Retention, Option<(u64, u64)>);

/// Whether a message's expiry is attributed to its conversation's earlier retention. Before version 5 that was copied
/// into each message, where it cannot be distinguished from a sender's lifetime.
fn has_former_retention(message: &Message, former_retention: Option<(u64, u64)>) -> bool {
    former_retention.is_some_and(|(to, ttl_ms)| {
        message.seq <= to && message.expires_at_ms == Some(message.at_ms + ttl_ms)
    })
}

/// A message with its conversation's retention applied to its expiry time.
pub(super) fn with_retention(
    message: &Message,
    (retention, former_retention): Lifetimes,
) -> Message {
    let retention_end_ms = retention.ttl_ms().map(|ttl_ms| message.at_ms + ttl_ms);
    let own_end_ms = message
        .expires_at_ms
        .filter(|_| !has_former_retention(message, former_retention) || !message.has_content());
    Message {
        expires_at_ms: [own_end_ms, retention_end_ms].into_iter().flatten().min(),
        ..message.clone()
    }
}

impl Conversation {
    pub(super) fn lifetimes(&self) -> Lifetimes {
        (self.retention, self.former_retention)
    }
}

impl Model {
    pub(super) fn retain(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        retention: Retention,
    ) -> Outcome {
        if !self.supports_purging {
            return Err(unsupported_version());
        }
        if retention.ttl_ms().is_some_and(|ttl_ms| ttl_ms == 0 || ttl_ms > MAX_TTL_MS) {
            return Err(bad_request());
        }
        let kind = self.live(id)?.kind;
        if let Actor::User(user) = actor {
            let role = self.live(id)?.members.get(user).ok_or(Rejection::NotAMember)?.0;
            self.check_no_guest([user])?;
            self.check_muted(user, id)?;
            let is_shared = kind == ConversationKind::Direct && !self.controls(id).is_managed();
            if !self.check_controls(user, id, Permission::Delete)? && !is_shared && !role.runs() {
                return Err(forbidden());
            }
        }
        self.check_not_importing(id)?;
        let awaits_delivery = matches!(retention, Retention::UntilDelivered { .. });
        if awaits_delivery && self.live(id)?.members.len() > MAX_MEMBERS_TOLD_OF_CHANGES {
            return Err(too_large());
        }
        let by_backend = actor.user().is_none() || self.governed.by_backend;
        self.check_choice(by_backend)?;
        let (requested, retention) = (retention, self.stored_retention(actor, id, retention)?);
        let new_ttl_ms = requested.ttl_ms().filter(|_| requested != retention);
        self.record_choice(id, requested, by_backend);
        self.store_retention(id, retention, new_ttl_ms)
    }

    pub(super) fn store_retention(
        &mut self,
        id: &ConversationId,
        retention: Retention,
        new_ttl_ms: Option<u64>,
    ) -> Outcome {
        let (shown_ms, is_v6) = (self.visibility_time_ms(), self.cleanup.is_supported);
        let old = self.live(id)?.retention;
        let old_ttl_ms = self.safeguards.new_ttls.remove(id);
        self.safeguards.new_ttls.extend(new_ttl_ms.map(|ms| (id.clone(), ms)));
        if old == retention {
            if old_ttl_ms != new_ttl_ms {
                self.notify_members(id, &Reference::Changed(id.clone()));
            }
            return Ok(Reply::Done);
        }
        let ordered_ttl_ms = old.ttl_ms().filter(|ttl_ms| !self.is_out_of_order(*ttl_ms));
        let was_delivering =
            self.corrections.checks_removals && matches!(old, Retention::UntilDelivered { .. });
        let conversation = self.live(id)?;
        if let Some(ttl_ms) = ordered_ttl_ms {
            let later = conversation.messages.iter().skip(conversation.soft_deleted_seq);
            let expired = later.take_while(|message| message.at_ms + ttl_ms <= shown_ms).count();
            conversation.soft_deleted_seq += expired;
        }
        if was_delivering {
            conversation.delivered_to = conversation.soft_deleted_seq;
        }
        conversation.retention = retention;
        let former_retention =
            old.ttl_ms().map(|ttl_ms| (conversation.messages.len() as u64, ttl_ms));
        conversation.former_retention =
            conversation.former_retention.or(former_retention).or(is_v6.then_some((0, 0)));
        self.notify_members(id, &Reference::Changed(id.clone()));
        Ok(Reply::Done)
    }

    pub(crate) fn delivered_to(&self, id: &ConversationId) -> u64 {
        let conversation = &self.conversations[id];
        if conversation.delivered_to > conversation.tail_at_deletion {
            conversation.delivered_to as u64
        } else {
            0
        }
    }

    /// Has no immediate effect, since the messages were already hidden. But a longer retention no longer revives them.
    pub(super) fn expire(&mut self, id: &ConversationId, first: u64, last: u64) -> Outcome {
        let (now_ms, releases) = (self.settled_ms(), self.supports_purging);
        let conversation = self.conversations.get_mut(id).ok_or_else(no_conversation)?;
        let is_valid_range =
            (1..=last).contains(&first) && last <= conversation.messages.len() as u64;
        if !is_valid_range || last - first >= MAX_EXPIRED_PER_COMMAND {
            return Err(bad_request());
        }
        let (soft_deleted_seq, lifetimes) =
            (conversation.soft_deleted_seq as u64, conversation.lifetimes());
        let mut lost = Vec::new();
        for message in &mut conversation.messages[first as usize - 1..last as usize] {
            let is_expired = |ends_ms| ends_ms + EXPIRED_KEPT_MS <= now_ms;
            // Only the message's own TTL counts, since the conversation's retention may be extended.
            let retention_end_ms = lifetimes.0.ttl_ms().map(|ttl_ms| message.at_ms + ttl_ms);
            let own_ms = with_retention(message, lifetimes)
                .expires_at_ms
                .filter(|ends_ms| Some(*ends_ms) != retention_end_ms);
            if message.seq <= soft_deleted_seq || own_ms.is_some_and(is_expired) {
                let key = (id.clone(), message.seq as usize - 1);
                lost.push(key.1);
                self.uploads.messages.remove(&key);
                self.threads.stored.remove(&key);
            }
            if !releases && message.expires_at_ms.is_some_and(is_expired) {
                *message = message.emptied();
            }
        }
        self.preserve_all(id, lost.clone(), Loss::Expired);
        self.conversations.get_mut(id).unwrap().erased_content.extend(lost);
        Ok(Reply::Deleted)
    }

    /// The number of messages that may wrongly count as unread, because their TTL was attributed to an earlier
    /// retention.
    pub(crate) fn ambiguous_expiry_count(&self, id: &ConversationId) -> u64 {
        let conversation = &self.conversations[id];
        conversation
            .messages
            .iter()
            .filter(|message| has_former_retention(message, conversation.former_retention))
            .count() as u64
    }

    pub(super) fn release(&mut self, id: &ConversationId, to: u64) -> Outcome {
        if !self.supports_purging {
            return Err(unsupported_version());
        }
        let conversation = self.conversations.get(id).ok_or_else(no_conversation)?;
        let to = to.min(conversation.purged_seq as u64 + RELEASED_PER_COMMAND);
        self.preserve_all(
            id,
            conversation.purged_seq..conversation.messages.len().min(to as usize),
            Loss::Released,
        );
        self.release_files(id, to as usize);
        self.threads.stored.retain(|(of, index)| of != id || *index as u64 >= to);
        let conversation = self.conversations.get_mut(id).unwrap();
        let (to, tail) = (to as usize, conversation.messages.len());
        conversation.soft_deleted_seq = conversation.soft_deleted_seq.max(to.min(tail));
        // The newest message keeps its slot.
        conversation.erased_content.extend(tail.checked_sub(1).filter(|_| to >= tail));
        conversation.purged_seq = conversation.purged_seq.max(to.min(tail.saturating_sub(1)));
        Ok(Reply::Done)
    }
}

//! Reference model: messages and reactions.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::collections::BTreeSet;

use bytes::Bytes;
use roost_storage::command::{Attempt, Fingerprint, Outcome, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::Permission;
use roost_storage::legal_holds::Loss;
use roost_storage::messages::{
    Extras, MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_MENTIONS, MAX_TTL_MS, Message,
    MessageDetails, Progress, Revision, Target,
};
use roost_storage::model::{ClientId, ConversationId, UserId};
use roost_storage::reactions::{
    MAX_MEMBERS_TOLD_OF_REACTIONS, MAX_REACTION_BYTES, MAX_REACTIONS, MAX_REACTIONS_INTRODUCED,
    Reaction,
};
use roost_storage::retention::Retention;

use super::feed::Event;
use super::files::check_file_refs;
use super::releasing::with_retention;
use super::retries::Request;
use super::threads::{check_new, edit, no_root};
use super::{Model, Reference, bad_request, forbidden, is_visible, too_large, unsupported_version};

/// The content of a send.
pub(super) struct Outgoing {
    pub(super) target: Target,
    pub(super) body: Bytes,
    pub(super) content_type: Option<compact_str::CompactString>,
    pub(super) ttl_ms: Option<u64>,
    pub(super) extras: Extras,
}

impl Model {
    pub(super) fn send(
        &mut self,
        sender: UserId,
        client_id: ClientId,
        attempt: Attempt,
        message: Outgoing,
        original_fingerprint: Option<Fingerprint>,
    ) -> Outcome {
        let Outgoing { target, body, content_type, ttl_ms, mut extras } = message;
        let Extras { mentions, data, files, .. } = &extras;
        if body.len() > MAX_BODY_BYTES
            || content_type.as_ref().is_some_and(|text| text.len() > MAX_CONTENT_TYPE_BYTES)
        {
            return Err(too_large());
        }
        check_file_refs(files)?;
        check_new(&extras)?;
        if mentions.len() > MAX_MENTIONS {
            return Err(too_large());
        }
        self.check_message_data(data)?;
        if ttl_ms.is_some_and(|ttl_ms| ttl_ms == 0 || ttl_ms > MAX_TTL_MS) {
            return Err(bad_request());
        }
        let id = match &target {
            Target::Conversation(id) | Target::Announcement(id) => id.clone(),
            Target::User(peer) => ConversationId::direct(&sender, peer),
        };
        let text = content_type.as_ref().map(ToString::to_string);
        let request = Request::Send(id.clone(), body.to_vec(), text, ttl_ms, extras.clone());
        let request = original_fingerprint.map_or(request, Request::Asked);
        if let Some(outcome) = self.deduplicate(&sender, &client_id, &request, attempt) {
            return outcome;
        }
        let id = match &target {
            Target::Conversation(_) | Target::Announcement(_) => id,
            Target::User(peer) => self.direct_id(&sender, peer),
        };
        self.check_sender(&sender, &id)?;
        extras.files = self.resolve_attachments(&sender, &extras.files)?;
        if let Target::User(peer) = &target
            && (self.can_create_direct(&id) || self.has_deleted_party(&id, &sender, peer))
        {
            // A reply to a missing message creates no conversation.
            extras.thread.map_or(Ok(()), |_| Err(no_root()))?;
            check_reply_target(&extras, 0, 0)?;
            let members = BTreeSet::from([sender.clone(), peer.clone()]);
            self.check_reach(&sender, peer)?;
            self.check_exist(&members)?;
            self.check_not_blocked(&sender, &members)?;
            self.check_not_importing(&id)?;
            drop(self.delete_conversation(&id));
            let kind = ConversationKind::Direct;
            self.insert_conversation(&id, kind, Retention::Forever, &members, None);
            self.bring_in(&id, Some(&sender), &members);
        }
        let (now_ms, is_v6) = (self.now_ms, self.cleanup.is_supported);
        let (is_recorded, purges) = (self.clocks.ok_if_supported().is_ok(), self.supports_purging);
        let is_member = self.live(&id)?.members.contains_key(&sender);
        if !is_member && matches!(target, Target::Announcement(_)) {
            self.check_not_archived(&id)?;
            self.check_not_importing(&id)?;
            self.check_exist([&sender])?;
        } else {
            self.role(&sender, &id)?;
            self.check_writer(&sender, &id)?;
        }
        extras.thread.map_or(Ok(()), |root| self.check_root(&sender, &id, root))?;
        let hidden_to = match self.has_v7_permissions {
            true => {
                self.conversations[&id].tail_at_deletion.max(self.hidden_to(&sender, &id) as usize)
            }
            false => self.conversations[&id].soft_deleted_seq,
        };
        let seq = self.message_count(&id) + 1;
        check_reply_target(&extras, hidden_to, seq as usize - 1)?;
        if is_member {
            self.admit_content((&sender, &id), &extras, ttl_ms.is_some())?;
        }
        if is_member {
            self.governed.consents.set(&id, &sender, true);
        }
        self.protect_files((&sender, &id), &extras);
        self.quieten(&sender, &id, &mut extras);
        self.users.entry(sender.clone()).or_default();
        self.threads.record_send(&id, seq, &extras);
        let ttl_ms = ttl_ms.into_iter().chain(self.new_ttl_ms(&id)).min();
        let keeps_unread = self.has_unread_before(&sender, &id, seq);
        if keeps_unread {
            self.threads.own_unread.entry((sender.clone(), id.clone())).or_default().push(seq);
        }
        let conversation = self.live(&id)?;
        match conversation.members.get_mut(&sender) {
            Some(_) if keeps_unread => {}
            Some((_, read)) => *read = seq,
            // The sender's deletion must visit this conversation, as if it had left at the start.
            None => drop(conversation.departures.entry(sender.clone()).or_insert(0)),
        }
        // Before version 5, the source of the shorter lifetime was not recorded.
        let retention_ms = conversation.retention.ttl_ms().unwrap_or(u64::MAX);
        let lifetime_ms =
            ttl_ms.unwrap_or(u64::MAX).min(if purges { u64::MAX } else { retention_ms });
        if is_v6 && ttl_ms == Some(retention_ms) {
            conversation.former_retention.get_or_insert((seq - 1, retention_ms));
        }
        let has_files = !extras.files.attached().is_empty();
        let more = MessageDetails { extras, ..MessageDetails::default() };
        conversation.messages.push(Message {
            seq,
            sender: sender.clone(),
            at_ms: now_ms,
            body,
            content_type,
            client_id: client_id.clone(),
            expires_at_ms: (lifetime_ms < u64::MAX).then(|| now_ms + lifetime_ms),
            changed: None,
            more: (more != MessageDetails::default()).then(|| Box::new(more)),
        });
        if lifetime_ms < retention_ms && !is_recorded {
            conversation.untracked_expiries.insert(seq as usize - 1);
        }
        self.uploads.messages.extend(has_files.then(|| (id.clone(), seq as usize - 1)));
        self.notify_members(&id, &Reference::Message(id.clone(), seq as usize - 1));
        let reply = Reply::Sent { conversation: id, seq, at_ms: now_ms, duplicate: false };
        self.record_request(sender, client_id, request, attempt, reply)
    }

    pub(super) fn revise(
        &mut self,
        user: UserId,
        id: &ConversationId,
        seq: u64,
        (client_id, attempt): (ClientId, Attempt),
        revision: Revision,
        original_fingerprint: Option<Fingerprint>,
    ) -> Outcome {
        if matches!(&revision, Revision::Edit { body } if body.len() > MAX_BODY_BYTES) {
            return Err(too_large());
        }
        let by_backend = revision == Revision::TakeDown;
        if by_backend && !self.has_v7_permissions {
            return Err(unsupported_version());
        }
        let revision = if by_backend { Revision::Recall } else { revision };
        let is_recall = revision == Revision::Recall;
        let request = Request::Revise(id.clone(), seq, revision.clone());
        let request = original_fingerprint.map_or(request, Request::Asked);
        if let Some(outcome) = self.deduplicate(&user, &client_id, &request, attempt) {
            return outcome;
        }
        let (at_ms, shown_ms) = (self.now_ms, self.visibility_time_ms());
        let is_recorded = self.metadata.require_supported().is_ok();
        let event = self.next_event_position();
        if !self.live(id)?.members.contains_key(&user) {
            return Err(Rejection::NotAMember);
        }
        if !is_recall {
            self.check_contributor(&user, id)?;
        }
        if is_recall && !by_backend {
            self.check_controls(&user, id, Permission::Recall)?;
        }
        let may_edit = self.check_controls(&user, id, Permission::Edit).is_ok();
        if !by_backend {
            self.check_visible(&user, id, seq)?;
        }
        if is_recall && self.recall_delivered((!by_backend).then_some(&user), id, seq)? {
            let reply = Reply::Revised { seq: self.tail(&user), at_ms };
            return self.record_request(user, client_id, request, attempt, reply);
        }
        let (is_stopped, detects_rewrites) =
            (self.threads.stopped.contains(&(id.clone(), seq)), self.threads.supports_stops);
        let (versions, old_version) = (self.field_versions(id, seq), self.version_of(id, seq));
        let is_users = self.safeguards.are_active && !by_backend && !self.governed.by_backend;
        let conversation = self.live(id)?;
        let lifetimes = conversation.lifetimes();
        let (role, _) = &conversation.members[&user];
        let message = (1..)
            .zip(&mut conversation.messages)
            .find(|(known, _)| *known == seq && seq as usize > conversation.soft_deleted_seq);
        let (_, message) = message
            .filter(|(_, message)| is_visible(&with_retention(message, lifetimes), shown_ms))
            .ok_or_else(|| Rejection::NotFound("message".to_owned()))?;
        let (old, mut ends_streaming) = (message.clone(), false);
        match revision {
            _ if is_users && message.is_system() && !(is_recall && role.runs()) => {
                return Err(forbidden());
            }
            Revision::Edit { .. } if message.sender != user || is_stopped => {
                return Err(forbidden());
            }
            Revision::Recall if message.sender != user && !role.runs() && !by_backend => {
                return Err(forbidden());
            }
            Revision::Edit { body } if is_recorded => {
                let replaces = detects_rewrites && !body.starts_with(&message.body);
                if !may_edit && (replaces || message.progress() != Progress::Streaming) {
                    return Err(forbidden());
                }
                ends_streaming = edit(message, Some(body), false, replaces, at_ms);
            }
            Revision::Edit { body } => message.body = body,
            Revision::Recall | Revision::TakeDown => {
                message.body = bytes::Bytes::new();
                (message.content_type, message.more) = (None, None);
                message.expires_at_ms = Some(0);
            }
        }
        match event {
            Some(event) => drop(conversation.changes.insert(seq as usize - 1, event)),
            None if is_recall => drop(conversation.untracked_expiries.insert(seq as usize - 1)),
            None => {}
        }
        if event.is_some() {
            self.governed.record_change(id, seq);
        }
        if is_recall {
            self.preserve(id, (old, old_version), Loss::Recalled);
        } else {
            self.finish_edit(id, (old, old_version, versions), true, false);
        }
        self.notify_of_revision(id, seq as usize - 1, ends_streaming);
        let reply = Reply::Revised { seq: self.tail(&user), at_ms };
        self.record_request(user, client_id, request, attempt, reply)
    }

    pub(super) fn react(
        &mut self,
        user: &UserId,
        id: &ConversationId,
        seq: u64,
        text: &str,
        on: bool,
    ) -> Outcome {
        if text.len() > MAX_REACTION_BYTES {
            return Err(too_large());
        }
        if text.is_empty() {
            return Err(bad_request());
        }
        let shown_ms = self.visibility_time_ms();
        if !self.live(id)?.members.contains_key(user) {
            return Err(Rejection::NotAMember);
        }
        self.check_contributor(user, id)?;
        self.check_controls(user, id, Permission::React)?;
        self.check_visible(user, id, seq)?;
        let is_v7 = self.has_v7_permissions;
        let conversation = self.live(id)?;
        let lifetimes = conversation.lifetimes();
        let index = (seq as usize).wrapping_sub(1);
        let stored =
            conversation.messages.get_mut(index).filter(|_| index >= conversation.soft_deleted_seq);
        let message = stored
            .filter(|message| is_visible(&with_retention(message, lifetimes), shown_ms))
            .ok_or_else(|| Rejection::NotFound("message".to_owned()))?;
        let existing = message.more.iter().flat_map(|more| &more.reactions);
        let reaction_index = match existing.clone().position(|existing| existing.text == text) {
            Some(reaction_index) => reaction_index,
            None if !on => return Ok(Reply::Done),
            None if existing.clone().count() == MAX_REACTIONS => return Err(too_large()),
            None => {
                let first_reactions =
                    conversation.first_reaction_counts.entry((index, user.clone())).or_default();
                if *first_reactions == MAX_REACTIONS_INTRODUCED {
                    return Err(too_large());
                }
                *first_reactions += usize::from(is_v7);
                existing.count()
            }
        };
        let reaction_key = (index, user.clone(), reaction_index);
        if conversation.reacted.contains(&reaction_key) == on {
            return Ok(Reply::Done);
        }
        let reactions = &mut message.more.get_or_insert_default().reactions;
        if reaction_index == reactions.len() {
            reactions.push(Reaction { text: text.into(), count: 0 });
        }
        if on {
            reactions[reaction_index].count += 1;
            conversation.reacted.insert(reaction_key);
        } else {
            reactions[reaction_index].count -= 1;
            conversation.reacted.remove(&reaction_key);
        }
        let reference = Reference::Reaction(id.clone(), index, user.clone(), reaction_index, on);
        if conversation.members.len() <= MAX_MEMBERS_TOLD_OF_REACTIONS {
            self.notify_members(id, &reference);
            return Ok(Reply::Done);
        }
        for recipient in BTreeSet::from([user.clone(), conversation.messages[index].sender.clone()])
        {
            if self.is_member(&recipient, id) {
                self.notify(&recipient, reference.clone());
            }
        }
        self.emit_event(Event::Queued(reference));
        Ok(Reply::Done)
    }

    /// Notifies all members of a conversation, and the feed.
    pub(super) fn notify_members(&mut self, id: &ConversationId, reference: &Reference) {
        let members: Vec<UserId> = self.conversations[id].members.keys().cloned().collect();
        for member in members {
            self.notify(&member, reference.clone());
        }
        self.emit_event(Event::Queued(reference.clone()));
    }
}

fn check_reply_target(
    extras: &Extras,
    soft_deleted_seq: usize,
    tail: usize,
) -> Result<(), Rejection> {
    let missing = || Rejection::NotFound("the message that this one answers".to_owned());
    let existing = soft_deleted_seq as u64 + 1..=tail as u64;
    let exists = extras.reply_to.is_none_or(|quoted_seq| existing.contains(&quoted_seq));
    exists.then_some(()).ok_or_else(missing)
}

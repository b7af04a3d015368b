//! Reference model: stepwise user deletion.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::legal_holds::Loss;
use roost_storage::members::{MemberChange, Role};
use roost_storage::messages::Message;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::relations::{Relation, RelationUpdate};
use roost_storage::replay::MAX_TRACES;
use roost_storage::retention::TRIM_STEP;
use roost_storage::store::MetadataKey;
use roost_storage::users::{
    ERASE_STEP_WORK, ERASE_WORK, ERASE_WORK_BYTES, ERASED_PER_COMMAND, ERASED_RELATIONS, Erasing,
    Trace, UserChange,
};
use roost_storage::version;

use super::feed::Event;
use super::releasing::with_retention;
use super::{Model, Reference, bad_request, is_visible, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Deletions {
    /// Whether version 6 is active, in which a reused name inherits nothing.
    pub(super) is_full_deletion: bool,
    /// For each deleted user: whether its messages are kept, and their placeholder sender.
    pub(super) all: BTreeMap<UserId, (bool, UserId)>,
    in_progress: BTreeMap<UserId, Erasing>,
    /// For each reused name: its previous owner's placeholder, and the event position of the reuse.
    reused: BTreeMap<UserId, (UserId, u64)>,
    /// When each name was last deleted.
    pub(super) at_ms: BTreeMap<UserId, u64>,
    /// When the last owner of each reused name was deleted.
    pub(super) earlier_ms: BTreeMap<UserId, u64>,
    /// The bans and remarks that reference each user, indexed for deletion.
    traces: BTreeSet<(UserId, Trace)>,
    is_unindexed: bool,
}

fn no_user() -> Rejection {
    Rejection::NotFound("user".to_owned())
}

fn cleared_relation() -> RelationUpdate {
    RelationUpdate {
        contact: Some(false),
        text: None,
        remark: Some("".into()),
        blocks: Some(false),
    }
}

impl Model {
    pub(super) fn check_exist<'a>(
        &self,
        users: impl IntoIterator<Item = &'a UserId>,
    ) -> Result<(), Rejection> {
        let any_deleted = users.into_iter().any(|user| self.deletions.all.contains_key(user));
        if any_deleted { Err(no_user()) } else { Ok(()) }
    }

    /// Checks that the users exist, where versions before 6 did not.
    pub(super) fn check_exist_since_v6<'a>(
        &self,
        users: impl IntoIterator<Item = &'a UserId>,
    ) -> Result<(), Rejection> {
        if self.deletions.is_full_deletion { self.check_exist(users) } else { Ok(()) }
    }

    /// Rejects a send if the sender, or the peer in a direct conversation, was deleted.
    pub(super) fn check_sender(
        &self,
        sender: &UserId,
        id: &ConversationId,
    ) -> Result<(), Rejection> {
        match self.conversations.get(id).filter(|known| known.members.contains_key(sender)) {
            Some(known) if known.kind == ConversationKind::Direct => {
                self.check_exist_since_v6(known.members.keys())
            }
            Some(_) => self.check_exist_since_v6([sender]),
            None => Ok(()),
        }
    }

    pub(super) fn upgrade_deletions(&mut self, version: u32) {
        if version >= version::FULL_DELETION && !self.deletions.is_full_deletion {
            self.deletions.is_full_deletion = true;
            self.deletions.is_unindexed = !self.users.is_empty();
        }
    }

    /// The fully deleted users whose names have not been reused.
    pub(crate) fn erased(&self) -> impl Iterator<Item = &UserId> {
        let Deletions { all, in_progress, .. } = &self.deletions;
        let deleted = all.iter().filter(|(user, (_, successor))| *user != successor);
        deleted.map(|(user, _)| user).filter(|user| !in_progress.contains_key(user))
    }

    /// Whether both are in this conversation.
    pub(super) fn are_members(&self, id: &ConversationId, users: [&UserId; 2]) -> bool {
        let known = self.conversations.get(id);
        known.is_some_and(|known| users.into_iter().all(|user| known.members.contains_key(user)))
    }

    /// The direct conversation that two users have, or would get.
    pub(super) fn direct_id(&self, user: &UserId, other: &UserId) -> ConversationId {
        let original_id = ConversationId::direct(user, other);
        let known =
            self.conversations.get(&original_id).filter(|_| self.deletions.is_full_deletion);
        let known = known.filter(|_| self.check_not_importing(&original_id).is_ok());
        let Some(known) = known.filter(|_| !self.are_members(&original_id, [user, other])) else {
            return original_id;
        };
        let successor = |user| self.deletions.reused.get(user).map(|(successor, _)| successor);
        let new_id = original_id.after_deletion([user, other].map(successor));
        if known.deleted && !self.conversations.contains_key(&new_id) {
            original_id
        } else {
            new_id
        }
    }

    /// Whether the name's current owner has left a conversation, and no deletion has since removed that record.
    pub(super) fn has_left(&self, user: &UserId, id: &ConversationId) -> bool {
        let Some(known) = self.conversations.get(id) else { return false };
        let reused = self.deletions.reused.get(user);
        known.departures.get(user).is_some_and(|left| {
            reused.is_none_or(|(_, reused)| left > reused && known.former_members.contains(user))
        })
    }

    /// Records that a ban or a remark begins or ends.
    pub(super) fn set_trace(&mut self, user: &UserId, trace: Trace, exists: bool) {
        if exists && self.deletions.is_full_deletion {
            self.deletions.traces.insert((user.clone(), trace));
        } else {
            self.deletions.traces.remove(&(user.clone(), trace));
        }
    }

    pub(super) fn index_users(&mut self, found: Vec<(UserId, Trace)>, done: bool) -> Outcome {
        if !self.deletions.is_full_deletion {
            return Err(unsupported_version());
        }
        if found.len() > MAX_TRACES {
            return Err(too_large());
        }
        for (user, trace) in found {
            let successor = self.deletions.all.get(&user).map(|(_, successor)| successor.clone());
            if !self.deletions.is_unindexed
                || successor.as_ref() == Some(&user)
                || !self.is_trace_current(&user, &trace)
            {
                continue;
            }
            match trace {
                Trace::Wrote(id) => drop(self.live(&id)?.departures.insert(user.clone(), 0)),
                Trace::Banned(_) | Trace::Remarked(_) => self.set_trace(&user, trace, true),
            }
            if successor.is_some() {
                self.deletions.in_progress.insert(user, Erasing::Conversations);
            }
        }
        self.deletions.is_unindexed &= !done;
        Ok(Reply::Done)
    }

    fn is_trace_current(&self, user: &UserId, trace: &Trace) -> bool {
        match trace {
            Trace::Wrote(id) => self.conversations.get(id).is_some_and(|known| {
                !known.deleted
                    && known.kind != ConversationKind::Direct
                    && self.users.contains_key(user)
                    && !known.members.contains_key(user)
                    && !known.departures.contains_key(user)
            }),
            Trace::Banned(id) => {
                self.conversations.get(id).is_some_and(|known| known.banned.contains(user))
            }
            Trace::Remarked(by) => self.relation(by, user).remark.is_some(),
        }
    }

    pub(super) fn delete_user(&mut self, user: UserId, keeps_messages: bool) -> Outcome {
        if !self.supports_purging {
            return Err(unsupported_version());
        }
        if self.deletions.all.contains_key(&user) {
            return Ok(Reply::Done);
        }
        let devices = self.users.get(&user).ok_or_else(no_user)?.devices.len();
        let successor: UserId = format!("deleted-{:x}", self.next_id_number()).parse().unwrap();
        for _ in 0..devices {
            self.emit_event(Event::User(user.clone(), UserChange::Devices));
        }
        self.users.get_mut(&user).unwrap().devices.clear();
        self.links.user_deleted(&user);
        self.feed.webhooks.retain(|_, hook| hook.settings.user.as_ref() != Some(&user));
        self.uploads.profiles.remove(&user);
        self.access_state.answered.retain(|(bot, _), _| *bot != user);
        for deleted in [&user, &successor] {
            self.deletions.all.insert(deleted.clone(), (keeps_messages, successor.clone()));
            self.deletions.at_ms.insert(deleted.clone(), self.now_ms);
        }
        self.deletions.in_progress.insert(user, Erasing::Conversations);
        Ok(Reply::Done)
    }

    pub(super) fn restore_user(&mut self, user: &UserId) -> Outcome {
        if !self.supports_purging {
            return Err(unsupported_version());
        }
        let Deletions { is_full_deletion, all, in_progress, is_unindexed, .. } = &self.deletions;
        let successor =
            all.get(user).filter(|_| *is_full_deletion).map(|(_, successor)| successor.clone());
        if in_progress.contains_key(user)
            || successor.as_ref().is_some_and(|name| name == user || *is_unindexed)
        {
            return Err(bad_request());
        }
        if let Some(successor) = successor {
            self.deletions.reused.insert(user.clone(), (successor, self.events));
            self.deletions.earlier_ms.insert(user.clone(), self.deletions.at_ms[user]);
            self.mark_requests_inherited(user);
            if self.has_v7_permissions {
                self.count_revocation(user);
            }
        }
        self.deletions.all.remove(user);
        Ok(Reply::Done)
    }

    pub(super) fn erase_steps(&mut self, user: &UserId, work: u32) -> Outcome {
        if self.deletions.is_full_deletion {
            self.erase(user, work)
        } else {
            Err(unsupported_version())
        }
    }

    pub(super) fn erase(&mut self, user: &UserId, work: u32) -> Outcome {
        if !self.supports_purging {
            return Err(unsupported_version());
        }
        let deletion = self.deletions.all.get(user);
        let (keeps, successor) =
            deletion.cloned().ok_or_else(|| Rejection::NotFound("deletion".to_owned()))?;
        let mut done = 0;
        while let Some(step) = self.deletions.in_progress.remove(user) {
            let (next, cost) = match step {
                Erasing::Conversations | Erasing::Leaving(_) => self.leave_next(user, &successor),
                Erasing::Messages(id, seq) => {
                    self.anonymize_messages(user, &successor, keeps, id, seq)
                }
                Erasing::Relations => self.end_relations(user),
                Erasing::Queue => self.erase_user_records(user, &successor, keeps),
            };
            let Some(next) = next else { break };
            self.deletions.in_progress.insert(user.clone(), next);
            done += ERASE_STEP_WORK + cost;
            if done >= work.min(ERASE_WORK) as usize {
                return Ok(Reply::Done);
            }
        }
        Ok(Reply::Deleted)
    }

    fn erase_user_records(
        &mut self,
        user: &UserId,
        successor: &UserId,
        keeps: bool,
    ) -> (Option<Erasing>, usize) {
        if let changed @ 1.. = self.erase_user_files(user, keeps) {
            return (Some(Erasing::Queue), changed * ERASE_STEP_WORK);
        }
        if let removed @ 1.. = self.erase_user_reports(user, successor, keeps) {
            return (Some(Erasing::Queue), removed * ERASE_STEP_WORK);
        }
        let record = self.users.get_mut(user).unwrap();
        let trimmed = (record.queue.len() - record.trimmed).min(TRIM_STEP as usize);
        record.trimmed += trimmed;
        if trimmed > 0 {
            return (Some(Erasing::Queue), trimmed);
        }
        if self.deletions.is_unindexed {
            return (Some(Erasing::Queue), ERASE_WORK as usize);
        }
        self.report_profile(user, None);
        self.directory.seen_ms.remove(user);
        self.access_state.limits.remove(user);
        self.sign_ins.bindings.remove(user);
        self.sign_ins.invitations.remove(user);
        self.remove_metadata(
            &[MetadataKey::User, MetadataKey::Queue, MetadataKey::QuietHours]
                .map(|key| key(user.clone())),
        );
        self.store_kind(user, None);
        (None, 0)
    }

    fn leave_next(&mut self, user: &UserId, successor: &UserId) -> (Option<Erasing>, usize) {
        let next = self.conversations.iter().find(|(_, known)| known.members.contains_key(user));
        let Some((id, kind)) = next.map(|(id, known)| (id.clone(), known.kind)) else {
            return (Some(self.next_former_conversation(user, None)), 0);
        };
        let others = self.conversations[&id].members.len() - 1;
        let departed = BTreeSet::from([user.clone()]);
        if kind != ConversationKind::Direct {
            self.remove_members(&id, &departed, MemberChange::Left).unwrap();
            return (Some(Erasing::Conversations), others);
        }
        let (event, is_v7) = (self.next_event_position(), self.has_v7_permissions);
        let conversation = self.conversations.get_mut(&id).unwrap();
        let tail = conversation.messages.len() as u64;
        conversation.departures.extend(event.map(|event| (user.clone(), event)));
        conversation.forget_preferences(user, is_v7);
        conversation.members.remove(user);
        conversation.members.values_mut().for_each(|(role, _)| *role = Role::Muted);
        let has_peer = !conversation.members.is_empty();
        if has_peer {
            conversation.members.insert(successor.clone(), (Role::Member, tail));
            conversation.joined.insert(successor.clone(), tail);
        }
        self.report_members(&id, [user], MemberChange::Left);
        self.notify_member(user, &id, user, MemberChange::Left);
        if has_peer {
            self.report_members(&id, [successor], MemberChange::Joined);
            self.notify_member(successor, &id, successor, MemberChange::Joined);
            self.notify_members(&id, &Reference::Changed(id.clone()));
        }
        (Some(Erasing::Conversations), others)
    }

    fn next_former_conversation(&self, user: &UserId, after: Option<&ConversationId>) -> Erasing {
        let mut known = self.conversations.iter();
        let next =
            known.find(|(id, known)| Some(*id) > after && known.departures.contains_key(user));
        next.map_or(Erasing::Relations, |(id, _)| Erasing::Messages(id.clone(), 1))
    }

    /// Removes the user from the next batch of a conversation's messages.
    fn anonymize_messages(
        &mut self,
        user: &UserId,
        successor: &UserId,
        keeps: bool,
        id: ConversationId,
        seq: u64,
    ) -> (Option<Erasing>, usize) {
        let known = &self.conversations[&id];
        let (tail, first) = (known.messages.len(), known.purged_seq.max(seq as usize - 1));
        let (mut index, mut work) = (first, 0);
        while index < tail.min(first + ERASED_PER_COMMAND as usize) && work < ERASE_WORK as usize {
            work += 1;
            let old = self.conversations[&id].messages[index].clone();
            self.preserve_all(&id, (old.sender == *user).then_some(index), Loss::UserDeleted);
            let is_notified = self.anonymize_message(user, successor, keeps, &id, index);
            let known = &self.conversations[&id];
            if self.links.is_supported
                && known.messages[index] != old
                && !known.erased_content.contains(&index)
            {
                let data = old.more.iter().flat_map(|more| &more.extras.data);
                let data: usize = data.map(|(key, value)| key.len() + value.len()).sum();
                work += (old.body.len() + data) / ERASE_WORK_BYTES;
            }
            if is_notified {
                work += self.conversations[&id].members.len();
                self.notify_members(&id, &Reference::Revision(id.clone(), index));
            }
            index += 1;
        }
        if index < tail || work > 0 && !self.deletions.is_full_deletion {
            return (Some(Erasing::Messages(id, index as u64 + 1)), work);
        }
        self.governed.last_sends.remove(&(id.clone(), user.clone()));
        let known = self.conversations.get_mut(&id).unwrap();
        known.joined.remove(user);
        known.left_after.remove(user);
        known.former_members.remove(user);
        known.muted.remove(user);
        known.cleared.remove(user);
        known.first_reaction_counts.retain(|(_, by), _| by != user);
        (Some(self.next_former_conversation(user, Some(&id))), work)
    }

    /// Removes a user from a message. Returns whether members are notified of a recall.
    fn anonymize_message(
        &mut self,
        user: &UserId,
        successor: &UserId,
        keeps: bool,
        id: &ConversationId,
        index: usize,
    ) -> bool {
        let shown_ms = self.visibility_time_ms();
        let conversation = self.conversations.get_mut(id).unwrap();
        let lifetimes = conversation.lifetimes();
        let message = &mut conversation.messages[index];
        let was_shown = index >= conversation.soft_deleted_seq
            && is_visible(&with_retention(message, lifetimes), shown_ms);
        let is_removed = message.sender == *user && !keeps;
        if is_removed {
            let Message { body, content_type, expires_at_ms, more, .. } = message;
            *body = bytes::Bytes::new();
            (*content_type, *more, *expires_at_ms) = (None, None, Some(0));
        }
        if message.sender == *user {
            message.sender = successor.clone();
        }
        if let Some(more) = &mut message.more {
            for mentioned in more
                .extras
                .mentions
                .iter_mut()
                .chain(&mut more.extras.alerts)
                .filter(|name| *name == user)
            {
                *mentioned = successor.clone();
            }
            for (reaction_index, reaction) in more.reactions.iter_mut().enumerate() {
                let own = conversation.reacted.remove(&(index, user.clone(), reaction_index));
                reaction.count -= u32::from(own);
            }
        }
        is_removed && was_shown && self.deletions.is_full_deletion
    }

    fn end_relations(&mut self, user: &UserId) -> (Option<Erasing>, usize) {
        let relations =
            self.relations.iter().filter(|(_, relation)| **relation != Relation::default());
        let own =
            relations.clone().filter(|((own, _), _)| own == user).map(|((_, other), _)| other);
        let own: Vec<UserId> = own.take(ERASED_RELATIONS).cloned().collect();
        let blockers = relations.filter(|((_, other), relation)| other == user && relation.blocks);
        let blockers: Vec<UserId> =
            blockers.map(|((by, _), _)| by.clone()).take(ERASED_RELATIONS).collect();
        for other in &own {
            self.relate(user, other, cleared_relation()).unwrap();
            self.relate(other, user, cleared_relation()).unwrap();
        }
        for by in &blockers {
            self.relate(by, user, cleared_relation()).unwrap();
        }
        let ended = match own.len() + blockers.len() {
            0 => self.remove_traces(user),
            ended => ended,
        };
        (
            Some(if ended == 0 { Erasing::Queue } else { Erasing::Relations }),
            ended * ERASE_STEP_WORK,
        )
    }

    fn remove_traces(&mut self, user: &UserId) -> usize {
        let traces = self.deletions.traces.iter().filter(|(named, _)| named == user);
        let traces: Vec<Trace> =
            traces.map(|(_, trace)| trace.clone()).take(ERASED_RELATIONS).collect();
        for trace in &traces {
            match trace {
                Trace::Banned(id) => {
                    self.conversations.get_mut(id).unwrap().banned.remove(user);
                }
                Trace::Remarked(by) => drop(self.relate(by, user, cleared_relation()).unwrap()),
                Trace::Wrote(_) => unreachable!("it is kept as a departure"),
            }
            self.set_trace(user, trace.clone(), false);
        }
        traces.len()
    }

    /// Whether either user of a direct conversation was deleted since it was created.
    pub(super) fn has_deleted_party(
        &self,
        id: &ConversationId,
        sender: &UserId,
        peer: &UserId,
    ) -> bool {
        let known =
            self.conversations.get(id).filter(|known| !known.deleted && self.supports_purging);
        known.is_some_and(|known| {
            let role = known.members.get(sender).map(|(role, _)| *role);
            role.is_none() || role == Some(Role::Muted) && !known.members.contains_key(peer)
        })
    }
}

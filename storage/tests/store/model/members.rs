//! Reference model: memberships: joins, departures, removals and their notifications.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::collections::BTreeSet;

use roost_storage::command::{Actor, Outcome, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::governance::Permission;
use roost_storage::limits::MAX_FAN_OUT;
use roost_storage::members::{
    MAX_MEMBERS, MAX_MEMBERS_PER_COMMAND, MAX_MEMBERS_TOLD_OF_CHANGES, MemberChange, Role,
};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::notifications::Preferences;
use roost_storage::replay::MAX_MEMBERS_WITHOUT_STREAMS;
use roost_storage::retention::Retention;

use super::people::is_permitted;
use super::{Model, Reference, forbidden, too_large};

impl Model {
    pub(super) fn add(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        members: Vec<UserId>,
    ) -> Outcome {
        if members.len() > MAX_MEMBERS_PER_COMMAND {
            return Err(too_large());
        }
        let role = self.role_for_change(actor, id)?;
        if let Some(user) = actor.user() {
            self.check_not_archived(id).and(self.check_no_guest([user]))?;
        }
        let is_allowed = self.is_allowed(actor, id, Permission::Add)?;
        let conversation = self.live(id)?;
        if !is_allowed && !is_permitted(conversation, role, |terms| terms.add) {
            return Err(forbidden());
        }
        let (known, new): (BTreeSet<UserId>, BTreeSet<UserId>) =
            members.into_iter().partition(|user| conversation.members.contains_key(user));
        self.check_exist(&new)?;
        if let Actor::User(actor) = actor {
            self.check_no_guest(&new)?;
            self.check_not_blocked(actor, &new)?;
        }
        let reply = self.admit(id, &new, !self.controls(id).is_managed())?;
        let initiator = if let Actor::User(user) = actor { Some(user) } else { None };
        self.bring_in(id, initiator, &new);
        if initiator.is_none() || self.governed.by_backend {
            self.bring_in(id, None, &known);
        }
        self.note_members(id, initiator, "added", &new);
        Ok(reply)
    }

    pub(super) fn join(&mut self, user: UserId, id: &ConversationId) -> Outcome {
        self.live(id)?;
        self.check_exist([&user])?;
        let known = self.live(id)?;
        if known.members.contains_key(&user) {
            let count = known.members.len() as u32;
            self.governed.consents.set(id, &user, true);
            return Ok(Reply::Members { count });
        }
        if known.terms.is_open != Some(true) {
            return Err(forbidden());
        }
        self.check_no_guest([&user]).and(self.check_not_archived(id))?;
        let new = BTreeSet::from([user]);
        let reply = self.admit(id, &new, false)?;
        self.bring_in(id, None, &new);
        self.note_members(id, new.first(), "joined", &new);
        Ok(reply)
    }

    /// Adds members. With `may_own`, the first becomes the owner of an empty conversation.
    fn admit(&mut self, id: &ConversationId, new: &BTreeSet<UserId>, may_own: bool) -> Outcome {
        let old: Vec<UserId> = self.live(id)?.members.keys().cloned().collect();
        let max = if self.large_deletions.is_supported {
            MAX_MEMBERS
        } else {
            MAX_MEMBERS_WITHOUT_STREAMS
        };
        let (now_ms, is_recorded) = (self.now_ms, self.metadata.require_supported().is_ok());
        let conversation = self.live(id)?;
        if !conversation.banned.is_disjoint(new) {
            return Err(forbidden());
        }
        let count = old.len() + new.len();
        let waits = matches!(conversation.retention, Retention::UntilDelivered { .. });
        if count > if is_recorded && !waits { max } else { MAX_MEMBERS_TOLD_OF_CHANGES } {
            return Err(too_large());
        }
        self.check_notification_limit(old.len(), new.len())?;
        let conversation = self.live(id)?;
        let tail = conversation.messages.len() as u64;
        for user in new {
            let alone = may_own && old.is_empty() && Some(user) == new.first();
            let is_muted = conversation.muted.get(user).is_some_and(|until_ms| *until_ms > now_ms);
            let role = match (alone, is_muted) {
                (true, _) => Role::Owner,
                (false, true) => Role::Muted,
                (false, false) => Role::Member,
            };
            if is_recorded {
                conversation.joined.insert(user.clone(), tail);
            }
            if let Some(cleared_to) = conversation.cleared.remove(user) {
                conversation
                    .preferences
                    .insert(user.clone(), Preferences { cleared_to, ..Preferences::default() });
            }
            conversation.members.insert(user.clone(), (role, tail));
        }
        self.create_stream_if_large(id);
        self.notify_of_changes(id, &old, new, MemberChange::Joined);
        Ok(Reply::Members { count: count as u32 })
    }

    pub(super) fn remove(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        members: Vec<UserId>,
    ) -> Outcome {
        if members.len() > MAX_MEMBERS_PER_COMMAND {
            return Err(too_large());
        }
        let mut departed: BTreeSet<UserId> = members.into_iter().collect();
        if let Actor::User(user) = actor
            && departed == BTreeSet::from([user.clone()])
        {
            return self.leave(user, id);
        }
        let role = self.role_for_change(actor, id)?;
        self.check_no_guest(actor.user())?;
        if !self.is_allowed(actor, id, Permission::Remove)? && !role.runs() {
            return Err(forbidden());
        }
        if let Some(user) = actor.user().filter(|user| departed.contains(*user)) {
            self.check_controls(user, id, Permission::Leave)?;
        }
        let spares_admins = self.has_v7_permissions && role != Role::Owner;
        let conversation = self.live(id)?;
        departed.retain(|user| conversation.members.contains_key(user));
        let owned = departed.iter().any(|user| conversation.members[user].0 == Role::Owner);
        if owned && *actor != Actor::Admin {
            return Err(forbidden());
        }
        let is_other_admin = |user: &UserId| {
            conversation.members[user].0 == Role::Admin && *actor != Actor::User(user.clone())
        };
        if spares_admins && departed.iter().any(is_other_admin) {
            return Err(forbidden());
        }
        let stay = conversation.members.len() - departed.len();
        self.check_notification_limit(stay, departed.len())?;
        let reply = self.remove_members(id, &departed, MemberChange::Removed);
        self.note_members(id, actor.user(), "removed", &departed);
        reply
    }

    pub(super) fn leave(&mut self, user: &UserId, id: &ConversationId) -> Outcome {
        let has_left = self.has_left(user, id);
        let hides_count = self.access_state.has_admins;
        let known = self.live(id)?;
        let has_left = has_left && !known.members.contains_key(user);
        if has_left && known.kind != ConversationKind::Direct {
            let count = if hides_count { 0 } else { known.members.len() as u32 };
            return Ok(Reply::Members { count });
        }
        self.role_for_change(&Actor::User(user.clone()), id)?;
        self.check_controls(user, id, Permission::Leave)?;
        let departed = BTreeSet::from([user.clone()]);
        let reply = self.remove_members(id, &departed, MemberChange::Left);
        self.note_members(id, Some(user), "left", &departed);
        reply
    }

    pub(super) fn remove_members(
        &mut self,
        id: &ConversationId,
        departed: &BTreeSet<UserId>,
        change: MemberChange,
    ) -> Outcome {
        let (event, now_ms, is_v7) =
            (self.next_event_position(), self.now_ms, self.has_v7_permissions);
        let tail = self.metadata.require_supported().is_ok().then(|| self.message_count(id));
        let guests =
            Vec::from_iter(self.access_state.access.keys().filter(|it| self.is_guest(it)).cloned());
        let conversation = self.live(id)?;
        let mut owned = false;
        for user in departed {
            conversation.departures.extend(event.map(|event| (user.clone(), event)));
            conversation.former_members.insert(user.clone());
            conversation.left_after.extend(tail.map(|tail| (user.clone(), tail)));
            conversation.forget_preferences(user, is_v7);
            let (role, _) = conversation.members.remove(user).unwrap();
            owned |= role == Role::Owner;
        }
        if owned {
            let admin = conversation.members.iter().find(|(_, (role, _))| *role == Role::Admin);
            let mut all = conversation.members.iter();
            let unmuted = all.find(|(user, _)| {
                is_v7 && conversation.role_at(user, now_ms) != Role::Muted && !guests.contains(user)
            });
            let next_owner = admin
                .or(unmuted)
                .or(conversation.members.iter().next())
                .map(|(user, _)| user.clone());
            if let Some(next_owner) = next_owner {
                conversation.members.get_mut(&next_owner).unwrap().0 = Role::Owner;
            }
        }
        let left: Vec<UserId> = conversation.members.keys().cloned().collect();
        self.notify_of_changes(id, &left, departed, change);
        Ok(Reply::Members { count: left.len() as u32 })
    }

    /// Version 1 rejects a change if it cannot notify every member.
    fn check_notification_limit(&self, others: usize, changed: usize) -> Result<(), Rejection> {
        let fits = self.clocks.ok_if_supported().is_ok() || (others + 1) * changed <= MAX_FAN_OUT;
        if fits { Ok(()) } else { Err(too_large()) }
    }

    /// Notifies those who join or leave. The others get an item per change, one summary if that is too many, or nothing
    /// in a large conversation.
    fn notify_of_changes(
        &mut self,
        id: &ConversationId,
        others: &[UserId],
        changed: &BTreeSet<UserId>,
        change: MemberChange,
    ) {
        self.report_members(id, changed, change);
        for recipient in others.iter().filter(|_| others.len() <= MAX_MEMBERS_TOLD_OF_CHANGES) {
            if (others.len() + 1) * changed.len() <= MAX_FAN_OUT {
                changed.iter().for_each(|user| self.notify_member(recipient, id, user, change));
            } else if self.metadata.require_supported().is_ok() {
                self.notify(recipient, Reference::Changed(id.clone()));
            }
        }
        for user in changed {
            self.notify_member(user, id, user, change);
        }
    }

    /// [`Self::check_controls`], for a user or a backend.
    pub(super) fn is_allowed(
        &self,
        actor: &Actor,
        id: &ConversationId,
        permission: Permission,
    ) -> Result<bool, Rejection> {
        actor.user().map_or(Ok(true), |user| self.check_controls(user, id, permission))
    }

    pub(super) fn role_for_change(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
    ) -> Result<Role, Rejection> {
        let kind = self.live(id)?.kind;
        let role = match actor {
            Actor::Admin => self.check_not_importing(id).map(|()| Role::Owner)?,
            Actor::User(user) => self.role(user, id)?,
        };
        if kind == ConversationKind::Direct { Err(forbidden()) } else { Ok(role) }
    }
}

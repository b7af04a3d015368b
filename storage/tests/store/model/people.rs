//! Reference model: contacts and blocks, member permissions (`terms`), and per-conversation preferences.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::collections::BTreeSet;

use roost_storage::command::{Actor, Outcome, Rejection, Reply};
use roost_storage::conversations::{ConversationKind, MAX_NAME_BYTES, MAX_PINNED, Terms, Who};
use roost_storage::governance::Permission;
use roost_storage::members::{MAX_BANNED, MemberChange, MuteOrBan, Role};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::notifications::{Preferences, PreferencesUpdate};
use roost_storage::receipts::MAX_MEMBERS_TOLD_OF_READS;
use roost_storage::relations::{Contact, MAX_GREETING_BYTES, Relation, RelationUpdate};
use roost_storage::users::Trace;

use super::feed::Event;
use super::releasing::with_retention;
use super::{Conversation, Model, Reference, bad_request, forbidden, is_visible, too_large};

/// Whether the conversation's terms grant this permission to a role.
pub(super) fn is_permitted(
    conversation: &Conversation,
    role: Role,
    permission: fn(&Terms) -> Option<Who>,
) -> bool {
    let is_channel = conversation.kind == ConversationKind::Channel;
    let allows_members =
        permission(&conversation.terms).map_or(!is_channel, |who| who == Who::Members);
    matches!(role, Role::Owner | Role::Admin) || role == Role::Member && allows_members
}

impl Model {
    /// One user's relation to another.
    pub(crate) fn relation(&self, user: &UserId, other: &UserId) -> Relation {
        self.relations.get(&(user.clone(), other.clone())).cloned().unwrap_or_default()
    }

    pub(super) fn check_not_blocked<'a>(
        &self,
        user: &UserId,
        others: impl IntoIterator<Item = &'a UserId>,
    ) -> Result<(), Rejection> {
        let mut others = others.into_iter();
        let blocker = others.find(|other| self.relation(other, user).blocks);
        blocker.map_or(Ok(()), |other| Err(Rejection::Blocked(other.clone())))
    }

    pub(super) fn relate(
        &mut self,
        user: &UserId,
        other: &UserId,
        update: RelationUpdate,
    ) -> Outcome {
        self.relate_without_reporting(&[], user, other, update)
    }

    pub(super) fn relate_without_reporting(
        &mut self,
        unreported: &[UserId],
        user: &UserId,
        other: &UserId,
        update: RelationUpdate,
    ) -> Outcome {
        let RelationUpdate { contact, text, remark, blocks } = update;
        if text.as_ref().is_some_and(|text| text.len() > MAX_GREETING_BYTES)
            || remark.as_ref().is_some_and(|remark| remark.len() > MAX_NAME_BYTES)
        {
            return Err(too_large());
        }
        if user == other {
            return Err(bad_request());
        }
        let old = (self.relation(user, other), self.relation(other, user));
        let (mut own, mut theirs) = old.clone();
        let text = text.filter(|text| !text.is_empty());
        let declines_request =
            blocks == Some(true) && own.contact == Contact::Wanted && contact.is_none();
        let (own_status, their_status, greeting) = match (contact, own.contact) {
            (Some(true), _) if theirs.blocks => return Err(Rejection::Blocked(other.clone())),
            (Some(true), Contact::No | Contact::Asked) => (Contact::Asked, Contact::Wanted, text),
            (Some(true), Contact::Wanted | Contact::Yes) => (Contact::Yes, Contact::Yes, None),
            (Some(false), _) => (Contact::No, Contact::No, None),
            (None, _) if declines_request => (Contact::No, Contact::No, None),
            (None, known) => (known, theirs.contact, own.text.clone()),
        };
        (own.contact, theirs.contact) = (own_status, their_status);
        (own.text, theirs.text) = (greeting.clone(), greeting);
        own.remark = remark.map_or(own.remark, |remark| (!remark.is_empty()).then_some(remark));
        own.blocks = blocks.unwrap_or(own.blocks);
        if own == old.0 {
            return Ok(Reply::Done);
        }
        if own.remark != old.0.remark {
            self.set_trace(other, Trace::Remarked(user.clone()), own.remark.is_some());
        }
        let id = self.direct_id(user, other);
        let is_theirs = !self.deletions.is_full_deletion || self.are_members(&id, [user, other]);
        if own.blocks != old.0.blocks && is_theirs {
            let role = if own.blocks { Role::Muted } else { Role::Member };
            let conversation = self.conversations.get_mut(&id).filter(|known| !known.deleted);
            if let Some(known) = conversation.and_then(|known| known.members.get_mut(other)) {
                known.0 = role;
            }
        }
        let notifies_other = theirs != old.1;
        self.relations.insert((user.clone(), other.clone()), own);
        self.relations.insert((other.clone(), user.clone()), theirs);
        for (owner, peer, has_changed) in [(user, other, true), (other, user, notifies_other)] {
            if has_changed && !unreported.contains(owner) {
                self.notify(owner, Reference::Relation(owner.clone(), peer.clone()));
            } else {
                self.users.entry(owner.clone()).or_default();
            }
        }
        self.emit_event(Event::Queued(Reference::Relation(user.clone(), other.clone())));
        Ok(Reply::Done)
    }

    /// Rejects a muted or blocked member, regardless of the conversation's permissions.
    pub(super) fn check_muted(&self, user: &UserId, id: &ConversationId) -> Result<(), Rejection> {
        let conversation = &self.conversations[id];
        if conversation.members[user].0 != Role::Muted && !self.is_blocked_in(user, id) {
            return Ok(());
        }
        if conversation.kind == ConversationKind::Direct {
            let other = conversation.members.keys().find(|member| *member != user);
            let other = other.expect("the blocker is a member");
            self.check_exist([other])?;
            return Err(Rejection::Blocked(other.clone()));
        }
        let until_ms = conversation.muted.get(user).copied().unwrap_or(0);
        if until_ms > self.now_ms { Err(forbidden()) } else { Ok(()) }
    }

    pub(super) fn mute_or_ban(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        user: &UserId,
        request: MuteOrBan,
    ) -> Outcome {
        if !self.role_for_change(actor, id)?.runs() {
            return Err(forbidden());
        }
        self.is_allowed(actor, id, Permission::Remove)?;
        self.check_no_guest(actor.user())?;
        let now_ms = self.now_ms;
        let exists = self.check_exist_since_v6([user]);
        let conversation = self.live(id)?;
        let role = conversation.members.get(user).map(|member| member.0);
        if role.is_some_and(Role::runs) {
            return Err(forbidden());
        }
        match request {
            MuteOrBan::Muted { until_ms } => {
                let old_role = role.ok_or(Rejection::NotAMember)?;
                let is_muted = until_ms > now_ms;
                let old_ms = conversation.muted.get(user).copied().unwrap_or(0);
                let role = if is_muted { Role::Muted } else { Role::Member };
                if role == old_role && (!is_muted || old_ms == until_ms) {
                    return Ok(Reply::Done);
                }
                match is_muted {
                    true => drop(conversation.muted.insert(user.clone(), until_ms)),
                    false => drop(conversation.muted.remove(user)),
                }
                conversation.members.get_mut(user).expect("a member").0 = role;
                self.notify(user, Reference::Changed(id.clone()));
            }
            MuteOrBan::Banned { on } => {
                if on {
                    exists?;
                }
                let banned = &mut conversation.banned;
                if on && banned.len() == MAX_BANNED && !banned.contains(user) {
                    return Err(too_large());
                }
                if !(if on { banned.insert(user.clone()) } else { banned.remove(user) }) {
                    return Ok(Reply::Done);
                }
                self.set_trace(user, Trace::Banned(id.clone()), on);
                if role.is_some() {
                    let departed = BTreeSet::from([user.clone()]);
                    self.remove_members(id, &departed, MemberChange::Removed)?;
                    self.note_members(id, actor.user(), "removed", &departed);
                }
            }
        }
        self.emit_event(Event::Queued(Reference::Changed(id.clone())));
        Ok(Reply::Done)
    }

    pub(super) fn pin(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        seq: u64,
        on: bool,
    ) -> Outcome {
        let shown_ms = self.visibility_time_ms();
        self.live(id)?;
        if let Actor::User(user) = actor {
            let role = self.role(user, id)?;
            self.check_not_archived(id)?;
            if !self.check_controls(user, id, Permission::Pin)?
                && !is_permitted(&self.conversations[id], role, |terms| terms.change)
            {
                return Err(forbidden());
            }
            self.check_visible(user, id, seq)?;
        }
        self.check_not_importing(id)?;
        let conversation = self.live(id)?;
        let lifetimes = conversation.lifetimes();
        let exists = |seq: u64| {
            let index = (seq as usize).wrapping_sub(1);
            let message =
                conversation.messages.get(index).filter(|_| index >= conversation.soft_deleted_seq);
            message.is_some_and(|message| is_visible(&with_retention(message, lifetimes), shown_ms))
        };
        if on && !exists(seq) {
            return Err(Rejection::NotFound("message".to_owned()));
        }
        let mut pinned = conversation.card.pinned.clone();
        if pinned.contains(&seq) == on {
            return Ok(Reply::Done);
        }
        if on {
            pinned.retain(|seq| exists(*seq));
            if pinned.len() == MAX_PINNED {
                return Err(too_large());
            }
            pinned.push(seq);
        } else {
            pinned.retain(|known| *known != seq);
        }
        conversation.card.pinned = pinned;
        self.notify_members(id, &Reference::Changed(id.clone()));
        Ok(Reply::Done)
    }

    pub(super) fn update_preferences(
        &mut self,
        user: &UserId,
        id: &ConversationId,
        update: PreferencesUpdate,
    ) -> Outcome {
        let conversation = self.live(id)?;
        let tail = conversation.messages.len() as u64;
        if !conversation.members.contains_key(user) {
            return Err(Rejection::NotAMember);
        }
        let PreferencesUpdate { notifications, pinned, hidden, unread, cleared_to } = update;
        if let Some(seq) = cleared_to {
            self.check_controls(user, id, Permission::Clear)?;
            self.read(user, id, seq, self.has_v7_permissions)?;
        }
        let conversation = self.live(id)?;
        let read = conversation.members[user].1;
        let mut preferences = conversation.preferences.get(user).cloned().unwrap_or_default();
        preferences.is_quiet = notifications.map_or(preferences.is_quiet, |on| !on);
        preferences.is_pinned = pinned.unwrap_or(preferences.is_pinned);
        preferences.hidden_at = hidden.map_or(preferences.hidden_at, |on| on.then_some(tail));
        preferences.unread_at = unread.map_or(preferences.unread_at, |on| on.then_some(read));
        preferences.cleared_to = preferences.cleared_to.max(cleared_to.unwrap_or(0));
        if notifications.is_some() {
            self.set_mentions_only(user, id, false, &preferences);
        }
        self.set_preferences(user, id, preferences);
        Ok(Reply::Done)
    }

    pub(super) fn set_preferences(
        &mut self,
        user: &UserId,
        id: &ConversationId,
        preferences: Preferences,
    ) {
        let conversation = self.conversations.get_mut(id).expect("the conversation exists");
        let stored = conversation.preferences.entry(user.clone()).or_default();
        if *stored != preferences {
            *stored = preferences;
            self.notify(user, Reference::Changed(id.clone()));
        }
    }

    /// Advances a member's read position.
    pub(super) fn read(
        &mut self,
        user: &UserId,
        id: &ConversationId,
        seq: u64,
        is_private: bool,
    ) -> Outcome {
        let conversation = self.live(id)?;
        let tail = conversation.messages.len() as u64;
        let (_, read) = conversation.members.get_mut(user).ok_or(Rejection::NotAMember)?;
        if seq > tail {
            return Err(bad_request());
        }
        if seq <= *read {
            let read = *read;
            let preferences = self.preferences_for(user, id);
            self.set_preferences(user, id, Preferences { unread_at: None, ..preferences });
            return Ok(Reply::Read { seq: read });
        }
        *read = seq;
        let notifies_all = conversation.kind != ConversationKind::Channel
            && conversation.members.len() <= MAX_MEMBERS_TOLD_OF_READS;
        let members = conversation.members.keys().filter(|member| notifies_all || *member == user);
        for member in members.cloned().collect::<Vec<_>>() {
            if !(is_private && self.relation(user, &member).blocks) {
                self.notify(&member, Reference::Read(id.clone(), user.clone(), seq));
            }
        }
        self.emit_event(Event::Queued(Reference::Read(id.clone(), user.clone(), seq)));
        Ok(Reply::Read { seq })
    }

    /// A member's preferences for a conversation.
    pub(crate) fn preferences_for(&self, user: &UserId, id: &ConversationId) -> Preferences {
        let known = self.conversations.get(id).and_then(|known| known.preferences.get(user));
        known.cloned().unwrap_or_default()
    }

    /// The newest message that a member may not see.
    pub(crate) fn hidden_to(&self, user: &UserId, id: &ConversationId) -> u64 {
        self.joined_after(user, id).max(self.preferences_for(user, id).cleared_to)
    }

    /// The newest sequence at the user's last join, if history is hidden from new members.
    pub(super) fn joined_after(&self, user: &UserId, id: &ConversationId) -> u64 {
        let conversation = &self.conversations[id];
        let hides = conversation.terms.hides_past == Some(true);
        conversation.joined.get(user).copied().filter(|_| hides).unwrap_or(0)
    }
}

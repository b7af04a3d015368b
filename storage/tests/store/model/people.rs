//! The model's relations between users, and what members may do and want.

use std::collections::BTreeSet;

use roost_storage::command::{Actor, Outcome, Rejection, Relating, Reply, Restraint, Wanting};
use roost_storage::limits::{
    MAX_BANNED, MAX_GREETING_BYTES, MAX_MEMBERS_TOLD_OF_READS, MAX_NAME_BYTES, MAX_PINNED,
};
use roost_storage::model::{
    Contact, ConversationId, ConversationKind, MemberChange, Relation, Role, Terms, Trace, UserId,
    Who, Wishes,
};

use super::feed::Event;
use super::releasing::seen;
use super::{Conversation, Model, Reference, bad, forbidden, shown, too_large};

/// Whether a role lets its member do what the terms say this of.
pub(super) fn lets(
    conversation: &Conversation,
    role: Role,
    say: fn(&Terms) -> Option<Who>,
) -> bool {
    let is_channel = conversation.kind == ConversationKind::Channel;
    let all = say(&conversation.terms).map_or(!is_channel, |who| who == Who::Members);
    matches!(role, Role::Owner | Role::Admin) || role == Role::Member && all
}

impl Model {
    /// What one user is to another.
    pub(crate) fn relation(&self, user: &UserId, other: &UserId) -> Relation {
        self.relations.get(&(user.clone(), other.clone())).cloned().unwrap_or_default()
    }

    pub(super) fn check_welcome<'a>(
        &self,
        user: &UserId,
        others: impl IntoIterator<Item = &'a UserId>,
    ) -> Result<(), Rejection> {
        let mut others = others.into_iter();
        let barred = others.find(|other| self.relation(other, user).blocks);
        barred.map_or(Ok(()), |other| Err(Rejection::Blocked(other.clone())))
    }

    pub(super) fn relate(&mut self, user: &UserId, other: &UserId, wanted: Relating) -> Outcome {
        self.relate_without(&[], user, other, wanted)
    }

    pub(super) fn relate_without(
        &mut self,
        untold: &[UserId],
        user: &UserId,
        other: &UserId,
        wanted: Relating,
    ) -> Outcome {
        let Relating { contact, text, remark, blocks } = wanted;
        if text.as_ref().is_some_and(|text| text.len() > MAX_GREETING_BYTES)
            || remark.as_ref().is_some_and(|remark| remark.len() > MAX_NAME_BYTES)
        {
            return Err(too_large());
        }
        if user == other {
            return Err(bad());
        }
        let old = (self.relation(user, other), self.relation(other, user));
        let (mut own, mut theirs) = old.clone();
        let text = text.filter(|text| !text.is_empty());
        let ends = blocks == Some(true) && own.contact == Contact::Wanted && contact.is_none();
        let (ours, yours, said) = match (contact, own.contact) {
            (Some(true), _) if theirs.blocks => return Err(Rejection::Blocked(other.clone())),
            (Some(true), Contact::No | Contact::Asked) => (Contact::Asked, Contact::Wanted, text),
            (Some(true), Contact::Wanted | Contact::Yes) => (Contact::Yes, Contact::Yes, None),
            (Some(false), _) => (Contact::No, Contact::No, None),
            (None, _) if ends => (Contact::No, Contact::No, None),
            (None, known) => (known, theirs.contact, own.text.clone()),
        };
        (own.contact, theirs.contact) = (ours, yours);
        (own.text, theirs.text) = (said.clone(), said);
        own.remark = remark.map_or(own.remark, |remark| (!remark.is_empty()).then_some(remark));
        own.blocks = blocks.unwrap_or(own.blocks);
        if own == old.0 {
            return Ok(Reply::Done);
        }
        if own.remark != old.0.remark {
            self.trace(other, Trace::Remarked(user.clone()), own.remark.is_some());
        }
        let id = self.direct(user, other);
        let is_theirs = !self.deletions.are_thorough || self.are_in(&id, [user, other]);
        if own.blocks != old.0.blocks && is_theirs {
            let role = if own.blocks { Role::Muted } else { Role::Member };
            let there = self.conversations.get_mut(&id).filter(|known| !known.deleted);
            if let Some(known) = there.and_then(|known| known.members.get_mut(other)) {
                known.0 = role;
            }
        }
        let tells_other = theirs != old.1;
        self.relations.insert((user.clone(), other.clone()), own);
        self.relations.insert((other.clone(), user.clone()), theirs);
        for (whose, with, has_changed) in [(user, other, true), (other, user, tells_other)] {
            if has_changed && !untold.contains(whose) {
                self.tell(whose, Reference::Relation(whose.clone(), with.clone()));
            } else {
                self.users.entry(whose.clone()).or_default();
            }
        }
        self.report(Event::Told(Reference::Relation(user.clone(), other.clone())));
        Ok(Reply::Done)
    }

    /// Why a member may not write now, whatever the terms say.
    pub(super) fn check_muted(&self, user: &UserId, id: &ConversationId) -> Result<(), Rejection> {
        let conversation = &self.conversations[id];
        if conversation.members[user].0 != Role::Muted {
            return Ok(());
        }
        if conversation.kind == ConversationKind::Direct {
            let other = conversation.members.keys().find(|member| *member != user);
            let other = other.expect("who blocks");
            self.check_there([other])?;
            return Err(Rejection::Blocked(other.clone()));
        }
        let until_ms = conversation.muted.get(user).copied().unwrap_or(0);
        if until_ms > self.now_ms { Err(forbidden()) } else { Ok(()) }
    }

    pub(super) fn restrain(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        user: &UserId,
        wanted: Restraint,
    ) -> Outcome {
        if !self.change_rights(actor, id)?.runs() {
            return Err(forbidden());
        }
        let now_ms = self.now_ms;
        let is_there = self.check_there_since_sixth([user]);
        let conversation = self.live(id)?;
        let role = conversation.members.get(user).map(|member| member.0);
        if role.is_some_and(Role::runs) {
            return Err(forbidden());
        }
        match wanted {
            Restraint::Muted { until_ms } => {
                let known = role.ok_or(Rejection::NotAMember)?;
                let is_muted = until_ms > now_ms;
                let old_ms = conversation.muted.get(user).copied().unwrap_or(0);
                let role = if is_muted { Role::Muted } else { Role::Member };
                if role == known && (!is_muted || old_ms == until_ms) {
                    return Ok(Reply::Done);
                }
                match is_muted {
                    true => drop(conversation.muted.insert(user.clone(), until_ms)),
                    false => drop(conversation.muted.remove(user)),
                }
                conversation.members.get_mut(user).expect("a member").0 = role;
                self.tell(user, Reference::Changed(id.clone()));
            }
            Restraint::Banned { on } => {
                if on {
                    is_there?;
                }
                let banned = &mut conversation.banned;
                if on && banned.len() == MAX_BANNED && !banned.contains(user) {
                    return Err(too_large());
                }
                if !(if on { banned.insert(user.clone()) } else { banned.remove(user) }) {
                    return Ok(Reply::Done);
                }
                self.trace(user, Trace::Banned(id.clone()), on);
                if role.is_some() {
                    self.part(id, &BTreeSet::from([user.clone()]), MemberChange::Removed)?;
                }
            }
        }
        self.report(Event::Told(Reference::Changed(id.clone())));
        Ok(Reply::Done)
    }

    pub(super) fn pin(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        seq: u64,
        on: bool,
    ) -> Outcome {
        let shown_ms = self.shown_ms();
        self.live(id)?;
        if let Actor::User(user) = actor {
            if !lets(&self.conversations[id], self.role(user, id)?, |terms| terms.change) {
                return Err(forbidden());
            }
            self.check_visible(user, id, seq)?;
        }
        self.check_not_held(id)?;
        let conversation = self.live(id)?;
        let lifetimes = conversation.lifetimes();
        let is_there = |seq: u64| {
            let place = (seq as usize).wrapping_sub(1);
            let message = conversation.messages.get(place).filter(|_| place >= conversation.gone);
            message.is_some_and(|message| shown(&seen(message, lifetimes), shown_ms))
        };
        if on && !is_there(seq) {
            return Err(Rejection::NotFound("message".to_owned()));
        }
        let mut pinned = conversation.card.pinned.clone();
        if pinned.contains(&seq) == on {
            return Ok(Reply::Done);
        }
        if on {
            pinned.retain(|seq| is_there(*seq));
            if pinned.len() == MAX_PINNED {
                return Err(too_large());
            }
            pinned.push(seq);
        } else {
            pinned.retain(|known| *known != seq);
        }
        conversation.card.pinned = pinned;
        self.tell_members(id, &Reference::Changed(id.clone()));
        Ok(Reply::Done)
    }

    pub(super) fn wish(&mut self, user: &UserId, id: &ConversationId, wanted: Wanting) -> Outcome {
        let conversation = self.live(id)?;
        let tail = conversation.messages.len() as u64;
        if !conversation.members.contains_key(user) {
            return Err(Rejection::NotAMember);
        }
        let Wanting { notifications, pinned, hidden, unread, cleared_to } = wanted;
        if let Some(seq) = cleared_to {
            self.read(user, id, seq, self.checks_all_rights)?;
        }
        let conversation = self.live(id)?;
        let read = conversation.members[user].1;
        let mut wishes = conversation.wishes.get(user).cloned().unwrap_or_default();
        wishes.is_quiet = notifications.map_or(wishes.is_quiet, |on| !on);
        wishes.is_pinned = pinned.unwrap_or(wishes.is_pinned);
        wishes.hidden_at = hidden.map_or(wishes.hidden_at, |on| on.then_some(tail));
        wishes.unread_at = unread.map_or(wishes.unread_at, |on| on.then_some(read));
        wishes.cleared_to = wishes.cleared_to.max(cleared_to.unwrap_or(0));
        if notifications.is_some() {
            self.set_mentions_only(user, id, false, &wishes);
        }
        self.set_wishes(user, id, wishes);
        Ok(Reply::Done)
    }

    pub(super) fn set_wishes(&mut self, user: &UserId, id: &ConversationId, wishes: Wishes) {
        let conversation = self.conversations.get_mut(id).expect("it is there");
        let known = conversation.wishes.entry(user.clone()).or_default();
        if *known != wishes {
            *known = wishes;
            self.tell(user, Reference::Changed(id.clone()));
        }
    }

    /// A member has read up to here.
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
            return Err(bad());
        }
        if seq <= *read {
            let read = *read;
            let wishes = self.wishes(user, id);
            self.set_wishes(user, id, Wishes { unread_at: None, ..wishes });
            return Ok(Reply::Read { seq: read });
        }
        *read = seq;
        let all = conversation.kind != ConversationKind::Channel
            && conversation.members.len() <= MAX_MEMBERS_TOLD_OF_READS;
        let members = conversation.members.keys().filter(|member| all || *member == user);
        for member in members.cloned().collect::<Vec<_>>() {
            if !(is_private && self.relation(user, &member).blocks) {
                self.tell(&member, Reference::Read(id.clone(), user.clone(), seq));
            }
        }
        self.report(Event::Told(Reference::Read(id.clone(), user.clone(), seq)));
        Ok(Reply::Read { seq })
    }

    /// How a member wants a conversation.
    pub(crate) fn wishes(&self, user: &UserId, id: &ConversationId) -> Wishes {
        let known = self.conversations.get(id).and_then(|known| known.wishes.get(user));
        known.cloned().unwrap_or_default()
    }

    /// The newest message that a member may not see.
    pub(crate) fn past(&self, user: &UserId, id: &ConversationId) -> u64 {
        self.joined_after(user, id).max(self.wishes(user, id).cleared_to)
    }

    /// The newest message when somebody joined last, where newcomers don't see what was before.
    pub(super) fn joined_after(&self, user: &UserId, id: &ConversationId) -> u64 {
        let conversation = &self.conversations[id];
        let hides = conversation.terms.hides_past == Some(true);
        conversation.joined.get(user).copied().filter(|_| hides).unwrap_or(0)
    }
}

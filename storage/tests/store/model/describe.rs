//! Reference model: changes to a conversation's description (`card`), permissions (`terms`) and roles.
//!
//! Terminology: `Role::runs` is true for the owner and admins.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use roost_storage::command::{Actor, Outcome, Rejection, Reply};
use roost_storage::conversations::{
    Card, ConversationUpdate, MAX_NAME_BYTES, MAX_PICTURE_BYTES, Terms,
};
use roost_storage::files::{FileId, FileRef};
use roost_storage::governance::Switch;
use roost_storage::governance::{Controls, Governance, Permission};
use roost_storage::members::Role;
use roost_storage::messages::MAX_DATA_BYTES;
use roost_storage::model::{ConversationId, UserId};

use super::governance::{check_direct_terms, check_limits, check_user_terms, is_keyed_direct};
use super::imports::require_valid;
use super::people::is_permitted;
use super::{Model, Reference, forbidden, too_large};

pub(super) fn check_data(data: &BTreeMap<CompactString, CompactString>) -> Result<(), Rejection> {
    let bytes: usize = data.iter().map(|(name, text)| name.len() + text.len()).sum();
    if bytes > MAX_DATA_BYTES { Err(too_large()) } else { Ok(()) }
}

impl Model {
    pub(super) fn describe(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        version: Option<u64>,
        update: ConversationUpdate,
        change: &Governance,
    ) -> Outcome {
        let ConversationUpdate { name, picture, data, terms } = update;
        let long = |text: Option<&CompactString>, max| text.is_some_and(|text| text.len() > max);
        if long(name.as_ref(), MAX_NAME_BYTES) || long(picture.as_ref(), MAX_PICTURE_BYTES) {
            return Err(too_large());
        }
        data.as_ref().map_or(Ok(()), check_data)?;
        check_limits(change)?;
        let describes = name.is_some() || picture.is_some() || data.is_some();
        self.check_description_rights(actor, id, describes, (terms, change))?;
        let (is_governed_alike, requested_terms) = (self.is_governed_by(id, terms, change), terms);
        let file = picture.as_deref().filter(|_| self.uploads.is_supported).map(FileId::of_picture);
        if let Some(file) =
            file.flatten().filter(|file| self.uploads.pictures.get(id) != Some(file))
        {
            let user = if let Actor::User(user) = actor { Some(user) } else { None };
            self.check_attachable(user, &FileRef { id: file, from: None })?;
        }
        let was_archived = self.controls(id).is_on(Switch::Archived);
        let conversation = self.live(id)?;
        let old = (conversation.card.clone(), conversation.name.clone(), conversation.terms);
        let (mut card, mut known_name, known) = old.clone();
        if let Some(picture) = picture {
            card.picture = (!picture.is_empty()).then_some(picture);
        }
        card.data = data.unwrap_or(card.data);
        if let Some(name) = name {
            known_name = (!name.is_empty()).then(|| name.to_string());
        }
        let terms = Terms {
            write: terms.write.or(known.write),
            add: terms.add.or(known.add),
            change: terms.change.or(known.change),
            hides_past: terms.hides_past.or(known.hides_past),
            is_open: terms.is_open.or(known.is_open),
        };
        let new = (card, known_name, terms);
        let at = old.0.version;
        if version.is_some_and(|version| version != at) {
            let done = new == old
                && is_governed_alike
                && version.is_some_and(|version| version < at && at - version == 1);
            return Ok(Reply::Described { version: at, done });
        }
        let renamed = (new.1 != old.1).then(|| new.1.clone().unwrap_or_default());
        (conversation.card, conversation.name, conversation.terms) = new;
        conversation.card.version += 1;
        let version = conversation.card.version;
        match file {
            Some(Some(file)) => drop(self.uploads.pictures.insert(id.clone(), file)),
            Some(None) => drop(self.uploads.pictures.remove(id)),
            None => {}
        }
        self.govern(id, requested_terms, change);
        self.notify_members(id, &Reference::Changed(id.clone()));
        if let Some(name) = renamed {
            self.note(id, (actor.user(), "renamed"), &BTreeSet::new(), &name);
        }
        if self.controls(id).is_on(Switch::Archived) != was_archived {
            self.note(
                id,
                (actor.user(), if was_archived { "unarchived" } else { "archived" }),
                &BTreeSet::new(),
                "",
            );
        }
        Ok(Reply::Described { version, done: true })
    }

    fn check_description_rights(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        describes: bool,
        (terms, change): (Terms, &Governance),
    ) -> Result<(), Rejection> {
        let sets_terms = terms != Terms::default() || change.controls != Controls::default();
        let labels = change.label.is_some() || !change.labels.is_empty();
        let describes = describes || !sets_terms && !labels;
        self.live(id)?;
        if let Actor::User(user) = actor {
            let (role, controls) = (self.role_for_change(actor, id)?, self.controls(id));
            if describes {
                self.check_not_archived(id)?;
            }
            self.check_no_guest(sets_terms.then_some(user))?;
            let may_describe = !describes
                || self.check_controls(user, id, Permission::Change)?
                || is_permitted(&self.conversations[id], role, |terms| terms.change);
            if labels || !may_describe || sets_terms && (!role.runs() || controls.is_managed()) {
                return Err(forbidden());
            }
            return check_user_terms(controls, terms, change.controls);
        }
        self.check_not_importing(id)?;
        if is_keyed_direct(id) {
            check_direct_terms(terms, change.controls)?;
        } else if sets_terms || describes {
            self.role_for_change(actor, id)?;
        }
        require_valid(change.labels.keys().all(|user| self.is_member(user, id)))
    }

    pub(super) fn set_role(
        &mut self,
        actor: &Actor,
        id: &ConversationId,
        user: &UserId,
        role: Role,
    ) -> Outcome {
        if self.role_for_change(actor, id)? != Role::Owner {
            return Err(forbidden());
        }
        self.check_no_guest(actor.user())?;
        let (is_managed, is_guest) = (self.controls(id).is_managed(), self.is_guest(user));
        let members = &mut self.live(id)?.members;
        let known = members.get(user).ok_or(Rejection::NotAMember)?.0;
        if known == role || known == Role::Muted && role == Role::Member {
            return Ok(Reply::Done);
        }
        if known == Role::Owner || role == Role::Owner && is_managed || role.runs() && is_guest {
            return Err(forbidden());
        }
        if role == Role::Owner {
            for (known, _) in members.values_mut().filter(|(known, _)| *known == Role::Owner) {
                *known = Role::Admin;
            }
        }
        members.get_mut(user).expect("a member").0 = role;
        self.notify_members(id, &Reference::Changed(id.clone()));
        if role == Role::Owner {
            self.note_members(id, actor.user(), "owner", &BTreeSet::from([user.clone()]));
        }
        Ok(Reply::Done)
    }

    pub(crate) fn terms(&self, id: &ConversationId) -> Option<Terms> {
        self.conversations.get(id).filter(|known| !known.deleted).map(|known| known.terms)
    }

    /// A conversation's displayed details.
    pub(crate) fn description_of(&self, id: &ConversationId) -> (Option<&String>, Card) {
        let known = self.conversations.get(id).filter(|known| !known.deleted);
        known.map_or((None, Card::default()), |known| (known.name.as_ref(), known.card.clone()))
    }
}

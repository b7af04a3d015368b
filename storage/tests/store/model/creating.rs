//! Reference model: creating conversations.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::command::{Attempt, Creation, Details, Outcome, Rejection, Reply};
use roost_storage::limits::{
    MAX_CONVERSATION_KEY_BYTES, MAX_MEMBERS_PER_COMMAND, MAX_NAME_BYTES, MAX_PICTURE_BYTES,
    MAX_TTL_MS,
};
use roost_storage::model::{
    Card, ClientId, ConversationId, ConversationKind, FileId, FileRef, MemberChange, Retention,
    Role, ShardId, Terms, UserId,
};

use super::describe::check_data;
use super::retries::Request;
use super::{Conversation, Model, bad_request, too_large};

/// The fields shared by both conversation creation commands.
pub(super) struct NewConversation {
    pub(super) owner: UserId,
    pub(super) kind: ConversationKind,
    pub(super) members: Vec<UserId>,
    pub(super) name: Option<String>,
    pub(super) retention: Retention,
}

impl NewConversation {
    /// Stateless validation. Returns all members and the request's dedup identity.
    fn checked(&self) -> Result<(BTreeSet<UserId>, Request), Rejection> {
        let Self { owner, kind, members, name, retention } = self;
        if members.len() > MAX_MEMBERS_PER_COMMAND
            || name.as_ref().is_some_and(|name| name.len() > MAX_NAME_BYTES)
        {
            return Err(too_large());
        }
        if retention.ttl_ms().is_some_and(|ttl_ms| ttl_ms == 0 || ttl_ms > MAX_TTL_MS) {
            return Err(bad_request());
        }
        let all: BTreeSet<UserId> = members.iter().chain([owner]).cloned().collect();
        let is_pair = all.len() == 2 || all.len() == 1 && members.contains(owner);
        if *kind == ConversationKind::Direct && !is_pair {
            return Err(bad_request());
        }
        Ok((all.clone(), Request::Create(*kind, all, name.clone(), *retention)))
    }
}

impl Conversation {
    pub(super) fn new(
        kind: ConversationKind,
        retention: Retention,
        members: BTreeMap<UserId, (Role, u64)>,
    ) -> Self {
        Self {
            kind,
            retention,
            former_retention: None,
            members,
            messages: Vec::new(),
            deleted: false,
            removed_to: 0,
            erased_content: BTreeSet::new(),
            purged_to: 0,
            changes: BTreeMap::new(),
            departures: BTreeMap::new(),
            untracked_expiries: BTreeSet::new(),
            reacted: BTreeSet::new(),
            name: None,
            card: Card::default(),
            terms: Terms::default(),
            muted: BTreeMap::new(),
            delivered_to: 0,
            banned: BTreeSet::new(),
            preferences: BTreeMap::new(),
            joined: BTreeMap::new(),
            former_members: BTreeSet::new(),
            left_after: BTreeMap::new(),
            cleared: BTreeMap::new(),
            introduced: BTreeMap::new(),
            deleted_to: 0,
        }
    }
}

impl Model {
    pub(super) fn create(
        &mut self,
        new: NewConversation,
        client_id: ClientId,
        attempt: Attempt,
    ) -> Outcome {
        let (all, request) = new.checked()?;
        let owner = new.owner.clone();
        if let Some(outcome) = self.deduplicate(&owner, &client_id, &request, attempt) {
            return outcome;
        }
        let mut duplicate = false;
        let id = if new.kind == ConversationKind::Direct {
            let id = self.direct_id(all.first().unwrap(), all.last().unwrap());
            let peer = all.iter().find(|user| **user != owner).unwrap_or(&owner);
            if self.is_free(&id) || self.has_deleted_party(&id, &owner, peer) {
                self.check_exist(&all)?;
                self.check_not_blocked(&owner, &all)?;
                self.check_not_held(&id)?;
                drop(self.delete_conversation(&id));
                self.insert_conversation(&id, new.kind, new.retention, &all, None);
                self.live(&id)?.name = new.name;
            } else {
                self.live(&id)?;
                self.check_exist_since_v6(&all)?;
                duplicate = true;
            }
            id
        } else {
            self.check_exist(&all)?;
            self.check_not_blocked(&owner, &all)?;
            self.make_group(new, &all)
        };
        let reply = Reply::Created { conversation: id, duplicate };
        self.record_request(owner, client_id, request, attempt, reply)
    }

    pub(super) fn create_detailed(&mut self, creation: Creation) -> Outcome {
        let Creation {
            owner,
            kind,
            members,
            name,
            retention,
            client_id,
            attempt,
            by_back_end: by_backend,
            details,
        } = creation;
        let new = NewConversation { owner: owner.clone(), kind, members, name, retention };
        let (all, request) = new.checked()?;
        let request = Request::Detailed(Box::new((request, details.clone())));
        let Details { key, picture, data, terms } = details;
        if key.as_ref().is_some_and(|key| key.len() > MAX_CONVERSATION_KEY_BYTES)
            || picture.as_ref().is_some_and(|picture| picture.len() > MAX_PICTURE_BYTES)
        {
            return Err(too_large());
        }
        check_data(&data)?;
        if kind == ConversationKind::Direct || key.as_deref() == Some("") {
            return Err(bad_request());
        }
        if let Some(outcome) = self.deduplicate(&owner, &client_id, &request, attempt) {
            return outcome;
        }
        if let Some(id) = key.as_ref().and_then(|key| self.keys().get(key)) {
            self.check_not_held(id)?;
            let reply = Reply::Created { conversation: id.clone(), duplicate: true };
            return self.record_request(owner, client_id, request, attempt, reply);
        }
        self.check_exist(&all)?;
        self.check_not_blocked(&owner, &all)?;
        let file = picture.as_deref().and_then(FileId::of_picture);
        if let Some(id) = file {
            self.usable(Some(&owner).filter(|_| !by_backend), &FileRef { id, from: None })?;
        }
        let id = self.make_group(new, &all);
        self.uploads.pictures.extend(file.map(|file| (id.clone(), file)));
        self.directory.keys.extend(key.map(|key| (key, id.clone())));
        let known = self.live(&id)?;
        (known.card.data, known.terms) = (data, terms);
        known.card.picture = picture.filter(|picture| !picture.is_empty());
        let reply = Reply::Created { conversation: id, duplicate: false };
        self.record_request(owner, client_id, request, attempt, reply)
    }

    /// Whether a direct conversation can be created or recreated.
    pub(super) fn is_free(&self, id: &ConversationId) -> bool {
        let second = self.clocks.ok_if_supported().is_ok();
        self.conversations.get(id).is_none_or(|known| known.deleted && second)
    }

    fn make_group(&mut self, new: NewConversation, all: &BTreeSet<UserId>) -> ConversationId {
        self.id_counter += 1;
        let id = ConversationId::assigned(new.kind, ShardId(0), self.id_counter);
        self.insert_conversation(&id, new.kind, new.retention, all, Some(&new.owner));
        for member in all {
            self.notify_member(member, &id, member, MemberChange::Joined);
        }
        self.live(&id).unwrap().name = new.name;
        id
    }
}

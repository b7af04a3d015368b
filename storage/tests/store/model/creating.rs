//! Reference model: creating conversations.

use std::collections::{BTreeMap, BTreeSet};

use roost_storage::command::{Attempt, Outcome, Rejection, Reply};
use roost_storage::conversations::{
    Card, ConversationChange, ConversationKind, Creation, Details, MAX_CONVERSATION_KEY_BYTES,
    MAX_NAME_BYTES, MAX_PICTURE_BYTES, Terms,
};
use roost_storage::files::{FileId, FileRef};
use roost_storage::governance::{Controls, Governance};
use roost_storage::members::{MAX_MEMBERS_PER_COMMAND, MemberChange, Role};
use roost_storage::messages::MAX_TTL_MS;
use roost_storage::model::{ClientId, ConversationId, ShardId, UserId};
use roost_storage::retention::Retention;

use super::describe::check_data;
use super::feed::Event;
use super::governance::{check_direct_terms, check_limits, check_user_terms, is_keyed_direct};
use super::imports::require_valid;
use super::retries::Request;
use super::{Conversation, Model, bad_request, forbidden, too_large};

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
    fn validate(&self) -> Result<(BTreeSet<UserId>, Request), Rejection> {
        let Self { owner, kind, members, name, retention } = self;
        if members.len() > MAX_MEMBERS_PER_COMMAND
            || name.as_ref().is_some_and(|name| name.len() > MAX_NAME_BYTES)
        {
            return Err(too_large());
        }
        if retention.ttl_ms().is_some_and(|ttl_ms| ttl_ms == 0 || ttl_ms > MAX_TTL_MS) {
            return Err(bad_request());
        }
        let all_members: BTreeSet<UserId> = members.iter().chain([owner]).cloned().collect();
        let is_pair = all_members.len() == 2 || all_members.len() == 1 && members.contains(owner);
        if *kind == ConversationKind::Direct && !is_pair {
            return Err(bad_request());
        }
        Ok((all_members.clone(), Request::Create(*kind, all_members, name.clone(), *retention)))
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
            soft_deleted_seq: 0,
            erased_content: BTreeSet::new(),
            purged_seq: 0,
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
            first_reaction_counts: BTreeMap::new(),
            tail_at_deletion: 0,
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
        let (all_members, request) = new.validate()?;
        let owner = new.owner.clone();
        if let Some(outcome) = self.deduplicate(&owner, &client_id, &request, attempt) {
            return outcome;
        }
        let (mut duplicate, requested) = (false, new.retention);
        if requested != Retention::Forever {
            self.check_choice(false)?;
        }
        let id = if new.kind == ConversationKind::Direct {
            let id = self.direct_id(all_members.first().unwrap(), all_members.last().unwrap());
            let peer = all_members.iter().find(|user| **user != owner).unwrap_or(&owner);
            if self.can_create_direct(&id) || self.has_deleted_party(&id, &owner, peer) {
                self.check_reach(&owner, peer)?;
                self.check_exist(&all_members)?;
                self.check_not_blocked(&owner, &all_members)?;
                self.check_not_importing(&id)?;
                drop(self.delete_conversation(&id));
                self.insert_conversation(&id, new.kind, new.retention, &all_members, None);
                self.live(&id)?.name = new.name;
            } else {
                self.live(&id)?;
                self.check_exist_since_v6(&all_members)?;
                duplicate = true;
            }
            id
        } else {
            self.check_no_guest([&owner])?;
            self.check_exist(&all_members)?;
            self.check_no_guest(&all_members)?;
            self.check_not_blocked(&owner, &all_members)?;
            self.make_group(new, &all_members)
        };
        if !duplicate && requested != Retention::Forever {
            self.record_choice(&id, requested, false);
        }
        if !duplicate {
            self.bring_in(&id, Some(&owner), &all_members);
        }
        let reply = Reply::Created { conversation: id, duplicate };
        self.record_request(owner, client_id, request, attempt, reply)
    }

    pub(super) fn create_detailed(&mut self, creation: Creation, change: &Governance) -> Outcome {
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
        let (all_members, request) = new.validate()?;
        let request = Request::Detailed(Box::new((request, details.clone(), change.clone())));
        let Details { key, picture, data, terms } = details;
        if key.as_ref().is_some_and(|key| key.len() > MAX_CONVERSATION_KEY_BYTES)
            || picture.as_ref().is_some_and(|picture| picture.len() > MAX_PICTURE_BYTES)
        {
            return Err(too_large());
        }
        check_data(&data)?;
        let is_direct = kind == ConversationKind::Direct;
        if is_direct && (key.is_none() || !self.supports_governance()) || key.as_deref() == Some("")
        {
            return Err(bad_request());
        }
        check_limits(change)?;
        if !by_backend {
            check_user_terms(Controls::default(), terms, change.controls)?;
            if is_direct || change.label.is_some() || !change.labels.is_empty() {
                return Err(forbidden());
            }
        }
        if is_direct {
            check_direct_terms(terms, change.controls)?;
        }
        require_valid(change.labels.keys().all(|user| all_members.contains(user)))?;
        if let Some(outcome) = self.deduplicate(&owner, &client_id, &request, attempt) {
            return outcome;
        }
        let old = key.as_ref().and_then(|key| self.keys().get(key)).cloned();
        if let Some(id) = &old {
            self.check_not_importing(id)?;
            let has_deleted = self.check_exist(self.conversations[id].members.keys()).is_err();
            if !(is_direct && is_keyed_direct(id) && has_deleted) {
                let known = &self.conversations[id];
                let is_same = match (is_direct, known.kind == ConversationKind::Direct) {
                    (true, true) => known.members.keys().eq(&all_members),
                    (one, other) => one == other,
                };
                require_valid(is_same || !self.safeguards.are_active)?;
                let reply = Reply::Created { conversation: id.clone(), duplicate: true };
                return self.record_request(owner, client_id, request, attempt, reply);
            }
        }
        self.check_no_guest((!by_backend).then_some(&owner))?;
        self.check_exist(&all_members)?;
        self.check_no_guest(all_members.iter().filter(|_| !by_backend))?;
        if retention != Retention::Forever {
            self.check_choice(by_backend)?;
        }
        self.check_not_blocked(&owner, &all_members)?;
        for user in all_members.iter().filter(|_| is_direct) {
            self.check_not_blocked(user, [&owner])?;
        }
        let file = picture.as_deref().and_then(FileId::of_picture);
        if let Some(id) = file {
            self.check_attachable((!by_backend).then_some(&owner), &FileRef { id, from: None })?;
        }
        let id = self.make_group(new, &all_members);
        if retention != Retention::Forever {
            self.record_choice(&id, retention, by_backend);
        }
        self.bring_in(&id, (!by_backend).then_some(&owner), &all_members);
        self.uploads.pictures.extend(file.map(|file| (id.clone(), file)));
        self.govern(&id, terms, change);
        let now_ms = self.now_ms;
        self.directory.keys.extend(old.map(|id| (format!("replaced:{id}@{now_ms}").into(), id)));
        self.directory.keys.extend(key.map(|key| (key, id.clone())));
        let conversation = self.live(&id)?;
        (conversation.card.data, conversation.terms) = (data, terms);
        conversation.card.picture = picture.filter(|picture| !picture.is_empty());
        let reply = Reply::Created { conversation: id, duplicate: false };
        self.record_request(owner, client_id, request, attempt, reply)
    }

    /// Whether a direct conversation can be created. Since version 2, a deleted one can be recreated.
    pub(super) fn can_create_direct(&self, id: &ConversationId) -> bool {
        let is_v2 = self.clocks.ok_if_supported().is_ok();
        self.conversations.get(id).is_none_or(|conversation| conversation.deleted && is_v2)
    }

    pub(super) fn next_id_number(&mut self) -> u64 {
        self.id_counter += 1;
        self.id_counter + self.skipped_ids
    }

    pub(super) fn insert_conversation(
        &mut self,
        id: &ConversationId,
        kind: ConversationKind,
        retention: Retention,
        members: &BTreeSet<UserId>,
        owner: Option<&UserId>,
    ) {
        let default = self
            .compliance
            .default
            .filter(|_| retention == Retention::Forever && !members.is_empty());
        let retention = default.map_or(retention, |it| it.retention);
        let direct = kind == ConversationKind::Direct && !is_keyed_direct(id);
        let member = |user: &UserId| {
            let role = match self.check_not_blocked(user, members) {
                Err(_) if direct => Role::Muted,
                _ if Some(user) == owner => Role::Owner,
                _ => Role::Member,
            };
            (user.clone(), (role, 0))
        };
        let members: BTreeMap<_, _> = members.iter().map(member).collect();
        for user in members.keys() {
            self.users.entry(user.clone()).or_default();
        }
        self.safeguards.new_ttls.remove(id);
        self.emit_event(Event::Conversation(id.clone(), ConversationChange::Created));
        self.report_members(id, members.keys(), MemberChange::Joined);
        match self.conversations.get_mut(id) {
            None => {
                let conversation = Conversation::new(kind, retention, members);
                self.conversations.insert(id.clone(), conversation);
            }
            Some(existing) => {
                let tail = existing.messages.len() as u64;
                let members = members.into_iter().map(|(user, (role, _))| (user, (role, tail)));
                (existing.members, existing.retention) = (members.collect(), retention);
                (existing.deleted, existing.name) = (false, None);
            }
        }
    }

    fn make_group(
        &mut self,
        new: NewConversation,
        all_members: &BTreeSet<UserId>,
    ) -> ConversationId {
        let id = ConversationId::assigned(new.kind, ShardId(0), self.next_id_number());
        let owner = (new.kind != ConversationKind::Direct).then_some(&new.owner);
        self.insert_conversation(&id, new.kind, new.retention, all_members, owner);
        for member in all_members {
            self.notify_member(member, &id, member, MemberChange::Joined);
        }
        self.live(&id).unwrap().name = new.name;
        id
    }
}

//! The reference model of import commands, against which the real store is compared.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::mem::{Discriminant, discriminant};

use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::conversations::{
    ConversationKind, MAX_CONVERSATION_KEY_BYTES, MAX_NAME_BYTES, MAX_PICTURE_BYTES, MAX_PINNED,
    Terms,
};
use roost_storage::files::{FileId, FileRef};
use roost_storage::imports::*;
use roost_storage::limits::*;
use roost_storage::members::{MAX_BANNED, Role};
use roost_storage::messages::{
    MAX_BODY_BYTES, MAX_CONTENT_TYPE_BYTES, MAX_MENTIONS, MAX_MENTIONS_KEPT, MAX_OWN_UNREAD,
    MAX_TTL_MS, Message, MessageDetails, Progress,
};
use roost_storage::model::{ConversationId, ShardId, UserId};
use roost_storage::notifications::Preferences;
use roost_storage::reactions::{MAX_REACTION_BYTES, MAX_REACTIONS, Reaction};
use roost_storage::relations::{MAX_GREETING_BYTES, RelationUpdate};
use roost_storage::retention::Retention;
use roost_storage::store::MetadataKey;
use roost_storage::users::Trace;

use super::describe::check_data;
use super::files::check_file_refs;
use super::governance::is_keyed_direct;
use super::import_corrections::is_governed;
use super::threads::check_new;
use super::{Model, Reference, bad_request, forbidden, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(crate) struct Imports {
    pub(super) is_supported: bool,
    pub(crate) all: BTreeMap<ConversationId, ImportRecord>,
    pub(super) restarted_ms: BTreeMap<ConversationId, u64>,
    profiles: BTreeSet<UserId>,
    relations: HashSet<(UserId, UserId, Discriminant<ImportedRelation>)>,
    /// Each imported member's join time, and the index of its join item.
    joined: BTreeMap<(UserId, ConversationId), (u64, usize)>,
}

pub(super) fn require_valid(holds: bool) -> Result<(), Rejection> {
    holds.then_some(()).ok_or_else(bad_request)
}

fn check_size(size: usize, max: usize) -> Result<(), Rejection> {
    (size <= max).then_some(()).ok_or_else(too_large)
}

impl Model {
    pub(super) fn import(&mut self, import: Import) -> Outcome {
        if !self.imports.is_supported || is_governed(&import) && !self.supports_governance() {
            return Err(unsupported_version());
        }
        let feed = self.feed.retention.take();
        let outcome = self.import_step(import);
        self.finish_command_events();
        self.feed.retention = feed;
        outcome
    }

    /// Rejects a command on a conversation that an import has not opened yet.
    pub(super) fn check_not_importing(&self, id: &ConversationId) -> Result<(), Rejection> {
        let is_importing = self.imports.all.get(id).is_some_and(|it| it.stage == Stage::Held);
        if is_importing { Err(forbidden()) } else { Ok(()) }
    }

    /// Whether a conversation has no other messages than imported ones.
    pub(crate) fn is_as_imported(&self, id: &ConversationId) -> bool {
        self.imports
            .all
            .get(id)
            .is_some_and(|it| it.base + it.position.messages == self.message_count(id))
    }

    /// The activity time that an imported member's list must show, while its join item is still in the queue.
    pub(crate) fn imported_activity_ms(&self, user: &UserId, id: &ConversationId) -> Option<u64> {
        let &(joined_ms, index) = self.imports.joined.get(&(user.clone(), id.clone()))?;
        let record = self
            .imports
            .all
            .get(id)
            .filter(|it| self.is_as_imported(id) && joined_ms <= it.changed_ms)?;
        let is_newest = self.newest_activity(user).get(id) < Some(&index);
        let (queue, at_ms) = (&self.users[user], joined_ms.max(record.newest_ms));
        let clock_came_back = queue.times[index..].iter().any(|later_ms| *later_ms < at_ms);
        (is_newest && index >= queue.trimmed && !clock_came_back).then_some(at_ms)
    }

    fn import_step(&mut self, import: Import) -> Outcome {
        match import {
            Import::User { user, profile, picture } => {
                check_size(profile.as_ref().map_or(0, |it| it.len()), MAX_METADATA_BYTES)?;
                self.check_exist([&user])?;
                let key = MetadataKey::User(user.clone());
                let is_new =
                    !self.metadata().contains_key(&key) && !self.imports.profiles.contains(&user);
                match (profile.clone().filter(|_| is_new), picture) {
                    (Some(profile), Some(picture)) => {
                        self.set_profile(user.clone(), profile, picture)?
                    }
                    (Some(profile), None) => self.set_metadata(key, Some(profile))?,
                    (None, _) => Reply::Done,
                };
                if is_new && profile.is_some() && self.corrections.are_supported {
                    self.corrections.profiles.insert(user.clone());
                }
                self.imports.profiles.extend(profile.map(|_| user.clone()));
                self.users.entry(user).or_default();
                Ok(Reply::Done)
            }
            Import::Relation { user, other, relation } => {
                self.import_relation(&user, &other, &relation)
            }
            Import::Begin(source) => self.begin_import(&source),
            Import::Continue { source, at, step } => self.continue_import(&source, at, step, None),
            Import::Cancel(id) => {
                self.live(&id)?;
                require_valid(self.check_not_importing(&id).is_err())?;
                self.delete_conversation(&id)
            }
            _ => self.correct_import(import),
        }
    }

    fn import_relation(
        &mut self,
        user: &UserId,
        other: &UserId,
        fact: &ImportedRelation,
    ) -> Outcome {
        let (own, theirs) = (self.relation(user, other), self.relation(other, user));
        let (mut payload, mut applies) = (RelationUpdate::default(), !own.blocks && !theirs.blocks);
        match fact {
            ImportedRelation::Contact => payload.contact = Some(true),
            ImportedRelation::Request(text) => {
                check_size(text.len(), MAX_GREETING_BYTES)?;
                (payload.contact, payload.text) = (Some(true), Some(text.clone()));
            }
            ImportedRelation::Remark(text) => {
                check_size(text.len(), MAX_NAME_BYTES)?;
                (payload.remark, applies) = (Some(text.clone()), own.remark.is_none());
            }
            _ => (payload.blocks, applies) = (Some(true), true),
        }
        require_valid(user != other)?;
        self.check_exist([user, other])?;
        if self.imports.relations.insert((user.clone(), other.clone(), discriminant(fact)))
            && applies
        {
            let bots = Vec::from_iter(
                self.feed.webhooks.values().filter_map(|it| it.settings.user.clone()),
            );
            self.relate_without_reporting(&bots, user, other, payload.clone()).unwrap();
            if *fact == ImportedRelation::Contact {
                self.relate_without_reporting(&bots, other, user, payload).unwrap();
            }
        }
        Ok(Reply::Done)
    }

    pub(super) fn resolve_source(
        &mut self,
        source: &Source,
    ) -> Result<Option<ConversationId>, Rejection> {
        match source {
            Source::Direct([a, b]) => {
                Ok(Some(self.direct_id(a, b)).filter(|id| self.live(id).is_ok()))
            }
            Source::Group(key) | Source::Channel(key) | Source::KeyedDirect(key, _) => {
                check_size(key.len(), MAX_CONVERSATION_KEY_BYTES)
                    .and(require_valid(!key.is_empty()))?;
                Ok(self.keys().get(key).cloned())
            }
        }
    }

    pub(super) fn check_importable<'a>(
        &self,
        users: impl IntoIterator<Item = &'a UserId>,
        began_ms: u64,
    ) -> Result<(), Rejection> {
        require_valid(users.into_iter().all(|user| {
            (self.check_exist([user]).is_ok() || user.as_str().starts_with("deleted-"))
                && self.deletions.earlier_ms.get(user) < Some(&began_ms)
        }))
    }

    pub(super) fn begin_import(&mut self, source: &Source) -> Outcome {
        if let Some(conversation) = self.resolve_source(source)? {
            require_valid(self.imports.all.contains_key(&conversation))?;
            return Ok(Reply::Created { conversation, duplicate: true });
        }
        let id = if let Source::Direct([a, b]) = source {
            self.check_importable([a, b], u64::MAX)?;
            self.direct_id(a, b)
        } else {
            self.check_importable(source.users().into_iter().flatten(), u64::MAX)?;
            ConversationId::assigned(source.kind(), ShardId(0), self.next_id_number())
        };
        if self.conversations.contains_key(&id) {
            self.imports.restarted_ms.insert(id.clone(), self.now_ms);
        }
        Ok(self.create_import_target(source, id))
    }

    pub(super) fn create_import_target(&mut self, source: &Source, id: ConversationId) -> Reply {
        if let Some(key) = source.key() {
            self.directory.keys.insert(key.clone(), id.clone());
        }
        self.insert_conversation(&id, source.kind(), Retention::Forever, &BTreeSet::new(), None);
        let mut record = ImportRecord::default();
        (record.base, record.began_ms, record.changed_ms) =
            (self.message_count(&id), self.now_ms, self.now_ms);
        self.imports.all.insert(id.clone(), record);
        Reply::Created { conversation: id, duplicate: false }
    }

    pub(super) fn continue_import(
        &mut self,
        source: &Source,
        at: Position,
        step: Step,
        details: Option<&Details>,
    ) -> Outcome {
        let is_keyed = matches!(source, Source::KeyedDirect(..));
        let id = self.resolve_source(source)?.filter(|id| is_keyed_direct(id) == is_keyed);
        let id = id.ok_or(Rejection::Changed)?;
        let mut record =
            *self.imports.all.get(&id).filter(|it| it.position == at).ok_or(Rejection::Changed)?;
        let (more, has_members) =
            (details.cloned().unwrap_or_default(), !matches!(step, Step::Messages { .. }));
        if record.stage
            != if matches!(step, Step::Members { .. }) { Stage::Opening } else { Stage::Held }
        {
            return Err(Rejection::Changed);
        }
        check_size(more.former.len(), MAX_STEP_MEMBERS)?;
        for it in &more.former {
            require_valid(has_members && source.users().is_none() && it.cleared_to <= at.messages)?;
            self.check_importable([&it.user], record.began_ms)?;
        }
        match (record.stage, step) {
            (Stage::Held, Step::Messages { mut messages, hash }) => {
                self.check_imported(&record, &mut messages, details.is_some())?;
                for (number, it) in (at.messages + 1..).zip(&messages) {
                    if it.extras.progress != Progress::Whole && more.stopped.contains(&number) {
                        self.threads.stopped.insert((id.clone(), record.base + number));
                    }
                }
                if let (Some(users), Some(_), 0) = (source.users(), details, at.messages) {
                    for user in users {
                        if self.check_importable([user], u64::MAX).is_ok() {
                            self.users.entry(user.clone()).or_default();
                            let known = self.live(&id)?;
                            known.departures.entry(user.clone()).or_insert(0);
                            known.former_members.insert(user.clone());
                            known.left_after.insert(user.clone(), 0);
                        }
                    }
                }
                record.position = Position::new(at.messages + messages.len() as u64, hash);
                record.newest_ms = messages.last().unwrap().at_ms;
                messages.into_iter().for_each(|it| self.import_message(&id, record.base, it));
            }
            (Stage::Held, Step::Open { description: it, members, is_last }) => {
                if let Some(users) = source.users() {
                    require_valid(is_last && members.iter().all(|it| users.contains(&it.user)))?;
                    require_valid(
                        users.iter().all(|user| members.iter().any(|it| it.user == *user)),
                    )?;
                    let is_plain = it.picture.is_none() && it.terms == Terms::default();
                    require_valid(is_keyed || is_plain && it.data.is_empty())?;
                    require_valid(it.banned.is_empty() && it.terms.is_open != Some(true))?;
                }
                self.open_import(&id, &record, it, &members)?;
                self.corrections
                    .unchanged
                    .extend(self.corrections.are_supported.then(|| id.clone()));
                self.import_members(&id, &record, &members, &more.unread);
                record.stage = if is_last { Stage::Done } else { Stage::Opening };
            }
            (Stage::Opening, Step::Members { members, is_last }) => {
                self.check_imported_members(&record, &members)?;
                self.import_members(&id, &record, &members, &more.unread);
                record.stage = if is_last { Stage::Done } else { Stage::Opening };
            }
            _ => return Err(Rejection::Changed),
        }
        self.import_former(&id, record.base, &more.former);
        record.changed_ms = self.now_ms;
        self.imports.all.insert(id, record);
        Ok(Reply::Done)
    }

    fn check_imported(
        &self,
        record: &ImportRecord,
        messages: &mut [ImportedMessage],
        is_detailed: bool,
    ) -> Result<(), Rejection> {
        let reactions = messages.iter().flat_map(|it| &it.reactions);
        let mut users: Vec<UserId> = reactions.flat_map(|(_, users)| users.clone()).collect();
        check_size(messages.len(), MAX_STEP_MESSAGES)
            .and(check_size(users.len(), MAX_STEP_REACTIONS))?;
        require_valid(!messages.is_empty())?;
        let mut previous_ms = record.newest_ms;
        for (before, it) in (record.position.messages..).zip(&mut *messages) {
            let progress = it.extras.progress;
            if is_detailed && progress != Progress::Streaming {
                it.extras.progress = Progress::Whole;
            }
            check_size(it.body.len(), MAX_BODY_BYTES)?;
            check_size(it.content_type.as_deref().map_or(0, str::len), MAX_CONTENT_TYPE_BYTES)?;
            check_file_refs(&it.extras.files).and(check_new(&it.extras))?;
            check_size(it.extras.mentions.len(), MAX_MENTIONS)
                .and(self.check_message_data(&it.extras.data))?;
            require_valid(it.ttl_ms.is_none_or(|ms| (1..=MAX_TTL_MS).contains(&ms)))?;
            check_size(it.reactions.len(), MAX_REACTIONS)?;
            let mut texts = BTreeSet::from([""]);
            for (text, users) in &it.reactions {
                check_size(text.len(), MAX_REACTION_BYTES)?;
                require_valid(texts.insert(text) && !users.is_empty())?;
            }
            require_valid(
                it.extras.progress == Progress::Whole && it.edited_at_ms <= Some(self.now_ms),
            )?;
            require_valid((previous_ms..=self.now_ms).contains(&it.at_ms))?;
            require_valid(
                [it.extras.reply_to, it.extras.thread]
                    .iter()
                    .all(|n| *n != Some(0) && *n <= Some(before)),
            )?;
            it.extras.files =
                self.resolve_attachments((!is_detailed).then_some(&it.sender), &it.extras.files)?;
            it.extras.progress = progress;
            previous_ms = it.at_ms;
            users.push(it.sender.clone());
        }
        for it in messages.iter().filter(|_| is_detailed) {
            self.check_importable(
                it.reactions.iter().flat_map(|(_, users)| users).chain([&it.sender]),
                it.at_ms,
            )?;
        }
        self.check_importable(&users, record.began_ms)
    }

    fn import_message(&mut self, id: &ConversationId, base: u64, it: ImportedMessage) {
        let (index, mut extras) = (self.message_count(id) as usize, it.extras);
        let is_root =
            |seq: &u64| self.visible_message(None, id, *seq).is_ok_and(|it| it.thread().is_none());
        extras.reply_to = extras.reply_to.map(|number| base + number);
        extras.thread = extras.thread.map(|number| base + number).filter(is_root);
        self.threads.record_send(id, index as u64 + 1, &extras);
        self.uploads.messages.extend(extras.files.attached().first().map(|_| (id.clone(), index)));
        let known = self.conversations.get_mut(id).unwrap();
        for user in it.reactions.iter().flat_map(|(_, users)| users).chain([&it.sender]) {
            known.departures.entry(user.clone()).or_insert(0);
            self.users.entry(user.clone()).or_default();
        }
        let mut more =
            MessageDetails { extras, edited_at_ms: it.edited_at_ms, reactions: Vec::new() };
        for (which, (text, users)) in it.reactions.into_iter().enumerate() {
            more.reactions.push(Reaction { text, count: users.len() as u32 });
            known.reacted.extend(users.into_iter().map(|user| (index, user, which)));
        }
        known.messages.push(Message {
            seq: index as u64 + 1,
            sender: it.sender,
            at_ms: it.at_ms,
            body: it.body,
            content_type: it.content_type,
            client_id: it.client_id,
            expires_at_ms: it.ttl_ms.map(|ttl_ms| it.at_ms + ttl_ms),
            changed: None,
            more: (more != MessageDetails::default()).then(|| Box::new(more)),
        });
    }

    fn open_import(
        &mut self,
        id: &ConversationId,
        record: &ImportRecord,
        it: Description,
        members: &[ImportedMember],
    ) -> Result<(), Rejection> {
        check_size(it.name.as_deref().map_or(0, str::len), MAX_NAME_BYTES)?;
        check_size(it.picture.as_deref().map_or(0, str::len), MAX_PICTURE_BYTES)
            .and(check_data(&it.data))?;
        check_size(it.pinned.len(), MAX_PINNED).and(check_size(it.banned.len(), MAX_BANNED))?;
        require_valid(matches!(
            it.retention,
            Retention::Forever | Retention::Ttl { ttl_ms: 1..=MAX_TTL_MS }
        ))?;
        let mut pins = BTreeSet::from([0]);
        require_valid(
            it.pinned.iter().all(|pin| pins.insert(*pin) && *pin <= record.position.messages),
        )?;
        require_valid(it.created_at_ms <= self.now_ms)
            .and(self.check_importable(&it.banned, record.began_ms))?;
        let file = it.picture.as_deref().and_then(FileId::of_picture);
        file.map(|id| self.check_attachable(None, &FileRef { id, from: None })).transpose()?;
        self.check_imported_members(record, members)?;
        self.uploads.pictures.extend(file.map(|file| (id.clone(), file)));
        if it.retention != Retention::Forever {
            self.record_choice(id, it.retention, true);
        }
        it.banned.iter().for_each(|user| self.set_trace(user, Trace::Banned(id.clone()), true));
        let known = self.live(id)?;
        (known.name, known.terms, known.retention, known.banned) =
            (it.name, it.terms, it.retention, it.banned);
        (known.card.picture, known.card.data) = (it.picture.filter(|it| !it.is_empty()), it.data);
        known.card.pinned = it.pinned.iter().map(|pin| record.base + pin).collect();
        if let Retention::Ttl { ttl_ms } = it.retention {
            known.former_retention.get_or_insert((record.base, ttl_ms));
        }
        Ok(())
    }

    fn check_imported_members(
        &self,
        record: &ImportRecord,
        members: &[ImportedMember],
    ) -> Result<(), Rejection> {
        check_size(members.len(), MAX_STEP_MEMBERS)?;
        members.iter().try_for_each(|it| {
            check_size(it.own.len(), MAX_OWN_UNREAD)
                .and(check_size(it.mentions.len(), MAX_MENTIONS_KEPT))?;
            require_valid(it.joined_at_ms <= self.now_ms && it.read <= record.position.messages)?;
            require_valid(it.joined_after <= it.read && it.cleared_to <= it.read)?;
            require_valid(
                it.own
                    .union(&it.mentions)
                    .all(|n| (it.read + 1..=record.position.messages).contains(n)),
            )?;
            self.check_importable([&it.user], record.began_ms)
        })
    }

    fn import_members(
        &mut self,
        id: &ConversationId,
        record: &ImportRecord,
        members: &[ImportedMember],
        unread: &BTreeSet<UserId>,
    ) {
        let (base, is_importing, now_ms) = (record.base, record.stage == Stage::Held, self.now_ms);
        for (index, it) in members.iter().enumerate() {
            let (user, own) = (&it.user, (it.user.clone(), id.clone()));
            let is_blocked = !is_keyed_direct(id)
                && self.check_not_blocked(user, members.iter().map(|it| &it.user)).is_err()
                || self.corrections.are_supported
                    && it.muted_until_ms == u64::MAX
                    && members
                        .iter()
                        .any(|it| it.user != *user && it.user.as_str().starts_with("deleted-"));
            let known = self.live(id).unwrap();
            let has_left = !is_importing && known.former_members.contains(user);
            if known.members.contains_key(user) || known.banned.contains(user) || has_left {
                continue;
            }
            self.governed.consents.forget(id, user);
            let known = self.live(id).unwrap();
            let role = if known.kind == ConversationKind::Direct {
                if is_blocked { Role::Muted } else { Role::Member }
            } else if it.role.runs() {
                if is_importing && index == 0 { it.role } else { Role::Admin }
            } else if it.muted_until_ms > now_ms {
                known.muted.insert(user.clone(), it.muted_until_ms);
                Role::Muted
            } else {
                Role::Member
            };
            known.members.insert(user.clone(), (role, base + it.read));
            known.joined.insert(user.clone(), base + it.joined_after);
            let preferences = Preferences {
                is_quiet: it.is_quiet || it.mentions_only,
                is_pinned: it.is_pinned,
                hidden_at: it.is_hidden.then_some(base + record.position.messages),
                unread_at: unread.contains(user).then_some(base + it.read),
                cleared_to: it.cleared_to + base * u64::from(it.cleared_to > 0),
            };
            known.preferences.insert(user.clone(), preferences);
            self.access_state.mentions_only.extend(it.mentions_only.then(|| own.clone()));
            self.threads.own_unread.insert(own.clone(), it.own.iter().map(|n| base + n).collect());
            self.imports.joined.insert(own, (it.joined_at_ms, self.tail(user) as usize));
            self.notify(user, Reference::Imported(id.clone()));
        }
        self.create_stream_if_large(id);
    }
}

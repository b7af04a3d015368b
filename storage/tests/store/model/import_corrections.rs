//! The reference model for discarding, adopting and replacing imports, and for imported
//! restrictions.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::mem::{Discriminant, discriminant};

use roost_storage::command::{Command, Outcome, Reach, Rejection, Reply};
use roost_storage::conversations::Terms;
use roost_storage::files::{FileCommand, FileId};
use roost_storage::governance::Controls;
use roost_storage::imports::*;
use roost_storage::legal_holds::HoldSubject;
use roost_storage::messages::PostRequest;
use roost_storage::model::{ConversationId, UserId};
use roost_storage::retention::Retention;
use roost_storage::store::MetadataKey;

use super::governance::check_limits;
use super::imports::require_valid;
use super::{Model, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Corrections {
    pub(super) are_supported: bool,
    pub(super) checks_removals: bool,
    pub(super) checks_discards: bool,
    /// The opened imports that no other command has changed.
    pub(super) unchanged: BTreeSet<ConversationId>,
    /// The users whose profile is the imported one.
    pub(super) profiles: BTreeSet<UserId>,
    /// How many messages of each conversation were discarded.
    pub(super) discarded: BTreeMap<ConversationId, usize>,
    /// Files referenced only by discarded messages.
    pub(super) files: BTreeSet<FileId>,
    restrictions: HashSet<(UserId, Discriminant<Restriction>)>,
}

/// The conversation that a command modifies, other than by adding a message.
pub(super) fn modified_conversation(command: &Command) -> Option<ConversationId> {
    match (command, command.reach()) {
        (Command::If { then, .. }, _) => modified_conversation(then.as_ref()),
        (Command::ByBackend(inner), _) => modified_conversation(inner.as_ref()),
        (
            Command::Send { .. }
            | Command::ReleaseDue { .. }
            | Command::FollowDefault { .. }
            | Command::Post { payload: PostRequest::Message { .. }, .. }
            | Command::PostKeepingUnread { payload: PostRequest::Message { .. }, .. },
            _,
        ) => None,
        (Command::SetPreferences { conversation, payload, .. }, _) => {
            payload.cleared_to.map(|_| conversation.clone())
        }
        (_, Reach::Members(id) | Reach::Changes(id, _)) => Some(id.clone()),
        _ => None,
    }
}

/// Whether an import's step has controls, labels or a direct conversation with a key.
pub(super) fn is_governed(import: &Import) -> bool {
    match import {
        Import::Begin(source)
        | Import::Adopt(source)
        | Import::AdoptUnchanged { source, .. }
        | Import::Continue { source, .. }
        | Import::ContinueWith { source, .. } => matches!(source, Source::KeyedDirect(..)),
        other => matches!(other, Import::ContinueGoverned { .. }),
    }
}

impl Model {
    pub(super) fn correct_import(&mut self, import: Import) -> Outcome {
        match import {
            _ if !self.corrections.are_supported => Err(unsupported_version()),
            Import::ContinueWith { source, at, step, details } => {
                self.continue_import(&source, at, step, Some(&details))
            }
            Import::ContinueGoverned { source, at, step, details, mut governance } => {
                check_limits(&governance)?;
                require_valid(!matches!(step, Step::Messages { .. }))?;
                require_valid(
                    source.key().is_some() || governance.controls == Controls::default(),
                )?;
                require_valid(
                    source.users().is_none() || governance.controls.managed != Some(false),
                )?;
                if let (Step::Members { .. }, Ok(Some(id))) = (&step, self.resolve_source(&source))
                {
                    (governance.controls, governance.label) = (Controls::default(), None);
                    governance.labels.retain(|user, _| !self.is_member(user, &id));
                }
                self.continue_import(&source, at, step, Some(&details))?;
                let id = self.resolve_source(&source)?.unwrap();
                self.govern(&id, Terms::default(), &governance);
                Ok(Reply::Done)
            }
            Import::DiscardIf { .. } if !self.corrections.checks_discards => {
                Err(unsupported_version())
            }
            Import::DiscardIf { id_counter, .. } if id_counter != self.id_counter => {
                Err(Rejection::Changed)
            }
            Import::Discard(id) | Import::DiscardIf { id, .. } => {
                let count = self.live(&id)?.messages.len();
                require_valid(self.is_unused_import(&id))?;
                self.check_not_under_hold(&id)?;
                self.corrections.discarded.insert(id.clone(), count);
                self.delete_conversation(&id)
            }
            Import::Adopt(source) => self.adopt(&source, None),
            Import::AdoptUnchanged { .. } if !self.corrections.checks_removals => {
                Err(unsupported_version())
            }
            Import::AdoptUnchanged { source, restrictions } => {
                self.adopt(&source, Some(restrictions))
            }
            Import::ReplaceProfile { user, profile, picture } => {
                if !self.corrections.profiles.contains(&user)
                    || self.deletions.earlier_ms.contains_key(&user)
                {
                    return Err(Rejection::Changed);
                }
                match (profile, picture) {
                    (Some(profile), Some(picture)) => {
                        self.set_profile(user.clone(), profile, picture)?
                    }
                    (profile, _) => self.set_metadata(MetadataKey::User(user.clone()), profile)?,
                };
                self.corrections.profiles.insert(user);
                Ok(Reply::Done)
            }
            Import::Restrict { user, restriction } => self.restrict(user, restriction),
            Import::Hold { source, note } => {
                let id = self
                    .resolve_source(&source)?
                    .filter(|id| self.check_not_importing(id).is_err());
                self.set_hold(HoldSubject::Conversation(id.ok_or(Rejection::Changed)?), Some(note))
            }
            _ => panic!("the model lacks {import:?}"),
        }
    }

    pub(crate) fn is_unused_import(&self, id: &ConversationId) -> bool {
        self.check_not_importing(id).is_err()
            || self.is_as_imported(id) && self.corrections.unchanged.contains(id)
    }

    /// The only hash that the generator can guess is 0, for no restrictions.
    fn adopt(&mut self, source: &Source, hash: Option<u128>) -> Outcome {
        let Some(id) =
            self.resolve_source(source)?.filter(|id| self.check_not_importing(id).is_ok())
        else {
            return self.begin_import(source);
        };
        let known = &self.conversations[&id];
        let is_free = known.banned.is_empty()
            && known.muted.is_empty()
            && known.terms == Terms::default()
            && self.controls(&id) == Controls::default()
            && known.retention == Retention::Forever;
        if known.messages.len() > known.tail_at_deletion
            || hash.is_some_and(|hash| hash > 0 || !is_free)
        {
            return Err(Rejection::Changed);
        }
        let former = known.left_after.keys().filter(|user| !known.members.contains_key(*user));
        let mut keeps_id = known.kind == source.kind()
            && !self.large_deletions.streams.contains(&id)
            && known.members.len().max(former.count()) <= self.thresholds.stream_members;
        if let Some(users) = source.users() {
            self.check_importable(users, u64::MAX)?;
            keeps_id &= source.key().is_some();
        }
        self.delete_conversation(&id)?;
        if !keeps_id {
            return self.begin_import(source);
        }
        let known = self.conversations.get_mut(&id).unwrap();
        (known.former_members, known.left_after, known.terms) = Default::default();
        Ok(self.create_import_target(source, id))
    }

    fn restrict(&mut self, user: UserId, restriction: Restriction) -> Outcome {
        if matches!(restriction, Restriction::Binding(_)) && !self.access_state.has_admins {
            return Err(super::unsupported_version());
        }
        let fact = (user.clone(), discriminant(&restriction));
        if self.check_exist([&user]).is_err() || self.corrections.restrictions.contains(&fact) {
            return Ok(Reply::Done);
        }
        match restriction {
            Restriction::Suspension => self.suspend(&user, true)?,
            Restriction::Kind(kind) => self.set_kind(&user, Some(kind))?,
            Restriction::Hold(note) => self.set_hold(HoldSubject::User(user), Some(note))?,
            Restriction::FileQuota(bytes) => {
                self.file_command(FileCommand::SetQuota { user, quota: Some(bytes) })?
            }
            Restriction::Binding(account) => {
                let bind = roost_storage::users::SignInChange::Bind(account);
                require_valid(self.sign_in(user, bind).is_ok())?;
                Reply::Done
            }
            Restriction::SignOut { device, at_ms } => {
                let all = self.access_state.access.get(&user).and_then(|it| it.signed_out_ms);
                let one = device
                    .clone()
                    .and_then(|it| self.access_state.signed_out.get(&(user.clone(), it)).copied());
                return if all.max(one) >= Some(at_ms) {
                    Ok(Reply::Done)
                } else {
                    self.sign_out(&user, device, at_ms)
                };
            }
            Restriction::Deletion { at_ms } => {
                require_valid(!self.users.contains_key(&user))?;
                self.deletions.all.insert(user.clone(), (true, "deleted-0".parse().unwrap()));
                self.deletions.at_ms.insert(user, at_ms);
                Reply::Done
            }
            Restriction::StandIn { at_ms } => {
                require_valid(
                    user.as_str().starts_with("deleted-") && self.devices(&user).is_empty(),
                )?;
                self.users.entry(user.clone()).or_default();
                self.deletions.at_ms.insert(user.clone(), at_ms);
                self.deletions.all.insert(user.clone(), (true, user));
                Reply::Done
            }
        };
        self.corrections.restrictions.insert(fact);
        Ok(Reply::Done)
    }

    pub(super) fn import_former(
        &mut self,
        id: &ConversationId,
        base: u64,
        former: &[FormerMember],
    ) {
        let known = self.conversations.get_mut(id).unwrap();
        for FormerMember { user, muted_until_ms, cleared_to, .. } in former {
            if known.members.contains_key(user) || known.former_members.contains(user) {
                continue;
            }
            known.departures.entry(user.clone()).or_insert(0);
            self.users.entry(user.clone()).or_default();
            if self.safeguards.are_active {
                known.former_members.insert(user.clone());
                known.left_after.insert(user.clone(), 0);
            }
            known
                .muted
                .extend((*muted_until_ms > self.now_ms).then(|| (user.clone(), *muted_until_ms)));
            known.cleared.extend((*cleared_to > 0).then(|| (user.clone(), base + cleared_to)));
        }
    }
}

//! Reference model: permissions for every action, slow mode, labels, and the versions of messages.

use std::collections::{BTreeMap, BTreeSet};

use compact_str::CompactString;
use roost_storage::command::{Command, Outcome, Rejection, Reply};
use roost_storage::conversations::Terms;
use roost_storage::files::FileId;
use roost_storage::governance::Switch;
use roost_storage::governance::{
    Allowed, Controls, Governance, MAX_LABEL_BYTES, MAX_SLOW_MS, Permission,
};
use roost_storage::members::{MAX_MEMBERS_PER_COMMAND, Role};
use roost_storage::messages::{Extras, MAX_SOURCES_BYTES, Progress, SOURCES_KEY};
use roost_storage::model::{ConversationId, UserId};

use super::describe::check_data;
use super::{Model, bad_request, forbidden, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Governed {
    pub(super) by_backend: bool,
    pub(super) consents: super::consent::Consents,
    controls: BTreeMap<ConversationId, Controls>,
    /// Each conversation's label, and its members' own.
    labels: BTreeMap<(ConversationId, Option<UserId>), CompactString>,
    pub(super) last_sends: BTreeMap<(ConversationId, UserId), u64>,
    pub(super) protected_files: BTreeSet<FileId>,
    /// How many requests were accepted.
    pub(super) requests: u64,
    /// A message's version is the number of the request that changed it last.
    pub(super) versions: BTreeMap<(ConversationId, u64), u64>,
}

impl Governed {
    pub(super) fn forget(&mut self, id: &ConversationId) {
        self.controls.remove(id);
        self.labels.retain(|(of, _), _| of != id);
        self.last_sends.retain(|(of, _), _| of != id);
    }

    /// Records that the running request changes a message.
    pub(super) fn record_change(&mut self, id: &ConversationId, seq: u64) {
        self.versions.insert((id.clone(), seq), self.requests + 1);
    }
}

pub(super) fn is_keyed_direct(id: &ConversationId) -> bool {
    id.as_str().starts_with("d-0-")
}

pub(super) fn check_limits(change: &Governance) -> Result<(), Rejection> {
    let mut labels = change.labels.values().chain(&change.label);
    if change.labels.len() > MAX_MEMBERS_PER_COMMAND || labels.any(|it| it.len() > MAX_LABEL_BYTES)
    {
        return Err(too_large());
    }
    if change.controls.slow_ms > Some(MAX_SLOW_MS) { Err(bad_request()) } else { Ok(()) }
}

fn named(terms: Terms) -> [(Permission, bool); 3] {
    [
        (Permission::Write, terms.write.is_some()),
        (Permission::Add, terms.add.is_some()),
        (Permission::Change, terms.change.is_some()),
    ]
}

/// Refuses a user's change of what only a backend sets.
pub(super) fn check_user_terms(
    old: Controls,
    terms: Terms,
    new: Controls,
) -> Result<(), Rejection> {
    let is_backend = |permission| old.who(permission) == Some(Allowed::Backend);
    let touches_reserved = named(terms).into_iter().any(|(it, is_set)| is_set && is_backend(it))
        || terms.is_open.is_some() && is_backend(Permission::Add)
        || new.who(Permission::Pin).is_some()
            && old.who(Permission::Pin).is_none()
            && is_backend(Permission::Change);
    let sets_reserved = Permission::ALL.into_iter().any(|it| match new.who(it) {
        None => false,
        Some(Allowed::Backend) => true,
        Some(_) => is_backend(it) || matches!(it, Permission::Leave | Permission::Clear),
    });
    if touches_reserved || sets_reserved || new.managed.is_some() {
        Err(forbidden())
    } else {
        Ok(())
    }
}

pub(super) fn check_direct_terms(terms: Terms, new: Controls) -> Result<(), Rejection> {
    let is_invalid = terms.is_open == Some(true) || new.managed == Some(false);
    if is_invalid { Err(bad_request()) } else { Ok(()) }
}

impl Model {
    pub(super) fn governed_command(&mut self, command: Command) -> Outcome {
        if !self.supports_governance() {
            return Err(unsupported_version());
        }
        match command {
            Command::ByBackend(inner) => {
                self.governed.by_backend = true;
                let outcome = self.command(inner.into_command());
                self.governed.by_backend = false;
                outcome
            }
            Command::CreateGoverned { creation, governance } => {
                self.create_detailed(*creation, &governance)
            }
            Command::Govern { actor, conversation, version, update, governance } => {
                self.describe(&actor, &conversation, version, *update, &governance)
            }
            Command::EditVersion(edit) => {
                let request = (edit.end.edit.requester(), edit.end.edit.client_id.clone());
                Ok(match self.amend(*edit)? {
                    Reply::Revised { seq, at_ms } => {
                        Reply::Edited { seq, at_ms, version: self.dedup[&request].number }
                    }
                    other => other,
                })
            }
            other => panic!("the model lacks {other:?}"),
        }
    }

    pub(super) fn supports_governance(&self) -> bool {
        self.access_state.has_admins
    }

    pub(super) fn check_message_data(
        &self,
        data: &BTreeMap<CompactString, CompactString>,
    ) -> Result<(), Rejection> {
        let mut data = data.clone();
        if self.supports_governance()
            && data.remove(SOURCES_KEY).is_some_and(|it| it.len() > MAX_SOURCES_BYTES)
        {
            return Err(too_large());
        }
        check_data(&data)
    }

    pub(crate) fn controls(&self, id: &ConversationId) -> Controls {
        let mut controls = self.governed.controls.get(id).copied().unwrap_or_default();
        if is_keyed_direct(id) {
            controls.managed = Some(true);
        }
        controls
    }

    pub(crate) fn label_for(&self, id: &ConversationId, user: &UserId) -> Option<&str> {
        let label = |of: Option<UserId>| self.governed.labels.get(&(id.clone(), of));
        label(Some(user.clone())).or_else(|| label(None)).map(CompactString::as_str)
    }

    pub(crate) fn version_of(&self, id: &ConversationId, seq: u64) -> u64 {
        self.governed.versions.get(&(id.clone(), seq)).copied().unwrap_or(0)
    }

    /// Whether the other user of a direct conversation with a key blocks this one.
    pub(super) fn is_blocked_in(&self, user: &UserId, id: &ConversationId) -> bool {
        is_keyed_direct(id)
            && self.check_not_blocked(user, self.conversations[id].members.keys()).is_err()
    }

    /// Refuses a member whom the controls exclude. Returns whether they decide, in place of the default rule.
    pub(super) fn check_controls(
        &self,
        user: &UserId,
        id: &ConversationId,
        permission: Permission,
    ) -> Result<bool, Rejection> {
        use Permission::{Change, Clear, Leave, Pin, Recall};
        let controls = self.controls(id);
        let inherited = controls.who(Change).filter(|_| permission == Pin);
        let Some(allowed) = controls.who(permission).or(inherited) else { return Ok(false) };
        let role = self.role(user, id)?;
        let is_allowed = match allowed {
            _ if self.governed.by_backend => true,
            Allowed::Members => role != Role::Muted || matches!(permission, Recall | Leave | Clear),
            Allowed::Admins => role.runs(),
            _ => false,
        };
        if is_allowed { Ok(true) } else { Err(forbidden()) }
    }

    /// Checks a member's files, lifetime and pace, and starts the next wait.
    pub(super) fn admit_content(
        &mut self,
        (user, id): (&UserId, &ConversationId),
        extras: &Extras,
        has_lifetime: bool,
    ) -> Result<(), Rejection> {
        if extras.mention_all && !self.governed.by_backend {
            self.check_mention_of_all(user, id)?;
        }
        for (permission, is_needed) in [
            (Permission::Attach, !extras.files.attached().is_empty()),
            (Permission::Edit, extras.progress == Progress::Streaming),
            (Permission::Recall, has_lifetime),
        ] {
            if is_needed {
                self.check_controls(user, id, permission)?;
            }
        }
        let is_exempt = self.governed.by_backend || self.role(user, id)?.runs();
        let Some(slow_ms) = self.controls(id).slow_ms.filter(|_| !is_exempt) else { return Ok(()) };
        let key = (id.clone(), user.clone());
        let waited_ms = self.governed.last_sends.get(&key).map(|ms| ms.abs_diff(self.now_ms));
        if let Some(waited_ms) = waited_ms.filter(|ms| *ms < slow_ms) {
            return Err(Rejection::TooSoon(slow_ms - waited_ms));
        }
        self.governed.last_sends.insert(key, self.now_ms);
        Ok(())
    }

    /// Records the files that their uploader sends without the permission to recall them.
    pub(super) fn protect_files(
        &mut self,
        (user, id): (&UserId, &ConversationId),
        extras: &Extras,
    ) {
        let is_protected = match self.controls(id).who(Permission::Recall) {
            Some(Allowed::Admins) => !self.role(user, id).is_ok_and(Role::runs),
            who => who == Some(Allowed::Backend),
        };
        for file in extras.files.attached().iter().filter(|_| is_protected) {
            if self.uploads.all[&file.id].0.owner.as_ref() == Some(user) {
                self.governed.protected_files.insert(file.id);
            }
        }
    }

    fn changed_controls(&self, id: &ConversationId, terms: Terms, new: Controls) -> Controls {
        let mut controls = self.governed.controls.get(id).copied().unwrap_or_default();
        for (permission, _) in named(terms).into_iter().filter(|(_, is_set)| *is_set) {
            controls.set(permission, None);
        }
        for permission in Permission::ALL {
            controls.set(permission, new.who(permission).or(controls.who(permission)));
        }
        for switch in Switch::ALL {
            if let Some(on) = new.switch(switch) {
                controls.set_switch(switch, on.then_some(true));
            }
        }
        if let Some(ms) = new.slow_ms {
            controls.slow_ms = (ms > 0).then_some(ms);
        }
        if let Some(is_managed) = new.managed {
            controls.managed = is_managed.then_some(true);
        }
        controls
    }

    /// Whether [`Self::govern`] would change nothing.
    pub(super) fn is_governed_by(
        &self,
        id: &ConversationId,
        terms: Terms,
        change: &Governance,
    ) -> bool {
        let current = self.governed.controls.get(id).copied().unwrap_or_default();
        self.changed_controls(id, terms, change.controls) == current
            && labels_of(change).all(|(user, label)| {
                self.governed.labels.get(&(id.clone(), user)).cloned().unwrap_or_default() == *label
            })
    }

    pub(super) fn govern(&mut self, id: &ConversationId, terms: Terms, change: &Governance) {
        let controls = self.changed_controls(id, terms, change.controls);
        self.governed.controls.insert(id.clone(), controls);
        for (user, label) in labels_of(change) {
            self.governed.labels.insert((id.clone(), user), label.clone());
        }
        let members = self.conversations.get_mut(id).unwrap().members.values_mut();
        for (role, _) in members.filter(|(role, _)| *role == Role::Owner && controls.is_managed()) {
            *role = Role::Member;
        }
    }

    /// Removes empty labels, and those of users who are not members.
    pub(super) fn prune_labels(&mut self) {
        let Self { governed, conversations, .. } = self;
        governed.labels.retain(|(id, user), label| {
            !label.is_empty()
                && user.as_ref().is_none_or(|it| conversations[id].members.contains_key(it))
        });
    }
}

fn labels_of(change: &Governance) -> impl Iterator<Item = (Option<UserId>, &CompactString)> {
    let own = change.labels.iter().map(|(user, label)| (Some(user.clone()), label));
    own.chain(change.label.iter().map(|label| (None, label)))
}

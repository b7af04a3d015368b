//! Reference model: the state that decides who can connect and who is notified. It covers sign-outs, suspensions, push
//! token ownership, mentions-only members, and the events that bots have replied to.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use roost_storage::bots::MAX_ANSWERED_RANGES;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::model::{ConversationId, DeviceId, UserId, WebhookId};
use roost_storage::notifications::Preferences;
use roost_storage::store::MetadataKey;
use roost_storage::users::{Access, AccessChange, AdminAccess};
use roost_storage::version;

use super::{Model, Reference, unsupported_version};

#[derive(Debug, Default)]
pub(crate) struct AccessState {
    /// Whether version 7 is active.
    pub(super) is_supported: bool,
    /// Whether version 21 is active.
    pub(super) has_admins: bool,
    pub(crate) access: BTreeMap<UserId, Access>,
    pub(crate) admins: BTreeMap<UserId, AdminAccess>,
    pub(crate) revocations: BTreeMap<UserId, u64>,
    pub(crate) limits: BTreeMap<UserId, Bytes>,
    /// The guests whose end is yet to be announced, by its time.
    pub(super) guest_ends: BTreeSet<(u64, UserId)>,
    pub(crate) signed_out: BTreeMap<(UserId, DeviceId), u64>,
    pub(crate) push_owners: BTreeMap<Bytes, (UserId, DeviceId)>,
    pub(crate) mentions_only: BTreeSet<(UserId, ConversationId)>,
    /// Each event that a bot replied to.
    pub(super) answered: BTreeMap<(UserId, WebhookId), BTreeSet<u64>>,
}

impl AccessState {
    pub(super) fn require_supported(&self) -> Result<(), Rejection> {
        if self.is_supported { Ok(()) } else { Err(unsupported_version()) }
    }

    pub(super) fn is_suspended(&self, user: &UserId) -> bool {
        self.access.get(user).is_some_and(|access| access.suspended_at_ms.is_some())
    }

    pub(crate) fn ranges(&self, user: &UserId, id: &WebhookId) -> Vec<(u64, u64)> {
        let Some(all) = self.answered.get(&(user.clone(), id.clone())) else { return Vec::new() };
        let starts = all.iter().map(|seq| seq - 1).filter(|before| !all.contains(before));
        starts.zip(all.iter().copied().filter(|seq| !all.contains(&(seq + 1)))).collect()
    }

    pub(super) fn record_answered(&mut self, user: &UserId, id: &WebhookId, after: u64, to: u64) {
        self.answered.entry((user.clone(), id.clone())).or_default().extend(after + 1..=to);
        let ranges = self.ranges(user, id);
        if ranges.len() > MAX_ANSWERED_RANGES {
            self.record_answered(user, id, ranges[0].1, ranges[1].0);
        }
    }

    fn revoke_everywhere(&mut self, user: &UserId, at_ms: Option<u64>) {
        let access = self.access.entry(user.clone()).or_default();
        access.signed_out_ms =
            access.signed_out_ms.max(access.device_signed_out_ms.take()).max(at_ms);
        self.signed_out.retain(|(owner, _), _| owner != user);
    }
}

impl Model {
    pub(crate) fn access_state(&self) -> &AccessState {
        &self.access_state
    }

    pub(super) fn upgrade_access(&mut self, version: u32) {
        self.access_state.has_admins |= version >= version::ADMIN_ACCESS;
        self.governed.consents.is_supported |= version >= version::SAFE_DEFAULTS;
        self.sign_ins.has_push_access |= version >= version::SAFE_DEFAULTS;
        if version >= version::SIGN_OUT
            && !std::mem::replace(&mut self.access_state.is_supported, true)
        {
            for (id, hook) in &self.feed.webhooks {
                if let Some(user) = &hook.settings.user {
                    self.access_state.record_answered(user, id, 0, hook.taken);
                }
            }
        }
    }

    /// Removes the state of former members and deleted users.
    pub(super) fn prune_access(&mut self) {
        let mut state = std::mem::take(&mut self.access_state);
        state.mentions_only.retain(|(user, id)| self.is_member(user, id));
        for user in state.access.clone().keys().filter(|user| self.check_exist([*user]).is_err()) {
            state.revoke_everywhere(user, None);
        }
        self.access_state = state;
    }

    pub(super) fn count_revocation(&mut self, user: &UserId) {
        match self.access_state.has_admins {
            true => *self.access_state.revocations.entry(user.clone()).or_default() += 1,
            false => self.metadata.settings_version.iter_mut().for_each(|version| *version += 1),
        }
    }

    pub(super) fn erase_reactions(&mut self, messages: Vec<(ConversationId, u64)>) -> Outcome {
        if !self.access_state.has_admins {
            return Err(unsupported_version());
        }
        if messages.len() > roost_storage::reactions::MAX_ERASED_REACTIONS {
            return Err(super::too_large());
        }
        for (id, seq) in messages {
            let (Ok(conversation), index) = (self.live(&id), (seq as usize).wrapping_sub(1)) else {
                continue;
            };
            let is_shown = index >= conversation.soft_deleted_seq;
            let message = conversation.messages.get_mut(index).filter(|_| is_shown);
            let reactions = message.into_iter().flat_map(|it| &mut it.more);
            let unused = reactions.flat_map(|it| &mut it.reactions).filter(|it| it.count == 0);
            unused.for_each(|it| it.text.clear());
        }
        Ok(Reply::Done)
    }

    pub(super) fn set_limits(&mut self, user: UserId, limits: Option<Bytes>) -> Outcome {
        if !self.access_state.has_admins {
            return Err(unsupported_version());
        }
        if limits.as_ref().is_some_and(|it| it.len() > roost_storage::limits::MAX_METADATA_BYTES) {
            return Err(super::too_large());
        }
        self.check_exist([&user])?;
        if self.access_state.limits.remove(&user) != limits {
            self.count_revocation(&user);
        }
        if let Some(limits) = limits {
            self.users.entry(user.clone()).or_default();
            self.access_state.limits.insert(user, limits);
        }
        Ok(Reply::Done)
    }

    pub(super) fn sign_out(
        &mut self,
        user: &UserId,
        device: Option<DeviceId>,
        at_ms: u64,
    ) -> Outcome {
        self.access_state.require_supported()?;
        self.check_exist([user])?;
        self.count_revocation(user);
        let Some(device) = device else {
            self.access_state.revoke_everywhere(user, Some(at_ms));
            let devices = self.devices(user).into_iter();
            let tokens: Vec<_> =
                devices.map(|(id, ..)| MetadataKey::Device(user.clone(), id)).collect();
            self.remove_metadata(&tokens);
            for (device, link) in self.links().clone() {
                if self.sign_ins.has_push_access && link.user.as_ref() == Some(user) {
                    drop(self.remove_device(user, &device));
                }
            }
            return Ok(Reply::Done);
        };
        drop(self.remove_device(user, &device));
        let access = self.access_state.access.entry(user.clone()).or_default();
        access.device_signed_out_ms = access.device_signed_out_ms.max(Some(at_ms));
        let signed_out_ms = self.access_state.signed_out.entry((user.clone(), device)).or_default();
        *signed_out_ms = at_ms.max(*signed_out_ms);
        Ok(Reply::Done)
    }

    pub(super) fn suspend(&mut self, user: &UserId, on: bool) -> Outcome {
        self.access_state.require_supported()?;
        if on && !self.access_state.is_suspended(user) {
            self.check_exist([user])?;
            self.count_revocation(user);
        }
        let since = &mut self.access_state.access.entry(user.clone()).or_default().suspended_at_ms;
        *since = on.then_some(since.unwrap_or(self.now_ms));
        Ok(Reply::Done)
    }

    /// What revokes the tokens of the user with this name.
    fn user_revocations(&self, user: &UserId) -> AdminAccess {
        let access = self.access_state.access.get(user).copied().unwrap_or_default();
        let deleted_ms = self.deletions.all.get(user).map(|_| self.deletions.at_ms[user]);
        let mut all = AdminAccess {
            suspended_at_ms: access.suspended_at_ms,
            is_deleted: deleted_ms.is_some(),
            ..AdminAccess::default()
        };
        let reused_ms = self.deletions.earlier_ms.get(user).copied();
        all.revoked_to_ms = access.signed_out_ms.max(deleted_ms).max(reused_ms);
        all.devices_revoked_to_ms = access.device_signed_out_ms;
        all
    }

    pub(super) fn alter(&mut self, user: UserId, change: &AccessChange, by_admin: bool) -> Outcome {
        if !self.access_state.has_admins {
            return Err(unsupported_version());
        }
        let before = self.user_revocations(&user);
        let mut outcome = self.command(roost_generator::own_change(&user, change));
        let Some(old) = self.access_state.admins.get(&user).copied() else {
            if !by_admin && self.user_revocations(&user) != before {
                self.access_state.admins.insert(user, before);
            }
            return outcome;
        };
        let mut new = old;
        match *change {
            _ if !by_admin => return outcome,
            AccessChange::SignOut { device: None, at_ms } => {
                new.revoked_to_ms = old.revoked_to_ms.max(Some(at_ms));
            }
            AccessChange::SignOut { at_ms, .. } => {
                new.devices_revoked_to_ms = old.devices_revoked_to_ms.max(Some(at_ms));
            }
            AccessChange::Suspend(true) => {
                new.suspended_at_ms = old.suspended_at_ms.or(Some(self.now_ms));
            }
            AccessChange::Suspend(false) => new.suspended_at_ms = None,
            AccessChange::Delete { .. } => {
                new.is_deleted = true;
                new.revoked_to_ms = old.revoked_to_ms.max(Some(self.now_ms));
            }
            _ => new.is_deleted = false,
        }
        if before.is_deleted && !old.is_deleted && *change != AccessChange::Restore {
            outcome = Ok(Reply::Done);
        }
        if outcome.is_ok() && new != old {
            self.count_revocation(&user);
            self.access_state.admins.insert(user, new);
        }
        outcome
    }

    pub(super) fn notify_of_mentions(&mut self, user: &UserId, id: &ConversationId) -> Outcome {
        self.access_state.require_supported()?;
        if !self.live(id)?.members.contains_key(user) {
            return Err(Rejection::NotAMember);
        }
        let preferences = Preferences { is_quiet: true, ..self.preferences_for(user, id) };
        self.set_mentions_only(user, id, true, &preferences);
        self.set_preferences(user, id, preferences);
        Ok(Reply::Done)
    }

    /// The member is notified of a change here, unless its other `preferences` are about to change too.
    pub(super) fn set_mentions_only(
        &mut self,
        user: &UserId,
        id: &ConversationId,
        on: bool,
        preferences: &Preferences,
    ) {
        let (all, member) = (&mut self.access_state.mentions_only, (user.clone(), id.clone()));
        let has_changed = if on { all.insert(member) } else { all.remove(&member) };
        if has_changed && self.preferences_for(user, id) == *preferences {
            self.notify(user, Reference::Changed(id.clone()));
        }
    }
}

//! Reference model: users' bindings to providers' accounts, and their invitations.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::model::UserId;
use roost_storage::store::MetadataKey;
use roost_storage::users::SignInChange;

use super::{Model, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(crate) struct SignIns {
    pub(crate) bindings: BTreeMap<UserId, u128>,
    pub(crate) invitations: BTreeMap<UserId, Bytes>,
    pub(super) has_push_access: bool,
    /// By the key of a push token. It counts while that exists.
    pub(crate) push_access: BTreeMap<MetadataKey, Bytes>,
}

impl Model {
    pub(super) fn sign_in(&mut self, user: UserId, change: SignInChange) -> Outcome {
        let is_push = matches!(change, SignInChange::Push { .. });
        if !self.access_state.has_admins || is_push && !self.sign_ins.has_push_access {
            return Err(unsupported_version());
        }
        self.check_exist([&user])?;
        match change {
            SignInChange::Bind(account) => {
                let mut bindings = self.sign_ins.bindings.iter();
                if bindings.any(|(other, its)| (*other == user) != (*its == account)) {
                    return Err(Rejection::Changed);
                }
                self.users.entry(user.clone()).or_default();
                self.sign_ins.bindings.insert(user, account);
            }
            SignInChange::Unbind => drop(self.sign_ins.bindings.remove(&user)),
            SignInChange::Invitations { old, new } => {
                if new.as_ref().is_some_and(|it| it.len() > MAX_METADATA_BYTES) {
                    return Err(too_large());
                }
                if self.sign_ins.invitations.get(&user) != old.as_ref() {
                    return Err(Rejection::Changed);
                }
                self.sign_ins.invitations.remove(&user);
                if let Some(new) = new {
                    self.users.entry(user.clone()).or_default();
                    self.sign_ins.invitations.insert(user, new);
                }
            }
            SignInChange::Push { device, token, access } => {
                if access.len() > MAX_METADATA_BYTES {
                    return Err(too_large());
                }
                let key = MetadataKey::Device(user, device);
                self.set_metadata(key.clone(), Some(token))?;
                self.sign_ins.push_access.insert(key, access);
            }
        }
        Ok(Reply::Done)
    }
}

//! Reference model: users' bindings to providers' accounts, and their invitations.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::limits::MAX_NOTE_BYTES;
use roost_storage::model::UserId;
use roost_storage::users::SignInChange;

use super::{Model, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(crate) struct SignIns {
    pub(crate) bindings: BTreeMap<UserId, u128>,
    pub(crate) invitations: BTreeMap<UserId, Bytes>,
}

impl Model {
    pub(super) fn sign_in(&mut self, user: UserId, change: SignInChange) -> Outcome {
        if !self.access_state.has_admins {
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
                if new.as_ref().is_some_and(|it| it.len() > MAX_NOTE_BYTES) {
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
            other => panic!("the model lacks {other:?}"),
        }
        Ok(Reply::Done)
    }
}

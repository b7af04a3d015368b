//! Keeps a backend's revocations away from the administrator of the same name.
//!
//! An administrator's token follows the records of the user whom it names, until a backend changes those. From then on the
//! name has an [`AdminAccess`], which starts with what applied before, and which only administrators change.

use serde::{Deserialize, Serialize};

use super::access::{AccessLookup as _, count_change};
use super::keys;
use super::query::DeletionLookup as _;
use crate::Fault;
use crate::command::Reply;
use crate::conversations::direct::Direct as _;
use crate::model::{DeviceId, UserId};
use crate::store::View;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};

const WHAT: &str = "an administrator's access";

/// A change that revokes a name's tokens, or admits them again. Stored in the log, so a new variant goes last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessChange {
    /// Revokes tokens issued up to `at_ms`. A given device is removed; with `None`, all devices only lose their push tokens.
    SignOut { device: Option<DeviceId>, at_ms: u64 },
    /// Keeps a user from connecting, or lets it connect again.
    Suspend(bool),
    /// Begins to delete a user, in [steps](crate::command::Command::EraseSteps). Messages that are kept lose its name.
    Delete { keeps_messages: bool },
    /// Allows a deleted user's name to be used again.
    Restore,
}

impl AccessChange {
    /// Changes only the user's own records.
    fn apply(self, tx: &mut Tx<'_>, user: &UserId) -> Result<Reply, Refusal> {
        match self {
            Self::SignOut { device, at_ms } => {
                super::access::sign_out(tx, user, device.as_ref(), at_ms)
            }
            Self::Suspend(on) => super::access::suspend(tx, user, on),
            Self::Delete { keeps_messages } => super::delete::delete(tx, user, keeps_messages),
            Self::Restore => super::delete::restore(tx, user),
        }
    }
}

/// The revocations that apply to an administrator's tokens. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminAccess {
    pub suspended_at_ms: Option<u64>,
    pub is_deleted: bool,
    /// Tokens issued up to this time are revoked, by a sign-out or a deletion.
    pub revoked_to_ms: Option<u64>,
    /// The same for tokens that are bound to a device, whichever that is.
    pub devices_revoked_to_ms: Option<u64>,
}

impl AdminAccess {
    /// What a user's own records amount to.
    fn of_user(tx: &Tx<'_>, user: &UserId) -> Result<Self, Fault> {
        let access = tx.access(user)?;
        let deleted_ms = tx.deletion(user)?.map(|it| it.at_ms);
        let reused_ms = tx.reuse(user)?.map(|it| it.deleted_at_ms);
        Ok(Self {
            suspended_at_ms: access.suspended_at_ms,
            is_deleted: deleted_ms.is_some(),
            revoked_to_ms: access.signed_out_ms.max(deleted_ms).max(reused_ms),
            devices_revoked_to_ms: access.device_signed_out_ms,
        })
    }

    fn after(mut self, change: &AccessChange, now_ms: u64) -> Self {
        match *change {
            AccessChange::SignOut { device: Some(_), at_ms } => {
                self.devices_revoked_to_ms = self.devices_revoked_to_ms.max(Some(at_ms));
            }
            AccessChange::SignOut { device: None, at_ms } => {
                self.revoked_to_ms = self.revoked_to_ms.max(Some(at_ms));
            }
            AccessChange::Suspend(on) => {
                self.suspended_at_ms = on.then(|| self.suspended_at_ms.unwrap_or(now_ms));
            }
            AccessChange::Delete { .. } => {
                self.is_deleted = true;
                self.revoked_to_ms = self.revoked_to_ms.max(Some(now_ms));
            }
            AccessChange::Restore => self.is_deleted = false,
        }
        self
    }
}

pub(crate) fn change(
    tx: &mut Tx<'_>,
    user: &UserId,
    change: AccessChange,
    by_admin: bool,
) -> Result<Reply, Refusal> {
    match (tx.decoded(WHAT, &keys::admin_access(user))?, by_admin) {
        (None, false) => separate(tx, user, change),
        (Some(access), true) => change_both(tx, user, change, access),
        _ => change.apply(tx, user),
    }
}

/// A backend's first change of a name.
fn separate(tx: &mut Tx<'_>, user: &UserId, change: AccessChange) -> Result<Reply, Refusal> {
    let before = AdminAccess::of_user(tx, user)?;
    // First, so that a reader who sees the user's change also sees this. Until then it says nothing new.
    metadata::put_value(tx, keys::admin_access(user), Some(&before))?;
    let result = change.apply(tx, user);
    if AdminAccess::of_user(tx, user)? == before {
        metadata::put(tx, keys::admin_access(user), None)?;
    }
    result
}

/// An administrator's change of a name that has separate records.
fn change_both(
    tx: &mut Tx<'_>,
    user: &UserId,
    change: AccessChange,
    before: AdminAccess,
) -> Result<Reply, Refusal> {
    let after = before.after(&change, tx.now_ms());
    // Otherwise a backend could make an administrator's token irrevocable, by deleting the user.
    let has_no_user = matches!(change, AccessChange::SignOut { .. } | AccessChange::Suspend(true))
        && !before.is_deleted
        && tx.deletion(user)?.is_some();
    let reply = if has_no_user { Reply::Done } else { change.apply(tx, user)? };
    if after != before {
        metadata::put_value(tx, keys::admin_access(user), Some(&after))?;
        count_change(tx, user)?;
    }
    Ok(reply)
}

impl View<'_> {
    /// The revocations of an administrator, unless they are those of the user with this name. Read it after the user's.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn admin_access(&self, user: &UserId) -> Result<Option<AdminAccess>, Fault> {
        self.decoded(WHAT, &keys::admin_access(user))
    }
}

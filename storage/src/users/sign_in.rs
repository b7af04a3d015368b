//! What lets a person sign in as a user: a provider's account that is bound to the user, or an invitation.
//!
//! An account is a hash of its issuer and subject. The nodes interpret the record of invitations.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::delete::check_not_deleted;
use crate::catalogue::Kind;
use crate::command::{Rejection, Reply, copied, maybe_copied};
use crate::limits::MAX_METADATA_BYTES;
use crate::members::query::MemberLookup as _;
use crate::model::{ConversationId, DeviceId, UserId};
use crate::store::apply::check_len;
use crate::store::keys::{all_of, key_for};
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::{Fault, notifications, presence, version};

/// A change of how a user signs in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SignInChange {
    /// Binds an account to the user. It is rejected as `Changed` if either is bound to another.
    Bind(u128),
    /// Ends the user's binding.
    Unbind,
    /// Replaces the user's record of invitations. It is rejected as `Changed` unless that is `old`.
    Invitations {
        #[serde(deserialize_with = "maybe_copied")]
        old: Option<Bytes>,
        #[serde(deserialize_with = "maybe_copied")]
        new: Option<Bytes>,
    },
    /// Sets a device's push token, with a record of the access that it depends on. The nodes interpret that record, which
    /// lasts until the token is set again or removed.
    Push {
        device: DeviceId,
        #[serde(deserialize_with = "copied")]
        token: Bytes,
        #[serde(deserialize_with = "copied")]
        access: Bytes,
    },
}

impl SignInChange {
    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Push { .. } => version::SAFE_DEFAULTS,
            _ => version::SIGN_IN,
        }
    }
}

fn bindings_since_key() -> Vec<u8> {
    key_for(Kind::BindingsSince, "", "")
}

/// Records the time from which on every account that connects is bound, when that version is activated.
pub(crate) fn begin_bindings(tx: &mut Tx<'_>, activated: u32) -> Result<(), Fault> {
    if activated < version::SAFE_DEFAULTS || !tx.before(version::SAFE_DEFAULTS) {
        return Ok(());
    }
    let now_ms = tx.now_ms();
    metadata::put_value(tx, bindings_since_key(), Some(&now_ms))
}

fn binding_key(user: &UserId) -> Vec<u8> {
    key_for(Kind::Binding, "", user.as_str())
}

fn bound_user_key(account: u128) -> Vec<u8> {
    key_for(Kind::BoundUser, "", &format!("{account:032x}"))
}

fn invitations_key(user: &UserId) -> Vec<u8> {
    key_for(Kind::Invitations, "", user.as_str())
}

pub(crate) fn change(
    tx: &mut Tx<'_>,
    user: &UserId,
    change: SignInChange,
) -> Result<Reply, Refusal> {
    tx.ledger.state.require(change.version())?;
    check_not_deleted(tx, [user])?;
    match change {
        SignInChange::Push { device, token, access } => {
            return notifications::tokens::register(tx, (user, &device), token, access);
        }
        SignInChange::Bind(account) => return bind(tx, user, account),
        SignInChange::Unbind => unbind(tx, user)?,
        SignInChange::Invitations { old, new } => {
            check_len("bytes of invitations", new.as_ref(), MAX_METADATA_BYTES)?;
            if tx.metadata_at(&invitations_key(user))? != old {
                return Err(Rejection::Changed.into());
            }
            // Only a user who exists can be deleted, which removes the record.
            if new.is_some() {
                tx.user_slot(user)?;
            }
            metadata::put(tx, invitations_key(user), new)?;
        }
    }
    Ok(Reply::Done)
}

/// Whether the two are bound to each other, or both to nothing.
pub(crate) fn can_bind(tx: &Tx<'_>, user: &UserId, account: u128) -> Result<bool, Fault> {
    Ok(match tx.decoded::<u128>("a binding", &binding_key(user))? {
        Some(known) => known == account,
        None => tx.metadata_at(&bound_user_key(account))?.is_none(),
    })
}

pub(crate) fn bind(tx: &mut Tx<'_>, user: &UserId, account: u128) -> Result<Reply, Refusal> {
    if !can_bind(tx, user, account)? {
        return Err(Rejection::Changed.into());
    }
    tx.user_slot(user)?;
    metadata::put_value(tx, binding_key(user), Some(&account))?;
    metadata::put_value(tx, bound_user_key(account), Some(user))?;
    Ok(Reply::Done)
}

pub(crate) fn unbind(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    if let Some(account) = tx.decoded("a binding", &binding_key(user))? {
        metadata::put(tx, bound_user_key(account), None)?;
        metadata::put(tx, binding_key(user), None)?;
    }
    Ok(())
}

/// Removes what a deleted user has.
pub(crate) fn forget(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    unbind(tx, user)?;
    metadata::put(tx, invitations_key(user), None)
}

/// Ends all invitations, since a backup may have some that were used afterwards.
pub(crate) fn end_invitations(tx: &mut Tx<'_>) -> Result<(), Fault> {
    metadata::forget_all(tx, all_of(Kind::Invitations))
}

impl View<'_> {
    /// The account that is bound to a user.
    pub fn binding(&self, user: &UserId) -> Result<Option<u128>, Fault> {
        self.decoded("a binding", &binding_key(user))
    }

    /// The user that an account is bound to.
    pub fn bound_user(&self, account: u128) -> Result<Option<UserId>, Fault> {
        self.decoded("a bound user", &bound_user_key(account))
    }

    /// Whether a user was connected while accounts could still connect without a binding.
    pub fn predates_bindings(&self, user: &UserId) -> Result<bool, Fault> {
        let since_ms = self.decoded("the start of bindings", &bindings_since_key())?;
        let seen_ms = self.decoded("when a user was seen", &presence::keys::last_seen(user))?;
        let registered = self.devices(user)?.into_iter().map(|(_, it)| it.registered_at_ms);
        let first_ms: Option<u64> = registered.chain(seen_ms).min();
        Ok(first_ms.is_some_and(|first_ms| first_ms <= since_ms.unwrap_or(u64::MAX)))
    }

    /// A user's record of invitations.
    pub fn invitations(&self, user: &UserId) -> Result<Option<Bytes>, Fault> {
        self.metadata_at(&invitations_key(user))
    }

    /// The records of invitations of the users above `after`, in the order of their IDs.
    pub fn invitations_after(
        &self,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Bytes)>, Fault> {
        self.records_by_user(&key_for(Kind::Invitations, "", ""), after, limit)
    }

    /// The bound users above `after`, in the order of their IDs, with their accounts.
    pub fn bindings_after(
        &self,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, u128)>, Fault> {
        self.decoded_by_user("a binding", key_for(Kind::Binding, "", ""), after, limit)
    }

    /// Whether a user has left a conversation, or was removed from it, and has not returned.
    pub fn has_left(&self, id: &ConversationId, user: &UserId) -> Result<bool, Fault> {
        Ok(self.stay(id, user)?.to.is_some())
    }
}

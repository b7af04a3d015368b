//! Storage keys for user deletion, name reuse, suspension and sign-outs.

use super::model::Trace;
use crate::catalogue::Kind;
use crate::model::{DeviceId, UserId};
use crate::store::keys::key_for;

/// Records that a user was deleted.
pub(crate) fn deletion(user: &UserId) -> Vec<u8> {
    key_for(Kind::Deletion, "", user.as_str())
}

/// The progress of a user's deletion.
pub(super) fn erasing(user: &UserId) -> Vec<u8> {
    key_for(Kind::DeletionStep, "", user.as_str())
}

/// The prefix of the `erasing` keys.
pub(super) fn all_erasing() -> Vec<u8> {
    key_for(Kind::DeletionStep, "", "")
}

/// Records that a user's name was reused.
pub(crate) fn reuse(user: &UserId) -> Vec<u8> {
    key_for(Kind::ReusedName, "", user.as_str())
}

/// An index entry for a record that refers to a user.
pub(super) fn trace(user: &UserId, trace: &Trace) -> Vec<u8> {
    let (kind, id) = match trace {
        Trace::Wrote(conversation) => (0, conversation.as_str()),
        Trace::Banned(conversation) => (1, conversation.as_str()),
        Trace::Remarked(by) => (2, by.as_str()),
    };
    [&traces_of(user), &[kind][..], id.as_bytes()].concat()
}

/// The prefix of the `trace` keys for a user.
pub(super) fn traces_of(user: &UserId) -> Vec<u8> {
    key_for(Kind::Trace, user.as_str(), "")
}

/// A user's suspension and sign-outs.
pub(super) fn access(user: &UserId) -> Vec<u8> {
    key_for(Kind::Access, "", user.as_str())
}

/// The revocations that apply to an administrator of this name.
pub(super) fn admin_access(user: &UserId) -> Vec<u8> {
    key_for(Kind::AdminAccess, "", user.as_str())
}

/// How often a user's tokens were revoked.
pub(super) fn revocations(user: &UserId) -> Vec<u8> {
    key_for(Kind::Revocations, "", user.as_str())
}

/// A user's own limits.
pub(super) fn limits(user: &UserId) -> Vec<u8> {
    key_for(Kind::UserLimits, "", user.as_str())
}

/// When a device was signed out.
pub(crate) fn signed_out(user: &UserId, device: &DeviceId) -> Vec<u8> {
    key_for(Kind::SignOut, user.as_str(), device.as_str())
}

/// The prefix of the `signed_out` keys for a user.
pub(crate) fn signed_out_of(user: &UserId) -> Vec<u8> {
    key_for(Kind::SignOut, user.as_str(), "")
}

//! Updates per-member metadata when a user joins or leaves. A *stay* is the range of messages during which the user was
//! a member.

use super::keys;
use super::model::{Role, Stay};
use super::query::MemberLookup as _;
use super::rights::Rights as _;
use crate::model::{ConversationId, UserId};
use crate::notifications::Preferences;
use crate::notifications::query::PreferenceLookup as _;
use crate::store::metadata;
use crate::store::tx::Tx;
use crate::{Fault, codec, governance, messages, notifications, version};

/// Records the message after which a user joined. Returns the user's role.
pub(super) fn enter(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    user: &UserId,
) -> Result<Role, Fault> {
    if tx.before(version::METADATA) {
        return Ok(Role::Member);
    }
    let after = tx.head(conversation)?.map_or(0, |head| head.tail);
    put_stay(tx, conversation, user, Stay { after, to: None })?;
    let cleared_to = tx.former_member_cleared_to(conversation, user)?;
    if cleared_to > 0 {
        let preferences = Preferences { cleared_to, ..Preferences::default() };
        metadata::put(
            tx,
            notifications::keys::preferences(conversation, user),
            Some(codec::encode(&preferences).into()),
        )?;
        metadata::put(tx, keys::cleared(conversation, user), None)?;
    }
    let is_muted = tx.muted_until_ms(conversation, user)? > tx.now_ms();
    Ok(if is_muted { Role::Muted } else { Role::Member })
}

/// Records a departing member's last message and cleared position, which outlive the membership.
pub(super) fn leave(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    user: &UserId,
) -> Result<(), Fault> {
    if tx.before(version::METADATA) {
        return Ok(());
    }
    let cleared_to = tx.preferences(conversation, user)?.cleared_to;
    if cleared_to > 0 && !tx.before(version::PERMISSIONS) {
        metadata::put(
            tx,
            keys::cleared(conversation, user),
            Some(codec::encode(&cleared_to).into()),
        )?;
    }
    let to = tx.head(conversation)?.map(|head| head.tail);
    let stay = tx.stay(conversation, user)?;
    put_stay(tx, conversation, user, Stay { to, ..stay })
}

pub(crate) fn put_stay(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    user: &UserId,
    stay: Stay,
) -> Result<(), Fault> {
    let value = (stay != Stay::default()).then(|| codec::encode(&stay).into());
    metadata::put(tx, keys::stay(conversation, user), value)
}

/// Removes a departing member's metadata.
pub(crate) fn forget_member(
    tx: &mut Tx<'_>,
    conversation: &ConversationId,
    user: &UserId,
) -> Result<(), Fault> {
    if tx.before(version::METADATA) {
        return Ok(());
    }
    metadata::put(tx, notifications::keys::preferences(conversation, user), None)?;
    if !tx.before(version::NOTIFICATIONS) {
        metadata::put(tx, notifications::keys::mentions_only(conversation, user), None)?;
    }
    if !tx.before(version::THREAD_REPLIES) {
        messages::own_unread::forget(tx, (user, conversation))?;
    }
    if !tx.before(version::GOVERNANCE) {
        governance::set_label(tx, conversation, user, "")?;
    }
    super::consent::forget(tx, conversation, user)?;
    crate::sites::forget_stay(tx, conversation, user)?;
    metadata::put(tx, messages::keys::mentions(user, conversation), None)
}

//! Whether a member has consented to a conversation: it began it, joined it or wrote in it, or a backend added it.
//!
//! Only such a conversation shows the member's presence to the others, so a stranger gains nothing by writing to somebody or
//! by adding them to a group.
//!
//! Only members have a record. In a group, it marks one whom another user has added, until the first message. Both users
//! of a pair's own direct conversation have one. Memberships from imports and from before version 22 have none: a group
//! then counts, and a pair's conversation counts if the member wrote one of its newest messages.
//!
//! A sender is [cached](Tx::known_sender) only if its next message would change no record, so most sends read none.

use super::authors::Search;
use super::keys;
use crate::model::{ConversationId, UserId};
use crate::store::metadata::Metadata;
use crate::store::tx::Tx;
use crate::store::{View, metadata};
use crate::{Fault, codec, version};

fn is_of_pair(id: &ConversationId) -> bool {
    id.is_direct() && !id.is_keyed_direct()
}

pub(crate) fn stored(
    store: &impl Metadata,
    id: &ConversationId,
    user: &UserId,
) -> Result<Option<bool>, Fault> {
    store.decoded("a member's consent", &keys::consent(id, user))
}

/// Records new members, who were brought in by `initiator`; `None` is a backend.
pub(crate) fn record_new<'a>(
    tx: &mut Tx<'_>,
    id: &ConversationId,
    initiator: Option<&UserId>,
    users: impl IntoIterator<Item = &'a UserId>,
) {
    if tx.before(version::SAFE_DEFAULTS) {
        return;
    }
    let initiator = initiator.filter(|_| !tx.ledger.by_backend);
    for user in users {
        let consents = initiator.is_none_or(|initiator| initiator == user);
        if !consents || is_of_pair(id) {
            let value = Some(codec::encode(&consents).into());
            tx.write(|to| to.set_metadata(keys::consent(id, user), None, value));
        }
    }
}

/// Whether [`give`] would change a member's record.
pub(crate) fn is_missing(tx: &Tx<'_>, id: &ConversationId, user: &UserId) -> Result<bool, Fault> {
    if tx.before(version::SAFE_DEFAULTS) {
        return Ok(false);
    }
    Ok(!stored(tx, id, user)?.unwrap_or(!is_of_pair(id)))
}

/// Records a member's consent.
pub(crate) fn give(tx: &mut Tx<'_>, id: &ConversationId, user: &UserId) -> Result<(), Fault> {
    if !is_missing(tx, id, user)? {
        return Ok(());
    }
    metadata::put_value(tx, keys::consent(id, user), is_of_pair(id).then_some(&true))
}

/// Removes a departing member's record.
pub(super) fn forget(tx: &mut Tx<'_>, id: &ConversationId, user: &UserId) -> Result<(), Fault> {
    if tx.before(version::SAFE_DEFAULTS) {
        return Ok(());
    }
    metadata::put(tx, keys::consent(id, user), None)
}

/// Empties the cache of senders when a version is activated. Nodes differ in what they have cached.
pub(crate) fn forget_cached_senders(tx: &mut Tx<'_>) {
    tx.write(|to| {
        for conversation in to.active.conversations.values_mut() {
            conversation.fan_out.iter_mut().for_each(|recipient| recipient.membership = None);
        }
    });
}

impl View<'_> {
    /// Whether a member has consented to a conversation.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_consented(&self, id: &ConversationId, member: &UserId) -> Result<bool, Fault> {
        match stored(self, id, member)? {
            Some(consents) => Ok(consents),
            None if is_of_pair(id) => {
                Ok(self.find_author(id, member, 1..=u64::MAX)? == Search::Found)
            }
            None => Ok(true),
        }
    }

    /// Whether `user` is in a conversation to which `other` has consented.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn shares_by_consent(&self, user: &UserId, other: &UserId) -> Result<bool, Fault> {
        Ok(self.find_shared(user, other, |id| self.has_consented(id, other))?.is_some())
    }
}

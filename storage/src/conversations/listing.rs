//! The open conversations that users can find, and read before they join.

use crate::Fault;
use crate::catalogue::Kind;
use crate::command::Effect;
use crate::governance::{GovernanceLookup as _, Switch};
use crate::members::query::MemberLookup as _;
use crate::members::rights::Rights as _;
use crate::model::{ConversationId, UserId};
use crate::store::keys::{all_of, key_for};
use crate::store::lookup::Lookup;
use crate::store::tx::Tx;
use crate::store::{View, metadata};
use crate::users::access::AccessLookup as _;

fn key(id: &ConversationId) -> Vec<u8> {
    key_for(Kind::Listed, "", id.as_str())
}

/// Brings the index up to date, after a conversation was created, described or deleted.
pub(crate) fn update(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    if id.is_direct() {
        return Ok(());
    }
    // A deletion removes the controls.
    let is_listed = tx.controls(id)?.is_on(Switch::Listed)
        && tx.conversation(id)?.is_some_and(|it| it.terms.is_open == Some(true));
    if is_listed || tx.metadata_at(&key(id))?.is_some() {
        metadata::put_value(tx, key(id), is_listed.then_some(&()))?;
        crate::sites::registry::record_listing(tx)?;
        tx.write(|to| to.emit(Effect::Listed { conversation: id.clone() }));
    }
    Ok(())
}

/// Whether a user may find a conversation in the list.
fn is_listed_for(store: &impl Lookup, user: &UserId, id: &ConversationId) -> Result<bool, Fault> {
    Ok(store.metadata_at(&key(id))?.is_some()
        && !store.access(user)?.is_guest()
        && !store.banned(id)?.contains(user))
}

/// Whether a user is a member, or would see all of a listed conversation after joining it.
pub(crate) fn may_read(
    store: &impl Lookup,
    user: &UserId,
    id: &ConversationId,
) -> Result<bool, Fault> {
    Ok(store.membership(user, id)?.is_some()
        || is_listed_for(store, user, id)?
            && store.conversation(id)?.is_some_and(|it| it.terms.hides_past != Some(true))
            && store.former_member_cleared_to(id, user)? == 0
            && !crate::sites::is_only_listed(store, id)?)
}

impl View<'_> {
    /// The listed conversations after this one, in the order of their IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn listed_after(
        &self,
        after: Option<&ConversationId>,
        limit: usize,
    ) -> Result<Vec<ConversationId>, Fault> {
        let after = after.map(key).unwrap_or_default();
        let entries = self.metadata_after(all_of(Kind::Listed), &after, limit)?;
        entries.into_iter().map(|entry| Ok(metadata::with_trailing_id(entry)?.0)).collect()
    }

    /// Whether a user may find a conversation in the list: it is listed, and the user is neither a guest nor banned.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn is_listed_for(&self, user: &UserId, id: &ConversationId) -> Result<bool, Fault> {
        is_listed_for(self, user, id)
    }

    /// Whether a user may read a conversation's messages and files, as a member or before joining.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn may_read(&self, user: &UserId, id: &ConversationId) -> Result<bool, Fault> {
        may_read(self, user, id)
    }
}

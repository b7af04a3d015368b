//! The hub's open conversations that a site lacks. Each is stored without members and messages, so that people find it as usual.

use std::collections::BTreeSet;

use super::mirror::{self, header};
use super::{Listed, keys};
use crate::Fault;
use crate::model::ConversationId;
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::{self, Metadata as _};
use crate::store::tx::{Refusal, Tx};

fn key(id: &ConversationId) -> Vec<u8> {
    [&keys::listed(), id.as_str().as_bytes()].concat()
}

/// Its number of members at the hub.
fn member_count(store: &impl Lookup, id: &ConversationId) -> Result<Option<u64>, Fault> {
    store.decoded("the members of a listed conversation", &key(id))
}

pub(crate) fn is_only_listed(store: &impl Lookup, id: &ConversationId) -> Result<bool, Fault> {
    Ok(member_count(store, id)?.is_some())
}

/// Call when the site gets the conversation itself.
pub(super) fn forget(tx: &mut Tx<'_>, id: &ConversationId) -> Result<(), Fault> {
    metadata::put(tx, key(id), None)
}

/// Replaces a range of the list. The feed keeps those current that the site holds.
pub(super) fn replace(
    tx: &mut Tx<'_>,
    after: Option<&ConversationId>,
    conversations: Vec<Listed>,
    is_last: bool,
) -> Result<(), Refusal> {
    let listed: BTreeSet<_> = conversations.iter().map(|(id, ..)| id.clone()).collect();
    for record in
        tx.metadata_after(keys::listed(), &after.map(key).unwrap_or_default(), usize::MAX)?
    {
        let (id, _) = metadata::with_trailing_id(record)?;
        if !listed.contains(&id) && (is_last || Some(&id) < listed.last()) {
            header::clear(tx, &id)?;
            forget(tx, &id)?;
        }
    }
    for (id, described, members) in conversations {
        if mirror::holding(tx, &id)?.is_none() && !id.is_direct() {
            mirror::create_empty(tx, &id, described.kind)?;
            header::store(tx, &id, described, None)?;
            metadata::put_value(tx, key(&id), Some(&members))?;
        }
    }
    Ok(())
}

impl View<'_> {
    /// The number of an open conversation's members, also at a site that only lists it.
    pub fn listed_member_count(&self, id: &ConversationId) -> Result<u64, Fault> {
        member_count(self, id)?.map_or_else(|| Ok(self.member_count(id)? as u64), Ok)
    }
}

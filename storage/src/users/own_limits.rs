//! A user's own limits, which replace those of the cluster's policies. The nodes interpret and enforce them.

use bytes::Bytes;

use super::access::count_change;
use super::delete::check_not_deleted;
use super::keys;
use crate::Fault;
use crate::command::Reply;
use crate::limits::MAX_METADATA_BYTES;
use crate::model::UserId;
use crate::store::apply::check_len;
use crate::store::lookup::Lookup as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};

pub(crate) fn set(tx: &mut Tx<'_>, user: &UserId, limits: Option<Bytes>) -> Result<Reply, Refusal> {
    check_len("bytes of a user's limits", limits.as_ref(), MAX_METADATA_BYTES)?;
    check_not_deleted(tx, [user])?;
    // Only a user who exists can be deleted, which removes the record.
    if limits.is_some() {
        tx.user_slot(user)?;
    }
    if tx.metadata_at(&keys::limits(user))? != limits {
        metadata::put(tx, keys::limits(user), limits)?;
        // A write that a lagging node has counted against the old limits is checked again.
        count_change(tx, user)?;
    }
    Ok(Reply::Done)
}

impl View<'_> {
    /// A user's own limits.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn user_limits(&self, user: &UserId) -> Result<Option<Bytes>, Fault> {
        self.metadata_at(&keys::limits(user))
    }
}

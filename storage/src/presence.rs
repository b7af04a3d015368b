//! When each user was last seen. The rest of presence is soft state, and is not stored.

use crate::Fault;
use crate::command::Reply;
use crate::members::MAX_MEMBERS_PER_COMMAND;
use crate::model::UserId;
use crate::store::apply::check_size;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{View, metadata};
use crate::users::query::DeletionLookup as _;

/// Records that these users are connected, or were a moment ago.
pub(crate) fn seen(tx: &mut Tx<'_>, users: &[UserId]) -> Result<Reply, Refusal> {
    check_size("users in one command", users.len(), MAX_MEMBERS_PER_COMMAND)?;
    let now_ms = tx.now_ms();
    for user in users {
        if tx.stored_user(user)?.is_some() && tx.deletion(user)?.is_none() {
            metadata::put_value(tx, keys::last_seen(user), Some(&now_ms))?;
        }
    }
    Ok(Reply::Done)
}

impl View<'_> {
    /// When a user was last recorded to be connected, or a device to be in use, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn last_seen_ms(&self, user: &UserId) -> Result<Option<u64>, Fault> {
        let recorded = self.decoded("when a user was seen", &keys::last_seen(user))?;
        let devices = Lookup::devices(self, user)?.into_iter();
        Ok(devices.map(|(_, device)| device.used_at_ms).chain(recorded).max())
    }
}

pub(crate) mod keys {

    use crate::catalogue::Kind;
    use crate::model::UserId;
    use crate::store::keys::key_for;

    /// When a user was last seen.
    pub(crate) fn last_seen(user: &UserId) -> Vec<u8> {
        key_for(Kind::LastSeen, "", user.as_str())
    }
}

//! Records when each push token was registered, so that a push service's older invalidation does not remove a newer
//! token.

use crate::catalogue::Kind;
use crate::command::{Rejection, Reply};
use crate::model::{DeviceId, UserId};
use crate::store::keys::key_for;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, metadata};
use crate::{Fault, version};

fn key(user: &UserId, device: &DeviceId) -> Vec<u8> {
    key_for(Kind::PushTokenTime, user.as_str(), device.as_str())
}

/// Updates the registration time when a push token's record is set or removed. Ignores other records.
pub(crate) fn stamp(
    tx: &mut Tx<'_>,
    metadata_key: &MetadataKey,
    is_set: bool,
) -> Result<(), Fault> {
    match metadata_key {
        MetadataKey::Device(user, device) if tx.ledger.state.since(version::TOKEN_TIMES) => {
            let now_ms = tx.now_ms();
            metadata::put_value(tx, key(user, device), is_set.then_some(&now_ms))
        }
        _ => Ok(()),
    }
}

pub(crate) fn expire(
    tx: &mut Tx<'_>,
    user: UserId,
    device: DeviceId,
    at_ms: u64,
) -> Result<Reply, Refusal> {
    if tx.decoded("a push token's time", &key(&user, &device))? > Some(at_ms) {
        return Err(Rejection::Changed.into());
    }
    metadata::set(tx, MetadataKey::Device(user, device), None)
}

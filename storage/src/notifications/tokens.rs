//! Records when each push token was registered, so that a push service's older invalidation does not remove a newer
//! token, and the access that it depends on.

use bytes::Bytes;

use crate::catalogue::Kind;
use crate::command::{Rejection, Reply};
use crate::limits::MAX_METADATA_BYTES;
use crate::model::{DeviceId, UserId};
use crate::store::apply::check_size;
use crate::store::keys::key_for;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata as _;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View, metadata};
use crate::{Fault, version};

fn key(user: &UserId, device: &DeviceId) -> Vec<u8> {
    key_for(Kind::PushTokenTime, user.as_str(), device.as_str())
}

fn access_key(user: &UserId, device: &DeviceId) -> Vec<u8> {
    key_for(Kind::PushAccess, user.as_str(), device.as_str())
}

/// Sets a push token with the record of its access.
pub(crate) fn register(
    tx: &mut Tx<'_>,
    (user, device): (&UserId, &DeviceId),
    token: Bytes,
    access: Bytes,
) -> Result<Reply, Refusal> {
    check_size("bytes of a push token's access", access.len(), MAX_METADATA_BYTES)?;
    let reply = metadata::set(tx, MetadataKey::Device(user.clone(), device.clone()), Some(token))?;
    metadata::put(tx, access_key(user, device), Some(access))?;
    Ok(reply)
}

/// Updates the registration time, and removes the access, when a push token's record is set or removed. Ignores other records.
pub(crate) fn stamp(
    tx: &mut Tx<'_>,
    metadata_key: &MetadataKey,
    is_set: bool,
) -> Result<(), Fault> {
    match metadata_key {
        MetadataKey::Device(user, device) if !tx.before(version::TOKEN_TIMES) => {
            metadata::put(tx, access_key(user, device), None)?;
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

impl View<'_> {
    /// The record of the access that a device's push token depends on. Tokens from before version 22 have none.
    pub fn push_access(&self, user: &UserId, device: &DeviceId) -> Result<Option<Bytes>, Fault> {
        self.metadata_at(&access_key(user, device))
    }

    /// When a device's push token was registered, in milliseconds since the Unix epoch.
    pub fn push_token_time(&self, user: &UserId, device: &DeviceId) -> Result<Option<u64>, Fault> {
        self.decoded("a push token's time", &key(user, device))
    }
}

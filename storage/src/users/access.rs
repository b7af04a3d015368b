//! Sign-outs and suspensions. The store records them, and the nodes compare tokens with them.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::UserKind;
use super::delete::check_not_deleted;
use super::keys;
use crate::command::{Effect, Reply};
use crate::devices::{DeviceRecord, MAX_DEVICES_PER_USER};
use crate::model::{DeviceId, UserId};
use crate::store::garbage::Garbage;
use crate::store::lookup::Lookup as _;
use crate::store::metadata::Metadata;
use crate::store::tx::{Refusal, Tx};
use crate::store::{MetadataKey, View, garbage, metadata};
use crate::{Fault, codec, devices, version, wechat};

/// A user's kind, suspension and sign-outs, since version 7. The last two outlast the user's deletion. Times are in
/// milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredAccess", into = "StoredAccess")]
pub struct Access {
    /// Since when the user is suspended.
    pub suspended_at_ms: Option<u64>,
    /// Tokens issued up to this time are revoked on all devices.
    pub signed_out_ms: Option<u64>,
    /// The latest sign-out of a single device since then.
    pub device_signed_out_ms: Option<u64>,
    /// `None` for an ordinary user.
    pub kind: Option<UserKind>,
}

#[derive(Serialize, Deserialize)]
struct StoredAccess(Option<u64>, Option<u64>, AccessTail);

/// The first two variants encode like `device_signed_out_ms`, which was the last field.
#[derive(Serialize, Deserialize)]
enum AccessTail {
    Unset,
    DeviceSignedOut(u64),
    /// Since version 22.
    WithKind(Option<u64>, UserKind),
}

impl From<Access> for StoredAccess {
    fn from(access: Access) -> Self {
        let tail = match (access.device_signed_out_ms, access.kind) {
            (at_ms, Some(kind)) => AccessTail::WithKind(at_ms, kind),
            (at_ms, None) => at_ms.map_or(AccessTail::Unset, AccessTail::DeviceSignedOut),
        };
        Self(access.suspended_at_ms, access.signed_out_ms, tail)
    }
}

impl From<StoredAccess> for Access {
    fn from(StoredAccess(suspended_at_ms, signed_out_ms, tail): StoredAccess) -> Self {
        let (device_signed_out_ms, kind) = match tail {
            AccessTail::Unset => (None, None),
            AccessTail::DeviceSignedOut(at_ms) => (Some(at_ms), None),
            AccessTail::WithKind(at_ms, kind) => (at_ms, Some(kind)),
        };
        Self { suspended_at_ms, signed_out_ms, device_signed_out_ms, kind }
    }
}

impl Access {
    pub fn is_guest(&self) -> bool {
        matches!(self.kind, Some(UserKind::Guest { .. }))
    }

    /// When a guest's access ends, in milliseconds since the Unix epoch.
    pub fn ends_ms(&self) -> Option<u64> {
        if let Some(UserKind::Guest { until_ms }) = self.kind { until_ms } else { None }
    }

    /// Whether the user is suspended, or a guest whose time is up at `now_ms`.
    pub fn is_locked_out(&self, now_ms: u64) -> bool {
        self.suspended_at_ms.is_some() || self.ends_ms().is_some_and(|ms| ms <= now_ms)
    }

    /// Whether a sign-out of all devices has ended this one, and it has not connected or signed in since.
    pub fn has_signed_out(&self, device: &DeviceRecord) -> bool {
        Some(device.used_at_ms) <= self.signed_out_ms
    }
}

/// Users who share one of [`AccessCounters`] check their tokens again together, which reads a few records.
const COUNTERS: u64 = 8_192;

/// Counts the changes of users' access that this node has applied.
#[derive(Debug, Default)]
pub(crate) struct AccessCounters {
    total: u64,
    /// The total at the last snapshot.
    floor: u64,
    /// By the hash of a name, the total after its last change.
    latest: HashMap<u64, u64, ahash::RandomState>,
}

impl AccessCounters {
    pub(crate) fn count(&mut self, user: &UserId) {
        self.total += 1;
        self.latest.insert(Self::index(user), self.total);
    }

    pub(crate) fn of(&self, user: Option<&UserId>) -> u64 {
        match user {
            Some(_) if self.latest.is_empty() => self.floor,
            Some(user) => self.latest.get(&Self::index(user)).copied().unwrap_or(self.floor),
            None => self.total,
        }
    }

    /// Any user's access may have changed.
    pub(crate) fn after_snapshot(&self) -> Self {
        Self { total: self.total + 1, floor: self.total + 1, ..Self::default() }
    }

    fn index(user: &UserId) -> u64 {
        xxh3_64(user.as_str().as_bytes()) % COUNTERS
    }
}

/// Reads a user's access, for handlers and queries.
pub(crate) trait AccessLookup: Metadata {
    fn access(&self, user: &UserId) -> Result<Access, Fault> {
        self.decoded_or_default("a user's access", &keys::access(user))
    }

    fn revocations(&self, user: &UserId) -> Result<u64, Fault> {
        match self.in_hot(|hot| hot.active.users.get(user)?.revocations) {
            Some(count) => Ok(count),
            None => {
                self.decoded_or_default("a user's number of revocations", &keys::revocations(user))
            }
        }
    }
}

impl<L: Metadata + ?Sized> AccessLookup for L {}

pub(crate) fn sign_out(
    tx: &mut Tx<'_>,
    user: &UserId,
    device: Option<&DeviceId>,
    at_ms: u64,
) -> Result<Reply, Refusal> {
    check_not_deleted(tx, [user])?;
    match device {
        Some(device) => sign_out_device(tx, user, device, at_ms)?,
        None => {
            revoke_everywhere(tx, user, Some(at_ms))?;
            for (device, _) in tx.devices(user)? {
                // A linked device has no token that could end.
                if !tx.before(version::SAFE_DEFAULTS) && wechat::is_linked(tx, user, &device)? {
                    devices::remove(tx, user, &device)?;
                } else {
                    metadata::forget(tx, &MetadataKey::Device(user.clone(), device))?;
                }
            }
            tx.write(|to| to.emit(Effect::SignedOut { user: user.clone() }));
        }
    }
    count_change(tx, user)?;
    Ok(Reply::Done)
}

fn sign_out_device(
    tx: &mut Tx<'_>,
    user: &UserId,
    device: &DeviceId,
    at_ms: u64,
) -> Result<(), Refusal> {
    let (key, current) = (keys::signed_out(user, device), tx.access(user)?);
    let before: Option<u64> = tx.decoded_or_default("a device's sign-out", &key)?;
    metadata::put(tx, key, Some(codec::encode(&before.max(Some(at_ms))).into()))?;
    let device_signed_out_ms = current.device_signed_out_ms.max(Some(at_ms));
    put(tx, user, Access { device_signed_out_ms, ..current })?;
    if tx.device(user, device)?.is_some() {
        devices::remove(tx, user, device)?;
    } else {
        // A connection may be about to register it.
        let removed = Effect::DeviceRemoved { user: user.clone(), device: device.clone() };
        tx.write(|to| to.emit(removed));
    }
    Ok(())
}

/// Replaces per-device sign-outs with one for all devices, at the latest of their times and `at_ms`.
pub(super) fn revoke_everywhere(
    tx: &mut Tx<'_>,
    user: &UserId,
    at_ms: Option<u64>,
) -> Result<(), Fault> {
    let current = tx.access(user)?;
    let signed_out_ms = current.signed_out_ms.max(current.device_signed_out_ms).max(at_ms);
    put(tx, user, Access { signed_out_ms, device_signed_out_ms: None, ..current })?;
    let covered = Garbage::SignOuts(user.clone());
    match tx.metadata_after(keys::signed_out_of(user), &[], MAX_DEVICES_PER_USER)?.len() {
        ..MAX_DEVICES_PER_USER => garbage::remove_at_once(tx, &covered),
        _ => garbage::discard(tx, covered),
    }
}

pub(crate) fn suspend(tx: &mut Tx<'_>, user: &UserId, on: bool) -> Result<Reply, Refusal> {
    let current = tx.access(user)?;
    if current.suspended_at_ms.is_some() == on {
        return Ok(Reply::Done);
    }
    if on {
        check_not_deleted(tx, [user])?;
        tx.write(|to| to.emit(Effect::SignedOut { user: user.clone() }));
    }
    let suspended_at_ms = on.then(|| tx.now_ms());
    put(tx, user, Access { suspended_at_ms, ..current })?;
    if on {
        count_change(tx, user)?;
    }
    Ok(Reply::Done)
}

/// Makes the user's writes in flight stale; under older versions, everybody's. Call it after the records have changed, since
/// nodes read the count first.
pub(crate) fn count_change(tx: &mut Tx<'_>, user: &UserId) -> Result<(), Fault> {
    if tx.before(version::OWN_REVOCATIONS) {
        tx.ledger.state.settings_version += 1;
    } else {
        let count = tx.revocations(user)? + 1;
        cache_revocations(tx, user, None);
        metadata::put_value(tx, keys::revocations(user), Some(&count))?;
    }
    tx.publish_access_change(user);
    Ok(())
}

/// Sets the copy of a loaded user's number of revocations, which each of its writes checks.
pub(crate) fn cache_revocations(tx: &mut Tx<'_>, user: &UserId, count: Option<u64>) {
    let entry = tx.hot.active.users.get_full(user);
    if let Some((slot, ..)) = entry.filter(|(.., entry)| entry.revocations != count) {
        tx.write(|to| to.active.users[slot].revocations = count);
    }
}

pub(super) fn put(tx: &mut Tx<'_>, user: &UserId, access: Access) -> Result<(), Fault> {
    let value = (access != Access::default()).then_some(&access);
    metadata::put_value(tx, keys::access(user), value)
}

impl View<'_> {
    /// A user's suspension and sign-outs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn access(&self, user: &UserId) -> Result<Access, Fault> {
        AccessLookup::access(self, user)
    }

    /// How often a user's tokens were revoked since version 21, for a [`Ground::Unchanged`](crate::command::Ground::Unchanged).
    /// Read it before the records that it counts.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn revocations(&self, user: &UserId) -> Result<u64, Fault> {
        AccessLookup::revocations(self, user)
    }

    /// Up to when the tokens of this device alone were revoked, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn signed_out_ms(&self, user: &UserId, device: &DeviceId) -> Result<Option<u64>, Fault> {
        self.decoded_or_default("a device's sign-out", &keys::signed_out(user, device))
    }
}

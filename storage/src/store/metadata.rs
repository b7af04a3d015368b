//! Metadata records: a key-value table for small per-feature data about users, conversations and messages.

use std::str::FromStr;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::apply::check_size;
use super::dedup::push_fingerprints;
use super::keys;
use super::lookup::Lookup;
use super::query::View;
use super::tx::{Refusal, Tx};
use crate::catalogue::Kind;
use crate::command::{Effect, Rejection, Reply};
use crate::files::holders;
use crate::limits::{MAX_METADATA_BYTES, MAX_PAGE, MAX_VALUE_BYTES};
use crate::model::{DeviceId, SettingId, UserId, WebhookId};
use crate::profiles::before_change;
use crate::settings::MAX_SETTINGS;
use crate::store::apply::check_len;
use crate::users::delete::check_not_deleted;
use crate::webhooks::MAX_INCOMING_WEBHOOKS;
use crate::{Fault, codec, files, notifications, settings, version};

/// The subject of a metadata record. The subject must exist, and its records are deleted with it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MetadataKey {
    /// The cluster: a setting of all its nodes.
    Setting(SettingId),
    /// A device's push token.
    Device(UserId, DeviceId),
    /// A user's profile.
    User(UserId),
    /// The default queue [limits](crate::retention::RetentionLimits).
    Queues,
    /// One user's own queue limits.
    Queue(UserId),
    /// The [eviction setting](crate::retention::Oldest). Since version 5.
    Oldest,
    /// A webhook: settings that its record has no field for. Since version 7, like those below.
    Webhook(WebhookId),
    /// A webhook: the events and replies that it dropped.
    WebhookDrops(WebhookId),
    /// A device: the badge and the notifications that this webhook was told to show there.
    Badge(UserId, DeviceId, WebhookId),
    /// A webhook: how far its notifications for large conversations have come. Since version 8.
    WebhookBacklog(WebhookId),
    /// The daily hours in which a user is not notified. Since version 22, like the next.
    QuietHours(UserId),
    /// A secret URL that posts to a conversation.
    IncomingWebhook(WebhookId),
}

impl MetadataKey {
    /// The cluster's policies.
    pub fn policies() -> Self {
        Self::Setting(SettingId::new("policies").expect("a short name"))
    }

    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Setting(..)
            | Self::Device(..)
            | Self::User(..)
            | Self::Queues
            | Self::Queue(..) => version::METADATA,
            Self::Oldest => version::RETENTION,
            Self::Badge(..) => version::NOTIFICATIONS,
            Self::Webhook(_) | Self::WebhookDrops(_) => version::BOT_REPLIES,
            Self::WebhookBacklog(_) => version::STREAMS,
            Self::QuietHours(_) => version::CHANNELS,
            Self::IncomingWebhook(_) => version::USER_KINDS,
        }
    }
}

/// Reads and decodes metadata records, for handlers and queries.
pub(crate) trait Metadata: Lookup {
    /// Decodes a record, or returns the default if there is none.
    fn decoded_or_default<T: DeserializeOwned + Default>(
        &self,
        what: &str,
        key: &[u8],
    ) -> Result<T, Fault> {
        Ok(self.decoded(what, key)?.unwrap_or_default())
    }

    /// Decodes a record, if there is one.
    fn decoded<T: DeserializeOwned>(&self, what: &str, key: &[u8]) -> Result<Option<T>, Fault> {
        self.metadata_at(key)?.map(|bytes| read(what, &bytes)).transpose()
    }

    /// A page of the store's own records whose keys are a prefix followed by a user above `after`.
    fn decoded_by_user<T: DeserializeOwned>(
        &self,
        what: &str,
        prefix: Vec<u8>,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, T)>, Fault> {
        let records = self.records_by_user(&prefix, after, limit)?.into_iter();
        records.map(|(user, bytes)| Ok((user, read(what, &bytes)?))).collect()
    }

    /// Like [`Self::decoded_by_user`], for records that the nodes interpret.
    fn records_by_user(
        &self,
        prefix: &[u8],
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<Vec<(UserId, Bytes)>, Fault> {
        let after = after.map(|after| [prefix, after.as_str().as_bytes()].concat());
        let records = self.metadata_after(prefix.to_vec(), &after.unwrap_or_default(), limit)?;
        records
            .into_iter()
            .map(|(key, bytes)| Ok((keys::id(&key[prefix.len()..])?, bytes)))
            .collect()
    }
}

impl<L: Lookup + ?Sized> Metadata for L {}

/// Sets or removes the record of an existing subject. A profile set this way has no file as its picture.
pub(crate) fn set(
    tx: &mut Tx<'_>,
    metadata_key: MetadataKey,
    value: Option<Bytes>,
) -> Result<Reply, Refusal> {
    let picture = if let MetadataKey::User(user) = &metadata_key {
        Some(files::keys::profile_picture(user))
    } else {
        None
    };
    let reply = set_value(tx, metadata_key, value)?;
    picture.map_or(Ok(()), |key| holders::set_picture(tx, key, None))?;
    Ok(reply)
}

/// Like [`set`], but leaves a profile's picture file alone.
pub(crate) fn set_value(
    tx: &mut Tx<'_>,
    about: MetadataKey,
    value: Option<Bytes>,
) -> Result<Reply, Refusal> {
    check_len("bytes of a note", value.as_ref(), MAX_METADATA_BYTES)?;
    tx.ledger.state.require(about.version())?;
    match &about {
        MetadataKey::Setting(_) => {
            let existing = tx.metadata_at(&keys::metadata(&about))?;
            if existing.is_none() && value.is_some() {
                let all = tx.metadata_after(settings::keys::all_settings(), &[], MAX_SETTINGS)?;
                check_size("settings", all.len() + 1, MAX_SETTINGS)?;
            }
            if existing != value && !tx.before(version::CONDITIONS) {
                tx.ledger.state.settings_version += 1;
            }
        }
        MetadataKey::Device(user, device) => {
            tx.device(user, device)?.ok_or(Rejection::NotFound("device".to_owned()))?;
            // The ownership record outlasts the token, which must not fall back to a device that registered it earlier.
            if let Some(bytes) = value.as_ref().filter(|_| !tx.before(version::NOTIFICATIONS)) {
                let (token, owner) = push_fingerprints(bytes, user, device);
                put_value(tx, notifications::keys::push_owner(&token), Some(&Some(owner)))?;
            }
        }
        MetadataKey::Badge(user, device, _) => {
            tx.device(user, device)?.ok_or(Rejection::NotFound("device".to_owned()))?;
        }
        MetadataKey::Webhook(id)
        | MetadataKey::WebhookDrops(id)
        | MetadataKey::WebhookBacklog(id) => {
            let existing = tx.ledger.state.feed.settings_of(id);
            existing.ok_or(Rejection::NotFound("webhook".to_owned()))?;
        }
        MetadataKey::IncomingWebhook(_) if value.is_some() => {
            let prefix = keys::all_of(Kind::IncomingWebhook);
            let all = tx.metadata_after(prefix, &[], MAX_INCOMING_WEBHOOKS)?;
            let key = keys::metadata(&about);
            let others = all.iter().filter(|(other, _)| *other != key).count();
            check_size("incoming webhooks", others + 1, MAX_INCOMING_WEBHOOKS)?;
        }
        MetadataKey::Queues | MetadataKey::Oldest | MetadataKey::IncomingWebhook(_) => {}
        // Referring to a user creates it.
        MetadataKey::User(user) | MetadataKey::Queue(user) | MetadataKey::QuietHours(user) => {
            check_not_deleted(tx, [user])?;
            let _slot = tx.user_slot(user)?;
        }
    }
    if let MetadataKey::User(user) = &about {
        before_change(tx, user, value.as_ref())?;
    }
    notifications::tokens::stamp(tx, &about, value.is_some())?;
    put(tx, keys::metadata(&about), value)?;
    tx.write(|to| to.emit(Effect::Noted { about }));
    Ok(Reply::Done)
}

/// Removes the record of a subject that is being deleted.
pub(crate) fn forget(tx: &mut Tx<'_>, key: &MetadataKey) -> Result<(), Fault> {
    notifications::tokens::stamp(tx, key, false)?;
    put(tx, keys::metadata(key), None)
}

/// Removes all records with `prefix`. They must be few; otherwise use [`garbage`](crate::store::garbage).
pub(crate) fn forget_all(tx: &mut Tx<'_>, prefix: Vec<u8>) -> Result<(), Fault> {
    let entries = tx.metadata_after(prefix, &[], usize::MAX)?;
    entries.into_iter().try_for_each(|(key, _)| put(tx, key, None))
}

pub(crate) fn put(tx: &mut Tx<'_>, key: Vec<u8>, new: Option<Bytes>) -> Result<(), Fault> {
    let old = tx.metadata_at(&key)?;
    if old != new {
        tx.write(|to| to.set_metadata(key, old.as_ref(), new));
    }
    Ok(())
}

/// Encodes a value and stores it with [`put`].
pub(crate) fn put_value(
    tx: &mut Tx<'_>,
    key: Vec<u8>,
    value: Option<&impl Serialize>,
) -> Result<(), Fault> {
    put(tx, key, value.map(|value| codec::encode(value).into()))
}

/// Decodes a value written by [`put_value`].
pub(crate) fn read<T: DeserializeOwned>(what: &str, bytes: &Bytes) -> Result<T, Fault> {
    codec::decode(what, bytes, MAX_VALUE_BYTES)
}

/// A record with the id that ends its key.
pub(crate) fn with_trailing_id<T: FromStr>(
    (key, bytes): (Vec<u8>, Bytes),
) -> Result<(T, Bytes), Fault> {
    let mut parts = keys::Parts::of_metadata(&key)?;
    parts.bytes()?;
    Ok((parts.last_id()?, bytes))
}

impl View<'_> {
    /// Whether the active version has metadata records. If not, lookups are skipped.
    pub(crate) fn has_metadata(&self) -> bool {
        self.in_hot(|hot| hot.state.since(version::METADATA))
    }

    /// A page of the store's own records keyed by `prefix` and a user after `after`, and whether there are more.
    pub(crate) fn decoded_page<T: DeserializeOwned>(
        &self,
        what: &str,
        prefix: Vec<u8>,
        after: Option<&UserId>,
        limit: usize,
    ) -> Result<(Vec<(UserId, T)>, bool), Fault> {
        let limit = limit.min(MAX_PAGE);
        let mut entries = self.decoded_by_user(what, prefix, after, limit + 1)?;
        let more = entries.len() > limit;
        entries.truncate(limit);
        Ok((entries, more))
    }

    /// The incoming webhooks after this one, in the order of their IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn incoming_webhooks(
        &self,
        after: Option<&WebhookId>,
        limit: usize,
    ) -> Result<Vec<(WebhookId, Bytes)>, Fault> {
        let after = after.map(|id| keys::metadata(&MetadataKey::IncomingWebhook(id.clone())));
        let prefix = keys::all_of(Kind::IncomingWebhook);
        let entries = self.metadata_after(prefix, &after.unwrap_or_default(), limit)?;
        entries.into_iter().map(with_trailing_id).collect()
    }

    /// The metadata record with this key.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn metadata(&self, key: &MetadataKey) -> Result<Option<Bytes>, Fault> {
        self.metadata_at(&keys::metadata(key))
    }
}

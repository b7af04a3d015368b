//! Reference model: metadata records, such as settings, profiles and push tokens. Each is deleted with its subject.

use std::collections::BTreeMap;

use bytes::Bytes;
use roost_storage::command::{Outcome, Rejection, Reply};
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::model::{DeviceId, UserId};
use roost_storage::settings::MAX_SETTINGS;
use roost_storage::store::MetadataKey;
use roost_storage::users::UserChange;
use roost_storage::version;

use super::feed::Event;
use super::{Model, too_large, unsupported_version};

#[derive(Debug, Default)]
pub(super) struct Metadata {
    /// Whether the active version has metadata records.
    pub(super) are_supported: bool,
    all: BTreeMap<MetadataKey, Bytes>,
    /// When each was last set, since version 13.
    times: BTreeMap<MetadataKey, u64>,
    /// The number of setting changes, in versions that count them.
    pub(super) settings_version: Option<u64>,
    counts_revocations: bool,
}

impl Metadata {
    pub(super) fn raise_version(&mut self, version: u32) {
        self.are_supported |= version >= version::METADATA;
        if version >= version::OWN_REVOCATIONS
            && !std::mem::replace(&mut self.counts_revocations, true)
        {
            self.settings_version.iter_mut().for_each(|version| *version += 1);
        }
        self.settings_version =
            self.settings_version.or((version >= version::CONDITIONS).then_some(0));
    }

    /// Rejects the command if the active version has no metadata records.
    pub(super) fn require_supported(&self) -> Result<(), Rejection> {
        if self.are_supported { Ok(()) } else { Err(unsupported_version()) }
    }
}

impl Model {
    pub(super) fn set_metadata(&mut self, key: MetadataKey, value: Option<Bytes>) -> Outcome {
        self.metadata.require_supported()?;
        if value.as_ref().is_some_and(|value| value.len() > MAX_METADATA_BYTES) {
            return Err(too_large());
        }
        let is_setting = |key: &&MetadataKey| matches!(key, MetadataKey::Setting(_));
        let is_new = is_setting(&&key) && value.is_some() && !self.metadata.all.contains_key(&key);
        if is_new && self.metadata.all.keys().filter(is_setting).count() == MAX_SETTINGS {
            return Err(too_large());
        }
        if key == MetadataKey::Oldest && !self.supports_purging {
            return Err(unsupported_version());
        }
        if matches!(key, MetadataKey::QuietHours(_) | MetadataKey::IncomingWebhook(_))
            && !self.safeguards.are_active
        {
            return Err(unsupported_version());
        }
        if matches!(key, MetadataKey::WebhookBacklog(_)) {
            self.large_deletions.ok_if_supported()?;
        }
        let is_of_webhook = matches!(
            key,
            MetadataKey::Webhook(_) | MetadataKey::WebhookDrops(_) | MetadataKey::WebhookBacklog(_)
        );
        if is_of_webhook || matches!(key, MetadataKey::Badge(..)) {
            self.access_state.require_supported()?;
        }
        if !self.subject_exists(&key) {
            let what = if is_of_webhook { "webhook" } else { "device" };
            return Err(Rejection::NotFound(what.to_owned()));
        }
        if let (MetadataKey::Device(user, device), Some(token)) = (&key, &value)
            && self.access_state.is_supported
        {
            self.access_state.push_owners.insert(token.clone(), (user.clone(), device.clone()));
        }
        if let MetadataKey::User(user) | MetadataKey::Queue(user) | MetadataKey::QuietHours(user) =
            &key
        {
            self.check_exist([user])?;
            self.users.entry(user.clone()).or_default();
        }
        if matches!(key, MetadataKey::Setting(_)) && self.metadata.all.get(&key) != value.as_ref() {
            self.metadata.settings_version =
                self.metadata.settings_version.map(|version| version + 1);
        }
        if let MetadataKey::User(user) = &key {
            self.uploads.profiles.remove(user);
            self.report_profile(user, value.as_ref());
        }
        self.sign_ins.push_access.remove(&key);
        if self.links.supports_media {
            self.metadata.times.insert(key.clone(), self.now_ms);
        }
        match value {
            Some(value) => drop(self.metadata.all.insert(key, value)),
            None => drop(self.metadata.all.remove(&key)),
        }
        Ok(Reply::Done)
    }

    pub(super) fn expire_token(&mut self, user: UserId, device: DeviceId, at_ms: u64) -> Outcome {
        if !self.links.supports_media {
            return Err(unsupported_version());
        }
        let key = MetadataKey::Device(user, device);
        if self.metadata.all.contains_key(&key) && self.metadata.times.get(&key) > Some(&at_ms) {
            return Err(Rejection::Changed);
        }
        self.set_metadata(key, None)
    }

    /// Emits a feed event if a user's profile is about to change.
    pub(super) fn report_profile(&mut self, user: &UserId, new: Option<&Bytes>) {
        if self.threads.is_supported
            && self.metadata.all.get(&MetadataKey::User(user.clone())) != new
        {
            self.corrections.profiles.remove(user);
            self.emit_event(Event::User(user.clone(), UserChange::Profile));
        }
    }

    fn subject_exists(&self, key: &MetadataKey) -> bool {
        match key {
            MetadataKey::Setting(_)
            | MetadataKey::User(_)
            | MetadataKey::Queues
            | MetadataKey::Queue(_)
            | MetadataKey::QuietHours(_)
            | MetadataKey::IncomingWebhook(_)
            | MetadataKey::Oldest => true,
            MetadataKey::Webhook(id)
            | MetadataKey::WebhookDrops(id)
            | MetadataKey::WebhookBacklog(id) => self.feed.webhooks.contains_key(id),
            MetadataKey::Device(user, device) | MetadataKey::Badge(user, device, _) => {
                self.users.get(user).is_some_and(|user| user.devices.contains_key(device))
            }
        }
    }

    /// Removes records whose subject no longer exists.
    pub(super) fn prune_metadata(&mut self) {
        let mut records = std::mem::take(&mut self.metadata.all);
        records.retain(|key, _| self.subject_exists(key));
        self.metadata.all = records;
    }

    pub(super) fn remove_metadata(&mut self, all: &[MetadataKey]) {
        self.metadata.all.retain(|key, _| !all.contains(key));
    }

    pub(crate) fn metadata(&self) -> &BTreeMap<MetadataKey, Bytes> {
        &self.metadata.all
    }
}

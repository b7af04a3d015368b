//! Generates metadata keys and values.

use bytes::Bytes;
use roost_storage::limits::MAX_METADATA_BYTES;
use roost_storage::retention::{Oldest, RetentionLimits};
use roost_storage::store::MetadataKey;

use crate::Generator;

impl Generator {
    pub(crate) fn metadata_key(&mut self) -> MetadataKey {
        if self.known.state_version >= 7 && self.rng.chance(25) || self.invalid_chance(2) {
            let ((user, device), id) = (self.device(), self.webhook());
            return match self.rng.below(5) {
                0 => MetadataKey::Webhook(id),
                2 => MetadataKey::WebhookBacklog(id),
                1 => MetadataKey::WebhookDrops(id),
                _ => MetadataKey::Badge(user, device, id),
            };
        }
        if self.channel_chance(8) {
            let (user, id) = (self.user(), self.any_webhook());
            return self
                .rng
                .pick(&[MetadataKey::QuietHours(user), MetadataKey::IncomingWebhook(id)]);
        }
        match self.rng.below(if self.options.shared { 7 } else { 4 }) {
            0 | 1 => {
                let (user, device) = self.device();
                MetadataKey::Device(user, device)
            }
            2 => MetadataKey::User(self.user()),
            3 => MetadataKey::Queue(self.user()),
            4 => MetadataKey::Queues,
            5 => MetadataKey::Oldest,
            _ => {
                let n = self.rng.below(3);
                MetadataKey::Setting(self.name("s", n))
            }
        }
    }

    /// A metadata value, usually well-formed.
    pub(crate) fn metadata_value(&mut self, key: &MetadataKey, now_ms: u64) -> Option<Bytes> {
        if self.rng.chance(25) {
            return None;
        }
        Some(match key {
            MetadataKey::Queue(_) | MetadataKey::Queues if !self.invalid_chance(15) => {
                let items = self.maybe(60, |this| this.number(40));
                RetentionLimits { items, ms: self.maybe(50, |this| this.number(20_000)) }
                    .to_metadata()
            }
            MetadataKey::Oldest if !self.invalid_chance(15) => {
                let before_ms = self.maybe(40, |this| now_ms.saturating_sub(this.number(5_000)));
                Oldest { is_enabled: self.rng.chance(70), before_ms: before_ms.unwrap_or(0) }
                    .to_metadata()
            }
            MetadataKey::User(_) => self.profile(),
            // Several devices register the same push token.
            MetadataKey::Device(..) if self.rng.chance(40) => Bytes::from_static(b"token"),
            MetadataKey::Setting(_)
            | MetadataKey::Webhook(_)
            | MetadataKey::WebhookDrops(_)
            | MetadataKey::WebhookBacklog(_)
            | MetadataKey::Badge(..)
            | MetadataKey::QuietHours(_)
            | MetadataKey::IncomingWebhook(_)
            | MetadataKey::Device(..)
            | MetadataKey::Queues
            | MetadataKey::Queue(_)
            | MetadataKey::Oldest => self.text(MAX_METADATA_BYTES).into(),
        })
    }
}

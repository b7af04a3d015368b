//! Records the generator's value coverage for conversation descriptions, permissions (`Terms`), retention, webhook
//! settings and metadata keys (`MetadataKey`).

use std::collections::BTreeMap;

use compact_str::CompactString;
use roost_storage::conversations::{
    ConversationUpdate, MAX_NAME_BYTES, MAX_PICTURE_BYTES, Terms, Who,
};
use roost_storage::messages::MAX_DATA_BYTES;
use roost_storage::retention::Retention;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::{
    MAX_URL_BYTES, MAX_WEBHOOK_KINDS, MAX_WEBHOOK_SECRETS, WebhookSettings,
};

use super::Seen;

impl Seen {
    pub(super) fn retention(&mut self, retention: Retention) {
        variant!(self, "retention", retention,
            Retention::Forever,
            Retention::Ttl { ttl_ms } => self.lifetime("retention.ttl", ttl_ms),
            Retention::UntilDelivered { ttl_ms } => self.lifetime("retention.delivered", ttl_ms),
        );
    }

    pub(super) fn data(&mut self, data: &BTreeMap<CompactString, CompactString>) {
        let bytes = data.iter().map(|(name, text)| name.len() + text.len()).sum();
        self.size("data", bytes, MAX_DATA_BYTES);
    }

    pub(super) fn description(
        &mut self,
        ConversationUpdate { name, picture, data, terms }: &ConversationUpdate,
    ) {
        self.text("name", name.as_ref(), MAX_NAME_BYTES);
        self.text("picture", picture.as_ref(), MAX_PICTURE_BYTES);
        variant!(self, "has data", data, None, Some(data) => self.data(data));
        self.terms(*terms);
    }

    pub(super) fn terms(&mut self, Terms { write, add, change, hides_past, is_open }: Terms) {
        for (name, who) in [("write", write), ("add", add), ("change", change)] {
            variant!(self, name, who, None, Some(Who::Members), Some(Who::Admins));
        }
        self.maybe_flag("hides_past", hides_past);
        self.maybe_flag("is_open", is_open);
    }

    pub(super) fn webhook(
        &mut self,
        WebhookSettings { user, url, secrets, kinds, paused }: &WebhookSettings,
    ) {
        variant!(self, "has a user", user, None, Some(user) => self.user("user", user));
        self.size("url", url.len(), MAX_URL_BYTES);
        self.size("secrets", secrets.len(), MAX_WEBHOOK_SECRETS);
        self.size("kinds", kinds.len(), MAX_WEBHOOK_KINDS);
        self.text("secret", secrets.first(), 256);
        self.text("kind", kinds.first(), 256);
        self.text("paused", paused.as_ref(), 256);
    }

    pub(super) fn metadata_key(&mut self, key: &MetadataKey) {
        variant!(self, "about", key,
            MetadataKey::Setting(id) => self.id("setting", id.as_str()),
            MetadataKey::Device(user, device) => {
                self.user("device.user", user);
                self.id("device", device.as_str());
            },
            MetadataKey::User(user) => self.user("user", user),
            MetadataKey::Queues,
            MetadataKey::Queue(user) => self.user("queue", user),
            MetadataKey::Oldest,
            MetadataKey::Webhook(_),
            MetadataKey::WebhookDrops(_),
            MetadataKey::WebhookBacklog(_),
            MetadataKey::Badge(..),
            MetadataKey::QuietHours(_),
            MetadataKey::IncomingWebhook(_),
        );
    }
}

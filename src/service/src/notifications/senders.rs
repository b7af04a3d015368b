//! Tells the webhooks that stand for built-in push senders (`roost-push`) from real ones.

use std::collections::BTreeMap;

use roost_storage::model::WebhookId;
use roost_storage::webhooks::{Webhook, WebhookSettings};

use crate::Service;

/// The URL of a sender's webhook. Those of real webhooks begin with `http`.
pub const URL: &str = "push:";

/// Whether a webhook is a sender's.
pub fn is_sender(settings: &WebhookSettings) -> bool {
    settings.url == URL
}

/// The ID of a sender's webhook.
pub fn id_of(name: &str) -> Option<WebhookId> {
    WebhookId::new(format!("{URL}{name}")).ok()
}

/// The senders by name.
pub fn all(service: &Service) -> BTreeMap<String, (WebhookId, Webhook)> {
    let hooks = service.cluster.store().feed().webhooks.into_iter();
    let senders = hooks.filter(|(_, hook)| is_sender(&hook.settings));
    senders
        .filter_map(|(id, hook)| Some((id.as_str().strip_prefix(URL)?.to_owned(), (id, hook))))
        .collect()
}

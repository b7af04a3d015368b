//! Calls a webhook's receiver, and records accepted and dropped events for the operator.

use roost_api::webhooks::WebhookDrops;
use roost_config::quote::remote_error;
use roost_protocol::ErrorBody;
use roost_storage::model::WebhookId;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::WebhookSettings;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::call::{Call, Caller, Failure};
use crate::outbound::WEBHOOK;
use crate::{Service, settings};

/// The webhook settings that are stored in a metadata record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Options {
    /// The maximum length of a [chain](crate::bots::chain) of bot replies; 0 is unlimited.
    pub max_bot_chain: u32,
    /// How often the webhook was set again, which ends the wait after a failed call even if nothing has changed.
    pub resets: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { max_bot_chain: 100, resets: 0 }
    }
}

impl Options {
    /// Reads a webhook's options.
    pub(crate) async fn of(service: &Service, id: &WebhookId) -> Result<Self, ErrorBody> {
        Ok(settings::read(service, MetadataKey::Webhook(id.clone())).await?.unwrap_or_default())
    }
}

/// What a webhook has dropped. The record is replicated, so every node reports it.
pub(crate) async fn drops(
    service: &Service,
    id: &WebhookId,
) -> Result<Option<WebhookDrops>, ErrorBody> {
    settings::read(service, MetadataKey::WebhookDrops(id.clone())).await
}

/// A webhook that this node calls.
pub(crate) struct Receiver<'a> {
    pub(crate) service: &'a Service,
    pub(crate) caller: &'a Caller,
    pub(crate) id: &'a WebhookId,
    pub(crate) settings: &'a WebhookSettings,
}

impl Receiver<'_> {
    /// Makes one call; returns a bot's answer.
    pub(crate) async fn post(
        &self,
        name: &str,
        events: &[Value],
        missed: bool,
    ) -> Result<Vec<u8>, Failure> {
        let Self { service, caller, id, settings } = self;
        let WebhookSettings { user, url, secrets, .. } = settings;
        let body = json!({ "webhook": id, "events": events, "missed": missed }).to_string();
        let call = Call { url, secrets, id: name, body, expects_body: user.is_some() };
        let answer = caller.attempt(call).await;
        let failure = answer.as_ref().err().filter(|why| matches!(why, Failure::Other { .. }));
        service.health.of(WEBHOOK, id.as_str()).request("", failure.map(Failure::problem));
        if matches!(answer, Ok(_) | Err(Failure::ResponseTooLong)) {
            service.metrics.webhook_called(id, "taken");
            service.webhooks.update_status(id, |status| {
                status.taken += 1;
                (status.error, status.next_try_ms) = (None, None);
            });
        }
        answer
    }

    /// Records that an event is dropped because the receiver refuses even a call with nothing else.
    pub(crate) async fn drop_event(&self, event: &Value) {
        let id = event["id"].as_str().unwrap_or_default();
        self.record(vec![format!("event {id} was not delivered: {}", Failure::TooLarge)]).await;
    }

    /// Records why things were dropped.
    pub(crate) async fn record(&self, mut reasons: Vec<String>) {
        let Self { service, id, .. } = self;
        let count = reasons.len() as u64;
        let Some(last) = reasons.pop().map(|why| remote_error(&why)) else { return };
        tracing::warn!(
            webhook = id.as_str(),
            count,
            why = last,
            "a webhook dropped an event or reply"
        );
        service.webhooks.update_status(id, |status| {
            (status.error, status.next_try_ms) = (Some(last.clone()), None);
        });
        let Ok(known) = drops(service, id).await else { return };
        let count = count + known.map_or(0, |known| known.count);
        let drops = WebhookDrops { count, last, at_ms: service.cluster.unix_ms() };
        if let Ok(record) = crate::settings::metadata_command(
            MetadataKey::WebhookDrops((*id).clone()),
            Some(&drops),
        ) {
            // Delivery goes on without it; the log has the reason too.
            let _ = service.cluster.submit(record, service.deadline()).await;
        }
    }
}

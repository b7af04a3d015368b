//! Managing the built-in [push senders](crate::needs::notifications::senders).

use futures_util::future::join_all;
use roost_api::Deleted;
use roost_api::push::{
    NewSender, Pause, PushResult, PushTest, PushTested, Sender, SenderKind, SenderSet, Senders,
    WebPushKey,
};
use roost_protocol::limits::MAX_PUSH_TOKEN_BYTES;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::model::{UserId, WebhookId};
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::WebhookSettings;

use super::is_sender;
use super::notification::Notification;
use super::settings::Settings;
use super::transport::{Failure, Transport, check_token};
use crate::PushSenders;
use crate::needs::Admin;
use crate::needs::admin::{PAUSED, check_name};
use crate::needs::convert::user_id;
use crate::needs::errors::{bad_request, error, field};
use crate::needs::limits::check_bytes;
use crate::needs::notifications::push::PushToken;
use crate::needs::settings::change::{change, change_webhook};
use crate::needs::settings::decode;

impl PushSenders {
    /// Creates or changes a sender, which is not paused afterwards.
    pub async fn set_sender(
        &self,
        _: &Admin,
        name: String,
        request: NewSender,
    ) -> Result<SenderSet, ErrorBody> {
        let id = sender_id(&name)?;
        let settings = Settings::new(&self.options, &request, None)?;
        let mut unchecked = None;
        if request.kind == SenderKind::Fcm && !request.skip_check {
            match self.transport(settings)?.check().await {
                Err(why @ Failure::Credentials(_)) => {
                    return Err(bad_request(format!("`service_account`: {why}")));
                }
                result => unchecked = result.err().map(|why| why.to_string()),
            }
        }
        self.read_barrier().await?;
        change_webhook(self, &id, |existing| {
            if existing.is_some_and(|existing| !is_sender(&existing)) {
                return Err(bad_request(format!(
                    "`name`: a webhook is called `{id}`; remove it first"
                )));
            }
            let (url, secrets, kinds) = (super::URL.to_owned(), Vec::new(), Vec::new());
            Ok((WebhookSettings { user: None, url, secrets, kinds, paused: None }, None, ()))
        })
        .await?;
        let public_key =
            change(self, MetadataKey::Webhook(id), |existing: &mut Option<Settings>| {
                let settings = Settings::new(&self.options, &request, existing.as_ref())?;
                Ok::<_, ErrorBody>(public_key(existing.insert(settings)))
            })
            .await?;
        Ok(SenderSet { name, public_key, unchecked })
    }

    /// Pauses or resumes a sender.
    pub async fn pause_sender(
        &self,
        _: &Admin,
        name: &str,
        pause: Pause,
    ) -> Result<Pause, ErrorBody> {
        change_webhook(self, &sender_id(name)?, |existing| {
            let existing = existing.filter(is_sender).ok_or_else(missing)?;
            let paused = pause.paused.then(|| PAUSED.to_owned());
            Ok((WebhookSettings { paused, ..existing }, None, pause))
        })
        .await
    }

    /// Removes a sender with its credentials. Devices keep their tokens.
    pub async fn remove_sender(&self, _: &Admin, name: &str) -> Result<Deleted, ErrorBody> {
        let id = sender_id(name).map_err(|_| missing())?;
        self.remove_webhook_if(id, is_sender, missing).await
    }

    /// The senders, without their secrets.
    pub async fn list_senders(&self, _: &Admin) -> Result<Senders, ErrorBody> {
        self.read_barrier().await?;
        let (tail, counters) =
            (self.reads.queue_bounds(&UserId::feed())?.tail, &self.metrics.outbound.push);
        let mut all = Vec::new();
        for (name, (_, hook)) in super::all(self) {
            let (settings, health) = (
                super::stored(self, &name)?,
                self.health().get(crate::needs::outbound::PUSH, &name),
            );
            let (settings, count) = (settings.as_ref(), |outcome| counters.get(&name, outcome));
            all.push(Sender {
                kind: settings.map(Settings::kind),
                context: settings.is_some_and(|it| it.context),
                preview: settings.is_some_and(|it| it.preview),
                public_key: settings.and_then(public_key),
                hosts: settings
                    .and_then(Settings::web_push)
                    .map(|it| it.hosts())
                    .unwrap_or_default(),
                paused: hook.settings.paused,
                lag: tail.saturating_sub(hook.next),
                waiting: self.metrics.outbound.waiting(&name).get(),
                delivered: count("delivered"),
                failed: count("failed"),
                dropped: count("dropped"),
                removed: count("removed"),
                credentials_rejected: health.is_rejected(),
                last_error: health.last_error.lock().clone(),
                name,
            });
        }
        let status = self.cluster().status();
        Ok(Senders { senders: all, node: status.node, leader: status.leader })
    }

    /// The key that browsers subscribe with. It is no secret.
    pub async fn web_push_key(&self, name: &str) -> Result<WebPushKey, ErrorBody> {
        self.read_barrier().await?;
        let key = super::stored(self, name)?.as_ref().and_then(public_key);
        let missing = || error(ErrorCode::NotFound, "there is no Web Push sender with this name");
        Ok(WebPushKey { public_key: key.ok_or_else(missing)? })
    }

    /// Sends a test notification from this node, once. It removes no token.
    pub async fn test_sender(
        &self,
        _: &Admin,
        name: &str,
        test: PushTest,
    ) -> Result<PushTested, ErrorBody> {
        self.read_barrier().await?;
        let settings = super::stored(self, name)?.ok_or_else(missing)?;
        let tokens = match test {
            PushTest { user: None, device: None, token: Some(token) } => {
                check_bytes("token", token.len(), MAX_PUSH_TOKEN_BYTES)?;
                field(
                    "token",
                    check_token(&self.options, &settings.credentials, &token).map_err(bad_request),
                )?;
                vec![(None, token)]
            }
            PushTest { user: Some(user), device, token: None } => {
                let user = field("user", user_id(&user))?;
                let records = self.reads.view(move |view| view.device_metadata(&user)).await?;
                let tokens = records.iter().filter_map(|(id, record)| {
                    let push = decode::<PushToken>(Some(record))
                        .filter(|it| it.service.as_deref() == Some(name))?;
                    let is_selected = device.as_deref().is_none_or(|device| device == id.as_str());
                    is_selected.then(|| (Some(id.to_string()), push.token.into()))
                });
                tokens.collect()
            }
            _ => return Err(bad_request("name either `user`, perhaps with `device`, or `token`")),
        };
        if tokens.is_empty() {
            return Err(error(ErrorCode::NotFound, "no such device has a token for this sender"));
        }
        let (transport, notification) = (self.transport(settings)?, Notification::test());
        let sent =
            join_all(tokens.iter().map(|(_, token)| transport.send(token, &notification))).await;
        let results = tokens.into_iter().zip(sent).map(|((device, _), sent)| PushResult {
            device,
            error: sent.err().map(|why| why.to_string()),
        });
        Ok(PushTested { results: results.collect() })
    }

    fn transport(&self, settings: Settings) -> Result<Transport, ErrorBody> {
        Transport::new(self, settings.credentials).map_err(|why| error(ErrorCode::Internal, why))
    }
}

fn public_key(settings: &Settings) -> Option<String> {
    settings.web_push().map(|web| web.key.public_text())
}

fn sender_id(name: &str) -> Result<WebhookId, ErrorBody> {
    check_name(name)?;
    super::id_of(name).ok_or_else(missing)
}

fn missing() -> ErrorBody {
    error(ErrorCode::NotFound, "push sender not found")
}

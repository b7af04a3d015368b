//! Managing webhooks, and the retention of the feed that they deliver.

use roost_api::webhooks::{
    FeedRetention, NewWebhook, PUSH_KINDS, Webhook, WebhookCalls, WebhookReplay, WebhookReplaying,
    WebhookSecret, WebhookSet, Webhooks,
};
use roost_api::{Deleted, Removed};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::command::{Command, Condition};
use roost_storage::model::WebhookId;
use roost_storage::store::MetadataKey;
use roost_storage::webhooks::{FeedLimits, MAX_URL_BYTES, MAX_WEBHOOK_KINDS, WebhookSettings};

use super::FeedPosition;
use super::delivery::{lag, new_secret};
use super::feed::check_kinds;
use super::receiver::{Options, drops};
use crate::convert::user_id;
use crate::errors::{bad_request, error, field};
use crate::limits::{check_bytes, check_count};
use crate::notifications::senders::is_sender;
use crate::settings::change::{change_webhook, update, webhook};
use crate::{Admin, Service, settings, webhooks};

/// How many secrets sign a request: the newest, and the previous one.
const MAX_SECRETS: usize = 2;

impl Service {
    /// Sets the feed's retention, creating the feed if needed.
    pub async fn keep_feed(
        &self,
        _: &Admin,
        retention_limits: FeedRetention,
    ) -> Result<FeedRetention, ErrorBody> {
        let FeedRetention { ms, events } = retention_limits;
        self.commit(Command::Feed { retention_limits: Some(FeedLimits { ms, events }) }).await?;
        Ok(retention_limits)
    }

    /// Ends the feed.
    pub async fn end_feed(&self, _: &Admin) -> Result<Removed, ErrorBody> {
        self.commit(Command::Feed { retention_limits: None }).await?;
        Ok(Removed { deleted: true })
    }

    /// The webhooks, without their secrets. Only the node that calls them knows how the calls go.
    pub async fn list_webhooks(&self, _: &Admin) -> Result<Webhooks, ErrorBody> {
        self.read_barrier().await?;
        let mut webhooks = Vec::new();
        for (id, hook) in webhooks::delivery::all(self.cluster.store()) {
            let call_status = self.webhooks.of(&id).unwrap_or_default();
            let lag = lag(self.cluster.store(), &id, &hook);
            let WebhookSettings { url, user, kinds, paused, secrets: _ } = hook.settings;
            webhooks.push(Webhook {
                id: id.as_str().to_owned(),
                url,
                user: user.map(|user| user.as_str().to_owned()),
                kinds,
                paused,
                created_at_ms: hook.created_at_ms,
                lag,
                calls: WebhookCalls { taken: call_status.taken, failed: call_status.failed },
                last_error: call_status.error,
                next_try_ms: call_status.next_try_ms,
                max_bot_chain: Options::of(self, &id).await?.max_bot_chain,
                dropped: drops(self, &id).await?,
            });
        }
        let status = self.cluster.status();
        Ok(Webhooks { webhooks, node: status.node, called_by: status.leader })
    }

    /// Creates or changes a webhook. Only a new one gets a secret.
    pub async fn set_webhook(
        &self,
        _: &Admin,
        name: String,
        request: NewWebhook,
    ) -> Result<WebhookSet, ErrorBody> {
        let NewWebhook { url, user, kinds, paused, max_bot_chain } = request;
        let id = webhook_id(&name)?;
        validate_kinds(&kinds)?;
        let user = user.map(|user| field("user", user_id(&user))).transpose()?;
        validate_url(self, &url)?;
        let paused = paused.then(|| crate::admin::PAUSED.to_owned());
        let request =
            WebhookSettings { user, url: url.clone(), secrets: Vec::new(), kinds, paused };
        let secret = change_webhook(self, &id, |existing| {
            if existing.as_ref().is_some_and(is_sender) {
                return Err(bad_request("`id`: this name belongs to a push sender"));
            }
            let new = existing.is_none().then(new_secret);
            let secrets =
                existing.map_or_else(|| new.iter().cloned().collect(), |existing| existing.secrets);
            Ok::<_, ErrorBody>((WebhookSettings { secrets, ..request.clone() }, None, new))
        })
        .await?;
        if max_bot_chain.is_some() || secret.is_none() {
            let old = Options::of(self, &id).await?;
            let max_bot_chain = max_bot_chain.unwrap_or(old.max_bot_chain);
            let options = Options { max_bot_chain, resets: old.resets + 1 };
            settings::keep(self, MetadataKey::Webhook(id), Some(&options)).await?;
        }
        Ok(WebhookSet { id: name, url, secret })
    }

    /// Removes a webhook.
    pub async fn remove_webhook(&self, _: &Admin, name: &str) -> Result<Deleted, ErrorBody> {
        let id = webhook_id(name)?;
        if name.starts_with(crate::notifications::senders::URL) {
            return self.remove_webhook_if(id, |it| !is_sender(it), missing).await;
        }
        self.commit_deletion(Command::RemoveWebhook { id }).await
    }

    /// Removes a webhook only if it is of the selected kind when the entry is applied: senders and webhooks share names.
    pub(crate) async fn remove_webhook_if(
        &self,
        id: WebhookId,
        is_selected: fn(&WebhookSettings) -> bool,
        missing: fn() -> ErrorBody,
    ) -> Result<Deleted, ErrorBody> {
        update(self, || {
            let existing = webhook(self, &id).filter(is_selected).ok_or_else(missing)?;
            let condition =
                Condition::Webhook { id: id.clone(), settings: Some(Box::new(existing)) };
            Ok::<_, ErrorBody>((Some((Command::RemoveWebhook { id: id.clone() }, condition)), ()))
        })
        .await?;
        Ok(Deleted { deleted: true, applied: self.cluster.applied() })
    }

    /// Gives a webhook a new secret. The previous one also signs, until the next rotation.
    pub async fn renew_webhook_secret(
        &self,
        _: &Admin,
        name: String,
    ) -> Result<WebhookSecret, ErrorBody> {
        let secret = new_secret();
        change_webhook(self, &webhook_id(&name)?, |existing| {
            let mut settings = existing.filter(|it| !is_sender(it)).ok_or_else(missing)?;
            rotate(&mut settings.secrets, &secret);
            Ok::<_, ErrorBody>((settings, None, ()))
        })
        .await?;
        Ok(WebhookSecret { id: name, secret })
    }

    /// Delivers to a webhook again what came after a cursor.
    pub async fn replay_webhook(
        &self,
        _: &Admin,
        name: String,
        WebhookReplay { after }: WebhookReplay,
    ) -> Result<WebhookReplaying, ErrorBody> {
        change_webhook(self, &webhook_id(&name)?, |existing| {
            let settings = existing.filter(|it| !is_sender(it)).ok_or_else(missing)?;
            let after = match (&after, &settings.user) {
                (Some(position), None) => FeedPosition::of(position)?.seq_in(self)?,
                (Some(_), Some(_)) => {
                    let why = "`after` is a feed cursor, but this webhook delivers a user's queue";
                    return Err(bad_request(why));
                }
                (None, _) => webhooks::oldest(self, &settings.queue())?,
            };
            Ok((settings, Some(after), ()))
        })
        .await?;
        Ok(WebhookReplaying { id: name })
    }
}

/// Refuses a URL that this node may not call.
pub(crate) fn validate_url(service: &Service, url: &str) -> Result<(), ErrorBody> {
    check_bytes("url", url.len(), MAX_URL_BYTES)?;
    crate::outbound::check_url(&service.options, "url", url)
}

/// Makes `new` the newest of these secrets.
pub(crate) fn rotate(secrets: &mut Vec<String>, new: &str) {
    secrets.insert(0, new.to_owned());
    secrets.truncate(MAX_SECRETS);
}

/// A webhook gets either events or push notifications.
fn validate_kinds(kinds: &[String]) -> Result<(), ErrorBody> {
    check_count("kinds", kinds.len(), MAX_WEBHOOK_KINDS)?;
    let pushes = kinds.iter().filter(|kind| PUSH_KINDS.contains(&kind.as_str())).count();
    if pushes == 0 {
        return check_kinds(kinds.iter().map(String::as_str));
    }
    if pushes == kinds.len() && kinds.iter().any(|kind| kind == PUSH_KINDS[0]) {
        return Ok(());
    }
    Err(bad_request(
        "`kinds`: `push` can only be combined with `preview` and `context`, and both require `push`",
    ))
}

fn webhook_id(text: &str) -> Result<WebhookId, ErrorBody> {
    field("id", WebhookId::new(text).map_err(|why| bad_request(why.to_string())))
}

fn missing() -> ErrorBody {
    error(ErrorCode::NotFound, "webhook not found")
}

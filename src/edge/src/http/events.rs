//! The feed of all that happens, and the webhooks that are called with it.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use roost_cluster::SubmitError;
use roost_protocol::{CompactString, ErrorCode};
use roost_service::convert::user_id;
use roost_service::errors::bad_request;
use roost_service::events::receiver::{Drops, Options};
use roost_service::events::webhooks::{Networks, check, lag, new_secret};
use roost_service::events::{Place, push, submit};
use roost_service::settings::change::change_webhook;
use roost_service::{events, settings};
use roost_storage::command::{Command, Rejection};
use roost_storage::feed::{FeedKept, Webhook, WebhookSettings};
use roost_storage::model::WebhookId;
use roost_storage::note::About;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ApiError;
use super::input::{JsonBody, field};
use super::unknown::NoBody;
use crate::Context;

/// Secrets that a webhook's calls are signed with at a time: the newest, and the one before it.
const SECRETS: usize = 2;

const KINDS: [&str; 10] = roost_api::events::EventKind::NAMES;

fn check_kinds<'a>(mut kinds: impl Iterator<Item = &'a str>) -> Result<(), ApiError> {
    match kinds.find(|kind| !KINDS.contains(kind)) {
        None => Ok(()),
        Some(_) => {
            Err(bad_request(format!("`kinds` may only contain {}", KINDS.join(", "))).into())
        }
    }
}

/// Notifications are made of events, and come alone.
fn check_kinds_called_with(kinds: &[String]) -> Result<(), ApiError> {
    let is_push = |kind: &&str| push::KINDS.contains(kind);
    let kinds = kinds.iter().map(String::as_str);
    if !kinds.clone().any(|kind| is_push(&kind)) {
        return check_kinds(kinds);
    }
    if kinds.clone().any(|kind| kind == push::KINDS[0]) && kinds.clone().all(|kind| is_push(&kind))
    {
        return Ok(());
    }
    Err(bad_request("`kinds`: `push` can only be combined with `preview` and `context`, and both require `push`")
        .into())
}

#[derive(Deserialize)]
pub(super) struct Kept {
    /// How long, in milliseconds.
    ms: u64,
    /// How many events.
    events: u64,
}

/// `PUT /v1/feed`: how much of the feed is kept; there is one from then on.
pub(super) async fn keep(
    State(context): State<Arc<Context>>,
    JsonBody(Kept { ms, events }): JsonBody<Kept>,
) -> Result<Json<Value>, ApiError> {
    submit(&context, Command::Feed { kept: Some(FeedKept { ms, events }) }).await?;
    Ok(Json(json!({ "ms": ms, "events": events })))
}

/// `DELETE /v1/feed`: nothing is kept any more.
pub(super) async fn end(
    State(context): State<Arc<Context>>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    submit(&context, Command::Feed { kept: None }).await?;
    Ok(Json(json!({ "deleted": true })))
}

/// `GET /v1/webhooks`.
pub(super) async fn webhooks(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    context.refreshed(false).await?;
    let webhooks = context.cluster.store().feed().webhooks;
    let mut all = Vec::with_capacity(webhooks.len());
    for (id, hook) in &webhooks {
        let mut one = shown(&context, id, hook);
        one["max_bot_chain"] = Options::of(&context, id).await?.max_bot_chain.into();
        one["dropped"] = json!(Drops::of(&context, id).await?);
        all.push(one);
    }
    let status = context.cluster.status();
    Ok(Json(json!({ "webhooks": all, "node": status.node, "called_by": status.leader })))
}

/// A webhook without its secrets. How its calls go, the node knows that makes them.
fn shown(context: &Context, id: &WebhookId, hook: &Webhook) -> Value {
    let standing = context.webhooks.of(id).unwrap_or_default();
    json!({
        "id": id,
        "url": hook.settings.url,
        "user": hook.settings.user,
        "kinds": hook.settings.kinds,
        "paused": hook.settings.paused,
        "created_at_ms": hook.created_at_ms,
        "lag": lag(context.cluster.store(), hook),
        "calls": { "taken": standing.taken, "failed": standing.failed },
        "last_error": standing.error,
        "next_try_ms": standing.next_try_ms,
    })
}

#[derive(Deserialize)]
pub(super) struct NewWebhook {
    url: String,
    /// Whose queue it gets, answering in that user's name.
    user: Option<CompactString>,
    #[serde(default)]
    kinds: Vec<String>,
    #[serde(default)]
    paused: bool,
    /// Where a chain of bots' replies ends; without it, it stays as it is.
    max_bot_chain: Option<u32>,
}

/// `PUT /v1/webhooks/{id}`: makes a webhook, or changes it. Its secret is told once.
pub(super) async fn set(
    State(context): State<Arc<Context>>,
    Path(id): Path<CompactString>,
    JsonBody(NewWebhook { url, user, kinds, paused, max_bot_chain }): JsonBody<NewWebhook>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let id = webhook_id(&id)?;
    check_kinds_called_with(&kinds)?;
    let user = user.map(|user| field("user", user_id(&user))).transpose()?;
    let networks = Networks::new(&context.options.webhook_networks);
    field("url", check(&url, &networks).map_err(bad_request))?;
    let paused = paused.then(|| "an administrator paused it".to_owned());
    let wanted = WebhookSettings { user, url: url.clone(), secrets: Vec::new(), kinds, paused };
    let options = max_bot_chain.map(|max_bot_chain| Options { max_bot_chain });
    if options.is_some() {
        context.refreshed(false).await?;
        if context.cluster.store().rules() < 7 {
            return Err(SubmitError::Rejected(Rejection::NotYet(7)).into());
        }
    }
    let new = change_webhook(&context, &id, |known| {
        let new = known.is_none().then(new_secret);
        let secrets = known.map_or_else(|| new.iter().cloned().collect(), |known| known.secrets);
        Ok::<_, ApiError>((WebhookSettings { secrets, ..wanted.clone() }, None, new))
    })
    .await?;
    if let Some(options) = options {
        settings::keep(&context, About::Webhook(id.clone()), Some(&options)).await?;
    }
    let status = if new.is_some() { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, Json(json!({ "id": id, "url": url, "secret": new }))))
}

/// `DELETE /v1/webhooks/{id}`.
pub(super) async fn remove(
    State(context): State<Arc<Context>>,
    Path(id): Path<CompactString>,
    _: NoBody,
) -> Result<Json<roost_api::Deleted>, ApiError> {
    Ok(Json(context.commit_deletion(Command::RemoveWebhook { id: webhook_id(&id)? }).await?))
}

/// `POST /v1/webhooks/{id}/secret`: another secret; calls are signed with the last one too, until the next change.
pub(super) async fn renew_secret(
    State(context): State<Arc<Context>>,
    Path(id): Path<CompactString>,
    _: NoBody,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let id = webhook_id(&id)?;
    let secret = new_secret();
    change_webhook(&context, &id, |known| {
        let mut settings = known.ok_or_else(missing)?;
        settings.secrets.insert(0, secret.clone());
        settings.secrets.truncate(SECRETS);
        Ok::<_, ApiError>((settings, None, ()))
    })
    .await?;
    Ok((StatusCode::CREATED, Json(json!({ "id": id, "secret": secret }))))
}

#[derive(Deserialize)]
pub(super) struct Replay {
    /// A place of `GET /v1/events`; without it, from the beginning of what is kept.
    after: Option<CompactString>,
}

/// `POST /v1/webhooks/{id}/replay`: calls it again with what came after a place.
pub(super) async fn replay(
    State(context): State<Arc<Context>>,
    Path(id): Path<CompactString>,
    JsonBody(Replay { after }): JsonBody<Replay>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let id = webhook_id(&id)?;
    change_webhook(&context, &id, |known| {
        let settings = known.ok_or_else(missing)?;
        let after = match (&after, &settings.user) {
            (Some(place), None) => Place::of(place)?.seq,
            (Some(_), Some(_)) => {
                let message = "`after` is a feed cursor, but this webhook delivers a user's queue";
                return Err(ApiError::from(bad_request(message)));
            }
            (None, _) => events::oldest(&context, &settings.queue())?,
        };
        Ok((settings, Some(after), ()))
    })
    .await?;
    Ok((StatusCode::ACCEPTED, Json(json!({ "id": id }))))
}

fn webhook_id(text: &str) -> Result<WebhookId, ApiError> {
    Ok(field("id", WebhookId::new(text).map_err(|why| bad_request(why.to_string())))?)
}

fn missing() -> ApiError {
    ApiError::new(ErrorCode::NotFound, "webhook not found")
}

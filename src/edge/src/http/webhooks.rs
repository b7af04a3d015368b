//! Webhooks, and the retention of the event feed.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::webhooks::{
    FeedRetention, NewWebhook, WebhookReplay, WebhookReplaying, WebhookSecret, WebhookSet, Webhooks,
};
use roost_api::{Deleted, Removed};
use roost_service::Admin;

use super::ApiError;
use super::input::{By, JsonBody, Path};
use super::route::{Route, delete, get, group, post, put};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        put("/v1/feed", "keepFeed", keep_feed)
            .summary("Set how much of the feed is kept")
            .details("By default a week or ten million events, whichever is less.")
            .ok(200, "That much is kept"),
        delete("/v1/feed", "endFeed", end_feed)
            .summary("End the feed")
            .details("Refused while there are webhooks.")
            .ok(200, "It has ended")
            .errors(&[400]),
        get("/v1/webhooks", "listWebhooks", list)
            .summary("List the webhooks and their progress")
            .details("Only the node that calls them, `called_by`, knows `calls`, `last_error` and `next_try_ms`.")
            .ok(200, "The webhooks")
            .errors(&[400]),
        put("/v1/webhooks/{id}", "setWebhook", set)
            .summary("Create or change a webhook")
            .details("It is called with what happens from then on. Requests are signed according to the Standard Webhooks \
                 specification.")
            .ok(200, "It was changed")
            .ok(201, "It was created"),
        delete("/v1/webhooks/{id}", "removeWebhook", remove)
            .summary("Remove a webhook")
            .ok(200, "It was removed")
            .errors(&[404]),
        post("/v1/webhooks/{id}/secret", "renewWebhookSecret", renew_secret)
            .summary("Rotate a webhook's secret")
            .details("Requests are also signed with the previous one, until the next rotation.")
            .ok(201, "The new secret")
            .errors(&[404]),
        post("/v1/webhooks/{id}/replay", "replayWebhook", replay)
            .summary("Deliver retained events to a webhook again")
            .ok(202, "Delivery continues from there")
            .errors(&[404]),
    ];
    group("events", routes)
}

async fn keep_feed(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(wanted): JsonBody<FeedRetention>,
) -> Result<Json<FeedRetention>, ApiError> {
    Ok(Json(context.keep_feed(&by, wanted).await?))
}

async fn end_feed(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    _: NoBody,
) -> Result<Json<Removed>, ApiError> {
    Ok(Json(context.end_feed(&by).await?))
}

async fn list(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Json<Webhooks>, ApiError> {
    Ok(Json(context.list_webhooks(&by).await?))
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<NewWebhook>,
) -> Result<(StatusCode, Json<WebhookSet>), ApiError> {
    let set = context.set_webhook(&by, id, wanted).await?;
    Ok((if set.secret.is_some() { StatusCode::CREATED } else { StatusCode::OK }, Json(set)))
}

async fn remove(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    _: NoBody,
) -> Result<Json<Deleted>, ApiError> {
    Ok(Json(context.remove_webhook(&by, &id).await?))
}

async fn renew_secret(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    _: NoBody,
) -> Result<(StatusCode, Json<WebhookSecret>), ApiError> {
    Ok((StatusCode::CREATED, Json(context.renew_webhook_secret(&by, id).await?)))
}

async fn replay(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<WebhookReplay>,
) -> Result<(StatusCode, Json<WebhookReplaying>), ApiError> {
    Ok((StatusCode::ACCEPTED, Json(context.replay_webhook(&by, id, wanted).await?)))
}

//! Routes that manage webhooks and the event feed's retention.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::webhooks::{
    FEED_PATH, NewWebhook, WEBHOOK_PATH, WEBHOOK_REPLAY_PATH, WEBHOOK_SECRET_PATH, WEBHOOKS_PATH,
    WebhookSet,
};
use roost_service::Admin;

use super::ApiError;
use super::bind::{accepted, bind, created};
use super::input::{By, JsonBody, Path};
use super::route::{Route, delete, get, group, post, put};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        put(FEED_PATH, "keepFeed", bind!(keep_feed(&by, body)))
            .summary("Set how much of the feed is kept")
            .details("By default a week or ten million events, whichever is less.")
            .ok(200, "That much is kept"),
        delete(FEED_PATH, "endFeed", bind!(end_feed(&by)))
            .summary("End the feed")
            .details("Refused while there are webhooks.")
            .ok(200, "It has ended")
            .errors(&[400]),
        get(WEBHOOKS_PATH, "listWebhooks", bind!(list_webhooks(&by)))
            .summary("List the webhooks and their progress")
            .details("Only the node that calls them, `called_by`, knows `calls`, `last_error` and `next_try_ms`.")
            .ok(200, "The webhooks")
            .errors(&[400]),
        put(WEBHOOK_PATH, "setWebhook", set)
            .summary("Create or change a webhook")
            .details("It is called with what happens from then on. Requests are signed according to the Standard Webhooks \
                 specification.")
            .ok(200, "It was changed")
            .ok(201, "It was created"),
        delete(WEBHOOK_PATH, "removeWebhook", bind!(remove_webhook(&by, &path)))
            .summary("Remove a webhook")
            .ok(200, "It was removed")
            .errors(&[404]),
        post(WEBHOOK_SECRET_PATH, "renewWebhookSecret", bind!(renew_webhook_secret(&by, path), created))
            .summary("Rotate a webhook's secret")
            .details("Requests are also signed with the previous one, until the next rotation.")
            .ok(201, "The new secret")
            .errors(&[404]),
        post(WEBHOOK_REPLAY_PATH, "replayWebhook", bind!(replay_webhook(&by, path, body), accepted))
            .summary("Deliver retained events to a webhook again")
            .ok(202, "Delivery continues from there")
            .errors(&[404]),
    ];
    group("events", routes)
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    JsonBody(request): JsonBody<NewWebhook>,
) -> Result<(StatusCode, Json<WebhookSet>), ApiError> {
    let set = context.set_webhook(&by, id, request).await?;
    Ok((if set.secret.is_some() { StatusCode::CREATED } else { StatusCode::OK }, Json(set)))
}

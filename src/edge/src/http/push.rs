//! Routes that manage the built-in push notification senders.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::push::{
    SENDER_KEY_PATH, SENDER_PATH, SENDER_PAUSE_PATH, SENDER_TEST_PATH, SENDERS_PATH, WebPushKey,
};

use super::ApiError;
use super::bind::bind;
use super::input::Path;
use super::route::{Route, delete, get, group, post, put};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(SENDERS_PATH, "listPushSenders", bind!(senders.list_senders(&by)))
            .summary("List the push senders and their progress")
            .details("Only the node that sends, `leader`, knows the counts and errors.")
            .ok(200, "The senders, without their secrets")
            .errors(&[400]),
        put(SENDER_PATH, "setPushSender", bind!(senders.set_sender(&by, path, body)))
            .summary("Create or change a push sender")
            .details("It notifies the devices whose push token names it as `service`. A paused sender resumes.")
            .ok(200, "It is set"),
        delete(SENDER_PATH, "removePushSender", bind!(senders.remove_sender(&by, &path)))
            .summary("Remove a push sender")
            .ok(200, "It was removed, with its credentials")
            .errors(&[404]),
        put(SENDER_PAUSE_PATH, "pausePushSender", bind!(senders.pause_sender(&by, &path, body)))
            .summary("Pause or resume a push sender")
            .ok(200, "Whether it is paused")
            .errors(&[404]),
        post(SENDER_TEST_PATH, "testPushSender", bind!(senders.test_sender(&by, &path, body)))
            .summary("Send a test notification")
            .ok(200, "What the push service answered")
            .errors(&[404]),
        get(SENDER_KEY_PATH, "webPushKey", key)
            .summary("Read the key that browsers subscribe to a Web Push sender with")
            .ok(200, "The public key")
            .errors(&[404]),
    ];
    group("push", routes)
}

async fn key(
    State(context): State<Arc<Context>>,
    Path(name): Path<String>,
) -> Result<Json<WebPushKey>, ApiError> {
    Ok(Json(context.features.senders.web_push_key(&name).await?))
}

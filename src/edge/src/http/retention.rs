//! Routes for the default retention and legal holds.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use roost_api::retention::{
    CONVERSATION_HOLD_PATH, DEFAULT_RETENTION_DRY_RUN_PATH, DEFAULT_RETENTION_PATH,
    DefaultRetention, DefaultRetentionStatus, HOLDS_PATH, USER_HOLD_PATH,
};
use roost_service::Admin;

use super::audit::{Audit, SharedDetails};
use super::bind::bind;
use super::route::{Route, delete, get, group, post, put};
use super::{ApiError, By, JsonBody};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(DEFAULT_RETENTION_PATH, "showDefaultRetention", bind!(default_retention(&by)))
            .summary("Read the retention of all conversations")
            .ok(200, "The default"),
        put(DEFAULT_RETENTION_PATH, "setDefaultRetention", set_default)
            .summary("Set the retention of all conversations")
            .details("It also deletes existing messages, so try it first. It reaches each conversation within minutes.")
            .ok(200, "The default"),
        post(DEFAULT_RETENTION_DRY_RUN_PATH, "tryDefaultRetention", bind!(try_default_retention(&by, body)))
            .read()
            .audit(Audit::Never)
            .summary("Count what a default retention would delete, and change nothing")
            .ok(200, "The counts for one page of conversations"),
        get(HOLDS_PATH, "listHolds", bind!(holds(&by)))
            .summary("List the legal holds")
            .ok(200, "The holds"),
        put(USER_HOLD_PATH, "holdUser", bind!(hold_user(&by, &path, Some(body))))
            .summary("Place a legal hold on all of a user's conversations")
            .ok(200, "It is placed"),
        delete(USER_HOLD_PATH, "liftUserHold", bind!(hold_user(&by, &path, None)))
            .summary("Lift the legal hold on a user, and delete what only it has kept")
            .ok(200, "It is lifted")
            .errors(&[404]),
        put(CONVERSATION_HOLD_PATH, "holdConversation", bind!(hold_conversation(&by, &path, Some(body))))
            .summary("Place a legal hold on a conversation")
            .ok(200, "It is placed")
            .errors(&[404]),
        delete(CONVERSATION_HOLD_PATH, "liftConversationHold", bind!(hold_conversation(&by, &path, None)))
            .summary("Lift the legal hold on a conversation, and delete what only it has kept")
            .ok(200, "It is lifted")
            .errors(&[404]),
    ];
    group("cluster", routes)
}

async fn set_default(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Extension(details): Extension<SharedDetails>,
    JsonBody(default): JsonBody<DefaultRetention>,
) -> Result<Json<DefaultRetentionStatus>, ApiError> {
    details.lock().subject = serde_json::to_string(&default).ok().map(|it| it.replace('"', ""));
    Ok(Json(context.set_default_retention(&by, default).await?))
}

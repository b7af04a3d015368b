//! Routes, only under `roost dev`, with which the chat page lists the nodes and kills one to demonstrate failover.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::pages::{DEV_KILL_PATH, DEV_PATH, DevNodes, NodeKilled, NodeToKill};
use roost_service::Authenticated;

use crate::Context;
use crate::http::route::{Route, get, group, post};
use crate::http::{ApiError, By, JsonBody};

pub(crate) fn routes() -> Vec<Route> {
    let routes = vec![
        get(DEV_PATH, "showDev", show)
            .summary("List the nodes of `roost dev`")
            .details(
                "404 on every other node.",
            )
            .ok(200, "The nodes")
            .errors(&[404]),
        post(DEV_KILL_PATH, "killNode", kill)
            .summary("Kill a node of `roost dev`")
            .details(
                "Its process ends at once, and is restarted a second later. 404 on every other node.",
            )
            .ok(202, "It is being killed")
            .errors(&[404]),
    ];
    group("pages", routes)
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Authenticated>,
) -> Result<Json<DevNodes>, ApiError> {
    Ok(Json(context.dev_nodes(&by).await?))
}

async fn kill(
    State(context): State<Arc<Context>>,
    By(by): By<Authenticated>,
    JsonBody(node): JsonBody<NodeToKill>,
) -> Result<(StatusCode, Json<NodeKilled>), ApiError> {
    Ok((StatusCode::ACCEPTED, Json(context.kill_dev_node(&by, node)?)))
}

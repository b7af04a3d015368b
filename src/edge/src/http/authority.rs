//! The cluster's certificate authority and its rotation, and the keys that sign tokens.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::authority::{Ca, TokenKeyRetired, TokenKeys};
use roost_service::Admin;

use super::ApiError;
use super::input::{By, Path};
use super::route::{Route, delete, get, group, post};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let cluster = vec![
        get("/v1/cluster/ca", "getCa", show)
            .summary("Read the cluster's CA, and the progress of its rotation")
            .ok(200, "The CA and its rotation"),
        post("/v1/cluster/ca/rotation", "startCaRotation", start)
            .summary("Create a new CA, and make all nodes trust it beside the old one")
            .details("Does nothing if a rotation is in progress. All nodes must run a version that can rotate.")
            .ok(200, "The CA and its rotation")
            .errors(&[400]),
        delete("/v1/cluster/ca/rotation", "cancelCaRotation", cancel)
            .summary("Drop the new CA")
            .details("Refused once nodes are switching to it.")
            .ok(200, "The CA and its rotation")
            .errors(&[400]),
        post("/v1/cluster/ca/rotation/finish", "finishCaRotation", finish)
            .summary("Switch all nodes to the new CA, and stop trusting the old one")
            .details("Responds at once. The rotation is over when `rotation` is `null`; it waits for every node. Clients that pin \
                 only the old CA cannot connect afterwards.")
            .ok(200, "The CA and its rotation")
            .errors(&[400]),
    ];
    let tokens = vec![
        get("/v1/token-keys", "tokenKeys", token_keys)
            .summary("List the keys with which nodes sign tokens")
            .ok(200, "All keys, including retired ones"),
        delete("/v1/token-keys/{kid}", "retireTokenKey", retire)
            .summary("Permanently refuse the tokens of a key")
            .details("The last key cannot be retired.")
            .ok(200, "It is retired")
            .errors(&[404]),
    ];
    [group("cluster", cluster), group("tokens", tokens)].into_iter().flatten().collect()
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Json<Ca>, ApiError> {
    Ok(Json(context.ca(&by).await?))
}

async fn start(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    _: NoBody,
) -> Result<Json<Ca>, ApiError> {
    Ok(Json(context.start_ca_rotation(&by).await?))
}

async fn cancel(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    _: NoBody,
) -> Result<Json<Ca>, ApiError> {
    Ok(Json(context.cancel_ca_rotation(&by).await?))
}

async fn finish(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    _: NoBody,
) -> Result<Json<Ca>, ApiError> {
    Ok(Json(context.finish_ca_rotation(&by).await?))
}

async fn token_keys(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Json<TokenKeys>, ApiError> {
    Ok(Json(context.token_keys(&by).await?))
}

async fn retire(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(kid): Path<String>,
    _: NoBody,
) -> Result<Json<TokenKeyRetired>, ApiError> {
    Ok(Json(context.retire_token_key(&by, kid).await?))
}

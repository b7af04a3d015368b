//! The keys with which nodes sign tokens, and retiring one.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use roost_service::signers;
use serde_json::{Value, json};

use super::ApiError;
use super::unknown::NoBody;
use crate::Context;

/// `GET /v1/token-keys`.
pub(super) async fn list(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    let all = signers::all(&context).await?;
    let keys = all
        .keys()
        .into_iter()
        .map(|(kid, key)| json!({ "kid": kid, "retired": key.is_retired(), "nodes": key.nodes }));
    Ok(Json(json!({ "keys": keys.collect::<Vec<_>>() })))
}

/// `DELETE /v1/token-keys/{kid}`.
pub(super) async fn retire(
    State(context): State<Arc<Context>>,
    Path(kid): Path<String>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    signers::retire(&context, &kid).await?;
    Ok(Json(json!({ "retired": kid })))
}

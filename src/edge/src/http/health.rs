//! Whether this node lives, whether it can serve, what it counts, and what its API is.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::response::IntoResponse;
use roost_cluster::host;
use roost_protocol::ErrorCode;
use roost_service::metrics::as_prometheus_text;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::ApiError;
use crate::Context;

/// The API's description.
pub(super) const OPENAPI: &str = include_str!("openapi.json");
/// The newer format of `/metrics`.
const OPENMETRICS: &str = "application/openmetrics-text";
/// Time for a look at the cluster in `/readyz`.
const READY_TIMEOUT: Duration = Duration::from_secs(1);

/// 200 as long as this node did not stop at a fault. To be removed from the cluster is none, and no new start
/// would mend it.
pub(super) async fn healthz(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    match &*context.hub.stopped().borrow() {
        Some(reason) if context.cluster.removed().is_none() => Err(ApiError::new(
            ErrorCode::NotAvailable,
            format!("this node stopped on a fault: {reason}"),
        )),
        _ => Ok(Json(json!({ "status": "ok" }))),
    }
}

/// 200 once this node knows a leader and has caught up with it.
pub(super) async fn readyz(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    let stopping = context.is_stopping();
    if stopping || !context.cluster.is_ready() {
        return Err(ApiError::new(ErrorCode::NotAvailable, "this node cannot serve requests now"));
    }
    let caught_up = context.cluster.read_barrier(Instant::now() + READY_TIMEOUT).await;
    match caught_up {
        Ok(point) => Ok(Json(json!({ "status": "ready", "applied": point.index }))),
        Err(_) => Err(ApiError::new(ErrorCode::NotAvailable, "this node has not caught up")),
    }
}

/// The counters: as OpenMetrics for who asks for it, as Prometheus does, else in its older text format.
pub(super) async fn metrics(
    State(context): State<Arc<Context>>,
    headers: HeaderMap,
) -> impl IntoResponse {
    let accepted = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let openmetrics = accepted.into_iter().any(|value| value.contains(OPENMETRICS));
    // Off the async threads: files are looked at.
    let text = host::apart(move || {
        context.metrics.certificate.refresh(&context);
        context.metrics.exposition(&context.cluster, context.hub.devices())
    });
    let text = text.await.unwrap_or_default();
    if openmetrics {
        let format = "application/openmetrics-text; version=1.0.0; charset=utf-8";
        return ([(CONTENT_TYPE, format)], text);
    }
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], as_prometheus_text(&text))
}

/// The API's description.
pub(super) async fn openapi() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], OPENAPI)
}

//! Routes for liveness, readiness, metrics and the OpenAPI description.

use std::sync::Arc;

use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, Method};
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use roost_api::health::{
    LIVENESS_PATH, Liveness, METRICS_PATH, OPENAPI_PATH, READINESS_PATH, Readiness,
};
use roost_config::auth::Rights;
use roost_service::metrics::as_prometheus_text;
use utoipa::openapi::ObjectBuilder;

use super::route::{Route, get, group};
use super::{ApiError, Public, guard, no_such_route};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes =
        vec![
        get(LIVENESS_PATH, "healthz", healthz).immediate()
            .summary("Whether this node is alive: it has not stopped on a fault")
            .ok(200, "It is alive"),
        get(READINESS_PATH, "readyz", readyz).immediate()
            .summary("Whether this node can serve: it knows a leader and has caught up")
            .ok(200, "It can"),
        get(METRICS_PATH, "metrics", client_metrics).immediate()
            .summary(
                "Metrics: OpenMetrics if the caller accepts that, else the Prometheus text format",
            )
            .details("With the setting `metrics_listen`, the client port needs an administrator's token for this.")
            .ok(200, "The exposition")
            .errors(&[401, 403])
            .with(|shape| shape.text(OPENMETRICS))
            .with(|shape| shape.text("text/plain")),
        get(OPENAPI_PATH, "openapi", openapi).immediate()
            .summary("This description")
            .ok(200, "OpenAPI 3.1")
            .with(|shape| shape.content.push(("application/json", ObjectBuilder::new().into()))),
    ];
    group("node", routes)
}

/// The newer format of `/metrics`.
const OPENMETRICS: &str = "application/openmetrics-text";

async fn healthz(State(context): State<Arc<Context>>) -> Result<Json<Liveness>, ApiError> {
    Ok(Json(context.liveness()?))
}

async fn readyz(State(context): State<Arc<Context>>) -> Result<Json<Readiness>, ApiError> {
    Ok(Json(context.readiness().await?))
}

/// The router of the `metrics_listen` address.
pub(crate) fn metrics_router(context: &Arc<Context>) -> Router {
    let router = Router::new().route(METRICS_PATH, axum::routing::get(metrics));
    router.fallback(no_such_route).with_state(Arc::clone(context))
}

async fn client_metrics(
    context: State<Arc<Context>>,
    headers: HeaderMap,
) -> Result<Public, ApiError> {
    if context.has_metrics_port {
        guard::check(&context, Rights::Admin, &Method::GET, &headers).await?;
    }
    Ok(Public::whole(metrics(context, headers).await).await)
}

async fn metrics(State(context): State<Arc<Context>>, headers: HeaderMap) -> Response {
    let text = Arc::clone(&context.service).exposition().await;
    let mut accepted = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    if accepted.any(|value| value.contains(OPENMETRICS)) {
        let format = "application/openmetrics-text; version=1.0.0; charset=utf-8";
        return ([(CONTENT_TYPE, format)], text).into_response();
    }
    let format = "text/plain; version=0.0.4; charset=utf-8";
    ([(CONTENT_TYPE, format)], as_prometheus_text(&text)).into_response()
}

async fn openapi() -> Public {
    Public::whole(([(CONTENT_TYPE, "application/json")], super::openapi())).await
}

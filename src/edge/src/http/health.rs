//! Routes for liveness, readiness, metrics and the OpenAPI description.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_ENCODING, CONTENT_TYPE, HOST, ORIGIN, VARY};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method};
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Json, Router};
use flate2::Compression;
use roost_api::health::{
    LIVENESS_PATH, Liveness, METRICS_PATH, OPENAPI_PATH, READINESS_PATH, Readiness,
};
use roost_config::auth::Rights;
use roost_service::metrics::as_prometheus_text;
use utoipa::openapi::ObjectBuilder;

use super::client_address::ClientAddress;
use super::compression::{accepts, gzip};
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
            .compressed()
            .summary(
                "Metrics: OpenMetrics if the caller accepts that, else the Prometheus text format",
            )
            .details("It needs an administrator's token, except on loopback without a proxy. With the setting `metrics_listen`, it always does.")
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
    Extension(ClientAddress { peer, .. }): Extension<ClientAddress>,
    headers: HeaderMap,
) -> Result<Public, ApiError> {
    if context.has_metrics_port
        || context.options.is_proxy(peer)
        || !is_direct_and_local(peer, &headers)
    {
        guard::check(&context, Rights::Admin, (&Method::GET, METRICS_PATH), &headers).await?;
    }
    Ok(Public::whole(metrics(context, headers).await).await)
}

/// Whether a request comes from this machine, and neither through a proxy nor from a web page.
fn is_direct_and_local(client: IpAddr, headers: &HeaderMap) -> bool {
    const RELAYED: [&str; 6] = [
        "forwarded",
        "via",
        "x-forwarded-for",
        "x-forwarded-host",
        "x-real-ip",
        "cf-connecting-ip",
    ];
    let is_local_name = |host: Authority| {
        let name = host.host().trim_matches(['[', ']']);
        let address = name.parse::<IpAddr>();
        name.eq_ignore_ascii_case("localhost")
            || address.is_ok_and(|it| it.to_canonical().is_loopback() || it.is_unspecified())
    };
    client.is_loopback()
        && !headers.contains_key(ORIGIN)
        && !RELAYED.iter().any(|name| headers.contains_key(*name))
        && headers
            .get(HOST)
            .is_none_or(|it| Authority::try_from(it.as_bytes()).is_ok_and(is_local_name))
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

/// It is compressed only once, since anybody may ask for it.
async fn openapi(headers: HeaderMap) -> Public {
    static GZIPPED: LazyLock<io::Result<Vec<u8>>> =
        LazyLock::new(|| gzip(super::openapi().as_bytes(), Compression::default()));
    let head = [(CONTENT_TYPE, "application/json"), (VARY, "accept-encoding")];
    match accepts(&headers, "gzip").then(|| GZIPPED.as_deref()) {
        Some(Ok(gzipped)) => Public::whole((head, [(CONTENT_ENCODING, "gzip")], gzipped)).await,
        _ => Public::whole((head, super::openapi())).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_direct_request_on_loopback_needs_no_token() {
        let is_free = |client: &str, name: &'static str, value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(name, value.parse().unwrap());
            is_direct_and_local(client.parse().unwrap(), &headers)
        };
        assert!(
            is_free("127.0.0.1", "host", "localhost:7070") && is_free("::1", "host", "[::1]:7070")
        );
        assert!(!is_free("192.0.2.7", "host", "127.0.0.1:7070"));
        assert!(!is_free("127.0.0.1", "host", "chat.example.org"));
        assert!(!is_free("127.0.0.1", "x-forwarded-for", "192.0.2.7"));
        assert!(!is_free("127.0.0.1", "origin", "https://app.example"));
    }
}

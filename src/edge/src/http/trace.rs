//! Spans for HTTP requests, which continue the caller's trace (`traceparent`).

use axum::extract::{MatchedPath, Request};
use axum::middleware::Next;
use axum::response::Response;
use opentelemetry::KeyValue;
use opentelemetry::propagation::TextMapPropagator as _;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Status, TraceContextExt as _};
use opentelemetry_http::HeaderExtractor;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::Span;
use roost_config::auth::Rights;
use roost_service::traces::{self, Traces};
use tokio::time::Instant;

use crate::Context;

/// Handles a request, in a span if it is sampled.
pub(crate) async fn answer(
    context: &Context,
    by: Rights,
    request: Request,
    next: Next,
) -> Response {
    let span = context.traces.as_ref().and_then(|traces| begin(traces, by, &request));
    let Some(mut span) = span else { return next.run(request).await };
    let response = traces::in_request(span.span_context().clone(), next.run(request)).await;
    let status = response.status();
    span.set_attribute(KeyValue::new("http.response.status_code", i64::from(status.as_u16())));
    if status.is_server_error() {
        span.set_status(Status::error(status.to_string()));
    }
    span.end();
    response
}

fn begin(traces: &Traces, by: Rights, request: &Request) -> Option<Box<Span>> {
    let parent = TraceContextPropagator::new().extract(&HeaderExtractor(request.headers()));
    // Users don't decide how much is traced.
    let is_traced = match parent.has_active_span() && by >= Rights::Backend {
        true => parent.span().span_context().is_sampled(),
        false => traces.samples(Instant::now()),
    };
    let route = request.extensions().get::<MatchedPath>().filter(|_| is_traced)?.as_str();
    let method = request.method();
    let span = SpanBuilder::from_name(format!("{method} {route}"))
        .with_kind(SpanKind::Server)
        .with_attributes([
            KeyValue::new("http.request.method", method.to_string()),
            KeyValue::new("http.route", route.to_owned()),
        ]);
    Some(Box::new(span.start_with_context(&traces.tracer, &parent)))
}

//! Middleware: authentication, CORS, timeouts and response metrics.

use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::RequestExt as _;
use axum::body::{Body, HttpBody as _};
use axum::extract::{MatchedPath, RawPathParams, Request, State};
use axum::http::header::{
    ACCEPT_RANGES, AUTHORIZATION, CONTENT_DISPOSITION, CONTENT_RANGE, CONTENT_TYPE, ETAG, IF_MATCH,
    IF_NONE_MATCH, IF_RANGE, LOCATION, RANGE, RETRY_AFTER,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt as _;
use roost_api::cluster::CLUSTER_PATH;
use roost_api::conversations::CONVERSATIONS_PATH;
use roost_api::events::EVENTS_PATH;
use roost_api::health::METRICS_PATH;
use roost_api::verdict::VERDICT_PATH;
use roost_config::auth::Rights;
use roost_protocol::ErrorCode;
use roost_service::webhooks::MAX_WAIT;
use roost_service::{Authenticated, Lease, Requester};
use tokio::time::timeout;
use tower_http::cors::{AllowMethods, AllowOrigin, CorsLayer};
use tracing::Instrument as _;

use super::ApiError;
use super::audit::SharedDetails;
use super::files::{is_upload, tus};
use super::memory::Claims;
use super::phase::PhaseTracker;
use super::route::Scoped;
use super::sites::crosses_link;
use crate::Context;
use crate::limits::MAX_REQUEST_ID_BYTES;
use crate::listeners::origin;

/// How long a browser may cache a CORS preflight.
const PREFLIGHT_MAX_AGE: Duration = Duration::from_secs(600);

/// The extra time of a request that crosses a site's link.
const SITE_LINK_TIMEOUT: Duration = Duration::from_secs(300);

/// The request ID header, in requests and responses.
const REQUEST_ID: &str = "x-request-id";

/// What a route demands of its caller.
#[derive(Clone)]
pub(super) struct Guard {
    pub(super) context: Arc<Context>,
    pub(super) rights: Rights,
    pub(super) scoped: Scoped,
    pub(super) is_read: bool,
}

/// Marks a streamed response, so that its connection ends with the lease even if the client does not read.
#[derive(Debug, Clone)]
pub(super) struct Leased(pub(super) Weak<Lease>);

/// Checks that the token has the route's rights and scope, and passes the caller to the handler.
///
/// The result of a read, a refusal, and each part of a streamed response are sent only if the token is still valid then.
pub(super) async fn require(
    State(Guard { context, rights, scoped, is_read }): State<Guard>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let by = check(&context, rights, (request.method(), request.uri().path()), request.headers())
        .await?;
    request.extensions().get().into_iter().for_each(PhaseTracker::authenticate);
    if let Some(details) = request.extensions().get::<SharedDetails>() {
        details.lock().by = Some((by.user.as_str().into(), by.rights));
    }
    if by.scopes().is_some() {
        check_limits(&by, scoped, &mut request).await?;
    }
    context.meter_request(&by).await?;
    request.extensions_mut().insert(by.clone());
    let mut claims = Claims::new(context.memory(), &by.user, &request);
    let request = claims.read_body(request).await?;
    let answer = super::trace::answer(&context, by.rights, request, next);
    let response = Requester::of(&by).scope(answer).await;
    if is_read || response.status().is_client_error() {
        by.check_not_revoked(&context)?;
    }
    Ok(while_valid(context, by.into(), claims.hold(response).await?))
}

async fn check_limits(by: &Lease, scoped: Scoped, request: &mut Request) -> Result<(), ApiError> {
    match scoped {
        Scoped::Never => by.check_scope(None)?,
        Scoped::Filtered(scope) => by.check_scope(Some(scope))?,
        Scoped::ByOperation => {}
        Scoped::With(scope) => {
            by.check_scope(Some(scope))?;
            let parameters = request.extract_parts::<RawPathParams>().await.ok();
            let parameters =
                parameters.filter(|_| request.uri().path().starts_with(CONVERSATIONS_PATH));
            by.check_conversation(parameters.iter().flatten().next().map(|(_, id)| id))?;
        }
    }
    Ok(())
}

/// Breaks a streamed response off once its lease has ended.
fn while_valid(context: Arc<Context>, lease: Arc<Lease>, mut response: Response) -> Response {
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    response.extensions_mut().insert(Leased(Arc::downgrade(&lease)));
    let checked =
        move |part| lease.check(&context).map_err(|why| axum::Error::new(why.message)).and(part);
    response.map(|body| Body::from_stream(body.into_data_stream().map(checked)))
}

/// The response of a route that needs no token. Such a handler does not compile with a plain [`Response`], whose body might
/// go on after the access has ended.
pub(crate) struct Public(Response);

impl Public {
    /// A response that is complete before its first byte is sent.
    pub(crate) async fn whole(response: impl IntoResponse) -> Self {
        let (head, body) = response.into_response().into_parts();
        Self(match axum::body::to_bytes(body, usize::MAX).await {
            Ok(bytes) => Response::from_parts(head, bytes.into()),
            Err(why) => ApiError::new(ErrorCode::Internal, why.to_string()).into_response(),
        })
    }

    /// A stream that ends with its lease.
    pub(super) fn leased(context: Arc<Context>, lease: Lease, response: Response) -> Self {
        Self(while_valid(context, Arc::new(lease), response))
    }
}

impl IntoResponse for Public {
    fn into_response(self) -> Response {
        self.0
    }
}

/// Authenticates a request's bearer token.
pub(super) async fn check(
    context: &Context,
    needed: Rights,
    (method, path): (&Method, &str),
    headers: &HeaderMap,
) -> Result<Authenticated, ApiError> {
    let unauthorized = |message: String| ApiError::new(ErrorCode::Unauthorized, message);
    let token = bearer_token(headers)
        .ok_or_else(|| unauthorized(format!("{} Bearer token is required", role_name(needed))))?;
    let is_status = [CLUSTER_PATH, VERDICT_PATH, METRICS_PATH].contains(&path);
    let by = context.authenticate_read(token, needed, is_status).await?;
    if !method.is_safe() {
        by.check_for_change(context)?;
    }
    Ok(by)
}

fn role_name(rights: Rights) -> &'static str {
    match rights {
        Rights::User => "a",
        Rights::Backend => "a backend's or an administrator's",
        Rights::Admin => "an administrator's",
    }
}

/// The token with which a request was made.
pub(crate) fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    bearer(headers.get(AUTHORIZATION)?.to_str().ok()?)
}

/// The token of a `Bearer` authorization. The scheme's case does not matter.
fn bearer(value: &str) -> Option<&str> {
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// CORS for the pages of other nodes and for the allowed origins.
pub(super) fn cors_layer(context: &Arc<Context>) -> CorsLayer {
    let context = Arc::clone(context);
    let is_allowed = move |_: &HeaderValue, request: &Parts| {
        origin::is_origin_allowed(&request.headers, &context)
    };
    let sent = [AUTHORIZATION, CONTENT_TYPE, IF_MATCH, IF_NONE_MATCH, IF_RANGE, RANGE].into_iter();
    let read = [ETAG, LOCATION, RETRY_AFTER, ACCEPT_RANGES, CONTENT_RANGE, CONTENT_DISPOSITION]
        .into_iter();
    CorsLayer::new()
        .allow_origin(AllowOrigin::predicate(is_allowed))
        .allow_methods(AllowMethods::mirror_request())
        .allow_headers(
            sent.chain(tus::REQUEST_HEADERS.map(HeaderName::from_static)).collect::<Vec<_>>(),
        )
        .expose_headers(
            read.chain(tus::RESPONSE_HEADERS.map(HeaderName::from_static)).collect::<Vec<_>>(),
        )
        .max_age(PREFLIGHT_MAX_AGE)
}

/// Ends a request that takes too long, its body included. An upload has deadlines for its progress instead.
pub(super) async fn enforce_timeout(
    State(context): State<Arc<Context>>,
    request: Request,
    next: Next,
) -> Response {
    if is_upload(request.method(), request.uri().path()) {
        return next.run(request).await;
    }
    // Longer than the command timeout, so that the command's own error arrives first.
    let wait = match request.extensions().get().map(MatchedPath::as_str) {
        Some(EVENTS_PATH) => MAX_WAIT,
        Some(route) if crosses_link(route) => SITE_LINK_TIMEOUT,
        _ => Duration::ZERO,
    };
    let time_limit = context.options.request_timeout * 3 / 2 + wait;
    timeout(time_limit, next.run(request)).await.unwrap_or_else(|_| {
        ApiError::new(ErrorCode::DeadlineExceeded, "the request timed out; the outcome is unknown")
            .into_response()
    })
}

/// The request ID from the client or a proxy, or else a new one.
fn request_id(request: &Request) -> HeaderValue {
    let given = request.headers().get(REQUEST_ID).filter(|id| {
        let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.".contains(byte);
        (1..=MAX_REQUEST_ID_BYTES).contains(&id.len()) && id.as_bytes().iter().all(is_plain)
    });
    let new = || HeaderValue::try_from(format!("{:016x}", rand::random::<u64>()));
    given.cloned().or_else(|| new().ok()).unwrap_or(HeaderValue::from_static("-"))
}

/// Counts the response, and assigns the request ID.
pub(super) async fn count(
    State(context): State<Arc<Context>>,
    request: Request,
    next: Next,
) -> Response {
    let route = request
        .extensions()
        .get::<MatchedPath>()
        .map_or_else(|| "none".to_owned(), |path| path.as_str().to_owned());
    // Any text may be a method: those that no route has share a label.
    let method = match request.method().as_str() {
        known @ ("GET" | "HEAD" | "POST" | "PUT" | "DELETE") => known.to_owned(),
        _ => "other".to_owned(),
    };
    let id = request_id(&request);
    let span = tracing::info_span!("request", id = id.to_str().unwrap_or_default());
    let mut response = next.run(request).instrument(span).await;
    response.headers_mut().insert(REQUEST_ID, id);
    context.metrics.http_answered(&method, &route, response.status().as_u16());
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bearer_tokens_are_taken() {
        assert_eq!(bearer("Bearer abc"), Some("abc"));
        assert_eq!(bearer("bearer  abc "), Some("abc"));
        assert_eq!(bearer("Basic abc"), None);
        assert_eq!(bearer("abc"), None);
    }
}

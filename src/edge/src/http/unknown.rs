//! Unknown fields and parameters. They are ignored, but listed in the response, so that a typo does not go unnoticed.

use std::sync::Arc;

use axum::RequestExt as _;
use axum::body::{Body, HttpBody as _, to_bytes};
use axum::extract::{FromRequest, Request};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

/// Limits on the number of reported names, and on the characters of each.
const MAX_NAMES: usize = 16;
const MAX_NAME_CHARS: usize = 64;

/// The names that a request's handler did not know. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct UnknownFields(Arc<Mutex<Found>>);

#[derive(Debug, Default)]
struct Found {
    names: Vec<String>,
    /// Whether an extractor has parsed the query.
    query_read: bool,
}

impl UnknownFields {
    /// The request's collector, or a detached one if it has none.
    pub(super) fn of(request: &axum::http::Extensions) -> Self {
        request.get::<Self>().cloned().unwrap_or_default()
    }

    /// Records an unknown body field or parameter.
    pub(super) fn record(&self, name: &str) {
        let mut found = self.0.lock();
        if found.names.len() < MAX_NAMES {
            found.names.push(name.chars().take(MAX_NAME_CHARS).collect());
        }
    }

    /// Records that the query was parsed and its unknown parameters collected.
    pub(super) fn query_read(&self) {
        self.0.lock().query_read = true;
    }
}

/// Adds `warnings` to the response if the request had unknown names.
pub(super) async fn report(mut request: Request, next: Next) -> Response {
    let unknown = UnknownFields::default();
    request.extensions_mut().insert(unknown.clone());
    let query = request.uri().query().map(str::to_owned);
    let response = next.run(request).await;
    if let Some(query) = query.filter(|_| !unknown.0.lock().query_read) {
        for (name, _) in url::form_urlencoded::parse(query.as_bytes()) {
            unknown.record(&name);
        }
    }
    let names = std::mem::take(&mut unknown.0.lock().names);
    if names.is_empty() { response } else { with_warnings(response, &names).await }
}

async fn with_warnings(response: Response, names: &[String]) -> Response {
    // Only buffered JSON can carry them. Exports and backups remain streams.
    let is_json =
        response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if !is_json || response.body().size_hint().exact().is_none() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let Ok(mut answer) = serde_json::from_slice::<Map<String, Value>>(&bytes) else {
        return Response::from_parts(head, bytes.into());
    };
    let warnings = names.iter().map(|name| format!("`{name}` is unknown and was ignored"));
    answer.insert("warnings".to_owned(), warnings.collect());
    head.headers.remove(CONTENT_LENGTH);
    Response::from_parts(head, Body::from(json!(answer).to_string()))
}

/// The body of a request that needs none: all its fields are unknown. The body of a `GET` or `HEAD` is not read.
pub(crate) struct NoBody;

impl super::route::Describe for NoBody {}

impl<S: Send + Sync> FromRequest<S> for NoBody {
    type Rejection = !;

    async fn from_request(request: Request, _: &S) -> Result<Self, Self::Rejection> {
        if request.method().is_safe() {
            return Ok(Self);
        }
        let unknown = UnknownFields::of(request.extensions());
        let bytes = request.extract::<Bytes, _>().await.unwrap_or_default();
        if let Ok(fields) = serde_json::from_slice::<Map<String, Value>>(&bytes) {
            fields.keys().for_each(|name| unknown.record(name));
        }
        Ok(Self)
    }
}

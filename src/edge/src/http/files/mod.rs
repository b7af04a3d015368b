//! Files: plain uploads ([`plain`]), resumable ones ([`tus`]), and downloads ([`download`]) with their [`headers`].

mod download;
mod headers;
mod manage;
mod plain;
mod store;
pub(super) mod tus;

use axum::body::Body;
use axum::http::header::CONTENT_LENGTH;
use axum::http::{HeaderMap, Method};
use bytes::Bytes;
use futures_util::stream::{BoxStream, StreamExt as _, TryStreamExt as _};
use roost_api::files::{FILES_PATH, UPLOADS_PATH};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_service::errors::error;

use super::route::{Route, group};

pub(super) fn routes() -> Vec<Route> {
    group(
        "files",
        [plain::routes(), tus::routes(), download::routes(), manage::routes(), store::routes()]
            .into_iter()
            .flatten()
            .collect(),
    )
}

/// Marks a file response, which has a progress timeout instead of a total one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Transfer;

/// Whether a request may take any time, as long as it makes progress.
pub(super) fn is_upload(method: &Method, path: &str) -> bool {
    let is_upload = path.strip_prefix(UPLOADS_PATH).is_some_and(|rest| rest.starts_with('/'));
    (path == FILES_PATH || is_upload) && [Method::PATCH, Method::POST].contains(method)
}

/// A header's value, if it is a whole number without a sign.
fn number(headers: &HeaderMap, name: &str) -> Option<u64> {
    let text = headers.get(name)?.to_str().ok()?;
    text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok())?
}

fn content_length(headers: &HeaderMap) -> Option<u64> {
    number(headers, CONTENT_LENGTH.as_str())
}

fn ended_early() -> ErrorBody {
    error(ErrorCode::BadRequest, "the request body ended early")
}

fn bytes_of(body: Body) -> BoxStream<'static, Result<Bytes, ErrorBody>> {
    body.into_data_stream().map_err(|_| ended_early()).boxed()
}

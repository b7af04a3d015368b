//! Compresses long responses for clients that accept gzip.
//!
//! Only routes that are [marked](super::route::Route::compressed) have this. The length of a compressed response can
//! reveal a secret to somebody who chooses the text beside it, so no marked route returns a token, a key or a signed URL.

use std::io::{self, Write as _};

use axum::body::{HttpBody as _, to_bytes};
use axum::extract::Request;
use axum::http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, VARY};
use axum::http::{HeaderMap, HeaderValue};
use axum::middleware::Next;
use axum::response::Response;
use flate2::Compression;
use flate2::write::GzEncoder;
use roost_protocol::ErrorCode;

use super::ApiError;
use crate::limits::MIN_COMPRESSED_BYTES;

/// Whether a request lists an encoding with a weight above zero.
pub(crate) fn accepts(headers: &HeaderMap, encoding: &str) -> bool {
    let lines = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        name.trim().eq_ignore_ascii_case(encoding)
            && weight.bytes().any(|digit| matches!(digit, b'1'..=b'9'))
    })
}

pub(crate) fn gzip(content: &[u8], level: Compression) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(content)?;
    encoder.finish()
}

/// The middleware. It compresses in place, since a response that waited for a thread would be outside the memory budget.
pub(super) async fn compress(request: Request, next: Next) -> Result<Response, ApiError> {
    let is_accepted = accepts(request.headers(), "gzip");
    let mut response = next.run(request).await;
    response.headers_mut().append(VARY, HeaderValue::from_static("accept-encoding"));
    let length = response.body().size_hint().exact();
    if !is_accepted || length.is_none_or(|bytes| bytes < MIN_COMPRESSED_BYTES as u64) {
        return Ok(response);
    }
    let (mut head, body) = response.into_parts();
    let content = to_bytes(body, usize::MAX).await.map_err(io::Error::other);
    let compressed = content
        .and_then(|content| gzip(&content, Compression::fast()))
        .map_err(|why| ApiError::new(ErrorCode::Internal, why.to_string()))?;
    head.headers.remove(CONTENT_LENGTH);
    head.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    Ok(Response::from_parts(head, compressed.into()))
}

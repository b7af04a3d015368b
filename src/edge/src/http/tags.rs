//! Conditional changes of settings (RFC 9110): a `GET` gives an `ETag`, and a `PUT` with `If-Match` is refused if the
//! setting has changed since.

use std::convert::Infallible;

use axum::Json;
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::header::{ETAG, IF_MATCH};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roost_protocol::ErrorCode;
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::ApiError;

/// Names a setting's value, alike on every node.
fn tag(setting: &impl Serialize) -> String {
    let digest = Sha256::digest(serde_json::to_vec(setting).unwrap_or_default());
    format!("\"{}\"", URL_SAFE_NO_PAD.encode(&digest[..16]))
}

/// An answer that shows a setting, with the setting's `ETag`.
pub(super) fn tagged(setting: &impl Serialize, shown: &impl Serialize) -> Response {
    ([(ETAG, tag(setting))], Json(shown)).into_response()
}

/// The values of a request's `If-Match` headers.
pub(super) struct IfMatch(Vec<String>);

impl<S: Sync> FromRequestParts<S> for IfMatch {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let values = parts.headers.get_all(IF_MATCH).iter();
        Ok(Self(values.map(|value| String::from_utf8_lossy(value.as_bytes()).into()).collect()))
    }
}

impl IfMatch {
    /// Refuses a change of a setting whose value is not one that the caller named, if it named any.
    pub(super) fn check(&self, setting: &impl Serialize) -> Result<(), ApiError> {
        let current = tag(setting);
        // A proxy that compresses answers marks their tags as weak.
        let named = self.0.iter().flat_map(|value| value.split(','));
        let mut named = named.map(|tag| tag.trim().trim_start_matches("W/"));
        if self.0.is_empty() || named.any(|tag| tag == current || tag == "*") {
            return Ok(());
        }
        let message = "the setting has changed since it was read: read it again";
        Err(ApiError::new(ErrorCode::BadRequest, message)
            .with_status(StatusCode::PRECONDITION_FAILED))
    }
}

//! Conditional changes of settings (RFC 9110): a `GET` gives an `ETag`, and a `PUT` with `If-Match` is refused if the
//! setting has changed since.

use axum::Json;
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::header::{ETAG, IF_MATCH};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use roost_protocol::ErrorCode;
use roost_service::admin::{ChangeError, Precondition, Tagged};
use serde::Serialize;
use utoipa::ToSchema;

use super::ApiError;
use super::route::{Describe, Shape};

/// A JSON response that shows a setting, with the setting's `ETag`.
pub(super) struct WithETag<T>(pub(super) Tagged<T>);

impl<T: Serialize> IntoResponse for WithETag<T> {
    fn into_response(self) -> Response {
        ([(ETAG, self.0.tag)], Json(self.0.value)).into_response()
    }
}

impl<T: ToSchema> Describe for WithETag<T> {
    fn describe(shape: &mut Shape) {
        Json::<T>::describe(shape);
        shape.response_headers.push(("ETag", "Names the setting's value, for `If-Match`"));
    }
}

/// A request's `If-Match` precondition.
pub(super) struct IfMatch(pub(super) Precondition);

impl<S: Sync> FromRequestParts<S> for IfMatch {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, !> {
        let mut tags = Vec::new();
        for value in parts.headers.get_all(IF_MATCH) {
            let value = String::from_utf8_lossy(value.as_bytes());
            // A proxy that compresses responses marks their tags as weak.
            tags.extend(value.split(',').map(|tag| tag.trim().trim_start_matches("W/").to_owned()));
        }
        let is_any = tags.is_empty() || tags.iter().any(|tag| tag == "*");
        Ok(Self(if is_any { Precondition::Any } else { Precondition::OneOf(tags) }))
    }
}

impl Describe for IfMatch {
    fn describe(shape: &mut Shape) {
        let text =
            "The `ETag` of an earlier read: the change is refused if the setting has changed since";
        shape.header("If-Match", text);
        shape.errors.insert(412);
    }
}

impl From<ChangeError> for ApiError {
    fn from(why: ChangeError) -> Self {
        match why {
            ChangeError::Changed => {
                let message = "the setting has changed since it was read: read it again";
                Self::new(ErrorCode::BadRequest, message)
                    .with_status(StatusCode::PRECONDITION_FAILED)
            }
            ChangeError::Failed(why) => why.into(),
        }
    }
}

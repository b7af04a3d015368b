//! Errors as JSON: `{"error": {"code", "message", "retry", …}}`, with the fitting status.

use axum::Json;
use axum::http::header::{CONNECTION, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use roost_api::ErrorResponse;
use roost_cluster::SubmitError;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_service::errors::{error, submit_error};

/// An error response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ApiError {
    status: StatusCode,
    body: ErrorBody,
}

impl ApiError {
    /// An error with its code's own status.
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        error(code, message).into()
    }

    /// Overrides the status.
    pub(crate) fn with_status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }
}

impl From<ErrorBody> for ApiError {
    fn from(body: ErrorBody) -> Self {
        Self { status: status(body.code), body }
    }
}

impl From<SubmitError> for ApiError {
    fn from(why: SubmitError) -> Self {
        submit_error(&why).into()
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let retry_after_s = self.body.retry_after_ms.map(|ms| ms.div_ceil(1_000));
        let mut response = (self.status, Json(ErrorResponse { error: self.body })).into_response();
        let headers = response.headers_mut();
        if let Some(seconds) = retry_after_s {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        if self.status == StatusCode::PAYLOAD_TOO_LARGE {
            // The rest of the body may be unread, and then the connection takes no further request.
            headers.insert(CONNECTION, HeaderValue::from_static("close"));
        }
        if self.status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// The usual HTTP status of an error code.
pub fn status(code: ErrorCode) -> StatusCode {
    match code {
        ErrorCode::BadRequest | ErrorCode::NotConnected => StatusCode::BAD_REQUEST,
        ErrorCode::Unauthorized => StatusCode::UNAUTHORIZED,
        ErrorCode::Forbidden | ErrorCode::NotAMember | ErrorCode::Blocked => StatusCode::FORBIDDEN,
        ErrorCode::NotFound | ErrorCode::UnknownOperation => StatusCode::NOT_FOUND,
        ErrorCode::AlreadyExists | ErrorCode::ClientIdReused => StatusCode::CONFLICT,
        ErrorCode::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorCode::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        ErrorCode::Overloaded | ErrorCode::NotAvailable => StatusCode::SERVICE_UNAVAILABLE,
        ErrorCode::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        ErrorCode::Internal | ErrorCode::Other => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// The fallback for an unknown path.
pub(crate) async fn no_such_route() -> ApiError {
    ApiError::new(ErrorCode::NotFound, "unknown path; see /openapi.json")
}

/// The fallback for an unsupported method.
pub(crate) async fn no_such_method() -> ApiError {
    ApiError::new(ErrorCode::BadRequest, "method not allowed for this path; see /openapi.json")
        .with_status(StatusCode::METHOD_NOT_ALLOWED)
}

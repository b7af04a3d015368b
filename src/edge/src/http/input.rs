//! Extractors for JSON bodies and parameters. Their errors name the field and never quote its value.

use axum::extract::rejection::BytesRejection;
use axum::extract::{FromRequest, FromRequestParts, RawPathParams, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use bytes::Bytes;
use roost_config::auth::Rights;
use roost_config::quote::excerpt;
use roost_protocol::ErrorCode;
use roost_protocol::limits::MAX_ID_BYTES;
use roost_service::{Authenticated, Proof};
use serde::de::DeserializeOwned;
use serde_path_to_error::Track;
use utoipa::openapi::path::ParameterIn;
use utoipa::{IntoParams, ToSchema};

use super::ApiError;
use super::route::{Describe, Shape};
use super::unknown::UnknownFields;
use crate::limits::MAX_PUBLIC_BODY_BYTES;

/// The parameters in a path.
pub(crate) struct Path<T>(pub(crate) T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        check_lengths(parts).await?;
        let read = axum::extract::Path::from_request_parts(parts, state).await;
        read.map(|path| Self(path.0)).map_err(|_| {
            let message = "a parameter in the path is not valid UTF-8, or is not a number where one is expected";
            ApiError::new(ErrorCode::BadRequest, message)
        })
    }
}

/// Every parameter in a path is an ID or a number.
async fn check_lengths(parts: &mut Parts) -> Result<(), ApiError> {
    let parameters = RawPathParams::from_request_parts(parts, &()).await;
    match parameters.iter().flatten().find(|(_, value)| value.len() > MAX_ID_BYTES) {
        Some((name, _)) => {
            let message = format!("`{name}` in the path is longer than {MAX_ID_BYTES} bytes");
            Err(ApiError::new(ErrorCode::BadRequest, message))
        }
        None => Ok(()),
    }
}

/// A JSON body.
pub(crate) struct JsonBody<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for JsonBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let unknown = UnknownFields::of(request.extensions());
        let bytes =
            Bytes::from_request(request, state).await.map_err(|why| body_read_error(&why))?;
        parse(&bytes, &unknown).map(Self)
    }
}

impl<T: ToSchema> Describe for JsonBody<T> {
    fn describe(shape: &mut Shape) {
        shape.body = Some(shape.refer::<T>());
        shape.errors.extend([400, 413]);
    }
}

fn parse<T: DeserializeOwned>(bytes: &[u8], unknown: &UnknownFields) -> Result<T, ApiError> {
    // serde would accept an array as the struct's fields in order.
    if bytes.trim_ascii_start().starts_with(b"[") {
        return Err(ApiError::new(ErrorCode::BadRequest, "the request body is not a JSON object"));
    }
    let mut json = serde_json::Deserializer::from_slice(bytes);
    let mut track = Track::new();
    let tracked = serde_path_to_error::Deserializer::new(&mut json, &mut track);
    let read = serde_ignored::deserialize(tracked, record_unknown(unknown));
    let body = read.map_err(|why| invalid_body_error(&why, &track.path()))?;
    json.end().map(|()| body).map_err(|_| {
        ApiError::new(
            ErrorCode::BadRequest,
            "the request body has trailing data after the JSON value",
        )
    })
}

/// A callback that records unknown fields. All inputs use this one closure type, so they share deserializer code.
fn record_unknown(unknown: &UnknownFields) -> impl FnMut(serde_ignored::Path<'_>) {
    |path| unknown.record(&path.to_string())
}

/// Only a route without a token can meet the limit here: the guard has [read](super::memory) any other long body.
fn body_read_error(why: &BytesRejection) -> ApiError {
    match why.status() {
        StatusCode::PAYLOAD_TOO_LARGE => body_too_large(MAX_PUBLIC_BODY_BYTES),
        _ => body_ended_early(),
    }
}

pub(super) fn body_too_large(max_bytes: usize) -> ApiError {
    ApiError::new(ErrorCode::TooLarge, format!("the request body is longer than {max_bytes} bytes"))
}

pub(super) fn body_ended_early() -> ApiError {
    ApiError::new(ErrorCode::BadRequest, "the request body ended early")
}

/// An error that names the invalid field.
fn invalid_body_error(why: &serde_json::Error, path: &serde_path_to_error::Path) -> ApiError {
    let text = why.to_string();
    let text = text.rsplit_once(" at line ").map_or(text.as_str(), |(text, _)| text);
    // The keys of a map are part of the path.
    let (first, path) = (path.iter().next(), excerpt(&path.to_string()));
    let message = match (first, text.rsplit_once(", expected ")) {
        _ if !why.is_data() => {
            format!(
                "the request body is not valid JSON (line {}, column {})",
                why.line(),
                why.column()
            )
        }
        _ if text.starts_with("missing field") => text.to_owned(),
        _ if text.starts_with("unknown field") => format!("`{path}` is not a known field"),
        (None, _) => "the request body is not a JSON object".to_owned(),
        // The earlier part of serde's message may quote the value.
        (_, Some((_, "u16" | "u32" | "u64"))) => {
            format!("`{path}` is not a non-negative integer")
        }
        (_, Some((_, expected))) => format!("`{path}` is not {expected}"),
        (_, None) => format!("`{path}` has a wrong type or value"),
    };
    ApiError::new(ErrorCode::BadRequest, message)
}

/// Query parameters.
pub(crate) struct Params<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let unknown = UnknownFields::of(&parts.extensions);
        unknown.query_read();
        let pairs = url::form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes());
        let query = serde_urlencoded::Deserializer::new(pairs);
        let mut track = Track::new();
        let query = serde_path_to_error::Deserializer::new(query, &mut track);
        let read = serde_ignored::deserialize(query, record_unknown(&unknown));
        read.map(Self).map_err(|_| {
            let message = format!("the parameter `{}` is invalid", track.path());
            ApiError::new(ErrorCode::BadRequest, message)
        })
    }
}

impl<T: IntoParams> Describe for Params<T> {
    fn describe(shape: &mut Shape) {
        shape.parameters.extend(T::into_params(|| Some(ParameterIn::Query)));
        shape.errors.insert(400);
    }
}

/// The caller, with a proof of its rights. A route requires the rights of its handler's proof.
pub(crate) struct By<P>(pub(crate) P);

impl<P: Proof, S: Send + Sync> FromRequestParts<S> for By<P> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        let missing = || ApiError::new(ErrorCode::Unauthorized, "a Bearer token is required");
        let caller = parts.extensions.remove::<Authenticated>().ok_or_else(missing)?;
        Ok(Self(P::of(caller)?))
    }
}

impl<P: Proof> Describe for By<P> {
    const RIGHTS: Option<Rights> = Some(P::RIGHTS);
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Deserialize)]
    #[expect(dead_code, reason = "only read by the deserializer")]
    struct Sample {
        secret: u64,
        kind: Option<Kind>,
    }

    #[derive(Debug, Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Kind {
        Group,
        Channel,
    }

    #[test]
    fn an_unusable_body_is_never_quoted_and_its_field_is_named() {
        for (json, named) in [
            ("{}", "missing field `secret`"),
            (r#"{"secret": "hunter2"}"#, "`secret` is not a non-negative integer"),
            (r#"{"secret": 1, "kind": "hunter2"}"#, "`kind` is not `group` or `channel`"),
            (r#"{"secret": -2}"#, "`secret` is not a non-negative integer"),
            ("[\"hunter2\"]", "not a JSON object"),
            (" [1, null]", "not a JSON object"),
            ("\"hunter2\"", "not a JSON object"),
            ("{hunter2}", "not valid JSON (line 1, column 2)"),
            (r#"{"secret": 1} hunter2"#, "trailing data"),
        ] {
            let text = format!("{:?}", parse::<Sample>(json.as_bytes(), &UnknownFields::default()));
            assert!(text.contains(named) && !text.contains("hunter2"), "{json}: {text}");
        }
    }
}

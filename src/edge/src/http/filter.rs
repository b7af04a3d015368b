//! The filter that has a word before a message is stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_protocol::ErrorCode;
use roost_service::errors::bad_request;
use roost_service::events::webhooks::{Networks, check, new_secret};
use roost_service::filter::{Kind, Otherwise, Settings};
use roost_service::settings::active;
use roost_service::settings::change::change;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ApiError;
use super::input::{JsonBody, field};
use super::unknown::NoBody;
use crate::Context;

/// How long the filter may take, in milliseconds: unless it is said, and at most.
const TIMEOUT_MS: (u64, u64) = (1_000, 5_000);
/// Secrets that questions are signed with at a time: the newest, and the one before it.
const SECRETS: usize = 2;

fn missing() -> ApiError {
    ApiError::new(ErrorCode::NotFound, "no filter is set")
}

/// `GET /v1/filter`.
pub(super) async fn show(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    let fresh = active::fresh(&context, context.deadline()).await?;
    let Settings { url, timeout_ms, otherwise, back_ends, kinds, secrets: _ } =
        fresh.filter.as_ref().ok_or_else(missing)?;
    let standing = context.filter.standing();
    Ok(Json(json!({
        "url": url,
        "timeout_ms": timeout_ms,
        "otherwise": otherwise,
        "back_ends": back_ends,
        "kinds": kinds,
        "last_error": standing.error,
        "resting": standing.is_resting(),
    })))
}

#[derive(Deserialize)]
pub(super) struct NewFilter {
    url: String,
    timeout_ms: Option<u64>,
    otherwise: Option<Otherwise>,
    #[serde(default)]
    back_ends: bool,
    #[serde(default)]
    kinds: BTreeSet<Kind>,
}

/// `PUT /v1/filter`: sets the filter, or changes it; a new one's secret is told only here.
pub(super) async fn set(
    State(context): State<Arc<Context>>,
    JsonBody(wanted): JsonBody<NewFilter>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let NewFilter { url, timeout_ms, otherwise, back_ends, kinds } = wanted;
    let networks = Networks::new(&context.options.webhook_networks);
    field("url", check(&url, &networks).map_err(bad_request))?;
    let timeout_ms = timeout_ms.unwrap_or(TIMEOUT_MS.0);
    if !(1..=TIMEOUT_MS.1).contains(&timeout_ms) {
        return Err(
            bad_request(format!("`timeout_ms` must be between 1 and {}", TIMEOUT_MS.1)).into()
        );
    }
    let otherwise = otherwise.unwrap_or(Otherwise::Pass);
    let new = change(&context, Settings::about(), |filter: &mut Option<Settings>| {
        let new = filter.is_none().then(new_secret);
        let secrets =
            filter.take().map_or_else(|| new.iter().cloned().collect(), |known| known.secrets);
        let (url, kinds) = (url.clone(), kinds.clone());
        *filter = Some(Settings { url, secrets, timeout_ms, otherwise, back_ends, kinds });
        Ok::<_, ApiError>(new)
    })
    .await?;
    let status = if new.is_some() { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, Json(json!({ "url": url, "secret": new }))))
}

/// `POST /v1/filter/secret`: another secret; the last one counts until the next change.
pub(super) async fn renew_secret(
    State(context): State<Arc<Context>>,
    _: NoBody,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let secret = new_secret();
    let url = change(&context, Settings::about(), |filter: &mut Option<Settings>| {
        let settings = filter.as_mut().ok_or_else(missing)?;
        settings.secrets.insert(0, secret.clone());
        settings.secrets.truncate(SECRETS);
        Ok::<_, ApiError>(settings.url.clone())
    })
    .await?;
    Ok((StatusCode::CREATED, Json(json!({ "url": url, "secret": secret }))))
}

/// `DELETE /v1/filter`.
pub(super) async fn remove(
    State(context): State<Arc<Context>>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    change(&context, Settings::about(), |filter: &mut Option<Settings>| {
        filter.take().ok_or_else(missing)
    })
    .await?;
    Ok(Json(json!({ "deleted": true })))
}

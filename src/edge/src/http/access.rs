//! Signing devices and users out, and suspending users.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::{Extension, Json};
use roost_cluster::host::unix_ms;
use roost_config::auth::Identity;
use roost_protocol::CompactString;
use roost_service::convert::user_id;
use roost_service::events::submit;
use roost_storage::command::Command;
use roost_storage::model::{DeviceId, UserId};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::ApiError;
use super::input::{Freshness, Params};
use super::unknown::NoBody;
use crate::Context;

/// Revokes the tokens that were issued until now; returns that time and the log index.
///
/// `iat` counts whole seconds, so it returns in the next one: a token that is issued afterwards is valid.
pub(super) async fn revoke(
    context: &Context,
    user: UserId,
    device: Option<DeviceId>,
) -> Result<(u64, u64), ApiError> {
    let at_ms = unix_ms();
    let done = context.submit(Command::SignOut { user, device, at_ms }, context.deadline()).await?;
    let left_ms = (at_ms / 1_000 * 1_000 + 1_000).saturating_sub(unix_ms());
    sleep(Duration::from_millis(left_ms.min(1_000))).await;
    Ok((at_ms, done.index))
}

/// `POST /v1/users/{user}/sign-out`: on all devices.
pub(super) async fn sign_out(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(user): Path<CompactString>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let (at_ms, _) = revoke(&context, user_id(&user)?, None).await?;
    tracing::info!(by = by.user.as_str(), user = user.as_str(), "signed a user out");
    Ok(Json(json!({ "user": user, "signed_out_at_ms": at_ms })))
}

/// `PUT /v1/users/{user}/suspension`.
pub(super) async fn suspend(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(user): Path<CompactString>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    set(&context, &by, user_id(&user)?, true).await
}

/// `DELETE /v1/users/{user}/suspension`.
pub(super) async fn unsuspend(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(user): Path<CompactString>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    set(&context, &by, user_id(&user)?, false).await
}

/// `GET /v1/users/{user}/suspension`.
pub(super) async fn suspension(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Value>, ApiError> {
    show(&context, user_id(&user)?, freshness.local).await
}

async fn set(
    context: &Context,
    by: &Identity,
    user: UserId,
    on: bool,
) -> Result<Json<Value>, ApiError> {
    submit(context, Command::Suspend { user: user.clone(), on }).await?;
    tracing::info!(by = by.user.as_str(), user = user.as_str(), on, "changed a user's suspension");
    show(context, user, false).await
}

async fn show(context: &Context, user: UserId, local: bool) -> Result<Json<Value>, ApiError> {
    context.refreshed(local).await?;
    let whom = user.clone();
    let since_ms = context.reads.view(move |view| view.access(&whom)).await?.suspended_at_ms;
    Ok(Json(json!({ "user": user, "suspended": since_ms.is_some(), "since_ms": since_ms })))
}

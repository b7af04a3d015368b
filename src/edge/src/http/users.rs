//! What a user has: its queue and its devices.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::{Extension, Json};
use roost_config::auth::Identity;
use roost_protocol::limits::MAX_PUSH_TOKEN_BYTES;
use roost_protocol::reply::Page;
use roost_protocol::request::{Conversations, Pull};
use roost_protocol::{CompactString, ConversationOrder, OkBody, WholeAnswer};
use roost_service::commands;
use roost_service::convert::{device_id, device_kind_out, user_id};
use roost_service::errors::bad_request;
use roost_service::events::push::PushToken;
use roost_service::settings::active;
use roost_storage::command::Command;
use roost_storage::model::DeviceId;
use roost_storage::note::About;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ApiError;
use super::conversations::carry_out_deletion;
use super::input::{Freshness, JsonBody, Params};
use super::unknown::NoBody;
use crate::Context;

#[derive(Deserialize)]
pub(super) struct QueueParams {
    #[serde(default)]
    after: u64,
    limit: Option<u32>,
    mark: Option<CompactString>,
    #[serde(default)]
    local: bool,
}

/// `GET /v1/users/{user}/queue`.
pub(super) async fn queue(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    Params(QueueParams { after, limit, mark, local }): Params<QueueParams>,
) -> Result<Json<Page>, ApiError> {
    let user = user_id(&user)?;
    let deadline = context.deadline();
    // A position of a life that is gone says nothing here.
    let known = match &mark {
        Some(mark) => context.reads.gave(mark, deadline).await?,
        None => true,
    };
    let after = if known { after } else { 0 };
    let pull = Pull { after, limit, linearizable: !local, applied: None };
    Ok(Json(context.reads.pull(user, pull, 0, deadline).await?))
}

#[derive(Deserialize)]
pub(super) struct ConversationsParams {
    order: Option<ConversationOrder>,
    after: Option<CompactString>,
    limit: Option<u32>,
    #[serde(default)]
    local: bool,
}

/// `GET /v1/users/{user}/conversations`.
pub(super) async fn conversations(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    Params(ConversationsParams { order, after, limit, local }): Params<ConversationsParams>,
) -> Result<Json<WholeAnswer>, ApiError> {
    let user = user_id(&user)?;
    context.refreshed(local).await?;
    let page = Conversations { order, after, limit, applied: None };
    let page = context.reads.conversations(user.clone(), page).await?;
    Ok(Json(context.reads.whole(user, OkBody::Conversations(page)).await?))
}

/// `GET /v1/users/{user}/devices`.
pub(super) async fn devices(
    State(context): State<Arc<Context>>,
    Path(user): Path<CompactString>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Value>, ApiError> {
    let user = user_id(&user)?;
    context.refreshed(freshness.local).await?;
    let policy = active::load(&context)?.policies.push_tokens;
    let look = context.reads.view(move |view| {
        let mut tokens: BTreeMap<DeviceId, PushToken> = BTreeMap::new();
        for (id, note) in view.notes_of_devices(&user)? {
            tokens.extend(PushToken::read(view, policy, (&user, &id), &note)?.map(|it| (id, it)));
        }
        Ok((view.devices(&user)?, tokens))
    });
    let (devices, tokens) = look.await?;
    let devices: Vec<Value> = devices
        .iter()
        .map(|(id, device)| {
            let mut shown = json!({
                "id": id.as_str(),
                "kind": device_kind_out(device.kind),
                "cursor": device.cursor,
                "registered_at_ms": device.registered_at_ms,
            });
            if let Some(push) = tokens.get(id) {
                shown["push"] = json!(push);
            }
            shown
        })
        .collect();
    Ok(Json(json!({ "devices": devices })))
}

#[derive(Deserialize)]
pub(super) struct Removal {
    #[serde(default)]
    revoke: bool,
}

/// `DELETE /v1/users/{user}/devices/{id}`: its cursor is gone and its connection ends. A token that is
/// still good lets it in again, as a new device, unless it is revoked too.
pub(super) async fn remove_device(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path((user, device)): Path<(CompactString, CompactString)>,
    Params(Removal { revoke }): Params<Removal>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let (user, device) = (user_id(&user)?, device_id(&device)?);
    let removed = if revoke {
        let (_, applied) = context.revoke(user.clone(), Some(device.clone())).await?;
        Json(json!({ "deleted": true, "applied": applied }))
    } else {
        let command = Command::RemoveDevice { user: user.clone(), device: device.clone() };
        carry_out_deletion(&context, command).await?
    };
    let (by, user, device) = (by.user.as_str(), user.as_str(), device.as_str());
    tracing::info!(by, user, device, revoke, "removed a device");
    Ok(removed)
}

/// `PUT /v1/users/{user}/devices/{id}/push`: how the device is notified while it is away.
pub(super) async fn set_push(
    State(context): State<Arc<Context>>,
    Path((user, device)): Path<(CompactString, CompactString)>,
    JsonBody(push): JsonBody<PushToken>,
) -> Result<Json<Value>, ApiError> {
    if push.token.is_empty() || push.token.len() > MAX_PUSH_TOKEN_BYTES {
        return Err(
            bad_request(format!("`token` must have 1 to {MAX_PUSH_TOKEN_BYTES} bytes")).into()
        );
    }
    note_push(&context, &user, &device, Some(push)).await
}

/// `DELETE /v1/users/{user}/devices/{id}/push`: the push service knows the token no more.
pub(super) async fn remove_push(
    State(context): State<Arc<Context>>,
    Path((user, device)): Path<(CompactString, CompactString)>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    note_push(&context, &user, &device, None).await
}

async fn note_push(
    context: &Context,
    user: &str,
    device: &str,
    push: Option<PushToken>,
) -> Result<Json<Value>, ApiError> {
    let about = About::Device(user_id(user)?, device_id(device)?);
    note(context, commands::set_push(about, push.as_ref())?).await
}

/// Hands in a command that notes something.
pub(super) async fn note(context: &Context, command: Command) -> Result<Json<Value>, ApiError> {
    let ok = commands::answer(context.submit(command, context.deadline()).await)?;
    Ok(Json(json!(ok)))
}

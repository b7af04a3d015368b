//! Conversations, their members, and messages on behalf of users.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use roost_cluster::Committed;
use roost_cluster::host::unix_ms;
use roost_config::auth::Identity;
use roost_protocol::reply::{HistoryPage, MembersPage};
use roost_protocol::request::{
    self, Ban, ChangeConversation, ChangeMembers, CreateConversation, History, Mute, SendMessage,
    SetRetention, SetRole,
};
use roost_protocol::{
    self as protocol, CompactString, ConversationKind, ErrorCode, Extras, OkBody, Post, Retention,
    Target, Terms,
};
use roost_service::convert::{
    client_id, conversation_id, conversation_kind_out, message_body, retention_out, role_out,
    terms_out, user_id,
};
use roost_service::errors::unexpected_reply;
use roost_service::{Caller, commands};
use roost_storage::command::{Actor, Attempt, Command, Reply, Revision};
use roost_storage::model::{ConversationId, ConversationRecord, Member, Tone, UserId};
use roost_storage::store::HistoryRange;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ApiError;
use super::input::{Freshness, JsonBody, Params, field};
use super::unknown::NoBody;
use super::users::note;
use crate::Context;

/// Members that a conversation is shown with; all are in pages.
const MEMBERS_NAMED: usize = 5_000;

type Answer = Result<(StatusCode, Json<OkBody>), ApiError>;

#[derive(Deserialize)]
pub(super) struct NewConversation {
    /// The first of the members if it is not named.
    owner: Option<CompactString>,
    kind: ConversationKind,
    #[serde(default)]
    members: Vec<CompactString>,
    name: Option<CompactString>,
    retention: Option<Retention>,
    client_id: Option<CompactString>,
}

/// `POST /v1/conversations`.
pub(super) async fn create(
    State(context): State<Arc<Context>>,
    JsonBody(wanted): JsonBody<NewConversation>,
) -> Answer {
    let owner = wanted.owner.as_ref().or(wanted.members.first()).ok_or_else(|| {
        ApiError::new(
            ErrorCode::BadRequest,
            "`owner` or at least one entry in `members` is required",
        )
    })?;
    let owner = field("owner", user_id(owner))?;
    let members = wanted.members.iter().try_for_each(|member| user_id(member).map(drop));
    field("members", members)?;
    let attempt = Attempt(rand::random());
    let request = CreateConversation {
        kind: wanted.kind,
        members: wanted.members,
        name: wanted.name,
        retention: wanted.retention,
        // Without a name of its own, the request is told from every other.
        client_id: wanted.client_id.unwrap_or_else(|| format!("http-{:016x}", attempt.0).into()),
    };
    carry_out(&context, commands::create(owner, request, attempt)?).await
}

#[derive(Deserialize)]
pub(super) struct NewMessage {
    sender: CompactString,
    client_id: CompactString,
    body: Option<String>,
    body_base64: Option<String>,
    content_type: Option<CompactString>,
    ttl_ms: Option<u64>,
    reply_to: Option<u64>,
    #[serde(default)]
    mentions: Vec<CompactString>,
    #[serde(default)]
    data: BTreeMap<CompactString, CompactString>,
    #[serde(default)]
    silent: bool,
    /// Whether it is the application that speaks, not the sender.
    #[serde(default)]
    system: bool,
}

/// `POST /v1/conversations/{id}/messages`.
pub(super) async fn send(
    State(context): State<Arc<Context>>,
    Path(id): Path<CompactString>,
    JsonBody(wanted): JsonBody<NewMessage>,
) -> Answer {
    let sender = field("sender", user_id(&wanted.sender))?;
    let message = SendMessage {
        target: Target::Conversation(id),
        client_id: wanted.client_id,
        body: message_body(wanted.body, wanted.body_base64)?,
        content_type: wanted.content_type,
        ttl_ms: wanted.ttl_ms,
    };
    let NewMessage { reply_to, mentions, data, silent, system, .. } = wanted;
    let extras = Box::new(Extras { reply_to, mentions, data, silent });
    let tone = if system { Tone::System } else { Tone::Normal };
    let post = Post { message, extras };
    let command = commands::post(sender, post, tone, Attempt(rand::random()))?;
    carry_out(&context, command).await
}

#[derive(Deserialize)]
pub(super) struct Wanted {
    version: Option<u64>,
    name: Option<CompactString>,
    picture: Option<CompactString>,
    data: Option<BTreeMap<CompactString, CompactString>>,
    #[serde(default)]
    terms: Terms,
}

/// `PATCH /v1/conversations/{id}`.
pub(super) async fn change(
    State(context): State<Arc<Context>>,
    Path(conversation): Path<CompactString>,
    JsonBody(Wanted { version, name, picture, data, terms }): JsonBody<Wanted>,
) -> Answer {
    let change = ChangeConversation { conversation, version, name, picture, data, terms };
    carry_out(&context, commands::describe(Actor::Admin, change)?).await
}

#[derive(Deserialize)]
pub(super) struct Kept {
    retention: Retention,
}

/// `PUT /v1/conversations/{id}/retention`: how long it keeps its messages, those that are there too.
pub(super) async fn set_retention(
    State(context): State<Arc<Context>>,
    Path(conversation): Path<CompactString>,
    JsonBody(Kept { retention }): JsonBody<Kept>,
) -> Answer {
    let change = SetRetention { conversation, retention };
    carry_out(&context, commands::retain(Actor::Admin, &change)?).await
}

#[derive(Deserialize)]
pub(super) struct Rights {
    role: protocol::Role,
}

/// `PUT /v1/conversations/{id}/members/{user}/role`.
pub(super) async fn set_role(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    JsonBody(Rights { role }): JsonBody<Rights>,
) -> Answer {
    let change = SetRole { conversation, user, role };
    carry_out(&context, commands::set_role(Actor::Admin, &change)?).await
}

/// `PUT /v1/conversations/{id}/members/{user}`.
pub(super) async fn add_member(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    _: NoBody,
) -> Answer {
    let change = ChangeMembers { conversation, members: vec![user] };
    carry_out(&context, commands::add_members(Actor::Admin, &change)?).await
}

/// `DELETE /v1/conversations/{id}/members/{user}`.
pub(super) async fn remove_member(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    _: NoBody,
) -> Answer {
    let change = ChangeMembers { conversation, members: vec![user] };
    carry_out(&context, commands::remove_members(Actor::Admin, &change)?).await
}

#[derive(Deserialize)]
pub(super) struct Muted {
    /// Until when, in milliseconds since the Unix epoch; until it is taken back by default.
    until_ms: Option<u64>,
}

/// `PUT /v1/conversations/{id}/members/{user}/mute`.
pub(super) async fn mute(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    JsonBody(Muted { until_ms }): JsonBody<Muted>,
) -> Answer {
    let change = Mute { conversation, user, until_ms, on: true };
    carry_out(&context, commands::mute(Actor::Admin, &change)?).await
}

/// `DELETE /v1/conversations/{id}/members/{user}/mute`.
pub(super) async fn unmute(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    _: NoBody,
) -> Answer {
    let change = Mute { conversation, user, until_ms: None, on: false };
    carry_out(&context, commands::mute(Actor::Admin, &change)?).await
}

/// `PUT /v1/conversations/{id}/banned/{user}`.
pub(super) async fn ban(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    _: NoBody,
) -> Answer {
    let change = Ban { conversation, user, on: true };
    carry_out(&context, commands::ban(Actor::Admin, &change)?).await
}

/// `DELETE /v1/conversations/{id}/banned/{user}`.
pub(super) async fn unban(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    _: NoBody,
) -> Answer {
    let change = Ban { conversation, user, on: false };
    carry_out(&context, commands::ban(Actor::Admin, &change)?).await
}

#[derive(Deserialize)]
pub(super) struct Notifications {
    /// Whether the member is notified of messages while away.
    on: bool,
    /// Whether it is still notified of mentions where they are off.
    mentions: Option<bool>,
}

/// `PUT /v1/conversations/{id}/members/{user}/notifications`.
pub(super) async fn set_notifications(
    State(context): State<Arc<Context>>,
    Path((conversation, user)): Path<(CompactString, CompactString)>,
    JsonBody(Notifications { on, mentions }): JsonBody<Notifications>,
) -> Result<Json<Value>, ApiError> {
    let (conversation, user) = (conversation_id(&conversation)?, user_id(&user)?);
    let command = match (on, mentions) {
        (false, Some(true)) => Command::NotifyOfMentions { user, conversation },
        _ => commands::set_notifications(conversation, user, on),
    };
    note(&context, command).await
}

/// Hands a command in; 201 for what is new, 200 for the rest.
async fn carry_out(context: &Context, command: Command) -> Answer {
    let ok = context.execute(Caller::Backend, command).await?;
    let status = match &ok {
        OkBody::Sent(sent) if !sent.duplicate => StatusCode::CREATED,
        OkBody::Created(created) if !created.duplicate => StatusCode::CREATED,
        _ => StatusCode::OK,
    };
    Ok((status, Json(ok)))
}

/// `DELETE /v1/conversations/{id}`.
pub(super) async fn delete(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(id): Path<CompactString>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let conversation = conversation_id(&id)?;
    let deleted =
        carry_out_deletion(&context, Command::DeleteConversation { conversation }).await?;
    tracing::info!(by = by.user.as_str(), conversation = id.as_str(), "deleted a conversation");
    Ok(deleted)
}

/// Hands in a command that deletes something.
pub(super) async fn carry_out_deletion(
    context: &Context,
    command: Command,
) -> Result<Json<Value>, ApiError> {
    match context.submit(command, context.deadline()).await? {
        Committed { reply: Reply::Deleted, index } => {
            Ok(Json(json!({ "deleted": true, "applied": index })))
        }
        _ => Err(unexpected_reply().into()),
    }
}

/// `GET /v1/conversations/{id}`.
pub(super) async fn show(
    State(context): State<Arc<Context>>,
    Path(id): Path<CompactString>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Value>, ApiError> {
    let id = conversation_id(&id)?;
    context.refreshed(freshness.local).await?;
    let applied = context.cluster.applied();
    let wanted = id.clone();
    let found = context.reads.view(move |view| {
        let Some(record) = view.conversation(&wanted)? else { return Ok(None) };
        let members = view.members_after(&wanted, None, MEMBERS_NAMED)?;
        let (count, card) = (view.member_count(&wanted)?, view.card(&wanted)?);
        Ok(Some((record, members, count, card, view.banned(&wanted)?)))
    });
    let not_found = || ApiError::new(ErrorCode::NotFound, "conversation not found");
    let (record, members, count, card, banned) = found.await?.ok_or_else(not_found)?;
    let mut shown = shown(&id, &record, &members, applied);
    shown["member_count"] = json!(count);
    shown["more"] = json!(count > members.len());
    shown["picture"] = json!(card.picture);
    shown["data"] = json!(card.data);
    shown["version"] = json!(card.version);
    shown["pins"] = json!(card.pinned);
    shown["terms"] = json!(terms_out(record.terms));
    shown["banned"] = json!(banned);
    Ok(Json(shown))
}

#[derive(Deserialize)]
pub(super) struct MembersParams {
    after: Option<CompactString>,
    limit: Option<u32>,
    #[serde(default)]
    local: bool,
}

/// `GET /v1/conversations/{id}/members`.
pub(super) async fn members(
    State(context): State<Arc<Context>>,
    Path(conversation): Path<CompactString>,
    Params(MembersParams { after, limit, local }): Params<MembersParams>,
) -> Result<Json<MembersPage>, ApiError> {
    context.refreshed(local).await?;
    let page = request::Members { conversation, after, limit, applied: None };
    Ok(Json(context.reads.members(None, page).await?))
}

#[derive(Deserialize)]
pub(super) struct HistoryParams {
    before: Option<u64>,
    after: Option<u64>,
    limit: Option<u32>,
    #[serde(default)]
    local: bool,
}

/// `GET /v1/conversations/{id}/messages`.
pub(super) async fn messages(
    State(context): State<Arc<Context>>,
    Path(conversation): Path<CompactString>,
    Params(HistoryParams { before, after, limit, local }): Params<HistoryParams>,
) -> Result<Json<HistoryPage>, ApiError> {
    context.refreshed(local).await?;
    let page = History { conversation, before, after, limit, applied: None };
    Ok(Json(context.reads.history(None, page).await?))
}

/// `DELETE /v1/conversations/{id}/messages/{seq}`: takes a message back for all, whoever sent it.
pub(super) async fn recall(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path((id, seq)): Path<(CompactString, u64)>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let conversation = conversation_id(&id)?;
    context.refreshed(false).await?;
    let place = conversation.clone();
    let found = context.reads.view(move |view| {
        let range = HistoryRange::Before(seq.saturating_add(1));
        let page = view.history(&place, None, range, 1, unix_ms())?;
        let Some(message) = page.messages.into_iter().find(|message| message.seq == seq) else {
            return Ok(None);
        };
        // The store knows changes by members alone: the sender, or whoever runs the conversation.
        if view.role_of(&message.sender, &place)?.is_some() {
            return Ok(Some(Some(message.sender)));
        }
        let members = view.members(&place)?;
        let runs = members.iter().find(|(_, member)| member.role.runs());
        Ok(Some(runs.map(|(id, _)| id.clone())))
    });
    let not_found = |what: &str| ApiError::new(ErrorCode::NotFound, what);
    let user = found.await?.ok_or_else(|| not_found("message not found"))?;
    let user = user.ok_or_else(|| not_found("no user remains who could recall this message"))?;
    let attempt = Attempt(rand::random());
    let client_id = field("client_id", client_id(&format!("http-{:016x}", attempt.0)))?;
    // That member may have cleared the message, or have joined after it.
    let is_known = context.cluster.store().rules() >= 7;
    let revision = if is_known { Revision::TakeDown } else { Revision::Recall };
    let command = Command::Revise { user, conversation, seq, client_id, attempt, revision };
    let Committed { index, .. } = context.submit(command, context.deadline()).await?;
    tracing::info!(by = by.user.as_str(), conversation = id.as_str(), seq, "recalled a message");
    Ok(Json(json!({ "deleted": true, "applied": index })))
}

fn shown(
    id: &ConversationId,
    record: &ConversationRecord,
    members: &[(UserId, Member)],
    applied: u64,
) -> Value {
    let members: Vec<Value> = members
        .iter()
        .map(|(user, member)| {
            json!({
                "user": user.as_str(),
                "role": role_out(member.role),
                "joined_at_ms": member.joined_at_ms,
            })
        })
        .collect();
    json!({
        "id": id.as_str(),
        "kind": conversation_kind_out(record.kind),
        "name": record.name,
        "retention": retention_out(record.retention),
        "created_at_ms": record.created_at_ms,
        "tail": record.tail,
        "members": members,
        "applied": applied,
    })
}

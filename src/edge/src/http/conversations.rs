//! Conversations, their members, and messages on behalf of users.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::conversations::{
    Conversation, ConversationChange, HistoryQuery, MembersQuery, MessageChange, NewConversation,
    NewMessage, NewMute, NotificationsChange, RetentionChange, RoleChange,
};
use roost_api::{Deleted, Freshness};
use roost_protocol::reply::{
    Created, Described, HistoryPage, MembersCount, MembersPage, Noted, Sent,
};
use roost_service::Backend;

use super::ApiError;
use super::input::{By, JsonBody, Params, Path};
use super::route::{Route, delete, get, group, patch, post, put};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post("/v1/conversations", "createConversation", create)
            .summary("Create a conversation")
            .ok(200, "It existed already")
            .ok(201, "It is new")
            .errors(&[409, 429]),
        get("/v1/conversations/{id}", "getConversation", show)
            .summary("Read a conversation and its members")
            .ok(200, "The conversation")
            .errors(&[404]),
        patch("/v1/conversations/{id}", "changeConversation", change)
            .summary("Change a conversation's name, picture, data or permissions")
            .details(
                "Omitted fields stay; an empty string clears one. Members get a `conversation` item.",
            )
            .ok(200, "Its version now")
            .errors(&[404, 429]),
        delete("/v1/conversations/{id}", "deleteConversation", remove)
            .summary("Delete a conversation for all of its members")
            .details(
                "Its messages are no longer shown, and its ID is never used again.",
            )
            .ok(200, "It is deleted")
            .errors(&[404, 429]),
        put("/v1/conversations/{id}/retention", "setRetention", set_retention)
            .summary("Change how long a conversation keeps its messages")
            .details(
                "It also applies to existing messages. Deleted messages do not come back.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        get("/v1/conversations/{id}/members", "listMembers", members)
            .summary("Read a page of a conversation's members")
            .ok(200, "The page")
            .errors(&[404]),
        put("/v1/conversations/{id}/members/{user}", "addMember", set_membership::<true>)
            .summary("Add a member; an existing member stays as it is")
            .ok(200, "The member count now")
            .errors(&[404, 413, 429]),
        delete("/v1/conversations/{id}/members/{user}", "removeMember", set_membership::<false>)
            .summary("Remove a member; for a user who is none, nothing changes")
            .ok(200, "The member count now")
            .errors(&[404, 429]),
        put("/v1/conversations/{id}/members/{user}/role", "setRole", set_role)
            .summary("Change a member's role")
            .details(
                "A new owner replaces the previous one, who becomes an admin.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        put("/v1/conversations/{id}/members/{user}/mute", "muteMember", mute)
            .summary("Mute a member, who then cannot write")
            .details(
                "The owner and admins cannot be muted.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        delete("/v1/conversations/{id}/members/{user}/mute", "unmuteMember", unmute)
            .summary("Let a muted member write again")
            .ok(200, "It took effect")
            .errors(&[404, 413, 429]),
        put("/v1/conversations/{id}/banned/{user}", "banUser", set_ban::<true>)
            .summary("Ban a user from a conversation")
            .details(
                "A member is removed. Nobody can add a banned user.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 413, 429]),
        delete("/v1/conversations/{id}/banned/{user}", "unbanUser", set_ban::<false>)
            .summary("End a user's ban")
            .details(
                "The user has to be added again.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 413, 429]),
        put("/v1/conversations/{id}/members/{user}/notifications", "setNotifications", set_notifications)
            .summary("Turn a member's notifications off or on")
            .details(
                "For all of the user's devices. Clients do this themselves with `set_notifications`.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        get("/v1/conversations/{id}/messages", "readHistory", history)
            .summary("Read a page of a conversation's messages")
            .ok(200, "The page")
            .errors(&[404]),
        post("/v1/conversations/{id}/messages", "sendMessage", send)
            .summary("Send a message on behalf of a member, or a system message")
            .ok(200, "An earlier request with this `client_id` had stored it")
            .ok(201, "It is in every member's queue")
            .errors(&[404, 409, 429]),
        patch("/v1/conversations/{id}/messages/{seq}", "editMessage", edit)
            .summary("Change a message's body or data")
            .details("Like its sender's `edit`, whoever sent it. Members get an `edit` item.")
            .ok(200, "It took effect")
            .errors(&[404, 409, 429]),
        delete("/v1/conversations/{id}/messages/{seq}", "recallMessage", recall)
            .summary("Recall a message for all members")
            .details(
                "Like its sender's `recall`, whoever sent it. 404 if it is gone already, or if the conversation has no members.",
            )
            .ok(200, "It is recalled")
            .errors(&[404, 429]),
    ];
    group("conversations", routes)
}

/// 201 for what is new, 200 for a retry.
fn created(duplicate: bool) -> StatusCode {
    if duplicate { StatusCode::OK } else { StatusCode::CREATED }
}

async fn create(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    JsonBody(wanted): JsonBody<NewConversation>,
) -> Result<(StatusCode, Json<Created>), ApiError> {
    let made = context.create_conversation(&by, wanted).await?;
    Ok((created(made.duplicate), Json(made)))
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Conversation>, ApiError> {
    Ok(Json(context.conversation(&by, &id, freshness).await?))
}

async fn change(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<ConversationChange>,
) -> Result<Json<Described>, ApiError> {
    Ok(Json(context.change_conversation(&by, &id, wanted).await?))
}

async fn remove(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    _: NoBody,
) -> Result<Json<Deleted>, ApiError> {
    Ok(Json(context.delete_conversation(&by, &id).await?))
}

async fn set_retention(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<RetentionChange>,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_retention(&by, &id, wanted).await?))
}

async fn members(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    Params(query): Params<MembersQuery>,
) -> Result<Json<MembersPage>, ApiError> {
    Ok(Json(context.members(&by, &id, query).await?))
}

async fn set_membership<const ON: bool>(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    _: NoBody,
) -> Result<Json<MembersCount>, ApiError> {
    Ok(Json(context.set_membership(&by, &id, &user, ON).await?))
}

async fn set_role(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    JsonBody(wanted): JsonBody<RoleChange>,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_role(&by, &id, &user, wanted).await?))
}

async fn mute(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    JsonBody(wanted): JsonBody<NewMute>,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_mute(&by, &id, &user, Some(wanted)).await?))
}

async fn unmute(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    _: NoBody,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_mute(&by, &id, &user, None).await?))
}

async fn set_ban<const ON: bool>(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    _: NoBody,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_ban(&by, &id, &user, ON).await?))
}

async fn set_notifications(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    JsonBody(wanted): JsonBody<NotificationsChange>,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_notifications(&by, &id, &user, wanted).await?))
}

async fn history(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    Params(query): Params<HistoryQuery>,
) -> Result<Json<HistoryPage>, ApiError> {
    Ok(Json(context.history(&by, &id, query).await?))
}

async fn send(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<NewMessage>,
) -> Result<(StatusCode, Json<Sent>), ApiError> {
    let sent = context.send_message(&by, &id, wanted).await?;
    Ok((created(sent.duplicate), Json(sent)))
}

async fn edit(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, seq)): Path<(String, u64)>,
    JsonBody(wanted): JsonBody<MessageChange>,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.edit_message(&by, &id, seq, wanted).await?))
}

async fn recall(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, seq)): Path<(String, u64)>,
    _: NoBody,
) -> Result<Json<Deleted>, ApiError> {
    Ok(Json(context.recall_message(&by, &id, seq).await?))
}

//! Routes for conversations, their members, and messages sent on behalf of users.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::{Extension, Json};
use roost_api::conversations::{
    BAN_PATH, CONVERSATION_PATH, CONVERSATIONS_PATH, CreateRequest, MEMBER_PATH, MEMBERS_PATH,
    MESSAGE_PATH, MESSAGES_PATH, MUTE_PATH, MemberList, NOTIFICATIONS_PATH, NewMute, READERS_PATH,
    REMOVALS_PATH, RETENTION_PATH, ROLE_PATH, SendRequest,
};
use roost_config::auth::Scope;
use roost_protocol::{Created, Done, MembersCount, Sent};
use roost_service::Backend;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::model::UserId;

use super::audit::{Audit, SharedDetails};
use super::bind::bind;
use super::input::{By, JsonBody, Path};
use super::route::{Route, delete, get, group, patch, post, put};
use super::{ApiError, NoBody};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(CONVERSATIONS_PATH, "createConversation", create)
            .scope(Scope::Conversations)
            .summary("Create a conversation")
            .ok(200, "It existed already")
            .ok(201, "It is new")
            .errors(&[409, 429]),
        get(CONVERSATION_PATH, "getConversation", bind!(conversation(&by, &path, query)))
            .compressed()
            .scope(Scope::Read)
            .summary("Read a conversation and its members")
            .ok(200, "The conversation")
            .errors(&[404]),
        patch(CONVERSATION_PATH, "changeConversation", bind!(change_conversation(&by, &path, body)))
            .scope(Scope::Conversations)
            .summary("Change a conversation's name, picture, data, permissions or labels")
            .details(
                "Omitted fields stay; an empty string clears one. Members get a `conversation` item.",
            )
            .ok(200, "Its version now")
            .errors(&[404, 429]),
        delete(CONVERSATION_PATH, "deleteConversation", bind!(delete_conversation(&by, &path)))
            .scope(Scope::Conversations)
            .summary("Delete a conversation for all of its members")
            .details(
                "Its messages are no longer shown, and its ID is never used again.",
            )
            .ok(200, "It is deleted")
            .errors(&[404, 429]),
        put(RETENTION_PATH, "setRetention", bind!(set_retention(&by, &path, body)))
            .scope(Scope::Conversations)
            .summary("Change how long a conversation keeps its messages")
            .details(
                "It also applies to existing messages. Deleted messages do not come back.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        get(MEMBERS_PATH, "listMembers", bind!(members(&by, &path, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of a conversation's members")
            .ok(200, "The page")
            .errors(&[404]),
        post(MEMBERS_PATH, "addMembers", change_members::<true>)
            .scope(Scope::Conversations)
            .summary("Add up to 1,000 members, all or none; existing members stay as they are")
            .ok(200, "The member count now")
            .errors(&[404, 429]),
        post(REMOVALS_PATH, "removeMembers", change_members::<false>)
            .scope(Scope::Conversations)
            .summary("Remove up to 1,000 members; users who are none are skipped")
            .ok(200, "The member count now")
            .errors(&[404, 429]),
        put(MEMBER_PATH, "addMember", change_member::<true>)
            .scope(Scope::Conversations)
            .summary("Add a member; an existing member stays as it is")
            .ok(200, "The member count now")
            .errors(&[404, 413, 429]),
        delete(MEMBER_PATH, "removeMember", change_member::<false>)
            .scope(Scope::Conversations)
            .summary("Remove a member; for a user who is none, nothing changes")
            .ok(200, "The member count now")
            .errors(&[404, 429]),
        put(ROLE_PATH, "setRole", bind!(set_role(&by, &path, &path, body)))
            .scope(Scope::Conversations)
            .summary("Change a member's role")
            .details(
                "A new owner replaces the previous one, who becomes an admin.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        put(MUTE_PATH, "muteMember", mute)
            .scope(Scope::Conversations)
            .summary("Mute a member, who then cannot write")
            .details(
                "The owner and admins cannot be muted.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        delete(MUTE_PATH, "unmuteMember", bind!(set_mute(&by, &path, &path, None)))
            .scope(Scope::Conversations)
            .summary("Let a muted member write again")
            .ok(200, "It took effect")
            .errors(&[404, 413, 429]),
        put(BAN_PATH, "banUser", bind!(set_ban(&by, &path, &path, true)))
            .scope(Scope::Conversations)
            .summary("Ban a user from a conversation")
            .details(
                "A member is removed. Nobody can add a banned user.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 413, 429]),
        delete(BAN_PATH, "unbanUser", bind!(set_ban(&by, &path, &path, false)))
            .scope(Scope::Conversations)
            .summary("End a user's ban")
            .details(
                "The user has to be added again.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 413, 429]),
        put(NOTIFICATIONS_PATH, "setNotifications", bind!(set_notifications(&by, &path, &path, body)))
            .scope(Scope::Conversations)
            .summary("Turn a member's notifications off or on")
            .details(
                "For all of the user's devices. Clients do this themselves with `set_notifications`.",
            )
            .ok(200, "It took effect")
            .errors(&[404, 429]),
        get(MESSAGES_PATH, "readHistory", bind!(history(&by, &path, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of a conversation's messages")
            .ok(200, "The page")
            .errors(&[404]),
        post(MESSAGES_PATH, "sendMessage", send)
            .scope(Scope::Send)
            .audit(Audit::Never)
            .summary("Send a message on behalf of a member, or a system message")
            .ok(200, "An earlier request with this `client_id` had stored it")
            .ok(201, "It is in every member's queue")
            .errors(&[404, 409, 429]),
        patch(MESSAGE_PATH, "editMessage", bind!(edit_message(&by, &path, path, body)))
            .scope(Scope::Send)
            .summary("Change a message's body or data")
            .details("Like its sender's `edit`, whoever sent it. Members get an `edit` item.")
            .ok(200, "It took effect")
            .errors(&[404, 409, 429]),
        delete(MESSAGE_PATH, "recallMessage", bind!(recall_message(&by, &path, path)))
            .scope(Scope::Send)
            .summary("Recall a message for all members")
            .details(
                "Like its sender's `recall`, whoever sent it. 404 if it is gone already, or if the conversation has no members.",
            )
            .ok(200, "It is recalled")
            .errors(&[404, 429]),
        get(READERS_PATH, "listReaders", bind!(readers(&by, &path, path, query)))
            .compressed()
            .scope(Scope::Read)
            .summary("Count and list the members who have read a message, or have not")
            .ok(200, "The page")
            .errors(&[404]),
    ];
    group("conversations", routes)
}

/// 201 for what is new, 200 for a retry.
fn created(duplicate: bool) -> StatusCode {
    if duplicate { StatusCode::OK } else { StatusCode::CREATED }
}

async fn change_member<const ADDS: bool>(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    _: NoBody,
) -> Result<Json<MembersCount>, ApiError> {
    Ok(Json(context.set_membership(&by, &id, vec![user.into()], ADDS).await?))
}

async fn change_members<const ADDS: bool>(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    Extension(details): Extension<SharedDetails>,
    JsonBody(MemberList { members }): JsonBody<MemberList>,
) -> Result<Json<MembersCount>, ApiError> {
    // Before the change, which may take effect although the client disconnects. Only what can be a valid request is named.
    let named =
        members.iter().take(MAX_MEMBERS_PER_COMMAND).filter(|it| UserId::new(it.as_str()).is_ok());
    details.lock().users = named.map(ToString::to_string).collect();
    Ok(Json(context.set_membership(&by, &id, members, ADDS).await?))
}

async fn create(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Extension(details): Extension<SharedDetails>,
    JsonBody(request): JsonBody<CreateRequest>,
) -> Result<(StatusCode, Json<Created>), ApiError> {
    let members = request.members.join(",");
    let result = context.create_conversation(&by, request).await?;
    details.lock().subject = Some(format!("{} [{members}]", result.conversation));
    Ok((created(result.duplicate), Json(result)))
}

async fn mute(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((id, user)): Path<(String, String)>,
    JsonBody(request): JsonBody<NewMute>,
) -> Result<Json<Done>, ApiError> {
    Ok(Json(context.set_mute(&by, &id, &user, Some(request)).await?))
}

async fn send(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    JsonBody(request): JsonBody<SendRequest>,
) -> Result<(StatusCode, Json<Sent>), ApiError> {
    let sent = context.send_message(&by, &id, request).await?;
    Ok((created(sent.duplicate), Json(sent)))
}

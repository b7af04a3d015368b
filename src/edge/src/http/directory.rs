//! Lists of all users and conversations, and who is online.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::Freshness;
use roost_api::directory::{
    AllConversationsQuery, AllUsersQuery, ConversationEntries, PresenceQuery, Presences,
    UserEntries, UserPresence,
};
use roost_service::Backend;

use super::ApiError;
use super::input::{By, Params, Path};
use super::route::{Route, get, group};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let conversations = vec![
        get("/v1/conversations", "findConversations", conversations)
            .summary("Read a page of all conversations, or find one by its key")
            .details("In the order of their IDs, unless a filter has its own. At most one filter is allowed.")
            .ok(200, "The page")
            .errors(&[413]),
    ];
    let users = vec![
        get("/v1/users", "findUsers", users)
            .summary("Read a page of all users")
            .details("In the order of their IDs, unless a filter has its own. At most one filter is allowed.")
            .ok(200, "The page")
            .errors(&[413]),
        get("/v1/presence", "readPresence", presence)
            .summary("Read whether users are online, and when they were last seen")
            .details("Blocks and the `presence` policy do not apply to backends.")
            .ok(200, "Their presence")
            .errors(&[413]),
        get("/v1/users/{user}/presence", "readUserPresence", user_presence)
            .summary("Read whether a user is online, and when it was last seen")
            .ok(200, "Its presence"),
    ];
    group("conversations", conversations).into_iter().chain(group("users", users)).collect()
}

async fn conversations(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Params(query): Params<AllConversationsQuery>,
) -> Result<Json<ConversationEntries>, ApiError> {
    Ok(Json(context.list_conversations(&by, query).await?))
}

async fn users(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Params(query): Params<AllUsersQuery>,
) -> Result<Json<UserEntries>, ApiError> {
    Ok(Json(context.list_users(&by, query).await?))
}

async fn presence(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Params(query): Params<PresenceQuery>,
) -> Result<Json<Presences>, ApiError> {
    Ok(Json(context.presence(&by, query).await?))
}

async fn user_presence(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<UserPresence>, ApiError> {
    Ok(Json(context.user_presence(&by, &user, freshness).await?))
}

//! What a user has: a queue, conversations and devices. Also requests on a user's behalf.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::users::{
    ConversationList, ConversationsQuery, DeviceRemoval, Devices, PushRegistration, QueueQuery,
    UserRequest, UserResponse,
};
use roost_api::{Deleted, Freshness};
use roost_protocol::reply::{Noted, Page};
use roost_service::Backend;

use super::ApiError;
use super::input::{By, JsonBody, Params, Path};
use super::route::{Route, delete, get, group, post, put};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post("/v1/users/{user}/requests", "requestAsUser", request)
            .summary("Do on behalf of a user what the user could do")
            .details(
                "One operation of the client protocol, by name, with its fields; the response is the protocol's `ok`. \
                 With it a backend edits, reads, reacts, leaves or lists for a user who is not connected. Operations \
                 that concern a device or a connection (`connect`, `ack`, `ping`, `set_push`, `presence`) are \
                 refused.",
            )
            .ok(200, "It is done")
            .errors(&[404, 409, 429]),
        get("/v1/users/{user}/queue", "pullQueue", queue)
            .summary("Read a page of a user's queue")
            .ok(200, "The page"),
        get("/v1/users/{user}/conversations", "listConversations", conversations)
            .summary("Read a page of a user's conversations")
            .ok(200, "The page"),
        get("/v1/users/{user}/devices", "listDevices", devices)
            .summary("List a user's devices and their cursors")
            .ok(200, "The devices"),
        delete("/v1/users/{user}/devices/{id}", "removeDevice", remove_device)
            .summary("Remove a device and its cursor, and end its connection")
            .details(
                "A token that is still valid lets the device in again, as a new one, unless `revoke` is set.",
            )
            .ok(200, "It is removed")
            .errors(&[404]),
        put("/v1/users/{user}/devices/{id}/push", "setPush", set_push)
            .summary("Set how a device is notified while it is offline")
            .details(
                "Clients do this themselves with `set_push`. It is removed with the device.",
            )
            .ok(200, "It took effect")
            .errors(&[404]),
        delete("/v1/users/{user}/devices/{id}/push", "removePush", remove_push)
            .summary("Stop notifying a device")
            .details(
                "For tokens that the push service no longer knows.",
            )
            .ok(200, "It took effect")
            .errors(&[404]),
    ];
    group("users", routes)
}

async fn request(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    JsonBody(request): JsonBody<UserRequest>,
) -> Result<Json<UserResponse>, ApiError> {
    Ok(Json(context.request_as_user(&by, &user, request).await?))
}

async fn queue(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(query): Params<QueueQuery>,
) -> Result<Json<Page>, ApiError> {
    Ok(Json(context.pull_queue(&by, &user, query).await?))
}

async fn conversations(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(query): Params<ConversationsQuery>,
) -> Result<Json<ConversationList>, ApiError> {
    Ok(Json(context.conversations(&by, &user, query).await?))
}

async fn devices(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Devices>, ApiError> {
    Ok(Json(context.devices(&by, &user, freshness).await?))
}

async fn remove_device(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((user, device)): Path<(String, String)>,
    Params(removal): Params<DeviceRemoval>,
    _: NoBody,
) -> Result<Json<Deleted>, ApiError> {
    Ok(Json(context.remove_device(&by, &user, &device, removal).await?))
}

async fn set_push(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((user, device)): Path<(String, String)>,
    JsonBody(push): JsonBody<PushRegistration>,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_push(&by, &user, &device, Some(push)).await?))
}

async fn remove_push(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path((user, device)): Path<(String, String)>,
    _: NoBody,
) -> Result<Json<Noted>, ApiError> {
    Ok(Json(context.set_push(&by, &user, &device, None).await?))
}

//! Routes for a user's queue, conversations and devices, and for requests on a user's behalf.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use roost_api::Deleted;
use roost_api::queues::QUEUE_PATH;
use roost_api::users::{
    DEVICE_PATH, DEVICE_PUSH_PATH, DEVICES_PATH, LOGOUT_PATH, Logout, REQUESTS_PATH, RequestQuery,
    USER_CONVERSATIONS_PATH, UserRequest, UserResponse,
};
use roost_config::auth::Scope;
use roost_service::Backend;
use roost_service::requests::access;
use roost_service::requests::backend::decode;

use super::ApiError;
use super::audit::{Audit, SharedDetails};
use super::bind::bind;
use super::input::{By, JsonBody, Params, Path};
use super::route::{Route, delete, get, group, post, put};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(REQUESTS_PATH, "requestAsUser", request_as_user)
            .scope_of_operation()
            .audit(Audit::PerRoute)
            .summary("Do on behalf of a user what the user could do")
            .details(
                "One operation of the client protocol, by name, with its fields; the response is the protocol's `ok`. \
                 With it a backend edits, reads, reacts, leaves or lists for a user who is not connected. Operations \
                 that concern a device or a connection (`connect`, `ack`, `ping`, `set_push`, `presence`) are \
                 refused.",
            )
            .ok(200, "It is done")
            .errors(&[404, 409, 429]),
        get(QUEUE_PATH, "pullQueue", bind!(pull_queue(&by, &path, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of a user's queue")
            .ok(200, "The page"),
        get(USER_CONVERSATIONS_PATH, "listConversations", bind!(conversations(&by, &path, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of a user's conversations")
            .ok(200, "The page"),
        get(DEVICES_PATH, "listDevices", bind!(devices(&by, &path, query)))
            .scope(Scope::Users)
            .summary("List a user's devices and their cursors")
            .ok(200, "The devices"),
        delete(DEVICE_PATH, "removeDevice", bind!(remove_device(&by, &path, &path, query)))
            .scope(Scope::Users)
            .summary("Remove a device and its cursor, and end its connection")
            .details(
                "A token that is still valid lets the device in again, as a new one, unless `revoke` is set.",
            )
            .ok(200, "It is removed")
            .errors(&[404]),
        post(LOGOUT_PATH, "logout", logout)
            .audit(Audit::Never)
            .summary("Remove the device that a logout key names")
            .details("It needs no token, so that a logout made offline can be completed later.")
            .ok(200, "The device is gone; `deleted` is false if it already was")
            .errors(&[403, 503]),
        put(DEVICE_PUSH_PATH, "setPush", bind!(set_push(&by, &path, &path, Some(body))))
            .scope(Scope::Users)
            .summary("Set how a device is notified while it is offline")
            .details(
                "Clients do this themselves with `set_push`. It is removed with the device.",
            )
            .ok(200, "It took effect")
            .errors(&[404]),
        delete(DEVICE_PUSH_PATH, "removePush", bind!(set_push(&by, &path, &path, None)))
            .scope(Scope::Users)
            .summary("Stop notifying a device")
            .details(
                "For tokens that the push service no longer knows.",
            )
            .ok(200, "It took effect")
            .errors(&[404]),
    ];
    group("users", routes)
}

async fn request_as_user(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(query): Params<RequestQuery>,
    Extension(details): Extension<SharedDetails>,
    JsonBody(body): JsonBody<UserRequest>,
) -> Result<Json<UserResponse>, ApiError> {
    let mut fields = body.0;
    let request = decode(&mut fields)?;
    let access = access::of(&request);
    let is_allowed = by.check_scope(access.scope).is_ok();
    let audit = if is_allowed { access.audit } else { Audit::PerPath };
    details.lock().audit = Some(audit);
    if audit != Audit::Never {
        let name = request.kind().as_str();
        let ids = ["conversation", "user", "members"].map(|id| fields.get(name)?.get(id));
        let words: Vec<_> = ids.into_iter().flatten().map(ToString::to_string).collect();
        details.lock().subject =
            Some(format!("{name} {}", words.join(" ")).trim_end().replace('"', ""));
    }
    Ok(Json(context.request_as_user(&by, &user, request, query.as_backend).await?))
}

async fn logout(
    State(context): State<Arc<Context>>,
    JsonBody(logout): JsonBody<Logout>,
) -> Result<Json<Deleted>, ApiError> {
    Ok(Json(context.logout(&logout.key).await?))
}

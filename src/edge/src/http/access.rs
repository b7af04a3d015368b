//! Signing users out, and suspending them.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::Freshness;
use roost_api::access::{SignedOut, Suspension};
use roost_service::Backend;

use super::ApiError;
use super::input::{By, Params, Path};
use super::route::{Route, delete, get, group, post, put};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post("/v1/users/{user}/sign-out", "signOut", sign_out)
            .summary("Sign a user out on all devices")
            .details(
                "Ends the user's connections, removes its push tokens, and revokes all tokens issued until now, including \
                 those without `iat`. Devices keep their cursors. Takes up to a second, so that a token issued after the \
                 response is valid.",
            )
            .ok(200, "The user is signed out")
            .errors(&[404]),
        get("/v1/users/{user}/suspension", "showSuspension", suspension)
            .summary("Read whether a user is suspended")
            .ok(200, "The suspension"),
        put("/v1/users/{user}/suspension", "suspendUser", set::<true>)
            .summary("Suspend a user")
            .details(
                "Ends the user's connections and refuses its tokens. It gets no push notifications, and its replies as a \
                 bot are dropped. Messages to it are kept.",
            )
            .ok(200, "The user is suspended")
            .errors(&[404]),
        delete("/v1/users/{user}/suspension", "unsuspendUser", set::<false>)
            .summary("End a user's suspension")
            .ok(200, "The user may connect"),
    ];
    group("users", routes)
}

async fn sign_out(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    _: NoBody,
) -> Result<Json<SignedOut>, ApiError> {
    Ok(Json(context.sign_out(&by, &user).await?))
}

async fn suspension(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Suspension>, ApiError> {
    Ok(Json(context.suspension(&by, &user, freshness).await?))
}

async fn set<const ON: bool>(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(user): Path<String>,
    _: NoBody,
) -> Result<Json<Suspension>, ApiError> {
    Ok(Json(context.set_suspension(&by, &user, ON).await?))
}

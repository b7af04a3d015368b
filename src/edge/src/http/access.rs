//! Routes that sign out and suspend users.

use roost_api::access::{SIGN_OUT_PATH, SUSPENSION_PATH};

use super::bind::bind;
use super::route::{Route, delete, get, group, post, put};

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(SIGN_OUT_PATH, "signOut", bind!(sign_out(&by, &path)))
            .summary("Sign a user out on all devices")
            .details(
                "Ends the user's connections, removes its push tokens, and revokes all tokens issued until now, including \
                 those without `iat`. Devices keep their cursors. Takes up to a second, so that a token issued after the \
                 response is valid.",
            )
            .ok(200, "The user is signed out")
            .errors(&[404]),
        get(SUSPENSION_PATH, "showSuspension", bind!(suspension(&by, &path, query)))
            .summary("Read whether a user is suspended")
            .ok(200, "The suspension"),
        put(SUSPENSION_PATH, "suspendUser", bind!(set_suspension(&by, &path, true)))
            .summary("Suspend a user")
            .details(
                "Ends the user's connections and refuses its tokens. It gets no push notifications, and its replies as a \
                 bot are dropped. Messages to it are kept.",
            )
            .ok(200, "The user is suspended")
            .errors(&[404]),
        delete(SUSPENSION_PATH, "unsuspendUser", bind!(set_suspension(&by, &path, false)))
            .summary("End a user's suspension")
            .ok(200, "The user may connect"),
    ];
    group("users", routes)
}

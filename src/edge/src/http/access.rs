//! Routes that sign out and suspend users, and revoke what has leaked.

use roost_api::access::{
    REVOKE_FILE_URLS_PATH, REVOKE_LOGOUT_KEYS_PATH, REVOKE_NAME_PATH, REVOKE_USER_TOKENS_PATH,
    SIGN_OUT_PATH, SUSPENSION_PATH,
};
use roost_config::auth::Scope;

use super::bind::bind;
use super::route::{Route, delete, get, group, post, put};
use roost_api::access::GUEST_PATH;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        post(SIGN_OUT_PATH, "signOut", bind!(sign_out(&by, &path)))
            .scope(Scope::Users)
            .summary("Sign a user out on all devices")
            .details(
                "Ends the user's connections, removes its push tokens, and revokes all tokens issued until now, including \
                 those without `iat`. Devices keep their cursors. Takes up to a second, so that a token issued after the \
                 response is valid.",
            )
            .ok(200, "The user is signed out")
            .errors(&[404]),
        get(SUSPENSION_PATH, "showSuspension", bind!(suspension(&by, &path, query)))
            .scope(Scope::Users)
            .summary("Read whether a user is suspended")
            .ok(200, "The suspension"),
        put(SUSPENSION_PATH, "suspendUser", bind!(set_suspension(&by, &path, true)))
            .scope(Scope::Users)
            .summary("Suspend a user")
            .details(
                "Ends the user's connections and refuses its tokens. It gets no push notifications, and its replies as a \
                 bot are dropped. Messages to it are kept.",
            )
            .ok(200, "The user is suspended")
            .errors(&[404]),
        delete(SUSPENSION_PATH, "unsuspendUser", bind!(set_suspension(&by, &path, false)))
            .scope(Scope::Users)
            .summary("End a user's suspension")
            .ok(200, "The user may connect"),
        put(GUEST_PATH, "setGuest", bind!(set_guest(&by, &path, Some(body))))
            .summary("Make a user a guest, or change when its access ends")
            .details("It stays in the conversations that it has.")
            .ok(200, "It is a guest")
            .errors(&[404]),
        delete(GUEST_PATH, "endGuest", bind!(set_guest(&by, &path, None)))
            .summary("Make a guest an ordinary user")
            .ok(200, "It is no guest")
            .errors(&[404]),
    ];
    group("users", routes)
}

pub(super) fn revocation_routes() -> Vec<Route> {
    let routes = vec![
        post(REVOKE_NAME_PATH, "revokeName", bind!(revoke_name(&by, &path)))
            .summary("Revoke a name's tokens, and all that they have issued")
            .details(
                "Signs the name out. Also revokes the user tokens, sign-in links, consoles and file URLs that its backend \
                 and administrator tokens have obtained. A token that is issued after the response is valid.",
            )
            .ok(200, "They are revoked")
            .errors(&[413]),
        post(REVOKE_USER_TOKENS_PATH, "revokeUserTokens", bind!(revoke_user_tokens(&by)))
            .summary("Revoke all user tokens that the cluster has signed, and all file URLs")
            .details("Tokens that the application or an identity provider has signed stay valid.")
            .ok(200, "They are revoked"),
        post(REVOKE_FILE_URLS_PATH, "revokeFileUrls", bind!(revoke_file_urls(&by)))
            .summary("Revoke all file URLs, and replace their key")
            .ok(200, "They are revoked"),
        post(REVOKE_LOGOUT_KEYS_PATH, "revokeLogoutKeys", bind!(revoke_logout_keys(&by)))
            .summary("Revoke all logout keys, and replace the key that signs them")
            .details("A device gets a new one when it next connects. A logout that is still pending no longer removes its device.")
            .ok(200, "They are revoked"),
    ];
    group("tokens", routes)
}

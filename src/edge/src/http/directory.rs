//! Routes that list users, conversations and online users.

use roost_api::conversations::CONVERSATIONS_PATH;
use roost_api::directory::{PRESENCE_PATH, USER_LOOKUPS_PATH, USER_PRESENCE_PATH, USERS_PATH};
use roost_config::auth::Scope;

use super::audit::Audit;
use super::bind::bind;
use super::route::{Route, get, group, post};

pub(super) fn routes() -> Vec<Route> {
    let conversations = vec![
        get(CONVERSATIONS_PATH, "findConversations", bind!(list_conversations(&by, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of all conversations, or find one by its key")
            .details("In the order of their IDs, unless a filter has its own. At most one filter is allowed.")
            .ok(200, "The page")
            .errors(&[413]),
    ];
    let users = vec![
        get(USERS_PATH, "findUsers", bind!(list_users(&by, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read a page of all users")
            .details("In the order of their IDs, unless a filter has its own. At most one filter is allowed.")
            .ok(200, "The page")
            .errors(&[413]),
        post(USER_LOOKUPS_PATH, "lookUpUsers", bind!(sign_in.look_up_users(&by, body))).read()
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerRoute)
            .summary("Read whether users exist, their names, and who else may be meant")
            .ok(200, "Their states")
            .errors(&[413]),
        get(PRESENCE_PATH, "readPresence", bind!(presence(&by, query)))
            .compressed()
            .scope(Scope::Read)
            .audit(Audit::PerPath)
            .summary("Read whether users are online, and when they were last seen")
            .details("Blocks and the `presence` policy do not apply to backends.")
            .ok(200, "Their presence")
            .errors(&[413]),
        get(USER_PRESENCE_PATH, "readUserPresence", bind!(user_presence(&by, &path, query)))
            .scope(Scope::Read)
            .summary("Read whether a user is online, and when it was last seen")
            .ok(200, "Its presence"),
    ];
    group("conversations", conversations).into_iter().chain(group("users", users)).collect()
}

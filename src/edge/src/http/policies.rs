//! Routes for the cluster's user policies, users' own limits, and their usage.

use roost_api::policies::{POLICIES_PATH, PRESET_PATH};
use roost_api::usage::{USAGE_PATH, USER_LIMITS_PATH};
use roost_config::auth::Scope;

use super::bind::bind;
use super::route::{Route, get, group, put};
use super::tags::WithETag;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(POLICIES_PATH, "showPolicies", bind!(policies(&by), WithETag))
            .summary("Read the policies on what users may do")
            .ok(200, "The policies"),
        put(POLICIES_PATH, "setPolicies", bind!(set_policies(&by, &if_match, body), WithETag))
            .summary("Set the policies on what users may do")
            .details("For all nodes at once. What is not named returns to its default.")
            .ok(200, "The new policies"),
        get(PRESET_PATH, "showPreset", bind!(preset(&by, &path), WithETag))
            .summary("Read the policies as a preset would leave them")
            .details(
                "`public` is for open sign-up, and keeps stricter values. `unlimited` removes all limits, for load tests, and \
                 `limited` gives those that are not set their defaults. Nothing is changed: to apply it, `PUT` the \
                 result to `/v1/policies`, with its `ETag` as `If-Match`.",
            )
            .ok(200, "The policies")
            .errors(&[404]),
        get(USAGE_PATH, "showUsage", bind!(usage(&by)))
            .summary("List the users who cost most")
            .details("By the requests of their own devices and tokens, at all nodes. A restart resets a node's counts.")
            .ok(200, "The users"),
    ];
    let users = vec![
        get(USER_LIMITS_PATH, "showUserLimits", bind!(user_limits(&by, &path, query)))
            .scope(Scope::Users)
            .summary("Read a user's own limits")
            .ok(200, "The limits"),
        put(USER_LIMITS_PATH, "setUserLimits", bind!(set_user_limits(&by, &path, body)))
            .scope(Scope::Users)
            .summary("Raise or lower a user's limits")
            .details("What is not named returns to the policy's value. A changed limit starts with its full allowance.")
            .ok(200, "The new limits")
            .errors(&[404]),
    ];
    group("cluster", routes).into_iter().chain(group("users", users)).collect()
}

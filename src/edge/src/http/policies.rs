//! Routes for the cluster's user policies.

use roost_api::policies::POLICIES_PATH;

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
    ];
    group("cluster", routes)
}

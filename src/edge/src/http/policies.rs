//! The policies on what users may do.

use std::sync::Arc;

use axum::extract::State;
use roost_api::policies::Policies;
use roost_service::Admin;

use super::ApiError;
use super::input::{By, JsonBody};
use super::route::{Route, get, group, put};
use super::tags::{IfMatch, WithETag};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get("/v1/policies", "showPolicies", show)
            .summary("Read the policies on what users may do")
            .ok(200, "The policies"),
        put("/v1/policies", "setPolicies", set)
            .summary("Set the policies on what users may do")
            .details("For all nodes at once. What is not named returns to its default.")
            .ok(200, "The new policies"),
    ];
    group("cluster", routes)
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<WithETag<Policies>, ApiError> {
    Ok(WithETag(context.policies(&by).await?))
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    IfMatch(expected): IfMatch,
    JsonBody(wanted): JsonBody<Policies>,
) -> Result<WithETag<Policies>, ApiError> {
    Ok(WithETag(context.set_policies(&by, &expected, wanted).await?))
}

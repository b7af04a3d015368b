//! The limits of users' queues, and dry runs of limits and retentions.
//!
//! A dry run is a route of its own rather than a parameter, which an older node would ignore and then delete.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::Removed;
use roost_api::queues::{
    QueueLimits, QueueOwner, RetentionDryRun, RetentionForecast, TrimForecast,
};
use roost_service::{Admin, Backend};

use super::ApiError;
use super::input::{By, JsonBody, Params, Path};
use super::route::{Route, delete, get, group, post, put};
use super::tags::{IfMatch, WithETag};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let cluster = vec![
        get("/v1/queues", "showQueues", show)
            .summary("Read the limits of queues")
            .ok(200, "The limits"),
        put("/v1/queues", "keepQueues", set)
            .summary("Set the limits of users' queues")
            .details("For all queues that have no limits of their own. What is not named has no limit. The oldest items are \
                 trimmed first, within seconds.")
            .ok(200, "The new limits"),
        post("/v1/queues/dry-run", "dryRunQueues", dry_run)
            .summary("Count what queue limits would delete")
            .details("Of all queues that have no limits of their own. Nothing is changed.")
            .ok(200, "The count"),
    ];
    let users = vec![
        put("/v1/users/{user}/queue", "keepQueue", set_one)
            .summary("Set the limits of a user's queue")
            .details("They replace the default for all. The oldest items are trimmed first, within seconds. `GET /v1/queues?user=` \
                 reads them, with their `ETag`.")
            .ok(200, "The new limits"),
        delete("/v1/users/{user}/queue", "unkeepQueue", unset_one)
            .summary("Return a user's queue to the default limits")
            .ok(200, "It has the default limits"),
        post("/v1/users/{user}/queue/dry-run", "dryRunQueue", dry_run_one)
            .summary("Count what limits would delete from a user's queue")
            .details("Instead of its current limits. Nothing is changed.")
            .ok(200, "The count"),
    ];
    let conversations = vec![
        post("/v1/conversations/{id}/retention/dry-run", "dryRunRetention", dry_run_retention)
            .summary("Count what a retention would delete")
            .details("Of the messages that the conversation keeps now. Nothing is changed.")
            .ok(200, "The count")
            .errors(&[404]),
    ];
    [group("cluster", cluster), group("users", users), group("conversations", conversations)]
        .into_iter()
        .flatten()
        .collect()
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Params(QueueOwner { user }): Params<QueueOwner>,
) -> Result<WithETag<QueueLimits>, ApiError> {
    Ok(WithETag(context.queue_limits(&by, user.as_deref()).await?))
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    IfMatch(expected): IfMatch,
    JsonBody(wanted): JsonBody<QueueLimits>,
) -> Result<WithETag<QueueLimits>, ApiError> {
    Ok(WithETag(context.set_queue_limits(&by, None, &expected, wanted).await?))
}

async fn dry_run(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(wanted): JsonBody<QueueLimits>,
) -> Result<Json<TrimForecast>, ApiError> {
    Ok(Json(context.dry_run_queues(&by, wanted).await?))
}

async fn set_one(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(user): Path<String>,
    IfMatch(expected): IfMatch,
    JsonBody(wanted): JsonBody<QueueLimits>,
) -> Result<WithETag<QueueLimits>, ApiError> {
    Ok(WithETag(context.set_queue_limits(&by, Some(&user), &expected, wanted).await?))
}

async fn unset_one(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(user): Path<String>,
    _: NoBody,
) -> Result<Json<Removed>, ApiError> {
    Ok(Json(context.remove_queue_limits(&by, &user).await?))
}

async fn dry_run_one(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(user): Path<String>,
    JsonBody(wanted): JsonBody<QueueLimits>,
) -> Result<Json<TrimForecast>, ApiError> {
    Ok(Json(context.dry_run_queue(&by, &user, wanted).await?))
}

async fn dry_run_retention(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<String>,
    JsonBody(wanted): JsonBody<RetentionDryRun>,
) -> Result<Json<RetentionForecast>, ApiError> {
    Ok(Json(context.dry_run_retention(&by, &id, wanted).await?))
}

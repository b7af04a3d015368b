//! Routes for users' queue limits, and for dry runs of limit and retention changes.
//!
//! A dry run is a separate route, because an older node would ignore a parameter and really delete.

use std::sync::Arc;

use axum::extract::State;
use roost_api::queues::{
    QUEUE_DRY_RUN_PATH, QUEUE_PATH, QUEUES_DRY_RUN_PATH, QUEUES_PATH, QueueLimits, QueueOwner,
    RETENTION_DRY_RUN_PATH,
};
use roost_config::auth::Scope;
use roost_service::Admin;

use super::ApiError;
use super::bind::bind;
use super::input::{By, JsonBody, Params, Path};
use super::route::{Route, delete, get, group, post, put};
use super::tags::{IfMatch, WithETag};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let cluster = vec![
        get(QUEUES_PATH, "showQueues", show)
            .summary("Read the limits of queues")
            .ok(200, "The limits"),
        put(QUEUES_PATH, "keepQueues", bind!(set_queue_limits(&by, None, &if_match, body), WithETag))
            .summary("Set the limits of users' queues")
            .details("For all queues that have no limits of their own. What is not named has no limit. The oldest items are \
                 trimmed first, within seconds.")
            .ok(200, "The new limits"),
        post(QUEUES_DRY_RUN_PATH, "dryRunQueues", bind!(dry_run_queues(&by, body))).read()
            .summary("Count what queue limits would delete")
            .details("Of all queues that have no limits of their own. Nothing is changed.")
            .ok(200, "The count"),
    ];
    let users = vec![
        put(QUEUE_PATH, "keepQueue", set_one)
            .summary("Set the limits of a user's queue")
            .details("They replace the default for all. The oldest items are trimmed first, within seconds. `GET /v1/queues?user=` \
                 reads them, with their `ETag`.")
            .ok(200, "The new limits"),
        delete(QUEUE_PATH, "unkeepQueue", bind!(remove_queue_limits(&by, &path)))
            .summary("Return a user's queue to the default limits")
            .ok(200, "It has the default limits"),
        post(QUEUE_DRY_RUN_PATH, "dryRunQueue", bind!(dry_run_queue(&by, &path, body))).read()
            .summary("Count what limits would delete from a user's queue")
            .details("Instead of its current limits. Nothing is changed.")
            .ok(200, "The count"),
    ];
    let conversations = vec![
        post(RETENTION_DRY_RUN_PATH, "dryRunRetention", bind!(dry_run_retention(&by, &path, body)))
            .scope(Scope::Conversations)
            .read()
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

async fn set_one(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(user): Path<String>,
    IfMatch(expected): IfMatch,
    JsonBody(request): JsonBody<QueueLimits>,
) -> Result<WithETag<QueueLimits>, ApiError> {
    Ok(WithETag(context.set_queue_limits(&by, Some(&user), &expected, request).await?))
}

//! The settings of eviction.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::disk::{DiskChange, DiskSettings, EvictionForecast};
use roost_service::Admin;

use super::ApiError;
use super::input::{By, JsonBody};
use super::route::{Route, get, group, post, put};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get("/v1/disk", "showDisk", show)
            .summary("Read what happens when a node's disk is nearly full")
            .ok(200, "The settings"),
        put("/v1/disk", "setDisk", set)
            .summary("Set what happens when a node's disk is nearly full")
            .details("What is not named stays as it is. A change ends a running eviction round.")
            .ok(200, "The new settings"),
        post("/v1/disk/dry-run", "dryRunDisk", dry_run)
            .summary("Count what disk settings would evict")
            .details("For the node that answers, as full as its disk is now. The node that is shortest of space decides for all. \
                 Nothing is changed.")
            .ok(200, "The count"),
    ];
    group("cluster", routes)
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Json<DiskSettings>, ApiError> {
    Ok(Json(context.disk_settings(&by).await?))
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(wanted): JsonBody<DiskChange>,
) -> Result<Json<DiskSettings>, ApiError> {
    Ok(Json(context.set_disk(&by, wanted).await?))
}

async fn dry_run(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(wanted): JsonBody<DiskChange>,
) -> Result<Json<EvictionForecast>, ApiError> {
    Ok(Json(context.dry_run_disk(&by, wanted).await?))
}

//! What users have reported, for moderators.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use roost_api::reports::{Report, ReportsPage, ReportsQuery};
use roost_api::{Deleted, Freshness};
use roost_service::Backend;

use super::ApiError;
use super::input::{By, Params, Path};
use super::route::{Route, delete, get, group};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get("/v1/reports", "listReports", list)
            .summary("Read a page of the open reports")
            .details("Users make them with `report`. The feed has a `report` event for each.")
            .ok(200, "The page"),
        get("/v1/reports/{id}", "getReport", show)
            .summary("Read an open report")
            .ok(200, "The report")
            .errors(&[404]),
        delete("/v1/reports/{id}", "closeReport", close)
            .summary("Close a report")
            .details("It is deleted, with its copy of the message. The message itself stays.")
            .ok(200, "It is closed")
            .errors(&[404, 429]),
    ];
    group("reports", routes)
}

async fn list(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Params(query): Params<ReportsQuery>,
) -> Result<Json<ReportsPage>, ApiError> {
    Ok(Json(context.reports(&by, query).await?))
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<u64>,
    Params(freshness): Params<Freshness>,
) -> Result<Json<Report>, ApiError> {
    Ok(Json(context.report(&by, id, freshness).await?))
}

async fn close(
    State(context): State<Arc<Context>>,
    By(by): By<Backend>,
    Path(id): Path<u64>,
    _: NoBody,
) -> Result<Json<Deleted>, ApiError> {
    Ok(Json(context.close_report(&by, id).await?))
}

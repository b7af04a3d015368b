//! The settings of the message filter.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::Removed;
use roost_api::filter::{FilterSet, FilterStatus, NewFilter};
use roost_service::Admin;

use super::ApiError;
use super::input::{By, JsonBody};
use super::route::{Route, delete, get, group, post, put};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get("/v1/filter", "getFilter", show)
            .summary("Read the message filter")
            .details("Its settings, and how its requests go at the node that answers.")
            .ok(200, "The filter")
            .errors(&[404]),
        put("/v1/filter", "setFilter", set)
            .summary("Set the message filter")
            .details("Each message and each edit of users is sent to this URL before it is stored; the response passes, changes or \
                 refuses it.")
            .ok(200, "It was changed")
            .ok(201, "It was set"),
        delete("/v1/filter", "removeFilter", remove)
            .summary("Remove the message filter")
            .details("Messages are stored unchecked from then on.")
            .ok(200, "It was removed")
            .errors(&[400, 404]),
        post("/v1/filter/secret", "renewFilterSecret", renew_secret)
            .summary("Rotate the filter's secret")
            .details("Requests are also signed with the previous one, until the next rotation.")
            .ok(201, "The new secret")
            .errors(&[400, 404]),
    ];
    group("events", routes)
}

async fn show(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Json<FilterStatus>, ApiError> {
    Ok(Json(context.filter_status(&by).await?))
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(wanted): JsonBody<NewFilter>,
) -> Result<(StatusCode, Json<FilterSet>), ApiError> {
    let set = context.set_filter(&by, wanted).await?;
    Ok((if set.secret.is_some() { StatusCode::CREATED } else { StatusCode::OK }, Json(set)))
}

async fn remove(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    _: NoBody,
) -> Result<Json<Removed>, ApiError> {
    Ok(Json(context.remove_filter(&by).await?))
}

async fn renew_secret(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    _: NoBody,
) -> Result<(StatusCode, Json<FilterSet>), ApiError> {
    Ok((StatusCode::CREATED, Json(context.renew_filter_secret(&by).await?)))
}

//! Routes that configure the message filter, an external moderation endpoint.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use roost_api::filter::{FILTER_PATH, FILTER_SECRET_PATH, FilterSet, NewFilter};
use roost_service::Admin;

use super::ApiError;
use super::bind::{bind, created};
use super::input::{By, JsonBody};
use super::route::{Route, delete, get, group, post, put};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(FILTER_PATH, "getFilter", bind!(filter_status(&by)))
            .summary("Read the message filter")
            .details("Its settings, and how its requests go at the node that answers.")
            .ok(200, "The filter")
            .errors(&[404]),
        put(FILTER_PATH, "setFilter", set)
            .summary("Set the message filter")
            .details("Each message and each edit of users is sent to this URL before it is stored; the response passes, changes or \
                 refuses it.")
            .ok(200, "It was changed")
            .ok(201, "It was set"),
        delete(FILTER_PATH, "removeFilter", bind!(remove_filter(&by)))
            .summary("Remove the message filter")
            .details("Messages are stored unchecked from then on.")
            .ok(200, "It was removed")
            .errors(&[400, 404]),
        post(FILTER_SECRET_PATH, "renewFilterSecret", bind!(renew_filter_secret(&by), created))
            .summary("Rotate the filter's secret")
            .details("Requests are also signed with the previous one, until the next rotation.")
            .ok(201, "The new secret")
            .errors(&[400, 404]),
    ];
    group("events", routes)
}

async fn set(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(request): JsonBody<NewFilter>,
) -> Result<(StatusCode, Json<FilterSet>), ApiError> {
    let set = context.set_filter(&by, request).await?;
    Ok((if set.secret.is_some() { StatusCode::CREATED } else { StatusCode::OK }, Json(set)))
}

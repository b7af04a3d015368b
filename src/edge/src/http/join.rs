//! Routes for invited nodes. They need no token.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use roost_api::authority::CA_CERTIFICATES_PATH;
use roost_api::nodes::{JOIN_PATH, JoinRequest, JoinResponse, NodeAdded};

use super::ApiError;
use super::input::JsonBody;
use super::route::{Route, get, group, post};
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(CA_CERTIFICATES_PATH, "authority", authority).immediate()
            .summary("Read the certificate of the cluster's CA, in PEM")
            .details("It is no secret. To trust it, a caller must know its digest. During a rotation there are two.")
            .ok(200, "The certificate")
            .with(|shape| shape.text(PEM)),
        post(JOIN_PATH, "join", join)
            .summary("Request an invited node's ID and certificate, then its membership")
            .details("`roost join` calls it, at the node that made the invitation. It may be repeated. Once the node is running, \
                 it repeats the request with `runs` until it has its role.")
            .ok(200, "Its certificate; with `runs`: it is a voter or a replica")
            .errors(&[401, 404, 504])
            .ok_with::<NodeAdded>(202, "It is a member, and is catching up"),
    ];
    group("cluster", routes)
}

const PEM: &str = "application/x-pem-file";

async fn authority(State(context): State<Arc<Context>>) -> Result<super::Public, ApiError> {
    Ok(super::Public::whole(([(CONTENT_TYPE, PEM)], context.ca_certificates().await?)).await)
}

async fn join(
    State(context): State<Arc<Context>>,
    JsonBody(request): JsonBody<JoinRequest>,
) -> Result<(StatusCode, Json<JoinResponse>), ApiError> {
    let response = context.join(request).await?;
    let waits = matches!(response, JoinResponse::Added(added) if !added.is_done());
    Ok((if waits { StatusCode::ACCEPTED } else { StatusCode::OK }, Json(response)))
}

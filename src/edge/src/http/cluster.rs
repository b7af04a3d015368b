//! Routes for cluster status, membership changes and a node's data integrity check.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use roost_api::cluster::CLUSTER_PATH;
use roost_api::health::{CHECK_PATH, CheckProgress, CheckReport};
use roost_api::nodes::{
    DEMOTE_PATH, LEADER_PATH, NODE_PATH, NODES_PATH, NewNode, NodeAdded, NodeAddress, NodeMoved,
    NodeRemoval, NodeRemoved, PROMOTE_PATH, RoleChanged,
};
use roost_api::verdict::{CLOCK_PATH, VERDICT_PATH};
use roost_protocol::ErrorCode;
use roost_service::Admin;

use super::ApiError;
use super::bind::bind;
use super::input::{By, JsonBody, Params, Path};
use super::route::{Route, delete, get, group, post, put};
use super::unknown::NoBody;
use crate::Context;

pub(super) fn routes() -> Vec<Route> {
    let routes = vec![
        get(CLUSTER_PATH, "getCluster", bind!(node_status(&by))).immediate()
            .compressed()
            .summary("Read this node's view of itself and of the cluster")
            .ok(200, "The node's view"),
        get(VERDICT_PATH, "getVerdict", bind!(verdict(&by))).immediate()
            .compressed()
            .summary("Read whether sends work, this node's findings, and the command to run next")
            .details("It takes a few seconds if sends do not work. A node that is starting, repairing itself or waiting for disk \
                 space answers this route too, without a token, and every other one with 503.")
            .ok(200, "This node's verdict"),
        post(CLOCK_PATH, "acceptClock", bind!(accept_clock(&by)))
            .summary("Accept clocks that are behind the cluster's log")
            .details("Use it if the clocks were ahead, and are right now. Tokens that had expired in between are valid again.")
            .ok(200, "Tokens expire by the clocks"),
        post(NODES_PATH, "addNode", add_node)
            .summary("Add a node that is running and has no data yet")
            .details("It becomes a voter once it has caught up with the others. Until then the status is 202: repeat the request.")
            .ok(200, "It is a voter, or a replica if that was requested")
            .ok(202, "It is a member, and is catching up"),
        put(NODE_PATH, "moveNode", move_node)
            .summary("Change the peer address of a node that moved with its data")
            .details("A node announces its new address itself, unless it listens on all addresses. It must answer there.")
            .ok(200, "The other nodes use the new address")
            .errors(&[404]),
        delete(NODE_PATH, "removeNode", remove_node)
            .summary("Remove a node, whether or not it is running")
            .details("Another node takes over if it leads. Refused if a majority of the others would not answer. Its token keys \
                 stay valid unless `retire_keys` is given.")
            .ok(200, "It is no longer a member")
            .errors(&[404]),
        post(PROMOTE_PATH, "promoteNode", promote_node)
            .summary("Make a replica a voter")
            .details("Refused if it does not respond, or its disk is full. While it catches up the status is 202: repeat the request.")
            .ok(200, "It votes")
            .ok(202, "It is catching up, and has not been promoted yet")
            .errors(&[404]),
        post(DEMOTE_PATH, "demoteNode", demote_node)
            .summary("Make a voter a replica")
            .details("Another node takes over if it leads. Refused for the only voter, and if a majority of the others would not answer.")
            .ok(200, "It is a replica")
            .errors(&[404]),
        post(LEADER_PATH, "moveLeader", bind!(move_leader(&by, body)))
            .summary("Transfer leadership to another node, or to this one")
            .ok(200, "It leads"),
        get(CHECK_PATH, "checkNode", check)
            .summary("Verify all of this node's data")
            .details("Verifies counts, queues and references against the stored records, and shows what uses the space. The node \
                 keeps serving meanwhile.")
            .ok_with::<CheckReport>(200, "The result")
            .ok_with::<CheckProgress>(202, "It is still reading: repeat the request"),
    ];
    group("cluster", routes)
}

async fn add_node(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    JsonBody(request): JsonBody<NewNode>,
) -> Result<(StatusCode, Json<NodeAdded>), ApiError> {
    let added = context.add_node(&by, request).await?;
    Ok((if added.is_done() { StatusCode::OK } else { StatusCode::ACCEPTED }, Json(added)))
}

async fn move_node(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    JsonBody(request): JsonBody<NodeAddress>,
) -> Result<Json<NodeMoved>, ApiError> {
    Ok(Json(context.move_node(&by, node_id(&id)?, request).await?))
}

async fn remove_node(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    Params(removal): Params<NodeRemoval>,
    _: NoBody,
) -> Result<Json<NodeRemoved>, ApiError> {
    Ok(Json(context.remove_node(&by, node_id(&id)?, removal).await?))
}

async fn promote_node(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    _: NoBody,
) -> Result<(StatusCode, Json<RoleChanged>), ApiError> {
    let changed = context.promote_node(&by, node_id(&id)?).await?;
    Ok((if changed.voter { StatusCode::OK } else { StatusCode::ACCEPTED }, Json(changed)))
}

async fn demote_node(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
    Path(id): Path<String>,
    _: NoBody,
) -> Result<Json<RoleChanged>, ApiError> {
    Ok(Json(context.demote_node(&by, node_id(&id)?).await?))
}

async fn check(
    State(context): State<Arc<Context>>,
    By(by): By<Admin>,
) -> Result<Response, ApiError> {
    Ok(match context.check_node(&by).await? {
        Some(report) => Json(report).into_response(),
        None => (StatusCode::ACCEPTED, Json(CheckProgress { done: false })).into_response(),
    })
}

fn node_id(id: &str) -> Result<u64, ApiError> {
    id.parse().map_err(|_| ApiError::new(ErrorCode::BadRequest, "a node ID must be a number"))
}

//! `roost dev` alone: the nodes on the chat page, and the button that kills one.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use futures_util::future::join_all;
use roost_cluster::NodeId;
use roost_protocol::ErrorCode;
use roost_service::Supervisor;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::Context;
use crate::http::{ApiError, JsonBody};

/// Time for a node on this machine to take a connection.
const PATIENCE: Duration = Duration::from_millis(300);

fn supervisor(context: &Context) -> Result<&Supervisor, ApiError> {
    context.options.supervisor.as_ref().ok_or_else(|| {
        ApiError::new(ErrorCode::NotFound, "this is only available on nodes started by `roost dev`")
    })
}

/// `GET /v1/dev`: the nodes, and which of them are up.
pub(crate) async fn show(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    supervisor(&context)?;
    let status = context.cluster.status();
    let nodes = status.nodes.into_iter().map(|(id, node)| async move {
        let connected = timeout(PATIENCE, TcpStream::connect(&node.client_addr)).await;
        json!({
            "id": id,
            "address": node.client_addr,
            "up": matches!(connected, Ok(Ok(_))),
            "leads": status.leader == Some(id),
        })
    });
    Ok(Json(json!({ "nodes": join_all(nodes).await })))
}

#[derive(Deserialize)]
pub(crate) struct Victim {
    node: NodeId,
}

/// `POST /v1/dev/kill`: ends a node's process at once. It is started again a second later.
pub(crate) async fn kill(
    State(context): State<Arc<Context>>,
    JsonBody(Victim { node }): JsonBody<Victim>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let supervisor = supervisor(&context)?;
    if !context.cluster.status().nodes.contains_key(&node) {
        return Err(ApiError::new(ErrorCode::NotFound, format!("there is no node {node}")));
    }
    // Without a supervisor this node is about to stop itself.
    let _ = supervisor.send(node);
    Ok((StatusCode::ACCEPTED, Json(json!({ "killed": node }))))
}

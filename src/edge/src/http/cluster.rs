//! What this node knows of itself and of the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use roost_cluster::{NodeChange, NodeChangeError, NodeChanged, NodeId, NodeInfo, SubmitError};
use roost_config::auth::Identity;
use roost_protocol::{CompactString, ErrorCode};
use roost_service::{authority, signers, warnings};
use roost_storage::Gather as _;
use roost_storage::command::Rejection;
use roost_storage::model::UserId;
use roost_storage::store::{Counts, NEWEST_RULES, TierStats};
use serde::Deserialize;
use serde_json::{Value, json};

use super::ApiError;
use super::input::{JsonBody, Params};
use super::unknown::NoBody;
use crate::Context;

/// `GET /v1/cluster`: the status, what the store holds, and the digest of its state. Two nodes with
/// digests of the same `applied` have the same digest.
pub(super) async fn show(State(context): State<Arc<Context>>) -> Result<Json<Value>, ApiError> {
    let status = context.cluster.status();
    let found = context
        .reads
        .blocking(|store| {
            // It can't be looked at while a snapshot is installed, and the rest is wanted then too.
            let events = store.try_view(|view| view.queue_bounds(&UserId::feed()));
            (store.counts(), events, store.tier_stats(), store.digest())
        })
        .await?;
    let (counts, events, tiers, (position, digest)) = found;
    let events = events.and_then(Result::ok).map(|events| events.tail + 1 - events.head);
    Ok(Json(json!({
        "version": env!("CARGO_PKG_VERSION"),
        "build": roost_config::BUILD_VERSION,
        "knows_rules": NEWEST_RULES,
        "ready": context.cluster.is_ready(),
        "node": status.node,
        "role": status.role,
        "outdated_nodes": status.outdated,
        "ca_rotation": authority::shown_rotation(&context),
        "removed": context.cluster.removed(),
        "leader": status.leader,
        "term": status.term,
        "last_log": status.last_log,
        "committed": status.committed,
        "applied": status.applied,
        "checkpoint": status.checkpoint,
        "purged": status.purged,
        "nodes": shown_nodes(&status.nodes),
        "peers": status.peers,
        "counts": shown_counts(counts, events),
        "tiers": shown_tiers(tiers),
        "digest": {
            "applied": position.map(|position| position.index),
            "value": digest.to_string(),
        },
        "connected_devices": context.hub.devices(),
        "rules": status.rules,
        "time": status.time,
        "room": status.room,
        "eviction_blocked": status.eviction_blocked,
        "alarm": status.alarm,
        "backups": roost_service::backups::health::health(&context),
        "warnings": warnings::all(&context),
    })))
}

#[derive(Deserialize)]
pub(super) struct NewNode {
    node: NodeId,
    peer_addr: String,
}

/// `POST /v1/cluster/nodes`: 200 once the node votes, 202 while it takes over what the others have.
pub(super) async fn add_node(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    JsonBody(NewNode { node, peer_addr }): JsonBody<NewNode>,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    let changed = change(&context, by.user.as_str(), NodeChange::Add { node, peer_addr }).await?;
    let (status, voter) = match changed {
        NodeChanged::Done => (StatusCode::OK, true),
        NodeChanged::CatchingUp => (StatusCode::ACCEPTED, false),
    };
    Ok((status, Json(json!({ "node": node, "voter": voter }))))
}

/// `DELETE /v1/cluster/nodes/{id}`.
pub(super) async fn remove_node(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(id): Path<CompactString>,
    Params(Removal { retire_keys }): Params<Removal>,
    _: NoBody,
) -> Result<Json<Value>, ApiError> {
    let node = number(&id)?;
    let kids = remove(&context, by.user.as_str(), node, retire_keys).await?;
    let keys = kids.iter().map(|kid| json!({ "kid": kid, "retired": retire_keys }));
    Ok(Json(json!({ "removed": node, "token_keys": keys.collect::<Vec<_>>() })))
}

#[derive(Deserialize)]
pub(super) struct Removal {
    #[serde(default)]
    retire_keys: bool,
}

/// Removes a node, and retires the token keys that only it holds if that is asked for. Returns those keys.
pub(super) async fn remove(
    context: &Context,
    by: &str,
    node: NodeId,
    retires: bool,
) -> Result<Vec<String>, ApiError> {
    let removal = || change(context, by, NodeChange::Remove { node });
    if !retires {
        removal().await?;
        let kids = signers::only_of(context, node).unwrap_or_default();
        tracing::info!(node, ?kids, "the token keys of the removed node stay valid");
        return Ok(kids);
    }
    context.refreshed(false).await?;
    if context.cluster.store().settings_version().is_none() {
        // Older nodes do not say which keys they share.
        return Err(SubmitError::Rejected(Rejection::NotYet(NEWEST_RULES)).into());
    }
    // A node that has removed itself can write nothing more. A repeated request may find only the keys left to do.
    let is_self = node == context.cluster.node_id();
    let has_left = context.cluster.store().retired_nodes().contains(&node)
        && !context.cluster.status().nodes.contains_key(&node);
    if !is_self && !has_left {
        removal().await?;
    }
    let kids = signers::only_of(context, node)?;
    for kid in &kids {
        signers::retire(context, kid).await?;
    }
    tracing::info!(by, node, ?kids, "retired the token keys of a removed node");
    if is_self {
        removal().await?;
    }
    Ok(kids)
}

fn number(id: &str) -> Result<NodeId, ApiError> {
    id.parse().map_err(|_| ApiError::new(ErrorCode::BadRequest, "a node ID must be a number"))
}

#[derive(Deserialize)]
pub(super) struct Moved {
    peer_addr: String,
}

/// `PUT /v1/cluster/nodes/{id}`: the node runs at another address, with its data.
pub(super) async fn move_node(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    Path(id): Path<CompactString>,
    JsonBody(Moved { peer_addr }): JsonBody<Moved>,
) -> Result<Json<Value>, ApiError> {
    let node = number(&id)?;
    let moved = json!({ "node": node, "peer_addr": peer_addr });
    change(&context, by.user.as_str(), NodeChange::Move { node, peer_addr }).await?;
    Ok(Json(moved))
}

/// Carries a change out, and notes in the log whose wish it was and what came of it.
pub(super) async fn change(
    context: &Context,
    by: &str,
    change: NodeChange,
) -> Result<NodeChanged, ApiError> {
    let deadline = context.deadline();
    let wish = match &change {
        NodeChange::Add { node, peer_addr } => format!("add node {node} at {peer_addr:?}"),
        NodeChange::Join { node, peer_addr, replica, .. } => {
            format!("add {} {node} at {peer_addr:?}", if *replica { "replica" } else { "node" })
        }
        NodeChange::Promote { node } => format!("promote node {node}"),
        NodeChange::Demote { node } => format!("demote node {node}"),
        NodeChange::Remove { node } => format!("remove node {node}"),
        NodeChange::Lead { node } => format!("transfer leadership to node {node}"),
        NodeChange::Move { node, peer_addr } => {
            format!("change the address of node {node} to {peer_addr:?}")
        }
    };
    let changed = context.cluster.change_nodes(change, deadline).await;
    match &changed {
        Ok(NodeChanged::Done) => tracing::info!(by, "request to {wish}: done"),
        Ok(NodeChanged::CatchingUp) => {
            tracing::info!(by, "request to {wish}: the node is catching up");
        }
        Err(why) => tracing::warn!(by, "request to {wish}: {why}"),
    }
    changed.map_err(|why| {
        let code = match why {
            NodeChangeError::NotAvailable => ErrorCode::NotAvailable,
            NodeChangeError::DeadlineExceeded => ErrorCode::DeadlineExceeded,
            NodeChangeError::NotFound(_) => ErrorCode::NotFound,
            NodeChangeError::Refused(_) => ErrorCode::BadRequest,
        };
        ApiError::new(code, why.to_string())
    })
}

#[derive(Deserialize)]
pub(super) struct Successor {
    node: NodeId,
}

/// `POST /v1/cluster/leader`: another node, or this one, leads from now on.
pub(super) async fn move_leader(
    State(context): State<Arc<Context>>,
    Extension(by): Extension<Identity>,
    JsonBody(Successor { node }): JsonBody<Successor>,
) -> Result<Json<Value>, ApiError> {
    if !context.cluster.status().nodes.get(&node).is_some_and(|info| info.voter) {
        let message = format!("node {node} is not a voting member of this cluster");
        return Err(ApiError::new(ErrorCode::BadRequest, message));
    }
    change(&context, by.user.as_str(), NodeChange::Lead { node }).await?;
    Ok(Json(json!({ "leader": node })))
}

/// The nodes, each with its folder's id as a text too: many JSON readers round such a number.
fn shown_nodes(nodes: &BTreeMap<NodeId, NodeInfo>) -> Value {
    let shown = nodes.iter().map(|(id, node)| {
        let mut shown = json!(node);
        shown["store_id_hex"] = json!(format!("{:016x}", node.store_id));
        (id.to_string(), shown)
    });
    Value::Object(shown.gather())
}

pub(super) fn shown_counts(counts: Counts, events: Option<u64>) -> Value {
    json!({
        "users": counts.users,
        "conversations": counts.conversations,
        "messages": counts.messages,
        "references": counts.references,
        "events": events,
        "devices": counts.devices,
        "dedup": counts.dedup,
    })
}

fn shown_tiers(tiers: TierStats) -> Value {
    json!({
        "dirty_bytes": tiers.dirty_bytes,
        "warm_bytes": tiers.warm_bytes,
        "cold_bytes": tiers.cold_bytes,
        "checkpoint": tiers.checkpoint,
    })
}

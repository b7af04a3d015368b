//! Changing the cluster's members, and transferring leadership.

use roost_api::nodes::{
    LeaderMoved, NewLeader, NewNode, NodeAdded, NodeAddress, NodeMoved, NodeRemoval, NodeRemoved,
    RemovedNodeKey, RoleChanged,
};
use roost_cluster::{MAX_NODES, NodeChange, NodeChangeError, NodeChanged, NodeId};
use roost_config::host_of;
use roost_config::limits::MAX_HOST_BYTES;
use roost_protocol::{ErrorBody, ErrorCode};

use crate::errors::{bad_request, error};
use crate::files::store::restoring_node;
use crate::{Admin, Service, signers};

impl Service {
    /// Adds a running node. A voter gets its vote once it has caught up; until then the request is to be repeated.
    pub async fn add_node(&self, by: &Admin, new: NewNode) -> Result<NodeAdded, ErrorBody> {
        add(self, by.user.as_str(), new, None).await
    }

    /// Makes a replica a voter, once it has caught up; until then the request is to be repeated.
    pub async fn promote_node(&self, by: &Admin, node: NodeId) -> Result<RoleChanged, ErrorBody> {
        let changed = change(self, by.user.as_str(), NodeChange::Promote { node }).await?;
        Ok(RoleChanged::new(node, changed == NodeChanged::Done))
    }

    /// Makes a voter a replica.
    pub async fn demote_node(&self, by: &Admin, node: NodeId) -> Result<RoleChanged, ErrorBody> {
        change(self, by.user.as_str(), NodeChange::Demote { node }).await?;
        Ok(RoleChanged::new(node, false))
    }

    /// Changes the peer address of a node that moved with its data.
    pub async fn move_node(
        &self,
        by: &Admin,
        node: NodeId,
        NodeAddress { peer_addr }: NodeAddress,
    ) -> Result<NodeMoved, ErrorBody> {
        let moved = NodeMoved { node, peer_addr: peer_addr.clone() };
        change(self, by.user.as_str(), NodeChange::Move { node, peer_addr }).await?;
        Ok(moved)
    }

    /// Removes a node.
    pub async fn remove_node(
        &self,
        by: &Admin,
        node: NodeId,
        NodeRemoval { retire_keys }: NodeRemoval,
    ) -> Result<NodeRemoved, ErrorBody> {
        let kids = remove(self, by.user.as_str(), node, retire_keys).await?;
        let keys = kids.into_iter().map(|kid| RemovedNodeKey { kid, retired: retire_keys });
        Ok(NodeRemoved { removed: node, token_keys: Some(keys.collect()) })
    }

    /// Transfers leadership to a voter, which may be this node.
    pub async fn move_leader(
        &self,
        by: &Admin,
        NewLeader { node }: NewLeader,
    ) -> Result<LeaderMoved, ErrorBody> {
        if !self.cluster.status().nodes.get(&node).is_some_and(|info| info.voter) {
            return Err(bad_request(format!("node {node} is not a voting member of this cluster")));
        }
        change(self, by.user.as_str(), NodeChange::Lead { node }).await?;
        Ok(LeaderMoved { leader: node })
    }
}

/// Adds a node. The member that it `replaces` does not count for the cluster's size.
pub(crate) async fn add(
    service: &Service,
    by: &str,
    NewNode { node, peer_addr, replica }: NewNode,
    replaces: Option<NodeId>,
) -> Result<NodeAdded, ErrorBody> {
    let replaces = replaces.filter(|_| service.cluster.status().nodes.len() >= MAX_NODES);
    // Older leaders know only the first form.
    let addition = match (replica, replaces) {
        (false, None) => NodeChange::Add { node, peer_addr },
        _ => NodeChange::Join { node, peer_addr, replica, replaces },
    };
    let is_done = change(service, by, addition).await? == NodeChanged::Done;
    Ok(NodeAdded { node, voter: is_done && !replica, replica })
}

/// Removes a node, and retires the token keys that only it holds if that is asked for. Returns those keys.
pub(crate) async fn remove(
    service: &Service,
    by: &str,
    node: NodeId,
    retires: bool,
) -> Result<Vec<String>, ErrorBody> {
    if restoring_node(service) == Some(node) && !service.cluster.is_lost(node) {
        return Err(bad_request(format!(
            "node {node} is still restoring files; wait, or stop it first and finish with `roost files repair`"
        )));
    }
    let removal = || change(service, by, NodeChange::Remove { node });
    if !retires {
        removal().await?;
        let kids = signers::exclusive_keys(service, node).unwrap_or_default();
        tracing::info!(node, ?kids, "the token keys of the removed node stay valid");
        return Ok(kids);
    }
    service.read_barrier().await?;
    // A node that has removed itself can write nothing more. A repeated request may find only the keys left to do.
    let is_self = node == service.cluster.node_id();
    let has_left = service.cluster.store().retired_nodes().contains(&node)
        && !service.cluster.status().nodes.contains_key(&node);
    if !is_self && !has_left {
        removal().await?;
    }
    // A node that removes itself must not replace the key that it retires.
    let _changing = service.changing_signer.lock().await;
    let kids = signers::exclusive_keys(service, node)?;
    for kid in &kids {
        signers::retire(service, kid).await?;
    }
    tracing::info!(by, node, ?kids, "retired the token keys of a removed node");
    if is_self {
        removal().await?;
    }
    Ok(kids)
}

/// The host of a peer's address.
pub(crate) fn peer_host(peer_addr: &str) -> Result<&str, ErrorBody> {
    // A port's number may have any number of leading zeros.
    let host = host_of(peer_addr).filter(|host| peer_addr.len() <= host.len() + "[]:65535".len());
    host.ok_or_else(|| {
        bad_request(format!(
            "`peer_addr` is not host:port, with a host of at most {MAX_HOST_BYTES} bytes"
        ))
    })
}

/// Executes a change, and logs who requested it and the result.
async fn change(service: &Service, by: &str, change: NodeChange) -> Result<NodeChanged, ErrorBody> {
    if let NodeChange::Add { peer_addr, .. }
    | NodeChange::Join { peer_addr, .. }
    | NodeChange::Move { peer_addr, .. } = &change
    {
        peer_host(peer_addr)?;
    }
    let deadline = service.deadline();
    let request = match &change {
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
    let changed = service.cluster.change_nodes(change, deadline).await;
    match &changed {
        Ok(NodeChanged::Done) => tracing::info!(by, "request to {request}: done"),
        Ok(NodeChanged::CatchingUp) => {
            tracing::info!(by, "request to {request}: the node is catching up");
        }
        Err(why) => tracing::warn!(by, "request to {request}: {why}"),
    }
    changed.map_err(|why| change_error(&why))
}

pub(crate) fn change_error(why: &NodeChangeError) -> ErrorBody {
    let code = match why {
        NodeChangeError::NotAvailable | NodeChangeError::Upgrading(_) => ErrorCode::NotAvailable,
        NodeChangeError::DeadlineExceeded => ErrorCode::DeadlineExceeded,
        NodeChangeError::NotFound(_) => ErrorCode::NotFound,
        NodeChangeError::Refused(_) => ErrorCode::BadRequest,
    };
    error(code, why.to_string())
}

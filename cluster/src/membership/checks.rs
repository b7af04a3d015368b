//! The leader's checks before it adds, moves or removes a node.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::{MemberNode, NodeId};
use tokio::time::Instant;

use super::interrupted_join::was_joining;
use crate::group::Group;
use crate::wire::NodeChangeError;

/// Handshake timeout.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// The highest node ID ever used. Leader only.
pub(crate) async fn highest_node_id(
    group: &Group,
    deadline: Instant,
) -> Result<NodeId, NodeChangeError> {
    // A new leader may not yet have applied its predecessor's entries about node IDs.
    group.catch_up_as_leader(deadline).await?;
    let retired = group.store().retired_nodes();
    Ok(group.replica.members().into_keys().chain(retired).max().unwrap_or(0))
}

/// Identifies a joining node. IDs are never reused, since a node that forgot its vote must not vote again. A data
/// directory that belongs to a cluster is rejected, unless it [was joining this one](super::interrupted_join).
pub(crate) async fn identify(
    group: &Group,
    node: NodeId,
    peer_addr: String,
    deadline: Instant,
) -> Result<MemberNode, NodeChangeError> {
    let newest = highest_node_id(group, deadline).await?;
    let (members, retired) = (group.replica.members(), group.store().retired_nodes());
    let refused = |why: String| Err(NodeChangeError::Refused(why));
    if !members.contains_key(&node) && node <= newest {
        return refused(format!(
            "a new node needs an ID above {newest}: node IDs are never reused"
        ));
    }
    if retired.contains(&node) {
        return refused(format!("node {node} is being removed; repeat the removal to finish it"));
    }
    let hello = match group.transport.identify(node, &peer_addr, deadline).await {
        Ok(hello) => hello,
        Err(why) => return refused(format!("node {node} at {peer_addr}: {why}")),
    };
    match members.get(&node) {
        Some(member) if member.store_id != hello.store_id => {
            refused(format!("node {node} is not using the data directory it joined with"))
        }
        None if hello.initialized && !was_joining(group, node, deadline).await => {
            refused(format!("node {node} already belongs to a cluster"))
        }
        _ => {
            let (client_addr, store_id) = (hello.client_addr, hello.store_id);
            Ok(MemberNode { peer_addr, client_addr, store_id, replica: false })
        }
    }
}

/// Verifies that a member responds at its new address with the same data directory.
pub(crate) async fn find(
    group: &Group,
    (node, member): (NodeId, &MemberNode),
    peer_addr: String,
    deadline: Instant,
) -> Result<MemberNode, NodeChangeError> {
    if node == group.node_id {
        return Ok(MemberNode { peer_addr, ..member.clone() });
    }
    let refused =
        |why: String| NodeChangeError::Refused(format!("node {node} at {peer_addr}: {why}"));
    let hello = group.transport.identify(node, &peer_addr, deadline).await.map_err(refused)?;
    if hello.store_id != member.store_id {
        return Err(refused("its data directory is not the one it joined with".to_owned()));
    }
    Ok(MemberNode { peer_addr, client_addr: hello.client_addr, ..member.clone() })
}

/// Whether this is a wildcard listen address.
pub(crate) fn is_wildcard(address: &str) -> bool {
    let parsed: Result<SocketAddr, _> = address.parse();
    parsed.is_ok_and(|address| address.ip().is_unspecified())
}

/// Rejects a removal that would leave no responsive majority, which would stop all writes.
pub(crate) async fn check_remaining_quorum(
    group: &Group,
    node: NodeId,
) -> Result<(), NodeChangeError> {
    let (mut voters, members) = (group.replica.status().voters, group.replica.members());
    if !voters.contains(&node) {
        return Ok(());
    }
    voters.retain(|id| *id != node);
    let until = group.deadline(HANDSHAKE_TIMEOUT);
    let others = voters.iter().filter(|id| **id != group.node_id);
    let handshakes = others.map(|id| group.transport.greet(*id, members.get(id), until));
    let unresponsive = join_all(handshakes).await.iter().filter(|answer| answer.is_err()).count();
    // Without other voters the node leads, and finds no successor.
    if unresponsive * 2 < voters.len() || voters.is_empty() {
        return Ok(());
    }
    Err(NodeChangeError::Refused(format!(
        "{unresponsive} of the {} remaining voting nodes do not respond, so the cluster would lose quorum; \
         start them, or remove them first",
        voters.len()
    )))
}

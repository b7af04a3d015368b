//! A node that lost its log rejoins under a new ID, as its own successor.
//!
//! The log held its votes and acknowledged entries, so its old ID must never count again. Its certificate still proves
//! its membership. Using that, before its Raft instance starts, it
//!
//! 1. has the leader add a learner under the next ID. That needs a majority of the others, which have everything
//!    committed, so its own data can be discarded;
//! 2. gets a certificate for that ID from a node with the cluster CA;
//! 3. starts empty as that learner, has its old ID removed, and only then becomes a voter, unless it is a replica.
//!
//! Each step can be retried: the successor's store ID derives from the old one, so the leader recognizes it. A successor
//! that has voted cannot be claimed again, since its predecessor is rejected by then.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use roost_raft::jobs::{self};
use roost_raft::{MemberNode, NodeId, Timing, host};
use roost_storage::model::ShardId;
use tokio::time::{Instant, timeout};

use super::change::Membership;
use super::checks::{highest_node_id, is_wildcard};
use crate::authority::Authority;
use crate::barrier::Barrier;
use crate::group::Group;
use crate::options::ClusterOptions;
use crate::repair::caller;
use crate::transport::{self, PeerTls, Transport};
use crate::wire::{
    Answer, Call, CertificateRequest, Granted, NodeChange, NodeChangeError, NodeChanged,
    RejoinRequest,
};

/// Time for the leader to change the members.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a peer's answer, with such a change.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);
/// Handshake timeout.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between attempts to replace the predecessor.
const PAUSE: Duration = Duration::from_millis(500);

/// Derives a replacement node's store ID from its predecessor's.
pub fn successor_store(store_id: u64) -> u64 {
    store_id.wrapping_add(1)
}

/// Fetches the member list from a peer address, so that a node that lost its data can identify itself.
///
/// # Errors
/// The call failed.
pub fn members_at<'a>(
    tls: &'a PeerTls,
    address: &'a str,
    timing: Timing,
) -> BoxFuture<'a, Result<BTreeMap<NodeId, MemberNode>, String>> {
    Box::pin(async move {
        let asked = timeout(
            timing.scale(HANDSHAKE_TIMEOUT * 2),
            transport::members_at(tls, address, timing),
        )
        .await;
        asked.unwrap_or_else(|_| Err(format!("{address} does not respond")))
    })
}

/// Gets an ID and a certificate for a stopped node's successor.
///
/// # Errors
/// Each peer's error. A retry returns the same ID.
pub fn name_successor<'a>(
    options: &'a ClusterOptions,
    peers: &'a BTreeMap<NodeId, String>,
    request: CertificateRequest,
) -> BoxFuture<'a, Result<(NodeId, String), String>> {
    Box::pin(async move {
        let client =
            RejoinClient { transport: caller(options, peers)?, shard: options.shard, peers };
        let result = client.successor(options, request).await;
        client.transport.close().await;
        result
    })
}

struct RejoinClient<'a> {
    transport: Transport,
    shard: ShardId,
    peers: &'a BTreeMap<NodeId, String>,
}

impl RejoinClient<'_> {
    async fn successor(
        &self,
        options: &ClusterOptions,
        request: CertificateRequest,
    ) -> Result<(NodeId, String), String> {
        let local_ca = local_authority(options.authority.clone()).await.ok();
        if local_ca.is_none() {
            // First, or a learner would be left that can never start.
            self.request_from_any_peer(RejoinRequest::Authority).await?;
        }
        let peer_addr = options.peer_addr.clone();
        let Granted::Number(node) =
            self.request_from_any_peer(RejoinRequest::Number { peer_addr }).await?
        else {
            return Err("unexpected response".to_owned());
        };
        let certified = match local_ca {
            Some(authority) => certify(authority, node, request).await,
            None => self.request_from_any_peer(RejoinRequest::Certificate { node, request }).await,
        };
        match certified? {
            Granted::Certificate(certificate) => Ok((node, certificate)),
            _ => Err("unexpected response".to_owned()),
        }
    }

    /// Asks one peer after the other, until one grants it.
    async fn request_from_any_peer(&self, request: RejoinRequest) -> Result<Granted, String> {
        let call = Call::Rejoin { shard: self.shard, request };
        let mut refusals = Vec::new();
        for &peer in self.peers.keys() {
            let deadline = Instant::now() + self.transport.scale(RESPONSE_TIMEOUT);
            let why = match self.transport.call(peer, None, &call, deadline).await {
                Ok(Answer::Granted(granted)) => return Ok(granted),
                Ok(Answer::Refused(why)) => why,
                Ok(_) => "unexpected response".to_owned(),
                Err(why) => why.to_string(),
            };
            refusals.push(format!("node {peer}: {why}"));
        }
        Err(refusals.join("; "))
    }
}

/// Answers a member that lost its log.
pub(crate) async fn grant(
    group: &Group,
    authority: Option<Arc<dyn Authority>>,
    from: NodeId,
    request: RejoinRequest,
) -> Result<Granted, String> {
    match request {
        RejoinRequest::Authority => local_authority(authority).await.map(|_| Granted::Authority),
        RejoinRequest::Number { peer_addr } => reserve(group, from, peer_addr)
            .await
            .map(Granted::Number)
            .map_err(|why| why.to_string()),
        RejoinRequest::Certificate { node, request } if successor_of(group, from) == Some(node) => {
            certify(local_authority(authority).await?, node, request).await
        }
        RejoinRequest::Certificate { node, .. } => {
            Err(format!("it knows no successor with node ID {node}"))
        }
    }
}

async fn local_authority(
    authority: Option<Arc<dyn Authority>>,
) -> Result<Arc<dyn Authority>, String> {
    let result = host::run_blocking(move || authority.filter(|it| it.is_here()));
    result.await.ok().flatten().ok_or_else(|| "it has no ca.key".to_owned())
}

async fn certify(
    authority: Arc<dyn Authority>,
    node: NodeId,
    request: CertificateRequest,
) -> Result<Granted, String> {
    let created = host::run_blocking(move || authority.certify(node, &request));
    created.await.map_err(|why| why.to_string())?.map(Granted::Certificate)
}

fn successor_of(group: &Group, node: NodeId) -> Option<NodeId> {
    let members = group.replica.members();
    let store_id = successor_store(members.get(&node)?.store_id);
    members.range(node..).find(|(_, member)| member.store_id == store_id).map(|(id, _)| *id)
}

/// Makes a member's successor a learner, if this node leads.
async fn reserve(group: &Group, old: NodeId, peer_addr: String) -> Result<NodeId, NodeChangeError> {
    let deadline = group.deadline(CHANGE_TIMEOUT);
    let next = highest_node_id(group, deadline).await? + 1;
    let is_active = !group.store().retired_nodes().contains(&old);
    let predecessor = group.replica.members().remove(&old).filter(|_| is_active);
    let predecessor = predecessor.ok_or(NodeChangeError::NotFound(old))?;
    if is_running(group, old, &predecessor).await {
        // The caller runs on a copy of its folder or of its keys.
        return Err(NodeChangeError::Refused(format!(
            "node {old} is still running at {}",
            predecessor.peer_addr
        )));
    }
    let member = MemberNode {
        peer_addr: if is_wildcard(&peer_addr) { predecessor.peer_addr } else { peer_addr },
        client_addr: predecessor.client_addr,
        store_id: successor_store(predecessor.store_id),
        replica: predecessor.replica,
    };
    // Propose even if it is already known: only that proves that it is committed.
    let node = successor_of(group, old).unwrap_or(next);
    group.replica.add_learner(node, member, deadline).await?;
    // Another new node may have come first.
    if successor_of(group, old) != Some(node) {
        return Err(NodeChangeError::NotAvailable);
    }
    tracing::warn!("node {old} has lost its log, and rejoins as node {node}");
    Ok(node)
}

/// Whether a member answers, on the data folder that it joined with.
async fn is_running(group: &Group, node: NodeId, member: &MemberNode) -> bool {
    let handshake = group.transport.greet(node, Some(member), group.deadline(HANDSHAKE_TIMEOUT));
    node == group.node_id
        || matches!(handshake.await, Ok(Answer::Hello(hello)) if hello.store_id == member.store_id)
}

/// Removes this node's former IDs, then makes it a voter unless it is a replica. Idempotent; returns once both are done.
pub(crate) async fn complete(membership: &Membership, barrier: &Barrier, formerly: &[NodeId]) {
    loop {
        match replace_member(membership, barrier, formerly).await {
            Ok(NodeChanged::Done) => return,
            not_yet => tracing::debug!(?not_yet, "this node is not a voter yet"),
        }
        jobs::tick_after(PAUSE).await;
    }
}

async fn replace_member(
    membership: &Membership,
    barrier: &Barrier,
    formerly: &[NodeId],
) -> Result<NodeChanged, NodeChangeError> {
    let group = &membership.group;
    let deadline = || group.deadline(CHANGE_TIMEOUT);
    barrier.wait(deadline()).await.map_err(|_| NodeChangeError::NotAvailable)?;
    let mut members = group.replica.members();
    for &node in formerly.iter().filter(|node| members.contains_key(node)) {
        membership.change(NodeChange::Remove { node }, deadline()).await?;
    }
    let node = group.node_id;
    if group.replica.has_vote(node) || group.replica.is_replica(node) {
        return Ok(NodeChanged::Done);
    }
    let peer_addr = members.remove(&node).ok_or(NodeChangeError::NotFound(node))?.peer_addr;
    membership.change(NodeChange::Add { node, peer_addr }, deadline()).await
}

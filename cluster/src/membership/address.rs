//! How a node that restarted at another address gets it into the membership.
//!
//! Until then, the leader may send entries only to the old address. The node's own copy of the membership can therefore
//! lack the leader, or even the node itself if it has just joined, so the node also reads its peers' copies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::{MemberNode, NodeId};

use super::change::Membership;
use super::checks::is_wildcard;
use super::request::ask_member;
use crate::group::Group;
use crate::wire::{Answer, Call, NodeChange, NodeChangeError};

/// Time for the leader to look for a node that moved.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(3);
/// Peer response timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

type Members = BTreeMap<NodeId, MemberNode>;

/// Announces this node's address if the membership has another. `responsive` lists the known members that are up.
///
/// The leader records the address. All members are notified, since this node may not know who leads, and an election may
/// need its vote.
pub(crate) async fn announce(membership: &Membership, responsive: &BTreeSet<NodeId>) {
    let (group, node) = (&membership.group, membership.group.node_id);
    let address = group.transport.address(node, None);
    let Some(peer_addr) = address.filter(|address| !is_wildcard(address)) else { return };
    let local = group.replica.members();
    if local.get(&node).is_some_and(|own| own.peer_addr == peer_addr) {
        return;
    }
    let mut members = fetch_members(group).await;
    // The leader may have moved too, while this node was off.
    for (id, member) in members.iter().filter(|(id, _)| **id != node) {
        if local.get(id).is_some_and(|known| known.peer_addr != member.peer_addr) {
            group.transport.record_moved(*id, &member.peer_addr);
        }
    }
    members.extend(local.clone());
    let Some(old) = members.remove(&node).filter(|own| own.peer_addr != peer_addr) else { return };

    let change = NodeChange::Move { node, peer_addr: peer_addr.clone() };
    let deadline = group.deadline(ANNOUNCE_TIMEOUT);
    let notify = async |id: NodeId, member: MemberNode| {
        if local.contains_key(&id) && !responsive.contains(&id) {
            return Err(NodeChangeError::NotAvailable);
        }
        ask_member(group, (id, Some(&member)), change.clone(), deadline).await
    };
    let results = match group.is_leader() {
        true => vec![membership.execute(change.clone(), deadline).await],
        false => join_all(members.into_iter().map(|(id, member)| notify(id, member))).await,
    };
    match results.iter().any(Result::is_ok) {
        true => tracing::info!("peers now reach this node at {peer_addr}"),
        false => {
            tracing::debug!(?results, "peers still use this node's old address {}", old.peer_addr);
        }
    }
}

/// Merges the connected peers' copies of the membership, with the addresses that differ from this node's last. Connecting is left to the health poll and, on a node that is no
/// member yet, to [`removal`](super::removal): waiting for a peer that is down would delay a new cluster's start.
async fn fetch_members(group: &Group) -> Members {
    let deadline = group.deadline(RESPONSE_TIMEOUT);
    let peers = group.transport.connected();
    let copies = peers.into_iter().map(|id| async move {
        match group.transport.call(id, None, &Call::Members, deadline).await {
            Ok(Answer::Members(members)) => members,
            _ => Members::new(),
        }
    });
    let (mut all, local): (Vec<_>, _) =
        (join_all(copies).await.into_iter().flatten().collect(), group.replica.members());
    all.sort_by_key(|(id, member)| local.get(id).is_none_or(|it| it.peer_addr != member.peer_addr));
    all.into_iter().collect()
}

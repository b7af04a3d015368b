//! Voters and replicas: adding a replica, promoting and demoting, and how many members there may be.
//!
//! A replica is a member that never votes. It applies the log and serves clients like any other, but nothing that the
//! voters do waits for it: when it cannot keep up, it [stops serving](crate::fitness) instead.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roost_raft::{MemberNode, NodeId};
use roost_storage::Gather as _;
use tokio::time::Instant;

use super::checks::{check_remaining_quorum, highest_node_id, identify};
use super::handover::Handover;
use super::request::ask_leader;
use crate::disk::Disks;
use crate::disk::space::DiskSpace;
use crate::files::local::Files;
use crate::files::members::{check_leaving, may_vote};
use crate::group::Group;
use crate::health::reachability::Reachability;
use crate::wire::{Answer, Call, MAX_NODES, NodeChange, NodeChangeError, NodeChanged};

/// Timeout of the status request before a promotion.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

fn refused<T>(why: String) -> Result<T, NodeChangeError> {
    Err(NodeChangeError::Refused(why))
}

/// Rejects a new member at the size limit, not counting the one that it replaces.
pub(crate) fn check_size(
    members: &BTreeMap<NodeId, MemberNode>,
    replaces: Option<NodeId>,
) -> Result<(), NodeChangeError> {
    let is_replacement = replaces.is_some_and(|old| members.contains_key(&old));
    if members.len() < MAX_NODES + usize::from(is_replacement) {
        return Ok(());
    }
    refused(format!(
        "a cluster has at most {MAX_NODES} nodes, voters and replicas together, and this one has {}: \
         remove a node first",
        members.len()
    ))
}

/// Adds a node, if this one leads. A member keeps its role: a repeated request must not undo a later change.
pub(crate) async fn join(
    group: &Group,
    files: &Files,
    (node, peer_addr): (NodeId, String),
    replica: bool,
    replaces: Option<NodeId>,
    deadline: Instant,
) -> Result<NodeChanged, NodeChangeError> {
    let check_capacity = || match group.replica.members() {
        members if members.contains_key(&node) => Ok(()),
        members => check_size(&members, replaces),
    };
    check_capacity()?;
    let member = identify(group, node, peer_addr, deadline).await?;
    // Again: another node may have joined during the wait.
    check_capacity()?;
    match group.replica.members().get(&node).map(|known| known.replica) {
        Some(true) if !replica => refused(format!(
            "node {node} is a replica; to make it a voter: roost node promote {node}"
        )),
        Some(false) if replica => refused(format!(
            "node {node} joined as a voter; to make it a replica: roost node demote {node}"
        )),
        _ if replica => {
            // Even if it is already listed: only this confirms that its entry is committed.
            group.replica.add_learner(node, MemberNode { replica, ..member }, deadline).await?;
            Ok(NodeChanged::Done)
        }
        known => {
            if known.is_none() {
                group.replica.add_learner(node, member.clone(), deadline).await?;
            }
            let is_replicated = may_vote(group, files, node, deadline).await?;
            Ok(changed(is_replicated && group.replica.add_node(node, member, deadline).await?))
        }
    }
}

fn changed(votes: bool) -> NodeChanged {
    if votes { NodeChanged::Done } else { NodeChanged::CatchingUp }
}

/// A member that is not being removed, if this node leads.
async fn active_member(
    group: &Group,
    node: NodeId,
    deadline: Instant,
) -> Result<MemberNode, NodeChangeError> {
    // It waits until this node has applied what earlier leaders wrote.
    highest_node_id(group, deadline).await?;
    let member = group.replica.members().remove(&node).ok_or(NodeChangeError::NotFound(node))?;
    if group.store().retired_nodes().contains(&node) {
        return refused(format!("node {node} is being removed; repeat the removal to finish it"));
    }
    Ok(member)
}

/// Makes a member a voter, if this node leads and that one is fit for it.
pub(crate) async fn promote(
    group: &Group,
    files: &Files,
    node: NodeId,
    deadline: Instant,
) -> Result<NodeChanged, NodeChangeError> {
    let member = active_member(group, node, deadline).await?;
    if node != group.node_id && !group.replica.has_vote(node) {
        let call = Call::Health { shard: group.shard };
        let until = deadline.min(group.deadline(RESPONSE_TIMEOUT));
        let why = match group.transport.call(node, Some(&member), &call, until).await {
            Ok(Answer::Health(it)) if it.version < group.store().active_version() => {
                Some("it runs an older build; upgrade it first")
            }
            Ok(Answer::Health(it)) => it
                .space
                .is_some_and(DiskSpace::is_full)
                .then_some("its disk is full, which would stop all sends"),
            _ => Some("it does not respond; start it first"),
        };
        if let Some(why) = why {
            return refused(format!("node {node} cannot become a voter: {why}"));
        }
    }
    let is_replicated = may_vote(group, files, node, deadline).await?;
    Ok(changed(is_replicated && group.replica.promote(node, deadline).await?))
}

/// Makes a member a replica, if this node leads. To demote itself, it has another voter lead and do that.
pub(crate) async fn demote(
    group: &Group,
    files: &Files,
    handover: &Handover,
    node: NodeId,
    deadline: Instant,
) -> Result<NodeChanged, NodeChangeError> {
    active_member(group, node, deadline).await?;
    if node == group.node_id {
        let successor = handover.hand_over(deadline).await?;
        return ask_leader(group, successor, NodeChange::Demote { node }, deadline).await;
    }
    check_remaining_quorum(group, node).await?;
    check_leaving(group, files, node, deadline).await?;
    group.replica.demote(node, deadline).await?;
    Ok(NodeChanged::Done)
}

/// The members that a step of the whole cluster waits for. The leader leaves out replicas that do not take its log:
/// those that it cannot reach, and those whose disk is full.
pub(crate) fn awaited_members(
    group: &Group,
    reachability: &Reachability,
    disks: &Disks,
) -> BTreeSet<NodeId> {
    let (leads, peers) = (group.is_leader(), reachability.peers());
    let is_stalled = |id: NodeId| {
        peers.get(&id).is_some_and(|peer| !peer.reached)
            || disks.of_any(id).is_some_and(DiskSpace::is_full)
    };
    let members = group.replica.members().into_keys();
    members.filter(|id| !(leads && group.replica.is_replica(*id) && is_stalled(*id))).gather()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_replacement_may_exceed_the_largest_size() {
        let of = |count: usize| (1..=count as u64).map(|id| (id, MemberNode::default())).collect();
        assert!(check_size(&of(MAX_NODES - 1), None).is_ok());
        assert!(check_size(&of(MAX_NODES), None).is_err());
        assert!(check_size(&of(MAX_NODES), Some(3)).is_ok());
        assert!(check_size(&of(MAX_NODES), Some(99)).is_err());
        assert!(check_size(&of(MAX_NODES + 1), Some(3)).is_err());
    }
}

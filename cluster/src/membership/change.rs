//! Membership changes and leadership transfers requested by operators. Any node accepts a change, and the leader
//! executes it.

use std::sync::Arc;
use std::time::Duration;

use roost_raft::NodeId;
use roost_raft::replica::MembershipError;
use roost_storage::command::Command;
use roost_storage::version;
use tokio::time::Instant;

use super::checks::{check_remaining_quorum, find, highest_node_id};
use super::handover::Handover;
use super::request::{ask_leader, await_leader};
use super::roles;
use crate::files::local::Files;
use crate::files::members::check_leaving;
use crate::group::Group;
use crate::lazy::Due;
use crate::propose::Proposer;
use crate::wire::{NodeChange, NodeChangeError, NodeChanged};

/// How long a change waits for an election that is under way.
const ELECTION_WAIT: Duration = Duration::from_secs(3);

/// Carries out membership changes.
pub(crate) struct Membership {
    pub(crate) group: Group,
    pub(crate) proposer: Proposer,
    pub(crate) files: Arc<Files>,
    pub(crate) handover: Handover,
}

impl Membership {
    /// Executes a change on the leader, which may be this node.
    pub(crate) async fn change(
        &self,
        change: NodeChange,
        deadline: Instant,
    ) -> Result<NodeChanged, NodeChangeError> {
        let elected_by = deadline.min(self.group.deadline(ELECTION_WAIT));
        let leader = self.group.replica.wait_leader(|_| true, elected_by).await;
        let leader = leader.ok_or(NodeChangeError::NotAvailable)?;
        if leader != self.group.node_id {
            return ask_leader(&self.group, leader, change, deadline).await;
        }
        let leaves = matches!(change, NodeChange::Remove { node } if node == leader);
        if !leaves {
            return self.execute(change, deadline).await;
        }
        let successor = self.handover.hand_over(deadline).await?;
        ask_leader(&self.group, successor, change, deadline).await
    }

    /// Carries a change out, if this node leads.
    pub(crate) async fn execute(
        &self,
        change: NodeChange,
        deadline: Instant,
    ) -> Result<NodeChanged, NodeChangeError> {
        // A majority may need a node's new address to reach the floor.
        if !matches!(change, NodeChange::Move { .. } | NodeChange::Lead { .. }) {
            let reached = tokio::time::timeout_at(deadline, self.group.replica.reach_floor());
            reached.await.map_err(|_| NodeChangeError::Upgrading(version::FLOOR))?;
        }
        let changes_members = !matches!(change, NodeChange::Lead { .. });
        let takes_vote = matches!(change, NodeChange::Demote { .. } | NodeChange::Remove { .. });
        let _leading = if takes_vote { Some(self.handover.needed.read().await) } else { None };
        let _voters = if changes_members { Some(self.files.voters.read().await) } else { None };
        let result = self.attempt(change, deadline).await;
        // A repeated request finds the entry of its first attempt in the log, where it may never commit.
        let is_final = matches!(result, Ok(NodeChanged::Done) | Err(NodeChangeError::NotFound(_)));
        if changes_members && is_final && !self.group.replica.confirm_membership(deadline).await {
            return Err(NodeChangeError::NotAvailable);
        }
        result
    }

    async fn attempt(
        &self,
        change: NodeChange,
        deadline: Instant,
    ) -> Result<NodeChanged, NodeChangeError> {
        match change {
            NodeChange::Add { node, peer_addr } => {
                roles::join(&self.group, &self.files, (node, peer_addr), false, None, deadline)
                    .await
            }
            NodeChange::Join { node, peer_addr, replica, replaces } => {
                roles::join(
                    &self.group,
                    &self.files,
                    (node, peer_addr),
                    replica,
                    replaces,
                    deadline,
                )
                .await
            }
            NodeChange::Promote { node } => {
                roles::promote(&self.group, &self.files, node, deadline).await
            }
            NodeChange::Demote { node } => {
                roles::demote(&self.group, &self.files, &self.handover, node, deadline).await
            }
            NodeChange::Remove { node } if !self.group.replica.is_member(node) => {
                // Only a leader knows that no such node has joined.
                highest_node_id(&self.group, deadline).await?;
                match self.group.replica.is_member(node) {
                    true => Err(NodeChangeError::NotAvailable),
                    false => Err(NodeChangeError::NotFound(node)),
                }
            }
            // The forwarding node retries at the next leader.
            NodeChange::Remove { node } if node == self.group.node_id => {
                self.handover.hand_over(deadline).await?;
                Err(NodeChangeError::NotAvailable)
            }
            NodeChange::Remove { node } => {
                check_remaining_quorum(&self.group, node).await?;
                check_leaving(&self.group, &self.files, node, deadline).await?;
                // Retire first: a leader crash in between then leaves a member, which a retry removes. In the other
                // order the ID would become reusable, with no sign of unfinished work.
                self.retire(node, deadline).await?;
                self.group.replica.remove_node(node, deadline).await?;
                Ok(NodeChanged::Done)
            }
            NodeChange::Lead { node } if self.group.replica.is_replica(node) => {
                Err(NodeChangeError::Refused(format!("node {node} is a replica, and cannot lead")))
            }
            NodeChange::Lead { node } => {
                if let Some(why) = self.handover.refusal(node) {
                    return Err(NodeChangeError::Refused(why));
                }
                if node != self.group.node_id {
                    self.group.replica.transfer_leader(node).await;
                }
                await_leader(&self.group, node, deadline).await.map(|()| NodeChanged::Done)
            }
            NodeChange::Move { node, peer_addr } => {
                let members = self.group.replica.members();
                let member = members.get(&node).ok_or(NodeChangeError::NotFound(node))?;
                let moved = find(&self.group, (node, member), peer_addr, deadline).await?;
                if moved != *member {
                    self.group.replica.move_node(node, moved, deadline).await?;
                }
                Ok(NodeChanged::Done)
            }
        }
    }

    /// Logs that a node ID must never be reused.
    async fn retire(&self, node: NodeId, deadline: Instant) -> Result<(), NodeChangeError> {
        let retired = self
            .proposer
            .propose(None, vec![Command::RetireNode { node }], Due::now(deadline))
            .await;
        let outcomes = retired.map_err(MembershipError::from)?.outcomes;
        match outcomes.into_iter().find_map(Result::err) {
            Some(why) => Err(NodeChangeError::Refused(why.to_string())),
            None => Ok(()),
        }
    }
}

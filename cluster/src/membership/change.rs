//! Membership changes and leadership transfers requested by operators. Any node accepts a change, and the leader
//! executes it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use roost_raft::NodeId;
use roost_raft::replica::MembershipError;
use roost_storage::command::Command;
use roost_storage::version;
use tokio::time::Instant;

use super::checks::{check_remaining_quorum, find, highest_node_id, is_wildcard};
use super::handover::Handover;
use super::request::{ask_leader, await_leader};
use super::roles;
use crate::files::local::Files;
use crate::files::members::check_leaving;
use crate::group::Group;
use crate::propose::Proposer;
use crate::wire::{Answer, Call, NodeChange, NodeChangeError, NodeChanged};

/// Time for the leader to look for a node that moved.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node that is missing from its own copy of the membership waits before each announcement.
const UNLISTED_INTERVAL: Duration = Duration::from_secs(5);
/// How long a change waits for an election that is under way.
const ELECTION_WAIT: Duration = Duration::from_secs(3);

/// Carries out membership changes.
pub(crate) struct Membership {
    pub(crate) group: Group,
    pub(crate) proposer: Proposer,
    pub(crate) files: Arc<Files>,
    pub(crate) handover: Handover,
    /// When the current [`UNLISTED_INTERVAL`] began; `None` once a leader has confirmed this node's address.
    pub(crate) unconfirmed_since: Mutex<Option<Instant>>,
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
        if let NodeChange::Join { .. } | NodeChange::Promote { .. } | NodeChange::Demote { .. } =
            change
        {
            roles::check_version(&self.group)?;
        }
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

    /// Announces this node's address if it differs from the one in the membership.
    ///
    /// The leader records it. A new leader may have tried only the old address, so this node may not know who leads, and
    /// notifies all of `others`. If there is no leader, the election may need this node's vote.
    pub(crate) async fn announce(&self, others: impl IntoIterator<Item = NodeId>) {
        let known = self.group.replica.members().remove(&self.group.node_id);
        let address = self.group.transport.address(self.group.node_id, None);
        let Some(peer_addr) = address.filter(|address| !is_wildcard(address)) else { return };
        let Some(known) = known else { return self.announce_unlisted(peer_addr).await };
        if known.peer_addr == peer_addr {
            return;
        }
        let change = NodeChange::Move { node: self.group.node_id, peer_addr: peer_addr.clone() };
        let deadline = self.group.deadline(ANNOUNCE_TIMEOUT);
        let told = match self.group.is_leader() {
            true => vec![self.execute(change, deadline).await],
            false => {
                let others = others.into_iter();
                join_all(others.map(|id| ask_leader(&self.group, id, change.clone(), deadline)))
                    .await
            }
        };
        match told.iter().any(Result::is_ok) {
            true => tracing::info!("peers now reach this node at {peer_addr}"),
            false => {
                tracing::debug!(
                    ?told,
                    "peers still use this node's old address {}",
                    known.peer_addr
                );
            }
        }
    }

    /// Announces the address of a node that has not received the entry that added it. If the node has moved since, the
    /// leader sends that entry to the old address.
    async fn announce_unlisted(&self, peer_addr: String) {
        let group = &self.group;
        let interval = group.timing().scale(UNLISTED_INTERVAL);
        if self.unconfirmed_since.lock().is_none_or(|since| since.elapsed() < interval) {
            return;
        }
        let change = &NodeChange::Move { node: group.node_id, peer_addr };
        let deadline = group.deadline(ANNOUNCE_TIMEOUT);
        let peers = group.transport.configured().filter(|id| *id != group.node_id);
        let confirmed = join_all(peers.map(|id| async move {
            // The first release sends no health report, and does not support address changes.
            let call = Call::Health { shard: group.shard };
            matches!(group.transport.call(id, None, &call, deadline).await, Ok(Answer::Health(_)))
                && ask_leader(group, id, change.clone(), deadline).await.is_ok()
        }))
        .await;
        *self.unconfirmed_since.lock() = (!confirmed.contains(&true)).then(Instant::now);
    }

    /// Logs that a node ID must never be reused, once all nodes support such entries.
    async fn retire(&self, node: NodeId, deadline: Instant) -> Result<(), NodeChangeError> {
        if self.group.store().active_version() < version::EPOCHS {
            return Ok(());
        }
        let retired =
            self.proposer.propose(None, vec![Command::RetireNode { node }], deadline).await;
        let outcomes = retired.map_err(MembershipError::from)?.outcomes;
        match outcomes.into_iter().find_map(Result::err) {
            Some(why) => Err(NodeChangeError::Refused(why.to_string())),
            None => Ok(()),
        }
    }
}

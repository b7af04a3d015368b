//! Membership queries, and membership changes on the leader.
//!
//! A node joins as a learner, and counts towards no majority until it has caught up. openraft changes the voters by
//! joint consensus (Raft paper, section 6).

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::error::{ChangeMembershipError, ClientWriteError, RaftError};
use tokio::time::{Instant, sleep, timeout_at};

use super::{ProposeError, Replica};
use crate::snapshot::membership_of;
use crate::types::{MemberNode, NodeId, TypeConfig};

/// Maximum lag at which a node becomes a voter.
const MAX_LAG: Duration = Duration::from_secs(1);
/// Catch-up poll interval.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why the members did not change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// As with a proposal.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// Another change is in progress, or this one is invalid.
    #[error("{0}")]
    Refused(String),
}

impl Replica {
    /// Whether a node is in the latest locally known membership.
    pub fn is_member(&self, id: NodeId) -> bool {
        let metrics = self.raft.server_metrics();
        metrics.borrow_watched().membership_config.membership().get_node(&id).is_some()
    }

    /// Whether a node is a voter in every active configuration. If a leader dies during a change, the joint
    /// configuration remains until the change is retried.
    pub fn has_vote(&self, id: NodeId) -> bool {
        let newest = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let sets = newest.membership().get_joint_config();
        !sets.is_empty() && sets.iter().all(|voters| voters.contains(&id))
    }

    /// Whether these nodes are a majority of the voters; during a change, of both the old and the new ones.
    pub fn is_majority(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let newest = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let sets = newest.membership().get_joint_config();
        !sets.is_empty()
            && sets.iter().all(|voters| 2 * voters.intersection(nodes).count() > voters.len())
    }

    /// Whether committed entries show that a node was permanently removed. A `true` is therefore final.
    ///
    /// An unknown node may be new, and may even lead. But new IDs exceed all earlier ones, so a node has left if it is
    /// retired, or is unknown and has a lower ID than a member.
    pub fn has_left(&self, id: NodeId) -> bool {
        if self.is_member(id) {
            return false;
        }
        // A decoding error has already stopped the replica.
        let Ok(committed) = membership_of(&self.store.applied_state()) else { return false };
        let committed = committed.membership();
        let is_below = committed.nodes().any(|(member, _)| id < *member);
        committed.get_node(&id).is_none() && (is_below || self.store.retired_nodes().contains(&id))
    }

    /// Waits until the newest membership known here is committed. `false` if it is not by the deadline, or if another
    /// leader may have replaced its entry.
    pub fn confirm_membership(&self, deadline: Instant) -> BoxFuture<'_, bool> {
        let newest = *self.raft.server_metrics().borrow_watched().membership_config.log_id();
        Box::pin(async move {
            let Some(newest) = newest else { return false };
            if !self.wait_applied(newest.index, deadline).await {
                return false;
            }
            let applied = membership_of(&self.store.applied_state()).ok();
            let applied = applied.and_then(|membership| *membership.log_id());
            applied.is_some_and(|id| id.leader_id == newest.leader_id && id.index >= newest.index)
        })
    }

    /// Stops the replica for good: it neither votes nor leads any more.
    pub fn stop<'a>(&'a self, reason: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.stopper.stop_raft(reason).await;
        })
    }

    /// Adds a learner. An existing member is unchanged.
    ///
    /// # Errors
    /// [`MembershipError`] if the change failed or its outcome is unknown.
    pub fn add_learner(
        &self,
        id: NodeId,
        node: MemberNode,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(commit_change(move || self.raft.add_learner(id, node.clone(), false), deadline))
    }

    /// Adds a node, and makes it a voter once it has caught up; `false` if it has not by the deadline. After that or an
    /// unknown outcome, call again to continue.
    ///
    /// # Errors
    /// [`MembershipError`] if the change failed or its outcome is unknown.
    pub fn add_node(
        &self,
        id: NodeId,
        node: MemberNode,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<bool, MembershipError>> {
        Box::pin(async move {
            if self.has_vote(id) {
                return Ok(true);
            }
            if !self.is_member(id) {
                self.add_learner(id, node, deadline).await?;
            }
            // Or it was made a replica during the wait.
            if !self.await_caught_up(id, deadline).await || self.is_replica(id) {
                return Ok(false);
            }
            let voter = ChangeMembers::AddVoterIds(BTreeSet::from([id]));
            commit_change(|| self.raft.change_membership(voter.clone(), true), deadline)
                .await
                .map(|()| true)
        })
    }

    /// Updates a member's address.
    ///
    /// # Errors
    /// [`MembershipError`] if the change failed or its outcome is unknown.
    pub fn move_node(
        &self,
        id: NodeId,
        node: MemberNode,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        // With the same data folder, so it is the same voter wherever it is found.
        // Its role may have changed since the caller looked.
        let replica = self.members().get(&id).is_some_and(|known| known.replica);
        let moved = ChangeMembers::SetNodes(BTreeMap::from([(id, MemberNode { replica, ..node })]));
        Box::pin(async move {
            commit_change(|| self.raft.change_membership(moved.clone(), true), deadline).await
        })
    }

    /// Waits until a node is close behind this one; `false` if the deadline comes first. That is a matter of time, not
    /// of entries: a few large ones may take a narrow link a minute (Ongaro's thesis, section 4.2.1).
    pub(super) async fn await_caught_up(&self, id: NodeId, deadline: Instant) -> bool {
        let mut round = (self.status().last_log, Instant::now());
        loop {
            let status = self.status();
            let matched = status.matched.get(&id).copied().flatten();
            if matched.is_some_and(|matched| Some(matched.index) >= round.0) {
                return true;
            }
            if round.1.elapsed() >= self.timing().scale(MAX_LAG) {
                round = (status.last_log, Instant::now());
            }
            if Instant::now() + POLL_INTERVAL >= deadline {
                return false;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Removes a member.
    ///
    /// # Errors
    /// [`MembershipError`] if the change failed or its outcome is unknown.
    pub fn remove_node(
        &self,
        id: NodeId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move {
            self.finish_demotion(deadline).await?;
            let gone = BTreeSet::from([id]);
            let change = match self.status().voters.contains(&id) && !self.is_replica(id) {
                true => ChangeMembers::RemoveVoters(gone),
                false => ChangeMembers::RemoveNodes(gone),
            };
            commit_change(|| self.raft.change_membership(change.clone(), false), deadline).await
        })
    }
}

/// Changes the members. A new leader may do so only once it has committed its first entry, so this waits for that.
pub(super) async fn commit_change<T, F>(
    change: impl Fn() -> F,
    deadline: Instant,
) -> Result<(), MembershipError>
where
    F: Future<Output = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>>,
{
    let written = loop {
        match timeout_at(deadline, change()).await.map_err(|_| ProposeError::Unknown)? {
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::UncommittedLeaderLog(_),
            ))) => {}
            written => break written,
        }
        if Instant::now() + POLL_INTERVAL >= deadline {
            return Err(ProposeError::Unknown.into());
        }
        sleep(POLL_INTERVAL).await;
    };
    written.map(drop).map_err(|error| match error {
        RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_),
        )) => {
            MembershipError::Refused("an earlier membership change is not committed yet".to_owned())
        }
        RaftError::APIError(ClientWriteError::ChangeMembershipError(why)) => {
            MembershipError::Refused(why.to_string())
        }
        error => ProposeError::from(error).into(),
    })
}

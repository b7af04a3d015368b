//! Non-voting members, promotion and demotion.
//!
//! Operators call such a member a *replica*. To openraft it is a learner; [`MemberNode::replica`] distinguishes it from
//! a learner that awaits promotion. The flag and the voter set change in the same entry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use futures_util::future::BoxFuture;
use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;
use tokio::time::Instant;

use super::nodes::commit_change;
use super::{MembershipError, Replica};
use crate::types::{MemberNode, NodeId, TypeConfig, is_replica};

impl Replica {
    /// Whether a node is a permanent non-voting member, in the newest membership known here.
    pub fn is_replica(&self, id: NodeId) -> bool {
        let metrics = self.raft.server_metrics();
        is_replica(metrics.borrow_watched().membership_config.membership(), id)
    }

    /// Adjusts a vote request so that a learner's uncommitted entries do not count in the up-to-date check.
    ///
    /// A candidate whose log has this learner's promotion may need its vote. If a later leader replicated only to the
    /// learner and then failed, the learner would refuse forever, and cannot campaign itself.
    ///
    /// This is safe because no commit depends on what a node holds after the membership in which it has no vote: up to its
    /// promotion, which is a joint configuration, each entry also needs a majority of the other voters. If a leader's entry
    /// arrives before openraft sees the request, the log is ahead of the request again.
    pub(super) async fn as_learner(&self, rpc: VoteRequest<TypeConfig>) -> VoteRequest<TypeConfig> {
        let (own_id, theirs) = (self.node_id(), rpc.last_log_id);
        if self.has_vote(own_id) {
            return rpc;
        }
        let waived = self.raft.with_raft_state(move |state| {
            let membership = state.membership_state.effective();
            let required = state.local_committed().copied().max(*membership.log_id());
            let is_learner = membership.voter_ids().all(|id| id != own_id);
            state.log_ids.last().copied().filter(|_| is_learner && theirs >= required)
        });
        VoteRequest { last_log_id: theirs.max(waived.await.ok().flatten()), ..rpc }
    }

    /// Sets whether this node's disk is nearly full. It then keeps less log for non-voting members.
    pub fn note_scarce_disk(&self, is_scarce: bool) {
        self.is_low_on_space.store(is_scarce, Ordering::Relaxed);
    }

    /// Makes a member a voter once it has caught up. Returns `false`, with nothing changed, if it has not by the
    /// deadline.
    ///
    /// # Errors
    /// [`MembershipError`] if the change failed or its outcome is unknown. A retry finishes it.
    pub fn promote(
        &self,
        id: NodeId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<bool, MembershipError>> {
        Box::pin(async move {
            if !self.await_caught_up(id, deadline).await {
                return Ok(false);
            }
            self.set_role(id, false, deadline).await.map(|()| true)
        })
    }

    /// Makes a member a permanent non-voter. It must not be this node: openraft lets a learner keep leading.
    ///
    /// # Errors
    /// [`MembershipError`] if the change failed or its outcome is unknown. A retry finishes it.
    pub fn demote(
        &self,
        id: NodeId,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(self.set_role(id, true, deadline))
    }

    async fn set_role(
        &self,
        id: NodeId,
        replica: bool,
        deadline: Instant,
    ) -> Result<(), MembershipError> {
        let not_a_member = || MembershipError::Refused(format!("node {id} is not a member"));
        let node = MemberNode { replica, ..self.members().remove(&id).ok_or_else(not_a_member)? };
        let vote = match replica {
            true => ChangeMembers::RemoveVoters(BTreeSet::from([id])),
            false => ChangeMembers::AddVoterIds(BTreeSet::from([id])),
        };
        let mark = ChangeMembers::SetNodes(BTreeMap::from([(id, node)]));
        let both = ChangeMembers::Batch(vec![mark, vote]);
        commit_change(|| self.raft.change_membership(both.clone(), true), deadline).await
    }

    /// Completes a demotion that a leader left in joint consensus. Otherwise a removal would also drop that node, as a
    /// former voter.
    pub(super) async fn finish_demotion(&self, deadline: Instant) -> Result<(), MembershipError> {
        let status = self.status();
        if !status.voters.iter().any(|id| status.members.get(id).is_some_and(|it| it.replica)) {
            return Ok(());
        }
        let nothing = ChangeMembers::AddVoterIds(BTreeSet::new());
        commit_change(|| self.raft.change_membership(nothing.clone(), true), deadline).await
    }
}

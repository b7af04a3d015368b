//! Decides whether a non-member that already has Raft state may be added.
//!
//! A leader sends entries to a learner as soon as it has appended the entry that adds it. If that leader is lost before the
//! entry is committed, the next one does not know the learner, which now has a part of this cluster's log. It never had a
//! vote, so the join may simply begin again. A folder of any other cluster stays out.

use roost_raft::NodeId;
use tokio::time::Instant;

use crate::group::Group;
use crate::wire::{Answer, Call, NodeHistory};

impl NodeHistory {
    /// Describes the local node.
    pub(crate) fn of(group: &Group) -> Self {
        let status = group.replica.status();
        Self {
            was_member: status.voters.contains(&group.node_id) || group.transport.removal().stops(),
            members: status.members.iter().map(|(id, member)| (*id, member.store_id)).collect(),
            lineage: group.store().lineage(),
        }
    }

    /// Whether the node's state comes only from an interrupted join of the leader's cluster.
    fn is_interrupted_join(&self, leader: &Self) -> bool {
        // It may have heard of a leader and got no entry yet, or only old ones that name none of today's members.
        let is_ours = self.members.is_empty()
            || self.members.iter().any(|member| leader.members.contains(member))
            || leader.lineage.continues(&self.lineage) == Some(true);
        is_ours && !self.was_member
    }
}

/// Asks a node that this leader has just met whether its Raft state comes from an interrupted join.
pub(crate) async fn was_joining(group: &Group, node: NodeId, deadline: Instant) -> bool {
    let answer =
        group.transport.call(node, None, &Call::NodeHistory { shard: group.shard }, deadline).await;
    matches!(answer, Ok(Answer::NodeHistory(past)) if past.is_interrupted_join(&NodeHistory::of(group)))
}

#[cfg(test)]
mod tests {
    use roost_storage::store::Lineage;

    use super::*;

    #[test]
    fn only_a_learner_of_this_cluster_is_taken_in_again() {
        let past = |was_member, members: &[(NodeId, u64)]| NodeHistory {
            was_member,
            members: members.to_vec(),
            lineage: Lineage::default(),
        };
        let leader = past(true, &[(2, 22), (3, 33)]);
        assert!(past(false, &[]).is_interrupted_join(&leader));
        assert!(past(false, &[(1, 11), (2, 22), (4, 44)]).is_interrupted_join(&leader));
        assert!(!past(false, &[(2, 77), (4, 44)]).is_interrupted_join(&leader));
        assert!(!past(true, &[(2, 22), (4, 44)]).is_interrupted_join(&leader));
    }
}

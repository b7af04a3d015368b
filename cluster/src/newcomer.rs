//! Whether a node that has Raft state but is no member may be added.
//!
//! A leader sends entries to a learner as soon as it has appended the entry that adds it. If that leader is lost before the
//! entry is committed, the next one does not know the learner, which now has a part of this cluster's log. It never had a
//! vote, so the join may simply begin again. A folder of any other cluster stays out.

use roost_raft::NodeId;
use roost_storage::store::Lineage;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::forward::Route;
use crate::wire::{Answer, Call};

/// Builds that know these rules of the log answer [`Call::Past`].
const RULES_OF_PAST: u32 = 6;

/// What a node has been a part of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Past {
    /// Whether it votes, or knows that it was removed.
    pub(crate) has_belonged: bool,
    /// The members that it knows, each with the id of its data folder.
    pub(crate) members: Vec<(NodeId, u64)>,
    /// What it has applied.
    pub(crate) lineage: Lineage,
}

impl Past {
    /// This node's.
    pub(crate) fn of(route: &Route) -> Self {
        let status = route.replica.status();
        Self {
            has_belonged: status.voters.contains(&route.node_id)
                || route.transport.removal().stops(),
            members: status.members.iter().map(|(id, member)| (*id, member.store_id)).collect(),
            lineage: route.replica.store().lineage(),
        }
    }

    /// Whether all that the node has is what an interrupted join of the leader's cluster left.
    fn is_interrupted_join(&self, leader: &Self) -> bool {
        // It may have heard of a leader and got no entry yet, or only old ones that name none of today's members.
        let is_ours = self.members.is_empty()
            || self.members.iter().any(|member| leader.members.contains(member))
            || leader.lineage.continues(&self.lineage) == Some(true);
        is_ours && !self.has_belonged
    }
}

/// Asks a node that this leader has just met whether its Raft state comes from an interrupted join.
pub(crate) async fn was_joining(route: &Route, node: NodeId, deadline: Instant) -> bool {
    let ask = async |call: Call| route.transport.call(node, None, &call, deadline).await;
    let shard = route.shard;
    let standing = ask(Call::Standing { shard }).await;
    matches!(standing, Ok(Answer::Standing(standing)) if standing.rules >= RULES_OF_PAST)
        && matches!(ask(Call::Past { shard }).await, Ok(Answer::Past(past)) if past.is_interrupted_join(&Past::of(route)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_learner_of_this_cluster_is_taken_in_again() {
        let past = |has_belonged, members: &[(NodeId, u64)]| Past {
            has_belonged,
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

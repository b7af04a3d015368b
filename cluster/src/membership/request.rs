//! Sending a membership change to the leader.

use roost_raft::{MemberNode, NodeId, TransportError};
use tokio::time::Instant;

use crate::group::Group;
use crate::wire::{Answer, Call, NodeChange, NodeChangeError, NodeChanged, millis};

/// The leader's share of a request's timeout, in quarters. The rest is for the response.
const LEADERS_QUARTERS: u32 = 3;

/// Sends the change to the presumed leader.
pub(crate) async fn ask_leader(
    group: &Group,
    leader: NodeId,
    change: NodeChange,
    deadline: Instant,
) -> Result<NodeChanged, NodeChangeError> {
    let member = group.replica.members().remove(&leader);
    ask_member(group, (leader, member.as_ref()), change, deadline).await
}

/// Like [`ask_leader`], for a node that may be missing from the local membership.
pub(super) async fn ask_member(
    group: &Group,
    (leader, member): (NodeId, Option<&MemberNode>),
    change: NodeChange,
    deadline: Instant,
) -> Result<NodeChanged, NodeChangeError> {
    let successor = match change {
        NodeChange::Lead { node } => Some(node),
        _ => None,
    };
    let time = deadline.saturating_duration_since(Instant::now()) / 4 * LEADERS_QUARTERS;
    let call = Call::ChangeNodes { shard: group.shard, ttl_ms: millis(time), change };
    match group.transport.call(leader, member, &call, deadline).await {
        Ok(Answer::NodesChanged(outcome)) => {
            let changed = outcome?;
            if let Some(successor) = successor {
                await_leader(group, successor, deadline).await?;
            }
            Ok(changed)
        }
        Ok(_) | Err(TransportError::Unreachable(_)) => Err(NodeChangeError::NotAvailable),
        Err(_) => Err(NodeChangeError::DeadlineExceeded),
    }
}

/// Waits until this node sees the given node as the leader.
pub(crate) async fn await_leader(
    group: &Group,
    node: NodeId,
    deadline: Instant,
) -> Result<(), NodeChangeError> {
    let leader = group.replica.wait_leader(|leader| leader == node, deadline).await;
    leader.map(drop).ok_or(NodeChangeError::DeadlineExceeded)
}

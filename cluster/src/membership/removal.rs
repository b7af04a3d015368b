//! Nodes that left the cluster: what they are told, and what a node does that is told so.
//!
//! Nobody sends entries to a node that was removed, so it may never read that in its log. It would go on as it was:
//! keep its clients, who receive nothing any more, and ask the others for votes. So they refuse whatever it says, with
//! the reason. Then it stops: it neither votes nor leads, sends its clients to other nodes, and stays up only to say why.
//!
//! Whom to refuse is the replica's to say ([`Replica::has_left`](roost_raft::Replica::has_left)): a node that is not
//! known here may just be new.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::NodeId;
use roost_raft::jobs::{self};
use roost_storage::planted::{self, Bug};
use tokio::time::timeout;

use crate::group::Group;
use crate::transport::removal_reason;
use crate::wire::Call;

/// How often a node looks whether it still belongs to the cluster.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often nodes that were lost for good are called, should they be back.
pub(crate) const CALL_EVERY: Duration = Duration::from_secs(5);
/// How long a peer may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Stops this node once it learns that it left the cluster.
pub(crate) async fn watch(group: &Group) {
    if planted::is(Bug::RemovedServesOn) {
        return;
    }
    let mut told = group.transport.removal().subscribe();
    loop {
        // It looks whether it was told something or not.
        let _ = jobs::idle(timeout(LOOK_EVERY, told.changed())).await;
        let word = told.borrow_and_update().clone();
        // Nodes that left may say such things of those who stayed.
        if let Some((_, reason)) = word.filter(|(peer, _)| !group.replica.has_left(*peer)) {
            return stop(group, &reason).await;
        }
        if group.replica.has_left(group.node_id) {
            return stop(group, &removal_reason(group.node_id)).await;
        }
        if !group.replica.is_member(group.node_id) {
            ask(group).await;
        }
    }
}

/// Greets the members that are known here, and the configured peers: one who knows that this node left says so. A node
/// whose log is empty, or ends with its own removal, asks nobody for a vote, and would never hear it.
async fn ask(group: &Group) {
    let mut peers: BTreeMap<_, _> = group.transport.configured().map(|peer| (peer, None)).collect();
    peers.extend(group.peers().map(|(peer, member)| (peer, Some(member))));
    peers.remove(&group.node_id);
    let deadline = group.deadline(ANSWER_TIMEOUT);
    // Who does not answer is asked again.
    join_all(
        peers.iter().map(|(peer, member)| group.transport.greet(*peer, member.as_ref(), deadline)),
    )
    .await;
}

async fn stop(group: &Group, reason: &str) {
    tracing::error!("this node is stopping and redirecting its clients: {reason}");
    // Before the replica stops: whoever hears of that asks why.
    group.transport.removal().confirm(reason);
    group.replica.stop(reason).await;
}

/// Tells lost nodes to stop if they are back.
pub(crate) async fn call_lost(group: &Group, lost: &BTreeMap<NodeId, String>) {
    loop {
        for (id, address) in lost {
            // Only the log says who left.
            if group.replica.has_left(*id) {
                let deadline = group.deadline(ANSWER_TIMEOUT);
                if group.transport.meet(*id, address, deadline).await.is_ok() {
                    let call = Call::Removed { reason: removal_reason(*id) };
                    // If it did not hear, it is told again.
                    let _ = group.transport.call(*id, None, &call, deadline).await;
                }
            }
        }
        jobs::tick().await;
    }
}

//! How a removed node learns of its removal and stops.
//!
//! A removed node receives no more entries, so its log may never show the removal. It would keep its clients, who
//! receive nothing, and keep requesting votes. Peers therefore reject all its calls with the reason. It then stops
//! voting and leading, redirects its clients, and stays up only to report why.
//!
//! [`Replica::has_left`](roost_raft::Replica::has_left) decides whom to reject, since an unknown node may just be new.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::NodeId;
use roost_raft::jobs::{self};
use roost_storage::planted::{self, Bug};

use crate::group::Group;
use crate::transport::removal_reason;
use crate::wire::Call;

/// Membership poll interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between calls to permanently lost nodes, in case they return.
pub(crate) const CALL_INTERVAL: Duration = Duration::from_secs(5);
/// Peer response timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Stops this node once it learns that it left the cluster.
pub(crate) async fn watch(group: &Group) {
    if planted::is(Bug::RemovedServesOn) {
        return;
    }
    let mut notices = group.transport.removal().subscribe();
    loop {
        tokio::select! {
            biased;
            _ = jobs::tick_or_sleep(POLL_INTERVAL) => {}
            _ = notices.changed() => {}
        }
        let notice = notices.borrow_and_update().clone();
        // Ignore such claims from nodes that were themselves removed.
        if let Some((_, reason)) = notice.filter(|(peer, _)| !group.replica.has_left(*peer)) {
            return stop(group, &reason).await;
        }
        if group.replica.has_left(group.node_id) {
            return stop(group, &removal_reason(group.node_id)).await;
        }
        if !group.replica.is_member(group.node_id) {
            group.jobs().wake();
            ask(group).await;
        }
    }
}

/// Handshakes with the known members and configured peers, which report if this node was removed. A node whose log is
/// empty or ends with its own removal requests no votes, and would otherwise never find out.
async fn ask(group: &Group) {
    let mut peers: BTreeMap<_, _> = group.transport.configured().map(|peer| (peer, None)).collect();
    peers.extend(group.peers().map(|(peer, member)| (peer, Some(member))));
    peers.remove(&group.node_id);
    let deadline = group.deadline(RESPONSE_TIMEOUT);
    // Unresponsive peers are retried.
    join_all(
        peers.iter().map(|(peer, member)| group.transport.greet(*peer, member.as_ref(), deadline)),
    )
    .await;
}

async fn stop(group: &Group, reason: &str) {
    tracing::error!("this node is stopping and redirecting its clients: {reason}");
    // Set the reason first: observers read it when the replica stops.
    group.transport.removal().confirm(reason);
    group.replica.stop(reason).await;
}

/// Tells lost nodes to stop if they are back.
pub(crate) async fn call_lost(group: &Group, lost: &BTreeMap<NodeId, String>) {
    loop {
        for (id, address) in lost {
            // Only the log says who left.
            if group.replica.has_left(*id) {
                let deadline = group.deadline(RESPONSE_TIMEOUT);
                if group.transport.identify(*id, address, deadline).await.is_ok() {
                    let call = Call::Removed { reason: removal_reason(*id) };
                    // A failed call is retried later.
                    let _ = group.transport.call(*id, None, &call, deadline).await;
                }
            }
        }
        jobs::tick().await;
    }
}

//! Bootstrapping a new cluster.
//!
//! The initial voters come from the configuration. The one with the lowest ID waits until all respond and none has Raft
//! state. It then initializes the membership with the random IDs of their data directories. From then on, peers reject a
//! wiped directory, which would have forgotten its vote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use roost_raft::jobs::{self};
use roost_raft::{MemberNode, NodeId, Replica};
use tokio::time::Instant;

use crate::options::{Founding, NodeOptions};
use crate::transport::{LocalIdentity, Transport};

/// How often the founding node polls its peers.
const FORM_INTERVAL: Duration = Duration::from_millis(200);
/// Interval between the other nodes' handshakes while they wait.
const HANDSHAKE_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of one poll.
const FORM_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node listens for former peers, who call several times a second, before it founds a cluster.
const BOOTSTRAP_DELAY: Duration = Duration::from_secs(3);

/// Forms the cluster if this node is the founder, and otherwise waits for Raft state. Logs once what it is waiting for.
pub(crate) async fn run(
    options: NodeOptions,
    replica: Replica,
    transport: Transport,
    identity: LocalIdentity,
    was_contacted: Arc<AtomicBool>,
) {
    let founder = options.peers.keys().next().copied().unwrap_or(options.node_id);
    let mut logged = BTreeSet::new();
    let mut log_waiting = |reason: String| {
        if !logged.contains(&reason) {
            tracing::info!("waiting to join the cluster: {reason}");
            logged.insert(reason);
        }
    };
    if options.founding == Founding::IfNobodyCalls && !replica.is_initialized().await {
        jobs::tick_after(transport.scale(BOOTSTRAP_DELAY)).await;
    }
    while !replica.is_initialized().await {
        let was_contacted = was_contacted.load(Ordering::Relaxed);
        if founder == options.node_id && options.founding != Founding::Never && !was_contacted {
            match members(&options, &transport, &identity).await {
                Ok(members) => match replica.initialize(members).await {
                    Ok(()) => {
                        tracing::info!(
                            nodes = options.peers.len().max(1),
                            "bootstrapped the cluster"
                        );
                    }
                    Err(reason) => tracing::error!("cannot bootstrap the cluster: {reason}"),
                },
                Err(reason) => log_waiting(reason),
            }
            jobs::tick_after(FORM_INTERVAL).await;
        } else {
            log_waiting(if founder == options.node_id && was_contacted {
                "a cluster member contacted this node, which has no data, so it does not bootstrap a \
                 cluster. If its data was lost, start it with --rejoin true, or replace it".to_owned()
            } else if founder == options.node_id {
                "this node does not bootstrap a cluster: found_cluster is false, or a file in its key \
                 directory (node-N.member, invitations.toml) shows an earlier membership".to_owned()
            } else {
                format!(
                    "node {founder} bootstraps a new cluster; an existing cluster must add this node"
                )
            });
            handshake_all(&options, &transport).await;
            jobs::tick_after(HANDSHAKE_INTERVAL).await;
        }
    }
}

/// Handshakes with all peers, so that they can report that this node has lost its data. An empty node makes no other
/// calls.
async fn handshake_all(options: &NodeOptions, transport: &Transport) {
    for id in options.peers.keys().filter(|id| **id != options.node_id) {
        // Unreachable peers are retried.
        let _ = transport.hello(*id, Instant::now() + transport.scale(FORM_TIMEOUT)).await;
    }
}

/// All members, if all answer and none has any state yet.
async fn members(
    options: &NodeOptions,
    transport: &Transport,
    identity: &LocalIdentity,
) -> Result<BTreeMap<NodeId, MemberNode>, String> {
    let local_hello = (identity.hello)();
    let node = MemberNode {
        peer_addr: options.peer_addr.clone(),
        client_addr: options.client_addr.clone(),
        store_id: local_hello.store_id,
        replica: false,
    };
    let mut members = BTreeMap::from([(options.node_id, node)]);
    for (id, address) in options.peers.iter().filter(|(id, _)| **id != options.node_id) {
        let hello = transport
            .hello(*id, Instant::now() + transport.scale(FORM_TIMEOUT))
            .await
            .map_err(|error| format!("node {id} at {address}: {error}"))?;
        if hello.initialized {
            return Err(format!(
                "node {id} already belongs to a cluster. If this node's data was lost, remove it from \
                 the cluster and start it with a node ID that has never been used"
            ));
        }
        let node = MemberNode {
            peer_addr: address.clone(),
            client_addr: hello.client_addr,
            store_id: hello.store_id,
            replica: false,
        };
        members.insert(*id, node);
    }
    Ok(members)
}

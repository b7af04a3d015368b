//! The options with which a node starts.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use roost_raft::{NodeId, ReplicaOptions, Timing};
use roost_storage::model::ShardId;

use crate::authority::Authority;
use crate::disk::MeasureDisk;
use crate::transport::PeerTls;

/// Whether a node without Raft state may bootstrap a cluster. It never does once a cluster member has contacted it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Founding {
    /// Bootstraps at once.
    Allowed,
    /// Bootstraps if no member contacts it within a few seconds.
    IfNobodyCalls,
    /// Waits to be added to an existing cluster.
    Never,
}

/// A node's startup options.
pub struct ClusterOptions {
    pub node_id: NodeId,
    pub shard: ShardId,
    /// The peer listen address.
    pub peer_listen: SocketAddr,
    /// The advertised peer address, `host:port`.
    pub peer_addr: String,
    /// The advertised client address, `host:port`.
    pub client_addr: String,
    /// The initial voters' peer addresses by node ID; empty for a single node. After bootstrap, they override the
    /// addresses in the membership.
    pub peers: BTreeMap<NodeId, String>,
    /// Whether this node may bootstrap a new cluster.
    pub founding: Founding,
    /// The random id of the data folder.
    pub store_id: u64,
    /// Random for each start; must differ from the previous one.
    pub incarnation: u64,
    /// Log entries kept behind the newest checkpoint.
    pub log_keep_entries: u64,
    /// The maximum interval between garbage collection scans; [`EXPIRE_EVERY`](crate::EXPIRE_EVERY) except in tests.
    pub expire_every: Duration,
    /// Measures disk usage. Without it, this node's disk never counts as full.
    pub measure_disk: Option<MeasureDisk>,
    /// Certifies the successors of nodes that lost their log.
    pub authority: Option<Arc<dyn Authority>>,
    pub timing: Timing,
    /// Whether it leads only when no other node can.
    pub avoid_leading: bool,
    /// This node's TLS credentials.
    pub tls: PeerTls,
}

/// Like [`ClusterOptions`], but with the network supplied as a [`Link`](crate::Link), and with options that only the
/// simulation changes.
#[derive(Clone)]
pub struct NodeOptions {
    pub node_id: NodeId,
    pub shard: ShardId,
    /// The advertised peer address.
    pub peer_addr: String,
    /// The advertised client address.
    pub client_addr: String,
    /// As in [`ClusterOptions`].
    pub peers: BTreeMap<NodeId, String>,
    /// As in [`ClusterOptions`].
    pub founding: Founding,
    /// The random id of the data folder.
    pub store_id: u64,
    /// Random for each start; must differ from the previous one.
    pub incarnation: u64,
    /// The Raft instance's options.
    pub replica: ReplicaOptions,
    /// As in [`ClusterOptions`].
    pub expire_every: Duration,
    /// Measures disk usage, as in [`ClusterOptions`].
    pub measure_disk: Option<MeasureDisk>,
    /// As in [`ClusterOptions`].
    pub authority: Option<Arc<dyn Authority>>,
}

impl From<&ClusterOptions> for NodeOptions {
    fn from(options: &ClusterOptions) -> Self {
        Self {
            node_id: options.node_id,
            shard: options.shard,
            peer_addr: options.peer_addr.clone(),
            client_addr: options.client_addr.clone(),
            peers: options.peers.clone(),
            founding: options.founding,
            store_id: options.store_id,
            incarnation: options.incarnation,
            replica: ReplicaOptions {
                log_keep_entries: options.log_keep_entries,
                timing: options.timing,
                avoid_leading: options.avoid_leading,
                ..ReplicaOptions::new(options.node_id)
            },
            expire_every: options.expire_every,
            measure_disk: options.measure_disk.clone(),
            authority: options.authority.clone(),
        }
    }
}

//! Node and cluster status reports.

use std::collections::BTreeMap;

use roost_raft::NodeId;
use roost_storage::model::LogPosition;
use serde::{Deserialize, Serialize};

use crate::disk::shortage::EvictionBlocked;
use crate::disk::space::DiskSpace;
use crate::health::agreement::ClockTrust;
use crate::health::reachability::PeerStatus;

/// One node, as `status` and `/v1/cluster` show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeInfo {
    /// Its peer address, `host:port`.
    pub peer_addr: String,
    /// Its client address, `host:port`, as last announced or as recorded when it joined.
    pub client_addr: String,
    /// The random id of its data folder.
    pub store_id: u64,
    /// Whether it votes.
    pub voter: bool,
    /// Whether it is a replica, which never votes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
    /// On the leader: the newest entry known to be on that node.
    pub matched: Option<LogPosition>,
}

/// This node's view of its own and the cluster's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// This node.
    pub node: NodeId,
    /// `leader`, `follower`, `candidate`, `learner`, `replica` or `stopped`.
    pub role: String,
    /// The leader, as this node knows it.
    pub leader: Option<NodeId>,
    pub term: u64,
    /// Newest entry in the log.
    pub last_log: Option<u64>,
    /// Newest committed entry known here.
    pub committed: Option<u64>,
    /// Newest applied entry.
    pub applied: Option<u64>,
    /// Newest checkpoint.
    pub checkpoint: Option<u64>,
    /// Newest purged entry.
    pub purged: Option<u64>,
    /// All members.
    pub nodes: BTreeMap<NodeId, NodeInfo>,
    /// The peers' status as seen from this node.
    pub peers: BTreeMap<NodeId, PeerStatus>,
    /// The active state machine version.
    pub active_version: u32,
    pub time: TimeStatus,
    /// This node's disk usage, if measured.
    pub disk_space: Option<DiskSpace>,
    /// Why this node evicts nothing although eviction is enabled and its disk is nearly full.
    pub eviction_blocked: Option<EvictionBlocked>,
    /// Set if the nodes' states have diverged and no majority can decide, which needs an operator.
    pub alarm: Option<String>,
    /// The members that this node refuses because they run on an older copy of their data folder.
    pub outdated: Vec<NodeId>,
}

/// A node's clock status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeStatus {
    /// Whether a majority confirms its clock.
    pub clock: ClockTrust,
    /// By how many milliseconds that is ahead of the majority's, if it is contradicted.
    pub ahead_ms: i64,
    /// The newest stamp in the log, in milliseconds since the Unix epoch.
    pub stamped_ms: u64,
    /// The time by which data is deleted permanently, in milliseconds since the Unix epoch.
    pub settled_ms: u64,
}

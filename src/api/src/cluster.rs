//! HTTP API types for node and cluster status: `GET /v1/cluster`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::authority::CaRotation;
use crate::backups::BackupHealth;
use crate::disk::EvictionBlocked;
use crate::{Latency, Warning};

pub const CLUSTER_PATH: &str = "/v1/cluster";

/// A node's view of itself and of the cluster.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Cluster)]
pub struct NodeStatus {
    /// The version that this node runs.
    #[serde(default)]
    #[schema(required)]
    pub version: String,
    /// The program that this node runs: its version, and the commit where it is known.
    #[schema(required, nullable = false)]
    pub build: Option<String>,
    /// The newest state machine version that this build supports.
    #[schema(required, nullable = false, minimum = 1)]
    #[serde(rename = "knows_rules")]
    pub supported_version: Option<u32>,
    /// The active state machine version.
    #[schema(nullable = false, minimum = 1)]
    #[serde(rename = "rules")]
    pub active_version: Option<u32>,
    /// Whether this node can serve requests.
    #[schema(required, nullable = false)]
    pub ready: Option<bool>,
    /// This node's ID.
    pub node: u64,
    /// This node's role.
    #[schema(value_type = NodeRole)]
    pub role: String,
    /// The members that this node refuses because they run on an older copy of their data directory.
    #[serde(default)]
    pub outdated_nodes: Vec<u64>,
    /// The rotation of the cluster's CA that is in progress.
    pub ca_rotation: Option<CaRotation>,
    /// Why this node is no longer a member, once it knows that.
    pub removed: Option<String>,
    /// The leader, as this node knows it.
    #[schema(required)]
    pub leader: Option<u64>,
    /// The current term.
    pub term: u64,
    /// The index of the newest log entry.
    pub last_log: Option<u64>,
    /// The index of the newest committed entry.
    pub committed: Option<u64>,
    /// The index of the newest applied entry.
    pub applied: Option<u64>,
    /// The index of the newest checkpoint.
    pub checkpoint: Option<u64>,
    /// The index of the newest purged entry.
    pub purged: Option<u64>,
    /// All members, by ID.
    #[serde(default)]
    #[schema(required, value_type = BTreeMap<String, ClusterNode>)]
    pub nodes: BTreeMap<u64, ClusterNode>,
    /// Each peer's status as seen from this node, by ID.
    #[serde(default)]
    #[schema(value_type = BTreeMap<String, PeerStatus>)]
    pub peers: BTreeMap<u64, PeerStatus>,
    /// Counts of this node's stored objects.
    #[serde(default)]
    #[schema(required)]
    pub counts: StoreCounts,
    /// The sizes of this node's storage tiers.
    #[serde(default)]
    #[schema(required)]
    pub tiers: Tiers,
    /// The digest of the whole state.
    #[schema(required, value_type = StateDigest)]
    pub digest: Option<StateDigest>,
    /// Devices that are connected to this node.
    #[serde(default)]
    #[schema(required)]
    pub connected_devices: u64,
    /// This node's view of the time.
    #[schema(nullable = false)]
    pub time: Option<TimeStatus>,
    /// This node's disk usage, where that is measured.
    #[serde(rename = "room")]
    pub disk_space: Option<DiskUsage>,
    /// Why this node evicts nothing although it is short of disk space.
    pub eviction_blocked: Option<EvictionBlocked>,
    /// Why the cluster needs an operator's attention.
    pub alarm: Option<String>,
    /// How scheduled backups are doing; `null` without a schedule.
    pub backups: Option<BackupHealth>,
    /// Its measured round trips and sync time.
    #[schema(required)]
    pub latency: Option<Latency>,
    /// What the operator should know about this node's settings, certificate and identity providers.
    #[serde(default)]
    pub warnings: Vec<Warning>,
}

/// A node's role in the cluster.
// Describes a field that is read as text, so that later releases can add roles.
#[derive(Debug, Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum NodeRole {
    /// It orders all writes.
    Leader,
    /// It votes, and follows the leader.
    Follower,
    /// It stands for election.
    Candidate,
    /// It is catching up, and does not vote yet.
    Learner,
    /// It never votes.
    Replica,
    /// It has stopped.
    Stopped,
}

/// A member of the cluster.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ClusterNode {
    /// Where its peers reach it, `host:port`.
    pub peer_addr: String,
    /// Where clients reach it, `host:port`.
    pub client_addr: String,
    /// The random ID of its data directory: up to 2^64, which many JSON readers round.
    #[serde(default)]
    #[schema(required, value_type = u64, format = "uint64")]
    pub store_id: u64,
    /// The store ID in hexadecimal, as in the directory's `identity.toml`.
    #[serde(default)]
    #[schema(required)]
    pub store_id_hex: String,
    /// Whether it votes.
    pub voter: bool,
    /// Present, and true, for a replica, which never votes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
    /// On the leader: the newest entry known to be on that node.
    pub matched: Option<LogPosition>,
}

/// A position in the replicated log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogPosition {
    /// The leader's term.
    pub term: u64,
    /// The entry's index.
    pub index: u64,
}

/// A peer's status as seen from this node.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct PeerStatus {
    /// Whether the peer is reachable.
    pub reached: bool,
    /// How far its clock was ahead of this node's when they were last compared.
    pub clock_ahead_ms: Option<i64>,
}

/// How much a node stores.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct StoreCounts {
    /// Users, each with a queue.
    pub users: u64,
    /// Conversations.
    pub conversations: u64,
    /// Messages.
    pub messages: u64,
    /// Entries in all queues, including the event feed.
    pub references: u64,
    /// How many of those the feed holds; `null` in a check, and while the node installs a snapshot.
    pub events: Option<u64>,
    /// Registered devices.
    pub devices: u64,
    /// Records in the deduplication window.
    pub dedup: u64,
}

/// The sizes of the store's tiers.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct Tiers {
    /// Bytes in memory that no checkpoint has written yet.
    pub dirty_bytes: u64,
    /// Bytes that are cached for reading.
    pub warm_bytes: u64,
    /// Bytes on disk.
    pub cold_bytes: u64,
    /// The newest checkpoint.
    pub checkpoint: Option<LogPosition>,
}

/// The digest of a node's whole state; the same on all nodes for the same `applied`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StateDigest {
    /// The newest log entry in that state.
    #[schema(required)]
    pub applied: Option<u64>,
    /// The digest, in hexadecimal.
    #[schema(pattern = "^[0-9a-f]{32}$")]
    pub value: String,
}

/// A node's view of the time. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct TimeStatus {
    /// Whether this node's clock agrees with a majority of the nodes.
    pub clock: ClockTrust,
    /// How far this node's clock is ahead of the majority's, if they disagree.
    pub ahead_ms: i64,
    /// The newest timestamp in the log.
    pub stamped_ms: u64,
    /// The time by which expired messages are deleted from disk.
    pub settled_ms: u64,
}

/// How a node's clock compares with the majority's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ClockTrust {
    /// There is no majority to compare with.
    Unknown,
    /// A majority has the same time.
    Shared,
    /// A majority agrees on another time.
    Contradicted,
}

/// How much a node holds on its disk: log, store, files and search index.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct DiskUsage {
    /// Bytes on its disk.
    pub used: u64,
    /// The limit in bytes, above which sends are refused.
    #[serde(rename = "most")]
    pub max: u64,
}

//! Adding, moving, promoting, demoting and removing nodes, transferring leadership, and joining by invitation.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::PathTemplate;

pub const NODES_PATH: &str = "/v1/cluster/nodes";
pub const NODE_PATH: PathTemplate<1> = PathTemplate::new("/v1/cluster/nodes/{id}");
pub const PROMOTE_PATH: PathTemplate<1> = PathTemplate::new("/v1/cluster/nodes/{id}/promote");
pub const DEMOTE_PATH: PathTemplate<1> = PathTemplate::new("/v1/cluster/nodes/{id}/demote");
pub const LEADER_PATH: &str = "/v1/cluster/leader";
pub const JOIN_PATH: &str = "/v1/join";

/// A node to add.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NewNode {
    /// Its ID, higher than any that the cluster has ever used.
    #[schema(minimum = 1)]
    pub node: u64,
    /// Where its peers reach it, `host:port`.
    pub peer_addr: String,
    /// Whether it joins as a replica, which serves clients but never votes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
}

/// A node is a member.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct NodeAdded {
    /// Its ID.
    #[schema(minimum = 1)]
    pub node: u64,
    /// Whether it votes. One that is neither a voter nor a replica is catching up.
    pub voter: bool,
    /// Whether it is a replica; absent if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
}

impl NodeAdded {
    /// Whether the node has finished joining, as a voter or a replica.
    pub fn is_done(self) -> bool {
        self.voter || self.replica
    }
}

/// A member's role after a promotion or demotion.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct RoleChanged {
    /// Its ID.
    #[schema(minimum = 1)]
    pub node: u64,
    /// Whether it votes.
    pub voter: bool,
}

impl RoleChanged {
    /// Builds the response from whether the node now votes.
    pub fn new(node: u64, voter: bool) -> Self {
        Self { node, voter }
    }
}

/// A node's new address.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NodeAddress {
    /// Where its peers reach it, `host:port`.
    pub peer_addr: String,
}

/// A node has a new address.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NodeMoved {
    /// Its ID.
    #[schema(minimum = 1)]
    pub node: u64,
    /// Where its peers reach it.
    pub peer_addr: String,
}

/// How a node is removed.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct NodeRemoval {
    /// Also retire the token keys that no remaining node holds. Works for a node that was removed earlier, too.
    #[serde(default)]
    #[param(default = false)]
    pub retire_keys: bool,
}

/// A node is no longer a member.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NodeRemoved {
    /// Its ID.
    #[schema(minimum = 1)]
    pub removed: u64,
    /// The keys that only this node held, and that were valid until now.
    #[schema(nullable = false)]
    pub token_keys: Option<Vec<RemovedNodeKey>>,
}

/// A token key of a removed node.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RemovedNodeKey {
    /// Its ID, as tokens name it.
    pub kid: String,
    /// Whether its tokens are refused from now on.
    pub retired: bool,
}

/// The next leader.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct NewLeader {
    /// The node that is to lead.
    #[schema(minimum = 1)]
    pub node: u64,
}

/// Leadership was transferred.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct LeaderMoved {
    /// The node that leads.
    #[schema(minimum = 1)]
    pub leader: u64,
}

/// An invited node's request.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct JoinRequest {
    /// The invitation's secret.
    pub secret: String,
    /// The node's own public key, in PEM. The private key stays on the node.
    pub public_key: String,
    /// Where its peers reach it, `host:port`.
    pub peer_addr: String,
    /// Whether the node is running, and asks to become a member.
    #[serde(default)]
    #[schema(default = false)]
    pub runs: bool,
    /// Whether it joins as a replica. A node that replaces a replica does so in any case.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
}

/// An invited node's certificate; with `runs`, its membership.
#[derive(Debug, Clone, Serialize, ToSchema)]
#[serde(untagged)]
pub enum JoinResponse {
    /// Without `runs`.
    Certified(NodeCertificate),
    /// With `runs`.
    Added(NodeAdded),
}

/// What an invited node needs to start.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NodeCertificate {
    /// Its ID.
    #[schema(minimum = 1)]
    pub node: u64,
    /// Its certificate, in PEM.
    pub certificate: String,
    /// The trusted CAs' certificates, in PEM.
    #[schema(nullable = false)]
    pub authorities: Option<String>,
    /// The peer addresses of all nodes, by ID.
    #[schema(value_type = BTreeMap<String, String>)]
    pub peers: BTreeMap<u64, String>,
    /// Whether it will be a replica; absent if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replica: bool,
}

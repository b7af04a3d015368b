//! openraft's type configuration: entry, response, node and vote.
//!
//! The leader encodes a proposal once. Followers store and forward the bytes as they are, and `apply` decodes them on
//! each node.

use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_std::LeaderId;
use roost_storage::command::Outcome;
use roost_storage::model::LogPosition;
use serde::{Deserialize, Serialize};

/// A node's ID, never reused within its cluster.
pub type NodeId = u64;

/// An encoded [`Batch`](roost_storage::command::Batch).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal(pub Bytes);

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The result of applying an entry, returned to its proposer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Response {
    /// An outcome for each command of the batch; none for other entries.
    pub outcomes: Vec<Outcome>,
}

/// A member's record in the replicated membership.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredNode", into = "StoredNode")]
pub struct MemberNode {
    /// Where its peers reach it, `host:port`.
    pub peer_addr: String,
    /// Where clients reach it, `host:port`.
    pub client_addr: String,
    /// The random ID of its data directory. A wiped node must not return under its old node ID.
    pub store_id: u64,
    /// Whether it is meant to stay without a vote. Only set from state machine version 7 on.
    pub replica: bool,
}

/// The suffix that marks a replica's stored client address. It is unambiguous, since a real address ends with its port.
const REPLICA_SUFFIX: &str = ";replica";

/// A member's bytes, in the layout of the first release. An older build that meets a replica must get as far as reporting
/// the state machine version: a membership that it cannot decode would look like corruption.
#[derive(Serialize, Deserialize)]
struct StoredNode {
    peer_addr: String,
    client_addr: String,
    store_id: u64,
}

impl From<MemberNode> for StoredNode {
    fn from(MemberNode { peer_addr, client_addr, store_id, replica }: MemberNode) -> Self {
        let client_addr = if replica { client_addr + REPLICA_SUFFIX } else { client_addr };
        Self { peer_addr, client_addr, store_id }
    }
}

impl From<StoredNode> for MemberNode {
    fn from(StoredNode { peer_addr, client_addr, store_id }: StoredNode) -> Self {
        let marked = client_addr.strip_suffix(REPLICA_SUFFIX).map(str::to_owned);
        let replica = marked.is_some();
        Self { peer_addr, client_addr: marked.unwrap_or(client_addr), store_id, replica }
    }
}

/// Whether a node is a permanent non-voting member. One whose demotion is half done still votes.
pub(crate) fn is_replica(membership: &Membership, id: NodeId) -> bool {
    membership.get_node(&id).is_some_and(|node| node.replica)
        && !membership.get_joint_config().iter().any(|voters| voters.contains(&id))
}

impl fmt::Display for MemberNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.peer_addr)
    }
}

openraft::declare_raft_types!(
    /// Roost's instance of Raft. Terms have at most one leader, as in the paper.
    pub TypeConfig:
        D = Proposal,
        R = Response,
        NodeId = NodeId,
        Node = MemberNode,
        LeaderId = LeaderId<u64, NodeId>,
        AsyncRuntime = openraft_rt_tokio::TokioRuntime,
);

/// openraft's log ID type.
pub type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
/// openraft's log entry type.
pub type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
/// openraft's vote type.
pub type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
/// A membership with its position.
pub type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
/// A membership configuration.
pub type Membership = openraft::Membership<NodeId, MemberNode>;

/// openraft's form of a position.
pub fn log_id(position: LogPosition) -> LogId {
    LogId::new(
        openraft::vote::RaftLeaderId::to_committed(&LeaderId { term: position.term, voted_for: 0 }),
        position.index,
    )
}

/// The store's form of a position.
pub fn position(id: &LogId) -> LogPosition {
    LogPosition { term: **id.committed_leader_id(), index: id.index() }
}

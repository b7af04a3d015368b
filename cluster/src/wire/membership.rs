//! Requests that change the membership, and their results.

use roost_raft::replica::MembershipError;
use roost_raft::{NodeId, ProposeError};
use roost_storage::store::Lineage;
use serde::{Deserialize, Serialize};

/// The most members of a cluster, voters and replicas together. A replacement may exceed it until the old node has left.
pub const MAX_NODES: usize = 16;

/// A membership change or leadership transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeChange {
    /// Adds a running node that has no data yet.
    Add {
        /// Its ID, which must be higher than all others.
        node: NodeId,
        /// Where its peers reach it, `host:port`.
        peer_addr: String,
    },
    /// Removes a node, which may be unreachable.
    Remove { node: NodeId },
    /// Transfers leadership to a voter.
    Lead { node: NodeId },
    /// Changes a member's address. It must keep its data directory.
    Move {
        node: NodeId,
        /// Where its peers reach it now, `host:port`.
        peer_addr: String,
    },
    /// [`NodeChange::Add`] with more options. This and later variants need state machine version 7.
    Join {
        /// Its ID, which must be higher than all others.
        node: NodeId,
        /// Where its peers reach it, `host:port`.
        peer_addr: String,
        /// Whether it stays without a vote.
        replica: bool,
        /// The member that the caller removes afterwards, which therefore does not count for the cluster's size.
        replaces: Option<NodeId>,
    },
    /// Promotes a replica to a voter.
    Promote { node: NodeId },
    /// Demotes a voter to a replica.
    Demote { node: NodeId },
}

/// The result of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeChanged {
    /// The change is complete.
    Done,
    /// The node is a member, but is still catching up. Repeat the request: it becomes a voter once it has.
    CatchingUp,
}

/// Why a change failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum NodeChangeError {
    /// No leader is reachable.
    #[error("no leader is available")]
    NotAvailable,
    /// The outcome is unknown. The request may be retried.
    #[error("the request timed out; the outcome is unknown")]
    DeadlineExceeded,
    /// There is no such node.
    #[error("node {0} does not belong to this cluster")]
    NotFound(NodeId),
    /// The change is not allowed, at least for now.
    #[error("{0}")]
    Refused(String),
    /// Not all nodes support the required state machine version. The receiving node reports this without asking the
    /// leader.
    #[error(
        "this requires state machine version {0}: upgrade all nodes first (roost upgrade check)"
    )]
    Upgrading(u32),
}

impl From<MembershipError> for NodeChangeError {
    fn from(error: MembershipError) -> Self {
        match error {
            MembershipError::Refused(why) => Self::Refused(why),
            MembershipError::Propose(ProposeError::Unknown) => Self::DeadlineExceeded,
            MembershipError::Propose(_) => Self::NotAvailable,
        }
    }
}

/// A node's membership history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeHistory {
    /// Whether it votes, or knows that it was removed.
    pub(crate) was_member: bool,
    /// The members that it knows, each with the id of its data folder.
    pub(crate) members: Vec<(NodeId, u64)>,
    /// Its applied history.
    pub(crate) lineage: Lineage,
}

/// A replacement node's certificate request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateRequest {
    /// Its public key, in PEM.
    pub public_key: String,
    /// The names and addresses by which it is reached.
    pub hosts: Vec<String>,
}

/// A request from a node that lost its log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RejoinRequest {
    /// Asks whether the peer can issue certificates.
    Authority,
    /// Asks the leader to add the caller as a learner under a new ID, at this address.
    Number { peer_addr: String },
    /// Requests a certificate for that new ID.
    Certificate { node: NodeId, request: CertificateRequest },
}

/// The answer to each [`RejoinRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Granted {
    Authority,
    Number(NodeId),
    Certificate(String),
}

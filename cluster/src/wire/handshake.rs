//! The peer handshake.

use roost_raft::NodeId;
use serde::{Deserialize, Serialize};

/// A node's identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// Its number, which its certificate must name too.
    pub(crate) node_id: NodeId,
    /// The random id of its data folder.
    pub(crate) store_id: u64,
    /// Chosen at random on each start.
    pub(crate) incarnation: u64,
    /// Where clients reach it, `host:port`.
    pub(crate) client_addr: String,
    /// Whether it has any Raft state.
    pub(crate) initialized: bool,
}

/// One start of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Run {
    /// One more than that of the run before.
    pub(crate) number: u64,
    /// The incarnation: a copy reaches the same numbers with other ids.
    pub(crate) id: u64,
    pub(crate) steps: u64,
}

/// The handshake that a node sends on connecting, and after each step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Greeting {
    pub(crate) hello: Hello,
    /// Its durable runs, the oldest first.
    pub(crate) runs: Vec<Run>,
    /// The index of the newest entry in its log or its state.
    pub(crate) reach: u64,
}

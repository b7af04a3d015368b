//! Peer handshake messages. They identify a node and list its past starts, so that peers can detect a wiped or stale
//! data directory.

use roost_raft::NodeId;
use serde::{Deserialize, Serialize};

/// A node's identity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// Its node ID, which must match its certificate.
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
    /// The start's sequence number.
    pub(crate) number: u64,
    /// The random incarnation ID. A copied data directory repeats sequence numbers, but with different IDs.
    pub(crate) id: u64,
    pub(crate) steps: u64,
}

/// The handshake that a node sends on connecting, and whenever its recorded progress advances.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Greeting {
    pub(crate) hello: Hello,
    /// Its durable runs, the oldest first.
    pub(crate) runs: Vec<Run>,
    /// The index of the newest entry in its log or its state. A leader names the newest that it has committed.
    pub(crate) last_index: u64,
}

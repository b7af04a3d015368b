//! The transport's record of removed nodes, including this one. [`membership::removal`](crate::membership::removal) acts
//! on it.

use std::collections::HashMap;
use std::sync::OnceLock;

use parking_lot::Mutex;
use roost_raft::NodeId;
use tokio::sync::watch;

use crate::wire::Hello;

/// The rejection message for a removed node.
pub(crate) fn removal_reason(node: NodeId) -> String {
    format!(
        "node {node} does not belong to this cluster any more, and its ID cannot be reused; to reuse \
         the machine, empty the data directory and add it as a new node"
    )
}

/// Notices of this node's removal, and the peers that it rejected.
pub(crate) struct Removal {
    /// The latest removal notice and its sender.
    notice: watch::Sender<Option<(NodeId, String)>>,
    /// Why this node does not belong to the cluster any more.
    reason: OnceLock<String>,
    /// The last start of each node that was refused.
    refused: Mutex<HashMap<NodeId, u64>>,
}

impl Removal {
    pub(crate) fn new() -> Self {
        let (reason, refused) = (OnceLock::new(), Mutex::default());
        Self { notice: watch::Sender::new(None), reason, refused }
    }

    /// A peer says that this node was removed.
    pub(crate) fn on_notice(&self, peer: NodeId, reason: &str) {
        self.notice.send_replace(Some((peer, reason.to_owned())));
    }

    /// Whether this node was removed, and stops for that.
    pub(crate) fn stops(&self) -> bool {
        self.reason.get().is_some()
    }

    /// Logs a node's rejection once per start of that node, since it keeps retrying.
    pub(crate) fn refused(&self, hello: &Hello) {
        let last = self.refused.lock().insert(hello.node_id, hello.incarnation);
        if last != Some(hello.incarnation) {
            tracing::warn!("refused a removed node: {}", removal_reason(hello.node_id));
        }
    }

    /// Follows what peers say about this node's removal.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<(NodeId, String)>> {
        self.notice.subscribe()
    }

    /// Records that this node was removed. The first reason stays.
    pub(crate) fn confirm(&self, reason: &str) {
        let _ = self.reason.set(reason.to_owned());
    }

    /// Why this node was removed, if it was.
    pub(crate) fn reason(&self) -> Option<&str> {
        self.reason.get().map(String::as_str)
    }
}

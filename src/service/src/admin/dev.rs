//! Lists and kills the nodes of `roost dev`, for the chat page's failover demo.

use std::time::Duration;

use futures_util::future::join_all;
use roost_api::pages::{DevNode, DevNodes, NodeKilled, NodeToKill};
use roost_protocol::{ErrorBody, ErrorCode};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::errors::error;
use crate::{Authenticated, Service, Supervisor};

/// Time for a node on this machine to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

impl Service {
    fn supervisor(&self) -> Result<&Supervisor, ErrorBody> {
        let message = "this is only available on nodes started by `roost dev`";
        self.options.supervisor.as_ref().ok_or_else(|| error(ErrorCode::NotFound, message))
    }

    /// The nodes, and which of them are up.
    pub async fn dev_nodes(&self, _: &Authenticated) -> Result<DevNodes, ErrorBody> {
        self.supervisor()?;
        let status = self.cluster.status();
        let nodes = status.nodes.into_iter().map(|(id, node)| async move {
            let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(&node.client_addr)).await;
            let up = matches!(connected, Ok(Ok(_)));
            DevNode { id, address: node.client_addr, up, leads: status.leader == Some(id) }
        });
        Ok(DevNodes { nodes: join_all(nodes).await })
    }

    /// Ends a node's process at once. It is restarted a second later.
    pub fn kill_dev_node(
        &self,
        _: &Authenticated,
        NodeToKill { node }: NodeToKill,
    ) -> Result<NodeKilled, ErrorBody> {
        let supervisor = self.supervisor()?;
        if !self.cluster.status().nodes.contains_key(&node) {
            return Err(error(ErrorCode::NotFound, format!("there is no node {node}")));
        }
        // Without a supervisor this node is about to stop itself.
        let _ = supervisor.send(node);
        Ok(NodeKilled { killed: node })
    }
}

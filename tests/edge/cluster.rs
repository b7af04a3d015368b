//! An in-process cluster. Each node has its own runtime, which is dropped to kill it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::mpsc;

use futures_util::future::join_all;
use roost_config::keys::ClusterKeys;
use roost_edge::EdgeOptions;
use roost_launcher::{Load, peer_listen, take_turn};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::applied::Applied;
use crate::support::{TestNode, free_address};

/// The nodes of one cluster.
pub(crate) struct Cluster {
    nodes: Vec<(TestNode, Option<Runtime>)>,
    peers: BTreeMap<u64, String>,
    keys: TempDir,
    applied: Applied,
    configure: fn(&mut EdgeOptions),
}

impl Cluster {
    /// Starts nodes and waits until all can serve.
    pub(crate) async fn start(count: u64) -> Self {
        Self::start_with(count, |_| {}).await
    }

    /// Starts a cluster with custom edge limits and timeouts.
    pub(crate) async fn start_with(count: u64, configure: fn(&mut EdgeOptions)) -> Self {
        take_turn(Load::Light);
        let folder = tempfile::tempdir().unwrap();
        let mut addresses = Vec::new();
        for id in 1..=count {
            addresses.push((id, free_address()));
        }
        let peers: BTreeMap<u64, String> =
            addresses.iter().map(|(id, address)| (*id, address.to_string())).collect();
        let mut cluster =
            Self { nodes: Vec::new(), peers, keys: folder, applied: Applied::default(), configure };
        for (id, address) in addresses {
            cluster.start_node(id, address).await;
        }
        join_all(cluster.nodes.iter().map(|(node, _)| node.ready())).await;
        cluster
    }

    async fn start_node(&mut self, id: u64, address: SocketAddr) {
        let runtime = Runtime::new().unwrap();
        let keys = ClusterKeys::open_or_create(self.keys.path()).unwrap();
        let keys = keys.issue_node(id, &["127.0.0.1".to_owned()]).unwrap();
        let (data, peers) = (tempfile::tempdir().unwrap(), self.peers.clone());
        let address = peer_listen(address);
        let node = runtime.spawn(TestNode::start_on(data, keys, address, peers, self.configure));
        let mut node = node.await.unwrap();
        node.applied = Some(self.applied.clone());
        self.nodes.push((node, Some(runtime)));
    }

    /// Starts a node that is not yet a member, and returns its peer address.
    pub(crate) async fn start_another(&mut self, id: u64) -> String {
        let address = free_address();
        self.peers.insert(id, address.to_string());
        self.start_node(id, address).await;
        address.to_string()
    }

    /// The node at this zero-based index.
    pub(crate) fn node(&self, index: usize) -> &TestNode {
        &self.nodes[index].0
    }

    /// Stops all threads of a node's runtime until the result is dropped.
    pub(crate) async fn pause(&self, index: usize) -> Vec<mpsc::Sender<()>> {
        let runtime = self.nodes[index].1.as_ref().unwrap();
        let mut held = Vec::new();
        for _ in 0..runtime.metrics().num_workers() {
            let (hold, release) = mpsc::channel();
            let (stopped, is_stopped) = tokio::sync::oneshot::channel();
            runtime.spawn(async move {
                stopped.send(()).unwrap();
                release.recv().unwrap_err();
            });
            is_stopped.await.unwrap();
            held.push(hold);
        }
        held
    }

    /// The index of a follower.
    pub(crate) fn follower(&self) -> usize {
        let follows = |(node, _): &(TestNode, _)| node.node.cluster().status().role == "follower";
        self.nodes.iter().position(follows).unwrap()
    }

    /// Stops a node abruptly.
    pub(crate) fn kill(&mut self, index: usize) {
        if let Some(runtime) = self.nodes[index].1.take() {
            runtime.shutdown_background();
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for index in 0..self.nodes.len() {
            self.kill(index);
        }
    }
}

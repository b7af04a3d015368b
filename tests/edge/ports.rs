//! A node whose client port is another one's.

use std::collections::BTreeMap;

use roost::edge::EdgeOptions;
use roost::node::Node;
use tokio::net::TcpListener;

use crate::support::{TestNode, eventually, free_address};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_that_fails_at_the_port_leaves_the_folder_to_the_next() {
    let (data, keys) = TestNode::start().await.stop().await;
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = other.local_addr().unwrap();
    let peer_listen = free_address().await;
    let mut config = TestNode::config(data.path(), &keys, peer_listen, BTreeMap::new()).await;
    config.listen = address;
    // The store of the node that has just stopped may be locked for a moment more.
    eventually("a start fails at the port", async || {
        let failed = Node::start_with(&config, keys.clone(), EdgeOptions::from(&config)).await;
        format!("{:#}", failed.err().expect("the port is taken")).contains(&address.to_string())
    })
    .await;
    drop(other);
    let node = TestNode::start_on(data, keys, peer_listen, BTreeMap::new(), |edge| {
        edge.listen = address;
    })
    .await;
    node.ready().await;
    assert_eq!(node.address(), address);
    node.node.shutdown().await;
}

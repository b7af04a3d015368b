//! Restarting a node while its client port is taken, or its old store is still open.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roost_edge::EdgeOptions;
use roost_node::Node;
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::support::{TestNode, eventually, free_address};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_bind_releases_the_data_folder() {
    let (data, keys) = TestNode::start().await.stop().await;
    let other = TcpListener::bind(free_address()).await.unwrap();
    let address = other.local_addr().unwrap();
    let peer_listen = free_address();
    let mut config = TestNode::config(data.path(), &keys, peer_listen, BTreeMap::new());
    config.listen = address;
    // The store of the node that has just stopped may be locked for a moment more.
    eventually("a start fails at the port", async || {
        let failed = Node::start(&config, keys.clone(), EdgeOptions::from(&config)).await;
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_waits_for_a_request_that_still_holds_the_old_store() {
    let test = TestNode::start().await;
    let config = TestNode::config(test.data(), &test.keys, free_address(), BTreeMap::new());
    let held = Arc::clone(test.node.cluster().store());
    let store = Arc::downgrade(&held);
    let mut stopped = tokio::spawn(test.node.shutdown_for_restart());
    assert!(timeout(Duration::from_secs(2), &mut stopped).await.is_err(), "it did not wait");
    drop(held);
    stopped.await.unwrap();
    assert_eq!(store.strong_count(), 0);
    let node = Node::start(&config, test.keys.clone(), EdgeOptions::from(&config)).await;
    node.unwrap().shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_waits_until_closed_connections_have_released_the_port() {
    let test = TestNode::start().await;
    // A handshake whose answers are lost: without a measured round trip, it drains for three seconds.
    let (address, relay) =
        (test.address(), tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap());
    let endpoint = TestNode::endpoint(&test.keys);
    let _connecting =
        endpoint.connect(relay.local_addr().unwrap(), roost_config::keys::CLUSTER_NAME).unwrap();
    let mut packet = [0; 2_048];
    while let (len, from) = relay.recv_from(&mut packet).await.unwrap()
        && from != address
    {
        relay.send_to(&packet[..len], address).await.unwrap();
    }
    test.node.shutdown_for_restart().await;
    std::net::UdpSocket::bind(address).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_abandoned_handshake_does_not_hold_the_port_until_the_idle_timeout() {
    let test = TestNode::start().await;
    let (address, relay) =
        (test.address(), tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap());
    let endpoint = TestNode::endpoint(&test.keys);
    let connecting =
        endpoint.connect(relay.local_addr().unwrap(), roost_config::keys::CLUSTER_NAME).unwrap();
    // The client's hello is lost, as while a node is down. Only its last packet, the close, arrives.
    let mut packet = [0; 2_048];
    let mut len = relay.recv(&mut packet).await.unwrap();
    drop(connecting);
    endpoint.wait_idle().await;
    while let Ok(next) = relay.try_recv(&mut packet) {
        len = next;
    }
    relay.send_to(&packet[..len], address).await.unwrap();
    // The node accepts in order, so it has seen that packet once this handshake completes.
    endpoint.connect(address, roost_config::keys::CLUSTER_NAME).unwrap().await.unwrap();

    let stopped = timeout(Duration::from_secs(30), test.node.shutdown_for_restart()).await;
    stopped.expect("the port is still held");
    std::net::UdpSocket::bind(address).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_waits_for_the_engine_that_a_stopped_node_is_still_closing() {
    let test = TestNode::start().await;
    let held = Arc::clone(test.node.cluster().store());
    let (data, keys) = test.stop().await;
    eventually("no task holds the store", async || Arc::strong_count(&held) == 1).await;
    let config = TestNode::config(data.path(), &keys, free_address(), BTreeMap::new());
    let closing = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_secs(1));
        drop(held);
    });
    Node::start(&config, keys, EdgeOptions::from(&config)).await.unwrap().shutdown().await;
    closing.join().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_at_a_stopped_node_does_not_wait_for_its_deadline() {
    let test = TestNode::start().await;
    let cluster = test.node.cluster().clone();
    let _data = test.stop().await;
    let deadline = tokio::time::Instant::now() + Duration::from_secs(30);
    let read = cluster.read_barrier(deadline).await;
    assert!(matches!(read, Err(roost_cluster::SubmitError::Stopped)), "{read:?}");
}

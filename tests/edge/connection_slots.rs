//! Connection admission near capacity: per-address shares, and how clients are rejected.

use std::net::{Ipv4Addr, SocketAddr};

use futures_util::future::join_all;
use roost_client::{Calls as _, Client, ClientOptions, Endpoint, Link, Transport, Trust};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::http::Response;

use crate::support::{DEADLINE, TestNode};

type Refusal = Response<Option<Vec<u8>>>;

/// A WebSocket from another of this machine's addresses.
async fn websocket_from(
    node: &TestNode,
    host: u8,
) -> Result<WebSocketStream<TcpStream>, Box<Refusal>> {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::from((Ipv4Addr::new(127, 0, 0, host), 0))).unwrap();
    let stream = socket.connect(node.address()).await.unwrap();
    match tokio_tungstenite::client_async(node.handshake(&[]), stream).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(refusal)) => Err(refusal),
        Err(other) => panic!("{other}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_address_does_not_take_all_slots() {
    let node = TestNode::start_with(|edge| {
        edge.max_websockets = 16;
        edge.spare_loopback = false;
    })
    .await;
    let taken = join_all((0..16).map(|_| websocket_from(&node, 2))).await;
    assert_eq!(taken.iter().filter(|socket| socket.is_ok()).count(), 12);
    let refusal = taken.iter().find_map(|socket| socket.as_ref().err()).unwrap();
    assert_eq!(refusal.status(), 503);
    assert_eq!(refusal.headers()["retry-after"], "1");
    assert!(websocket_from(&node, 3).await.is_ok());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn websockets_come_in_while_quic_sessions_are_at_their_limit() {
    let node = TestNode::start_with(|edge| edge.max_quic_sessions = 0).await;
    let endpoint = Endpoint::from(node.address());
    let mut options =
        ClientOptions::new(vec![endpoint], Trust::Insecure, node.token("bob"), "phone");
    options.transport = Transport::Quic;
    let (client, _items) = Client::start(options).unwrap();
    let mut link = client.link();
    let tried = link.wait_for(|link| !matches!(link, Link::Connecting(None)));
    match &*timeout(DEADLINE, tried).await.expect("an answer in time").unwrap() {
        Link::Connecting(Some(why)) => assert!(why.retry(), "{why}"),
        other => panic!("{other:?}"),
    }
    assert!(websocket_from(&node, 2).await.is_ok());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refused_client_connects_once_a_slot_is_free() {
    let node = TestNode::start_with(|edge| edge.max_websockets = 1).await;
    let first = node.client("alice", "phone").await;
    let endpoint = Endpoint::from(node.address());
    let mut options =
        ClientOptions::new(vec![endpoint], Trust::Insecure, node.token("bob"), "phone");
    options.transport = Transport::WebSocketJson;
    let (client, _items) = Client::start(options).unwrap();
    let mut link = client.link();
    let refused = link.wait_for(|link| matches!(link, Link::Connecting(Some(_))));
    match &*timeout(DEADLINE, refused).await.expect("a refusal in time").unwrap() {
        Link::Connecting(Some(why)) => assert!(why.retry() && !why.outcome_unknown(), "{why}"),
        other => panic!("{other:?}"),
    }
    drop(first);
    timeout(DEADLINE, client.ping()).await.expect("a place in time").unwrap();
    client.close().await;
    node.node.shutdown().await;
}

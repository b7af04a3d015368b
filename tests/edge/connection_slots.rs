//! Connection admission near capacity: per-address shares, and how clients are rejected.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;
use roost_client::{Calls as _, Client, ClientOptions, Endpoint, Link, Transport, Trust};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::http::Response;

use crate::support::{DEADLINE, NEVER, TestNode, code, eventually};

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

/// A node with one HTTP slot, which no timeout frees.
async fn with_one_http_slot() -> TestNode {
    TestNode::start_with(|edge| {
        edge.max_http_connections = 1;
        (edge.connect_timeout, edge.request_timeout, edge.write_timeout) = (NEVER, NEVER, NEVER);
    })
    .await
}

/// Sends bytes, and returns the next response's head.
async fn exchange(stream: &mut TcpStream, bytes: &str) -> String {
    stream.write_all(bytes.as_bytes()).await.unwrap();
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(timeout(DEADLINE, stream.read_u8()).await.expect("a response in time").unwrap());
    }
    String::from_utf8(head).unwrap()
}

const JSON: &str = "Host: node\r\nContent-Type: application/json\r\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stranger_who_stalls_loses_the_last_http_slot() {
    let node = with_one_http_slot().await;
    for stalled in [
        "GET /v1/sign-in HTTP/1.1\r\nHo".to_owned(),
        format!("POST /v1/session HTTP/1.1\r\n{JSON}Content-Length: 99\r\n\r\n{{"),
        "GET /openapi.json HTTP/1.1\r\nHost: node\r\n\r\n".repeat(200),
    ] {
        let mut stranger = TcpStream::connect(node.address()).await.unwrap();
        exchange(&mut stranger, "GET /v1/sign-in HTTP/1.1\r\nHost: node\r\n\r\n").await;
        stranger.write_all(stalled.as_bytes()).await.unwrap();
        // Until the node has read that, the connection is idle, and would give its slot away for that reason.
        sleep(Duration::from_millis(300)).await;
        eventually("another is served", async || {
            node.http("GET", "/v1/sign-in", None, None).await.0 == 200
        })
        .await;
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_backend_keeps_the_last_http_slot_and_sessions_need_none() {
    let node = with_one_http_slot().await;
    let (token, body) = (node.backend_token(), r#"{"user": "ann"}"#);
    let head = format!(
        "POST /v1/tokens HTTP/1.1\r\n{JSON}Authorization: Bearer {token}\r\n\
         Expect: 100-continue\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut backend = TcpStream::connect(node.address()).await.unwrap();
    assert!(exchange(&mut backend, &head).await.starts_with("HTTP/1.1 100"));

    let (status, refused) = node.http("GET", "/v1/sign-in", None, None).await;
    assert_eq!((status, code(&refused)), (503, "overloaded"));
    assert_eq!(node.http("GET", "/healthz", None, None).await.0, 200);
    assert_eq!(node.http("GET", "/readyz", None, None).await.0, 200);
    let mut alice = node.client("alice", "phone").await;
    assert!(alice.ask(2, "ping", json!({})).await.get("ok").is_some());

    assert!(exchange(&mut backend, body).await.starts_with("HTTP/1.1 201"));
    node.node.shutdown().await;
}

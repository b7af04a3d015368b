//! A client on a slow link gets small frames and timely responses, and keeps its connection while bytes move.

use std::time::Duration;

use roost_protocol::limits::MAX_BODY_BYTES;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::{MaybeTlsStream, client_async};

use crate::support::{DEADLINE, JsonClient, NEVER, TestNode, eventually, seqs};

/// The timeout that a slow frame outlasts, in 50 steps of [`STEP`].
const TIMEOUT: Duration = Duration::from_secs(4);
const STEP: Duration = Duration::from_millis(120);
const STEP_BYTES: usize = 16 * 1024;

async fn send_to_bob(node: &TestNode, count: u64, bytes: usize) {
    let mut ann = node.websocket().await;
    ann.connect(&node.token("ann"), "phone", json!({ "window": 0 })).await;
    for id in 2..2 + count {
        let message =
            json!({ "to": "bob", "client_id": id.to_string(), "body": "x".repeat(bytes) });
        assert!(ann.ask(id, "send", message).await["ok"].is_object());
    }
}

/// Connects Bob with a small receive buffer, so that the node sees backpressure.
async fn bob(node: &TestNode, window: u64) -> JsonClient {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 * 1024).unwrap();
    let stream = MaybeTlsStream::Plain(socket.connect(node.address()).await.unwrap());
    let mut bob =
        JsonClient::from_socket(client_async(node.handshake(&[]), stream).await.unwrap().0);
    let connected = bob.connect(&node.token("bob"), "phone", json!({ "window": window })).await;
    assert!(connected["ok"].is_object(), "{connected}");
    bob
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backlog_comes_in_small_frames() {
    let node = TestNode::start().await;
    send_to_bob(&node, 60, 500).await;
    let (mut bob, mut all, mut frames) = (bob(&node, 256).await, Vec::new(), 0);
    while all.len() < 60 {
        let push = bob.push().await;
        assert!(push.to_string().len() < 5_000, "{push}");
        all.extend(seqs(push["items"]["items"].as_array().unwrap()));
        frames += 1;
    }
    assert_eq!(all, Vec::from_iter(1..=60));
    assert!(frames <= 15, "short items share frames: {frames}");
    node.node.shutdown().await;
}

/// Other systems take the whole backlog into the socket's buffer.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_response_overtakes_a_backlog() {
    let node = TestNode::start().await;
    send_to_bob(&node, 50, 16_000).await;
    let mut bob = bob(&node, 256).await;
    assert_eq!(seqs(&bob.items(1).await), [1]);
    bob.request(2, "conversations", json!({})).await;
    eventually("the node has responded", async || {
        let metrics = node.http("GET", "/metrics", None, None).await.1;
        let mut lines = metrics.as_str().unwrap().lines();
        lines.any(|line| line.contains(r#"="conversations""#) && line.ends_with(" 1"))
    })
    .await;
    assert!(bob.answer(2).await["ok"].is_object());
    assert!(bob.pushed("items") < 25, "{} frames came first", bob.pushed("items"));
    assert_eq!(seqs(&bob.items(49).await), Vec::from_iter(2..=50));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_response_may_take_longer_than_the_write_timeout() {
    let node = TestNode::start_with(|edge| edge.write_timeout = TIMEOUT).await;
    send_to_bob(&node, 15, MAX_BODY_BYTES).await;
    let mut bob = bob(&node, 0).await;
    bob.request(2, "pull", json!({ "after": 0 })).await;
    let mut part = vec![0; STEP_BYTES];
    for _ in 0..50 {
        timeout(DEADLINE, bob.socket.get_mut().read_exact(&mut part)).await.unwrap().unwrap();
        sleep(STEP).await;
    }
    assert!(node.metric("roost_slow_clients_total").await < 1.0);
    drop(bob);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_request_may_take_longer_than_the_idle_timeout() {
    let node =
        TestNode::start_with(|edge| (edge.idle_timeout, edge.keep_alive) = (TIMEOUT, NEVER)).await;
    let mut bob = bob(&node, 0).await;
    let mut request = br#"{"id": 2, "ping": {}}"#.to_vec();
    request.resize(50 * STEP_BYTES, b' ');
    // A text frame with a 64-bit length and a mask of zeros.
    let length = (request.len() as u64).to_be_bytes();
    for part in [&[0x81, 0xff][..], &length, &[0; 4], &request].concat().chunks(STEP_BYTES) {
        bob.socket.get_mut().write_all(part).await.unwrap();
        sleep(STEP).await;
    }
    assert!(bob.answer(2).await["ok"].is_object());
    node.node.shutdown().await;
}

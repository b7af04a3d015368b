//! Client timeouts: a stalled client loses its connection, and does not block others.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

use crate::support::{DEADLINE, NEVER, TestNode, eventually};

/// Enough requests for the responses to overflow the socket buffers.
const MANY_REQUESTS: usize = 2_000;

/// A raw TCP client with explicit writes and reads.
struct RawClient(TcpStream);

impl RawClient {
    async fn connect(node: &TestNode) -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(4 * 1024).unwrap();
        Self(socket.connect(node.address()).await.unwrap())
    }

    async fn send_raw(&mut self, text: &str) {
        self.0.write_all(text.as_bytes()).await.unwrap();
    }

    /// Sends requests without reading the responses.
    async fn ask_without_reading(node: &TestNode) -> Self {
        let mut client = Self::connect(node).await;
        let asking = async {
            for _ in 0..MANY_REQUESTS {
                let request = "GET /openapi.json HTTP/1.1\r\nHost: roost\r\n\r\n";
                if client.0.write_all(request.as_bytes()).await.is_err() {
                    break;
                }
            }
        };
        // The node stops reading when its responses are not consumed.
        let _ = timeout(Duration::from_millis(100), asking).await;
        client
    }

    /// The next answer's head; empty at the end of the connection.
    async fn head(&mut self) -> String {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            match timeout(DEADLINE, self.0.read_u8()).await.expect("an answer in time") {
                Ok(byte) => head.push(byte),
                Err(_) => break,
            }
        }
        String::from_utf8(head).unwrap()
    }

    /// Waits until the connection closes.
    async fn end(&mut self) {
        let mut rest = Vec::new();
        // A reset counts as a close too.
        let _ = timeout(DEADLINE, self.0.read_to_end(&mut rest)).await.expect("the end in time");
    }
}

const HEALTH: &str = "GET /healthz HTTP/1.1\r\nHost: roost\r\n\r\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_reads_no_responses_is_disconnected() {
    let node = TestNode::start_with(|edge| edge.write_timeout = Duration::from_secs(2)).await;
    let _stalled = RawClient::ask_without_reading(&node).await;
    eventually("it is disconnected", async || node.metric("roost_slow_clients_total").await >= 1.0)
        .await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_request_times_out_and_closes_the_connection() {
    let node = TestNode::start_with(|edge| {
        edge.connect_timeout = Duration::from_millis(300);
        edge.request_timeout = Duration::from_millis(300);
        (edge.http_idle_timeout, edge.write_timeout) = (NEVER, NEVER);
    })
    .await;
    // Proxies connect ahead of their requests.
    let mut early = RawClient::connect(&node).await;
    let mut slow = RawClient::connect(&node).await;
    slow.send_raw("GET /healthz HTTP/1.1\r\nHo").await;
    slow.end().await;
    early.send_raw(HEALTH).await;
    assert!(early.head().await.starts_with("HTTP/1.1 200"));

    let mut half = RawClient::connect(&node).await;
    let head = "POST /v1/tokens HTTP/1.1\r\nHost: roost\r\nContent-Type: application/json\r\n";
    half.send_raw(&format!("{head}Authorization: Bearer {}\r\n", node.admin())).await;
    half.send_raw("Content-Length: 100\r\n\r\n{").await;
    assert!(half.head().await.starts_with("HTTP/1.1 504"));
    half.end().await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_connection_stays_until_another_client_needs_its_slot() {
    let node = TestNode::start_with(|edge| {
        edge.max_http_connections = 1;
        edge.connect_timeout = Duration::from_millis(200);
        (edge.http_idle_timeout, edge.write_timeout) = (NEVER, NEVER);
    })
    .await;
    // The last readiness probe may still hold the only slot.
    let admitted = async {
        loop {
            let mut client = RawClient::connect(&node).await;
            client.send_raw(HEALTH).await;
            if !client.head().await.contains("close") {
                return client;
            }
        }
    };
    let mut idle = timeout(DEADLINE, admitted).await.unwrap();
    let mut body = vec![0; r#"{"status":"ok"}"#.len()];
    idle.0.read_exact(&mut body).await.unwrap();
    for _ in 0..3 {
        idle.send_raw(HEALTH).await;
        let head = idle.head().await;
        assert!(head.starts_with("HTTP/1.1 200") && !head.contains("close"), "{head}");
        idle.0.read_exact(&mut body).await.unwrap();
        // Once this one is closed, the idle one has been silent for longer than a request's head may take.
        let mut slow = RawClient::connect(&node).await;
        slow.send_raw("GET /healthz HTTP/1.1\r\nHo").await;
        slow.end().await;
    }
    assert_eq!(node.http("GET", "/openapi.json", None, None).await.0, 200);
    idle.end().await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_new_connection_gives_up_its_slot() {
    let node = TestNode::start_with(|edge| {
        edge.max_arrivals = 2;
        (edge.connect_timeout, edge.http_idle_timeout) = (NEVER, NEVER);
    })
    .await;
    let mut silent = Vec::new();
    for _ in 0..4 {
        silent.push(RawClient::connect(&node).await);
    }
    assert_eq!(node.http("GET", "/healthz", None, None).await.0, 200);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unfinished_frame_times_out_even_if_the_client_answers_pings() {
    let node = TestNode::start_with(|edge| {
        edge.keep_alive = Duration::from_millis(100);
        edge.idle_timeout = Duration::from_secs(4);
    })
    .await;
    let mut client = node.client("alice", "phone").await;
    let beginning = Frame::message(&b"{"[..], OpCode::Data(Data::Text), false);
    client.send(Message::Frame(beginning)).await;
    // Reading answers the node's pings.
    assert_eq!(client.end().await, ("too_slow".to_owned(), 4004));
    node.node.shutdown().await;
}

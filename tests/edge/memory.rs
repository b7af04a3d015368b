//! The memory budget: what strangers and one user can hold, and that others go on.

use futures_util::future::join_all;
use roost_config::keys::ClusterKeys;
use roost_config::{MIN_BUDGET, MemoryBudget, Share};
use roost_edge::EdgeOptions;
use roost_edge::limits::{MAX_CONNECT_BYTES, MAX_REQUEST_BODY_BYTES};
use roost_protocol::limits::{MAX_BODY_BYTES, MAX_FRAME_BYTES};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::support::{JsonClient, NEVER, TestNode, code, eventually, free_address};

const BUDGET: MemoryBudget = MemoryBudget(Some(MIN_BUDGET));

async fn small_node() -> TestNode {
    let data = tempfile::tempdir().unwrap();
    let keys = ClusterKeys::open_or_create(&data.path().join("keys")).unwrap();
    let keys = keys.issue_node(1, &["127.0.0.1".to_owned()]).unwrap();
    let mut config = TestNode::config(data.path(), &keys, free_address(), [].into());
    config.memory = BUDGET;
    let mut edge = EdgeOptions::from(&config);
    (edge.connect_timeout, edge.idle_timeout, edge.write_timeout) = (NEVER, NEVER, NEVER);
    (edge.request_timeout, edge.raises_default_limits) = (NEVER, true);
    let node = TestNode::start_configured(data, keys, &config, edge).await;
    node.ready().await;
    node
}

async fn used(node: &TestNode, share: Share) -> usize {
    node.metric(&format!("roost_memory_used_bytes{{share=\"{}\"}}", share.name())).await as usize
}

/// A WebSocket, connected if there is a user, that has begun a frame of this length.
async fn unfinished_frame(node: &TestNode, user: Option<&str>, n: usize, len: usize) -> TcpStream {
    let header = |len: usize| [&[0x81, 0xff][..], &(len as u64).to_be_bytes(), &[0; 4]].concat();
    let mut bytes =
        b"GET /v1/ws HTTP/1.1\r\nHost: roost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
            .to_vec();
    if let Some(user) = user {
        let device = json!({ "id": format!("d{n}"), "kind": "app" });
        let connect =
            json!({ "id": 1, "connect": { "token": node.token(user), "device": device } });
        bytes.extend(header(connect.to_string().len()));
        bytes.extend(connect.to_string().bytes());
    }
    let mut stream = TcpStream::connect(node.address()).await.unwrap();
    stream.write_all(&bytes).await.unwrap();
    read_until(&mut stream, if user.is_some() { "\"ok\"" } else { " 101 " }).await;
    stream.write_all(&header(len)).await.unwrap();
    stream
}

async fn read_until(stream: &mut TcpStream, text: &str) {
    let mut read = Vec::new();
    while !String::from_utf8_lossy(&read).contains(text) {
        let count = stream.read_buf(&mut read).await.unwrap();
        assert!(count > 0, "no {text} in {}", String::from_utf8_lossy(&read));
    }
}

async fn send_longest(client: &mut JsonClient, n: u64) {
    let message =
        json!({ "to": "bob", "client_id": n.to_string(), "body": "x".repeat(MAX_BODY_BYTES) });
    let sent = client.ask(n, "send", message).await;
    assert!(sent.get("ok").is_some(), "{sent}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stranger_holds_only_what_connecting_needs_and_gives_way_to_the_next() {
    let node = small_node().await;
    let mut long = unfinished_frame(&node, None, 0, MAX_FRAME_BYTES).await;
    read_until(&mut long, "frame_too_large").await;
    let mut whole = node.websocket().await;
    whole.send(" ".repeat(MAX_CONNECT_BYTES + 1).into()).await;
    assert_eq!(whole.end().await.0, "frame_too_large");

    let mut strangers = Vec::new();
    for n in 0..=BUDGET.of(Share::Input) / 2 / MAX_CONNECT_BYTES + 10 {
        strangers.push(unfinished_frame(&node, None, n, MAX_CONNECT_BYTES).await);
    }
    read_until(&mut strangers[0], "overloaded").await;
    assert!(used(&node, Share::Input).await <= BUDGET.of(Share::Input) / 2);
    send_longest(&mut node.client("ann", "phone").await, 2).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unfinished_frames_of_several_users_leave_space_for_another() {
    let node = small_node().await;
    let mut held = Vec::new();
    for (n, user) in ["eve", "fay", "gil"].into_iter().flat_map(|user| [user; 6]).enumerate() {
        held.push(unfinished_frame(&node, Some(user), n, MAX_FRAME_BYTES - 100).await);
    }
    let limit = BUDGET.of(Share::Input);
    eventually("they hold most", async || used(&node, Share::Input).await > limit / 4 * 3).await;
    assert!(used(&node, Share::Input).await <= limit);
    send_longest(&mut node.client("ann", "phone").await, 2).await;
    let body = json!({ "send": { "to": "bob", "client_id": "1", "body": "x".repeat(60_000) } });
    node.admin_request("POST", "/v1/users/shop/requests", Some(body)).await;
    drop(held);
    eventually("all is returned", async || used(&node, Share::Input).await == 0).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_user_watches_with_half_of_the_share_until_its_connections_end() {
    let node = small_node().await;
    for (operation, count) in [("profiles", 100), ("presence", 250)] {
        let (mut devices, mut names) = (Vec::new(), (0..).map(|n| format!("nobody{n}")));
        let mut watch = || {
            let users: Vec<String> = names.by_ref().take(count).collect();
            json!({ "users": users, "watch": true })
        };
        if operation == "presence" {
            let policy = json!({ "presence": "anyone" });
            node.admin_request("PUT", "/v1/policies", Some(policy)).await;
        }
        let refusal: Value = 'watching: loop {
            assert!(devices.len() < 10, "{operation} is never refused");
            devices.push(node.client("eve", &format!("d{}", devices.len())).await);
            for id in 0..(5_000 / count) as u64 {
                let response = devices.last_mut().unwrap().ask(2 + id, operation, watch()).await;
                if response.get("ok").is_none() {
                    break 'watching response;
                }
            }
        };
        assert_eq!(code(&refusal), "overloaded");
        assert!(used(&node, Share::Watches).await <= BUDGET.of(Share::Watches) / 2);
        let response = node.client("ann", "phone").await.ask(2, operation, watch()).await;
        assert!(response.get("ok").is_some(), "{response}");
        drop(devices);
        eventually("all is returned", async || used(&node, Share::Watches).await == 0).await;
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backlog_larger_than_the_share_reaches_every_device_that_reads() {
    const MESSAGES: usize = 15;
    let node = small_node().await;
    let mut ann = node.client("ann", "phone").await;
    for n in 0..MESSAGES {
        send_longest(&mut ann, 2 + n as u64).await;
    }
    let mut devices = Vec::new();
    for n in 0..16 {
        devices.push(node.client("bob", &format!("d{n}")).await);
    }
    let limit = BUDGET.of(Share::Output);
    eventually("pages wait", async || used(&node, Share::Output).await > limit / 4).await;
    assert!(used(&node, Share::Output).await <= limit / 2);
    join_all(devices.iter_mut().map(|device| device.items(MESSAGES))).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_past_its_limit_is_refused_although_its_client_is_still_sending() {
    let node = small_node().await;
    let body = vec![b' '; 10 * MAX_REQUEST_BODY_BYTES];
    let chunked = [format!("{:x}\r\n", body.len()).as_bytes(), &body, b"\r\n0\r\n\r\n"].concat();
    let declared = format!("Content-Length: {}", body.len());
    for (path, token, status) in [
        ("/v1/conversations", node.backend_token(), " 413 "),
        ("/v1/sign-in", String::new(), " 413 "),
        ("/v1/conversations", String::new(), " 401 "),
    ] {
        for (length, body) in [(&*declared, &body), ("Transfer-Encoding: chunked", &chunked)] {
            let head = format!(
                "POST {path} HTTP/1.1\r\nHost: roost\r\nAuthorization: Bearer {token}\r\n{length}\r\n\r\n"
            );
            let mut stream = TcpStream::connect(node.address()).await.unwrap();
            stream.write_all(&[head.as_bytes(), body].concat()).await.unwrap();
            read_until(&mut stream, status).await;
        }
    }
    node.node.shutdown().await;
}

//! Clients that disconnect or send more frames while `connect` is being processed.

use serde_json::json;
use tokio_tungstenite::tungstenite::Message;

use crate::cluster::Cluster;
use crate::support::{NEVER, TestNode, eventually};

fn connect(token: &str) -> Message {
    let device = json!({ "id": "phone", "kind": "app" });
    let fields = json!({ "token": token, "device": device, "applied": 1_000_000_000 });
    Message::text(json!({ "id": 1, "connect": fields }).to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_leaves_during_connect_is_removed_at_once() {
    let mut cluster = Cluster::start_with(2, |edge| {
        (edge.request_timeout, edge.barrier_timeout, edge.connect_timeout) = (NEVER, NEVER, NEVER);
    })
    .await;
    cluster.kill(1);
    // Without a majority, this blocks until the request timeout.
    let node = cluster.node(0);
    let mut client = node.websocket().await;
    client.send(connect(&node.token("alice"))).await;
    client.send(Message::text(r#"{"id": 2, "ping": {}}"#)).await;
    let sessions = async || node.metric("roost_sessions{transport=\"websocket\"}").await;
    assert!(sessions().await > 0.0);
    drop(client);
    eventually("the session ends", async || sessions().await < 1.0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_pipelined_behind_connect_are_answered_after_it() {
    let node = TestNode::start().await;
    let mut client = node.websocket().await;
    client.send(connect(&node.token("alice"))).await;
    for id in 2..50 {
        client.send(Message::text(json!({ "id": id, "ping": {} }).to_string())).await;
    }
    for id in 1..50 {
        let response = client.answer(id).await;
        assert!(response.get("ok").is_some(), "{response}");
    }
    node.node.shutdown().await;
}

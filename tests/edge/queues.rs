//! Queue limits, as offline or slow devices see them.

use std::time::Duration;

use serde_json::{Value, json};

use crate::support::{JsonClient, TestNode, code, eventually, seqs};

/// Sets queue limits, once a new cluster has activated the required version.
async fn set_limits(node: &TestNode, path: &str, request: Value) {
    eventually("the setting is accepted", async || {
        node.http("PUT", path, Some(&node.admin()), Some(request.clone())).await
            == (200, request.clone())
    })
    .await;
}

async fn wait_for_head(node: &TestNode, user: &str, head: u64) {
    let path = format!("/v1/users/{user}/queue?limit=1");
    eventually("the queue is trimmed", async || {
        node.http("GET", &path, Some(&node.backend_token()), None).await.1["head"] == head
    })
    .await;
}

async fn send_text(client: &mut JsonClient, ids: std::ops::Range<u64>) {
    for id in ids {
        let message = json!({ "to": "bob", "client_id": format!("c{id}"), "body": "hi" });
        assert!(client.ask(id, "send", message).await["ok"].is_object());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_absent_device_learns_how_much_it_missed() {
    let node = TestNode::start_with(|edge| edge.poll_interval = Duration::from_millis(200)).await;
    let mut alice = node.client("alice", "phone").await;
    let mut slow = node.websocket().await;
    slow.connect(&node.token("bob"), "watch", json!({ "window": 2 })).await;
    send_text(&mut alice, 100..130).await;
    assert_eq!(seqs(&slow.items(2).await), [1, 2]);
    set_limits(&node, "/v1/users/alice/queue", json!({ "items": 25, "ms": null })).await;
    set_limits(&node, "/v1/queues", json!({ "items": 10, "ms": null })).await;
    wait_for_head(&node, "bob", 21).await;
    wait_for_head(&node, "alice", 6).await;
    assert_eq!(slow.end().await, ("too_slow".to_owned(), 4004));

    let mut bob = node.websocket().await;
    let received =
        bob.connect(&node.token("bob"), "watch", json!({ "after": 2 })).await["ok"].clone();
    let field = |name: &str| received[name].clone();
    assert_eq!(
        (field("head"), field("resumed"), field("missed")),
        (json!(21), json!(false), json!(18))
    );
    assert_eq!(seqs(&bob.items(10).await), (21..=30).collect::<Vec<_>>());
    let mut again = node.websocket().await;
    let received =
        again.connect(&node.token("bob"), "watch", json!({ "after": 20 })).await["ok"].clone();
    assert_eq!((&received["resumed"], &received["missed"]), (&json!(true), &Value::Null), "once");

    let items_of = |user: &'static str| {
        let (node, path) = (&node, format!("/v1/queues?user={user}"));
        async move { node.http("GET", &path, Some(&node.admin()), None).await.1["items"].clone() }
    };
    assert_eq!((items_of("alice").await, items_of("bob").await), (json!(25), json!(10)));
    let removed = node.http("DELETE", "/v1/users/alice/queue", Some(&node.admin()), None).await;
    assert_eq!(removed, (200, json!({ "deleted": true })));
    assert_eq!(items_of("alice").await, 10);
    let wrong = json!({ "items": 0 });
    let wrong = node.http("PUT", "/v1/queues", Some(&node.admin()), Some(wrong)).await;
    assert_eq!((wrong.0, code(&wrong.1)), (400, "bad_request"));
}

//! Signals reach connected members at any node, in order, and leave no trace.

use roost_protocol::limits::MAX_SIGNAL_BYTES;
use roost_service::limits::{MAX_SIGNAL_MEMBERS, SIGNALS_PER_MINUTE};
use serde_json::{Value, json};

use super::{cluster, group, merge, node, operation_error};
use crate::bots::ask;
use crate::support::code;

fn signal(id: &str, kind: &str, extra: Value) -> Value {
    merge(json!({ "conversation": id, "type": kind }), extra)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn signals_arrive_in_order_at_other_nodes_and_nowhere_else() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    let node = cluster.node(follower_a);
    let id = group(node, &["ann", "bob", "eve", "blocker"], json!({})).await;
    ask(node, "blocker", "set_relation", json!({ "user": "ann", "blocked": true })).await;
    let mut ann = node.client("ann", "phone").await;
    let mut laptop = cluster.node(leader).client("ann", "laptop").await;
    let [mut bob, mut eve, mut blocker] = [
        cluster.node(follower_b).client("bob", "phone").await,
        cluster.node(follower_b).client("eve", "phone").await,
        cluster.node(follower_b).client("blocker", "phone").await,
    ];
    let events = node.admin_request("GET", "/v1/users/bob/queue", None).await["items"].take();

    let sdp = "v".repeat(MAX_SIGNAL_BYTES - "sdp".len());
    let offer = signal(&id, "offer", json!({ "to": "bob", "data": { "sdp": sdp } }));
    ann.request(2, "signal", offer).await;
    for n in 0..40 {
        ann.request(10 + n, "signal", signal(&id, &format!("ice-{n}"), json!({}))).await;
    }
    let from = json!({ "user": "ann", "device": "phone", "data": { "sdp": sdp } });
    assert_eq!(bob.next_push_of("signal").await, signal(&id, "offer", from));
    for client in [&mut bob, &mut eve, &mut laptop] {
        for n in 0..40 {
            assert_eq!(client.next_push_of("signal").await["type"], format!("ice-{n}"));
        }
    }
    // Neither the sending device nor the blocking member received an earlier signal.
    bob.ask(2, "signal", signal(&id, "answer", json!({}))).await;
    for client in [&mut ann, &mut blocker] {
        assert_eq!(client.next_push_of("signal").await["type"], "answer");
    }
    assert_eq!(node.admin_request("GET", "/v1/users/bob/queue", None).await["items"], events);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signal_is_refused_like_a_message_and_past_its_limits() {
    let node = node().await;
    let id = group(&node, &["ann", "bob", "muted"], json!({})).await;
    node.admin_request(
        "PUT",
        &format!("/v1/conversations/{id}/members/muted/mute"),
        Some(json!({})),
    )
    .await;
    let long = json!({ "data": { "k": "v".repeat(MAX_SIGNAL_BYTES) } });
    for (user, extra, expected) in [
        ("stranger", json!({}), "not_a_member"),
        ("muted", json!({}), "forbidden"),
        ("ann", json!({ "to": "stranger" }), "not_found"),
        ("ann", long, "too_large"),
    ] {
        assert_eq!(operation_error(&node, user, "signal", signal(&id, "x", extra)).await, expected);
    }
    let first = json!({ "to": "bob", "client_id": "1", "body": "hi" });
    let direct = ask(&node, "ann", "send", first).await["conversation"].take();
    ask(&node, "bob", "set_relation", json!({ "user": "ann", "blocked": true })).await;
    let call = signal(direct.as_str().unwrap(), "offer", json!({}));
    assert_eq!(operation_error(&node, "ann", "signal", call).await, "blocked");

    let many_members: Vec<_> = (0..=MAX_SIGNAL_MEMBERS).map(|n| format!("u{n}")).collect();
    let large =
        group(&node, &Vec::from_iter(many_members.iter().map(String::as_str)), json!({})).await;
    assert_eq!(
        operation_error(&node, "u0", "signal", signal(&large, "x", json!({}))).await,
        "too_large"
    );
    ask(&node, "u0", "signal", signal(&large, "x", json!({ "to": "u1" }))).await;

    let (mut bob, mut accepted) = (node.client("bob", "phone").await, 0);
    let limited = loop {
        let response = bob.ask(2, "signal", signal(&id, "x", json!({}))).await;
        if response["ok"].is_null() {
            break response;
        }
        accepted += 1;
        assert!(accepted < SIGNALS_PER_MINUTE, "there is no limit");
    };
    assert!(accepted >= SIGNALS_PER_MINUTE / 6, "{accepted}");
    assert_eq!(code(&limited), "rate_limited");
    assert!(limited["error"]["retry_after_ms"].is_u64(), "{limited}");
    node.node.shutdown().await;
}

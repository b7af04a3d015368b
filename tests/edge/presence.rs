//! Presence and typing indicators, on one node and across several.

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::support::{JsonClient, NEVER, TestNode, code};
use crate::user_limits::show_presence_to_anyone;

/// Creates a group of these users and the client's own user.
async fn group(client: &mut JsonClient, members: &[&str]) -> Value {
    let group = json!({ "kind": "group", "members": members, "client_id": "g" });
    client.ask(90, "create_conversation", group).await["ok"]["conversation"].clone()
}

/// One user's devices, according to `presence`.
async fn devices(client: &mut JsonClient, user: &str) -> Vec<Value> {
    let response = client.ask(91, "presence", json!({ "users": [user] })).await;
    response["ok"][user].as_array().unwrap_or_else(|| panic!("no devices: {response}")).clone()
}

fn presence_push(user: &str, device: &str, online: bool) -> Value {
    json!({ "user": user, "device": device, "kind": "app", "online": online })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn typing_is_shown_to_the_other_members_who_are_online() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut laptop = node.client("alice", "laptop").await;
    let mut bob = node.client("bob", "phone").await;
    let mut mallory = node.client("mallory", "phone").await;
    let mut puller = node.websocket().await;
    puller.connect(&node.token("carol"), "phone", json!({ "window": 0 })).await;
    let group = group(&mut alice, &["bob", "carol"]).await;

    let typing = json!({ "conversation": group });
    let response = alice.ask(2, "typing", typing.clone()).await;
    assert_eq!(response, json!({ "id": 2, "ok": {} }));
    assert_eq!(bob.next_push_of("typing").await, json!({ "conversation": group, "user": "alice" }));
    assert_eq!(code(&mallory.ask(2, "typing", typing.clone()).await), "not_a_member");
    let nowhere = json!({ "conversation": "g-none" });
    assert_eq!(code(&mallory.ask(3, "typing", nowhere).await), "not_found");

    // Bob's indicator follows alice's, so any wrongly delivered one would arrive first.
    assert_eq!(bob.ask(2, "typing", typing).await["ok"], json!({}));
    for client in [&mut alice, &mut laptop] {
        assert_eq!(client.next_push_of("typing").await["user"], "bob");
    }
    assert!(puller.ask(2, "ping", json!({})).await.get("ok").is_some());
    assert_eq!(puller.pushed("typing"), 0, "with a window of 0 nothing is pushed");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn frequent_typing_requests_succeed_but_are_throttled() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let group = group(&mut alice, &["bob"]).await;
    let started = Instant::now();
    for id in 100..400 {
        let response = alice.ask(id, "typing", json!({ "conversation": group })).await;
        assert_eq!(response["ok"], json!({}));
    }
    let max_pushes = started.elapsed().as_millis() / 500 + 1;
    assert_eq!(bob.ask(2, "typing", json!({ "conversation": group })).await["ok"], json!({}));
    assert_eq!(alice.next_push_of("typing").await["user"], "bob");
    // Bob's response follows all of alice's typing indicators.
    let shown = bob.pushed("typing") as u128;
    assert!((1..=max_pushes).contains(&shown), "{shown} times in {max_pushes} moments");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_lists_online_devices_and_then_pushes_changes() {
    let node = TestNode::start().await;
    show_presence_to_anyone(&node).await;
    let mut alice = node.client("alice", "phone").await;
    let _bob = node.client("bob", "phone").await;
    let asked = json!({ "users": ["bob", "carol", "bob"] });
    let response = alice.ask(2, "presence", asked).await["ok"].clone();
    assert_eq!(response["carol"], json!([]));
    let bob = response["bob"].as_array().unwrap();
    assert_eq!(
        (bob.len(), &bob[0]["device"], &bob[0]["kind"]),
        (1, &json!("phone"), &json!("app"))
    );
    assert!(bob[0]["since_ms"].as_u64() > Some(1_700_000_000_000), "{response}");

    let carol = node.client("carol", "phone").await;
    assert_eq!(alice.next_push_of("presence").await, presence_push("carol", "phone", true));
    let laptop = node.client("bob", "laptop").await;
    assert_eq!(alice.next_push_of("presence").await, presence_push("bob", "laptop", true));
    drop(carol);
    assert_eq!(alice.next_push_of("presence").await, presence_push("carol", "phone", false));
    drop(laptop);
    assert_eq!(alice.next_push_of("presence").await, presence_push("bob", "laptop", false));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quick_reconnect_is_not_reported_as_offline() {
    let node = TestNode::start().await;
    show_presence_to_anyone(&node).await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let carol = node.client("carol", "phone").await;
    alice.ask(2, "presence", json!({ "users": ["bob", "carol"] })).await;
    for _ in 0..5 {
        drop(bob);
        bob = node.client("bob", "phone").await;
    }
    // Disconnects are reported in order, so bob's would have come first.
    drop(carol);
    assert_eq!(alice.next_push_of("presence").await, presence_push("carol", "phone", false));
    assert_eq!(devices(&mut alice, "bob").await.len(), 1);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn official_accounts_and_mini_programs_are_neither_online_nor_offline() {
    let node = TestNode::start().await;
    show_presence_to_anyone(&node).await;
    let mut alice = node.client("alice", "phone").await;
    assert!(devices(&mut alice, "shop").await.is_empty());
    for kind in ["official_account", "mini_program"] {
        let mut shop = node.websocket().await;
        let device = json!({ "device": { "id": kind, "kind": kind } });
        assert!(shop.connect(&node.token("shop"), kind, device).await.get("ok").is_some());
        assert!(devices(&mut alice, "shop").await.is_empty());
    }
    let _app = node.client("shop", "till").await;
    assert_eq!(alice.next_push_of("presence").await, presence_push("shop", "till", true));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_accumulate_up_to_a_limit_and_an_empty_request_clears_them() {
    let node = TestNode::start().await;
    show_presence_to_anyone(&node).await;
    let mut alice = node.client("alice", "phone").await;
    let users = |from: u32| json!({ "users": (from..from + 1_000).collect::<Vec<_>>() });
    let named = |from: u32| {
        let names: Vec<String> = (from..from + 1_000).map(|n| format!("u{n}")).collect();
        json!({ "users": names })
    };
    assert_eq!(code(&alice.ask(2, "presence", users(0)).await), "bad_request");
    for n in 0..5 {
        let response = alice.ask(10, "presence", named(n * 1_000)).await;
        assert_eq!(response["ok"].as_object().map(serde_json::Map::len), Some(1_000));
    }
    assert_eq!(code(&alice.ask(11, "presence", named(5_000)).await), "too_large");
    let _first = node.client("u0", "phone").await;
    assert_eq!(alice.next_push_of("presence").await["user"], "u0");
    assert_eq!(alice.ask(12, "presence", json!({ "users": [] })).await["ok"], json!({}));
    assert!(devices(&mut alice, "u5000").await.is_empty());
    let _other = node.client("u1", "phone").await;
    let _watched = node.client("u5000", "phone").await;
    assert_eq!(alice.next_push_of("presence").await["user"], "u5000");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn typing_and_presence_reach_clients_of_other_nodes() {
    let cluster = Cluster::start(3).await;
    show_presence_to_anyone(cluster.node(0)).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut bob = cluster.node(1).client("bob", "phone").await;
    let group = group(&mut alice, &["bob", "carol"]).await;
    alice.ask(2, "typing", json!({ "conversation": group })).await;
    assert_eq!(bob.next_push_of("typing").await["user"], "alice");

    let response = alice.ask(3, "presence", json!({ "users": ["bob", "carol"] })).await;
    assert_eq!(response["ok"]["bob"][0]["device"], "phone");
    assert_eq!(response["ok"]["carol"], json!([]));
    let carol = cluster.node(2).client("carol", "phone").await;
    assert_eq!(alice.next_push_of("presence").await, presence_push("carol", "phone", true));

    // Bob moves to another node, then carol leaves. A wrong offline push for bob would arrive before hers.
    let _moved = cluster.node(2).client("bob", "phone").await;
    assert_eq!(bob.end().await.0, "replaced");
    drop(carol);
    assert_eq!(alice.next_push_of("presence").await, presence_push("carol", "phone", false));
    assert_eq!(devices(&mut alice, "bob").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_users_of_a_node_that_dies_go_offline_and_nobody_waits_long_for_it() {
    // An answer that waited for the dead node until the request's deadline would never come.
    let mut cluster = Cluster::start_with(3, |edge| edge.request_timeout = NEVER).await;
    show_presence_to_anyone(cluster.node(0)).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let _bob = cluster.node(1).client("bob", "phone").await;
    let _carol = cluster.node(2).client("carol", "phone").await;
    assert_eq!(devices(&mut alice, "bob").await.len(), 1);
    cluster.kill(1);
    assert_eq!(devices(&mut alice, "carol").await.len(), 1);
    assert_eq!(alice.next_push_of("presence").await, presence_push("bob", "phone", false));
    assert!(devices(&mut alice, "bob").await.is_empty());
    let _back = cluster.node(2).client("bob", "phone").await;
    assert_eq!(alice.next_push_of("presence").await, presence_push("bob", "phone", true));
}

//! Tests of policies and blocks beyond the [authorization table](crate::refusals): presence watches, pushes and timing.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::messages::ask;
use crate::support::{JsonClient, TestNode, code};
use crate::user_limits::show_presence_to_anyone;

/// Sends a request that must succeed, and returns its `ok` body.
async fn expect_ok(client: &mut JsonClient, operation: &str, fields: Value) -> Value {
    let response = ask(client, 500, operation, fields).await;
    assert!(response["ok"].is_object(), "{operation}: {response}");
    response["ok"].clone()
}

async fn group(owner: &mut JsonClient, members: &[&str]) -> Value {
    let request = json!({ "kind": "group", "members": members, "client_id": members.join("-") });
    expect_ok(owner, "create_conversation", request).await["conversation"].clone()
}

fn contact(user: &str, on: bool) -> Value {
    json!({ "user": user, "contact": on })
}

async fn set_policies(node: &TestNode, policies: Value) {
    node.admin_request("PUT", "/v1/policies", Some(policies)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_watch_ends_with_the_contact_the_membership_or_the_policy() {
    let node = TestNode::start().await;
    show_presence_to_anyone(&node).await;
    let mut alice = node.client("alice", "phone").await;
    let names = ["stranger", "former", "leaver", "left", "deleted", "friend"];
    let mut watchers = Vec::new();
    for name in names {
        let mut watcher = node.client(name, "phone").await;
        if ["former", "friend"].contains(&name) {
            expect_ok(&mut alice, "set_relation", contact(name, true)).await;
            expect_ok(&mut watcher, "set_relation", contact("alice", true)).await;
        }
        let seen = expect_ok(&mut watcher, "presence", json!({ "users": ["alice"] })).await;
        assert_eq!(seen["alice"][0]["device"], "phone");
        watchers.push(watcher);
    }
    let mut groups = Vec::new();
    for name in &names[2..] {
        groups.push(json!({ "conversation": group(&mut alice, &[name]).await }));
    }
    let offline = json!({ "user": "alice", "device": "phone", "kind": "app", "online": false });
    set_policies(&node, json!({ "presence": "shared" })).await;
    assert_eq!(watchers[0].next_push_of("presence").await, offline);
    expect_ok(&mut alice, "set_relation", contact("former", false)).await;
    assert_eq!(watchers[1].next_push_of("presence").await, offline);
    // The friend is still a contact without the group.
    expect_ok(&mut watchers[5], "leave", groups[3].clone()).await;
    expect_ok(&mut watchers[2], "leave", groups[0].clone()).await;
    assert_eq!(watchers[2].next_push_of("presence").await, offline);
    expect_ok(&mut alice, "leave", groups[1].clone()).await;
    assert_eq!(watchers[3].next_push_of("presence").await, offline);
    let path = format!("/v1/conversations/{}", groups[2]["conversation"].as_str().unwrap());
    node.admin_request("DELETE", &path, None).await;
    assert_eq!(watchers[4].next_push_of("presence").await, offline);

    let _laptop = node.client("alice", "laptop").await;
    assert_eq!(watchers[5].next_push_of("presence").await["device"], "laptop");
    for watcher in &mut watchers[..5] {
        expect_ok(watcher, "ping", json!({})).await;
        assert_eq!(watcher.pushed("presence"), 0);
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_hold_at_a_follower_in_the_order_of_a_connections_requests() {
    let cluster = Cluster::start(3).await;
    let follower = cluster.node(cluster.follower());
    let mut alice = cluster.node(0).client("alice", "phone").await;
    expect_ok(&mut alice, "set_profile", json!({})).await;
    set_policies(
        follower,
        json!({ "direct": "contacts", "add": "contacts", "presence": "contacts" }),
    )
    .await;
    for n in 0..5 {
        let name = format!("bob{n}");
        let mut bob = follower.client(&name, "phone").await;
        expect_ok(&mut alice, "set_relation", contact(&name, true)).await;
        // The requests are pipelined.
        let first = json!({ "to": "alice", "client_id": "1", "body": "hi" });
        let created = |id: &str| json!({ "kind": "group", "members": ["alice"], "client_id": id });
        bob.request(10, "send", first.clone()).await;
        bob.request(11, "set_relation", contact("alice", true)).await;
        bob.request(12, "send", first).await;
        bob.request(13, "create_conversation", created("g")).await;
        let mut codes = ["", "", "", ""].map(str::to_owned);
        while codes.iter().any(String::is_empty) {
            let envelope = bob.next().await.unwrap();
            if let Some(id) = envelope["id"].as_u64() {
                codes[id as usize - 10] = envelope["error"]["code"].as_str().unwrap_or("ok").into();
            }
        }
        assert_eq!(codes, ["forbidden", "ok", "ok", "ok"]);
        let seen = expect_ok(&mut bob, "presence", json!({ "users": ["alice"] })).await;
        assert_eq!(seen["alice"][0]["device"], "phone");
        bob.request(14, "set_relation", contact("alice", false)).await;
        bob.request(15, "create_conversation", created("h")).await;
        let refused = loop {
            let envelope = bob.next().await.unwrap();
            if envelope["id"] == 15 {
                break envelope;
            }
        };
        assert_eq!(code(&refused), "forbidden");
        assert_eq!(
            expect_ok(&mut bob, "create_conversation", created("g")).await["duplicate"],
            true
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_strict_block_hides_typing_and_read_marks_at_every_node() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut bob = cluster.node(1).client("bob", "phone").await;
    let mut carol = cluster.node(1).client("carol", "phone").await;
    let group = group(&mut bob, &["alice", "carol"]).await;
    let first = json!({ "to": "alice", "client_id": "1", "body": "hi" });
    let direct = expect_ok(&mut bob, "send", first).await["conversation"].clone();
    for id in ["2", "3"] {
        expect_ok(
            &mut bob,
            "send",
            json!({ "conversation": group, "client_id": id, "body": "hi" }),
        )
        .await;
    }
    expect_ok(&mut alice, "set_relation", json!({ "user": "bob", "blocked": true })).await;
    let read = |conversation: &Value, seq: u64| json!({ "conversation": conversation, "seq": seq });
    expect_ok(&mut alice, "read", read(&group, 1)).await;
    expect_ok(&mut alice, "read", read(&direct, 1)).await;
    let node = cluster.node(2);
    let request = Some(json!({ "read": read(&group, 2) }));
    node.http("POST", "/v1/users/alice/requests", Some(&node.backend_token()), request).await;
    for conversation in [&direct, &group] {
        expect_ok(&mut alice, "typing", json!({ "conversation": conversation })).await;
    }
    assert_eq!(carol.next_push_of("typing").await["user"], "alice");
    expect_ok(&mut carol, "typing", json!({ "conversation": group })).await;
    assert_eq!(bob.next_push_of("typing").await["user"], "carol");

    for (client, marks, shown) in [(&mut bob, 0, 0), (&mut carol, 2, 2)] {
        let page = expect_ok(client, "pull", json!({ "after": 0, "linearizable": true })).await;
        let items = page["items"].as_array().unwrap();
        assert_eq!(items.iter().filter(|item| item["kind"] == "read").count(), marks);
        let members = expect_ok(client, "members", json!({ "conversation": group })).await;
        assert_eq!(members["members"][0]["read"], shown);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_marks_do_not_use_up_the_rate_limit() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let id = group(&mut alice, &["bob"]).await;
    set_policies(&node, json!({ "user_rate": 1, "connection_rate": 1 })).await;
    let mut codes = Vec::new();
    for n in 0..8 {
        for _ in 0..3 {
            expect_ok(&mut alice, "read", json!({ "conversation": id, "seq": 0 })).await;
        }
        let message = json!({ "conversation": id, "client_id": n.to_string(), "body": "hi" });
        codes.push(alice.ask(10, "send", message).await["error"]["code"].clone());
    }
    assert!(codes[..5].iter().all(Value::is_null) && codes[7] == "rate_limited", "{codes:?}");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_recalls_a_message_that_its_sender_has_cleared() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let id = group(&mut alice, &["bob"]).await;
    expect_ok(&mut alice, "send", json!({ "conversation": id, "client_id": "1", "body": "spam" }))
        .await;
    expect_ok(&mut alice, "arrange", json!({ "conversation": id, "cleared_to": 1 })).await;
    let messages = format!("/v1/conversations/{}/messages", id.as_str().unwrap());
    node.admin_request("DELETE", &format!("{messages}/1"), None).await;
    assert_eq!(node.admin_request("GET", &messages, None).await["messages"], json!([]));
    node.node.shutdown().await;
}

//! Message retention, and eviction on a nearly full disk.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::messages::ask;
use crate::support::{JsonClient, TestNode, bodies, code, eventually};

/// The messages that a member can still see.
async fn visible_bodies(client: &mut JsonClient, id: u64, conversation: &Value) -> Vec<String> {
    let page = client.ask(id, "history", json!({ "conversation": conversation })).await;
    let messages = page["ok"]["messages"].as_array().unwrap();
    messages.iter().map(|message| message["body"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_delivered_to_all_devices_are_purged() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut phone = cluster.node(1).client("bob", "phone").await;
    let mut tablet = cluster.node(2).client("bob", "tablet").await;
    let request = json!({
        "kind": "group", "members": ["bob"], "client_id": "g", "retention": "until_delivered",
    });
    let created = ask(&mut alice, 10, "create_conversation", request).await["ok"].clone();
    let group = created["conversation"].clone();
    let message = json!({ "conversation": group, "client_id": "1", "body": "for a moment" });
    assert!(alice.ask(100, "send", message).await["ok"].is_object());
    for (id, client) in [(20, &mut alice), (21, &mut phone)] {
        client.items(2).await;
        assert!(client.ask(id, "ack", json!({ "seq": 2 })).await["ok"].is_object());
    }
    assert_eq!(bodies(&tablet.items(2).await[1..]), ["for a moment"]);
    // Two other messages are purged one after the other, so a full retention scan has run in between.
    let mut carol = cluster.node(0).client("carol", "phone").await;
    let request =
        json!({ "kind": "group", "members": [], "client_id": "g", "retention": "until_delivered" });
    let other = carol.ask(2, "create_conversation", request).await["ok"]["conversation"].take();
    for seq in [2, 3] {
        // A silent client is disconnected.
        for client in [&mut alice, &mut phone, &mut tablet] {
            client.ask(6, "ping", json!({})).await;
        }
        let message = json!({ "conversation": other, "client_id": seq.to_string(), "body": "x" });
        assert!(carol.ask(3, "send", message).await["ok"].is_object());
        assert!(carol.ask(4, "ack", json!({ "seq": seq })).await["ok"].is_object());
        eventually("it is released", async || {
            visible_bodies(&mut carol, 5, &other).await.is_empty()
        })
        .await;
    }
    assert_eq!(
        visible_bodies(&mut alice, 101, &group).await,
        ["for a moment"],
        "the tablet may lose it yet"
    );
    tablet.ask(22, "ack", json!({ "seq": 2 })).await;
    eventually("it is released", async || visible_bodies(&mut phone, 200, &group).await.is_empty())
        .await;
    let listed = phone.ask(30, "conversations", json!({})).await["ok"]["conversations"][0].clone();
    assert_eq!((&listed["retention"], &listed["unread"]), (&json!("until_delivered"), &json!(0)));
    // A device that connects later still gets the item.
    let mut late = cluster.node(0).client("bob", "laptop").await;
    assert_eq!(late.items(2).await[1]["kind"], "expired");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lifetime_can_be_changed_over_both_interfaces() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let sent = json!({ "to": "bob", "client_id": "1", "body": "hi" });
    let direct = alice.ask(10, "send", sent).await["ok"]["conversation"].clone();
    bob.items(1).await;
    let with_ttl =
        |ttl_ms: u64| json!({ "conversation": direct, "retention": { "ttl_ms": ttl_ms } });
    assert!(ask(&mut bob, 100, "set_retention", with_ttl(60_000)).await["ok"].is_object());
    assert_eq!(bob.items(1).await[0]["kind"], "conversation");
    assert_eq!(visible_bodies(&mut alice, 11, &direct).await, ["hi"]);
    assert!(alice.ask(12, "set_retention", with_ttl(1)).await["ok"].is_object());
    bob.ask(101, "send", json!({ "to": "alice", "client_id": "2", "body": "brief" })).await;
    eventually("only the later one is gone", async || {
        visible_bodies(&mut alice, 13, &direct).await == ["hi"]
    })
    .await;
    assert_eq!(code(&alice.ask(14, "set_retention", with_ttl(0)).await), "bad_request");

    let path = format!("/v1/conversations/{}", direct.as_str().unwrap());
    let put = async |body: Value| {
        let path = format!("{path}/retention");
        node.http("PUT", &path, Some(&node.backend_token()), Some(body)).await
    };
    assert_eq!(put(json!({ "retention": { "ttl_ms": 1 } })).await.0, 200);
    eventually("it is gone", async || visible_bodies(&mut alice, 13, &direct).await.is_empty())
        .await;
    assert_eq!(put(json!({ "retention": "forever" })).await.0, 200);
    let found = node.http("GET", &path, Some(&node.backend_token()), None).await.1;
    assert_eq!(found["retention"], "forever");
    assert_eq!(visible_bodies(&mut alice, 15, &direct).await, [""; 0], "it does not come back");
    let (status, why) = put(json!({ "retention": "for_ever" })).await;
    assert_eq!((status, code(&why)), (400, "bad_request"));
    assert!(why["error"]["message"].as_str().unwrap().contains("retention"), "{why}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn eviction_happens_only_if_it_is_enabled() {
    let node = TestNode::start().await;
    let disk = async |method: &str, body: Option<Value>| {
        node.http(method, "/v1/disk", Some(&node.admin()), body).await
    };
    let refuses = json!({ "when_full": "refuse", "kept_from_ms": null });
    assert_eq!(disk("GET", None).await, (200, refuses));
    eventually("the setting is accepted", async || {
        disk("PUT", Some(json!({ "when_full": "let_go" }))).await.0 == 200
    })
    .await;
    assert_eq!(disk("GET", None).await.1["when_full"], "let_go");
    assert_eq!(disk("PUT", Some(json!({ "when_full": "explode" }))).await.0, 400);
    assert_eq!(node.http("GET", "/v1/disk", Some(&node.backend_token()), None).await.0, 403);
}

//! User policies and rate limits.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use crate::support::{JsonClient, TestNode, code};

async fn set_policies(node: &TestNode, request: Value) {
    node.admin_request("PUT", "/v1/policies", Some(request)).await;
}

async fn send_text(client: &mut JsonClient, id: u64, to: &str) -> Value {
    let message = json!({ "to": to, "client_id": format!("c{id}"), "body": "hi" });
    client.ask(id, "send", message).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn strangers_are_refused_and_existing_conversations_continue() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    assert!(send_text(&mut alice, 10, "bob").await["ok"].is_object());
    set_policies(&node, json!({ "direct": "contacts", "add": "shared", "presence": "contacts" }))
        .await;
    let shown = node.http("GET", "/v1/policies", Some(&node.admin()), None).await.1;
    assert_eq!((&shown["direct"], &shown["groups"]), (&json!("contacts"), &json!("anyone")));

    assert!(send_text(&mut alice, 11, "bob").await["ok"].is_object());
    assert_eq!(code(&send_text(&mut alice, 12, "carol").await), "forbidden");
    let group = |members: &[&str]| json!({ "kind": "group", "members": members, "client_id": "g" });
    assert_eq!(code(&alice.ask(13, "create_conversation", group(&["carol"])).await), "forbidden");
    let created = alice.ask(14, "create_conversation", group(&["bob"])).await["ok"].clone();
    let add = json!({ "conversation": created["conversation"], "members": ["carol"] });
    assert_eq!(code(&alice.ask(15, "add_members", add).await), "forbidden");
    let seen = alice.ask(16, "presence", json!({ "users": ["bob"] })).await;
    assert_eq!(seen["ok"], json!({ "bob": [] }));
    for (id, client, other) in [(17, &mut alice, "bob"), (18, &mut bob, "alice")] {
        let asked = json!({ "user": other, "contact": true });
        assert!(client.ask(id, "set_relation", asked).await["ok"].is_object());
    }
    let seen = alice.ask(19, "presence", json!({ "users": ["bob"] })).await;
    assert_eq!(seen["ok"]["bob"].as_array().map(Vec::len), Some(1));

    // Policies do not apply to backends.
    let request = json!({ "owner": "alice", "kind": "direct", "members": ["carol"] });
    let (status, _) =
        node.http("POST", "/v1/conversations", Some(&node.backend_token()), Some(request)).await;
    assert_eq!(status, 201);
    assert!(send_text(&mut alice, 20, "carol").await["ok"].is_object());

    set_policies(&node, json!({ "groups": "back_end", "profiles": "back_end" })).await;
    assert_eq!(code(&alice.ask(23, "set_profile", json!({ "name": "A" })).await), "forbidden");
    let mut request = group(&["bob"]);
    request["client_id"] = json!("g2");
    assert_eq!(code(&alice.ask(21, "create_conversation", request).await), "forbidden");
    assert!(send_text(&mut alice, 22, "dave").await["ok"].is_object());
    for wrong in [json!({ "groups": "contacts" }), json!({ "user_rate": 0 })] {
        let response = node.http("PUT", "/v1/policies", Some(&node.admin()), Some(wrong)).await;
        assert_eq!((response.0, code(&response.1)), (400, "bad_request"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rate_limited_client_gets_a_retry_delay() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut laptop = node.client("alice", "laptop").await;
    let mut bob = node.client("bob", "phone").await;
    set_policies(&node, json!({ "user_rate": 60 })).await;
    let mut sent = 0;
    let refused = loop {
        let client = if sent % 2 == 0 { &mut alice } else { &mut laptop };
        let response = send_text(client, 100 + sent, "bob").await;
        if response["ok"].is_null() {
            break response["error"].clone();
        }
        sent += 1;
        assert!(sent < 50, "nobody stops her");
    };
    assert!(sent >= 10, "{sent}");
    assert_eq!((&refused["code"], &refused["retry"]), (&json!("rate_limited"), &json!(true)));
    let wait_ms = refused["retry_after_ms"].as_u64().unwrap();
    assert!((1..=1_001).contains(&wait_ms), "{refused}");
    assert!(send_text(&mut bob, 10, "alice").await["ok"].is_object(), "others go on");
    assert!(alice.ask(11, "conversations", json!({})).await["ok"].is_object(), "so do reads");
    sleep(Duration::from_millis(wait_ms)).await;
    assert!(send_text(&mut alice, 12, "bob").await["ok"].is_object());
    let (status, _) = node
        .http(
            "POST",
            "/v1/users/alice/requests",
            Some(&node.backend_token()),
            Some(json!({ "send": { "to": "bob", "client_id": "h", "body": "hi" } })),
        )
        .await;
    assert_eq!(status, 200, "a back end has no pace");
}

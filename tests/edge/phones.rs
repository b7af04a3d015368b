//! Support for synchronizing clients: logout keys, `max_backlog` and the times in summaries.

use serde_json::{Value, json};

use crate::bots::{ask, wait_for_newest_version};
use crate::push::connect_with_push_token;
use crate::support::TestNode;

async fn logout_key(node: &TestNode, user: &str, device: &str) -> Value {
    let mut client = node.websocket().await;
    let mut response =
        client.connect(&node.token(user), device, json!({ "logout_key": true })).await;
    response["ok"]["logout_key"].take()
}

async fn logout(node: &TestNode, key: &Value) -> (u16, Option<bool>) {
    let (status, response) =
        node.http("POST", "/v1/logout", None, Some(json!({ "key": key }))).await;
    (status, response["deleted"].as_bool())
}

/// Each device's push token.
async fn tokens(node: &TestNode, user: &str) -> Value {
    let listed = node.admin_request("GET", &format!("/v1/users/{user}/devices"), None).await;
    let devices = listed["devices"].as_array().unwrap().iter();
    devices.map(|it| (it["id"].as_str().unwrap(), it["push"]["token"].clone())).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_logout_key_removes_only_the_registration_that_it_names() {
    let (node, foreign) = (TestNode::start().await, TestNode::start().await);
    wait_for_newest_version(&node).await;
    wait_for_newest_version(&foreign).await;
    assert_eq!(logout(&node, &json!("")).await, (403, None));
    let key = logout_key(&node, "ann", "phone").await;
    logout_key(&node, "ann", "phone").await;
    assert_eq!(logout(&node, &logout_key(&foreign, "ann", "phone").await).await, (403, None));
    let mut phone = connect_with_push_token(&node, "ann", "phone", "a").await;
    connect_with_push_token(&node, "ann", "tablet", "b").await;

    let (first, second) = tokio::join!(logout(&node, &key), logout(&node, &key));
    assert_eq!((first.min(second), first.max(second)), ((200, Some(false)), (200, Some(true))));
    assert_eq!(phone.end().await.0, "unauthorized");
    assert_eq!(tokens(&node, "ann").await, json!({ "tablet": "b" }));

    connect_with_push_token(&node, "ann", "phone", "a").await;
    assert_eq!(logout(&node, &key).await, (200, Some(false)));
    assert_eq!(tokens(&node, "ann").await, json!({ "phone": "a", "tablet": "b" }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_push_token_belongs_to_the_newest_device_of_each_account() {
    let node = TestNode::start().await;
    crate::user_limits::set_policies(&node, json!({ "push_tokens": "shared" })).await;
    for (user, device) in [("ann", "c"), ("ann", "b"), ("ann", "a"), ("work", "a")] {
        connect_with_push_token(&node, user, device, "t").await;
    }
    assert_eq!(tokens(&node, "ann").await, json!({ "a": "t", "b": null, "c": null }));
    // A late logout of an earlier login leaves the present one alone.
    logout(&node, &logout_key(&node, "ann", "c").await).await;
    assert_eq!(tokens(&node, "ann").await, json!({ "a": "t", "b": null }));
    logout(&node, &logout_key(&node, "ann", "a").await).await;
    assert_eq!(tokens(&node, "ann").await, json!({ "b": null }));
    assert_eq!(tokens(&node, "work").await, json!({ "a": "t" }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_device_past_its_max_backlog_gets_no_pushes() {
    let node = TestNode::start().await;
    for id in ["1", "2", "3"] {
        ask(&node, "bob", "send", json!({ "to": "ann", "client_id": id, "body": "hi" })).await;
    }
    for (after, window) in [(0, 0), (1, 256)] {
        let mut client = node.websocket().await;
        let fields = json!({ "after": after, "max_backlog": 2 });
        let response = client.connect(&node.token("ann"), "phone", fields).await;
        assert_eq!(response["ok"]["limits"]["window"], window, "{response}");
        client.ask(2, "pull", json!({ "after": 3, "linearizable": true })).await;
        match window {
            0 => assert_eq!(client.pushed("items"), 0),
            _ => assert_eq!(client.items(2).await.len(), 2),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_summary_reports_its_activity_and_its_next_expiry() {
    const HOUR_MS: u64 = 3_600_000;
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let group = json!({ "kind": "group", "members": ["ann"], "client_id": "g" });
    let id = ask(&node, "bob", "create_conversation", group).await["conversation"].take();
    let call = async |user, operation, mut fields: Value| {
        fields["conversation"] = id.clone();
        ask(&node, user, operation, fields).await
    };
    let mut at_ms = Vec::new();
    for (id, ttl_ms) in [("1", Some(HOUR_MS)), ("2", Some(2 * HOUR_MS)), ("3", None)] {
        let mut fields = json!({ "client_id": id, "body": "hi" });
        if let Some(ttl_ms) = ttl_ms {
            fields["ttl_ms"] = ttl_ms.into();
        }
        at_ms.push(call("bob", "send", fields).await["at_ms"].as_u64().unwrap());
    }
    let stale_at_ms = async || {
        let one =
            call("ann", "conversation", json!({ "times": true })).await["conversation"].take();
        let list =
            ask(&node, "ann", "conversations", json!({ "order": "activity", "times": true })).await;
        assert_eq!(list["conversations"][0], one);
        assert_eq!(one["active_at_ms"], at_ms[2]);
        one["stale_at_ms"].as_u64()
    };
    assert_eq!(stale_at_ms().await, Some(at_ms[0] + HOUR_MS));
    call("ann", "read", json!({ "seq": 2 })).await;
    call("bob", "mute", json!({ "user": "ann" })).await;
    assert_eq!(stale_at_ms().await, None);
    call("ann", "read", json!({ "seq": 3 })).await;
    call("bob", "set_retention", json!({ "retention": { "ttl_ms": 3 * HOUR_MS } })).await;
    assert_eq!(stale_at_ms().await, Some(at_ms[2] + 3 * HOUR_MS));
    call("bob", "pin", json!({ "seq": 2 })).await;
    assert_eq!(stale_at_ms().await, Some(at_ms[1] + 2 * HOUR_MS));
    call("bob", "mute", json!({ "user": "ann", "until_ms": at_ms[0] + HOUR_MS })).await;
    assert_eq!(stale_at_ms().await, Some(at_ms[0] + HOUR_MS));
    assert!(call("ann", "conversation", json!({})).await["conversation"]["active_at_ms"].is_null());
}

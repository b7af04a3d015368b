//! Replies, mentions and reactions.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::support::{JsonClient, TestNode, code, eventually};

/// Retries a request until a new cluster has activated the required version.
pub(crate) async fn ask(client: &mut JsonClient, id: u64, operation: &str, fields: Value) -> Value {
    eventually("it is available", async || {
        let response = client.ask(id, operation, fields.clone()).await;
        if response["error"]["code"] == "not_available" { Err(response) } else { Ok(response) }
    })
    .await
}

/// Runs a request as a backend on behalf of a user.
async fn request_as(node: &TestNode, user: &str, request: Value) -> (u16, Value) {
    let path = format!("/v1/users/{user}/requests");
    node.http("POST", &path, Some(&node.backend_token()), Some(request)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_support_replies_mentions_and_reactions() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut bob = cluster.node(1).client("bob", "phone").await;
    let first = json!({ "to": "bob", "client_id": "1", "body": "lunch?" });
    let sent = alice.ask(10, "send", first).await["ok"].clone();
    let conversation = sent["conversation"].clone();
    let response = json!({
        "conversation": conversation, "client_id": "2", "body": "yes", "reply_to": 1,
        "mentions": ["alice"], "data": { "color": "red" },
    });
    let sent = ask(&mut bob, 100, "send", response.clone()).await;
    assert_eq!(sent["ok"]["seq"], 2, "{sent}");
    let again = bob.ask(11, "send", response.clone()).await;
    assert_eq!(again["ok"]["duplicate"], true);
    let mut other = response.clone();
    other["reply_to"] = 2.into();
    assert_eq!(code(&bob.ask(12, "send", other).await), "client_id_reused");
    let silent = json!({
        "conversation": conversation, "client_id": "3", "body": "(away)", "silent": true,
    });
    assert_eq!(bob.ask(13, "send", silent).await["ok"]["seq"], 3);

    let items = alice.items(3).await;
    for (field, value) in [
        ("reply_to", json!(1)),
        ("mentions", json!(["alice"])),
        ("data", json!({ "color": "red" })),
        ("silent", Value::Null),
    ] {
        assert_eq!(items[1]["message"][field], value, "{field}");
    }
    assert_eq!(items[2]["message"]["silent"], true);
    let listed = alice.ask(14, "conversations", json!({})).await["ok"]["conversations"][0].clone();
    assert_eq!((&listed["unread"], &listed["mentions"]), (&json!(1), &json!(1)), "{listed}");

    let react = |on: bool| json!({ "conversation": conversation, "seq": 2, "reaction": "\u{1f44d}", "on": on });
    assert!(alice.ask(15, "react", react(true)).await["ok"].is_object());
    assert_eq!(request_as(cluster.node(2), "bob", json!({ "react": react(true) })).await.0, 200);
    let received: Vec<Value> = alice.items(2).await;
    let expected = json!({ "seq": 2, "user": "bob", "text": "\u{1f44d}", "on": true, "count": 2 });
    assert_eq!((&received[1]["kind"], &received[1]["reaction"]), (&json!("reaction"), &expected));
    let history = json!({ "conversation": conversation, "limit": 2 });
    let shown = alice.ask(16, "history", history.clone()).await["ok"]["messages"][0].clone();
    assert_eq!(shown["reactions"], json!([{ "text": "\u{1f44d}", "count": 2, "mine": true }]));
    assert!(alice.ask(17, "react", react(false)).await["ok"].is_object());
    let shown = alice.ask(18, "history", history).await["ok"]["messages"][0].clone();
    assert_eq!(shown["reactions"], json!([{ "text": "\u{1f44d}", "count": 1 }]));
    assert_eq!(request_as(cluster.node(1), "bob", json!({ "react": react(false) })).await.0, 200);
    alice.items(2).await;
    let shown = alice.ask(20, "history", json!({ "conversation": conversation })).await;
    assert_eq!(shown["ok"]["messages"][1]["reactions"], Value::Null);
    let listed = alice.ask(19, "conversations", json!({})).await["ok"]["conversations"][0].clone();
    assert_eq!((&listed["unread"], &listed["last"]["seq"]), (&json!(1), &json!(3)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_oversized_field_is_named_in_the_error() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let users: Vec<String> = (0..10_000).map(|n| format!("user-{n}")).collect();
    let long_text = "x".repeat(3_000);
    let request = |field: &str, value: Value| json!({ "to": "bob", "client_id": "1", "body": "hi", field: value });
    for (id, field, value) in [
        (10, "mentions", json!(users[..51])),
        (11, "data", json!({ "novel": long_text })),
        (12, "data", json!({ "number": 7 })),
        (13, "reply_to", json!("first")),
    ] {
        let refused = alice.ask(id, "send", request(field, value)).await;
        let message = refused["error"]["message"].as_str().unwrap();
        assert!(message.contains(&format!("`{field}`")), "{message}");
    }
    let nothing = ask(&mut alice, 100, "send", request("reply_to", json!(1))).await;
    assert_eq!(code(&nothing), "not_found");
    assert!(alice.ask(14, "conversations", json!({})).await["ok"]["conversations"][0].is_null());
    let reaction = json!({ "conversation": "g", "seq": 1, "reaction": long_text });
    assert_eq!(code(&alice.ask(15, "react", reaction).await), "too_large");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_acts_on_behalf_of_a_user_with_the_users_rights() {
    let node = TestNode::start().await;
    let sent = json!({ "send": { "to": "bob", "client_id": "1", "body": "hi" } });
    let (status, sent) = request_as(&node, "alice", sent).await;
    assert_eq!((status, &sent["seq"]), (200, &json!(1)), "{sent}");
    let target = json!({ "conversation": sent["conversation"], "seq": 1 });
    assert_eq!(request_as(&node, "bob", json!({ "read": target })).await.1["seq"], 1);
    let mut edit = target.clone();
    (edit["client_id"], edit["body"]) = ("2".into(), "ho".into());
    assert_eq!(code(&request_as(&node, "bob", json!({ "edit": edit })).await.1), "forbidden");
    assert_eq!(request_as(&node, "alice", json!({ "edit": edit })).await.0, 200);
    let page = json!({ "history": { "conversation": sent["conversation"] } });
    let (_, page) = request_as(&node, "bob", page.clone()).await;
    assert_eq!(page["messages"][0]["body"], "ho");
    for (request, refused) in [
        (json!({ "ack": { "seq": 1 } }), "bad_request"),
        (json!({ "sing": {} }), "unknown_operation"),
        (json!({}), "bad_request"),
        (json!({ "history": { "conversation": "g-9-9" } }), "not_found"),
    ] {
        let (status, response) = request_as(&node, "bob", request.clone()).await;
        assert!(status >= 400 && code(&response) == refused, "{request}: {response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_newest_message_in_a_list_says_which_reactions_are_the_readers() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let hello = json!({ "to": "bob", "client_id": "1", "body": "lunch?" });
    let id = ask(&mut alice, 10, "send", hello).await["ok"]["conversation"].clone();
    let yes = json!({ "conversation": id, "seq": 1, "reaction": "yes" });
    assert!(ask(&mut bob, 10, "react", yes).await["ok"].is_object());
    for (client, mine) in [(&mut bob, true), (&mut alice, false)] {
        let list = client.ask(500, "conversations", json!({})).await;
        let one = client.ask(501, "conversation", json!({ "conversation": id })).await;
        for shown in [&list["ok"]["conversations"][0], &one["ok"]["conversation"]] {
            let reaction = &shown["last"]["reactions"][0];
            assert_eq!((&reaction["count"], reaction["mine"] == true), (&json!(1), mine));
        }
    }
}

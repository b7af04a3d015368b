//! Edits, recalls and read markers, as clients see them.

use crate::support::{TestNode, bodies, code, eventually};
use serde_json::{Value, json};

/// Items without their queue positions.
fn contents(items: Vec<Value>) -> Vec<Value> {
    let without_seq = |mut item: Value| {
        item.as_object_mut().unwrap().remove("seq");
        item
    };
    items.into_iter().map(without_seq).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_edited_message_is_pushed_with_its_new_body_and_later_reads_return_it() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let sent = alice.ask(2, "send", json!({ "to": "bob", "client_id": "1", "body": "helo" })).await;
    let id = sent["ok"]["conversation"].clone();
    for client in [&mut alice, &mut bob] {
        assert_eq!(bodies(&client.items(1).await), ["helo"]);
    }
    let edit = json!({ "conversation": id, "seq": 1, "client_id": "2", "body": "hello" });
    let edited = alice.ask(3, "edit", edit.clone()).await;
    assert_eq!(edited["ok"]["seq"], 2);
    assert!(edited["ok"]["at_ms"].as_u64() >= sent["ok"]["at_ms"].as_u64());
    assert_eq!(alice.ask(4, "edit", edit).await["ok"]["seq"], 2, "a repetition changes nothing");

    for client in [&mut alice, &mut bob] {
        let items = client.items(1).await;
        let message = json!({
            "seq": 1, "sender": "alice", "at_ms": sent["ok"]["at_ms"], "body": "hello", "client_id": "1",
            "edited_at_ms": edited["ok"]["at_ms"], "version": 2
        });
        let edited = json!({ "seq": 2, "kind": "edit", "conversation": id, "message": message });
        assert_eq!(items[0], edited);
    }
    let history = bob.ask(2, "history", json!({ "conversation": id })).await;
    assert_eq!(history["ok"]["messages"][0]["body"], "hello");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_has_the_type_and_the_lifetime_that_its_sender_gave() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let message = json!({
        "to": "bob", "client_id": "1", "body": "# Menu", "content_type": "text/markdown", "ttl_ms": 1_500
    });
    let sent = alice.ask(2, "send", message).await;
    let message = bob.items(1).await[0]["message"].take();
    assert_eq!(message["content_type"], "text/markdown");
    let expires_at_ms = sent["ok"]["at_ms"].as_u64().unwrap() + 1_500;
    assert_eq!(message["expires_at_ms"], expires_at_ms);

    let history = json!({ "conversation": sent["ok"]["conversation"] });
    eventually("it expires", async || {
        let page = bob.ask(2, "history", history.clone()).await;
        (page["ok"]["messages"] == json!([])).then_some(()).ok_or(page)
    })
    .await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_after_a_recall_finds_no_body() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let sent = alice.ask(2, "send", json!({ "to": "bob", "client_id": "1", "body": "oh" })).await;
    let id = sent["ok"]["conversation"].clone();
    let recall = json!({ "conversation": id, "seq": 1, "client_id": "2" });
    assert_eq!(alice.ask(3, "recall", recall).await["ok"]["seq"], 2);
    let mut bob = node.client("bob", "phone").await;
    let message = json!({ "seq": 1, "sender": "alice", "at_ms": sent["ok"]["at_ms"] });
    let recalled = json!({ "kind": "recall", "conversation": id, "message": message });
    assert_eq!(contents(bob.items(2).await), [recalled.clone(), recalled]);
    let history = bob.ask(2, "history", json!({ "conversation": id })).await;
    assert_eq!(history["ok"]["messages"], json!([]));
    let late = json!({ "conversation": id, "seq": 1, "client_id": "3", "body": "again" });
    assert_eq!(code(&alice.ask(4, "edit", late).await), "not_found");
    let others = json!({ "conversation": id, "seq": 1, "client_id": "4" });
    assert_eq!(code(&bob.ask(3, "recall", others).await), "not_found");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_marker_reaches_the_other_and_the_readers_own_devices() {
    let node = TestNode::start().await;
    let mut alice = node.client("alice", "phone").await;
    let mut bob = node.client("bob", "phone").await;
    let mut laptop = node.client("bob", "laptop").await;
    let sent = alice.ask(2, "send", json!({ "to": "bob", "client_id": "1", "body": "hi" })).await;
    let id = sent["ok"]["conversation"].clone();
    let list = bob.ask(2, "conversations", json!({})).await;
    assert_eq!(list["ok"]["conversations"][0]["unread"], 1);
    let read = bob.ask(3, "read", json!({ "conversation": id, "seq": 1 })).await;
    assert_eq!(read["ok"]["seq"], 1);
    for client in [&mut alice, &mut laptop] {
        let items = client.items(2).await;
        let marker = json!({ "user": "bob", "seq": 1 });
        let expected = json!({ "seq": 2, "kind": "read", "conversation": id, "read": marker });
        assert_eq!(items[1], expected);
    }
    let list = laptop.ask(2, "conversations", json!({})).await;
    assert_eq!(list["ok"]["conversations"][0]["unread"], 0);
    let beyond = bob.ask(4, "read", json!({ "conversation": id, "seq": 2 })).await;
    assert_eq!(code(&beyond), "bad_request");
    node.node.shutdown().await;
}

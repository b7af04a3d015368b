//! Tests the ways to end a streaming message (one whose text arrives in chunks): stopping or interrupting it, replacing
//! its text, or muting its sender.

use serde_json::{Value, json};

use super::streaming::{append_fields, start_stream};
use super::{
    cluster, group, history, merge, message_fields, node, operation_error, refusal, send_message,
    unique_id,
};
use crate::bots::{Hook, ask};
use crate::events::wait_for_webhooks;
use crate::support::{TestNode, code, eventually};

pub(super) fn edit(id: &str, seq: u64, change: Value) -> Value {
    message_fields(id, seq, merge(json!({ "client_id": unique_id() }), change))
}

pub(super) fn stop() -> Value {
    json!({ "interrupted": true, "final": true })
}

/// The newest message's body, whether it is interrupted, and whether it is edited.
pub(super) async fn newest(node: &TestNode, id: &str) -> Value {
    let message = history(node, "ann", id, json!({})).await.pop().unwrap();
    json!([message["body"], message["interrupted"] == true, message["edited_at_ms"].is_u64()])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_at_any_node_is_final_and_keeps_the_text() {
    let (cluster, [_, follower_a, follower_b]) = cluster().await;
    let (node, other) = (cluster.node(follower_a), cluster.node(follower_b));
    let id = group(node, &["ann", "asker", "bot", "eve"], json!({})).await;
    for stopper in [Some("bot"), Some("ann"), Some("asker"), None] {
        let question = send_message(node, "asker", &id, json!({})).await;
        send_message(node, "eve", &id, json!({ "thread": question })).await;
        let notice =
            json!({ "sender": "eve", "client_id": unique_id(), "body": "joined", "system": true });
        node.admin_request("POST", &format!("/v1/conversations/{id}/messages"), Some(notice)).await;
        let seq = start_stream(node, &id, "").await;
        let path = format!("/v1/conversations/{id}/messages/{seq}");
        assert_eq!(
            operation_error(other, "eve", "edit", edit(&id, seq, stop())).await,
            "forbidden"
        );
        let forged = merge(stop(), json!({ "body": "forged" }));
        assert_eq!(
            operation_error(other, "asker", "edit", edit(&id, seq, forged)).await,
            "forbidden"
        );
        ask(node, "bot", "append", append_fields(&id, seq, 0, "so far")).await;
        for _ in 0..2 {
            match stopper {
                Some(user) => ask(other, user, "edit", edit(&id, seq, stop())).await,
                None => other.admin_request("PATCH", &path, Some(stop())).await,
            };
        }
        let whole = json!({ "body": "so far, so good" });
        assert_eq!(
            operation_error(node, "bot", "append", append_fields(&id, seq, 6, ",")).await,
            "forbidden"
        );
        assert_eq!(
            operation_error(node, "bot", "edit", edit(&id, seq, whole.clone())).await,
            "forbidden"
        );
        assert_eq!(refusal(node, "PATCH", &path, Some(whole)).await, "forbidden");
        assert_eq!(newest(node, &id).await, json!(["so far", true, false]));
        other.admin_request("PATCH", &path, Some(json!({ "body": "[removed]" }))).await;
        assert_eq!(newest(node, &id).await, json!(["[removed]", true, true]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_end_that_does_not_continue_the_shown_text_is_an_edit() {
    let (cluster, [_, follower_a, follower_b]) = cluster().await;
    let node = cluster.node(follower_a);
    let id = group(node, &["ann", "bot"], json!({})).await;
    let mut elsewhere = cluster.node(follower_b).client("bot", "other").await;
    let interruption = json!({ "interrupted": true });
    for (changes, expected) in [
        (vec![json!({ "body": "pay now" })], json!(["pay now", false, false])),
        (vec![json!({ "body": "hello" })], json!(["hello", false, true])),
        (vec![json!({ "body": "p", "interrupted": true })], json!(["p", true, true])),
        (vec![interruption.clone()], json!(["pay", true, false])),
        (vec![interruption, json!({ "body": "hello" })], json!(["hello", false, true])),
    ] {
        let seq = start_stream(node, &id, "").await;
        ask(node, "bot", "append", append_fields(&id, seq, 0, "pay")).await;
        for request in changes.into_iter().map(|change| edit(&id, seq, change)) {
            let first = elsewhere.ask(2, "edit", request.clone()).await;
            assert_eq!(
                elsewhere.ask(3, "edit", request).await["ok"]["seq"],
                first["ok"]["seq"],
                "a retry"
            );
        }
        assert_eq!(newest(node, &id).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_never_had_the_chunks_fetches_them_from_the_other_nodes() {
    let (mut cluster, _) = cluster().await;
    let mut streams = Vec::new();
    for (change, expected) in [
        (json!({ "body": "hello" }), json!(["hello", false, true])),
        (json!({ "body": "pay now" }), json!(["pay now", false, false])),
        (stop(), json!(["pay", true, false])),
    ] {
        let id = group(cluster.node(0), &["ann", "bot"], json!({})).await;
        let seq = start_stream(cluster.node(0), &id, "").await;
        ask(cluster.node(0), "bot", "append", append_fields(&id, seq, 0, "pay")).await;
        streams.push((id, seq, change, expected));
    }
    let new = json!({ "node": 4, "peer_addr": cluster.start_another(4).await });
    let (old, admin) = (cluster.node(0), cluster.node(0).admin());
    for (path, body) in [("/v1/cluster/nodes", new), ("/v1/cluster/leader", json!({ "node": 4 }))] {
        eventually(path, async || {
            old.http("POST", path, Some(&admin), Some(body.clone())).await.0 == 200
        })
        .await;
    }
    let leader = cluster.node(3);
    leader.ready().await;
    for (id, seq, change, expected) in streams {
        ask(leader, "bot", "edit", edit(&id, seq, change)).await;
        assert_eq!(newest(leader, &id).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_acknowledged_mute_holds_at_another_node() {
    let (cluster, [leader, _, follower_b]) = cluster().await;
    let node = cluster.node(leader);
    let id = group(node, &["ann", "bot"], json!({})).await;
    let mut ann = node.client("ann", "phone").await;
    let mut bot = cluster.node(follower_b).client("bot", "server").await;
    for _ in 0..10 {
        let seq = start_stream(node, &id, "").await;
        for (operation, fields) in [
            ("signal", json!({ "conversation": id, "type": "ring" })),
            ("append", append_fields(&id, seq, 0, "x")),
        ] {
            ann.ask(2, "mute", json!({ "conversation": id, "user": "bot" })).await;
            assert_eq!(code(&bot.ask(2, operation, fields).await), "forbidden");
            ann.ask(3, "mute", json!({ "conversation": id, "user": "bot", "on": false })).await;
        }
    }
    assert_eq!(ann.pushed("signal") + ann.pushed("piece"), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interruption_without_text_notifies_nobody() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({})).await;
    node.client("ann", "phone").await.ask(2, "set_push", json!({ "token": "away" })).await;
    let kinds = json!({ "kinds": ["push", "preview"] });
    let hook = Hook::set(&node, "push", kinds, |_| (200, String::new())).await;
    for text in ["", "so far"] {
        let seq = start_stream(&node, &id, text).await;
        ask(&node, "bot", "edit", edit(&id, seq, stop())).await;
        wait_for_webhooks(&node).await;
    }
    eventually("the notification", async || json!(hook.events()).to_string().contains("so far"))
        .await;
    assert_eq!(hook.events().len(), 1);
    node.node.shutdown().await;
}

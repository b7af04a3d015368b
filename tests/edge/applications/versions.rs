//! Tests of edits that depend on a message's version, and of replies that stream again.

use roost_protocol::limits::{MAX_DATA_BYTES, MAX_SOURCES_BYTES};
use serde_json::{Value, json};

use super::streaming::{append_fields, start_stream};
use super::{
    cluster, group, history, merge, message, message_fields, node, operation_error, send_message,
    unique_id,
};
use crate::bots::ask;
use crate::support::code;

fn edit(id: &str, seq: u64, extra: Value) -> Value {
    message_fields(id, seq, merge(json!({ "client_id": unique_id() }), extra))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_servers_that_answer_one_offer_only_one_succeeds() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    let node = cluster.node(leader);
    let id = group(node, &["ann", "bob"], json!({})).await;
    let (seq, token) = (send_message(node, "ann", &id, json!({})).await, node.backend_token());
    let (path, mut version) = (format!("/v1/conversations/{id}/messages/{seq}"), json!(0));
    for _ in 0..5 {
        let answer = async |index, state| {
            let change = json!({ "version": version, "data": { "state": state } });
            (state, cluster.node(index).http("PATCH", &path, Some(&token), Some(change)).await)
        };
        let mut answers: [_; 2] =
            tokio::join!(answer(follower_a, "accepted"), answer(follower_b, "withdrawn")).into();
        answers.sort_by_key(|(_, (status, _))| *status);
        let [(state, (_, won)), (_, (_, lost))] = answers;
        assert_eq!(code(&lost), "already_exists");
        let stored = history(node, "bob", &id, json!({})).await.remove(0);
        assert_eq!(
            (&stored["data"]["state"], &stored["version"]),
            (&json!(state), &won["version"])
        );
        version = won["version"].clone();
    }
}

#[tokio::test]
async fn an_outbox_chains_its_own_edits_but_not_past_another_devices() {
    let node = node().await;
    let id = group(&node, &["ann", "bob"], json!({})).await;
    let seq = send_message(&node, "ann", &id, json!({})).await;
    let queued = |body: &str, follows: Option<&str>| {
        let follows = follows.map_or(json!({}), |earlier| json!({ "follows": earlier }));
        edit(&id, seq, merge(json!({ "client_id": body, "body": body, "version": 0 }), follows))
    };
    let first = ask(&node, "ann", "edit", queued("a", None)).await;
    ask(&node, "ann", "edit", queued("b", Some("a"))).await;
    assert_eq!(ask(&node, "ann", "edit", queued("a", None)).await["version"], first["version"]);
    ask(&node, "ann", "edit", edit(&id, seq, json!({ "body": "elsewhere" }))).await;
    for late in [queued("c", Some("b")), queued("d", Some("c")), queued("e", None)] {
        assert_eq!(operation_error(&node, "ann", "edit", late).await, "already_exists");
    }
    assert_eq!(history(&node, "bob", &id, json!({})).await[0]["body"], "elsewhere");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_reply_streams_again_without_its_old_text() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    let (node, other) = (cluster.node(follower_a), cluster.node(follower_b));
    let id = group(cluster.node(leader), &["ann", "bot"], json!({})).await;
    let mut ann = other.client("ann", "phone").await;
    let seq = start_stream(node, &id, "").await;
    let stop = || edit(&id, seq, json!({ "interrupted": true, "final": true }));
    ask(node, "bot", "append", append_fields(&id, seq, 0, "old text")).await;
    assert_eq!(ann.next_push_of("piece").await["body"], "old text");
    ask(other, "ann", "edit", stop()).await;

    let restart = || edit(&id, seq, json!({ "streaming": true }));
    assert_eq!(operation_error(node, "ann", "edit", restart()).await, "forbidden");
    let run = ask(node, "bot", "edit", restart()).await["at_ms"].take();
    let late = append_fields(&id, seq, 0, "late");
    assert_eq!(operation_error(node, "bot", "append", late).await, "forbidden");
    let late_end = edit(&id, seq, json!({ "body": "old text.", "version": 0 }));
    assert_eq!(operation_error(node, "bot", "edit", late_end).await, "already_exists");
    let piece = merge(append_fields(&id, seq, 0, "new"), json!({ "edited_at_ms": run }));
    ask(node, "bot", "append", piece.clone()).await;
    assert_eq!(ann.next_push_of("piece").await, piece);
    let partial = ask(other, "ann", "partial", message_fields(&id, seq, json!({}))).await;
    assert_eq!(partial, json!({ "body": "new", "streaming": true, "edited_at_ms": run }));
    ask(other, "ann", "edit", stop()).await;
    let stored = history(node, "ann", &id, json!({})).await;
    assert_eq!(
        json!([stored.len(), stored[0]["body"], stored[0]["interrupted"]]),
        json!([1, "new", true])
    );
}

#[tokio::test]
async fn where_nobody_edits_a_bot_finishes_its_reply_but_starts_no_other() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({})).await;
    let seq = start_stream(&node, &id, "120").await;
    let terms = json!({ "terms": { "edit": "backend" } });
    node.admin_request("PATCH", &format!("/v1/conversations/{id}"), Some(terms)).await;
    let another = message(&id, json!({ "streaming": true }));
    assert_eq!(operation_error(&node, "bot", "send", another).await, "forbidden");
    let rewrite = edit(&id, seq, json!({ "body": "100" }));
    assert_eq!(operation_error(&node, "bot", "edit", rewrite).await, "forbidden");
    ask(&node, "bot", "edit", edit(&id, seq, json!({ "data": { "roost.status": "Looking" } })))
        .await;
    ask(&node, "bot", "edit", edit(&id, seq, json!({ "body": "120 euros" }))).await;
    let restart = edit(&id, seq, json!({ "streaming": true }));
    assert_eq!(operation_error(&node, "bot", "edit", restart).await, "forbidden");
}

#[tokio::test]
async fn sources_have_their_own_limit() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({})).await;
    let data = |sources: usize, other: usize| json!({ "data": { "roost.sources": "s".repeat(sources), "d": "x".repeat(other - 1) } });
    let largest = data(MAX_SOURCES_BYTES, MAX_DATA_BYTES);
    send_message(&node, "bot", &id, largest.clone()).await;
    assert_eq!(history(&node, "ann", &id, json!({})).await[0]["data"], largest["data"]);
    for extra in [data(MAX_SOURCES_BYTES + 1, 1), data(1, MAX_DATA_BYTES + 1)] {
        assert_eq!(operation_error(&node, "bot", "send", message(&id, extra)).await, "too_large");
    }
}

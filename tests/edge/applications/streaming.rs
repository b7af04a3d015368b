//! Tests of streaming messages, whose text is appended and pushed in chunks.

use axum::routing::post;
use axum::{Json, Router};
use roost_protocol::limits::MAX_BODY_BYTES;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{
    cluster, group, history, message, message_fields, node, operation_error, recall, send_message,
    unique_id,
};
use crate::bots::{Hook, ask};
use crate::events::wait_for_webhooks;
use crate::support::{JsonClient, TestNode, code, eventually};

pub(super) fn append_fields(id: &str, seq: u64, offset: usize, body: &str) -> Value {
    message_fields(id, seq, json!({ "offset": offset, "body": body }))
}

pub(super) async fn start_stream(node: &TestNode, id: &str, body: &str) -> u64 {
    send_message(node, "bot", id, json!({ "streaming": true, "body": body })).await
}

/// Appends pushed chunks, which must be contiguous, until the text equals `expected`.
async fn read_stream(client: &mut JsonClient, mut text: String, expected: &str) {
    while text != expected {
        let piece = client.next_push_of("piece").await;
        let known = text.len() - piece["offset"].as_u64().unwrap() as usize;
        text.push_str(piece["body"].as_str().unwrap().get(known..).unwrap_or_default());
        assert!(expected.starts_with(&text), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_see_a_stream_grow_and_end_with_one_message_and_one_notification() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    let node = cluster.node(follower_a);
    let id = group(node, &["ann", "bot", "late", "away"], json!({})).await;
    let mut away = node.client("away", "phone").await;
    away.ask(2, "set_push", json!({ "token": "away" })).await;
    drop(away);
    let push = json!({ "kinds": ["push", "preview"] });
    let hook = Hook::set(node, "push", push, |_| (200, String::new())).await;
    let mut ann = cluster.node(follower_b).client("ann", "phone").await;
    let mut bot = node.client("bot", "server").await;

    let sent = bot.ask(2, "send", message(&id, json!({ "streaming": true, "body": "好" }))).await;
    let (seq, mut text) = (sent["ok"]["seq"].as_u64().unwrap(), "好".to_owned());
    let logged = node.node.cluster().applied();
    let mut write = async |text: &mut String, count: usize| {
        for n in 0..count {
            let (offset, word) = (text.len(), format!(" é{n}"));
            text.push_str(&word);
            let appended = bot.ask(3, "append", append_fields(&id, seq, offset, &word)).await;
            assert_eq!(appended["ok"]["offset"], text.len(), "{appended}");
        }
    };
    write(&mut text, 300).await;
    read_stream(&mut ann, "好".to_owned(), &text).await;
    let half = text.clone();

    let mut late = cluster.node(leader).client("late", "phone").await;
    let so_far = late.ask(2, "partial", message_fields(&id, seq, json!({}))).await["ok"].take();
    assert!(so_far["streaming"] == true && so_far["body"] != "好", "{so_far}");
    write(&mut text, 300).await;
    read_stream(&mut ann, half, &text).await;
    read_stream(&mut late, so_far["body"].as_str().unwrap().to_owned(), &text).await;
    // Connections and their last-seen times are all that was logged meanwhile.
    let entries = node.node.cluster().applied() - logged;
    assert!(entries < 30, "{entries} log entries for 600 pieces");

    bot.ask(4, "edit", message_fields(&id, seq, json!({ "client_id": "end", "body": text }))).await;
    for index in 0..3 {
        let stored = history(cluster.node(index), "ann", &id, json!({})).await;
        let fields = ["body", "streaming", "interrupted", "edited_at_ms"].map(|it| &stored[0][it]);
        assert_eq!((stored.len(), json!(fields)), (1, json!([text, null, null, null])));
    }
    assert_eq!(
        code(&bot.ask(5, "append", append_fields(&id, seq, text.len(), "!")).await),
        "bad_request"
    );
    eventually("the notification", async || !hook.events().is_empty()).await;
    wait_for_webhooks(node).await;
    let received = hook.events();
    assert!(received.len() == 1 && received[0].to_string().contains("好 é0 é1"), "{received:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_is_interrupted_with_its_text_when_the_bot_dies_with_the_leader() {
    let (mut cluster, [leader, follower_a, follower_b]) = cluster().await;
    let id = group(cluster.node(leader), &["ann", "bot"], json!({})).await;
    let mut readers = [
        cluster.node(follower_a).client("ann", "phone").await,
        cluster.node(follower_b).client("ann", "laptop").await,
    ];
    let seq = start_stream(cluster.node(leader), &id, "").await;
    ask(cluster.node(leader), "bot", "append", append_fields(&id, seq, 0, "so far")).await;
    for reader in &mut readers {
        read_stream(reader, String::new(), "so far").await;
    }
    cluster.kill(leader);

    let node = cluster.node(follower_a);
    let path = format!("/v1/conversations/{id}/messages?local=true");
    let stored = async || node.admin_request("GET", &path, None).await["messages"][0].take();
    eventually("the interruption", async || stored().await["interrupted"] == true).await;
    assert_eq!(
        json!([stored().await["body"], stored().await["streaming"]]),
        json!(["so far", null])
    );
    ask(
        node,
        "bot",
        "edit",
        message_fields(&id, seq, json!({ "client_id": "end", "body": "all" })),
    )
    .await;
    assert_eq!(
        json!([stored().await["body"], stored().await["interrupted"]]),
        json!(["all", null])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chunks_stop_at_limits_mutes_recalls_and_hidden_history() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({ "terms": { "history": "joined" } })).await;
    let seq = start_stream(&node, &id, "a").await;
    let append = async |seq, offset, body: &str| {
        ask(&node, "bot", "append", append_fields(&id, seq, offset, body)).await["offset"].take()
    };
    let refusal = async |user, offset| {
        operation_error(&node, user, "append", append_fields(&id, seq, offset, "x")).await
    };
    assert_eq!(
        [append(seq, 1, "b").await, append(seq, 0, "abc").await, append(seq, 9, "gap").await],
        [2, 3, 3]
    );
    assert_eq!(refusal("ann", 3).await, "forbidden");
    assert_eq!(
        operation_error(&node, "eve", "partial", message_fields(&id, seq, json!({}))).await,
        "not_a_member"
    );

    node.admin_request("PUT", &format!("/v1/conversations/{id}/members/eve"), None).await;
    let mut eve = node.client("eve", "phone").await;
    assert_eq!(
        code(&eve.ask(2, "partial", message_fields(&id, seq, json!({}))).await),
        "not_found"
    );
    assert_eq!(append(seq, 3, &"x".repeat(MAX_BODY_BYTES - 3)).await, MAX_BODY_BYTES);
    assert_eq!(refusal("bot", MAX_BODY_BYTES).await, "too_large");
    let second = start_stream(&node, &id, "").await;
    append(second, 0, "for all").await;
    assert_eq!(eve.next_push_of("piece").await, append_fields(&id, second, 0, "for all"));

    let mute = format!("/v1/conversations/{id}/members/bot/mute");
    node.admin_request("PUT", &mute, Some(json!({}))).await;
    assert_eq!(refusal("bot", 0).await, "forbidden");
    node.admin_request("DELETE", &mute, None).await;
    recall(&node, "bot", &id, seq).await;
    assert_eq!(refusal("bot", 0).await, "not_found");
    assert_eq!(
        operation_error(&node, "ann", "partial", message_fields(&id, seq, json!({}))).await,
        "not_found"
    );

    let give_up = json!({ "client_id": unique_id(), "interrupted": true, "body": "for" });
    ask(&node, "bot", "edit", message_fields(&id, second, give_up)).await;
    let ended = ask(&node, "eve", "partial", message_fields(&id, second, json!({}))).await;
    assert_eq!(ended, json!({ "body": "for", "streaming": false }));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_chunk_bypasses_the_filter() {
    let node = node().await;
    let filter = async |Json(asked): Json<Value>| {
        let body = asked["body"].as_str().unwrap_or_default();
        Json(match (body.contains("spam"), body.contains("damn")) {
            (true, _) => json!({ "refuse": "no spam" }),
            (_, true) => json!({ "body": body.replace("damn", "****") }),
            _ => json!({}),
        })
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(
        async move { axum::serve(listener, Router::new().route("/", post(filter))).await },
    );
    let id = group(&node, &["ann", "bot"], json!({})).await;
    node.admin_request("PUT", "/v1/filter", Some(json!({ "url": url, "timeout_ms": 5_000 }))).await;
    let mut bot = node.client("bot", "server").await;
    let sent = bot.ask(2, "send", message(&id, json!({ "streaming": true, "body": "sp" }))).await;
    let seq = sent["ok"]["seq"].as_u64().unwrap();

    assert_eq!(code(&bot.ask(3, "append", append_fields(&id, seq, 2, "am")).await), "forbidden");
    assert_eq!(bot.ask(4, "append", append_fields(&id, seq, 2, "in da")).await["ok"]["offset"], 7);
    assert_eq!(bot.ask(5, "append", append_fields(&id, seq, 7, "mn")).await["ok"]["offset"], 7);
    assert_eq!(
        ask(&node, "ann", "partial", message_fields(&id, seq, json!({}))).await["body"],
        "spin da"
    );
    bot.ask(
        6,
        "edit",
        message_fields(&id, seq, json!({ "client_id": "end", "body": "spin damn" })),
    )
    .await;
    assert_eq!(history(&node, "ann", &id, json!({})).await[0]["body"], "spin ****");
    node.node.shutdown().await;
}

//! Tests that errors carry their reasons, and pins the words in their messages that the SDKs of 0.1.5 read.

use serde_json::{Value, json};

use super::stops::{edit, stop};
use super::streaming::{append_fields, start_stream};
use super::{group, node, unique_id};
use crate::attachments::try_upload;
use crate::bots::{ask, wait_for_newest_version};
use crate::support::TestNode;
use crate::user_limits::set_policies;

/// Checks a response's code, reason and values, and returns its message.
#[track_caller]
fn message_of<'a>(response: &'a Value, expected: &Value) -> &'a str {
    let error = &response["error"];
    assert_eq!(&json!([error["code"], error["reason"], error["values"]]), expected, "{response}");
    error["message"].as_str().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ended_reply_says_how_it_ended() {
    let node = node().await;
    let id = group(&node, &["ann", "bot"], json!({})).await;
    let mut bot = node.client("bot", "server").await;
    let seq = start_stream(&node, &id, "").await;

    ask(&node, "bot", "edit", edit(&id, seq, json!({ "streaming": true }))).await;
    let response = bot.ask(2, "append", append_fields(&id, seq, 0, "late")).await;
    let message = message_of(&response, &json!(["forbidden", "reply_restarted", null]));
    assert!(message.starts_with("this reply was restarted"), "{message}");

    ask(&node, "ann", "edit", edit(&id, seq, stop())).await;
    for (operation, fields) in [
        ("append", append_fields(&id, seq, 0, "late")),
        ("edit", edit(&id, seq, json!({ "body": "late" }))),
    ] {
        let response = bot.ask(2, operation, fields).await;
        let message = message_of(&response, &json!(["forbidden", "reply_stopped", null]));
        assert!(message.starts_with("this reply was stopped"), "{message}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_limit_is_named() {
    let node = node().await;
    set_policies(&node, json!({ "user_bytes_per_day": 100_000 })).await;
    let mut eve = node.client("eve", "phone").await;
    let send = || json!({ "to": "ann", "client_id": unique_id(), "body": "x".repeat(60_000) });
    assert!(eve.ask(2, "send", send()).await["ok"].is_object());
    let response = eve.ask(2, "send", send()).await;
    let expected = json!(["rate_limited", "limit_reached", { "limit": "user_bytes_per_day" }]);
    assert!(message_of(&response, &expected).starts_with("user_bytes_per_day: "), "{response}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_is_too_large_or_over_the_quota() {
    let node = TestNode::start_with(|edge| {
        (edge.max_file_bytes, edge.file_quota_bytes) = (200, 100);
    })
    .await;
    wait_for_newest_version(&node).await;
    let response = try_upload(&node, "ann", "", vec![0; 201]).await.1;
    let message =
        message_of(&response, &json!(["too_large", "file_too_large", { "max_bytes": 200 }]));
    assert!(message.contains("file is longer than 200 bytes"), "{message}");
    let response = try_upload(&node, "ann", "", vec![0; 200]).await.1;
    let message = message_of(&response, &json!(["too_large", "over_quota", null]));
    assert!(message.contains("quota"), "{message}");
    node.stop().await;
}

//! Search visibility matches history, after any change to a message, its sender or its reader.

use serde_json::{Value, json};

use super::{page, search, search_bodies, start, write};
use crate::applications::{
    delete_user, group, history, message, message_fields, pluck, recall, send_message, unique_id,
};
use crate::bots::ask;
use crate::large::large_group;
use crate::support::{TestNode, code, eventually};

/// Compares a user's search for `word` with the history of the one conversation that has it; returns the sequences.
async fn assert_matches_history(node: &TestNode, user: &str, id: &str) -> Vec<u64> {
    let mut expected = history(node, user, id, json!({})).await;
    expected.retain(|message| message["body"].as_str().is_some_and(|body| body.contains("word")));
    expected.reverse();
    let everywhere = page(node, json!({ "user": user, "text": "word" })).await;
    let here = ask(node, user, "search", json!({ "conversation": id, "text": "word" })).await;
    for page in [everywhere, here] {
        assert_eq!(pluck(&page["hits"], "message"), json!(expected), "{user}");
    }
    expected.iter().map(|message| message["seq"].as_u64().unwrap()).collect()
}

async fn act(node: &TestNode, user: &str, operation: &str, id: &str, mut fields: Value) {
    fields["conversation"] = id.into();
    ask(node, user, operation, fields).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_finds_its_own_part_of_history() {
    let node = start().await;
    let members = ["ann", "clears", "leaves", "banned", "muted"];
    let id = group(&node, &members, json!({ "terms": { "history": "joined" } })).await;
    write(&node, "ann", &id, "word one").await;
    write(&node, "ann", &id, "word two").await;
    act(&node, "ann", "add_members", &id, json!({ "members": ["late"] })).await;
    write(&node, "ann", &id, "word three").await;
    assert_eq!(assert_matches_history(&node, "leaves", &id).await, [3, 2, 1]);

    act(&node, "clears", "arrange", &id, json!({ "cleared_to": 1 })).await;
    act(&node, "leaves", "leave", &id, json!({})).await;
    act(&node, "ann", "ban", &id, json!({ "user": "banned" })).await;
    act(&node, "ann", "mute", &id, json!({ "user": "muted" })).await;
    ask(&node, "muted", "set_relation", json!({ "user": "ann", "blocked": true })).await;
    assert_eq!(assert_matches_history(&node, "late", &id).await, [3]);
    assert_eq!(assert_matches_history(&node, "clears", &id).await, [3, 2]);
    assert_eq!(assert_matches_history(&node, "muted", &id).await, [3, 2, 1]);
    for outsider in ["leaves", "banned", "stranger"] {
        assert_eq!(search_bodies(&node, outsider, "word").await, [""; 0]);
        let mut client = node.client(outsider, "phone").await;
        for (id, expected) in [(id.as_str(), "not_a_member"), ("g-0-999", "not_found")] {
            let read = client.ask(2, "history", json!({ "conversation": id })).await;
            let searched =
                client.ask(2, "search", json!({ "conversation": id, "text": "word" })).await;
            assert_eq!((code(&searched), &searched["error"]), (expected, &read["error"]));
        }
    }
    act(&node, "ann", "add_members", &id, json!({ "members": ["leaves"] })).await;
    assert_eq!(assert_matches_history(&node, "leaves", &id).await, [0; 0]);

    node.admin_request("DELETE", &format!("/v1/conversations/{id}"), None).await;
    assert_eq!(search(&node, json!({ "text": "word" })).await.1["hits"], json!([]));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hit_is_the_message_as_it_is_now() {
    let node = start().await;
    let id = group(&node, &["ann", "bob"], json!({})).await;
    let root = write(&node, "ann", &id, "word root").await;
    let edited = write(&node, "ann", &id, "word before").await;
    let recalled = write(&node, "ann", &id, "word oops").await;
    let reply =
        send_message(&node, "bob", &id, json!({ "body": "word reply", "thread": root })).await;
    let streamed = send_message(&node, "ann", &id, json!({ "body": "", "streaming": true })).await;
    ask(
        &node,
        "ann",
        "append",
        message_fields(&id, streamed, json!({ "offset": 0, "body": "word draft" })),
    )
    .await;
    ask(&node, "bob", "react", message_fields(&id, root, json!({ "reaction": "+1" }))).await;
    assert_eq!(assert_matches_history(&node, "bob", &id).await, [reply, recalled, edited, root]);

    recall(&node, "ann", &id, recalled).await;
    for (seq, body) in [(edited, "after"), (streamed, "word final")] {
        ask(
            &node,
            "ann",
            "edit",
            message_fields(&id, seq, json!({ "client_id": unique_id(), "body": body })),
        )
        .await;
    }
    // Without waiting for the index.
    for old in ["before", "oops", "draft"] {
        assert_eq!(search(&node, json!({ "text": old, "local": true })).await.1["hits"], json!([]));
    }
    assert_eq!(search_bodies(&node, "bob", "after").await, ["after"]);
    for user in ["ann", "bob"] {
        assert_eq!(assert_matches_history(&node, user, &id).await, [streamed, reply, root]);
    }

    // Its text stays in the store and the index for a minute more.
    let brief =
        send_message(&node, "ann", &id, json!({ "body": "word brief", "ttl_ms": 300 })).await;
    let is_shown =
        async || history(&node, "bob", &id, json!({})).await.iter().any(|it| it["seq"] == brief);
    eventually("it expires", async || !is_shown().await).await;
    assert_eq!(assert_matches_history(&node, "bob", &id).await, [streamed, reply, root]);
    act(&node, "ann", "set_retention", &id, json!({ "retention": { "ttl_ms": 1 } })).await;
    assert_eq!(assert_matches_history(&node, "bob", &id).await, [0; 0]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_user_is_not_found_and_its_name_inherits_nothing() {
    let node = start().await;
    let id = group(&node, &["ann", "removed", "kept"], json!({})).await;
    write(&node, "removed", &id, "word removed").await;
    let kept = write(&node, "kept", &id, "word kept").await;
    assert_eq!(assert_matches_history(&node, "ann", &id).await.len(), 2);

    delete_user(&node, "removed").await;
    node.admin_request("DELETE", "/v1/users/kept?messages=keep", None).await;
    let is_done =
        async || node.admin_request("GET", "/v1/users/kept/deletion", None).await["done"] == true;
    eventually("the user is deleted", is_done).await;
    assert_eq!(assert_matches_history(&node, "ann", &id).await, [kept]);
    node.admin_request("PUT", "/v1/users/kept", None).await;
    assert_eq!(search_bodies(&node, "kept", "word").await, [""; 0]);
    let by = async |sender: &Value| {
        page(&node, json!({ "text": "word", "sender": sender })).await["hits"].take()
    };
    assert_eq!(by(&json!("kept")).await, json!([]));
    let successor = history(&node, "ann", &id, json!({})).await.pop().unwrap()["sender"].take();
    assert_eq!(by(&successor).await[0]["message"]["seq"], kept);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_names_of_files_are_found_until_their_message_is_recalled() {
    let node = start().await;
    let id = group(&node, &["ann", "bob"], json!({})).await;
    let mut files = Vec::new();
    for name in ["a.txt", "北京 plan.pdf"] {
        let (_, uploaded) =
            crate::attachments::try_upload(&node, "ann", &format!("name={name}"), vec![1]).await;
        files.push(uploaded["file"]["id"].clone());
    }
    let sent = message(&id, json!({ "body": "the word", "files": files }));
    let seq = ask(&node, "ann", "send", sent).await["seq"].as_u64().unwrap();
    assert_eq!(assert_matches_history(&node, "bob", &id).await, [seq]);
    let hit =
        page(&node, json!({ "user": "bob", "text": "word 北京 pdf" })).await["hits"][0].take();
    assert_eq!(hit["ranges"], json!([[4, 8]]));
    assert_eq!(hit["files"], json!([{ "index": 1, "ranges": [[0, 6], [12, 15]] }]));
    recall(&node, "ann", &id, seq).await;
    assert_eq!(search_bodies(&node, "bob", "plan").await, [""; 0]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_of_a_large_conversation_find_its_messages() {
    let node = start().await;
    let id = large_group(&node).await;
    let seq = write(&node, "alice", &id, "word to all").await;
    act(&node, "m0001", "leave", &id, json!({})).await;
    assert_eq!(assert_matches_history(&node, "m5000", &id).await, [seq]);
    assert_eq!(search_bodies(&node, "m0001", "word").await, [""; 0]);
    // Its members are removed in steps.
    node.admin_request("DELETE", &format!("/v1/conversations/{id}"), None).await;
    assert_eq!(search_bodies(&node, "m5000", "word").await, [""; 0]);
    node.stop().await;
}

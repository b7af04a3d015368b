//! Tests of threads, open channels and profile updates.

use serde_json::json;

use super::{
    cluster, delete_user, group, history, message, node, operation_error, pluck, recall,
    send_message,
};
use crate::bots::ask;
use crate::support::{code, eventually};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thread_pages_both_ways_and_counts_the_replies_that_are_left() {
    let (cluster, [_, follower_a, follower_b]) = cluster().await;
    let (node, other) = (cluster.node(follower_a), cluster.node(follower_b));
    let id = group(node, &["ann", "bob", "eve"], json!({})).await;
    let root = send_message(node, "ann", &id, json!({})).await;
    for user in ["bob", "ann", "eve", "bob"] {
        send_message(other, user, &id, json!({ "thread": root })).await;
        send_message(node, user, &id, json!({})).await;
    }
    let replies = async |mut extra: serde_json::Value| {
        extra["thread"] = root.into();
        pluck(&json!(history(node, "bob", &id, extra).await), "seq")
    };
    let counts = async || {
        let first = history(other, "bob", &id, json!({ "before": root + 1, "limit": 1 })).await;
        json!([first[0]["reply_count"], first[0]["last_reply"]])
    };
    assert_eq!(replies(json!({})).await, json!([2, 4, 6, 8]));
    assert_eq!(replies(json!({ "before": 8, "limit": 2 })).await, json!([4, 6]));
    assert_eq!(replies(json!({ "after": 2, "limit": 2 })).await, json!([4, 6]));
    assert_eq!(counts().await, json!([4, 8]));
    assert_eq!(
        operation_error(node, "bob", "send", message(&id, json!({ "thread": 2 }))).await,
        "bad_request"
    );
    assert_eq!(
        operation_error(node, "bob", "send", message(&id, json!({ "thread": 99 }))).await,
        "not_found"
    );

    recall(node, "bob", &id, 8).await;
    assert_eq!(counts().await, json!([3, 8]));
    let expiring = send_message(node, "ann", &id, json!({ "thread": root, "ttl_ms": 1_000 })).await;
    eventually("the reply has expired", async || counts().await == json!([3, expiring])).await;
    delete_user(node, "eve").await;
    assert_eq!((replies(json!({})).await, counts().await), (json!([2, 4]), json!([2, expiring])));

    recall(node, "ann", &id, root).await;
    assert_eq!(replies(json!({ "after": 0, "limit": 2 })).await, json!([2, 4]));
    let last = send_message(node, "bob", &id, json!({ "thread": root })).await;
    for seq in [2, 4, last] {
        recall(node, "ann", &id, seq).await;
    }
    assert_eq!(
        operation_error(node, "bob", "send", message(&id, json!({ "thread": root }))).await,
        "not_found"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn anyone_but_the_banned_joins_an_open_channel_and_sees_no_hidden_thread() {
    let node = node().await;
    let closed = group(&node, &["ann"], json!({})).await;
    let terms = json!({ "join": "anyone", "history": "joined" });
    let id = group(&node, &["ann"], json!({ "kind": "channel", "terms": terms })).await;
    let root = send_message(&node, "ann", &id, json!({})).await;
    send_message(&node, "ann", &id, json!({ "thread": root })).await;
    let join = |id: &str| json!({ "conversation": id });
    assert_eq!(operation_error(&node, "bob", "join", join(&closed)).await, "forbidden");
    assert_eq!(operation_error(&node, "bob", "join", join("c-0-999")).await, "not_found");

    let mut bob = node.client("bob", "phone").await;
    for request in [2, 3] {
        let joined = bob.ask(request, "join", join(&id)).await;
        assert!(joined["ok"].is_object(), "{joined}");
    }
    let members = ask(&node, "bob", "members", join(&id)).await;
    assert_eq!(pluck(&members["members"], "role"), json!(["owner", "member"]));
    let later = send_message(&node, "ann", &id, json!({ "thread": root })).await;
    let seen = json!(history(&node, "bob", &id, json!({ "thread": root })).await);
    assert_eq!(pluck(&seen, "seq"), json!([later]));
    let write = json!({ "terms": { "write": "members" } });
    node.admin_request("PATCH", &format!("/v1/conversations/{id}"), Some(write)).await;
    send_message(&node, "bob", &id, json!({ "thread": root })).await;
    assert!(history(&node, "bob", &id, json!({ "before": later })).await.is_empty());

    node.admin_request("PUT", &format!("/v1/conversations/{id}/banned/bob"), None).await;
    assert_eq!(code(&bob.ask(4, "join", join(&id)).await), "forbidden");
    let close = json!({ "terms": { "join": "added" } });
    node.admin_request("PATCH", &format!("/v1/conversations/{id}"), Some(close)).await;
    assert_eq!(operation_error(&node, "eve", "join", join(&id)).await, "forbidden");

    // Leaving and joining again lifts no mute, and shows no earlier message.
    let id = group(&node, &["ann", "eve"], json!({ "terms": terms })).await;
    let root = send_message(&node, "ann", &id, json!({})).await;
    ask(&node, "bob", "join", join(&id)).await;
    assert_eq!(
        operation_error(&node, "bob", "send", message(&id, json!({ "thread": root }))).await,
        "not_found"
    );
    node.admin_request("PUT", &format!("/v1/conversations/{id}/members/eve/mute"), Some(json!({})))
        .await;
    ask(&node, "eve", "leave", join(&id)).await;
    ask(&node, "eve", "join", join(&id)).await;
    assert_eq!(operation_error(&node, "eve", "send", message(&id, json!({}))).await, "forbidden");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_watched_profile_is_pushed_from_any_node_until_the_watch_ends() {
    let (cluster, [_, follower_a, follower_b]) = cluster().await;
    let (node, other) = (cluster.node(follower_a), cluster.node(follower_b));
    let rename = async |user, name| ask(other, user, "set_profile", json!({ "name": name })).await;
    let watch = |users: &[&str]| json!({ "users": users, "watch": true });
    rename("ann", "Ann").await;
    let mut bob = node.client("bob", "phone").await;
    let first = bob.ask(2, "profiles", watch(&["ann", "eve"])).await;
    assert_eq!(first["ok"]["ann"]["name"], "Ann", "{first}");

    rename("zoe", "Zoe").await;
    rename("eve", "Eve").await;
    assert_eq!(
        bob.next_push_of("profile").await,
        json!({ "user": "eve", "profile": { "name": "Eve" } })
    );
    delete_user(other, "eve").await;
    assert_eq!(bob.next_push_of("profile").await, json!({ "user": "eve", "profile": {} }));

    bob.ask(3, "profiles", watch(&[])).await;
    bob.ask(4, "profiles", watch(&["zoe"])).await;
    rename("ann", "Anna").await;
    rename("zoe", "Zoë").await;
    assert_eq!(bob.next_push_of("profile").await["user"], "zoe");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_send_leaves_earlier_messages_unread() {
    let node = node().await;
    let id = group(&node, &["ann", "bob"], json!({})).await;
    for _ in 0..3 {
        send_message(&node, "ann", &id, json!({ "mentions": ["bob"] })).await;
    }
    let counts = async || {
        let shown = ask(&node, "bob", "conversation", json!({ "conversation": id })).await;
        let total = ask(&node, "bob", "unread", json!({})).await;
        json!([shown["conversation"]["unread"], shown["conversation"]["mentions"], total["unread"]])
    };
    let reply = json!({ "sender": "bob", "client_id": "c", "body": "yes", "keep_unread": true });
    node.admin_request("POST", &format!("/v1/conversations/{id}/messages"), Some(reply)).await;
    let own = send_message(&node, "bob", &id, json!({ "thread": 1, "keep_unread": true })).await;
    assert_eq!(counts().await, json!([3, 3, 3]));
    recall(&node, "bob", &id, own).await;
    assert_eq!(counts().await, json!([3, 3, 3]));
    let newest = send_message(&node, "bob", &id, json!({})).await;
    assert_eq!(counts().await, json!([3, 3, 3]));
    let readers = ask(&node, "ann", "readers", json!({ "conversation": id, "seq": 1 })).await;
    assert_eq!(readers["read_count"], 0);
    ask(&node, "bob", "set_notifications", json!({ "conversation": id, "on": false })).await;
    assert_eq!(ask(&node, "bob", "unread", json!({ "muted": false })).await["unread"], 0);
    ask(&node, "bob", "read", json!({ "conversation": id, "seq": newest })).await;
    assert_eq!(counts().await, json!([0, null, 0]));
    node.node.shutdown().await;
}

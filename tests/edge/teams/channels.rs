//! Listed and archived conversations, lines for changes, mentions of all, quiet threads and quiet hours.

use serde_json::json;

use super::{Person, column, open, start};
use crate::support::eventually;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_listed_channel_is_found_and_read_before_joining_unless_that_is_barred() {
    let node = start().await;
    node.admin_request("PUT", "/v1/search/settings", Some(json!({ "enabled": true }))).await;
    let [mut ann, mut bob, mut eve] = Person::all(&node, ["ann", "bob", "eve"]).await;
    let lunch = ann.create("Lunch", &[], open()).await;
    let board = ann
        .create("Board", &[], json!({ "join": "anyone", "listed": true, "history": "joined" }))
        .await;
    let unlisted = ann.create("Unlisted", &[], json!({ "join": "anyone" })).await;
    let private = ann.create("Private", &[], json!({ "listed": true })).await;
    for id in [&lunch, &board, &unlisted, &private] {
        ann.say(id, "noodles").await;
    }
    ann.ok(
        "change_conversation",
        json!({ "conversation": lunch, "data": { "topic": "Where to eat" } }),
    )
    .await;
    ann.ok("ban", json!({ "conversation": lunch, "user": "eve" })).await;

    assert_eq!(bob.browse(json!({})).await, json!(["Board", "Lunch"]));
    assert_eq!(bob.browse(json!({ "text": "EAT" })).await, json!(["Lunch"]));
    assert_eq!(eve.browse(json!({})).await, json!(["Board"]));
    let first = bob.ok("browse", json!({ "limit": 1 })).await;
    assert_eq!(bob.browse(json!({ "after": first["next"] })).await, json!(["Lunch"]));
    assert_eq!(column(&bob.history(&lunch).await, "body"), json!(["noodles"]));
    for id in [&board, &unlisted, &private] {
        assert_eq!(bob.refusal("history", json!({ "conversation": id })).await, "not_a_member");
    }
    assert_eq!(eve.refusal("history", json!({ "conversation": lunch })).await, "not_a_member");
    assert_eq!(
        bob.refusal("send", json!({ "conversation": lunch, "body": "hi" })).await,
        "not_a_member"
    );

    ann.ok("change_conversation", json!({ "conversation": lunch, "terms": { "archived": true } }))
        .await;
    assert_eq!(bob.browse(json!({})).await, json!(["Board"]));
    assert_eq!(bob.browse(json!({ "archived": true })).await, json!(["Board", "Lunch"]));
    assert_eq!(bob.refusal("join", json!({ "conversation": lunch })).await, "archived");
    assert_eq!(
        ann.refusal("send", json!({ "conversation": lunch, "body": "hi" })).await,
        "archived"
    );
    let search = json!({ "text": "noodles", "listed": true });
    eventually("the index", async || {
        bob.ask("search", search.clone()).await["ok"]["hits"][0].is_object()
    })
    .await;
    assert_eq!(
        column(&bob.ok("search", search.clone()).await["hits"], "conversation"),
        json!([lunch])
    );
    assert_eq!(eve.ok("search", search).await["hits"], json!([]));

    ann.ok(
        "change_conversation",
        json!({ "conversation": lunch, "terms": { "archived": false, "listed": false } }),
    )
    .await;
    assert_eq!(bob.refusal("history", json!({ "conversation": lunch })).await, "not_a_member");
    bob.ok("join", json!({ "conversation": lunch })).await;
    assert_eq!(
        column(&bob.history(&lunch).await, "body"),
        json!(["noodles"]),
        "no line without `notices`"
    );
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_those_who_are_meant_are_alerted() {
    let node = start().await;
    let [mut ann, mut bob, mut cat] = Person::all(&node, ["ann", "bob", "cat"]).await;
    let id = ann
        .create(
            "Work",
            &["bob"],
            json!({ "notices": true, "quiet_threads": true, "mention_all": "admins" }),
        )
        .await;
    ann.ok("add_members", json!({ "conversation": id, "members": ["cat"] })).await;
    ann.ok("change_conversation", json!({ "conversation": id, "name": "Play" })).await;
    let lines = bob.history(&id).await;
    assert_eq!(column(&lines, "data"), json!([{ "change": "added" }, { "change": "renamed" }]));
    assert_eq!((&lines[0]["mentions"], &lines[1]["body"]), (&json!(["cat"]), &json!("Play")));
    assert!(!cat.is_notified(&id, &json!(2)).await);

    let root = ann.say(&id, "question").await;
    let reply = bob
        .ok("send", json!({ "conversation": id, "body": "answer", "thread": root }))
        .await["seq"]
        .take();
    assert_eq!(
        [ann.is_notified(&id, &reply).await, cat.is_notified(&id, &reply).await],
        [true, false]
    );
    let (own, other) = (ann.summary(&id).await, cat.summary(&id).await);
    assert_eq!([&own["unread"], &own["mentions"], &other["unread"]], [0, 1, 1]);

    cat.ok("set_notifications", json!({ "conversation": id, "on": false, "mentions": true })).await;
    let all = json!({ "conversation": id, "body": "@channel", "mention_all": true });
    assert_eq!(bob.refusal("send", all.clone()).await, "forbidden");
    let call = ann.ok("send", all).await["seq"].take();
    assert_eq!(
        [cat.is_notified(&id, &root).await, cat.is_notified(&id, &call).await],
        [false, true]
    );
    assert_eq!(cat.summary(&id).await["mentions"], 1);
    ann.ok("edit", json!({ "conversation": id, "seq": call, "body": "@bob", "mentions": ["bob"] }))
        .await;
    assert!(!cat.is_notified(&id, &call).await);
    assert_eq!(bob.summary(&id).await["mentions"], 1);

    let minute = roost_cluster::host::unix_ms() / 60_000 + 9 * 60;
    let hours = json!({ "from_minute": (minute - 60) % 1_440, "to_minute": (minute + 60) % 1_440, "time_zone": "Asia/Tokyo" });
    bob.ok("set_quiet_hours", hours.clone()).await;
    assert_eq!(bob.ok("quiet_hours", json!({})).await, hours);
    assert!(!bob.is_notified(&id, &call).await);
    bob.ok("set_quiet_hours", json!({})).await;
    assert!(bob.is_notified(&id, &call).await);
    let nowhere = json!({ "from_minute": 0, "to_minute": 1, "time_zone": "Mars/Olympus" });
    assert_eq!(bob.refusal("set_quiet_hours", nowhere).await, "bad_request");
    node.node.shutdown().await;
}

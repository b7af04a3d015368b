//! The default retention, and legal holds.

use serde_json::{Value, json};

use super::{Person, column, start};
use crate::attachments::try_upload;
use crate::support::{TestNode, eventually};

/// What a conversation has lost under a hold, as sender, body and loss.
async fn preserved(node: &TestNode, id: &Value) -> Value {
    let page = node
        .admin_request(
            "GET",
            &format!("/v1/conversations/{}/preserved", id.as_str().unwrap()),
            None,
        )
        .await;
    let row = |it: &Value| {
        json!([it["message"]["message"]["sender"], it["message"]["message"]["body"], it["loss"]])
    };
    page["messages"].as_array().unwrap().iter().map(row).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hold_keeps_what_members_no_longer_see_until_it_is_lifted() {
    let node = start().await;
    let [mut ann, mut bob] = Person::all(&node, ["ann", "bob"]).await;
    let (id, other) =
        (bob.create("Deals", &["ann"], json!({})).await, bob.create("Other", &[], json!({})).await);
    let file = try_upload(&node, "ann", "", b"contract".to_vec()).await.1["file"]["id"].take();
    let file_path = format!("/v1/files/{}", file.as_str().unwrap());
    node.admin_request("PUT", "/v1/holds/users/ann", Some(json!({ "note": "case 17" }))).await;
    ann.say(&id, "draft").await;
    ann.ok("edit", json!({ "conversation": id, "seq": 1, "body": "final" })).await;
    ann.ok("send", json!({ "conversation": id, "body": "oops", "files": [{ "id": file }] })).await;
    ann.ok("recall", json!({ "conversation": id, "seq": 2 })).await;
    bob.say(&other, "unrelated").await;
    bob.ok("recall", json!({ "conversation": other, "seq": 1 })).await;
    assert_eq!(column(&bob.history(&id).await, "body"), json!(["final"]));
    assert_eq!(node.http("GET", &file_path, Some(&node.token("ann")), None).await.0, 404);
    assert_eq!(
        node.http(
            "DELETE",
            &format!("/v1/conversations/{}", id.as_str().unwrap()),
            Some(&node.admin()),
            None
        )
        .await
        .0,
        403
    );

    node.admin_request("DELETE", "/v1/users/ann?messages=remove", None).await;
    eventually("the deletion", async || {
        node.admin_request("GET", "/v1/users/ann/deletion", None).await["done"] == true
    })
    .await;
    assert_eq!(bob.history(&id).await, json!([]));
    let expected = json!([
        ["ann", "draft", "edited"],
        ["ann", "final", "user_deleted"],
        ["ann", "oops", "recalled"]
    ]);
    assert_eq!(
        [preserved(&node, &id).await, preserved(&node, &other).await],
        [expected, json!([])]
    );
    assert_eq!(node.http("GET", &file_path, Some(&node.admin()), None).await.0, 200);
    let status = node.admin_request("GET", "/v1/erasure", None).await;
    assert_eq!([&status["holds"], &status["preserved"]], [1, 3]);

    node.admin_request("DELETE", "/v1/holds/users/ann", None).await;
    eventually("the sweep", async || {
        node.admin_request("GET", "/v1/holds", None).await["preserved"] == 0
    })
    .await;
    assert_eq!(node.http("GET", &file_path, Some(&node.admin()), None).await.0, 404);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_default_retention_reaches_all_conversations_and_binds_members() {
    let node = start().await;
    let [mut ann] = Person::all(&node, ["ann"]).await;
    let old = ann.create("Old", &[], json!({})).await;
    ann.say(&old, "history").await;
    assert_eq!(node.admin_request("GET", "/v1/retention", None).await["default"], Value::Null);
    let trial = json!({ "default": { "retention": { "ttl_ms": 1 } } });
    eventually("the forecast", async || {
        node.admin_request("POST", "/v1/retention/dry-run", Some(trial.clone())).await["messages"]
            == 1
    })
    .await;
    assert_eq!(column(&ann.history(&old).await, "body"), json!(["history"]));

    let hour = json!({ "ttl_ms": 3_600_000 });
    node.admin_request("PUT", "/v1/retention", Some(json!({ "retention": hour }))).await;
    let new = ann.ok("send", json!({ "to": "bob", "body": "hi" })).await["conversation"].take();
    assert_eq!(ann.summary(&new).await["retention"], hour);
    eventually("the older conversation", async || ann.summary(&old).await["retention"] == hour)
        .await;
    let forever = json!({ "conversation": old, "retention": "forever" });
    assert_eq!(ann.refusal("set_retention", forever.clone()).await, "forbidden");
    node.admin_request(
        "PUT",
        "/v1/retention",
        Some(json!({ "retention": hour, "members_may_change": true })),
    )
    .await;
    ann.ok("set_retention", forever).await;
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lifted_hold_loses_many_copies_in_each_entry() {
    let node = start().await;
    let [mut ann] = Person::all(&node, ["ann"]).await;
    node.admin_request("PUT", "/v1/holds/users/ann", Some(json!({ "note": "case 17" }))).await;
    // More conversations than one step checks, and in the last more copies than it deletes.
    let mut id = Value::Null;
    for edits in [1; 40].into_iter().chain([300]) {
        id = ann.create("Deals", &[], json!({})).await;
        for _ in 0..edits {
            let seq = ann.say(&id, "draft").await;
            ann.ok("recall", json!({ "conversation": id, "seq": seq })).await;
        }
    }
    let holds = async || node.admin_request("GET", "/v1/holds", None).await["preserved"].take();
    let applied =
        async || node.admin_request("GET", "/v1/cluster", None).await["applied"].as_u64().unwrap();
    assert_eq!(holds().await, 340);
    let before = applied().await;
    node.admin_request("DELETE", "/v1/holds/users/ann", None).await;
    eventually("the sweep", async || holds().await == 0).await;
    assert_eq!(preserved(&node, &id).await, json!([]));
    // The lifting, and three steps with their clocks; the node may add a few of its own.
    assert!(applied().await - before < 18);
    node.node.shutdown().await;
}

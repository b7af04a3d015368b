//! Search through a node: [visibility], [limits] and the [index] lifecycle.

mod index;
mod limits;
mod visibility;

use roost_edge::EdgeOptions;
use serde_json::{Value, json};

use crate::applications::{cluster, group, history, merge, message, pluck, send_message};
use crate::bots::wait_for_newest_version;
use crate::support::{DEADLINE, NEVER, TestNode, eventually, within};

pub(crate) async fn switch(node: &TestNode, enabled: bool) {
    node.admin_request("PUT", "/v1/search/settings", Some(json!({ "enabled": enabled }))).await;
}

async fn status(node: &TestNode) -> Value {
    node.admin_request("GET", "/v1/search/status", None).await
}

pub(crate) async fn wait_for_index_state(node: &TestNode, state: &str) {
    // The indexer has the lowest priority, so other tests can starve it.
    within(5 * DEADLINE, state, async || status(node).await["state"] == state).await;
}

/// A node with a complete index.
async fn start_with(change: impl FnOnce(&mut EdgeOptions)) -> TestNode {
    let node = TestNode::start_with(|options| {
        options.idle_timeout = NEVER;
        change(options);
    })
    .await;
    wait_for_newest_version(&node).await;
    switch(&node, true).await;
    wait_for_index_state(&node, "ready").await;
    node
}

async fn start() -> TestNode {
    start_with(|_| {}).await
}

async fn write(node: &TestNode, user: &str, id: &str, body: &str) -> u64 {
    send_message(node, user, id, json!({ "body": body })).await
}

/// A backend's search.
async fn search(node: &TestNode, request: Value) -> (u16, Value) {
    node.http("POST", "/v1/search", Some(&node.backend_token()), Some(request)).await
}

/// Returns a page once it is complete. A loaded machine may take longer to index than a search waits.
async fn page(node: &TestNode, request: Value) -> Value {
    let mut page = Value::Null;
    eventually("a complete page", async || {
        let (status, response) = search(node, request.clone()).await;
        assert_eq!(status, 200, "{response}");
        page = response;
        page["complete"] == true
    })
    .await;
    page
}

fn bodies(page: &Value) -> Vec<String> {
    let hits = page["hits"].as_array().unwrap_or_else(|| panic!("{page}"));
    hits.iter().map(|hit| hit["message"]["body"].as_str().unwrap().to_owned()).collect()
}

/// The bodies that a user finds.
async fn search_bodies(node: &TestNode, user: &str, text: &str) -> Vec<String> {
    bodies(&page(node, json!({ "user": user, "text": text })).await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_finds_a_write_at_once_and_a_cursor_works_at_every_node() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    switch(cluster.node(leader), true).await;
    for index in 0..3 {
        wait_for_index_state(cluster.node(index), "ready").await;
    }
    let node = cluster.node(follower_a);
    let ids =
        [group(node, &["ann", "bob"], json!({})).await, group(node, &["ann"], json!({})).await];
    let (mut ann, mut bob) =
        (node.client("ann", "a").await, cluster.node(follower_b).client("bob", "b").await);

    // A complete answer has the connection's own write, and at another node what `applied` names.
    let mut complete = 0;
    for n in 0..5 {
        let body = format!("去北京 n{n}");
        let sent = ann.ask(2, "send", message(&ids[0], json!({ "body": body }))).await;
        let params = json!({ "text": format!("n{n}") });
        let own = ann.ask(3, "search", params.clone()).await;
        let other =
            bob.ask(3, "search", merge(params, json!({ "applied": sent["ok"]["applied"] }))).await;
        for page in [&own["ok"], &other["ok"]].into_iter().filter(|it| it["complete"] != false) {
            assert_eq!(bodies(page), [body.as_str()]);
            complete += 1;
        }
    }
    assert!(complete > 0);

    // These share log entries, and so their times.
    for n in 0..20 {
        ann.request(10 + n, "send", message(&ids[n as usize % 2], json!({ "body": "北京" }))).await;
    }
    for n in 0..20 {
        assert!(ann.answer(10 + n).await["ok"].is_object());
    }
    let mut expected = Vec::new();
    for id in &ids {
        let hit = |message| json!({ "conversation": id, "message": message });
        expected.extend(history(node, "ann", id, json!({})).await.into_iter().map(hit));
    }
    expected.sort_by_key(|hit| {
        let (id, message) = (hit["conversation"].as_str().unwrap().to_owned(), &hit["message"]);
        std::cmp::Reverse((message["at_ms"].as_u64(), id, message["seq"].as_u64()))
    });
    let (mut request, mut hits) =
        (json!({ "user": "ann", "text": "北京", "limit": 4 }), Vec::new());
    for index in (0..3).cycle() {
        let mut page = page(cluster.node(index), request.clone()).await;
        hits.append(page["hits"].as_array_mut().unwrap());
        if page["more"] == false {
            break;
        }
        request["after"] = page["next"].take();
    }
    for field in ["conversation", "message"] {
        assert_eq!(pluck(&json!(hits), field), pluck(&json!(expected), field));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_narrow_a_search_and_highlights_are_offsets_in_bytes() {
    let node = start().await;
    let (ours, theirs) =
        (group(&node, &["ann", "bob"], json!({})).await, group(&node, &["cat"], json!({})).await);
    write(&node, "ann", &ours, "😀ＰＬＡＮ 去北京").await;
    let first_ms = history(&node, "ann", &ours, json!({})).await[0]["at_ms"].as_u64().unwrap();
    eventually("time passes", async || node.node.cluster().unix_ms() > first_ms).await;
    write(&node, "bob", &ours, "plan b").await;
    write(&node, "cat", &theirs, "plan c").await;
    send_message(
        &node,
        "ann",
        &ours,
        json!({ "body": "plan", "content_type": "application/json" }),
    )
    .await;

    for (filter, expected) in [
        (json!({}), &["plan c", "plan b", "😀ＰＬＡＮ 去北京"][..]),
        (json!({ "user": "cat" }), &["plan c"]),
        (json!({ "user": "nobody" }), &[]),
        (json!({ "conversation": theirs }), &["plan c"]),
        (json!({ "sender": "bob" }), &["plan b"]),
        (json!({ "user": "ann", "sender": "cat" }), &[]),
        (json!({ "user": "ann", "from_ms": first_ms + 1 }), &["plan b"]),
        (json!({ "from_ms": first_ms, "to_ms": first_ms }), &["😀ＰＬＡＮ 去北京"]),
    ] {
        let page = page(&node, merge(json!({ "text": "plan" }), filter.clone())).await;
        assert_eq!(bodies(&page), expected, "{filter}");
    }
    let page = page(&node, json!({ "text": "北京 pla*" })).await;
    assert_eq!(page["hits"][0]["ranges"], json!([[4, 16], [20, 26]]));
    node.stop().await;
}

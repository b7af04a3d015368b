//! Tests of backend features: conversation keys, system messages, data edits, listings and presence.

use futures_util::future::join_all;
use roost_protocol::limits::{MAX_CONVERSATION_KEY_BYTES, MAX_PROFILES};
use serde_json::{Value, json};

use super::{
    cluster, delete_user, group, history, merge, message_fields, node, operation_error, pluck,
    refusal, send_message, unique_id,
};
use crate::bots::ask;
use crate::support::{TestNode, eventually};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_names_one_conversation_at_every_node_until_that_is_deleted() {
    let (cluster, _) = cluster().await;
    let order = json!({
        "kind": "group", "key": "订单/17", "name": "Order 17", "owner": "shop", "members": ["ann"],
        "data": { "order": "17" }, "terms": { "add": "admins" },
    });
    let create = async |index: usize, fields: Value| {
        let node = cluster.node(index % 3);
        node.http("POST", "/v1/conversations", Some(&node.backend_token()), Some(fields)).await
    };
    let mut answers = join_all((0..6).map(|index| create(index, order.clone()))).await;
    answers.push(
        create(0, merge(order.clone(), json!({ "name": "Other", "members": ["eve"] }))).await,
    );
    let id = answers[0].1["conversation"].as_str().unwrap().to_owned();
    assert!(answers.iter().all(|(_, answer)| answer["conversation"] == id), "{answers:?}");
    assert_eq!(answers.iter().filter(|(status, _)| *status == 201).count(), 1, "{answers:?}");

    let find = "/v1/conversations?key=%E8%AE%A2%E5%8D%95%2F17";
    for index in 0..3 {
        let found = cluster.node(index).admin_request("GET", find, None).await;
        let shown = ["id", "name", "data", "member_count"].map(|it| &found["conversations"][0][it]);
        assert_eq!(json!(shown), json!([id, "Order 17", { "order": "17" }, 2]));
    }
    let node = cluster.node(cluster.follower());
    let adding = json!({ "conversation": id, "members": ["eve"] });
    assert_eq!(operation_error(node, "ann", "add_members", adding).await, "forbidden");
    let own = ask(node, "ann", "conversation", json!({ "conversation": id })).await;
    assert!(!own.to_string().contains("订单"), "{own}");

    node.admin_request("DELETE", &format!("/v1/conversations/{id}"), None).await;
    assert_eq!(node.admin_request("GET", find, None).await["conversations"], json!([]));
    let (status, again) = create(0, order.clone()).await;
    assert!(status == 201 && again["conversation"] != id, "{again}");

    let keyed = |bytes| merge(order.clone(), json!({ "key": "k".repeat(bytes) }));
    assert_eq!(create(0, keyed(MAX_CONVERSATION_KEY_BYTES)).await.0, 201);
    assert_eq!(create(0, keyed(MAX_CONVERSATION_KEY_BYTES + 1)).await.0, 413);
    assert_eq!(create(0, keyed(0)).await.0, 400);
    let direct = json!({ "kind": "direct", "key": "pair", "members": ["ann", "bob"] });
    assert_eq!(create(0, direct).await.0, 201);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_system_message_needs_no_member_and_is_unread_only_if_it_notifies() {
    let node = node().await;
    let id = group(&node, &["ann", "bob"], json!({})).await;
    let path = format!("/v1/conversations/{id}/messages");
    let system = |extra| {
        merge(json!({ "system": true, "client_id": unique_id(), "body": "shipped" }), extra)
    };
    let unread = async || ask(&node, "ann", "unread", json!({})).await["unread"].take();

    let first = system(json!({}));
    assert_eq!(node.admin_request("POST", &path, Some(first.clone())).await["seq"], 1);
    assert_eq!(node.admin_request("POST", &path, Some(first)).await["duplicate"], true);
    assert_eq!(unread().await, 0);
    node.admin_request("POST", &path, Some(system(json!({ "sender": "desk", "notify": true }))))
        .await;
    assert_eq!(unread().await, 1);
    let shown = json!(history(&node, "ann", &id, json!({})).await);
    assert_eq!(pluck(&shown, "sender"), json!(["system", "desk"]));
    assert_eq!(pluck(&shown, "system"), json!([true, true]));
    let members = node.admin_request("GET", &format!("/v1/conversations/{id}/members"), None).await;
    assert_eq!(pluck(&members["members"], "user"), json!(["ann", "bob"]));

    let plain = json!({ "sender": "desk", "client_id": "plain", "body": "hi" });
    assert_eq!(refusal(&node, "POST", &path, Some(plain)).await, "not_a_member");
    delete_user(&node, "desk").await;
    let by_deleted = system(json!({ "sender": "desk" }));
    assert_eq!(refusal(&node, "POST", &path, Some(by_deleted)).await, "not_found");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_is_replaced_by_the_sender_or_a_backend_without_marking_an_edit() {
    let node = node().await;
    let id = group(&node, &["ann", "bob"], json!({})).await;
    let seq =
        send_message(&node, "ann", &id, json!({ "data": { "offer": "open", "price": "5" } })).await;
    let edit = |data| message_fields(&id, seq, json!({ "client_id": unique_id(), "data": data }));
    let shown = async || history(&node, "bob", &id, json!({})).await.remove(0);

    ask(&node, "ann", "edit", edit(json!({ "offer": "accepted" }))).await;
    let changed = shown().await;
    let fields = json!(["body", "data", "edited_at_ms"].map(|field| &changed[field]));
    assert_eq!(fields, json!(["hi", { "offer": "accepted" }, null]));
    assert_eq!(operation_error(&node, "bob", "edit", edit(json!({}))).await, "forbidden");
    let long = edit(json!({ "offer": "x".repeat(70_000) }));
    assert_eq!(operation_error(&node, "ann", "edit", long).await, "too_large");

    let path = format!("/v1/conversations/{id}/messages/{seq}");
    node.admin_request("PATCH", &path, Some(json!({ "body": "sold" }))).await;
    let changed = shown().await;
    assert_eq!(json!([changed["body"], changed["data"]]), json!(["sold", { "offer": "accepted" }]));
    assert!(changed["edited_at_ms"].is_u64());
    let queue = node.admin_request("GET", "/v1/users/bob/queue", None).await;
    assert_eq!(pluck(&queue["items"], "kind"), json!(["member", "message", "edit", "edit"]));

    let nothing = message_fields(&id, seq, json!({ "client_id": "nothing" }));
    assert_eq!(operation_error(&node, "ann", "edit", nothing).await, "bad_request");
    assert_eq!(refusal(&node, "PATCH", &path, Some(json!({}))).await, "bad_request");
    node.admin_request("DELETE", &path, None).await;
    assert_eq!(refusal(&node, "PATCH", &path, Some(json!({ "data": {} }))).await, "not_found");
    node.node.shutdown().await;
}

/// One field of all entries of a list, read two at a time.
async fn listed(node: &TestNode, list: &str, filter: &str, field: &str) -> Value {
    let (mut all, mut after) = (Vec::new(), String::new());
    loop {
        let path = format!("/v1/{list}?limit=2&{filter}{after}");
        let page = node.admin_request("GET", &path, None).await;
        all.extend(pluck(&page[list], field).as_array().unwrap().iter().cloned());
        match page["next"].as_str() {
            Some(next) => after = format!("&after={next}"),
            None => return all.into(),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_finds_names_in_any_case_and_spelling_while_search_is_off() {
    let (cluster, [leader, follower, _]) = super::cluster().await;
    let (leader, follower) = (cluster.node(leader), cluster.node(follower));
    for n in 0..12 {
        ask(leader, &format!("x{n}"), "set_profile", json!({ "name": format!("Emma {n}") })).await;
    }
    for (name, typed, expected) in [
        ("Émile Zola", "émile", &["Émile Zola"][..]),
        ("emile", "ÉMILE", &["emile", "Émile Zola"]),
        ("ＥＭＩＬ", "emil", &["emile", "Émile Zola", "ＥＭＩＬ"]),
        ("Иван", "иван", &["Иван"]),
        ("張偉", "张", &["張偉"]),
    ] {
        let encoded: String = typed.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let (user, filter) = (encoded.replace('%', ""), format!("name_prefix={encoded}"));
        ask(leader, &user, "set_profile", json!({ "name": name })).await;
        assert_eq!(
            pluck(&listed(follower, "users", &filter, "profile").await, "name"),
            json!(expected)
        );
        group(leader, &[&user], json!({ "name": name })).await;
        assert_eq!(listed(follower, "conversations", &filter, "name").await, json!(expected));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_follow_new_names_and_deletions_and_are_for_backends_only() {
    let node = node().await;
    let names = [("u1", "anna"), ("u2", "Andy"), ("u3", "ANNA"), ("u30", "安娜"), ("v1", "Bob")];
    for (user, name) in names {
        ask(&node, user, "set_profile", json!({ "name": name })).await;
    }
    let users = async |filter| listed(&node, "users", filter, "id").await;
    assert_eq!(users("prefix=u").await, json!(["u1", "u2", "u3", "u30"]));
    assert_eq!(users("name_prefix=aN").await, json!(["u2", "u1", "u3"]));
    assert_eq!(users("name_prefix=%E5%AE%89").await, json!(["u30"]));
    ask(&node, "u2", "set_profile", json!({ "name": "Bo" })).await;
    delete_user(&node, "u3").await;
    assert_eq!(users("name_prefix=an").await, json!(["u1"]));
    assert_eq!(users("name_prefix=bo").await, json!(["u2", "v1"]));
    assert_eq!(users("prefix=u").await, json!(["u1", "u2", "u30"]));

    let mut ids = Vec::new();
    for (key, name) in
        [("order-2", "Lamp"), ("order-1", "lamb"), ("order-10", "Rug"), ("ticket", "Late")]
    {
        ids.push(group(&node, &["u1"], json!({ "key": key, "name": name })).await);
    }
    let keys = async |filter| listed(&node, "conversations", filter, "key").await;
    assert_eq!(keys("key_prefix=order-").await, json!(["order-1", "order-10", "order-2"]));
    assert_eq!(keys("name_prefix=LA").await, json!(["order-1", "order-2", "ticket"]));
    let path = |n: usize| format!("/v1/conversations/{}", ids[n]);
    node.admin_request("PATCH", &path(2), Some(json!({ "name": "Ladder" }))).await;
    node.admin_request("DELETE", &path(0), None).await;
    assert_eq!(keys("name_prefix=la").await, json!(["order-10", "order-1", "ticket"]));
    assert_eq!(keys("prefix=g-").await, json!(["order-1", "order-10", "ticket"]));

    for query in ["users?prefix=a&name_prefix=b", "users?after=*", "conversations?limit=0"] {
        assert_eq!(refusal(&node, "GET", &format!("/v1/{query}"), None).await, "bad_request");
    }
    let long = format!("/v1/users?prefix={}", "x".repeat(65));
    assert_eq!(refusal(&node, "GET", &long, None).await, "too_large");
    for list in ["users", "conversations", "presence?users=u1", "users/u1/presence", "reports"] {
        let (status, _) =
            node.http("GET", &format!("/v1/{list}"), Some(&node.token("u1")), None).await;
        assert_eq!(status, 403, "{list}");
    }
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_is_known_at_every_node_and_last_seen_is_deleted_with_the_user() {
    let (cluster, [leader, follower_a, follower_b]) = cluster().await;
    let (node, before_ms) =
        (cluster.node(follower_b), cluster.node(leader).node.cluster().unix_ms());
    let presence = async || node.admin_request("GET", "/v1/users/ann/presence", None).await;
    assert_eq!(
        json!([presence().await["online"], presence().await["last_seen_at_ms"]]),
        json!([false, null])
    );

    let ann = cluster.node(follower_a).client("ann", "phone").await;
    eventually("Ann is online", async || presence().await["online"] == true).await;
    let both = node.admin_request("GET", "/v1/presence?users=ann,bob", None).await["users"].take();
    assert_eq!(both["ann"]["devices"].as_array().map(Vec::len), Some(1), "{both}");
    assert_eq!(both["bob"]["online"], false);
    drop(ann);
    eventually("Ann was last seen", async || {
        let now = presence().await;
        now["online"] == false && now["last_seen_at_ms"].as_u64() >= Some(before_ms)
    })
    .await;
    delete_user(node, "ann").await;
    assert_eq!(presence().await["last_seen_at_ms"], Value::Null);

    let many: Vec<_> = (0..=MAX_PROFILES).map(|n| format!("u{n}")).collect();
    let path = format!("/v1/presence?users={}", many.join(","));
    assert_eq!(refusal(node, "GET", &path, None).await, "too_large");
}

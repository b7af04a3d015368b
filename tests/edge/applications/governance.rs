//! Tests of managed conversations, permissions, slow mode, direct conversations with a key, and labels.

use serde_json::{Value, json};

use super::{
    cluster, delete_user, group, merge, message, message_fields, node, operation_error, pluck,
    refusal, send_message, unique_id,
};
use crate::bots::ask;
use crate::support::TestNode;

async fn create(node: &TestNode, extra: Value) -> String {
    let fields = json!({ "kind": "group", "members": ["buyer", "seller"] });
    let created = node.admin_request("POST", "/v1/conversations", Some(merge(fields, extra))).await;
    created["conversation"].as_str().unwrap().to_owned()
}

async fn change(node: &TestNode, id: &str, change: Value) {
    node.admin_request("PATCH", &format!("/v1/conversations/{id}"), Some(change)).await;
}

async fn summary(node: &TestNode, user: &str, id: &str) -> Value {
    ask(node, user, "conversation", json!({ "conversation": id })).await["conversation"].take()
}

async fn roles(node: &TestNode, id: &str) -> Value {
    let shown = node.admin_request("GET", &format!("/v1/conversations/{id}"), None).await;
    pluck(&shown["members"], "role")
}

#[tokio::test]
async fn nobody_owns_a_managed_conversation_whoever_leaves() {
    let node = node().await;
    let id = create(&node, json!({ "managed": true })).await;
    let seq = send_message(&node, "seller", &id, json!({})).await;
    for (operation, fields) in [
        ("recall", json!({ "seq": seq, "client_id": "r" })),
        ("remove_members", json!({ "members": ["seller"] })),
        ("set_retention", json!({ "retention": { "ttl_ms": 1 } })),
        ("set_role", json!({ "user": "buyer", "role": "owner" })),
        ("change_conversation", json!({ "terms": { "remove": "members" } })),
    ] {
        let fields = merge(json!({ "conversation": id }), fields);
        assert_eq!(operation_error(&node, "buyer", operation, fields).await, "forbidden");
    }
    for user in ["buyer", "seller"] {
        ask(&node, user, "leave", json!({ "conversation": id })).await;
    }
    node.admin_request("PUT", &format!("/v1/conversations/{id}/members/late"), None).await;
    assert_eq!(roles(&node, &id).await, json!(["member"]));

    let owned = group(&node, &["buyer", "seller"], json!({})).await;
    change(&node, &owned, json!({ "terms": { "managed": true } })).await;
    assert_eq!(roles(&node, &owned).await, json!(["member", "member"]));
}

#[tokio::test]
async fn each_action_can_be_left_to_the_backend_and_the_summary_says_so() {
    let node = node().await;
    for (permission, operation, fields) in [
        ("write", "send", json!({ "client_id": "s", "body": "hi" })),
        ("add", "add_members", json!({ "members": ["eve"] })),
        ("change", "change_conversation", json!({ "name": "n" })),
        ("leave", "leave", json!({})),
        ("remove", "remove_members", json!({ "members": ["seller"] })),
        ("recall", "recall", json!({ "seq": 1, "client_id": "r" })),
        ("recall", "send", json!({ "client_id": "t", "body": "hi", "ttl_ms": 1_000 })),
        ("edit", "edit", json!({ "seq": 1, "client_id": "e", "body": "new" })),
        ("react", "react", json!({ "seq": 1, "reaction": "+" })),
        ("pin", "pin", json!({ "seq": 1 })),
        ("clear", "arrange", json!({ "cleared_to": 1 })),
        ("delete", "set_retention", json!({ "retention": { "ttl_ms": 1_000 } })),
    ] {
        let id = group(&node, &["buyer", "seller"], json!({})).await;
        let may = async || {
            summary(&node, "buyer", &id).await["may"]
                .as_array()
                .unwrap()
                .contains(&json!(permission))
        };
        send_message(&node, "buyer", &id, json!({})).await;
        assert!(may().await, "{permission}");
        change(&node, &id, json!({ "terms": { permission: "backend" } })).await;
        assert!(!may().await, "{permission}");
        let fields = merge(json!({ "conversation": id }), fields);
        let refused = operation_error(&node, "buyer", operation, fields.clone()).await;
        assert_eq!(refused, "forbidden", "{permission}");
        let undo = json!({ "conversation": id, "terms": { permission: "members" } });
        assert_eq!(operation_error(&node, "buyer", "change_conversation", undo).await, "forbidden");
        let path = "/v1/users/buyer/requests?as_backend=true";
        node.admin_request("POST", path, Some(json!({ operation: fields }))).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_streams_types_and_signals_wherever_it_can_send() {
    let (cluster, [_, follower, other]) = super::cluster().await;
    let node = cluster.node(follower);
    let id = create(node, json!({ "terms": { "write": "backend" } })).await;
    let as_backend = async |operation: &str, fields: Value| {
        let path = "/v1/users/buyer/requests?as_backend=true";
        node.admin_request("POST", path, Some(json!({ operation: fields }))).await
    };
    as_backend("send", super::message(&id, json!({ "body": "", "streaming": true }))).await;
    for (operation, fields) in [
        ("append", json!({ "seq": 1, "offset": 0, "body": "Your results" })),
        ("typing", json!({})),
        ("signal", json!({ "type": "status" })),
    ] {
        let fields = merge(json!({ "conversation": id }), fields);
        assert_eq!(operation_error(node, "buyer", operation, fields.clone()).await, "forbidden");
        as_backend(operation, fields).await;
    }
    let place = json!({ "conversation": id, "seq": 1 });
    assert_eq!(ask(cluster.node(other), "buyer", "partial", place).await["body"], "Your results");
}

#[tokio::test]
async fn a_member_cannot_change_a_system_message_in_its_own_name() {
    let node = node().await;
    let id = super::group(&node, &["shop", "buyer"], json!({})).await;
    let due =
        json!({ "system": true, "sender": "buyer", "client_id": "due", "body": "Payment is due" });
    node.admin_request("POST", &format!("/v1/conversations/{id}/messages"), Some(due)).await;
    let place = json!({ "conversation": id, "seq": 1, "client_id": "c" });
    let paid = merge(place.clone(), json!({ "body": "Paid" }));
    assert_eq!(operation_error(&node, "buyer", "edit", paid.clone()).await, "forbidden");
    assert_eq!(operation_error(&node, "buyer", "recall", place).await, "forbidden");
    let path = "/v1/users/buyer/requests?as_backend=true";
    node.admin_request("POST", path, Some(json!({ "edit": paid }))).await;
    super::recall(&node, "shop", &id, 1).await;
}

#[tokio::test]
async fn a_key_finds_only_the_direct_conversation_of_the_same_pair() {
    let node = node().await;
    let request =
        |kind, members: [&str; 2]| Some(json!({ "kind": kind, "key": "k", "members": members }));
    let path = "/v1/conversations";
    let first = node.admin_request("POST", path, request("direct", ["ann", "bob"])).await;
    let again = node.admin_request("POST", path, request("direct", ["bob", "ann"])).await;
    assert_eq!(first["conversation"], again["conversation"]);
    for other in [request("direct", ["ann", "eve"]), request("group", ["ann", "bob"])] {
        assert_eq!(super::refusal(&node, "POST", path, other).await, "bad_request");
    }
}

#[tokio::test]
async fn released_clients_see_only_the_values_that_they_know() {
    let node = node().await;
    let id = create(&node, json!({ "terms": { "write": "backend", "pin": "backend" } })).await;
    let shown = node.admin_request("GET", &format!("/v1/conversations/{id}"), None).await;
    assert_eq!(shown["terms"], json!({ "write": "backend", "pin": "backend" }));
    assert_eq!(summary(&node, "seller", &id).await["terms"]["write"], "admins");
}

#[tokio::test]
async fn a_user_cannot_trap_others_in_a_group() {
    let node = node().await;
    for terms in
        [json!({ "leave": "admins" }), json!({ "clear": "admins" }), json!({ "managed": true })]
    {
        let fields = json!({ "kind": "group", "members": ["bob"], "client_id": unique_id(), "terms": terms });
        assert_eq!(operation_error(&node, "eve", "create_conversation", fields).await, "forbidden");
    }
}

#[tokio::test]
async fn slow_mode_outlasts_rejoining_and_spares_admins_retries_and_the_backend() {
    let node = node().await;
    let terms = json!({ "terms": { "slow_ms": 3_600_000, "join": "anyone" } });
    let id = group(&node, &["ann", "bob"], terms).await;
    let first = message(&id, json!({}));
    ask(&node, "bob", "send", first.clone()).await;
    assert_eq!(ask(&node, "bob", "send", first).await["duplicate"], true);
    for operation in ["leave", "join"] {
        ask(&node, "bob", operation, json!({ "conversation": id })).await;
    }
    let mut bob = node.client("bob", "phone").await;
    let refused = bob.ask(2, "send", message(&id, json!({}))).await["error"].take();
    assert_eq!(json!([refused["code"], refused["retry"]]), json!(["forbidden", false]));
    assert!((1..=3_600_000).contains(&refused["retry_after_ms"].as_u64().unwrap()), "{refused}");
    for _ in 0..2 {
        send_message(&node, "ann", &id, json!({})).await;
        let send = json!({ "sender": "bob", "client_id": unique_id(), "body": "for bob" });
        node.admin_request("POST", &format!("/v1/conversations/{id}/messages"), Some(send)).await;
    }
    ask(
        &node,
        "ann",
        "change_conversation",
        json!({ "conversation": id, "terms": { "slow_ms": 0 } }),
    )
    .await;
    send_message(&node, "bob", &id, json!({})).await;
}

#[tokio::test]
async fn a_pair_has_a_conversation_for_each_key_and_a_block_applies_to_all() {
    let node = node().await;
    let keyed = async |key| {
        create(&node, json!({ "kind": "direct", "key": key, "data": { "listing": key } })).await
    };
    let (bike, lamp) = (keyed("bike").await, keyed("lamp").await);
    assert!(keyed("bike").await == bike && bike != lamp);
    let own =
        ask(&node, "buyer", "send", json!({ "to": "seller", "client_id": "a", "body": "hi" }))
            .await;
    assert!(own["conversation"] != bike && own["conversation"] != lamp);
    let before = summary(&node, "buyer", &lamp).await;
    let fields = json!([before["kind"], before["with"], before["data"], before["terms"]]);
    assert_eq!(fields, json!(["direct", "seller", { "listing": "lamp" }, { "managed": true }]));
    let erase = json!({ "conversation": bike, "retention": { "ttl_ms": 1 } });
    assert_eq!(operation_error(&node, "buyer", "set_retention", erase).await, "forbidden");

    let seq = send_message(&node, "buyer", &bike, json!({})).await;
    ask(&node, "seller", "set_relation", json!({ "user": "buyer", "blocked": true })).await;
    for (operation, fields) in [
        ("send", message(&lamp, json!({}))),
        ("react", message_fields(&bike, seq, json!({ "reaction": "+" }))),
        ("typing", json!({ "conversation": bike })),
    ] {
        let code = operation_error(&node, "buyer", operation, fields).await;
        assert_eq!(code, "blocked", "{operation}");
    }
    assert_eq!(summary(&node, "buyer", &lamp).await["may"], before["may"]);
    for members in [["buyer", "seller"], ["seller", "buyer"]] {
        let fields = json!({ "kind": "direct", "key": "new", "members": members });
        let (status, _) =
            node.http("POST", "/v1/conversations", Some(&node.admin()), Some(fields)).await;
        assert_eq!(status, 403, "{members:?}");
    }
    ask(&node, "seller", "set_relation", json!({ "user": "buyer", "blocked": false })).await;
    send_message(&node, "buyer", &lamp, json!({})).await;

    node.admin_request("DELETE", &format!("/v1/conversations/{bike}"), None).await;
    assert_ne!(keyed("bike").await, bike);
    delete_user(&node, "seller").await;
    assert_eq!(
        operation_error(&node, "buyer", "send", message(&lamp, json!({}))).await,
        "not_found"
    );
    node.admin_request("PUT", "/v1/users/seller", None).await;
    let for_successor = keyed("lamp").await;
    assert!(for_successor != lamp && keyed("lamp").await == for_successor);
    send_message(&node, "seller", &for_successor, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_filters_lists_and_totals_by_each_members_label() {
    let (cluster, [leader, follower, _]) = cluster().await;
    let (leader, follower) = (cluster.node(leader), cluster.node(follower));
    let labels = json!({ "label": "buying", "labels": { "seller": "selling" } });
    let mut ids = Vec::new();
    for extra in [labels.clone(), labels, json!({})] {
        ids.push(create(leader, extra).await);
        send_message(leader, "seller", ids.last().unwrap(), json!({})).await;
    }
    let listed = async |user: &str, label: &str| {
        let path = format!("/v1/users/{user}/conversations?label={label}");
        let page = follower.admin_request("GET", &path, None).await;
        let unread = ask(follower, user, "unread", json!({ "label": label })).await;
        json!([pluck(&page["conversations"], "id"), unread["unread"]])
    };
    assert_eq!(listed("buyer", "buying").await, json!([ids[..2], 2]));
    assert_eq!(listed("seller", "selling").await, json!([ids[..2], 0]));
    assert_eq!(listed("seller", "buying").await, json!([[], 0]));
    change(leader, &ids[0], json!({ "label": "" })).await;
    change(leader, &ids[2], json!({ "labels": { "buyer": "buying" } })).await;
    assert_eq!(listed("buyer", "buying").await, json!([ids[1..], 2]));
    let newest = json!({ "order": "activity", "label": "selling", "limit": 1 });
    let page = ask(follower, "seller", "conversations", newest).await;
    assert_eq!(json!([page["conversations"][0]["label"], page["more"]]), json!(["selling", true]));

    let path = format!("/v1/conversations/{}", ids[0]);
    for (change, code) in [
        (json!({ "label": "x".repeat(65) }), "too_large"),
        (json!({ "labels": { "eve": "a" } }), "bad_request"),
    ] {
        assert_eq!(refusal(leader, "PATCH", &path, Some(change)).await, code);
    }
    let own = json!({ "conversation": ids[0], "label": "mine" });
    assert_eq!(operation_error(leader, "buyer", "change_conversation", own).await, "bad_request");
}

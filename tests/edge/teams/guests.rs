//! A guest reaches its conversations and their members, and nothing else.

use roost_protocol::RequestKind as Kind;
use serde_json::json;

use super::{Person, column, make_guest, open, start};
use crate::refusals::{operations, request};
use crate::support::eventually;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_operation_takes_a_guest_beyond_its_conversations() {
    let node = start().await;
    node.admin_request("PUT", "/v1/policies", Some(json!({ "directory": "anyone" }))).await;
    node.admin_request("PUT", "/v1/search/settings", Some(json!({ "enabled": true }))).await;
    let [mut ann, mut alice] = Person::all(&node, ["ann", "alice"]).await;
    ann.ok("set_profile", json!({ "name": "Ann" })).await;
    alice.ok("set_profile", json!({ "name": "Secret" })).await;
    let (project, staff) =
        (ann.create("Project", &[], open()).await, alice.create("Secret", &["zoe"], open()).await);
    alice.say(&staff, "Secret hi").await;
    make_guest(&node, "sam", &[&project], 3_600_000).await;
    let [mut sam] = Person::all(&node, ["sam"]).await;

    // Each names the other conversation, or its owner Alice.
    for kind in operations() {
        let response = sam.ask(kind.as_str(), request(kind, staff.as_str().unwrap())).await;
        let concerns_only_itself = matches!(
            kind,
            Kind::Pull
                | Kind::Ack
                | Kind::Ping
                | Kind::Conversations
                | Kind::Unread
                | Kind::Relations
                | Kind::SetProfile
                | Kind::SetPush
                | Kind::Presence
                | Kind::Profiles
                | Kind::Browse
                | Kind::Notification
                | Kind::QuietHours
                | Kind::SetQuietHours
        );
        assert_eq!(response["ok"].is_object(), concerns_only_itself, "{kind:?}: {response}");
        assert!(
            !response.to_string().contains("Secret")
                && !response.to_string().contains(r#""online":true"#),
            "{kind:?}: {response}"
        );
    }
    assert_eq!(sam.browse(json!({})).await, json!([]));
    assert_eq!(sam.ok("search", json!({ "text": "hi", "listed": true })).await["hits"], json!([]));
    let people = node.http("GET", "/v1/people", Some(&node.token("sam")), None).await.1;
    assert!(
        people.to_string().contains("Ann") && !people.to_string().contains("alice"),
        "{people}"
    );
    for (operation, fields) in [
        ("send", json!({ "to": "alice", "body": "hi" })),
        ("add_members", json!({ "conversation": project, "members": ["zoe"] })),
        ("create_conversation", json!({ "kind": "group", "members": ["ann"] })),
    ] {
        assert_eq!(sam.refusal(operation, fields).await, "guest", "{operation}");
    }
    assert_eq!(
        alice.refusal("add_members", json!({ "conversation": staff, "members": ["sam"] })).await,
        "guest"
    );
    assert_eq!(
        ann.refusal("set_role", json!({ "conversation": project, "user": "sam", "role": "admin" }))
            .await,
        "guest"
    );

    sam.say(&project, "hello").await;
    sam.ok("send", json!({ "to": "ann", "body": "hi" })).await;
    sam.ok("set_profile", json!({ "name": "The Director", "kind": null })).await;
    assert_eq!(ann.ok("profiles", json!({ "users": ["sam"] })).await["sam"]["kind"], "guest");

    make_guest(&node, "sam", &[], 500).await;
    while sam.0.next().await.is_some() {}
    eventually("the end", async || {
        let refused = node.websocket().await.connect(&node.token("sam"), "phone", json!({})).await;
        refused["error"]["reason"] == "access_ended"
    })
    .await;
    assert_eq!(column(&ann.history(&project).await, "body"), json!(["hello"]));
    node.admin_request("DELETE", "/v1/users/sam/guest", None).await;
    let [mut sam] = Person::all(&node, ["sam"]).await;
    assert_eq!(sam.browse(json!({})).await, json!(["Project", "Secret"]));
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_list_of_guests_joins_a_conversation_in_one_change() {
    let node = start().await;
    let [mut ann] = Person::all(&node, ["ann"]).await;
    let id = ann.create("Project", &[], json!({})).await;
    let before = ann.say(&id, "before").await.as_u64().unwrap();
    let people: Vec<_> = (0..100).map(|n| json!({ "user": format!("guest{n}") })).collect();
    let until_ms = roost_cluster::host::unix_ms() + 3_600_000;
    let list =
        json!({ "people": people, "guest": { "until_ms": until_ms, "conversations": [id] } });
    node.admin_request("POST", "/v1/sign-in/invitations", Some(list)).await;
    assert!(ann.say(&id, "after").await.as_u64().unwrap() <= before + 2);
    assert_eq!(ann.summary(&id).await["member_count"], 101);
    let profiles = ann.ok("profiles", json!({ "users": ["guest0", "guest99"] })).await;
    assert_eq!([&profiles["guest0"]["kind"], &profiles["guest99"]["kind"]], ["guest"; 2]);
    node.node.shutdown().await;
}

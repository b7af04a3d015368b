//! What a stranger can learn: nothing about a direct conversation, and by policy nothing about groups and profiles.

use roost_protocol::RequestKind as Kind;
use serde_json::{Value, json};

use crate::attachments::try_upload;
use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::refusals::{operations, request, requested};
use crate::support::{JsonClient, TestNode, code};

async fn set_policies(node: &TestNode, policies: Value) {
    node.admin_request("PUT", "/v1/policies", Some(policies)).await;
}

/// Requests that name a conversation, which has a file in its first message and a streaming second one.
fn probes(id: &str, file: &Value) -> Vec<(Kind, Value)> {
    let all = operations()
        .into_iter()
        .filter(|kind| !kind.needs_connection() && *kind != Kind::CreateConversation);
    let mut all: Vec<_> = all.map(|kind| (kind, request(kind, id))).collect();
    for (kind, mut fields) in all.clone() {
        if let Some(seq) = fields.get_mut("seq") {
            *seq = 2.into();
            all.push((kind, fields));
        }
    }
    let files = json!([{ "id": file, "conversation": id, "seq": 1 }]);
    all.extend([
        (Kind::Send, json!({ "to": "eve", "client_id": "f", "body": "", "files": files })),
        (Kind::Send, json!({ "conversation": id, "client_id": "t", "body": "hi", "thread": 1, "reply_to": 9 })),
        (Kind::Edit, json!({ "conversation": id, "seq": 2, "client_id": "i", "interrupted": true })),
        (Kind::Mute, json!({ "conversation": id, "user": "eve" })),
        (Kind::RemoveMembers, json!({ "conversation": id, "members": ["eve"] })),
        (Kind::AddMembers, json!({ "conversation": id, "members": ["eve"] })),
        (Kind::ChangeConversation, json!({ "conversation": id, "version": 7, "terms": { "write": "admins" } })),
        (Kind::SetRetention, json!({ "conversation": id, "retention": "until_delivered" })),
    ]);
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stranger_gets_the_same_errors_for_a_hidden_conversation_and_a_missing_one() {
    let cluster = Cluster::start(3).await;
    let follower = cluster.node(cluster.follower());
    let other = cluster.node((cluster.follower() + 1) % 3);
    wait_for_newest_version(other).await;
    let mut eve = follower.client("eve", "phone").await;
    // The elements learn in this way that search is off.
    assert_eq!(code(&eve.ask(2, "search", request(Kind::Search, "missing")).await), "forbidden");
    other.admin_request("PUT", "/v1/search/settings", Some(json!({ "enabled": true }))).await;
    for (kind, members) in [("direct", json!(["bob"])), ("group", json!(["bob", "zoe"]))] {
        let created = json!({ "kind": kind, "members": members, "client_id": kind });
        let id = ask(other, "ann", "create_conversation", created).await["conversation"].take();
        let file = try_upload(other, "ann", "", kind.into()).await.1["file"]["id"].take();
        for (key, value) in [("files", json!([{ "id": file }])), ("streaming", json!(true))] {
            let send = json!({ "conversation": id, "client_id": format!("{kind}{key}"), "body": "hi", key: value });
            ask(other, "ann", "send", send).await;
        }
        ask(other, "ann", "set_relation", json!({ "user": "eve", "blocked": true })).await;
        if kind == "group" {
            ask(other, "ann", "ban", json!({ "conversation": id, "user": "eve" })).await;
            assert_eq!(
                code(&eve.ask(2, "history", json!({ "conversation": id })).await),
                "not_a_member"
            );
            set_policies(
                other,
                json!({ "group_visibility": "members", "edits": "writers", "add": "contacts" }),
            )
            .await;
        }
        let pairs = probes(id.as_str().unwrap(), &file).into_iter().zip(probes("missing", &file));
        for ((kind, existing), (_, missing)) in pairs {
            let mut errors = Vec::new();
            for fields in [existing, missing] {
                let own = eve.ask(2, kind.as_str(), fields.clone()).await["error"].take();
                errors.push([own, requested(follower, "eve", kind, fields).await["error"].take()]);
            }
            assert_eq!(errors[0], errors[1], "{kind:?} in {id}");
        }
        let refused =
            requested(follower, "bob", Kind::Recall, request(Kind::Recall, id.as_str().unwrap()))
                .await;
        assert_eq!(code(&refused), "forbidden", "a member learns the reason");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_former_member_learns_no_member_count() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let created = json!({ "kind": "group", "members": ["bob", "eve"], "client_id": "g" });
    let id = ask(&node, "ann", "create_conversation", created).await["conversation"].take();
    ask(&node, "ann", "ban", json!({ "conversation": id, "user": "eve" })).await;
    assert_eq!(ask(&node, "eve", "leave", json!({ "conversation": id })).await["members"], 0);
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_hides_a_profile_its_picture_and_its_changes() {
    let cluster = Cluster::start(3).await;
    let follower = cluster.node(cluster.follower());
    let other = cluster.node((cluster.follower() + 1) % 3);
    wait_for_newest_version(other).await;
    let file = try_upload(other, "ann", "", vec![1]).await.1["file"]["id"].take();
    let file = file.as_str().unwrap();
    let rename = async |name: &str| {
        ask(
            other,
            "ann",
            "set_profile",
            json!({ "name": name, "picture": format!("roost-file:{file}") }),
        )
        .await
    };
    let relate = async |user: &str, fields: Value| ask(other, user, "set_relation", fields).await;
    let sees = async |client: &mut JsonClient, user: &str| {
        let found = client.ask(2, "profiles", json!({ "users": ["ann"], "watch": true })).await;
        let picture = format!("/v1/files/{file}?profile=ann");
        let (status, _) = follower.http("GET", &picture, Some(&follower.token(user)), None).await;
        assert_eq!(status == 200, found["ok"].get("ann").is_some(), "{found}");
        status == 200
    };
    rename("public").await;
    let mut bob = follower.client("bob", "phone").await;
    let mut eve = follower.client("eve", "phone").await;
    relate("ann", json!({ "user": "eve", "blocked": true })).await;
    assert!(sees(&mut eve, "eve").await, "by default, not even a block hides it");

    set_policies(other, json!({ "profile_readers": "shared" })).await;
    assert!(!sees(&mut bob, "bob").await && !sees(&mut eve, "eve").await);
    let created = json!({ "kind": "group", "members": ["ann", "bob", "eve"], "client_id": "g" });
    ask(other, "zoe", "create_conversation", created).await;
    assert_eq!(bob.next_push_of("profile").await["profile"]["name"], "public");
    rename("secret").await;
    assert_eq!(bob.next_push_of("profile").await["profile"]["name"], "secret");
    assert!(sees(&mut bob, "bob").await && !sees(&mut eve, "eve").await);

    set_policies(other, json!({ "profile_readers": "contacts" })).await;
    relate("bob", json!({ "user": "ann", "contact": true })).await;
    assert!(!sees(&mut bob, "bob").await, "asking is not enough");
    relate("bob", json!({ "user": "ann", "contact": false })).await;
    relate("ann", json!({ "user": "bob", "contact": true })).await;
    assert!(sees(&mut bob, "bob").await, "a request shows its sender");

    set_policies(other, json!({ "profile_readers": "back_end" })).await;
    assert!(!sees(&mut bob, "bob").await);
    assert!(sees(&mut follower.client("ann", "phone").await, "ann").await);
    assert_eq!(
        ask(follower, "eve", "profiles", json!({ "users": ["ann"] })).await["ann"]["name"],
        "secret"
    );
    // The first change may have been pushed after her watch began.
    while eve.pushed("profile") > 0 {
        assert_eq!(eve.next_push_of("profile").await["profile"]["name"], "public");
    }
}

//! Finding people, and telling an administrator who has an ID.

use futures_util::future::join_all;
use roost_api::escape;
use serde_json::{Value, json};

use super::invite;
use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::TestNode;

async fn set_name(node: &TestNode, user: &str, name: &str) {
    ask(node, user, "set_profile", json!({ "name": name })).await;
}

async fn set_policies(node: &TestNode, policies: Value) {
    node.admin_request("PUT", "/v1/policies", Some(policies)).await;
}

/// The users on all pages of a search by the user `a`.
async fn find(node: &TestNode, query: &str) -> Vec<String> {
    let (mut found, mut after) = (Vec::new(), json!(""));
    while let Some(cursor) = after.as_str() {
        let path = format!("/v1/people?{query}&after={cursor}");
        let (status, mut page) = node.http("GET", &path, Some(&node.token("a")), None).await;
        assert_eq!(status, 200, "{page}");
        let people = page["people"].as_array().unwrap();
        assert!(!people.is_empty() || cursor.is_empty(), "a `next` promises more");
        found.extend(people.iter().map(|it| it["user"].as_str().unwrap().to_owned()));
        after = page["next"].take();
    }
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_are_found_by_any_word_of_their_name_or_id_at_a_follower() {
    let cluster = Cluster::start(2).await;
    let (node, other) = (cluster.node(cluster.follower()), cluster.node(1 - cluster.follower()));
    wait_for_newest_version(node).await;
    for (user, name) in [
        ("a", "Ann Lée"),
        ("b", "Bob Smith-Lee"),
        ("c", "Caleen"),
        ("d", "Lee"),
        ("e", "Leeds"),
        ("js2", "Mary Jane O'Brien"),
        ("k.tanaka@example.org", "田中\u{3000}花子"),
        ("w", "王小明"),
        ("m", "Jörg Mueller"),
        ("blank", "\u{200b}"),
    ] {
        set_name(other, user, name).await;
    }
    other.admin_request("PUT", "/v1/users/e/suspension", None).await;
    let (_, refusal) = node.http("GET", "/v1/people", Some(&node.token("a")), None).await;
    assert_eq!(refusal["error"]["reason"], "directory_off");
    set_policies(other, json!({ "directory": "anyone" })).await;
    for (typed, expected) in [
        ("lee", "d a b"),
        ("ann l", "a"),
        ("brien, mary", "js2"),
        ("obrien", "js2"),
        ("JS2", "js2"),
        ("k.tanaka@example.org", "k.tanaka@example.org"),
        ("花子", "k.tanaka@example.org"),
        ("田中花", "k.tanaka@example.org"),
        ("小明", "w"),
        ("joerg müller", "m"),
        ("blank", ""),
        ("ary", ""),
        ("%", ""),
    ] {
        let found = find(node, &format!("limit=2&name={}", escape(typed))).await;
        assert_eq!(found.join(" "), expected, "{typed}");
    }
    set_name(other, "c", "Cal Lee").await;
    set_name(other, "d", "Dee").await;
    other.admin_request("DELETE", "/v1/users/b", None).await;
    assert_eq!(find(node, "name=lee").await, ["a", "c"]);
    let all = node.admin_request("GET", "/v1/users?search=lee", None).await["users"].take();
    assert_eq!(
        [&all[0]["id"], &all[1]["id"], &all[2]["id"], &all[3]],
        [&json!("e"), &json!("a"), &json!("c"), &Value::Null]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn among_many_hidden_people_only_the_permitted_ones_are_found() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    let users: Vec<_> = (0..700).map(|number| format!("u{number:03}")).collect();
    for part in users.chunks(50) {
        join_all(
            part.iter().map(async |user| set_name(&node, user, &format!("Person {user}")).await),
        )
        .await;
    }
    let group = json!({ "kind": "group", "members": ["u005", "u300", "u699"], "client_id": "1" });
    let group = ask(&node, "a", "create_conversation", group).await["conversation"].take();
    let mentions = format!("name=per&conversation={}", group.as_str().unwrap());
    assert_eq!(find(&node, &mentions).await, ["u005", "u300", "u699"], "also without a directory");
    let path = format!("/v1/people?{mentions}");
    assert_eq!(node.http("GET", &path, Some(&node.token("u001")), None).await.0, 403);

    set_policies(&node, json!({ "directory": "anyone" })).await;
    assert_eq!(find(&node, "name=person&limit=300").await, users);
    set_policies(&node, json!({ "directory": "anyone", "profile_readers": "shared" })).await;
    ask(&node, "u600", "send", json!({ "to": "a", "client_id": "1", "body": "hi" })).await;
    assert_eq!(find(&node, "name=person&limit=1").await, ["u005", "u300", "u600", "u699"]);
    let words = json!({ "conversation": group, "client_id": "1", "body": "bye" });
    ask(&node, "u699", "send", words).await;
    ask(&node, "u699", "leave", json!({ "conversation": group })).await;
    set_name(&node, "u300", "Renamed").await;
    assert_eq!(find(&node, "name=person").await, ["u005", "u600"]);
    assert_eq!(find(&node, "name=person+u69").await, [""; 0], "a narrow search finds no more");
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lookup_tells_who_has_an_id_and_who_may_be_meant() {
    let node = TestNode::start().await;
    wait_for_newest_version(&node).await;
    set_name(&node, "U061", "Maria Lopez").await;
    invite(&node, "guest").await;
    ask(&node, "writer", "send", json!({ "to": "reader", "client_id": "1", "body": "hi" })).await;
    set_name(&node, "gone", "Maria Old").await;
    node.admin_request("DELETE", "/v1/users/gone", None).await;
    let typed = [
        "U061",
        "guest",
        "writer",
        "reader",
        "gone",
        "maria",
        "Lopez, Maria",
        "mraia",
        "u061",
        "writre",
        "zzz",
    ];
    let found =
        node.admin_request("POST", "/v1/user-lookups", Some(json!({ "users": typed }))).await;
    let shown = found["users"].as_array().unwrap().iter().map(|it| {
        let similar = it["similar"].as_array().unwrap().iter().map(|it| it["id"].as_str().unwrap());
        [it["state"].as_str().unwrap()].into_iter().chain(similar).collect::<Vec<_>>().join(" ")
    });
    assert_eq!(
        shown.collect::<Vec<_>>().join(", "),
        "active, invited, active, named, deleted, unknown U061, unknown U061, unknown U061, unknown U061, unknown writer, unknown"
    );
    assert_eq!(found["users"][0]["name"], "Maria Lopez");
    node.node.shutdown().await;
}

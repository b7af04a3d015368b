//! Profiles, conversation details and roles.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::messages::ask;
use crate::support::code;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_is_renamed_and_handed_over() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let mut bob = cluster.node(1).client("bob", "phone").await;
    let request =
        json!({ "kind": "group", "members": ["bob", "carol"], "name": "Lunch", "client_id": "g" });
    let created = alice.ask(10, "create_conversation", request).await["ok"].clone();
    let group = created["conversation"].as_str().unwrap().to_owned();
    bob.items(1).await;

    let change = json!({ "conversation": group, "name": "Dinner", "data": { "color": "red" } });
    let changed = ask(&mut alice, 100, "change_conversation", change).await["ok"].clone();
    assert_eq!((&changed["version"], &changed["done"]), (&json!(1), &json!(true)));
    let items = bob.items(1).await;
    assert_eq!(
        (&items[0]["kind"], &items[0]["conversation"]),
        (&json!("conversation"), &json!(group))
    );
    let listed = bob.ask(11, "conversations", json!({})).await["ok"]["conversations"][0].clone();
    for (field, value) in
        [("name", json!("Dinner")), ("data", json!({ "color": "red" })), ("version", json!(1))]
    {
        assert_eq!(listed[field], value, "{field}");
    }
    // An update with a stale version changes nothing.
    let late = json!({ "conversation": group, "version": 0, "name": "Breakfast" });
    let late = bob.ask(12, "change_conversation", late).await["ok"].clone();
    assert_eq!((&late["version"], &late["done"]), (&json!(1), &json!(false)));

    let role =
        |user: &str, role: &str| json!({ "conversation": group, "user": user, "role": role });
    assert_eq!(code(&bob.ask(13, "set_role", role("bob", "owner")).await), "forbidden");
    assert!(alice.ask(14, "set_role", role("bob", "owner")).await["ok"].is_object());
    assert_eq!(code(&alice.ask(15, "set_role", role("carol", "admin")).await), "forbidden");
    let node = cluster.node(2);
    let path = format!("/v1/conversations/{group}");
    let put = async |path: &str, body: Value| {
        node.http("PUT", path, Some(&node.backend_token()), Some(body)).await.0
    };
    assert_eq!(put(&format!("{path}/members/carol/role"), json!({ "role": "admin" })).await, 200);
    assert_eq!(put(&format!("{path}/members/dave/role"), json!({ "role": "admin" })).await, 403);
    let renamed = json!({ "name": "", "picture": "https://a/b" });
    let (status, _) = node.http("PATCH", &path, Some(&node.backend_token()), Some(renamed)).await;
    assert_eq!(status, 200);
    let shown = node.http("GET", &path, Some(&node.backend_token()), None).await.1;
    assert_eq!(shown["name"], Value::Null);
    let roles: Vec<_> =
        shown["members"].as_array().unwrap().iter().map(|member| &member["role"]).collect();
    assert_eq!(roles, ["admin", "owner", "admin"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_have_names_and_pictures() {
    let cluster = Cluster::start(3).await;
    let mut alice = cluster.node(0).client("alice", "phone").await;
    let profile = json!({ "name": "Alice", "picture": "https://a/alice" });
    assert!(ask(&mut alice, 100, "set_profile", profile.clone()).await["ok"].is_object());
    let of_bob = json!({ "set_profile": { "name": "Bob" } });
    let node = cluster.node(1);
    let path = "/v1/users/bob/requests";
    assert_eq!(node.http("POST", path, Some(&node.backend_token()), Some(of_bob)).await.0, 200);
    let params = json!({ "users": ["alice", "bob", "nobody"] });
    let request = Some(json!({ "profiles": params }));
    let (_, found) = node.http("POST", path, Some(&node.backend_token()), request).await;
    assert_eq!(found, json!({ "alice": profile, "bob": { "name": "Bob" } }));
    assert!(alice.ask(10, "set_profile", json!({})).await["ok"].is_object());
    let found = alice.ask(11, "profiles", params).await["ok"].clone();
    assert_eq!(found, json!({ "bob": { "name": "Bob" } }));
    let crowd: Vec<String> = (0..101).map(|n| format!("user-{n}")).collect();
    assert_eq!(code(&alice.ask(12, "profiles", json!({ "users": crowd })).await), "too_large");
}

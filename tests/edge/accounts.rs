//! User deletion survives node failures, removes all of the user's data, and blocks further sign-ins.

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::messages::ask;
use crate::support::{TestNode, code, eventually};

/// Calls the API as a backend, retrying until a new cluster has activated the required version.
async fn call(node: &TestNode, method: &str, path: &str) -> (u16, Value) {
    eventually("it is available", async || {
        let response = node.http(method, path, Some(&node.backend_token()), None).await;
        if response.0 == 503 { Err(response) } else { Ok(response) }
    })
    .await
}

/// The lines of an export.
async fn export(node: &TestNode, user: &str) -> Vec<Value> {
    let url = format!("http://{}/v1/users/{user}/export", node.address());
    let response = roost_outbound::builder()
        .build()
        .unwrap()
        .get(url)
        .bearer_auth(node.backend_token())
        .send()
        .await
        .unwrap();
    assert_eq!(response.status(), 200);
    let text = response.text().await.unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_user_is_gone_though_the_leader_dies() {
    let mut cluster = Cluster::start(3).await;
    let mut alice = cluster.node(2).client("alice", "phone").await;
    let mut bob = cluster.node(2).client("bob", "phone").await;
    for n in 0..20 {
        let group = json!({ "kind": "group", "members": ["bob"], "client_id": format!("g{n}") });
        let created =
            alice.ask(n, "create_conversation", group).await["ok"]["conversation"].clone();
        let hello =
            json!({ "conversation": created, "client_id": format!("m{n}"), "body": "hello" });
        assert!(alice.ask(100 + n, "send", hello).await["ok"].is_object());
    }
    let hello = json!({ "to": "bob", "client_id": "2", "body": "hello bob" });
    let direct = alice.ask(200, "send", hello).await["ok"]["conversation"].clone();
    let profile = json!({ "name": "Alice" });
    assert!(ask(&mut alice, 300, "set_profile", profile).await["ok"].is_object());

    let lines = export(cluster.node(1), "alice").await;
    let of = |kind: &str| lines.iter().filter(|line| line["kind"] == kind).count();
    assert_eq!((of("user"), of("device"), of("conversation"), of("message")), (1, 1, 21, 21));
    assert_eq!(lines[0]["profile"]["name"], "Alice");
    let end = json!({ "kind": "end", "lines": lines.len() });
    assert_eq!(lines.last(), Some(&end), "the last line counts itself");

    let (status, begun) = call(cluster.node(2), "DELETE", "/v1/users/alice").await;
    assert_eq!((status, &begun["messages"]), (202, &json!("keep")));
    assert_eq!(alice.end().await.1, 4001, "her connection ends");
    let admin = cluster.node(2).admin();
    let status = cluster.node(2).http("GET", "/v1/cluster", Some(&admin), None).await.1;
    let leader = status["leader"].as_u64().unwrap() as usize;
    if leader < 3 {
        cluster.kill(leader - 1);
    }
    eventually("the deletion ends", async || {
        call(cluster.node(2), "GET", "/v1/users/alice/deletion").await.1["done"] == true
    })
    .await;

    let mut again = cluster.node(2).websocket().await;
    let refused = again.connect(&cluster.node(2).token("alice"), "phone", json!({})).await;
    assert_eq!(code(&refused), "unauthorized");
    let to_her = json!({ "to": "alice", "client_id": "3", "body": "are you there" });
    assert_eq!(code(&ask(&mut bob, 400, "send", to_her.clone()).await), "not_found");
    let history = bob.ask(500, "history", json!({ "conversation": direct })).await["ok"].clone();
    let message = &history["messages"][0];
    assert_eq!((&message["sender"], &message["body"]), (&begun["successor"], &json!("hello bob")));
    assert_eq!(export(cluster.node(2), "alice").await.len(), 2, "that she is nobody, and the end");

    let (status, _) = call(cluster.node(2), "PUT", "/v1/users/alice").await;
    assert_eq!(status, 200);
    let mut new = cluster.node(2).client("alice", "phone").await;
    assert!(ask(&mut bob, 600, "send", to_her).await["ok"].is_object());
    assert_eq!(new.items(1).await[0]["message"]["body"], "are you there");
    assert_eq!(call(cluster.node(2), "GET", "/v1/users/alice/deletion").await.0, 404);
    assert_eq!(call(cluster.node(2), "DELETE", "/v1/users/nobody").await.0, 404);
    let odd = call(cluster.node(2), "DELETE", "/v1/users/bob?messages=burn").await;
    assert_eq!((odd.0, code(&odd.1)), (400, "bad_request"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reused_name_inherits_no_tokens_or_relations() {
    let cluster = Cluster::start(3).await;
    let (old_token, admin) = (cluster.node(0).token("ann"), cluster.node(0).admin());
    let mut ann = cluster.node(0).client("ann", "phone").await;
    let hello = |id: &str| json!({ "to": "bob", "client_id": "1", "body": id });
    let old = ask(&mut ann, 10, "send", hello("old")).await["ok"]["conversation"].clone();
    assert_eq!(call(cluster.node(0), "DELETE", "/v1/users/ann").await.0, 202);
    eventually("the deletion ends", async || {
        call(cluster.node(0), "GET", "/v1/users/ann/deletion").await.1["done"] == true
    })
    .await;
    assert_eq!(call(cluster.node(0), "PUT", "/v1/users/ann").await.0, 200);
    for node in (0..3).map(|n| cluster.node(n)) {
        let refused = node.websocket().await.connect(&old_token, "phone", json!({})).await;
        assert_eq!(code(&refused), "unauthorized", "{refused}");
    }

    let set = async |direct: &str| {
        let policies = Some(json!({ "direct": direct }));
        let response = cluster.node(1).http("PUT", "/v1/policies", Some(&admin), policies).await;
        assert_eq!(response.0, 200, "{response:?}");
    };
    set("contacts").await;
    let mut new = cluster.node(1).client("ann", "phone").await;
    assert_eq!(code(&new.ask(10, "send", hello("new")).await), "forbidden");
    set("anyone").await;
    let sent = new.ask(11, "send", hello("new")).await;
    assert!(sent["ok"]["conversation"].is_string() && sent["ok"]["conversation"] != old, "{sent}");
    let mut bob = cluster.node(2).client("bob", "phone").await;
    let history = bob.ask(10, "history", json!({ "conversation": old })).await;
    assert_eq!(history["ok"]["messages"][0]["body"], "old");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_user_of_its_name_does_not_lock_out_the_command_line() {
    let node = TestNode::start().await;
    let (command_line, user) = (node.mint("roost-cli", None, true), node.token("roost-cli"));
    drop(node.client("roost-cli", "phone").await);
    let deleted =
        node.http("DELETE", "/v1/users/roost-cli", Some(&node.backend_token()), None).await;
    assert_eq!(deleted.0, 202);
    for path in ["/v1/cluster", "/v1/policies", "/v1/users/roost-cli/deletion"] {
        assert_eq!(node.http("GET", path, Some(&command_line), None).await.0, 200, "{path}");
    }
    let refused = node.websocket().await.connect(&user, "phone", json!({})).await;
    assert_eq!(code(&refused), "unauthorized");
    node.node.shutdown().await;
}

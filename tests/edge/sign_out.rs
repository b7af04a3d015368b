//! Tests of signing out devices and users, and of suspending users.

use serde_json::json;

use crate::bots::{ask, wait_for_newest_version};
use crate::cluster::Cluster;
use crate::support::{JsonClient, TestNode, bodies, code};

async fn connect(node: &TestNode, token: &str, device: &str) -> Option<JsonClient> {
    let mut client = node.websocket().await;
    let response = client.connect(token, device, json!({})).await;
    assert!(response["ok"].is_object() || code(&response) == "unauthorized", "{response}");
    response["ok"].is_object().then_some(client)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_out_ends_connections_and_old_tokens_at_every_node() {
    let cluster = Cluster::start(3).await;
    let (node, other) = (cluster.node(0), cluster.node(cluster.follower().max(1)));
    wait_for_newest_version(node).await;
    let (lost, any) = (node.mint("ann", Some("phone"), false), node.token("ann"));
    let mut phone = connect(other, &lost, "phone").await.unwrap();
    let mut laptop = connect(other, &any, "laptop").await.unwrap();
    assert!(laptop.ask(2, "set_push", json!({ "token": "t" })).await["ok"].is_object());

    node.admin_request("DELETE", "/v1/users/ann/devices/phone?revoke=true", None).await;
    for (token, device) in [(&lost, "phone"), (&any, "phone"), (&any, "another"), (&any, "laptop")]
    {
        assert!(connect(other, token, device).await.is_none(), "{device}");
    }
    assert_eq!(phone.end().await, ("unauthorized".to_owned(), 4001));
    let message = json!({ "to": "bob", "client_id": "1", "body": "still here" });
    assert!(laptop.ask(3, "send", message).await["ok"].is_object());
    let found = node.token("ann");
    let mut phone = connect(other, &found, "phone").await.unwrap();

    node.admin_request("POST", "/v1/users/ann/sign-out", None).await;
    for (client, token, device) in [(&mut phone, &found, "phone"), (&mut laptop, &any, "laptop")] {
        assert!(connect(other, token, device).await.is_none(), "{device}");
        assert_eq!(client.end().await.0, "unauthorized");
    }
    assert_eq!(node.http("GET", "/v1/dev", Some(&any), None).await.0, 401);
    let devices = other.admin_request("GET", "/v1/users/ann/devices", None).await;
    assert_eq!(
        (&devices["devices"][0]["id"], devices["devices"][0].get("push")),
        (&json!("laptop"), None)
    );
    assert!(connect(other, &node.token("ann"), "laptop").await.is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_suspended_user_writes_nothing_at_a_node_that_lags() {
    let cluster = Cluster::start(3).await;
    let index = cluster.follower();
    let (node, lagging) = (cluster.node((index + 1) % 3), cluster.node(index));
    wait_for_newest_version(node).await;
    let (token, path) = (node.token("ann"), "/v1/users/ann/suspension");
    let mut phone = connect(lagging, &token, "phone").await.unwrap();
    let paused = cluster.pause(index).await;
    assert_eq!(node.admin_request("PUT", path, None).await["suspended"], true);
    phone.request(2, "send", json!({ "to": "bob", "client_id": "1", "body": "late" })).await;
    drop(paused);
    assert_eq!(phone.end().await.0, "unauthorized");
    assert!(connect(lagging, &node.token("ann"), "tablet").await.is_none());
    assert!(lagging.admin_request("GET", path, None).await["since_ms"].is_u64());

    ask(lagging, "bob", "send", json!({ "to": "ann", "client_id": "1", "body": "kept" })).await;
    assert_eq!(node.admin_request("DELETE", path, None).await["suspended"], false);
    let mut phone = connect(lagging, &token, "phone").await.unwrap();
    assert_eq!(bodies(&phone.items(1).await), ["kept"]);
}

//! Concurrent changes of settings: none that was acknowledged is undone by another.

use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::post;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc};

use crate::cluster::Cluster;
use crate::events::wait_for_webhooks;
use crate::settings_consistency::receiver;
use crate::support::{TestNode, code, eventually};

/// A token that a node signed with its own key, and that key's name.
pub(crate) async fn node_signed_token(node: &TestNode) -> (String, String) {
    let mut found = Default::default();
    eventually("the node signs with its own key", async || {
        let created =
            node.admin_request("POST", "/v1/tokens", Some(json!({ "user": "ann" }))).await;
        let token = created["token"].as_str().unwrap().to_owned();
        let kid = jsonwebtoken::decode_header(&token).unwrap().kid.unwrap();
        let is_own = kid != node.keys.token.kid;
        found = (token, kid);
        is_own
    })
    .await;
    found
}

pub(crate) async fn connect(node: &TestNode, token: &str) -> Value {
    node.websocket().await.connect(token, "phone", json!({})).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_that_are_retired_at_once_are_all_retired() {
    let cluster = Cluster::start(3).await;
    let nodes = [0, 1, 2].map(|index| cluster.node(index));
    let tokens = join_all(nodes.map(node_signed_token)).await;
    let retire = async |(node, (_, kid)): (&TestNode, &(String, String))| {
        node.admin_request("DELETE", &format!("/v1/token-keys/{kid}"), None).await
    };
    join_all(nodes.into_iter().zip(&tokens).map(retire)).await;
    for node in nodes {
        for (token, kid) in &tokens {
            assert_eq!(code(&connect(node, token).await), "unauthorized", "{kid}");
        }
    }
    let listed = nodes[0].admin_request("GET", "/v1/token-keys", None).await;
    let valid = listed["keys"].as_array().unwrap().iter().filter(|key| key["retired"] == false);
    assert_eq!(valid.map(|key| &key["kid"]).collect::<Vec<_>>(), [&nodes[0].keys.token.kid]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_secret_and_a_new_address_both_hold() {
    let cluster = Cluster::start(3).await;
    let (url, _) = receiver().await;
    for (path, shown, at) in [
        ("/v1/filter", "/v1/filter", "/url"),
        ("/v1/webhooks/shop", "/v1/webhooks", "/webhooks/0/url"),
    ] {
        let set = async |target: usize, name: usize| {
            let request = Some(json!({ "url": format!("{url}/{name}") }));
            cluster.node(target).admin_request("PUT", path, request).await
        };
        let created = join_all([0, 1, 2].map(|target| set(target, 0))).await;
        let secrets = created.iter().filter(|created| created["secret"].is_string());
        assert_eq!(secrets.count(), 1, "one makes it, the others change it: {created:?}");
        let secret_path = format!("{path}/secret");
        for round in 1..20 {
            let renew = cluster.node((round + 1) % 3).admin_request("POST", &secret_path, None);
            let (_, renewed) = tokio::join!(set(round % 3, round), renew);
            let shown = cluster.node(0).admin_request("GET", shown, None).await;
            assert_eq!(shown.pointer(at).unwrap(), &format!("{url}/{round}"));
            let store = cluster.node(0).node.cluster().store();
            let filter = roost_storage::store::MetadataKey::Setting("filter".parse().unwrap());
            let stored =
                format!("{:?} {:?}", store.view(|view| view.metadata(&filter)), store.feed());
            assert!(stored.contains(renewed["secret"].as_str().unwrap()), "{path}, round {round}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_changes_with_the_same_etag_one_succeeds_and_the_others_fail() {
    let cluster = Cluster::start(3).await;
    let (http, admin) = (roost_outbound::builder().build().unwrap(), cluster.node(0).admin());
    let url = |index: usize, path: &str| format!("http://{}{path}", cluster.node(index).address());
    for (shown, set, field) in [
        ("/v1/policies", "/v1/policies", "user_rate"),
        ("/v1/backups", "/v1/backups", "keep"),
        ("/v1/queues", "/v1/queues", "items"),
        ("/v1/queues?user=bob", "/v1/users/bob/queue", "ms"),
    ] {
        for round in 0..5 {
            let read = http.get(url(round % 3, shown)).bearer_auth(&admin).send().await.unwrap();
            let value = |index: usize| 100 + 10 * round + index;
            let put = async |index| {
                let request = http.put(url(index, set)).bearer_auth(&admin);
                let request = request.header("if-match", &read.headers()["etag"]);
                request
                    .json(&json!({ field: value(index) }))
                    .send()
                    .await
                    .unwrap()
                    .status()
                    .as_u16()
            };
            let mut statuses = join_all([0, 1, 2].map(put)).await;
            let winner = statuses.iter().position(|status| *status == 200).unwrap();
            statuses.sort_unstable();
            assert_eq!(statuses, [200, 412, 412], "{set}");
            assert_eq!(
                cluster.node(0).admin_request("GET", shown, None).await[field],
                value(winner)
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_receiver_that_is_gone_does_not_undo_a_change_of_its_webhook() {
    let node = TestNode::start().await;
    let ((called, mut calls), answer) = (mpsc::unbounded_channel(), Arc::new(Semaphore::new(0)));
    let gate = Arc::clone(&answer);
    let gone = post(async move || {
        called.send(()).unwrap();
        drop(gate.acquire().await);
        StatusCode::GONE
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let old = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().route("/", gone)).await });
    node.admin_request("PUT", "/v1/webhooks/shop", Some(json!({ "url": old }))).await;
    let _alice = node.client("alice", "phone").await;
    calls.recv().await.unwrap();
    let (new, received) = receiver().await;
    node.admin_request("PUT", "/v1/webhooks/shop", Some(json!({ "url": format!("{new}/new") })))
        .await;
    answer.add_permits(1);
    wait_for_webhooks(&node).await;
    assert!(!received.lock().is_empty());
    let listed = node.admin_request("GET", "/v1/webhooks", None).await;
    assert_eq!(listed["webhooks"][0]["paused"], Value::Null);
    node.node.shutdown().await;
}

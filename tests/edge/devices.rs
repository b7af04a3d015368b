//! The per-user device limit.

use roost_storage::command::Command;
use roost_storage::devices::MAX_DEVICES_PER_USER;
use serde_json::json;
use tokio::time::Instant;

use crate::support::TestNode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_login_over_the_limit_is_admitted_and_the_evicted_device_is_closed_as_replaced() {
    let node = TestNode::start().await;
    let active_version = Command::Activate { version: 2 };
    node.node
        .cluster()
        .submit(active_version, Instant::now() + roost_launcher::DEADLINE)
        .await
        .unwrap();
    let token = node.token("alice");
    let mut phone = node.websocket().await;
    phone.connect(&token, "phone", json!({})).await;
    for n in 0..MAX_DEVICES_PER_USER {
        let mut browser = node.websocket().await;
        let connected = browser.connect(&token, &format!("browser {n}"), json!({})).await;
        assert!(connected.get("ok").is_some(), "login {n}: {connected}");
    }
    let store = node.node.cluster().store().clone();
    let devices = || store.devices(&"alice".parse().unwrap()).unwrap();
    let has_phone = || devices().iter().any(|(id, _)| id.as_str() == "phone");
    assert!(devices().len() == MAX_DEVICES_PER_USER && !has_phone());
    assert_eq!(phone.end().await, ("replaced".to_owned(), 4002));

    let mut phone = node.client("alice", "phone").await;
    let admin = node.admin();
    let (status, _) =
        node.http("DELETE", "/v1/users/alice/devices/phone", Some(&admin), None).await;
    assert_eq!(status, 200);
    assert_eq!(phone.end().await.0, "unauthorized");
    assert!(!has_phone());
    node.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_has_no_more_connections_than_devices_at_all_nodes_and_keeps_its_phone() {
    let cluster = crate::cluster::Cluster::start(3).await;
    crate::bots::wait_for_newest_version(cluster.node(0)).await;
    let mut phone = cluster.node(0).client("eve", "phone").await;
    assert!(phone.ask(2, "set_push", json!({ "token": "t" })).await["ok"].is_object());
    let mut pages = Vec::new();
    for n in 0..MAX_DEVICES_PER_USER + 20 {
        pages.push(cluster.node(n % 3).client("eve", &format!("page {n:03}")).await);
    }
    let mut kept = pages.split_off(21);
    for mut page in pages {
        assert_eq!(page.end().await.0, "replaced");
    }
    for client in kept.iter_mut().chain([&mut phone]) {
        assert!(client.ask(3, "ping", json!({})).await["ok"].is_object());
    }
}

//! The per-user device limit.

use roost_storage::command::Command;
use roost_storage::limits::MAX_DEVICES_PER_USER;
use serde_json::json;
use tokio::time::Instant;

use crate::support::TestNode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_login_over_the_limit_is_admitted_and_the_evicted_device_continues() {
    let node = TestNode::start().await;
    // `Rules` activates a state machine version.
    let rules = Command::Rules { version: 2 };
    node.node.cluster().submit(rules, Instant::now() + roost_launcher::DEADLINE).await.unwrap();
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

    let mut bob = node.websocket().await;
    bob.connect(&node.token("bob"), "phone", json!({})).await;
    let hello = json!({ "to": "alice", "client_id": "1", "body": "hello" });
    bob.ask(2, "send", hello).await;
    assert_eq!(phone.items(1).await[0]["message"]["body"], "hello");
    let acknowledged = phone.ask(2, "ack", json!({ "seq": 1 })).await;
    assert_eq!(acknowledged["ok"]["cursor"], 1, "{acknowledged}");
    assert!(devices().len() == MAX_DEVICES_PER_USER && has_phone());

    // An acknowledgement does not restore a removed device.
    let admin = node.admin();
    let (status, _) =
        node.http("DELETE", "/v1/users/alice/devices/phone", Some(&admin), None).await;
    assert_eq!(status, 200);
    assert_eq!(phone.end().await.0, "unauthorized");
    assert!(!has_phone());
    node.node.shutdown().await;
}

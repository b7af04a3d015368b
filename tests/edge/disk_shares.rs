//! One user's share of a small disk, under the default limits.

use std::collections::BTreeMap;

use roost_config::keys::ClusterKeys;
use roost_edge::EdgeOptions;
use roost_launcher::{Load, take_turn};
use serde_json::json;
use tempfile::TempDir;

use crate::bots::wait_for_newest_version;
use crate::support::{JsonClient, TestNode, eventually, free_address};
use crate::user_limits::{outcome, set_policies};

const MIB: u64 = 1 << 20;
const FULL: &str = "rate_limited user_bytes_per_day";

/// A node whose users share 90 % of `max_disk`.
async fn start(data: TempDir, max_disk: u64) -> TestNode {
    take_turn(Load::Light);
    let keys = ClusterKeys::open_or_create(&data.path().join("keys")).unwrap();
    let keys = keys.issue_node(1, &["127.0.0.1".to_owned()]).unwrap();
    let mut config = TestNode::config(data.path(), &keys, free_address(), BTreeMap::new());
    config.max_disk = Some(max_disk);
    let node = TestNode::start_configured(data, keys, &config, EdgeOptions::from(&config)).await;
    node.ready().await;
    wait_for_newest_version(&node).await;
    // The rates per minute would only slow the test down.
    let rates = json!({ "user_rate": null, "connection_rate": null, "user_request_rate": null });
    set_policies(&node, rates).await;
    eventually("the disk is measured", async || node.node.cluster().tightest_disk().is_some())
        .await;
    node
}

async fn note(client: &mut JsonClient, user: &str, bytes: usize) -> String {
    let client_id = rand::random::<u64>().to_string();
    let send = json!({ "to": user, "client_id": client_id, "body": "x".repeat(bytes) });
    outcome(&client.ask(2, "send", send).await)
}

/// The MiB that a user stores until it is refused.
async fn flood(node: &TestNode, user: &str) -> u64 {
    let (mut client, mut stored) = (node.client(user, "phone").await, 0);
    loop {
        match note(&mut client, user, 64_000).await.as_str() {
            "ok" => stored += 64_000,
            refusal => {
                assert_eq!(refusal, FULL);
                return stored / MIB;
            }
        }
    }
}

async fn upload_status(node: &TestNode, user: &str) -> u16 {
    crate::attachments::try_upload(node, user, "", vec![7; 100]).await.0
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_stores_a_tenth_of_the_disk_a_day_and_is_the_first_to_be_held_back() {
    let node = start(TempDir::new().unwrap(), 200 * MIB).await;
    assert_eq!(flood(&node, "eve").await, 17);
    let usage = node.http("GET", "/v1/file-usage", Some(&node.token("eve")), None).await.1;
    assert_eq!(usage["quota_bytes"], 18 * MIB);
    assert_eq!(upload_status(&node, "eve").await, 201);

    // A restart refills the daily allowance, but what the user has stored is remembered.
    let (data, _) = node.close().await;
    let node = start(data, 200 * MIB).await;
    let disk = || node.node.cluster().tightest_disk().unwrap();
    let other_bytes = disk().max * 86 / 100 - disk().used;
    std::fs::write(node.data().join("other"), vec![7; other_bytes as usize]).unwrap();
    eventually("space is scarce", async || disk().is_scarce()).await;
    assert_eq!(flood(&node, "eve").await, 0);
    assert_eq!(upload_status(&node, "eve").await, 429);
    assert_eq!(note(&mut node.client("ann", "phone").await, "ann", 64_000).await, "ok");
    assert_eq!(upload_status(&node, "ann").await, 201);
    node.node.shutdown().await;
}

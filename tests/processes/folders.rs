//! Tests of nodes that start on an empty or outdated data folder.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::harness::{Cluster, Sender, eventually, output_text, roost};
use crate::repair::{await_log_text, await_voters};

#[test]
fn a_node_on_a_stale_folder_does_not_vote_and_rejoins_under_a_new_id() {
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    alice.send(&cluster, "bob", "before the copy");
    cluster.await_equal_states();
    cluster.stop(2);
    let (data, copy) = (cluster.data(2), cluster.folder().join("copy"));
    assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());

    // Node 2 records the restart, which adds a run number, a 64-bit ID and a step count to this file.
    let record = cluster.data(1).join("shards/0/runs");
    let bytes = || fs::metadata(&record).unwrap().len();
    let before = bytes();
    cluster.restart(2);
    cluster.await_ready(2);
    eventually("node 2 has seen the later run", || (bytes() > before + 6).then_some(()));
    cluster.kill(1);
    alice.send(&cluster, "bob", "only on nodes 1 and 3");
    assert!((0..3).all(|node| !cluster.log_output(node).contains("older copy")));
    cluster.kill(0);
    cluster.kill(2);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(copy, &data).unwrap();

    cluster.restart(1);
    cluster.restart(2);
    await_log_text(&cluster, 1, "node 3 runs on an older copy of its data directory");
    await_log_text(&cluster, 2, "Requesting a new node ID");
    assert_ne!(cluster.status(1).unwrap()["role"], "leader");
    let status = cluster.command("status").output().unwrap();
    assert!(
        output_text(&status).contains("node 3 runs on an older copy"),
        "{}",
        output_text(&status)
    );

    cluster.restart(0);
    await_voters(&cluster, 2, ["1", "2", "4"]);
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 2);
    assert_eq!(cluster.status(1).unwrap()["outdated_nodes"], serde_json::json!([]));
}

#[test]
fn a_node_that_lost_its_volume_does_not_bootstrap_and_rejoins_each_time() {
    let mut cluster = Cluster::start(3, &["--rejoin", "true"]);
    Sender::new(&cluster, "alice").send(&cluster, "bob", "before");
    let record = cluster.keys().join("node-1.member");
    eventually("the keys show the membership", || record.exists().then_some(()));

    // Start without `peers`, like the first node of a cluster that grew by invitation.
    let empty = cluster.folder().join("empty");
    let mut serve = roost();
    serve.arg("serve").arg("--data").arg(&empty).arg("--keys").arg(cluster.keys());
    let refused = serve.args(["--listen", &cluster.address(0).to_string()]).output().unwrap();
    assert!(
        output_text(&refused).contains("will not bootstrap a second one"),
        "{}",
        output_text(&refused)
    );
    assert!(!refused.status.success() && !empty.exists());

    for (node, voters) in [(0, ["2", "3", "4"]), (1, ["3", "4", "5"]), (0, ["3", "5", "6"])] {
        cluster.kill(node);
        fs::remove_dir_all(cluster.data(node)).unwrap();
        cluster.restart(node);
        await_voters(&cluster, node, voters);
        assert_eq!(cluster.await_equal_states()["counts"]["messages"], 1);
    }
    cluster.kill(0);
    cluster.restart(0);
    cluster.await_ready(0);
    assert_eq!(cluster.status(0).unwrap()["node"], 6);
}

#[test]
fn a_setting_forbids_bootstrapping() {
    let mut cluster = Cluster::stopped(1, &["--found-cluster", "false"]);
    cluster.restart(0);
    await_log_text(&cluster, 0, "this node does not bootstrap a cluster");
    let ready = eventually("an answer", || cluster.ask(0, "GET", "/readyz", &Value::Null));
    assert_eq!(ready.0, 503);
}

//! Operator diagnostics: log messages that appear once each, and warnings about ineffective settings.

use std::fs;

use roost_launcher::Process;
use tempfile::TempDir;

use crate::harness::{Cluster, eventually, roost};

fn await_line(cluster: &Cluster, node: usize, text: &str) {
    eventually(&format!("node {} says {text:?}", node + 1), || {
        cluster.log_output(node).contains(text).then_some(())
    });
}

#[test]
fn each_cluster_change_is_logged_once() {
    let mut cluster = Cluster::start(3, &["--log", "info,openraft=error"]);
    let leader = cluster.leader();
    let others: Vec<_> = (0..3).filter(|node| *node != leader).collect();
    let (survivor, wiped) = (others[0], others[1]);
    await_line(&cluster, survivor, &format!("the leader is node {}", leader + 1));

    cluster.kill(wiped);
    await_line(&cluster, survivor, &format!("node {} is unreachable", wiped + 1));
    cluster.kill(leader);
    await_line(&cluster, survivor, "quorum lost: this node reaches 1 of 3 nodes");
    cluster.restart(leader);
    await_line(&cluster, survivor, "quorum restored");
    await_line(&cluster, survivor, &format!("node {} is reachable again", leader + 1));

    fs::remove_dir_all(cluster.data(wiped)).unwrap();
    cluster.restart(wiped);
    let remedy = format!("remove node {} from the cluster", wiped + 1);
    await_line(&cluster, wiped, &remedy);
    await_line(&cluster, survivor, &remedy);
    assert_eq!(cluster.log_output(survivor).matches(&remedy).count(), 1);
}

#[test]
fn variables_that_are_empty_are_not_set_and_unknown_ones_are_named() {
    let folder = TempDir::new().unwrap();
    let log = folder.path().join("log");
    let mut command = roost();
    command
        .arg("serve")
        .env("ROOST_DATA", folder.path().join("data"))
        .envs([("ROOST_LISTEN", "\"localhost:0\""), ("ROOST_PEER_LISTEN", "127.0.0.1:0 ")])
        .envs([("ROOST_NODE_ID", ""), ("ROOST_LOG", ""), ("ROOST_KEYS", " ")])
        .envs([("ROOST_PORT", "tcp://10.0.0.1:7070"), ("ROOST_LISTN", "127.0.0.1:1")]);
    let _node = Process::start_logged(&mut command, &log).unwrap();
    let output = eventually("the node is ready", || {
        let output = fs::read_to_string(&log).unwrap();
        output.contains("is ready: node 1").then_some(output)
    });
    assert!(
        output.contains("unknown environment variables: ROOST_LISTN, ROOST_PORT\n"),
        "{output}"
    );
    assert!(folder.path().join("data/keys/token.key").exists());
}

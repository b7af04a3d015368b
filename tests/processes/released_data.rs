//! Stores of release ffa86b3 open intact on both engines, although it split message segments without counting `data`.
//! Each archive, which `tests/released/record.py` of 3e61fdae recorded, has:
//!
//! - `node/`: oversized segments in a checkpoint, and a log with more such messages and a reaction that stopped the node
//! - `backups/`: a backup with oversized segments, and a part of the log after it
//! - `stopped/`: three nodes that all stopped at a checkpoint, and take their stores for corrupt

use std::fs;
use std::path::Path;
use std::process::Command;

use roost_storage::version;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::harness::{Cluster, eventually, roost};
use crate::programs::{restored, run_ok};

const RELEASE: &str = "ffa86b3";
pub(crate) const ENGINES: [&str; 2] = ["fjall", "sled"];
/// Whom ann wrote to in the first backup, and how many messages.
const CHECKPOINTED: [(&str, u64); 2] = [("bob", 60), ("cat", 480)];
/// [`CHECKPOINTED`], plus the data written after the checkpoint.
const ALL: [(&str, u64); 3] = [CHECKPOINTED[0], CHECKPOINTED[1], ("dan", 600)];

pub(crate) fn unpack(release: &str, engine: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    let archive =
        format!("{}/tests/released/data/{release}-{engine}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    run_ok(Command::new("tar").args(["-xzf", &archive, "-C"]).arg(folder.path()));
    folder
}

/// Starts the current build on these data folders.
pub(crate) fn start_on(folders: &[&Path]) -> Cluster {
    let cluster = Cluster::stopped(folders.len(), &[]);
    for (node, folder) in folders.iter().enumerate() {
        fs::rename(folder, cluster.data(node)).unwrap();
    }
    cluster.launch(None)
}

/// The messages in a user's queue, as one node has them.
pub(crate) fn messages(cluster: &Cluster, node: usize, user: &str) -> Vec<Value> {
    let (mut after, mut all) = (json!(0), Vec::new());
    loop {
        let path = format!("/v1/users/{user}/queue?after={after}");
        let (_, page) = eventually("a page of the queue", || {
            cluster.ask(node, "GET", &path, &Value::Null).filter(|(status, _)| *status == 200)
        });
        let items = page["items"].as_array().unwrap();
        all.extend(items.iter().filter_map(|item| item.get("message").cloned()));
        match items.last() {
            Some(last) if page["more"] == true => after = last["seq"].clone(),
            _ => return all,
        }
    }
}

/// Asserts that every node has exactly these messages with their `data`, and passes its integrity check.
fn assert_intact(cluster: &Cluster, sent: &[(&str, u64)]) {
    let total: u64 = sent.iter().map(|(_, count)| count).sum();
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], total);
    for node in 0..cluster.len() {
        for &(user, count) in sent {
            let found = messages(cluster, node, user);
            assert_eq!(found.len() as u64, count, "{user} at node {}", node + 1);
            for (seq, message) in (1..).zip(found) {
                assert_eq!(message["body"], format!("{user} {seq}"));
                assert_eq!(message["data"], json!({ "card": format!("{seq:x>2044}") }));
            }
        }
        assert!(
            !cluster.log_output(node).contains("the store is stopping"),
            "{}",
            cluster.log_output(node)
        );
        assert!(!cluster.data(node).join("quarantine").exists(), "it has replaced its store");
    }
    run_ok(&mut cluster.command("check"));
}

/// Checkpoints and restarts every node.
pub(crate) fn restart_all(cluster: &mut Cluster) {
    (0..cluster.len()).for_each(|node| cluster.stop(node));
    (0..cluster.len()).for_each(|node| cluster.restart(node));
    (0..cluster.len()).for_each(|node| cluster.await_ready(node));
}

#[test]
fn oversized_segments_are_read_and_the_reaction_in_the_log_is_applied() {
    for engine in ENGINES {
        let mut cluster = start_on(&[&unpack(RELEASE, engine).path().join("node")]);
        let reactions = |cluster: &Cluster| messages(cluster, 0, "bob")[0]["reactions"].clone();
        assert_intact(&cluster, &ALL);
        assert_eq!(reactions(&cluster), json!([{ "text": "yes", "count": 1 }]), "{engine}");
        restart_all(&mut cluster);
        assert_intact(&cluster, &ALL);
        assert_eq!(reactions(&cluster), json!([{ "text": "yes", "count": 1 }]), "{engine}");
    }
}

#[test]
fn three_nodes_that_stopped_at_a_checkpoint_start_again_with_nothing_lost() {
    for engine in ENGINES {
        let stored = unpack(RELEASE, engine);
        let folders = [1, 2, 3].map(|node| stored.path().join(format!("stopped/node-{node}")));
        let mut cluster = start_on(&folders.each_ref().map(|folder| folder.as_path()));
        assert_intact(&cluster, &[("bob", 600)]);
        restart_all(&mut cluster);
        assert_intact(&cluster, &[("bob", 600)]);
    }
}

#[test]
fn two_of_three_stopped_nodes_serve_at_the_floor_and_the_third_completes_the_upgrade() {
    for engine in ENGINES {
        let stored = unpack(RELEASE, engine);
        let cluster = Cluster::stopped(3, &[]);
        for node in 0..3 {
            let folder = stored.path().join(format!("stopped/node-{}", node + 1));
            fs::rename(folder, cluster.data(node)).unwrap();
        }
        let mut cluster = cluster.launch_only(&[1, 2], None);
        let send = json!({ "send": { "to": "eve", "client_id": "1", "body": "today" } });
        cluster.admin_request(1, "POST", "/v1/users/ann/requests", &send);
        assert_eq!(messages(&cluster, 1, "bob").len(), 600);
        assert_eq!(cluster.status(1).unwrap()["rules"], version::FLOOR);
        cluster.restart(0);
        eventually("the newest version", || {
            (cluster.status(0)?["rules"] == version::NEWEST).then_some(())
        });
        assert_eq!(messages(&cluster, 0, "eve").len(), 1);
    }
}

#[test]
fn a_backup_with_oversized_segments_is_restored_alone_and_with_the_log_after_it() {
    for engine in ENGINES {
        let stored = unpack(RELEASE, engine);
        let backups = stored.path().join("backups");
        let files: Vec<_> = fs::read_dir(&backups).unwrap().map(|it| it.unwrap().path()).collect();
        assert_eq!(files.len(), 2, "a backup, and a part of the log");
        for file in &files {
            run_ok(roost().args(["backup", "verify"]).arg(file));
        }
        let listed = roost().args(["backup", "list", "--json"]).arg(&backups).output().unwrap();
        let listed: serde_json::Value = serde_json::from_slice(&listed.stdout).unwrap();
        assert_eq!((&listed[0]["cluster"], &listed[0]["log_parts"]), (&json!("none"), &json!(1)));
        let backup = files.iter().find(|file| file.extension().is_some_and(|it| it == "backup"));
        assert_intact(&restored(backup.unwrap(), &["--engine", engine]), &CHECKPOINTED);
        assert_intact(&restored(&backups, &["--engine", engine]), &ALL);
    }
}

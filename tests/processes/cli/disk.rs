//! The command line's behaviour on full disks.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use data_encoding::BASE64;
use roost_launcher::{DEADLINE, Process, within};
use serde_json::json;
use tempfile::TempDir;

use crate::harness::eventually;
use crate::node::{Node, SETTINGS, http};
use crate::programs::{roost_in, run, stdout};

#[test]
fn a_node_without_space_refuses_sends_and_says_why() {
    let node = Node::start_with(TempDir::new().unwrap(), &["--min-free", "1000000GiB"]);
    eventually("it says so", || !node.run(&["status"]).status.success());
    assert!(node.failure(&["status"]).contains("this cluster needs attention"));
    let refused = node.failure(&["send", "--as", "alice", "--to", "bob", "hi"]);
    assert!(refused.contains("the disk of node 1 is full"), "{refused}");
    fs::write(node.folder.path().join("plan.pdf"), "plan").unwrap();
    let refused = node.failure(&["send", "--as", "alice", "--to", "bob", "--file", "plan.pdf"]);
    assert!(refused.contains("too little disk space for this file"), "{refused}");
    assert!(node.failure(&["serve", "--max-disk", "1MiB"]).contains("max-disk"));
}

#[test]
fn a_node_that_cannot_write_its_address_for_lack_of_space_starts_again() {
    let folder = Node::start().stop();
    let (data, log) = (folder.path().join("roost-data"), folder.path().join("log"));
    fs::remove_file(data.join("node.toml")).unwrap();
    symlink("/dev/full", data.join("node.toml.new")).unwrap();
    let mut serve = roost_in(folder.path());
    let _node = Process::start_logged(serve.arg("serve").args(SETTINGS), &log).unwrap();
    eventually("it waits", || fs::read_to_string(&log).unwrap().contains("the disk is full"));
    fs::remove_file(data.join("node.toml.new")).unwrap();
    let send = ["send", "--as", "alice", "--to", "bob", "hi"];
    within(3 * DEADLINE, "it serves", || run(folder.path(), &send).status.success());
}

/// A small disk, mounted until drop.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(location: &Path) -> Self {
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=300m", "tmpfs"]).arg(location);
        assert!(mount.status().unwrap().success(), "this test needs root");
        Self(location.to_owned())
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let unmounted = Command::new("umount").arg("--lazy").arg(&self.0).status();
        assert!(unmounted.is_ok_and(|status| status.success()));
    }
}

#[test]
#[ignore = "needs root, for a small disk"]
fn sends_fill_the_disk_and_neither_engine_stops_or_outgrows_its_memory() {
    const SENDERS: usize = 8;
    for (engine, memory) in [("fjall", "4GiB"), ("sled", "128MiB")] {
        let folder = TempDir::new().unwrap();
        let _disk = SmallDisk::mount(folder.path());
        let node = Node::start_with(folder, &["--engine", engine, "--memory", memory]);
        let token = node.lines(&["token", "shop", "--backend"]).remove(0);
        let send = |number: usize| {
            let body = BASE64.encode(&rand::random::<[u8; 45_000]>());
            let send =
                json!({ "send": { "to": "bob", "client_id": number.to_string(), "body": body } });
            http(&node, "POST /v1/users/shop/requests", &token, &send.to_string())
        };
        let fill = |first| {
            for response in (first..).step_by(SENDERS).map(send) {
                assert!(
                    response.contains(" 200 ") || response.contains("overloaded"),
                    "{response}"
                );
                if response.contains("is full") {
                    return;
                }
            }
        };
        std::thread::scope(|scope| {
            (0..SENDERS).for_each(|first| drop(scope.spawn(move || fill(first))));
        });
        let history = http(&node, "GET /v1/users/bob/queue?after=0&limit=1", &token, "");
        assert!(history.contains(" 200 "), "{engine}: {history}");
        node.lines(&["check"]);
        let status = fs::read_to_string(format!("/proc/{}/status", node.process.id())).unwrap();
        let anonymous = status.split("RssAnon:").nth(1).unwrap().split_whitespace().next().unwrap();
        assert!(engine == "fjall" || anonymous.parse::<u64>().unwrap() < 160 * 1024, "{status}");
    }
}

/// Fills the disk by extending a file, if that still exists, and has the node write a checkpoint.
///
/// The disk can have space again by then, so repeat this until it has an effect.
fn checkpoint_on_a_full_disk(node: &Node, filler: &Path) {
    let Ok(mut file) = File::options().append(true).open(filler) else { return };
    let full = io::copy(&mut io::repeat(7), &mut file).unwrap_err();
    assert_eq!(full.kind(), io::ErrorKind::StorageFull);
    drop(file);
    // A checkpoint needs a change to write, and a full disk does not refuse this one.
    node.run(&["user", "sign-out", "carol"]);
    node.run(&["check"]);
}

#[test]
#[ignore = "needs root, for a small disk"]
fn others_fill_the_disk_and_the_node_comes_back_by_itself() {
    let folder = TempDir::new().unwrap();
    let location = folder.path().to_owned();
    let _disk = SmallDisk::mount(&location);
    let mut node = Node::start_in(folder);
    let send = |node: &Node, text: &str| node.run(&["send", "--as", "alice", "--to", "bob", text]);
    assert!(send(&node, "before").status.success());
    let others = location.join("others");
    File::create(&others).unwrap();
    within(3 * DEADLINE, "it stops serving", || {
        checkpoint_on_a_full_disk(&node, &others);
        !node.run(&["health"]).status.success()
    });
    assert!(node.process.try_wait().unwrap().is_none(), "the process lives");
    fs::remove_file(others).unwrap();
    // After several quick failures, the next start is up to a minute away.
    within(3 * DEADLINE, "it serves again", || send(&node, "after").status.success());
    let history = node.lines(&["tail", "--as", "bob", "--once"]);
    for text in ["before", "after"] {
        assert!(history.iter().any(|line| line.ends_with(text)), "{history:?}");
    }
}

#[test]
#[ignore = "needs root, for a small disk"]
fn leftovers_fill_the_disk_and_the_node_removes_them() {
    let folder = TempDir::new().unwrap();
    let tables = folder.path().join("roost-data/shards/0/engine/fjall/keyspaces/1/tables");
    let _disk = SmallDisk::mount(folder.path());
    let node = Node::start_in(folder);
    let send =
        |text: &str| node.run(&["send", "--as", "alice", "--to", "bob", text]).status.success();
    assert!(send("before"));
    // The output of a compaction that never finished.
    let leftover = tables.join("999");
    File::create(&leftover).unwrap();
    within(3 * DEADLINE, "it removes the leftover", || {
        checkpoint_on_a_full_disk(&node, &leftover);
        !leftover.exists()
    });
    within(3 * DEADLINE, "it serves again", || send("after"));
    assert!(
        node.lines(&["tail", "--as", "bob", "--once"]).iter().any(|line| line.ends_with("before"))
    );
}

#[test]
#[ignore = "needs root, for a small disk"]
fn log_and_checkpoint_would_fill_the_disk_and_the_node_drains_its_log() {
    let folder = TempDir::new().unwrap();
    let others = folder.path().join("others");
    let _disk = SmallDisk::mount(folder.path());
    let node = Node::start_with(folder, &["--memory", "4GiB"]);
    let bench =
        "bench --phase send --body 60000 --users 10 -c 4 --rate 100 --seconds 10 --warmup 0";
    node.lines(&bench.split(' ').collect::<Vec<_>>());
    let send =
        |text: &str| node.run(&["send", "--as", "alice", "--to", "bob", text]).status.success();
    assert!(send("before"));
    // 60 MB wait for a checkpoint, and 24 MiB stay free.
    let mut file = File::create(others).unwrap();
    io::copy(&mut io::repeat(7), &mut file).unwrap_err();
    file.set_len(file.metadata().unwrap().len() - (24 << 20)).unwrap();
    eventually("it writes a checkpoint", || node.run(&["check"]).status.success());
    assert!(
        node.lines(&["tail", "--as", "bob", "--once"]).iter().any(|line| line.ends_with("before"))
    );
}

#[test]
fn disk_usage_is_reported_for_running_and_stopped_nodes() {
    let node = Node::start();
    node.lines(&["send", "--as", "alice", "--to", "bob", "hi"]);
    let output = node.lines(&["check"]);
    assert!(output[0].starts_with("node 1 is intact, up to entry "), "{output:?}");
    for row in ["messages ", "queues ", "alice ", "bob ", "d-"] {
        assert!(output.iter().any(|line| line.starts_with(row)), "{row}: {output:?}");
    }
    assert!(node.failure(&["check", "--stopped"]).contains("another node runs"));
    let folder = node.stop();
    assert!(stdout(folder.path(), &["check", "--stopped"]).starts_with("node 1 is intact"));
}

//! A node that is far behind or has a corrupt store installs a peer's state, and one with a corrupt log rejoins under a new ID.

use std::fs;
use std::path::{Path, PathBuf};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::harness::{Cluster, Sender, bobs_messages, eventually};

/// Minimal log retention and dirty memory, so that the log's start is soon purged.
const SETTINGS: [&str; 4] = ["--log-keep-entries", "50", "--dirty-bytes", "16MiB"];
const BODY_BYTES: usize = 60 * 1024;

/// The engine's files except its empty journals, largest first.
fn files(engine: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![engine.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            match path.is_dir() {
                true => folders.push(path),
                false if path.extension().is_some_and(|end| end == "jnl") => {}
                false => files.push(path),
            }
        }
    }
    files.sort_by_key(|path| std::cmp::Reverse(fs::metadata(path).unwrap().len()));
    files
}

/// Flips one bit in the middle of the largest file.
fn flip_a_bit(engine: &Path) {
    let file = &files(engine)[0];
    let mut bytes = fs::read(file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(file, bytes).unwrap();
}

fn delete_largest_file(engine: &Path) {
    fs::remove_file(&files(engine)[0]).unwrap();
}

fn delete_engine_marker(engine: &Path) {
    fs::remove_file(engine.join("ENGINE")).unwrap();
}

fn delete_engine(engine: &Path) {
    fs::remove_dir_all(engine).unwrap();
}

fn repair_count(cluster: &Cluster, node: usize) -> usize {
    cluster.log_output(node).matches("this node's store has been repaired").count()
}

/// Repeats a node's integrity check until it passes.
fn await_check_passes(cluster: &Cluster, node: usize) {
    eventually("the node finds its store whole", || {
        let (status, found) = cluster.ask(node, "GET", "/v1/check", &Value::Null)?;
        (status == 200 && found["done"] == true && found["wrong"].is_null()).then_some(())
    });
}

#[test]
fn a_store_that_is_behind_the_purged_log_or_damaged_is_replaced_by_a_peers() {
    let mut cluster = Cluster::start(3, &SETTINGS);
    let mut alice = Sender::new(&cluster, "alice");
    let mut sent = vec!["before".to_owned()];
    alice.send(&cluster, "bob", "before");
    let leader = cluster.leader();
    let [victim, lagging] = [1, 2].map(|step| (leader + step) % 3);
    let last_index = cluster.status(lagging).unwrap()["last_log"].as_u64().unwrap_or(0);
    cluster.kill(lagging);

    let body = "x".repeat(BODY_BYTES);
    let is_purged = |cluster: &Cluster, node| {
        cluster.status(node).and_then(|status| status["purged"].as_u64()) > Some(last_index + 1)
    };
    eventually("the logs are purged past what the follower holds", || {
        for _ in 0..20 {
            alice.send(&cluster, "bob", &body);
            sent.push(body.clone());
        }
        is_purged(&cluster, leader) && is_purged(&cluster, victim)
    });
    cluster.restart(lagging);
    cluster.await_ready(lagging);
    alice.send(&cluster, "bob", "after");
    sent.push("after".to_owned());
    cluster.await_equal_states();
    assert!(bobs_messages(&cluster, lagging) == sent, "the follower has other messages");
    eventually("its log is purged too", || is_purged(&cluster, lagging));

    let engine = cluster.data(victim).join("shards/0/engine");
    let damages: [fn(&Path); 4] =
        [delete_largest_file, delete_engine_marker, delete_engine, flip_a_bit];
    for (before, damage) in damages.into_iter().enumerate() {
        // After a kill, the largest file may be the unused output of a checkpoint or compaction.
        let was_repaired = (0..3).any(|_| {
            cluster.kill(victim);
            damage(&engine);
            alice.send(&cluster, "bob", "while it is away");
            cluster.restart(victim);
            cluster.await_ready(victim);
            // The check finds damage that startup did not, and the same process repairs it.
            await_check_passes(&cluster, victim);
            cluster.await_ready(victim);
            cluster.await_equal_states();
            repair_count(&cluster, victim) > before
        });
        assert!(was_repaired, "damage {before} caused no repair");
        assert_eq!(repair_count(&cluster, victim), before + 1);
    }
}

/// After `STOPPING=1`, systemd kills a service that has not ended in time, whatever it says later.
#[test]
fn systemd_is_notified_of_a_stop_only_when_the_process_ends() {
    use std::os::unix::fs::PermissionsExt as _;
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    let victim = (cluster.leader() + 1) % 3;
    let mut rng = StdRng::seed_from_u64(1);
    for _ in 0..20 {
        let noise: String = (0..BODY_BYTES).map(|_| rng.random_range('a'..='z')).collect();
        alice.send(&cluster, "bob", &noise);
    }
    alice.send(&cluster, "bob", "the last one is short");
    cluster.await_equal_states();
    cluster.stop(victim);
    flip_a_bit(&cluster.data(victim).join("shards/0/engine"));

    let (socket, unit) = (cluster.folder().join("notify"), cluster.folder().join("unit"));
    let systemd = std::os::unix::net::UnixDatagram::bind(&socket).unwrap();
    systemd.set_nonblocking(true).unwrap();
    let (socket, program) = (socket.display(), env!("CARGO_BIN_EXE_roost"));
    fs::write(&unit, format!("#!/bin/sh\nNOTIFY_SOCKET={socket} exec {program} \"$@\"\n")).unwrap();
    fs::set_permissions(&unit, fs::Permissions::from_mode(0o755)).unwrap();
    let received = || {
        let (mut all, mut buffer) = (String::new(), [0; 256]);
        while let Ok(length) = systemd.recv(&mut buffer) {
            all.push_str(&String::from_utf8_lossy(&buffer[..length]));
        }
        all
    };
    cluster.restart_program(victim, Some(&unit));
    cluster.await_ready(victim);
    await_check_passes(&cluster, victim);
    cluster.await_ready(victim);
    let during_repair = received();
    assert!(
        during_repair.contains("recovering") && !during_repair.contains("STOPPING"),
        "{during_repair}"
    );
    cluster.stop(victim);
    assert!(received().contains("STOPPING=1"));
}

/// Regression test: with seed 1 of `roost-jepsen run --faults damage`, a node exited at every start.
#[test]
fn corruption_found_during_log_replay_is_repaired() {
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    let victim = (cluster.leader() + 1) % 3;
    let mut greet_all = |cluster: &Cluster| {
        (0..300).for_each(|user| alice.send(cluster, &format!("user-{user}"), "hi"));
        cluster.await_equal_states();
    };
    greet_all(&cluster);
    // That writes a checkpoint, whose records the entries after it need.
    await_check_passes(&cluster, victim);
    greet_all(&cluster);
    cluster.kill(victim);

    let files = files(&cluster.data(victim).join("shards/0/engine"));
    let table = files.iter().find(|file| file.parent().unwrap().ends_with("tables")).unwrap();
    let mut bytes = fs::read(table).unwrap();
    // Not at its ends, which are read when it is opened.
    (bytes.len() / 4..bytes.len() * 3 / 4).step_by(512).for_each(|index| bytes[index] ^= 1);
    fs::write(table, bytes).unwrap();
    cluster.restart(victim);
    await_log_text(&cluster, victim, "found corruption while replaying its log");
    cluster.await_ready(victim);
    assert_eq!(repair_count(&cluster, victim), 1);
    cluster.await_equal_states();
}

/// The folders in a node's quarantine.
fn quarantined(cluster: &Cluster, node: usize) -> Vec<PathBuf> {
    let copies = fs::read_dir(cluster.data(node).join("quarantine")).into_iter().flatten();
    copies.map(|copy| copy.unwrap().path()).collect()
}

#[test]
fn a_repair_keeps_the_corrupt_store_and_is_not_repeated_for_the_same_fault() {
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    alice.send(&cluster, "bob", "before");
    let engine = kill_and_get_log(&mut cluster, 2).with_file_name("engine");
    fs::write(engine.join("ENGINE"), "evidence").unwrap();
    cluster.restart(2);
    cluster.await_ready(2);
    let [copy] = &quarantined(&cluster, 2)[..] else { panic!("one copy is kept") };
    assert_eq!(fs::read_to_string(copy.join("engine/ENGINE")).unwrap(), "evidence");
    assert!(cluster.log_output(2).contains(copy.to_str().unwrap()), "it says where");

    cluster.kill(2);
    fs::write(engine.join("ENGINE"), "again").unwrap();
    for starts in 1..=2 {
        cluster.restart(2);
        let output = cluster.await_exit(2);
        assert!(output.contains("names no engine") && output.contains("repairs.toml"), "{output}");
        assert_eq!(cluster.log_output(2).matches("the same fault came back").count(), starts);
        assert_eq!(fs::read_to_string(engine.join("ENGINE")).unwrap(), "again");
    }
    alice.send(&cluster, "bob", "the others go on");

    fs::remove_file(cluster.data(2).join("repairs.toml")).unwrap();
    cluster.restart(2);
    cluster.await_ready(2);
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 2);
    assert_eq!((repair_count(&cluster, 2), quarantined(&cluster, 2).len()), (2, 2));
}

/// An earlier release mistook an oversized value for corruption, on all nodes at once.
#[test]
fn repairs_that_another_build_began_on_every_node_block_no_startup() {
    let mut cluster = Cluster::start(3, &[]);
    Sender::new(&cluster, "alice").send(&cluster, "bob", "before");
    cluster.await_equal_states();
    for node in 0..3 {
        await_check_passes(&cluster, node);
    }
    for node in 0..3 {
        let partial = kill_and_get_log(&mut cluster, node).with_file_name("neighbour.snap");
        fs::write(partial, "half of a state").unwrap();
        fs::write(cluster.data(node).join("damaged"), "corrupt data: a segment is too large")
            .unwrap();
    }
    // One of them had begun to remove its store.
    delete_engine_marker(&cluster.data(2).join("shards/0/engine"));
    (0..3).for_each(|node| cluster.restart(node));
    (0..3).for_each(|node| cluster.await_ready(node));
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 1);
    for (node, repairs) in [0, 0, 1].into_iter().enumerate() {
        assert_eq!(cluster.log_output(node).matches("repairing it from a peer").count(), repairs);
        for left in ["damaged", "shards/0/neighbour.snap"] {
            assert!(!cluster.data(node).join(left).exists(), "{left}");
        }
    }
}

/// Kills a node once it has recorded its peers. Returns its log folder.
fn kill_and_get_log(cluster: &mut Cluster, node: usize) -> PathBuf {
    let data = cluster.data(node);
    eventually("it knows its peers", || data.join("neighbours.toml").exists().then_some(()));
    cluster.kill(node);
    data.join("shards/0/log")
}

/// Waits until a node knows these members and no others, all with a vote.
pub(crate) fn await_voters(cluster: &Cluster, node: usize, voters: [&str; 3]) {
    eventually("the voters", || {
        let status = cluster.status(node)?;
        let members = status["nodes"].as_object()?;
        (members.keys().eq(voters) && members.values().all(|one| one["voter"] == true))
            .then_some(())
    });
}

pub(crate) fn await_log_text(cluster: &Cluster, node: usize, words: &str) {
    eventually(words, || cluster.log_output(node).contains(words).then_some(()));
}

#[test]
fn a_node_with_a_damaged_log_rejoins_under_a_new_id() {
    let mut cluster = Cluster::start(3, &[]);
    let mut alice = Sender::new(&cluster, "alice");
    alice.send(&cluster, "bob", "before");

    // The first node, which would form a cluster of its own if it considered itself new.
    let segment = kill_and_get_log(&mut cluster, 0).join("0000000001.log");
    let mut bytes = fs::read(&segment).unwrap();
    bytes[4096 + 8] ^= 1;
    fs::write(segment, &bytes).unwrap();
    cluster.restart(0);
    await_log_text(&cluster, 0, "this node continues as node 4");
    cluster.kill(0);
    alice.send(&cluster, "bob", "in the middle");
    cluster.restart(0);
    await_voters(&cluster, 0, ["2", "3", "4"]);
    let kept =
        |copy: &PathBuf| fs::read(copy.join("log/0000000001.log")).is_ok_and(|log| log == bytes);
    assert!(quarantined(&cluster, 0).iter().any(kept), "the corrupt log is kept");

    // Once more, and now a peer has to certify it.
    fs::remove_dir_all(kill_and_get_log(&mut cluster, 0)).unwrap();
    let own_keys = cluster.data(0).join("keys");
    fs::create_dir(&own_keys).unwrap();
    for name in ["ca.crt", "token.key", "token.pub"] {
        fs::copy(cluster.keys().join(name), own_keys.join(name)).unwrap();
    }
    cluster.restart(0);
    await_voters(&cluster, 0, ["2", "3", "5"]);
    cluster.await_equal_states();

    cluster.kill(1);
    alice.send(&cluster, "bob", "with its vote");
    cluster.restart(1);
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 3);
}

#[test]
fn without_the_authority_or_a_majority_of_the_others_no_data_is_discarded() {
    let mut cluster = Cluster::start(3, &[]);
    Sender::new(&cluster, "alice").send(&cluster, "bob", "before");
    fs::remove_dir_all(kill_and_get_log(&mut cluster, 2)).unwrap();
    let (authority, hidden_key) = (cluster.keys().join("ca.key"), cluster.folder().join("safe"));
    fs::rename(&authority, &hidden_key).unwrap();
    cluster.restart(2);
    await_log_text(&cluster, 2, "node 1: it has no ca.key; node 2: it has no ca.key");
    await_voters(&cluster, 0, ["1", "2", "3"]);

    cluster.kill(1);
    fs::rename(&hidden_key, &authority).unwrap();
    await_log_text(&cluster, 2, "node 1: no leader is available");
    assert!(!cluster.data(2).join("successor.toml").exists());

    cluster.restart(1);
    await_voters(&cluster, 2, ["1", "2", "4"]);
    assert_eq!(cluster.await_equal_states()["counts"]["messages"], 1);
}

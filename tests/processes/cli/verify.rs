//! Tests startup verification of a store whose engine lost durable data, as sled may on power loss.

use std::fs;
use std::path::Path;
use std::process::Output;

use roost_storage::engine::{self, Change, EngineKind};
use tempfile::TempDir;

use crate::node::{Node, SETTINGS};
use crate::programs::{failure, run};

fn write_config(folder: &TempDir, settings: &str) {
    fs::write(folder.path().join("roost.toml"), settings).unwrap();
}

/// Simulates a reboot.
fn simulate_reboot(folder: &TempDir) {
    let boot = folder.path().join("roost-data/boot");
    let known = fs::read_to_string(&boot).unwrap();
    let current = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    assert_eq!(known.trim(), current.trim());
    fs::write(boot, "another").unwrap();
}

fn delete_last_record(folder: &Path) {
    let engine = engine::open(EngineKind::Sled, &folder.join("roost-data/shards/0/engine"));
    let engine = engine.unwrap();
    let (key, _) = engine.scan_back(&[], &[0xff; 64], 1).unwrap().pop().unwrap();
    engine.write(vec![Change::Delete(key)]).unwrap();
    engine.flush().unwrap();
}

fn serve(folder: &TempDir) -> Output {
    run(folder.path(), &[&["serve"], &SETTINGS[..]].concat())
}

#[test]
fn a_sled_store_is_verified_after_a_reboot() {
    let folder = TempDir::new().unwrap();
    write_config(&folder, "engine = 'sled'\n");
    let node = Node::start_in(folder);
    node.lines(&["send", "--as", "alice", "--to", "bob", "hi"]);
    let folder = node.stop();
    simulate_reboot(&folder);
    let folder = Node::start_in(folder).stop();

    delete_last_record(folder.path());
    let folder = Node::start_in(folder).stop();
    simulate_reboot(&folder);
    for _ in 0..2 {
        let why = failure(&serve(&folder));
        assert!(why.contains("does not hold what its newest checkpoint says"), "{why}");
    }

    write_config(&folder, "verify_store = false\n");
    let folder = Node::start_in(folder).stop();
    write_config(&folder, "verify_store = true\n");
    failure(&serve(&folder));
}

#[test]
fn a_fjall_store_is_verified_on_request() {
    let folder = TempDir::new().unwrap();
    write_config(&folder, "verify_store = true\n");
    let node = Node::start_in(folder);
    node.lines(&["send", "--as", "alice", "--to", "bob", "hi"]);
    let folder = Node::start_in(node.stop()).stop();
    assert!(!folder.path().join("roost-data/boot").exists());
}

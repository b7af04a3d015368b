//! Tests what a node verifies as it starts: that sled has lost nothing, and that its directory is encrypted.

use std::fs;
use std::path::Path;
use std::process::Output;

use roost_storage::engine::sled::SledEngine;
use roost_storage::engine::{self, Change, EngineKind};
use tempfile::TempDir;

use crate::node::{Node, SETTINGS};
use crate::programs::{failure, run};

fn write_config(folder: &TempDir, settings: &str) {
    fs::write(folder.path().join("roost.toml"), settings).unwrap();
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
fn a_sled_store_that_lost_a_record_is_rebuilt_or_refused() {
    let folder = TempDir::new().unwrap();
    write_config(&folder, "engine = 'sled'\n");
    let node = Node::start_in(folder);
    node.lines(&["send", "--as", "alice", "--to", "bob", "hi"]);
    let folder = node.stop();
    let (engine, state) = ("roost-data/shards/0/engine/sled", "roost-data/shards/0/state");
    assert!(!SledEngine::was_interrupted(&folder.path().join(engine)));
    delete_last_record(folder.path());
    let node = Node::start_in(folder);
    assert!(node.lines(&["check"])[0].contains("is intact"));
    assert!(node.lines(&["tail", "--as", "bob", "--once"]).iter().any(|it| it.ends_with("hi")));

    let folder = node.stop();
    fs::remove_dir_all(folder.path().join(state)).unwrap();
    delete_last_record(folder.path());
    for _ in 0..2 {
        let why = failure(&serve(&folder));
        assert!(why.contains("does not hold what its newest checkpoint says"), "{why}");
    }
    write_config(&folder, "verify_store = false\n");
    Node::start_in(folder).stop();
}

#[test]
fn a_directory_without_fscrypt_is_refused_on_request_before_anything_is_written() {
    let folder = TempDir::new().unwrap();
    write_config(&folder, "require_encryption = true\n");
    assert!(failure(&serve(&folder)).contains("fscrypt does not encrypt"));
    assert!(!folder.path().join("roost-data").exists());
}

//! The index's files: restarts, damage, other versions and histories, a full disk, and the purge of deleted text.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use roost_search::{Options, Space, State, Worker};
use roost_storage::command::Command;
use xxhash_rust::xxh3::xxh3_64;

use crate::node::{DAY_MS, Node, StopMode};

/// A stopped node whose saved index has two messages.
fn saved(change: impl FnOnce(&mut Options)) -> Node {
    let mut node = Node::new(change);
    node.send("ann", "bob", ["kept word", "secret word"]);
    node.stop(StopMode::Shutdown);
    assert!(node.stored_terms().contains("secret"));
    node
}

/// Like [`saved`], but the node is running.
fn running(change: impl FnOnce(&mut Options)) -> Node {
    let mut node = saved(change);
    node.start();
    node.settle();
    node
}

/// All files, in the order of their paths.
fn files(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut all: Vec<_> =
        paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    all.sort();
    all
}

fn largest_file(node: &Node) -> PathBuf {
    files(&node.folder()).into_iter().max_by_key(|path| path.metadata().unwrap().len()).unwrap()
}

/// Changes a byte in place, so that a mapping of the file stays valid.
fn flip(path: &Path) {
    use std::os::unix::fs::FileExt as _;
    let bytes = fs::read(path).unwrap();
    let (file, middle) = (fs::File::options().write(true).open(path).unwrap(), bytes.len() / 2);
    file.write_at(&[!bytes.get(middle).unwrap_or(&0)], middle as u64).unwrap();
}

/// Starts a node that must build its index; returns the problem that it reports meanwhile.
fn rebuilds(node: &mut Node) -> Option<String> {
    node.start();
    let status = node.index.status();
    assert_eq!((status.state, node.is_complete()), (State::Building, false));
    node.settle();
    assert_eq!(node.bodies("word"), ["secret word", "kept word"]);
    assert!(node.is_complete() && node.index.status().problem.is_none());
    status.problem
}

#[test]
fn a_saved_index_is_used_without_reading_the_store() {
    let mut node = saved(|_| {});
    node.start();
    let before = node.store.records_read();
    node.settle();
    assert_eq!((node.store.records_read(), node.is_complete()), (before, true));
    assert_eq!(node.bodies("word").len(), 2);
}

#[test]
fn a_missing_index_is_built() {
    let mut node = saved(|_| {});
    fs::remove_dir_all(node.folder()).unwrap();
    assert_eq!(rebuilds(&mut node), None);
}

#[test]
fn damage_to_any_file_causes_a_rebuild() {
    let damages: [fn(&Path); 3] =
        [flip, |path| fs::write(path, "?").unwrap(), |path| fs::remove_file(path).unwrap()];
    let mut node = saved(|_| {});
    for (damage, index) in
        damages.iter().flat_map(|damage| (0..20).map(move |index| (damage, index)))
    {
        let Some(path) = files(&node.folder()).into_iter().nth(index) else { continue };
        damage(&path);
        let is_missing = !node.folder().join("manifest").exists();
        assert_eq!(rebuilds(&mut node).is_none(), is_missing, "{}", path.display());
        node.stop(StopMode::Shutdown);
    }
}

#[test]
fn the_manifest_is_pinned_and_another_version_is_rebuilt() {
    let mut node = saved(|_| {});
    let path = node.folder().join("manifest");
    let text = fs::read_to_string(&path).unwrap();
    let (_, json) = text.split_once('\n').unwrap();
    let mut fields: serde_json::Value = serde_json::from_str(json).unwrap();
    assert!(fields["format"].take().as_str().unwrap().starts_with("2; Unicode "), "{json}");
    assert!(fields["segments"][0]["checksum"].take().is_u64());
    assert!(fields["mark"][1].take().is_u64());
    let segments = serde_json::json!([{ "number": 1, "checksum": null, "deleted": [] }]);
    let expected = serde_json::json!({ "format": null, "covered": 2, "seen": 2, "mark": [1, null], "segments": segments });
    assert_eq!(fields, expected);

    let json = json.replace("\"2; Unicode", "\"3; Unicode");
    fs::write(path, format!("{:016x}\n{json}", xxh3_64(json.as_bytes()))).unwrap();
    assert_eq!(rebuilds(&mut node).unwrap(), "it is of another version");
}

#[test]
fn a_scrub_finds_damage_while_the_node_runs() {
    let mut node = running(|_| {});
    flip(&largest_file(&node));
    node.index.verify();
    node.settle();
    assert_eq!((node.index.status().repairs, node.bodies("word").len()), (1, 2));
    node.restart(StopMode::Kill);
    node.settle();
    assert_eq!((node.index.status().repairs, node.is_complete()), (0, true));
}

#[test]
fn an_index_that_is_deleted_while_the_node_runs_is_built_again() {
    let mut node = running(|_| {});
    fs::remove_dir_all(node.folder()).unwrap();
    node.settle();
    assert_eq!((node.index.status().repairs, node.bodies("word").len()), (1, 2));
    assert!(node.stored_terms().contains("secret"));
}

/// A restored cluster gives the lost messages' sequences and log indexes to others.
#[test]
fn an_index_of_another_history_is_discarded() {
    for entries in [0, 3] {
        let lost = saved(|_| {});
        let mut restored = Node::new(|_| {});
        if entries > 0 {
            restored.run(vec![Command::BeginEpoch { id: 2 }]);
        }
        (0..entries).for_each(|_| restored.send("ann", "bob", ["other word"]));
        restored.stop(StopMode::Shutdown);
        fs::remove_dir_all(restored.folder()).unwrap();
        fs::rename(lost.folder(), restored.folder()).unwrap();
        restored.start();
        restored.settle();
        assert_eq!((restored.index.status().repairs, restored.bodies("word").len()), (1, entries));
        assert!(!restored.stored_terms().contains("secret"));
    }
}

#[test]
fn a_build_shows_progress_takes_active_conversations_first_and_resumes() {
    let mut node = Node::new(|options| options.batch_messages = 20);
    node.disable();
    (0..50).for_each(|n| node.send("ann", &format!("u{n}"), ["old"; 4]));
    node.now_ms += 30 * DAY_MS;
    node.send("ann", "bob", ["recent"]);
    node.store.checkpoint().unwrap();
    node.enable();
    let mut percent = 0;
    while node.index.status().messages < 100 {
        node.indexer().step().unwrap();
        let status = node.index.status();
        assert!((percent..100).contains(&status.percent) && !node.is_complete(), "{status:?}");
        assert_eq!(node.bodies("recent").len(), usize::from(status.messages > 0));
        percent = status.percent;
    }
    assert!(percent >= 40, "{percent}");
    node.restart(StopMode::Kill);
    assert!(node.index.status().messages > 80 && !node.is_complete());
    node.settle();
    assert_eq!((node.index.status().messages, node.bodies("old").len()), (201, 200));
}

#[test]
fn deleted_text_leaves_the_files_when_it_is_due() {
    let mut node = running(|options| options.purge_after = Duration::from_millis(200));
    node.recall("ann", "bob", 2);
    assert_eq!(node.bodies("word"), ["kept word"]);
    std::thread::sleep(node.options.purge_after);
    // Its age counts from the recall, not from when the indexer learns of it.
    assert!(node.index.status().purge_age >= node.options.purge_after);
    node.settle();
    assert_eq!(Vec::from_iter(node.stored_terms()), ["ann", "kept", "word"]);
    assert!(node.index.status().purge_age.is_zero());
}

#[test]
fn a_restart_does_not_put_off_a_purge() {
    let mut node = running(|_| {});
    node.recall("ann", "bob", 2);
    node.settle();
    assert!(node.stored_terms().contains("secret"), "it is not due yet");
    node.restart(StopMode::Shutdown);
    node.settle();
    assert!(!node.stored_terms().contains("secret"));
}

#[test]
fn what_is_deleted_during_a_merge_is_purged_by_the_next() {
    let mut node = running(|options| options.purge_after = Duration::ZERO);
    node.recall("ann", "bob", 1);
    node.indexer().step().unwrap();
    node.recall("ann", "bob", 2);
    node.indexer().step().unwrap();
    assert!(node.indexer().finish_merge(true).unwrap());
    assert!(node.stored_terms().contains("secret") && !node.index.status().purge_age.is_zero());
    node.settle();
    assert_eq!(files(&node.folder()), [node.folder().join("manifest")]);
}

#[test]
fn an_index_that_misses_the_deadline_is_deleted() {
    let mut node = running(|options| options.purge_deadline = Duration::ZERO);
    node.recall("ann", "bob", 2);
    node.settle();
    assert_eq!((node.index.status().repairs, node.bodies("word").len()), (1, 1));
    assert!(!node.stored_terms().contains("secret"));
}

#[test]
fn a_nearly_full_disk_pauses_a_build_but_no_purge() {
    let mut node = running(|options| options.purge_after = Duration::ZERO);
    node.index.set_space(Space::NearlyFull);
    node.recall("ann", "bob", 2);
    node.settle();
    assert!(!node.stored_terms().contains("secret"));
    node.index.rebuild();
    node.settle();
    assert_eq!((node.index.status().state, node.is_complete()), (State::Paused, false));
    node.index.set_space(Space::Ample);
    node.settle();
    assert_eq!((node.bodies("word").len(), node.is_complete()), (1, true));
}

#[test]
fn a_folder_that_cannot_be_written_is_tried_again() {
    let mut node = Node::new(|_| {});
    node.disable();
    node.send("ann", "bob", ["before"]);
    let obstacle = node.folder();
    fs::write(&obstacle, "").unwrap();
    let (index, store) = (Arc::clone(&node.index), Arc::clone(&node.store));
    let _worker = Worker::start(index, store, obstacle.join("inner"), Options::default()).unwrap();
    let wait = |condition: &dyn Fn() -> bool| {
        let deadline = Instant::now() + Duration::from_secs(60);
        while !condition() {
            assert!(Instant::now() < deadline);
            std::thread::sleep(Duration::from_millis(5));
        }
    };
    wait(&|| node.index.status().state == State::Failed);
    node.send("ann", "bob", ["meanwhile"]);
    fs::remove_file(obstacle).unwrap();
    wait(&|| node.is_complete() && node.index.status().bytes > 0);
    assert_eq!([node.bodies("before"), node.bodies("meanwhile")].concat(), ["before", "meanwhile"]);
}

#[test]
fn a_worker_lets_changes_gather_until_a_search_or_until_there_are_many() {
    let mut node = Node::new(|_| {});
    node.disable();
    node.send("ann", "bob", ["first"]);
    let (index, store) = (Arc::clone(&node.index), Arc::clone(&node.store));
    let options = Options { gather_for: Duration::MAX, ..Options::default() };
    let _worker = Worker::start(Arc::clone(&index), store, node.folder(), options).unwrap();
    let await_pause = |messages| {
        let deadline = Instant::now() + Duration::from_secs(120);
        while index.status().messages < messages || index.indexing.pending().is_some() {
            assert!(Instant::now() < deadline, "{messages} messages");
            std::thread::sleep(Duration::from_millis(5));
        }
    };
    await_pause(1);
    // Steps that follow the build may still index the first of these.
    let has_gathered = |count: &u64| {
        node.send("ann", "bob", ["next"]);
        std::thread::sleep(Duration::from_millis(1_200));
        let status = index.status();
        status.messages < *count && status.lag.is_zero()
    };
    let count = (2..30).find(has_gathered).unwrap();
    assert!(index.is_outdated() && index.hurry());
    await_pause(count);
    for _ in 0..1_000 {
        node.send("ann", "bob", ["more"]);
    }
    await_pause(count + 1_000);
}

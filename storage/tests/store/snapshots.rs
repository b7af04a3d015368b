//! Snapshots under concurrent writes, on full disks, and after a panic.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;

use roost_storage::Fault;
use roost_storage::engine::Engine;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::sim::SimDisk;
use roost_storage::fs::{Disk as _, OpenMode};
use roost_storage::store::{OutgoingSnapshot, Store, StoreOptions};

use crate::pausing::PausingEngine;
use crate::support::*;

/// Reads the rest of a snapshot in odd-sized chunks.
fn read_to_end(store: &Store, snapshot: &mut OutgoingSnapshot) -> Vec<u8> {
    let mut bytes = Vec::new();
    loop {
        let part = store.read_snapshot(snapshot, 9_999).unwrap();
        if part.is_empty() {
            return bytes;
        }
        bytes.extend(part);
    }
}

fn files(disk: &SimDisk) -> Vec<String> {
    disk.list(Path::new(DIR)).unwrap()
}

/// A new node with this snapshot installed.
fn installed(bytes: &[u8]) -> Node {
    let node = Node::new();
    let path = node.store.incoming_snapshot_path();
    node.disk.open(&path, OpenMode::CreateNew).unwrap().write_at(0, bytes).unwrap();
    node.store.import_snapshot(&path).unwrap();
    assert!(files(&node.disk).is_empty(), "the file takes room: {:?}", files(&node.disk));
    node
}

#[test]
fn entries_and_checkpoints_continue_while_a_snapshot_is_read() {
    let options = StoreOptions { dirty_bytes: 100_000, ..StoreOptions::default() };
    let mut node = Node::with(Arc::new(MemoryEngine::whole()), options);
    let store = Arc::clone(&node.store);
    let checkpoints = thread::spawn(move || {
        while store.wait_for_pressure() {
            store.checkpoint().unwrap();
        }
    });
    let group = node.group("alice", &["bob"]);
    node.run(send("alice", &group, "first", &"x".repeat(30_000))).unwrap();
    node.store.checkpoint().unwrap();
    let then = node.store.digest();

    let mut snapshot = node.store.open_snapshot().unwrap();
    let mut bytes = node.store.read_snapshot(&mut snapshot, 10_000).unwrap();
    assert_eq!(bytes.len(), 10_000);
    // Far more than may be dirty: without checkpoints this would wait for ever.
    for n in 0..2_000 {
        node.run(send("alice", &group, &format!("c{n}"), "some text that is short")).unwrap();
    }
    let other = node.store.open_snapshot().unwrap();
    assert!(other.state.applied > snapshot.state.applied);
    bytes.extend(read_to_end(&node.store, &mut snapshot));
    node.store.stop();
    checkpoints.join().unwrap();

    assert!(files(&node.disk).is_empty(), "the state was written once more");
    let copy = installed(&bytes);
    assert_eq!(copy.store.digest(), then);
    assert_eq!(copy.store.recount().unwrap().1, then.1);
}

#[test]
fn a_snapshot_has_the_same_bytes_from_every_engine() {
    let engines: [Arc<dyn Engine>; 2] =
        [Arc::new(MemoryEngine::new()), Arc::new(PausingEngine::default())];
    let snapshots = engines.map(|engine| {
        let mut node = Node::with(engine, options());
        let group = node.group("alice", &["bob"]);
        for n in 0..20 {
            node.run(send("bob", &group, &format!("c{n}"), &"x".repeat(20_000))).unwrap();
        }
        let mut snapshot = node.store.open_snapshot().unwrap();
        // An open snapshot stays readable after a newer checkpoint unlinks its file.
        node.run(send("bob", &group, "more", "x")).unwrap();
        node.store.checkpoint().unwrap();
        assert!(files(&node.disk).is_empty(), "{:?}", files(&node.disk));
        read_to_end(&node.store, &mut snapshot)
    });
    assert!(snapshots[0].len() > 400_000);
    assert!(snapshots[0] == snapshots[1]);
    assert_eq!(installed(&snapshots[0]).queue("alice").len(), 21);
}

#[test]
fn a_disk_without_space_for_a_snapshot_file_leaves_the_store_as_it_was() {
    let mut node = Node::with(Arc::new(PausingEngine::default()), options());
    let group = node.group("alice", &["bob"]);
    node.store.checkpoint().unwrap();
    for after in 0..4 {
        node.disk.fill_at(node.disk.operations() + 1 + after);
        let refused = node.store.open_snapshot().expect_err("there is no room");
        assert!(matches!(refused, Fault::Io { .. }), "{refused}");
        assert!(files(&node.disk).is_empty(), "{after}: {:?}", files(&node.disk));
        node.disk.make_room();
        node.run(send("alice", &group, &format!("c{after}"), "hi")).unwrap();
        node.store.checkpoint().unwrap();
    }
    let mut snapshot = node.store.open_snapshot().unwrap();
    assert_eq!(
        installed(&read_to_end(&node.store, &mut snapshot)).store.digest(),
        node.store.digest()
    );
}

#[test]
fn a_reader_so_slow_that_the_disk_fills_up_is_given_up() {
    let mut node = Node::with(Arc::new(MemoryEngine::whole()), options());
    let group = node.group("alice", &["bob"]);
    let mut snapshot = node.store.open_snapshot().unwrap();
    node.store.read_snapshot(&mut snapshot, 10).unwrap();
    node.disk.fill_at(node.disk.operations() + 1);
    node.store.read_snapshot(&mut snapshot, 10).expect("nothing was written since");
    node.run(send("alice", &group, "c1", "hi")).unwrap();
    node.store.checkpoint().unwrap();
    let given_up = node.store.read_snapshot(&mut snapshot, 10).expect_err("it holds old data");
    assert!(matches!(given_up, Fault::Io { .. }), "{given_up}");
    assert_eq!(node.store.fault(), None);
}

#[test]
fn a_received_file_without_space_for_its_content_is_refused_and_the_store_continues() {
    let mut source = Node::new();
    source.group("alice", &["bob"]);
    let bytes = read_to_end(&source.store, &mut source.store.open_snapshot().unwrap());
    let node = Node::new();
    // The file's sync, and each check for free space.
    for after in 0..3 {
        let path = node.store.incoming_snapshot_path();
        node.disk.open(&path, OpenMode::CreateNew).unwrap().write_at(0, &bytes).unwrap();
        node.disk.fill_at(node.disk.operations() + 1 + after);
        let refused = node.store.check_snapshot(&path).expect_err("there is no room");
        assert!(matches!(refused, Fault::Io { .. }), "{refused}");
        node.disk.make_room();
        assert!(files(&node.disk).is_empty(), "{after}: {:?}", files(&node.disk));
        assert_eq!(node.store.fault(), None);
    }
}

#[test]
fn a_panic_in_the_middle_of_an_entry_leaves_no_half_of_it() {
    let engine = Arc::new(PausingEngine::default());
    let mut node = Node::with(Arc::<PausingEngine>::clone(&engine), options());
    let mut shadow = Node::new();
    for node in [&mut node, &mut shadow] {
        let group = node.group("alice", &["bob", "carol"]);
        node.store.checkpoint().unwrap();
        node.run(send("alice", &group, "c1", "one")).unwrap();
    }
    let halves = vec![leave("carol", "g-0-1"), register("zoe", "phone")];
    shadow.apply_at(5, halves);
    let entry = shadow.log.last().unwrap().clone();
    // The second command looks up an uncached user.
    engine.panics_at_get.store(true, Ordering::Relaxed);
    catch_unwind(AssertUnwindSafe(|| entry.apply(&node.store))).expect_err("it panics");
    assert!(node.store.fault().unwrap().contains("panic"), "{:?}", node.store.fault());
    assert!(matches!(node.store.checkpoint(), Err(Fault::Stopped(_))), "what a node does last");

    node.log.push(entry);
    node.reopen();
    assert_eq!(node.store.digest(), shadow.store.digest());
    assert_eq!(node.queue("bob"), shadow.queue("bob"));
}

#[test]
fn after_a_panic_in_a_checkpoint_there_is_no_other_one() {
    let engine = Arc::new(PausingEngine::default());
    let mut node = Node::with(Arc::<PausingEngine>::clone(&engine), options());
    node.group("alice", &["bob"]);
    engine.panics_at_write.store(true, Ordering::Relaxed);
    catch_unwind(AssertUnwindSafe(|| node.store.checkpoint())).expect_err("it panics");
    // It would contain only later changes, but claim to be complete.
    assert!(matches!(node.store.checkpoint(), Err(Fault::Stopped(_))));
    let before = node.store.digest();
    node.reopen();
    assert_eq!(node.store.digest(), before);
    assert_eq!(node.store.recount().unwrap().1, before.1);
}

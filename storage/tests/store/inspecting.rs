//! Tests `Store::inspect`, which reports storage usage and inconsistencies.

use std::sync::Arc;

use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::sled::SledEngine;
use roost_storage::engine::{Change, Engine};
use roost_storage::model::LogPosition;
use roost_storage::store::Inspection;

use crate::support::*;

/// A node with one long and one short conversation.
fn populated_node(engine: Arc<dyn Engine>) -> (Node, String) {
    let mut node = Node::with(engine, options());
    let (busy, calm) = (node.group("alice", &["bob"]), node.group("carol", &["dave"]));
    for n in 0..300 {
        node.run(send("alice", &busy, &n.to_string(), "hello there")).unwrap();
    }
    node.run(send("carol", &calm, "1", "hi")).unwrap();
    (node, busy)
}

#[test]
fn space_is_reported_by_kind_by_conversation_and_by_user() {
    let folder = tempfile::tempdir().unwrap();
    let engines: [Arc<dyn Engine>; 2] =
        [Arc::new(MemoryEngine::new()), Arc::new(SledEngine::open(folder.path()).unwrap())];
    for engine in engines {
        let (node, busy) = populated_node(engine);
        let Inspection { applied, counts, wrong, kinds, conversations, users } =
            node.store.inspect().unwrap();
        assert_eq!((applied, wrong), (node.store.applied_state().applied, None));
        assert_eq!(counts, node.store.counts());
        let stored = |name: &str| kinds.iter().find(|(kind, _)| *kind == name).unwrap().1;
        assert!(stored("messages").bytes > 300 * 11 && stored("notes").records == 0);
        assert_eq!(stored("users").records, 4);
        let names: Vec<&str> = conversations.iter().map(|(id, _)| id.as_str()).collect();
        assert_eq!((names[0], names.len()), (&*busy, 2));
        let all: u64 = conversations.iter().map(|(_, share)| share.bytes).sum();
        assert_eq!(all, stored("messages").bytes);
        assert_eq!(users.len(), 4);
    }
}

#[test]
fn what_is_missing_is_found_and_the_store_continues() {
    let (mut node, busy) = populated_node(Arc::new(MemoryEngine::new()));
    node.store.checkpoint().unwrap();
    // Keys start with a two-byte shard ID; queues are table 2.
    let (start, end) = ([0, 0, 2], [0, 0, 3]);
    let (lost, _) = node.engine.scan(&start, &end, 1).unwrap().remove(0);
    node.engine.write(vec![Change::Delete(lost)]).unwrap();
    let Inspection { applied, wrong, .. } = node.store.inspect().unwrap();
    assert!(wrong.is_some_and(|wrong| wrong.contains("queue")), "one is gone");
    assert!(matches!(applied, Some(LogPosition { index, .. }) if index > 300));
    node.run(send("alice", &busy, "more", "still there")).unwrap();
}

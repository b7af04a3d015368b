//! Edge cases: the boundary between the hot and cold tiers, and both sides of each limit.

use std::sync::Arc;

use crate::commands::refused;
use crate::support::*;
use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::messages::HistoryRange;

/// Checkpoints unrelated messages until earlier data is only on disk.
fn flush_hot_tier(node: &mut Node) {
    for _ in 0..3 {
        let name = format!("other {}", node.log.len());
        node.run(send_to("yan", "zoe", &name, "hi")).unwrap();
        node.store.checkpoint().unwrap();
    }
}

#[test]
fn a_reader_of_a_channel_who_is_in_memory_still_does_not_send_to_it() {
    let mut node = Node::new();
    let created = node.run(create("alice", ConversationKind::Channel, &["bob"], "make"));
    let Ok(Reply::Created { conversation: id, .. }) = created else { panic!("{created:?}") };
    node.run(send("alice", id.as_str(), "1", "news")).unwrap();
    node.run(read("bob", id.as_str(), 1)).unwrap();
    let answer = refused(&mut node, send("bob", id.as_str(), "1", "an opinion"));
    assert!(matches!(answer, Rejection::Forbidden(_)), "{answer:?}");
}

#[test]
fn one_client_id_does_not_change_two_messages() {
    let mut node = Node::new();
    let id = node.group("alice", &["bob"]);
    for n in ["1", "2", "3"] {
        node.run(send("alice", &id, n, "hi")).unwrap();
    }
    node.run(recall("alice", &id, 1, "r")).unwrap();
    assert_eq!(refused(&mut node, recall("alice", &id, 2, "r")), Rejection::ClientIdReused);
    node.run(edit("alice", &id, 2, "e", "ho")).unwrap();
    assert_eq!(refused(&mut node, edit("alice", &id, 3, "e", "ho")), Rejection::ClientIdReused);
}

#[test]
fn a_list_in_pages_skips_nothing_where_stored_memberships_ended_and_new_ones_began() {
    let mut node = Node::new();
    let groups = |node: &mut Node, count| -> Vec<String> {
        (0..count).map(|_| node.group("alice", &["bob"])).collect()
    };
    let old = groups(&mut node, 5);
    flush_hot_tier(&mut node);
    for id in &old[..2] {
        node.run(Command::Leave { user: user("bob"), conversation: conversation(id) }).unwrap();
    }
    let new = groups(&mut node, 2);
    let mut listed: Vec<String> = Vec::new();
    loop {
        let after = listed.last().map(|last| conversation(last));
        let (page, more) = node.store.conversations(&user("bob"), after.as_ref(), 2, 0).unwrap();
        listed.extend(page.iter().map(|each| each.id.to_string()));
        if !more {
            break;
        }
    }
    assert_eq!(listed, [&old[2..], &new].concat());
}

#[test]
fn a_snapshot_removes_a_message_that_was_recalled_elsewhere() {
    let mut source = Node::new();
    let id = source.group("alice", &["bob"]);
    source.run(send("alice", &id, "1", "a secret")).unwrap();
    flush_hot_tier(&mut source);
    let behind = source.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    let shown = || {
        let page = behind.store.history(&conversation(&id), HistoryRange::Newest, 9, 0);
        page.unwrap().messages.len()
    };
    assert_eq!(shown(), 1, "and kept for the next reader");
    source.run(recall("alice", &id, 1, "r")).unwrap();
    flush_hot_tier(&mut source);
    let snapshot = source.store.export_snapshot().unwrap();
    let path = behind.store.incoming_snapshot_path();
    copy(&source.disk, &snapshot.path, &behind.disk, &path);
    behind.store.import_snapshot(&path).unwrap();
    assert_eq!(shown(), 0);
}

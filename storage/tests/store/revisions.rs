//! Edits, recalls and read receipts.

use std::sync::Arc;

use crate::commands::refused;
use crate::support::*;
use roost_storage::command::{Attempt, Command, Rejection, Reply};
use roost_storage::conversations::ConversationKind;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::messages::{HistoryRange, MAX_BODY_BYTES, Target};
use roost_storage::receipts::MAX_MEMBERS_TOLD_OF_READS;

/// A group of alice and bob, in which alice said "hi".
fn group_with_message() -> (Node, String) {
    let mut node = Node::new();
    let id = node.group("alice", &["bob"]);
    node.run(send("alice", &id, "1", "hi")).unwrap();
    (node, id)
}

fn bodies(node: &Node, id: &str) -> Vec<String> {
    let page = node.store.history(&conversation(id), HistoryRange::Newest, 50, node.store.now_ms());
    let body = |body: &[u8]| String::from_utf8_lossy(body).into_owned();
    page.unwrap().messages.iter().map(|message| body(&message.body)).collect()
}

#[test]
fn an_edit_reaches_every_queue_and_changes_the_message_wherever_it_is_read() {
    let (mut node, id) = group_with_message();
    let edited = node.run_at(900, edit("alice", &id, 1, "2", "hello"));
    assert_eq!(edited, Ok(Reply::Revised { seq: 3, at_ms: 900 }));
    for who in ["alice", "bob"] {
        let queue = node.queue(who);
        assert_eq!(
            queue[1..],
            [format!("2 {id}#1 alice: hello"), format!("3 {id}#1 edited: hello")]
        );
    }
    assert_eq!(bodies(&node, &id), ["hello"]);
}

#[test]
fn a_recalled_message_leaves_nothing_to_read() {
    let (mut node, id) = group_with_message();
    node.run(edit("alice", &id, 1, "2", "hello")).unwrap();
    node.run(recall("alice", &id, 1, "3")).unwrap();
    let queue = node.queue("bob");
    let gone = |seq| format!("{seq} {id}#1 of alice recalled");
    assert_eq!(queue[1..], [gone(2), gone(3), gone(4)]);
    assert!(bodies(&node, &id).is_empty());
    let missing = Rejection::NotFound("message".to_owned());
    assert_eq!(refused(&mut node, edit("alice", &id, 1, "4", "again")), missing);
    assert_eq!(refused(&mut node, recall("alice", &id, 1, "5")), missing);
}

#[test]
fn a_change_outlives_checkpoints_restarts_and_snapshots_of_what_it_changed() {
    let (mut node, id) = group_with_message();
    node.run(send("alice", &id, "2", "second")).unwrap();
    for round in 0..4 {
        // Read first, so that the message is cached when it changes.
        assert_eq!(bodies(&node, &id).len(), 2);
        node.store.checkpoint().unwrap();
        node.run(edit("alice", &id, 1, &format!("e{round}"), &format!("hi {round}"))).unwrap();
        assert_eq!(bodies(&node, &id), [format!("hi {round}"), "second".to_owned()]);
    }
    node.run(recall("alice", &id, 2, "r")).unwrap();
    for _ in 0..3 {
        // Append an entry, so that the checkpoint is not empty.
        node.run(send_to("bob", "bob", &node.log.len().to_string(), "note")).unwrap();
        node.store.checkpoint().unwrap();
        assert_eq!(bodies(&node, &id), ["hi 3"]);
    }
    node.reopen();
    assert_eq!(bodies(&node, &id), ["hi 3"]);
    let other = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    assert_eq!(bodies(&other, &id), ["hi 3"]);
    assert_eq!(other.store.digest(), node.store.digest());
}

#[test]
fn the_next_checkpoint_removes_edited_and_recalled_text_from_the_engine() {
    let mut node = Node::new();
    let id = node.group("alice", &["bob"]);
    let secrets = ["first", "second", "third", "fourth"].map(|name| format!("the {name} secret"));
    // Long enough for two segments. The next message goes into the second.
    let long = "-".repeat(20_000);
    for (n, secret) in secrets.iter().enumerate() {
        let body = if n < 2 { format!("{secret}{long}") } else { secret.clone() };
        node.run(send("alice", &id, &format!("s{n}"), &body)).unwrap();
    }
    node.store.checkpoint().unwrap();
    node.run(edit("alice", &id, 2, "e", "the edited secret")).unwrap();
    node.store.checkpoint().unwrap();
    let kept = secrets.iter().map(|secret| node.contains_text(secret));
    assert_eq!(kept.collect::<Vec<_>>(), [true, false, true, true]);
    assert!(node.contains_text("edited secret"));
    for seq in [1, 2, 4] {
        node.run(recall("alice", &id, seq, &format!("r{seq}"))).unwrap();
    }
    node.run(send("alice", &id, "last", "after it")).unwrap();
    node.store.checkpoint().unwrap();
    let kept = secrets.iter().map(|secret| node.contains_text(secret));
    assert_eq!(kept.collect::<Vec<_>>(), [false, false, true, false]);
    assert!(!node.contains_text("edited secret"));
    assert_eq!(bodies(&node, &id), [&*secrets[2], "after it"]);
    let (applied, digest, _) = node.store.recount().unwrap();
    assert_eq!((applied, digest), node.store.digest());
}

#[test]
fn a_repeated_change_has_its_first_answer_and_no_further_effect() {
    let (mut node, id) = group_with_message();
    let first = node.run_at(900, edit("alice", &id, 1, "2", "hello")).unwrap();
    let tail = node.queue("bob").len();
    let mut again = edit("alice", &id, 1, "2", "hello");
    if let Command::Revise { attempt, .. } = &mut again {
        *attempt = Attempt(2);
    }
    assert_eq!(node.run_at(950, again), Ok(first));
    assert_eq!(node.queue("bob").len(), tail);
    for other in [
        edit("alice", &id, 1, "2", "other"),
        recall("alice", &id, 1, "2"),
        send("alice", &id, "2", "hello"),
    ] {
        assert_eq!(refused(&mut node, other), Rejection::ClientIdReused);
    }
}

#[test]
fn only_the_sender_edits_and_who_runs_the_group_takes_back() {
    let (mut node, id) = group_with_message();
    node.run(send("bob", &id, "1", "ho")).unwrap();
    let forbidden = |why| matches!(why, Rejection::Forbidden(_));
    assert!(forbidden(refused(&mut node, edit("alice", &id, 2, "2", "x"))));
    assert!(forbidden(refused(&mut node, edit("bob", &id, 1, "2", "x"))));
    assert!(forbidden(refused(&mut node, recall("bob", &id, 1, "2"))));
    assert_eq!(refused(&mut node, recall("carol", &id, 1, "1")), Rejection::NotAMember);
    node.run(recall("alice", &id, 2, "3")).unwrap();
    assert_eq!(bodies(&node, &id), ["hi"]);
}

#[test]
fn what_is_not_there_does_not_change() {
    let (mut node, id) = group_with_message();
    let missing = |what: &str| Rejection::NotFound(what.to_owned());
    for seq in [0, 2, u64::MAX] {
        assert_eq!(refused(&mut node, edit("alice", &id, seq, "2", "x")), missing("message"));
    }
    assert_eq!(refused(&mut node, recall("alice", "g-9-9", 1, "2")), missing("conversation"));
    let long = "x".repeat(MAX_BODY_BYTES + 1);
    let refusal = refused(&mut node, edit("alice", &id, 1, "2", &long));
    assert!(matches!(refusal, Rejection::TooLarge(_)));
    let mut brief = send_as("alice", Target::Conversation(conversation(&id)), "3", 1, "brief");
    if let Command::Send { ttl_ms, .. } = &mut brief {
        *ttl_ms = Some(10);
    }
    node.run_at(1_000, brief).unwrap();
    let late = node.run_at(1_010, edit("alice", &id, 2, "4", "x"));
    assert_eq!(late, Err(missing("message")));
}

#[test]
fn the_members_of_a_small_group_learn_how_far_each_has_read() {
    let (mut node, id) = group_with_message();
    assert_eq!(node.run(read("bob", &id, 1)), Ok(Reply::Read { seq: 1 }));
    assert_eq!(node.run(read("bob", &id, 0)), Ok(Reply::Read { seq: 1 }), "it never goes back");
    for who in ["alice", "bob"] {
        assert_eq!(node.queue(who)[2..], [format!("3 bob read {id} up to 1")]);
    }
    let (list, _) = node.store.conversations(&user("bob"), None, 10, 0).unwrap();
    assert_eq!(list[0].read, 1);
    assert!(matches!(refused(&mut node, read("bob", &id, 2)), Rejection::BadRequest(_)));
    assert_eq!(refused(&mut node, read("carol", &id, 1)), Rejection::NotAMember);
}

#[test]
fn in_a_large_group_and_in_a_channel_reading_is_ones_own_affair() {
    let names: Vec<String> = (0..MAX_MEMBERS_TOLD_OF_READS).map(|n| format!("u{n}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut node = Node::new();
    let large = node.group("alice", &names);
    let channel = create("alice", ConversationKind::Channel, &["u1"], "channel");
    let Ok(Reply::Created { conversation: channel, .. }) = node.run(channel) else { panic!() };
    for id in [large.as_str(), channel.as_str()] {
        node.run(send("alice", id, id, "hi")).unwrap();
        let others = node.queue("alice").len();
        node.run(read("u1", id, 1)).unwrap();
        assert_eq!(
            node.queue("u1").last().unwrap().split_once(' ').unwrap().1,
            format!("u1 read {id} up to 1")
        );
        assert_eq!(node.queue("alice").len(), others);
    }
}

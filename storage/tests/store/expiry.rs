//! Messages past their lifetime, and those of deleted conversations: first hidden, then gone.

use std::sync::Arc;

use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::limits::STEP_COMMANDS;
use roost_storage::messages::HistoryRange;
use roost_storage::retention::{
    EXPIRED_KEPT_MS, ExpirySearch, MAX_EXPIRED_PER_COMMAND, ReleaseSearch,
};
use roost_storage::version;

use crate::due::{node_at_version, propose};
use crate::support::*;

fn send_with_ttl(ttl: u64, to: &str, name: &str, text: &str) -> Command {
    let mut command = send("alice", to, name, text);
    if let Command::Send { ttl_ms, .. } = &mut command {
        *ttl_ms = Some(ttl);
    }
    command
}

fn expire(id: &str, first: u64, last: u64) -> Command {
    Command::Expire { conversation: conversation(id), first, last }
}

/// Runs a full scan. Returns its step count and commands.
fn search(node: &Node, now_ms: u64) -> (usize, Vec<Command>) {
    let (mut search, mut steps, mut commands) = (ExpirySearch::default(), 0, Vec::new());
    while !search.has_ended() {
        commands.extend(node.store.view(|view| view.expired(&mut search, now_ms)).unwrap());
        steps += 1;
    }
    (steps, commands)
}

/// Runs the scan that deletes the messages of deleted conversations.
fn release_all(node: &mut Node) {
    let mut search = ReleaseSearch::default();
    while !search.has_ended() {
        let commands = node.store.view(|view| view.needless(&mut search, 0)).unwrap();
        propose(node, 0, commands);
    }
}

#[test]
fn what_expired_leaves_the_engine_and_no_reader_sees_a_difference() {
    let mut node = node_at_version(version::NEWEST);
    let id = node.group("alice", &["bob"]);
    node.run(send("alice", &id, "1", "it stays")).unwrap();
    node.run(send_with_ttl(1_000, &id, "2", "a short life")).unwrap();
    node.run(send_with_ttl(1_000, &id, "3", "another one")).unwrap();
    node.run(send_with_ttl(9_000_000, &id, "4", "a long life")).unwrap();
    node.run(edit("alice", &id, 3, "5", "an edited one")).unwrap();
    node.store.checkpoint().unwrap();
    let purge_ms = 1_000 + EXPIRED_KEPT_MS;
    assert_eq!(search(&node, purge_ms - 1), (1, vec![]));
    let (_, commands) = search(&node, purge_ms);
    assert_eq!(commands, [expire(&id, 2, 3)]);

    let mut expected_queue = node.queue("bob");
    node.run_at(purge_ms, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    for command in commands {
        assert_eq!(node.run_at(purge_ms, command), Ok(Reply::Deleted));
    }
    expected_queue
        .iter_mut()
        .filter(|item| item.contains("life") || item.contains("one"))
        .for_each(|item| {
            if !item.contains("long") {
                *item = format!("{} expired", item.split(' ').next().unwrap());
            }
        });
    assert_eq!(node.queue("bob"), expected_queue);
    node.store.checkpoint().unwrap();
    let texts = ["it stays", "a short life", "another one", "a long life", "an edited one"];
    assert_eq!(texts.map(|text| node.contains_text(text)), [true, false, false, true, false]);
    assert_eq!(search(&node, purge_ms), (1, vec![]));
    let (applied, digest, _) = node.store.recount().unwrap();
    assert_eq!((applied, digest), node.store.digest());
}

#[test]
fn a_clock_that_is_weeks_ahead_deletes_nothing() {
    const DAY: u64 = 24 * 60 * 60 * 1_000;
    let mut node = Node::new();
    node.run_at(DAY, activate_version(version::SETTLED_TIME)).unwrap();
    let id = node.group("alice", &["bob"]);
    node.run_at(DAY, send_with_ttl(30 * DAY, &id, "1", "thirty days")).unwrap();
    let expected_queue = node.queue("bob");
    // A leader with a wrong clock timestamps one message, and considers the other expired.
    node.run_at(41 * DAY, send("alice", &id, "2", "from afar")).unwrap();
    node.run_at(41 * DAY, expire(&id, 1, 1)).unwrap();
    node.run_at(DAY + 5, send("alice", &id, "3", "as before")).unwrap();
    assert_eq!(node.store.now_ms(), DAY + 5);
    assert_eq!(node.queue("bob")[..2], expected_queue);
    node.reopen();
    assert_eq!(node.queue("bob")[..2], expected_queue);
    // It is deleted once a majority confirms the time.
    node.run_at(41 * DAY, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    node.run_at(41 * DAY, expire(&id, 1, 1)).unwrap();
    node.store.checkpoint().unwrap();
    assert!(!node.contains_text("thirty days") && node.contains_text("from afar"));
}

#[test]
fn a_deleted_conversations_messages_leave_the_engine() {
    let mut node = node_at_version(version::NEWEST);
    let id = node.group("alice", &["bob"]);
    node.run(send("alice", &id, "1", "a secret")).unwrap();
    node.store.checkpoint().unwrap();
    node.run(delete(&id)).unwrap();
    node.store.checkpoint().unwrap();
    release_all(&mut node);
    node.store.checkpoint().unwrap();
    assert!(!node.contains_text("a secret"));
    node.store.recount().unwrap();
}

#[test]
fn an_expire_command_spares_unexpired_messages() {
    let mut node = Node::new();
    let id = node.group("alice", &["bob"]);
    node.run(send_with_ttl(1_000, &id, "1", "hi")).unwrap();
    node.run(expire(&id, 1, 1)).unwrap();
    let page = node.store.history(&conversation(&id), HistoryRange::Newest, 9, 0).unwrap();
    assert_eq!(page.messages[0].body, "hi");

    let missing = Rejection::NotFound("conversation".to_owned());
    assert_eq!(node.run(expire("g-9-9", 1, 1)), Err(missing));
    for (first, last) in [(0, 1), (1, 2), (2, 1), (1, MAX_EXPIRED_PER_COMMAND + 1)] {
        let refused = node.run(expire(&id, first, last));
        assert!(matches!(refused, Err(Rejection::BadRequest(_))), "{first} to {last}");
    }
}

#[test]
fn a_scan_finds_every_expired_message_in_steps() {
    let mut node = node_at_version(version::NEWEST);
    let count = STEP_COMMANDS + 1;
    let mut ids = Vec::new();
    for n in 0..count {
        ids.push(node.group("alice", &["bob"]));
        node.run(send_with_ttl(1, &ids[n], &n.to_string(), "hi")).unwrap();
    }
    node.store.checkpoint().unwrap();
    let (steps, commands) = search(&node, 1 + EXPIRED_KEPT_MS);
    assert_eq!((steps, commands.len()), (2, count));
    assert!(ids.iter().all(|id| commands.contains(&expire(id, 1, 1))));
}

#[test]
fn released_data_frees_disk_space_without_any_traffic() {
    const MESSAGES: usize = 32_000;
    const BODY: usize = 1_000;
    let folder = tempfile::tempdir().unwrap();
    let engine = Arc::new(FjallEngine::open(folder.path()).unwrap());
    let mut node = Node::with(engine, options());
    node.run(activate_version(version::NEWEST)).unwrap();
    let groups = [node.group("alice", &[]), node.group("alice", &[])];
    let mut noise = 1_u64;
    for n in 0..MESSAGES {
        // Incompressible data.
        let body = std::iter::repeat_with(|| {
            noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (noise >> 33) as u8 % 64 + 32
        });
        let body = String::from_utf8(body.take(BODY).collect()).unwrap();
        node.run(send("alice", &groups[n % 2], &n.to_string(), &body)).unwrap();
        if n % 8_000 == 0 {
            node.store.checkpoint().unwrap();
        }
    }
    node.run(Command::DeleteConversation { conversation: conversation(&groups[0]) }).unwrap();
    node.store.checkpoint().unwrap();
    let full = disk_usage(folder.path());
    assert!(!node.store.is_reclaim_due());
    release_all(&mut node);
    node.store.checkpoint().unwrap();
    assert!(node.store.is_reclaim_due());
    node.store.reclaim().unwrap();
    assert!(!node.store.is_reclaim_due());
    let freed = full.saturating_sub(disk_usage(folder.path()));
    assert!(freed > (MESSAGES / 2 * BODY * 9 / 10) as u64, "{freed} of {full} bytes are free");
    assert_eq!(node.store.recount().unwrap().1, node.store.digest().1);
}

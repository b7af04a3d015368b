//! Trimming queues to their limits.

use std::sync::Arc;

use roost_storage::command::{Command, Rejection, Retired};
use roost_storage::engine::Engine;
use roost_storage::messages::HistoryRange;
use roost_storage::queues::QueueBounds;
use roost_storage::retention::{RetentionLimits, TRIM_STEP, TrimSearch};
use roost_storage::store::{MetadataKey, NEWEST_VERSION, StoreOptions};
use roost_storage::version;

use crate::due::propose;
use crate::support::*;

const DAY: u64 = 24 * 60 * 60 * 1_000;

fn set_queue_limits(about: MetadataKey, items: Option<u64>, ms: Option<u64>) -> Command {
    Command::SetMetadata { about, value: Some(RetentionLimits { items, ms }.to_metadata()) }
}

fn new_node() -> Node {
    let mut node = Node::new();
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    node
}

fn bounds(node: &Node, who: &str) -> (u64, u64) {
    let QueueBounds { head, tail } = node.store.queue_bounds(&user(who)).unwrap();
    (head, tail)
}

/// Scans all queues and applies the resulting commands, like the leader.
fn trim(node: &mut Node, now_ms: u64) -> usize {
    let (mut search, mut count) = (TrimSearch::default(), 0);
    while !search.has_ended() {
        let commands = node.store.view(|view| view.overfull(&mut search, now_ms)).unwrap();
        count += commands.len();
        propose(node, now_ms, commands);
    }
    count
}

#[test]
fn queues_are_unlimited_by_default() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 0..20 {
        node.run(send("alice", &id, &n.to_string(), "hi")).unwrap();
    }
    assert_eq!(trim(&mut node, 1_000 * DAY), 0);
    node.run(set_queue_limits(MetadataKey::Queue(user("bob")), Some(5), None)).unwrap();
    assert_eq!(trim(&mut node, 0), 1);
    assert_eq!((bounds(&node, "alice"), bounds(&node, "bob")), ((1, 21), (17, 21)));
    assert_eq!(trim(&mut node, 0), 0, "nothing is trimmed twice");

    node.run(set_queue_limits(MetadataKey::Queues, Some(10), None)).unwrap();
    node.run(set_queue_limits(MetadataKey::Queue(user("bob")), None, None)).unwrap();
    node.run(send("bob", &id, "more", "ho")).unwrap();
    assert_eq!(trim(&mut node, 0), 1);
    assert_eq!((bounds(&node, "alice"), bounds(&node, "bob")), ((13, 22), (17, 22)));

    node.run(Command::SetMetadata { about: MetadataKey::Queue(user("bob")), value: None }).unwrap();
    node.run(set_queue_limits(MetadataKey::Queues, Some(1), None)).unwrap();
    assert_eq!(trim(&mut node, 0), 2);
    assert_eq!(node.queue("bob"), [format!("22 {id}#21 bob: ho")]);
    let history = node.store.history(&conversation(&id), HistoryRange::Newest, 100, 0).unwrap();
    assert_eq!(history.messages.len(), 21, "conversations keep their messages");
    assert_integrity(&node);
}

#[test]
fn trimming_by_age_removes_old_messages_and_the_items_between_them() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 1..=10 {
        node.run_at(n * DAY, send("alice", &id, &n.to_string(), "hi")).unwrap();
        node.run_at(n * DAY, add(by("alice"), &id, &[&format!("guest-{n}")])).unwrap();
    }
    node.run(set_queue_limits(MetadataKey::Queues, None, Some(3 * DAY))).unwrap();
    let (head, tail) = bounds(&node, "bob");
    trim(&mut node, 10 * DAY);
    assert_eq!(
        bounds(&node, "bob"),
        (tail - 6, tail),
        "{head} to {tail}: 3 days, and the preceding join"
    );
    assert!(node.queue("bob")[1].contains("#8"), "{:?}", node.queue("bob"));
    trim(&mut node, 100 * DAY);
    assert_eq!(bounds(&node, "bob"), (tail, tail), "the last join has no timestamp");
    node.run_at(100 * DAY, send("alice", &id, "new", "hi")).unwrap();
    trim(&mut node, 100 * DAY);
    assert_eq!(bounds(&node, "bob"), (tail, tail + 1));
    trim(&mut node, 104 * DAY);
    assert_eq!(bounds(&node, "bob"), (tail + 2, tail + 1), "nothing is left");
    node.run(send("alice", &id, "again", "hi")).unwrap();
    assert_eq!(bounds(&node, "bob"), (tail + 2, tail + 2), "sequence numbers continue");
    assert_integrity(&node);
}

fn check_trims_persist(engine: &mut dyn FnMut() -> Arc<dyn Engine>) {
    let mut node = Node::with(engine(), StoreOptions { dirty_bytes: 100_000, ..options() });
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    let id = node.group("alice", &["bob"]);
    node.run(set_queue_limits(MetadataKey::Queue(user("bob")), Some(100), None)).unwrap();
    for n in 0..30 {
        let sends = (0..400).map(|m| send("alice", &id, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(0, sends);
        if n % 13 == 12 {
            trim(&mut node, 0);
            let (head, tail) = bounds(&node, "bob");
            assert_eq!(tail - head, 99);
            node.store.checkpoint().unwrap();
            assert_eq!(node.queue("bob").len(), 100);
            assert_integrity(&node);
        }
    }
    let max = 12_000 / TRIM_STEP + 1;
    assert!((1..=max).contains(&(trim(&mut node, 0) as u64)));
    node.reopen();
    assert_integrity(&node);
    assert_eq!((bounds(&node, "alice"), node.queue("bob").len()), ((1, 12_001), 100));
    assert_integrity(&node.clone_by_snapshot(engine()));
}

#[test]
fn trims_survive_checkpoints_restarts_and_snapshots() {
    on_each_engine(check_trims_persist);
}

#[test]
fn a_trim_command_is_bounded_and_monotonic() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 0..2 * TRIM_STEP / 512 {
        let sends = (0..512).map(|m| send("alice", &id, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(0, sends);
    }
    let trim = |user_id: &str, head| Command::Retired(Retired::Trim { user: user(user_id), head });
    node.run(trim("bob", u64::MAX)).unwrap();
    assert_eq!(bounds(&node, "bob").0, TRIM_STEP + 1);
    node.run(trim("bob", 3)).unwrap();
    assert_eq!(bounds(&node, "bob").0, TRIM_STEP + 1);
    assert_eq!(node.run(trim("nobody", 3)), Err(Rejection::NotFound("user".to_owned())));
    assert!(matches!(
        Node::new().run(trim("bob", 3)),
        Err(Rejection::NotYet(version::QUEUE_TRIMMING))
    ));
    assert_integrity(&node);
}

//! Tests the expiry index and physical erasure, by searching the store's decompressed files for marker texts.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use roost_storage::command::{Actor, Command, Retired};
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::engine::fjall::testing::visit_contents;
use roost_storage::messages::HistoryRange;
use roost_storage::queues::ItemContent;
use roost_storage::reactions::UnusedReactionScan;
use roost_storage::retention::erasure::{Obstacle, Stage};
use roost_storage::retention::{
    EXPIRED_KEPT_MS, ExpirySearch, ReleaseSearch, Retention, TrimSearch,
};
use roost_storage::store::Store;
use roost_storage::version;

use crate::support::*;

/// A text that [`marks_in`] finds.
pub(crate) fn mark(number: u64) -> String {
    format!("<<{number}:{:x}>>", number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48)
}

/// The numbers of the marks in any table or blob file of a database.
pub(crate) fn marks_in(database: &Path) -> BTreeSet<u64> {
    let mut found = BTreeSet::new();
    visit_contents(&database.join("keyspaces"), &mut |_, content| {
        for rest in content.split(|byte| *byte == b'<') {
            let digits = rest.iter().take(12).take_while(|byte| byte.is_ascii_digit());
            let number = digits.fold(0, |number, digit| 10 * number + u64::from(digit - b'0'));
            found.extend(
                (number > 0 && rest.starts_with(&mark(number).as_bytes()[2..])).then_some(number),
            );
        }
    });
    found
}

/// The commands from one pass of each of the leader's scans.
pub(crate) fn due_commands(store: &Store, now_ms: u64) -> Vec<Command> {
    [due_deletions(store, now_ms), due_trims(store, now_ms)].concat()
}

pub(crate) fn due_deletions(store: &Store, now_ms: u64) -> Vec<Command> {
    let (mut expiry, mut release) = (ExpirySearch::default(), ReleaseSearch::default());
    let mut found =
        store.view(|view| Ok([view.erasures()?, view.expiry_migration_steps()?].concat())).unwrap();
    found.extend(store.view(|view| view.garbage_step()).unwrap());
    // Each step has its own view, as on a node: the view counts the step's read budget.
    while !expiry.has_ended() {
        found.extend(store.view(|view| view.expired(&mut expiry, now_ms)).unwrap());
    }
    while !release.has_ended() {
        found.extend(store.view(|view| view.needless(&mut release, now_ms)).unwrap());
    }
    found
}

pub(crate) fn due_trims(store: &Store, now_ms: u64) -> Vec<Command> {
    let (mut trim, mut found) = (TrimSearch::default(), Vec::new());
    while !trim.has_ended() {
        found.extend(store.view(|view| view.overfull(&mut trim, now_ms)).unwrap());
    }
    found
}

pub(crate) fn with_lifetime(mut send: Command, lifetime_ms: u64) -> Command {
    if let Command::Send { ttl_ms, .. } = &mut send {
        *ttl_ms = Some(lifetime_ms);
    }
    send
}

pub(crate) fn retain_for(id: &str, ttl_ms: u64) -> Command {
    Command::Retain {
        actor: Actor::Admin,
        conversation: conversation(id),
        retention: Retention::Ttl { ttl_ms },
    }
}

fn run_jobs(node: &mut Node, now_ms: u64) {
    node.run_at(now_ms, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    for _ in 0..100 {
        match due_commands(&node.store, now_ms) {
            found if found.is_empty() => return,
            found => drop(node.apply_at(now_ms, found)),
        }
    }
    panic!("the jobs keep finding {:?}", due_commands(&node.store, now_ms));
}

fn send_marker(sender: &str, id: &str, number: u64) -> Command {
    send(sender, id, &number.to_string(), &mark(number))
}

fn index_entries(node: &Node) -> usize {
    node.store.checkpoint().unwrap();
    node.engine.scan(&[0, 0, 13, 131], &[0, 0, 13, 133], usize::MAX).unwrap().len()
}

/// Runs a pass until it has ended or must wait.
fn advance(stage: &mut Stage, node: &Node, cutoff_ms: u64) -> Option<Obstacle> {
    while !stage.has_ended() {
        if let Some(obstacle) = stage.advance(&node.store, cutoff_ms).unwrap() {
            return Some(obstacle);
        }
    }
    None
}

#[test]
fn expiry_reads_only_what_is_due_and_needs_no_checkpoint() {
    let reads = [10, 1_000].map(|groups| {
        let mut node = Node::new();
        node.run(activate_version(version::NEWEST)).unwrap();
        for number in 1..=groups {
            let id = node.group("ann", &[]);
            node.run(send_marker("ann", &id, number)).unwrap();
        }
        node.store.checkpoint().unwrap();
        node.run(with_lifetime(send_marker("ann", "g-0-9", 9_999), 5_000)).unwrap();
        let before = node.store.records_read();
        for (now_ms, expected) in [(4_999, 0), (5_000, 1)] {
            let mut search = ExpirySearch::default();
            let found = node.store.view(|view| view.expired(&mut search, now_ms + EXPIRED_KEPT_MS));
            assert_eq!((found.unwrap().len(), search.has_ended()), (expected, true));
        }
        node.store.records_read() - before
    });
    assert_eq!(reads[0], reads[1]);
}

#[test]
fn the_index_gets_older_messages_across_restarts_and_loses_each_entry_with_its_content() {
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(version::EXPIRY_INDEX - 1)).unwrap();
        let ids: Vec<_> = (0..4).map(|_| node.group("ann", &["bob"])).collect();
        for number in 1..=1_200 {
            let sender = if number % 8 == 0 { "bob" } else { "ann" };
            node.run(with_lifetime(
                send_marker(sender, &ids[number as usize % 4], number),
                900_000,
            ))
            .unwrap();
        }
        node.run(activate_version(version::EXPIRY_INDEX)).unwrap();
        assert_eq!(advance(&mut Stage::default(), &node, 0), Some(Obstacle::Upgrade));
        node.run(with_lifetime(send("ann", &ids[0], "empty", ""), 900_000)).unwrap();
        node.run(Command::Retired(Retired::IndexExpiry)).unwrap();
        node.store.checkpoint().unwrap();
        node.reopen();
        let mut node = node.clone_by_snapshot(engine());
        (0..2).for_each(|_| drop(node.run(Command::Retired(Retired::IndexExpiry)).unwrap()));
        assert_eq!(index_entries(&node), 1_201);

        node.run(recall("ann", &ids[1], 1, "recall")).unwrap();
        node.run(delete(&ids[2])).unwrap();
        node.run(retain_for(&ids[3], 1_000)).unwrap();
        node.run(Command::Retired(Retired::DeleteUser {
            user: user("bob"),
            keeps_messages: false,
        }))
        .unwrap();
        run_jobs(&mut node, 100_000);
        assert_eq!(index_entries(&node), 1_201 - 1 - 300 - 300 - 150);
        run_jobs(&mut node, 900_000 + EXPIRED_KEPT_MS);
        assert_eq!(index_entries(&node), 0);
        assert!(!node.contains_text(&mark(4)) && !node.contains_text(&mark(1_197)));
        assert_integrity(&node);
    });
}

#[test]
fn a_deleted_conversation_loses_its_name_also_if_that_was_before_the_upgrade() {
    let mut node = Node::new();
    for (version, is_kept) in [(version::ERASURE - 1, true), (version::ERASURE, false)] {
        node.run(activate_version(version)).unwrap();
        run_jobs(&mut node, 0);
        let id = node.group("ann", &[]);
        node.run(delete(&id)).unwrap();
        assert_integrity(&node);
        assert_eq!(node.contains_text("a name"), is_kept);
    }
}

#[test]
fn a_pass_waits_for_pending_deletions_and_then_leaves_only_what_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Node::with(Arc::new(FjallEngine::open(folder.path()).unwrap()), options());
    node.run(activate_version(version::NEWEST)).unwrap();
    let [kept, deleted, retained] = [(); 3].map(|()| node.group("ann", &["bob"]));
    let sends = vec![
        send_marker("ann", &kept, 1),
        send_marker("ann", &kept, 2),
        send_marker("bob", &kept, 3),
        with_lifetime(send_marker("ann", &kept, 4), 1_000),
        send_marker("ann", &deleted, 5),
        send_marker("ann", &deleted, 6),
        send_marker("ann", &retained, 7),
    ];
    node.apply_at(1, sends);
    // Too many for a checkpoint to rewrite their segment when the one before them goes.
    node.apply_at(
        500_000,
        (100..120).map(|number| send_marker("ann", &retained, number)).collect(),
    );
    node.store.checkpoint().unwrap();
    assert_eq!(marks_in(folder.path()).len(), 27);

    let changes = vec![
        recall("ann", &kept, 1, "recall"),
        edit("ann", &kept, 2, "edit", &mark(120)),
        Command::Retired(Retired::DeleteUser { user: user("bob"), keeps_messages: false }),
    ];
    for commands in [changes, vec![delete(&deleted)], vec![retain_for(&retained, 400_000)]] {
        assert!(node.apply_at(500_000, commands).outcomes.iter().all(Result::is_ok));
        let mut stage = Stage::default();
        assert_eq!(advance(&mut stage, &node, 500_000), Some(Obstacle::Deletions));
        run_jobs(&mut node, 500_000);
        while advance(&mut stage, &node, 500_000).is_some() {
            assert!(!stage.awaits_leader());
        }
    }
    assert_eq!(marks_in(folder.path()), (100..=120).collect());
    node.reopen();
    assert_integrity(&node);
    let page = node.store.history(&conversation(&retained), HistoryRange::Newest, 99, 500_000);
    assert_eq!(page.unwrap().messages.len(), 20);
}

fn react(who: &str, id: &str, seq: u64, reaction: &str, on: bool) -> Command {
    let (user, conversation) = (user(who), conversation(id));
    Command::React { user, conversation, seq, reaction: reaction.into(), on }
}

fn erase_reactions(node: &mut Node) {
    let mut scan = UnusedReactionScan::begin(&node.store).unwrap();
    while !scan.has_ended() {
        for command in node.store.view(|view| view.unused_reactions(&mut scan)).unwrap() {
            node.run(command).unwrap();
        }
    }
}

#[test]
fn unused_reactions_are_erased_also_from_before_the_upgrade() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Node::with(Arc::new(FjallEngine::open(folder.path()).unwrap()), options());
    node.run(activate_version(version::REACTION_ERASURE - 1)).unwrap();
    let id = node.group("ann", &["bob", "cat"]);
    node.run(send_marker("ann", &id, 1)).unwrap();
    node.run(react("ann", &id, 1, &mark(2), true)).unwrap();
    for (number, deleted) in [(10, "bob"), (20, "cat")] {
        node.run(react("ann", &id, 1, &mark(number), true)).unwrap();
        node.run(react(deleted, &id, 1, &mark(number + 1), true)).unwrap();
        node.store.checkpoint().unwrap();
        assert_eq!(marks_in(folder.path()), [1, 2, number, number + 1].into());
        node.run(react("ann", &id, 1, &mark(number), false)).unwrap();
        node.run(Command::Retired(Retired::DeleteUser {
            user: user(deleted),
            keeps_messages: true,
        }))
        .unwrap();
        run_jobs(&mut node, 0);
        node.run(activate_version(version::REACTION_ERASURE)).unwrap();
        erase_reactions(&mut node);
        assert_eq!(advance(&mut Stage::default(), &node, 0), None);
        assert_eq!(marks_in(folder.path()), [1, 2].into());
    }
    let items = node.store.queue_page(&user("ann"), 0, 99, 0).unwrap().items;
    let edits = items.iter().filter(|it| matches!(it.content, ItemContent::Edited { .. }));
    assert_eq!(edits.count(), 6, "a device that was offline learns of the removal");
    assert_integrity(&node);
}

#[test]
fn a_pass_rewrites_no_messages_for_reactions_and_one_range_for_a_recall() {
    let folder = tempfile::tempdir().unwrap();
    let engine = Arc::new(FjallEngine::with_small_tables(folder.path()).unwrap().without_thread());
    let mut node = Node::with(engine, options());
    node.run(activate_version(version::NEWEST)).unwrap();
    let mut rng = roost_generator::Rng::new(1);
    let ids = Vec::from_iter((0..40).map(|_| node.group("ann", &["bob"])));
    for (number, id) in (1..).zip(ids.iter().cycle().take(400)) {
        let noise = String::from_iter((0..1_000).map(|_| format!("{:016x}", rng.number())));
        node.run(send("ann", id, &number.to_string(), &(mark(number) + &noise))).unwrap();
    }
    let tables = || {
        let files = std::fs::read_dir(folder.path().join("keyspaces/1/tables")).unwrap().flatten();
        BTreeSet::from_iter(files.map(|it| (it.file_name(), it.metadata().unwrap().len())))
    };
    let rewritten = |node: &Node| {
        node.store.checkpoint().unwrap();
        let before = tables();
        assert_eq!(advance(&mut Stage::default(), node, 0), None);
        let bytes = |it: &(_, u64)| it.1;
        100 * tables().difference(&before).map(bytes).sum::<u64>()
            / before.iter().map(bytes).sum::<u64>()
    };
    rewritten(&node);
    for reaction in ["+1", "yes"] {
        ids.iter().for_each(|id| drop(node.run(react("bob", id, 1, reaction, true)).unwrap()));
        let percent = rewritten(&node);
        assert!(percent < 35, "only the changed segments move: {percent} %");
    }
    node.run(recall("ann", &ids[0], 9, "recall")).unwrap();
    assert!(marks_in(folder.path()).contains(&321));
    let percent = rewritten(&node);
    assert!(percent < 20, "{percent} %");
    assert_eq!(marks_in(folder.path()), (1..=400).filter(|it| *it != 321).collect());
}

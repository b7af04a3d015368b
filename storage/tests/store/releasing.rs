//! Tests the deletion (*release*) of a conversation's oldest messages, once they have expired or reached all members.

use std::sync::Arc;

use roost_storage::command::{Command, Rejection, Reply, Retired};
use roost_storage::engine::Engine;
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::messages::HistoryRange;
use roost_storage::queues::ItemContent;
use roost_storage::retention::{EXPIRED_KEPT_MS, RELEASED_PER_COMMAND, ReleaseSearch, Retention};
use roost_storage::store::{NEWEST_VERSION, StoreOptions};
use roost_storage::version;

use crate::due::propose;
use crate::support::*;

const DAY: u64 = 24 * 60 * 60 * 1_000;

fn new_node() -> Node {
    let mut node = Node::new();
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    node
}

fn set_retention(id: &str, retention: Retention) -> Command {
    Command::Retain { actor: by("alice"), conversation: conversation(id), retention }
}

fn until_delivered(id: &str) -> Command {
    set_retention(id, Retention::UntilDelivered { ttl_ms: 30 * DAY })
}

/// Scans all conversations and applies the resulting commands, like the leader.
fn release(node: &mut Node, now_ms: u64) -> usize {
    let (mut search, mut count) = (ReleaseSearch::default(), 0);
    while !search.has_ended() {
        let commands = node.store.view(|view| view.needless(&mut search, now_ms)).unwrap();
        count += commands.len();
        propose(node, now_ms, commands);
    }
    count
}

/// The messages that are still shown, by their sequences.
fn visible_seqs(node: &Node, id: &str, now_ms: u64) -> Vec<u64> {
    let page = node.store.history(&conversation(id), HistoryRange::Newest, 500, now_ms).unwrap();
    page.messages.iter().map(|message| message.seq).collect()
}

#[test]
fn a_message_is_purged_once_every_device_has_acknowledged_it() {
    let mut node = new_node();
    let id = node.group("alice", &["bob", "carol"]);
    node.run(until_delivered(&id)).unwrap();
    for (who, name) in [("alice", "phone"), ("bob", "phone"), ("bob", "tv")] {
        node.run(register(who, name)).unwrap();
    }
    for n in 1..=3 {
        node.run(send("alice", &id, &n.to_string(), "hi")).unwrap();
    }
    let tail = node.store.queue_bounds(&user("bob")).unwrap().tail;
    for (who, name) in [("alice", "phone"), ("bob", "phone"), ("bob", "tv")] {
        assert_eq!(
            (release(&mut node, 0), visible_seqs(&node, &id, 0)),
            (0, vec![1, 2, 3]),
            "{who}'s {name}"
        );
        node.run(acknowledge(who, name, tail)).unwrap();
    }
    assert_eq!(release(&mut node, 0), 0, "a user without a device has acknowledged nothing");
    node.run(register("carol", "phone")).unwrap();
    node.run(acknowledge("carol", "phone", tail - 1)).unwrap();
    assert_eq!((release(&mut node, 0), visible_seqs(&node, &id, 0)), (1, vec![3]));
    // An edit of a delivered message must be delivered too.
    node.run(edit("alice", &id, 3, "e", "ho")).unwrap();
    node.run(acknowledge("carol", "phone", tail)).unwrap();
    assert_eq!(release(&mut node, 0), 0);
    for (who, name) in [("alice", "phone"), ("bob", "phone"), ("bob", "tv"), ("carol", "phone")] {
        node.run(acknowledge(who, name, tail + 1)).unwrap();
    }
    assert_eq!((release(&mut node, 0), visible_seqs(&node, &id, 0)), (1, vec![]));
    assert_eq!(release(&mut node, 0), 0, "nothing is purged twice");
    assert_eq!(node.store.counts().messages, 1, "the newest message leaves a tombstone");
    node.store.checkpoint().unwrap();
    assert!(!node.contains_text("ho"));
    assert_integrity(&node);

    // The wait for an absent member is bounded.
    node.run_at(DAY, send("alice", &id, "late", "late")).unwrap();
    assert_eq!(release(&mut node, DAY), 1, "the earlier tombstone is purged");
    assert_eq!(release(&mut node, 31 * DAY), 0);
    assert_eq!(release(&mut node, 31 * DAY + EXPIRED_KEPT_MS), 1);
    assert_eq!(visible_seqs(&node, &id, 0), [0; 0]);
}

#[test]
fn a_large_conversation_cannot_retain_until_delivered() {
    let mut node = new_node();
    let id = node.group("alice", &[]);
    let join = |from: usize| {
        let members = (from..from + 1_000).map(|n| user(&format!("u{n}"))).collect();
        Command::AddMembers { actor: by("alice"), conversation: conversation(&id), members }
    };
    for from in [0, 1_000, 2_000, 3_000] {
        node.run(join(from)).unwrap();
    }
    node.run(until_delivered(&id)).unwrap();
    assert!(matches!(node.run(join(4_000)), Err(Rejection::TooLarge(_))), "1 more than 5,000");
    node.run(set_retention(&id, Retention::Forever)).unwrap();
    node.run(join(4_000)).unwrap();
    assert!(matches!(node.run(until_delivered(&id)), Err(Rejection::TooLarge(_))));
}

#[test]
fn a_retention_change_applies_to_existing_messages() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 1..=10 {
        node.run_at(n * DAY, send("alice", &id, &n.to_string(), "hi")).unwrap();
    }
    let now_ms = 10 * DAY;
    node.run_at(now_ms, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    node.run_at(now_ms, set_retention(&id, Retention::Ttl { ttl_ms: 3 * DAY })).unwrap();
    assert_eq!(visible_seqs(&node, &id, now_ms), [8, 9, 10]);
    assert_eq!(queue(&node.store, "bob", now_ms)[1].content, ItemContent::Expired);
    node.run_at(now_ms, set_retention(&id, Retention::Ttl { ttl_ms: 20 * DAY })).unwrap();
    assert_eq!(visible_seqs(&node, &id, now_ms), [8, 9, 10], "what is gone stays gone");
    assert_eq!(visible_seqs(&node, &id, 29 * DAY), [10], "the others live longer");
    assert_eq!(release(&mut node, now_ms), 1);
    assert_eq!(node.store.counts().messages, 3);
    let refused = node.run(Command::Retain {
        actor: by("bob"),
        conversation: conversation(&id),
        retention: Retention::Forever,
    });
    assert!(matches!(refused, Err(Rejection::Forbidden(_))));
    assert_integrity(&node);
}

fn check_purges_persist(engine: &mut dyn FnMut() -> Arc<dyn Engine>) {
    let mut node = Node::with(engine(), StoreOptions { dirty_bytes: 100_000, ..options() });
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    let id = node.group("alice", &["bob"]);
    for n in 0..30_u64 {
        let sends = (0..200).map(|m| send("alice", &id, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(0, sends);
        node.run(edit("alice", &id, n * 200 + 7, &format!("e{n}"), "ho")).unwrap();
        if n % 7 == 6 {
            let purged_to = n * 200 - 30;
            for _ in 0..3 {
                let release = Command::Retired(Retired::Release {
                    conversation: conversation(&id),
                    to: purged_to,
                });
                assert_eq!(node.run(release), Ok(Reply::Done));
            }
            assert_eq!(visible_seqs(&node, &id, 0).len(), 230);
            node.store.checkpoint().unwrap();
            assert_eq!(visible_seqs(&node, &id, 0)[0], purged_to + 1);
            assert_eq!(node.store.counts().messages, 230);
            assert_integrity(&node);
        }
    }
    node.reopen();
    assert_integrity(&node);
    let replica = node.clone_by_snapshot(engine());
    assert_eq!(visible_seqs(&replica, &id, 0), visible_seqs(&node, &id, 0));
    assert_integrity(&replica);
}

#[test]
fn purges_survive_checkpoints_restarts_and_snapshots() {
    on_each_engine(check_purges_persist);
}

#[test]
fn a_purge_command_is_bounded_and_monotonic() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 0..3 {
        let sends = (0..400).map(|m| send("alice", &id, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(0, sends);
    }
    let release = |to| Command::Retired(Retired::Release { conversation: conversation(&id), to });
    node.run(release(u64::MAX)).unwrap();
    let first = RELEASED_PER_COMMAND + 1;
    assert_eq!(visible_seqs(&node, &id, 0).len() as u64, 500);
    assert_eq!(node.store.counts().messages, 1_200 - RELEASED_PER_COMMAND);
    node.run(release(3)).unwrap();
    let after = node.store.history(&conversation(&id), HistoryRange::After(0), 1, 0).unwrap();
    assert_eq!(after.messages[0].seq, first);
    let missing = Rejection::NotFound("conversation".to_owned());
    let release = Command::Retired(Retired::Release { conversation: conversation("g-9-9"), to: 1 });
    assert_eq!(node.run(release.clone()), Err(missing));
    assert!(matches!(Node::new().run(release), Err(Rejection::NotYet(version::RETENTION))));
    assert_integrity(&node);
}

#[test]
fn after_purging_nine_tenths_disk_use_is_at_most_twice_the_live_data() {
    const MESSAGES: u64 = 100_000;
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let engine = |n: usize| Arc::new(FjallEngine::open(folders[n].path()).unwrap());
    let mut node = Node::with(engine(0), options());
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    let id = node.group("alice", &["bob"]);
    let mut noise = 1_u64;
    for batch in 0..MESSAGES / 1_000 {
        let sends = (0..1_000).map(|n| {
            noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            // Poorly compressible text.
            let body = format!("{noise:x}{:x}{:x}", noise.rotate_left(7), !noise).repeat(3);
            send("alice", &id, &format!("{batch}-{n}"), &body)
        });
        node.apply_at(0, sends.collect());
        if batch % 10 == 0 {
            node.store.checkpoint().unwrap();
        }
    }
    node.store.checkpoint().unwrap();
    let to = MESSAGES / 10 * 9;
    for _ in 0..to.div_ceil(RELEASED_PER_COMMAND) {
        node.run(Command::Retired(Retired::Release { conversation: conversation(&id), to }))
            .unwrap();
    }
    node.store.checkpoint().unwrap();
    node.store.reclaim().unwrap();
    node.store.tidy().unwrap();
    let replica = node.clone_by_snapshot(engine(1));
    assert_eq!(replica.store.counts().messages, MESSAGES / 10);
    let [stored, live_bytes] = [0, 1].map(|n| disk_usage(folders[n].path()));
    println!("{stored} bytes, of which {live_bytes} are left");
    assert!(stored <= 2 * live_bytes, "{stored} bytes for {live_bytes}");
}

#[test]
fn a_senders_lifetime_outlasts_an_equal_one_of_its_conversation() {
    let a_day = Retention::Ttl { ttl_ms: DAY };
    for initial_retention in [a_day, Retention::Forever] {
        let mut creation = group("alice", &["bob"], "g");
        let Command::CreateConversation { retention, .. } = &mut creation else { unreachable!() };
        *retention = initial_retention;
        let mut sent = send("alice", "g-0-1", "c", "for a day");
        let Command::Send { ttl_ms, .. } = &mut sent else { unreachable!() };
        *ttl_ms = Some(DAY);
        let mut node = new_node();
        let commands = vec![
            creation,
            sent,
            set_retention("g-0-1", a_day),
            set_retention("g-0-1", Retention::Forever),
        ];
        assert!(node.apply_at(1_000, commands).outcomes.iter().all(Result::is_ok));
        let visible_count = |now_ms| {
            let page = node.store.history(&conversation("g-0-1"), HistoryRange::Newest, 9, now_ms);
            page.unwrap().messages.len()
        };
        assert_eq!(
            (visible_count(DAY), visible_count(DAY + 1_000)),
            (1, 0),
            "{initial_retention:?}"
        );
    }
}

//! Tests the deletion (*release*) of a conversation's oldest messages, once they have expired or reached all members.
//!
//! Terminology: `Command::Rules` activates a state machine version.

use std::sync::Arc;

use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::engine::Engine;
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::limits::{EXPIRED_KEPT_MS, RELEASED_PER_COMMAND};
use roost_storage::model::{ItemContent, Retention};
use roost_storage::store::{HistoryRange, NEWEST_VERSION, ReleaseSearch, StoreOptions};
use roost_storage::version;

use crate::due::propose;
use crate::support::*;

const DAY: u64 = 24 * 60 * 60 * 1_000;

fn new_node() -> Node {
    let mut node = Node::new();
    node.run(Command::Rules { version: NEWEST_VERSION }).unwrap();
    node
}

fn retain(id: &str, retention: Retention) -> Command {
    Command::Retain { actor: by("alice"), conversation: conversation(id), retention }
}

fn until_delivered(id: &str) -> Command {
    retain(id, Retention::UntilDelivered { ttl_ms: 30 * DAY })
}

/// Scans all conversations and applies the resulting commands, like the leader.
fn release(node: &mut Node, now_ms: u64) -> usize {
    let (mut search, mut all) = (ReleaseSearch::default(), 0);
    while !search.has_ended() {
        let found = node.store.view(|view| view.needless(&mut search, now_ms)).unwrap();
        all += found.len();
        propose(node, now_ms, found);
    }
    all
}

/// The messages that are still shown, by their sequences.
fn visible_seqs(node: &Node, id: &str, now_ms: u64) -> Vec<u64> {
    let page = node.store.history(&conversation(id), HistoryRange::Newest, 500, now_ms).unwrap();
    page.messages.iter().map(|message| message.seq).collect()
}

#[test]
fn what_all_devices_of_all_members_have_is_gone() {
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
    assert_eq!(release(&mut node, 0), 0, "who has no device has acknowledged nothing");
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
    assert_eq!(release(&mut node, 0), 0, "once");
    assert_eq!(node.store.counts().messages, 1, "the newest keeps its place");
    node.store.checkpoint().unwrap();
    assert!(!node.contains_text("ho"));
    assert_integrity(&node);

    // The wait for an absent member is bounded.
    node.run_at(DAY, send("alice", &id, "late", "late")).unwrap();
    assert_eq!(release(&mut node, DAY), 1, "the place of before");
    assert_eq!(release(&mut node, 31 * DAY), 0);
    assert_eq!(release(&mut node, 31 * DAY + EXPIRED_KEPT_MS), 1);
    assert_eq!(visible_seqs(&node, &id, 0), [0; 0]);
}

#[test]
fn a_large_conversation_waits_for_nobody() {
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
    node.run(retain(&id, Retention::Forever)).unwrap();
    node.run(join(4_000)).unwrap();
    assert!(matches!(node.run(until_delivered(&id)), Err(Rejection::TooLarge(_))));
}

#[test]
fn another_lifetime_holds_for_what_is_there() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 1..=10 {
        node.run_at(n * DAY, send("alice", &id, &n.to_string(), "hi")).unwrap();
    }
    let now_ms = 10 * DAY;
    node.run_at(now_ms, Command::Clock { shared: true, ran_ms: 0 }).unwrap();
    node.run_at(now_ms, retain(&id, Retention::Ttl { ttl_ms: 3 * DAY })).unwrap();
    assert_eq!(visible_seqs(&node, &id, now_ms), [8, 9, 10]);
    assert_eq!(queue(&node.store, "bob", now_ms)[1].content, ItemContent::Expired);
    node.run_at(now_ms, retain(&id, Retention::Ttl { ttl_ms: 20 * DAY })).unwrap();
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

fn check_resumes(engine: &mut dyn FnMut() -> Arc<dyn Engine>) {
    let mut node = Node::with(engine(), StoreOptions { dirty_bytes: 100_000, ..options() });
    node.run(Command::Rules { version: NEWEST_VERSION }).unwrap();
    let id = node.group("alice", &["bob"]);
    for n in 0..30_u64 {
        let sends = (0..200).map(|m| send("alice", &id, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(0, sends);
        node.run(edit("alice", &id, n * 200 + 7, &format!("e{n}"), "ho")).unwrap();
        if n % 7 == 6 {
            let gone = n * 200 - 30;
            for _ in 0..3 {
                let release = Command::Release { conversation: conversation(&id), to: gone };
                assert_eq!(node.run(release), Ok(Reply::Done));
            }
            assert_eq!(visible_seqs(&node, &id, 0).len(), 230);
            node.store.checkpoint().unwrap();
            assert_eq!(visible_seqs(&node, &id, 0)[0], gone + 1);
            assert_eq!(node.store.counts().messages, 230);
            assert_integrity(&node);
        }
    }
    node.reopen();
    assert_integrity(&node);
    let whole = node.clone_by_snapshot(engine());
    assert_eq!(visible_seqs(&whole, &id, 0), visible_seqs(&node, &id, 0));
    assert_integrity(&whole);
}

#[test]
fn what_went_stays_gone_through_checkpoints_restarts_and_snapshots() {
    on_each_engine(check_resumes);
}

#[test]
fn a_command_goes_only_so_far_and_never_back() {
    let mut node = new_node();
    let id = node.group("alice", &["bob"]);
    for n in 0..3 {
        let sends = (0..400).map(|m| send("alice", &id, &format!("{n}-{m}"), "hi")).collect();
        node.apply_at(0, sends);
    }
    let release = |to| Command::Release { conversation: conversation(&id), to };
    node.run(release(u64::MAX)).unwrap();
    let first = RELEASED_PER_COMMAND + 1;
    assert_eq!(visible_seqs(&node, &id, 0).len() as u64, 500);
    assert_eq!(node.store.counts().messages, 1_200 - RELEASED_PER_COMMAND);
    node.run(release(3)).unwrap();
    let after = node.store.history(&conversation(&id), HistoryRange::After(0), 1, 0).unwrap();
    assert_eq!(after.messages[0].seq, first);
    let missing = Rejection::NotFound("conversation".to_owned());
    let release = Command::Release { conversation: conversation("g-9-9"), to: 1 };
    assert_eq!(node.run(release.clone()), Err(missing));
    assert!(matches!(Node::new().run(release), Err(Rejection::NotYet(version::RETENTION))));
    assert_integrity(&node);
}

#[test]
fn after_nine_tenths_went_the_disk_holds_at_most_twice_what_is_left() {
    const MESSAGES: u64 = 100_000;
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let engine = |n: usize| Arc::new(FjallEngine::open(folders[n].path()).unwrap());
    let mut node = Node::with(engine(0), options());
    node.run(Command::Rules { version: NEWEST_VERSION }).unwrap();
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
        node.run(Command::Release { conversation: conversation(&id), to }).unwrap();
    }
    node.store.checkpoint().unwrap();
    node.store.reclaim().unwrap();
    node.store.tidy().unwrap();
    let whole = node.clone_by_snapshot(engine(1));
    assert_eq!(whole.store.counts().messages, MESSAGES / 10);
    let [stored, left] = [0, 1].map(|n| disk_usage(folders[n].path()));
    println!("{stored} bytes, of which {left} are left");
    assert!(stored <= 2 * left, "{stored} bytes for {left}");
}

#[test]
fn a_senders_lifetime_outlasts_an_equal_one_of_its_conversation() {
    let a_day = Retention::Ttl { ttl_ms: DAY };
    for at_first in [a_day, Retention::Forever] {
        let mut made = group("alice", &["bob"], "g");
        let Command::CreateConversation { retention, .. } = &mut made else { unreachable!() };
        *retention = at_first;
        let mut sent = send("alice", "g-0-1", "c", "for a day");
        let Command::Send { ttl_ms, .. } = &mut sent else { unreachable!() };
        *ttl_ms = Some(DAY);
        let mut node = new_node();
        let commands =
            vec![made, sent, retain("g-0-1", a_day), retain("g-0-1", Retention::Forever)];
        assert!(node.apply_at(1_000, commands).outcomes.iter().all(Result::is_ok));
        let shown = |now_ms| {
            let page = node.store.history(&conversation("g-0-1"), HistoryRange::Newest, 9, now_ms);
            page.unwrap().messages.len()
        };
        assert_eq!((shown(DAY), shown(DAY + 1_000)), (1, 0), "{at_first:?}");
    }
}

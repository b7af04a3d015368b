//! Large conversations with streams: their costs, and internals that the model test cannot observe.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use roost_storage::command::{Actor, Command, Effect, Rejection, Reply, Retired};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::limits::MAX_FAN_OUT;
use roost_storage::members::{MAX_MEMBERS, MAX_MEMBERS_PER_COMMAND, Role};
use roost_storage::queues::Item;
use roost_storage::store::{NEWEST_VERSION, Payload, Upcoming};
use roost_storage::streams::{MEMBERS_PER_STEP, StreamSearch};
use roost_storage::version;

use crate::support::*;

/// Above the limit for membership notifications, and enough for a stream with any thresholds.
const LARGE: usize = 5_100;

fn member(n: usize) -> String {
    format!("m{n:06}")
}

fn new_node(version: u32) -> Node {
    let mut node = Node::with_thresholds(SMALL);
    node.run(activate_version(version)).unwrap();
    node
}

/// Adds the members with these numbers.
fn add_members(node: &mut Node, id: &str, numbers: std::ops::Range<usize>) {
    let names: Vec<String> = numbers.map(member).collect();
    for names in names.chunks(MAX_MEMBERS_PER_COMMAND) {
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        node.run(add(Actor::Admin, id, &names)).unwrap();
    }
}

/// A group of Alice and `others` other members.
fn large_group(node: &mut Node, others: usize) -> String {
    let id = node.group("alice", &[]);
    add_members(node, &id, 0..others);
    id
}

/// What the leader would propose next.
fn pending_commands(node: &Node) -> Vec<Command> {
    let mut search = StreamSearch::default();
    let mut found = node.store.view(|view| Ok(view.stream_steps())).unwrap();
    while found.is_empty() && !search.has_ended() {
        found.extend(node.store.view(|view| view.stream_upkeep(&mut search)).unwrap());
    }
    found
}

/// The records that a command reads.
fn records_read_by(node: &mut Node, command: Command) -> u64 {
    let before = node.store.records_read();
    node.run(command).unwrap();
    node.store.records_read() - before
}

/// Runs the leader's jobs to completion. Returns the most records that one command read.
fn run_jobs(node: &mut Node) -> u64 {
    let mut max = 0;
    while let Some(command) = pending_commands(node).pop() {
        max = max.max(records_read_by(node, command));
    }
    max
}

fn restart(node: &mut Node) {
    node.store.checkpoint().unwrap();
    node.reopen();
}

fn stored_bytes(node: &Node) -> usize {
    node.store.checkpoint().unwrap();
    let pairs = node.engine.scan(&[0], &[0xff], usize::MAX).unwrap();
    pairs.iter().map(|(key, value)| key.len() + value.len()).sum()
}

#[test]
fn nothing_that_members_do_reads_all_members_even_after_a_restart() {
    let mut node = new_node(NEWEST_VERSION);
    let id = large_group(&mut node, LARGE);
    run_jobs(&mut node);
    let (actor, conversation) = (Actor::Admin, conversation(&id));
    let set_role = |who: usize, role| Command::SetRole {
        actor: actor.clone(),
        conversation: conversation.clone(),
        user: user(&member(who)),
        role,
    };
    for command in [
        send("alice", &id, "1", "hello"),
        edit("alice", &id, 1, "2", "hello, all"),
        Command::Pin { actor: actor.clone(), conversation: conversation.clone(), seq: 1, on: true },
        recall("alice", &id, 1, "3"),
        leave("alice", &id),
        set_role(5_000, Role::Admin),
        leave(&member(0), &id),
        set_role(4_000, Role::Owner),
        add(Actor::Admin, &id, &["late"]),
        delete(&id),
    ] {
        restart(&mut node);
        assert!(node.store.view(|view| view.fan_out(&command)).unwrap() <= 2, "{command:?}");
        let read = records_read_by(&mut node, command.clone());
        assert!(read < 250, "{read} records for {command:?}");
    }
    let last = node.queue(&member(77)).pop().unwrap();
    assert!(last.ends_with(&format!("m000077 removed from {id}")), "{last}");
    assert!(run_jobs(&mut node) < 12 * u64::from(MEMBERS_PER_STEP));
    assert_eq!(node.queue(&member(77)).pop(), Some(last));
    assert_integrity(&node);
}

#[test]
fn a_send_has_one_effect_and_stores_about_as_much_as_in_a_small_group() {
    let growth = |others| {
        let mut node = new_node(NEWEST_VERSION);
        let id = large_group(&mut node, others);
        run_jobs(&mut node);
        let before = stored_bytes(&node);
        for n in 0..1_000 {
            let applied = node.apply_at(0, vec![send("alice", &id, &n.to_string(), "hello")]);
            let grew = [Effect::StreamGrew { conversation: conversation(&id) }];
            assert_eq!(applied.effects == grew, others >= SMALL.stream_members);
        }
        stored_bytes(&node) - before
    };
    let (few, many) = (growth(2), growth(LARGE));
    assert!(many <= 2 * few, "{many} bytes against {few}");
}

#[test]
fn a_channel_from_before_the_upgrade_is_converted_while_people_write() {
    let (mut unconverted, mut converted) =
        (new_node(version::PERMISSIONS), new_node(version::PERMISSIONS));
    let id = large_group(&mut unconverted, LARGE);
    large_group(&mut converted, LARGE);
    converted.run(activate_version(version::STREAMS)).unwrap();
    let mut steps = 0;
    while let Some(step) = pending_commands(&converted).pop() {
        assert!(records_read_by(&mut converted, step) < 4 * u64::from(MEMBERS_PER_STEP));
        steps += 1;
        let name = |what| format!("{what}{steps}");
        let someone = member(steps * 997 % LARGE);
        for command in [
            send("alice", &id, &name("a"), "to all"),
            send_to("friend", &someone, &name("b"), "to one"),
            leave(&someone, &id),
            send("alice", &id, &name("c"), "to the rest"),
            add(Actor::Admin, &id, &[&someone, &name("new")]),
        ] {
            assert_eq!(converted.run(command.clone()), unconverted.run(command));
        }
        if steps % 7 == 0 {
            restart(&mut converted);
        }
    }
    assert!(steps > LARGE / MEMBERS_PER_STEP as usize);
    let copy = converted.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    for who in (1..=steps).flat_map(|n| [member(n * 997 % LARGE), member(n), format!("new{n}")]) {
        assert_eq!(copy.queue(&who), unconverted.queue(&who), "{who}");
        assert_eq!(copy.store.view(|view| view.streams_of(&user(&who))).unwrap().len(), 1);
    }
    assert_eq!(copy.store.counts(), unconverted.store.counts());
    assert_integrity(&copy);
}

#[test]
fn a_group_is_full_with_two_hundred_thousand() {
    let mut node = new_node(version::PERMISSIONS);
    let id = large_group(&mut node, MAX_FAN_OUT - 1);
    let late = || add(Actor::Admin, &id, &["late"]);
    assert!(matches!(node.run(late()), Err(Rejection::TooLarge(_))));
    node.run(activate_version(version::STREAMS)).unwrap();
    add_members(&mut node, &id, MAX_FAN_OUT - 1..MAX_MEMBERS - 1);
    assert!(matches!(node.run(late()), Err(Rejection::TooLarge(_))));
    // Half of the members still get fan-out on write.
    node.run(send("alice", &id, "1", "we are many")).unwrap();
    for who in [member(MAX_FAN_OUT - 2), member(MAX_MEMBERS - 2)] {
        assert_eq!(node.queue(&who).len(), 2, "{who}");
    }
    assert_eq!(node.run(leave("alice", &id)), Ok(Reply::Members { count: MAX_MEMBERS as u32 - 1 }));
}

/// Creates `count` groups with streams, each including Alice and the first member.
fn with_streams(node: &mut Node, count: usize) -> Vec<String> {
    let ids: Vec<String> = (0..count).map(|_| large_group(node, SMALL.stream_members)).collect();
    run_jobs(node);
    ids
}

fn page(node: &Node, after: u64, limit: usize) -> Vec<Item> {
    node.store.queue_page(&user(&member(0)), after, limit, 0).unwrap().items
}

#[test]
fn a_long_backlog_is_read_from_any_position_before_and_after_it_is_sealed() {
    let mut node = new_node(NEWEST_VERSION);
    // With a low subscription limit, the last group uses fan-out on write.
    let ids = with_streams(&mut node, 5.min(SMALL.subscriptions + 1));
    let subscribed = node.store.view(|view| view.streams_of(&user(&member(0)))).unwrap();
    assert_eq!(subscribed.len(), ids.len().min(SMALL.subscriptions));
    let before = node.store.queue_bounds(&user(&member(0))).unwrap().tail;
    // Runs of all lengths, and one write to the last group halfway.
    let index =
        |n: usize| if n == 7_000 { ids.len() - 1 } else { n * n / 9_001 % subscribed.len() };
    let sends = (0..15_000).map(|n| send("alice", &ids[index(n)], &n.to_string(), &n.to_string()));
    for batch in sends.collect::<Vec<_>>().chunks(1_000) {
        node.apply_at(0, batch.to_vec());
    }
    for round in 0..3 {
        for first in (0..15_000).step_by(331) {
            let read = node.store.records_read();
            let items = page(&node, before + first as u64, 20);
            assert!(node.store.records_read() - read < 400, "a page does not walk the backlog");
            assert_eq!(items.len(), 20);
            for (n, item) in (first..).zip(&items) {
                let (text, seq) = (describe_item(item), before + 1 + n as u64);
                let is_right = text.starts_with(&format!("{seq} {}#", ids[index(n)]));
                assert!(is_right && text.ends_with(&format!(": {n}")), "{text} for {n}");
            }
        }
        node.run(send_to("friend", &member(0), &round.to_string(), "seals")).unwrap();
        if round > 0 {
            restart(&mut node);
        }
    }
    assert_integrity(&node);
}

#[test]
fn a_reader_concurrent_with_apply_and_checkpoints_never_sees_an_item_change() {
    let mut node = new_node(NEWEST_VERSION);
    let ids = with_streams(&mut node, 2);
    let (store, is_done) = (Arc::clone(&node.store), AtomicBool::new(false));
    let seen = std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut seen: Vec<Item> = Vec::new();
            while !is_done.load(Ordering::Relaxed) {
                let page = store.queue_page(&user(&member(0)), seen.len() as u64, 50, 0);
                seen.extend(page.unwrap().items);
            }
            seen
        });
        for n in 0..1_500 {
            let to = |k: usize| send("alice", &ids[k], &format!("{n}-{k}"), "x");
            node.apply_at(0, vec![to(0), to(1)]);
            match n % 97 {
                0 => drop(node.run(send_to("friend", &member(0), &n.to_string(), "seals"))),
                30..34 => drop(node.store.checkpoint().unwrap()),
                _ => {}
            }
        }
        is_done.store(true, Ordering::Relaxed);
        reader.join().unwrap()
    });
    assert!(!seen.is_empty());
    assert!(queue(&node.store, &member(0), 0).starts_with(&seen));
}

#[test]
fn events_stay_while_any_queue_has_them_and_no_longer() {
    let mut node = new_node(NEWEST_VERSION);
    let id = with_streams(&mut node, 1).remove(0);
    let sends =
        (0..10 * SMALL.stream_block_events).map(|n| send("alice", &id, &n.to_string(), "x"));
    node.apply_at(0, sends.collect());
    node.run(leave(&member(0), &id)).unwrap();
    let former = node.queue(&member(0));
    let trim = |node: &mut Node, who: &str| {
        let bounds = node.store.queue_bounds(&user(who)).unwrap();
        for _ in (bounds.head..=bounds.tail).step_by(1_000) {
            node.run(Command::Retired(Retired::Trim { user: user(who), head: u64::MAX })).unwrap();
        }
    };
    (1..SMALL.stream_members)
        .map(member)
        .chain(["alice".to_owned()])
        .for_each(|who| trim(&mut node, &who));
    // Proposed anyway, like a leader's stale decision.
    let trim_stream = Command::TrimStream { conversation: conversation(&id) };
    assert_eq!(pending_commands(&node), []);
    node.run(trim_stream.clone()).unwrap();
    restart(&mut node);
    assert_eq!(node.queue(&member(0)), former);

    trim(&mut node, &member(0));
    assert_eq!(pending_commands(&node), [trim_stream]);
    let before = stored_bytes(&node);
    run_jobs(&mut node);
    assert!(stored_bytes(&node) + 40 * SMALL.stream_block_events as usize <= before);
    assert_integrity(&node);

    assert!(node.run(add(Actor::Admin, &id, &["late"])).is_ok());
    assert!(node.apply_at(0, vec![delete(&id)]).effects.contains(&Effect::AllParted));
    run_jobs(&mut node);
    assert!(node.store.has_streams(), "the last items refer to it");
    let last = (1..SMALL.stream_members).map(member).chain(["alice".to_owned(), "late".to_owned()]);
    last.for_each(|who| trim(&mut node, &who));
    run_jobs(&mut node);
    assert!(!node.store.has_streams());
    assert_integrity(&node);
}

#[test]
fn a_group_that_outgrows_the_job_converts_itself_and_each_addition_costs_the_same() {
    let mut node = Node::with_thresholds(roost_storage::store::Thresholds::SHIPPED);
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    let id = large_group(&mut node, 15_000);
    assert_eq!(node.store.view(|view| Ok(view.stream_steps())).unwrap(), []);
    restart(&mut node);
    assert!(records_read_by(&mut node, send("alice", &id, "1", "hello")) < 250);
    assert_integrity(&node);
}

#[test]
fn a_change_of_members_prefetches_no_others_during_a_conversion() {
    let mut node = new_node(version::FLOOR);
    let id = large_group(&mut node, LARGE);
    assert!(!node.store.view(|view| Ok(view.stream_steps())).unwrap().is_empty());
    for command in [add(Actor::Admin, &id, &["late"]), leave(&member(7), &id)] {
        restart(&mut node);
        let batch = roost_storage::command::Batch { at_ms: 0, commands: vec![command] };
        let entry = roost_storage::codec::encode(&batch);
        let mut upcoming = Upcoming::of([Payload::Batch(&entry)]);
        while let reads @ [_, ..] = &*node.store.reads_for(&mut upcoming) {
            assert!(reads.len() < 50, "{} reads", reads.len());
            reads.iter().for_each(|read| node.store.prefetch(read));
        }
    }
}

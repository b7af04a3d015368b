//! Reading ahead of `apply`. The model test checks that it finds what sends, acknowledgements and read marks need.

use std::sync::Arc;

use roost_storage::command::{Actor, Batch, Command};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::members::MAX_MEMBERS_PER_COMMAND;
use roost_storage::store::{Payload, StoreOptions, Upcoming};
use roost_storage::streams::STREAM_MEMBERS;
use roost_storage::{codec, version};

use crate::support::*;

#[test]
fn a_message_to_the_largest_dormant_group_needs_a_few_rounds_of_reads_and_then_none() {
    wake_group_of(STREAM_MEMBERS);
}

#[test]
fn a_message_to_a_group_that_is_being_converted_to_a_stream_needs_no_more_rounds() {
    wake_group_of(STREAM_MEMBERS + 1);
}

fn wake_group_of(members: usize) {
    let mut node = Node::new();
    node.run(activate_version(version::NEWEST)).unwrap();
    let names: Vec<String> = (1..members).map(|n| format!("member-{n}")).collect();
    let id = node.group("alice", &[]);
    for names in names.chunks(MAX_MEMBERS_PER_COMMAND) {
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        node.run(add(Actor::Admin, &id, &names)).unwrap();
    }
    node.store.checkpoint().unwrap();
    let restored = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    node.reopen();
    let mut unprepared = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
    let read =
        Command::ReadPrivately { user: user("member-1"), conversation: conversation(&id), seq: 1 };
    let commands = vec![send("alice", &id, "1", "hi"), read];
    unprepared.apply_at(1, commands.clone());
    assert!(unprepared.store.cold_reads().missed > names.len() as u64);

    let bytes = codec::encode_batch(&Batch { at_ms: 1, commands }).unwrap();
    for node in [node, restored] {
        let (store, payload) = (&node.store, Payload::Batch(&bytes));
        let mut rounds = Vec::new();
        while store.try_apply(node.next(), payload, || false).unwrap().is_none() {
            let reads = store.reads_for(&mut Upcoming::of([payload]));
            reads.iter().for_each(|read| store.prefetch(read));
            rounds.push(reads.len());
            assert!(rounds.len() <= 3, "{rounds:?}");
        }
        assert!(rounds.iter().any(|reads| *reads >= names.len() - 1), "{rounds:?}");
        assert_eq!(store.cold_reads().missed, 0);
        assert_eq!(store.digest(), unprepared.store.digest());
    }
}

#[test]
fn a_backlog_that_needs_more_than_a_small_cache_holds_is_not_read_again_and_again() {
    let options = StoreOptions { dirty_bytes: 4 << 20, ..options() };
    let mut node = Node::with(Arc::new(MemoryEngine::new()), options);
    node.run(activate_version(version::NEWEST)).unwrap();
    let mut first_send = |n| {
        let id = node.group("alice", &[&format!("member-{n}")]);
        send("alice", &id, &format!("send-{n}"), "hi")
    };
    let sends = Vec::from_iter((0..1_000).map(&mut first_send));
    let encode = |it: &[Command]| codec::encode_batch(&Batch { at_ms: 1, commands: it.to_vec() });
    let entries = Vec::from_iter(sends.chunks(20).map(|it| encode(it).unwrap()));
    node.store.checkpoint().unwrap();
    let reads_with = |lookahead: usize| {
        let copy = node.clone_by_snapshot(Arc::new(MemoryEngine::new()));
        let (store, mut position) = (&copy.store, node.next());
        for (index, entry) in entries.iter().enumerate() {
            if store.try_apply(position, Payload::Batch(entry), || false).unwrap().is_none() {
                let later = entries[index..].iter().take(lookahead);
                let mut upcoming = Upcoming::of(later.map(|it| Payload::Batch(it)));
                for _ in 0..6 {
                    store.reads_for(&mut upcoming).iter().for_each(|read| store.prefetch(read));
                }
                store.apply(position, Payload::Batch(entry)).unwrap();
            }
            position.index += 1;
        }
        store.cold_reads().prefetched + store.cold_reads().missed
    };
    let (alone, ahead) = (reads_with(1), reads_with(usize::MAX));
    assert!(ahead <= alone + alone / 4, "{ahead} reads, where {alone} are needed");
}

#[test]
fn one_pass_reads_all_that_a_send_needs_as_far_as_it_is_permitted() {
    let mut node = Node::new();
    node.run(activate_version(version::NEWEST)).unwrap();
    let id = node.group("alice", &["bob", "carol"]);
    node.store.checkpoint().unwrap();
    node.reopen();
    let commands = vec![send("alice", &id, "1", "hi")];
    let bytes = codec::encode_batch(&Batch { at_ms: 1, commands }).unwrap();
    let (store, payload) = (&node.store, Payload::Batch(&bytes));
    let mut permits = 0..2;
    let may_read = move || permits.next().is_some();
    assert!(store.try_apply(node.next(), payload, may_read).unwrap().is_none());
    assert_eq!(store.cold_reads().prefetched, 2);
    assert!(store.try_apply(node.next(), payload, || true).unwrap().is_some());
    assert_eq!(store.cold_reads().missed, 0);
}

//! A batch that is in the log twice is applied once.

use std::ops::Range;

use roost_storage::command::{Command, Forwarded, Outcome, Pipelined, Rejection};
use roost_storage::limits::{MAX_BATCH_COMMANDS, MAX_BATCHES_IN_FLIGHT, MAX_ORIGINS};
use roost_storage::store::NEWEST_VERSION;

use crate::due::node_at_version;
use crate::support::*;

/// Applies a range of a forwarded batch as one log entry. `origin` identifies the forwarding process.
fn forward(
    node: &mut Node,
    (origin, batch): (u64, u64),
    all: &[Command],
    range: Range<usize>,
) -> Vec<Outcome> {
    let header = Command::Forwarded(Forwarded::new(origin, batch, range.clone()));
    node.apply_at(0, [&[header], &all[range]].concat()).outcomes.split_off(1)
}

fn has_eve(node: &Node, id: &str) -> bool {
    node.store.members(&conversation(id)).unwrap().contains_key(&user("eve"))
}

#[test]
fn a_duplicate_gets_the_first_replies_and_undoes_nothing_after_a_restart_or_a_snapshot() {
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(NEWEST_VERSION)).unwrap();
        let id = node.group("ann", &[]);
        let batch = [add(by("ann"), &id, &["eve"]), send("bob", &id, "1", "no member yet")];
        let first = forward(&mut node, (7, 1), &batch, 0..2);
        assert!(first[0].is_ok() && first[1].is_err());
        forward(
            &mut node,
            (8, 1),
            &[remove(by("ann"), &id, &["eve"]), add(by("ann"), &id, &["bob"])],
            0..2,
        );
        node.store.checkpoint().unwrap();
        node.reopen();
        for mut node in [node.clone_by_snapshot(engine()), node] {
            let again = forward(&mut node, (7, 1), &batch, 0..2);
            assert!(again[0] == first[0] && again[1].is_err(), "{again:?}");
            forward(&mut node, (7, 2), &[register("ann", "phone")], 0..1)[0].as_ref().unwrap();
            assert!(
                forward(&mut node, (7, 1), &batch, 0..2).iter().all(Result::is_err),
                "a late copy"
            );
            assert!(!has_eve(&node, &id) && node.store.counts().messages == 0);
            assert_integrity(&node);
        }
    });
}

#[test]
fn the_replies_of_a_full_batch_outlast_a_restart_and_a_snapshot_and_end_with_a_restore() {
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(NEWEST_VERSION)).unwrap();
        let id = node.group("ann", &[]);
        // The header counts towards the entry's command limit.
        let sends = (2..MAX_BATCH_COMMANDS).map(|n| send_to("ann", "bob", &n.to_string(), "hi"));
        let batch: Vec<_> = sends.chain([add(by("ann"), &id, &["eve"])]).collect();
        let first = forward(&mut node, (u64::MAX, u64::MAX), &batch, 0..batch.len());
        assert!(first.iter().all(Result::is_ok));
        node.run(remove(by("ann"), &id, &["eve"])).unwrap();
        node.store.checkpoint().unwrap();
        node.reopen();
        for mut node in [node.clone_by_snapshot(engine()), node] {
            assert_eq!(forward(&mut node, (u64::MAX, u64::MAX), &batch, 0..batch.len()), first);
            assert!(!has_eve(&node, &id));
            assert_integrity(&node);
            node.run(Command::Restored(1)).unwrap();
            assert!(!has_eve(&node, &id) && node.store.counts().messages == batch.len() as u64 - 1);
            // A restore clears the dedup state, so this batch is not rejected as stale.
            forward(&mut node, (u64::MAX, 1), &[register("ann", "phone")], 0..1)[0]
                .as_ref()
                .unwrap();
            assert_integrity(&node);
        }
    });
}

#[test]
fn another_leader_continues_with_a_batch_of_which_a_part_was_applied() {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("ann", &[]);
    let batch =
        [add(by("ann"), &id, &["eve"]), send("ann", &id, "1", "a"), send("ann", &id, "2", "b")];
    forward(&mut node, (7, 1), &batch, 0..1);
    node.run(remove(by("ann"), &id, &["eve"])).unwrap();
    for range in [0..2, 2..3] {
        assert!(forward(&mut node, (7, 1), &batch, range).iter().all(Result::is_ok));
    }
    assert!(!has_eve(&node, &id) && node.store.counts().messages == 2);
}

#[test]
fn only_the_process_that_was_silent_for_longest_is_forgotten() {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("ann", &[]);
    let (batch, oldest) = ([add(by("ann"), &id, &["eve"])], MAX_ORIGINS as u64);
    for origin in (0..=oldest).rev() {
        forward(&mut node, (origin, 1), &batch, 0..1);
    }
    node.run(remove(by("ann"), &id, &["eve"])).unwrap();
    for origin in 0..=oldest {
        forward(&mut node, (origin, 1), &batch, 0..1);
        assert_eq!(has_eve(&node, &id), origin == oldest);
    }
}

/// Applies a range of commands from a pipelined batch of two sends.
fn pipeline(node: &mut Node, batch: u64, settled: u64, range: Range<usize>) -> Vec<Outcome> {
    let header = Pipelined::new(Forwarded::new(7, batch, range.clone()), settled, 2);
    let sends = range.map(|n| send_to("ann", "bob", &format!("{batch}-{n}"), "hi"));
    node.apply_at(0, [Command::Pipelined(header)].into_iter().chain(sends).collect()).outcomes
}

#[test]
fn a_pipelined_batch_waits_for_all_of_its_predecessor_unless_that_is_abandoned() {
    let (mut node, resend) = (node_at_version(NEWEST_VERSION), vec![Err(Rejection::Changed); 3]);
    for range in [0..1, 1..2] {
        assert_eq!(pipeline(&mut node, 2, 0, 0..2), resend);
        pipeline(&mut node, 1, 0, range);
    }
    assert!(pipeline(&mut node, 2, 0, 0..2).iter().all(Result::is_ok));
    assert_eq!(pipeline(&mut node, 4, 2, 0..2), resend);
    assert!(pipeline(&mut node, 4, 3, 0..2).iter().all(Result::is_ok));
    assert!(pipeline(&mut node, 3, 0, 0..2)[1..].iter().all(Result::is_err));
    assert_eq!(node.store.counts().messages, 6);
}

#[test]
fn the_replies_of_a_full_window_outlast_a_restart_and_a_snapshot_until_they_are_settled() {
    const WINDOW: u64 = MAX_BATCHES_IN_FLIGHT as u64;
    fn send(node: &mut Node, batches: Range<u64>) -> Vec<Vec<Outcome>> {
        batches.map(|batch| pipeline(node, batch, batch.saturating_sub(WINDOW), 0..2)).collect()
    }
    on_each_engine(|engine| {
        let mut node = Node::with(engine(), options());
        node.run(activate_version(NEWEST_VERSION)).unwrap();
        send(&mut node, 1..50);
        let first = send(&mut node, 50..50 + WINDOW);
        assert!(first.iter().flatten().all(Result::is_ok));
        node.store.checkpoint().unwrap();
        node.reopen();
        for mut node in [node.clone_by_snapshot(engine()), node] {
            assert_eq!(send(&mut node, 50..50 + WINDOW), first);
            assert_integrity(&node);
            forward(&mut node, (7, 50 + WINDOW), &[register("ann", "phone")], 0..1);
            assert!(send(&mut node, 1..50 + WINDOW).iter().all(|late| late[1].is_err()));
        }
    });
}

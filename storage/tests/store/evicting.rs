//! Tests eviction of the oldest messages on a full disk: each round deletes messages before a cutoff time, chosen to
//! free a target number of bytes. Each deletion is rechecked when applied.

use std::sync::Arc;

use roost_storage::command::{Command, Rejection};
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::messages::MAX_TTL_MS;
use roost_storage::retention::{
    EvictStep, Eviction, EvictionPlan, EvictionSurvey, ReleaseSearch, TrimSearch,
};
use roost_storage::store::{NEWEST_VERSION, Store};
use roost_storage::version;

use crate::due::{DAY, node_at_version, propose, queue_head, visible_seqs};
use crate::support::*;

pub(crate) fn configure_eviction(enabled: Option<bool>, min_age_ms: Option<u64>) -> Command {
    Command::SetEviction { enabled, min_age_ms }
}

fn eviction_state(store: &Store) -> Eviction {
    store.view(|view| view.eviction()).unwrap()
}

pub(crate) fn eviction_step(store: &Store, step: EvictStep) -> Command {
    Command::Evict { version: eviction_state(store).version, step }
}

pub(crate) fn begin_round(store: &Store, before_ms: u64) -> Command {
    eviction_step(store, EvictStep::Begin { before_ms, node: 1, held: 0 })
}

/// Finds a cutoff that frees `bytes`, among the messages sent up to `newest_ms`.
pub(crate) fn plan_round(store: &Store, bytes: u64, newest_ms: u64) -> Option<EvictionPlan> {
    store.checkpoint().unwrap();
    let mut survey = EvictionSurvey::new(bytes, newest_ms);
    while !survey.has_ended() {
        store.view(|view| view.survey(&mut survey)).unwrap();
    }
    survey.plan(bytes)
}

/// The commands from the first step of the current round's queue and message scans.
pub(crate) fn scan_evictable(store: &Store, now_ms: u64) -> Vec<Command> {
    let deletions = store.view(|view| {
        let queue_trims = view.overfull(&mut TrimSearch::for_eviction(), now_ms)?;
        let message_purges = view.needless(&mut ReleaseSearch::for_eviction(), now_ms)?;
        Ok([queue_trims, message_purges].concat())
    });
    deletions.unwrap()
}

/// A group with one message on each of ten days, with eviction enabled.
fn ten_days_of_messages() -> (Node, String) {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob"]);
    for day in 1..=10 {
        node.run_at(day * DAY, send("alice", &id, &day.to_string(), "hi")).unwrap();
    }
    propose(&mut node, 10 * DAY, vec![configure_eviction(Some(true), None)]);
    (node, id)
}

#[test]
fn a_round_deletes_what_is_before_its_cutoff_and_nothing_once_it_is_over() {
    let (mut node, id) = ten_days_of_messages();
    assert_eq!(scan_evictable(&node.store, 10 * DAY), []);
    node.run(begin_round(&node.store, 4 * DAY)).unwrap();
    node.store.checkpoint().unwrap();
    node.reopen();
    let deletions = scan_evictable(&node.store, 10 * DAY);
    propose(&mut node, 10 * DAY, deletions);
    assert_eq!((visible_seqs(&node, &id)[0], queue_head(&node, "bob")), (4, 5));
    assert_eq!(scan_evictable(&node.store, 10 * DAY), []);

    node.run(eviction_step(&node.store, EvictStep::Finish)).unwrap();
    node.run(begin_round(&node.store, u64::MAX)).unwrap();
    let deletions = scan_evictable(&node.store, 10 * DAY);
    node.run(eviction_step(&node.store, EvictStep::Finish)).unwrap();
    propose(&mut node, 10 * DAY, deletions);
    assert_eq!((visible_seqs(&node, &id)[0], queue_head(&node, "bob")), (4, 5));
    assert_integrity(&node);
}

#[test]
fn changing_the_setting_invalidates_pending_proposals() {
    for change in [configure_eviction(Some(false), None), configure_eviction(None, Some(20 * DAY))]
    {
        let (mut node, id) = ten_days_of_messages();
        node.run(begin_round(&node.store, 8 * DAY)).unwrap();
        let deletions = scan_evictable(&node.store, 10 * DAY);
        assert_eq!(deletions.len(), 3);
        node.run(change.clone()).unwrap();
        node.run(configure_eviction(Some(true), Some(0))).unwrap();
        propose(&mut node, 10 * DAY, deletions);
        assert_eq!((visible_seqs(&node, &id).len(), queue_head(&node, "bob")), (10, 1));

        let stale_proposal = begin_round(&node.store, 8 * DAY);
        node.run(change).unwrap();
        assert!(matches!(node.run(stale_proposal), Err(Rejection::BadRequest(_))));
    }
}

#[test]
fn concurrent_proposals_begin_only_one_round() {
    let (mut node, _) = ten_days_of_messages();
    let (first_proposal, second_proposal) =
        (begin_round(&node.store, 3 * DAY), begin_round(&node.store, 6 * DAY));
    node.run(first_proposal).unwrap();
    node.run(eviction_step(&node.store, EvictStep::Finish)).unwrap();
    assert!(matches!(node.run(second_proposal), Err(Rejection::BadRequest(_))));
    assert_eq!(eviction_state(&node.store).rounds, 1);
}

#[test]
fn eviction_spares_new_messages_and_those_under_the_minimum_age() {
    let (mut node, id) = ten_days_of_messages();
    assert!(matches!(
        node.run(configure_eviction(None, Some(MAX_TTL_MS + 1))),
        Err(Rejection::BadRequest(_))
    ));
    assert!(matches!(
        node_at_version(version::RETENTION).run(configure_eviction(None, Some(1))),
        Err(Rejection::NotYet(version::EVICTION))
    ));
    for (min_age_ms, first_visible) in [(7 * DAY, 4), (0, 10)] {
        node.run(configure_eviction(None, Some(min_age_ms))).unwrap();
        node.run(begin_round(&node.store, u64::MAX)).unwrap();
        let delete_everything = vec![
            Command::ReleaseDue { conversation: conversation(&id), to: u64::MAX },
            Command::TrimDue { user: user("bob"), head: u64::MAX },
        ];
        propose(&mut node, 10 * DAY, delete_everything);
        assert_eq!((visible_seqs(&node, &id)[0], queue_head(&node, "bob")), (first_visible, 1));
    }
}

#[test]
fn a_plan_frees_the_target_bytes_despite_uneven_timing_and_compression() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Node::with(Arc::new(FjallEngine::open(folder.path()).unwrap()), options());
    node.run(activate_version(NEWEST_VERSION)).unwrap();
    node.run(configure_eviction(Some(true), None)).unwrap();
    let ids = [node.group("alice", &["bob"]), node.group("bob", &["alice"])];
    let mut rng_state = 1_u64;
    for n in 0..600 {
        let mut word = || {
            rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            format!("{:08x}", rng_state >> 32)
        };
        // The oldest third compresses to almost nothing, but spans nearly the whole time range.
        let body: String =
            if n < 200 { "x".repeat(8_000) } else { (0..1_000).map(|_| word()).collect() };
        let at_ms = if n < 200 { (n + 1) * DAY } else { 200 * DAY + n };
        node.run_at(at_ms, send("alice", &ids[n as usize % 2], &n.to_string(), &body)).unwrap();
    }
    propose(&mut node, 201 * DAY, Vec::new());
    node.store.checkpoint().unwrap();
    let bytes_before = node.store.tier_stats().cold_bytes;
    assert_eq!(
        plan_round(&node.store, bytes_before, u64::MAX),
        None,
        "exceeds the size of all messages"
    );
    assert_eq!(
        plan_round(&node.store, bytes_before / 6, 200 * DAY),
        None,
        "exceeds the size of the old messages"
    );
    let planned = plan_round(&node.store, bytes_before / 6, u64::MAX).unwrap();
    node.run(begin_round(&node.store, planned.before_ms)).unwrap();
    let deletions = scan_evictable(&node.store, 201 * DAY);
    propose(&mut node, 201 * DAY, deletions);
    assert_eq!(node.store.counts().messages, 600 - planned.messages);
    node.store.checkpoint().unwrap();
    node.store.reclaim().unwrap();
    let freed = bytes_before - node.store.tier_stats().cold_bytes;
    assert!((bytes_before / 8..bytes_before / 5).contains(&freed), "{freed} of {bytes_before}");
}

//! Tests eviction of the oldest messages on a full disk: a round is planned by bytes, and each deletion is rechecked
//! when applied.
//!
//! Terminology: `Command::Rules` activates a state machine version.

use std::sync::Arc;

use roost_storage::command::{Command, Rejection};
use roost_storage::engine::fjall::FjallEngine;
use roost_storage::eviction::{EvictStep, Eviction};
use roost_storage::limits::MAX_TTL_MS;
use roost_storage::store::{
    EvictionPlan, EvictionSurvey, NEWEST_VERSION, ReleaseSearch, Store, TrimSearch,
};
use roost_storage::version;

use crate::due::{DAY, head, node_at_version, propose, visible_seqs};
use crate::support::*;

pub(crate) fn set(enabled: Option<bool>, min_age_ms: Option<u64>) -> Command {
    Command::SetEviction { enabled, min_age_ms }
}

fn state(store: &Store) -> Eviction {
    store.view(|view| view.eviction()).unwrap()
}

pub(crate) fn step(store: &Store, step: EvictStep) -> Command {
    Command::Evict { version: state(store).version, step }
}

pub(crate) fn begin(store: &Store, before_ms: u64) -> Command {
    step(store, EvictStep::Begin { before_ms, node: 1, held: 0 })
}

pub(crate) fn plan(store: &Store, bytes: u64, newest_ms: u64) -> Option<EvictionPlan> {
    store.checkpoint().unwrap();
    let mut survey = EvictionSurvey::new(bytes, newest_ms);
    while !survey.has_ended() {
        store.view(|view| view.survey(&mut survey)).unwrap();
    }
    survey.plan(bytes)
}

/// The commands from the first step of the current round's queue and message scans.
pub(crate) fn covered(store: &Store, now_ms: u64) -> Vec<Command> {
    let found = store.view(|view| {
        let mut found = view.overfull(&mut TrimSearch::for_eviction(), now_ms)?;
        found.extend(view.needless(&mut ReleaseSearch::for_eviction(), now_ms)?);
        Ok(found)
    });
    found.unwrap()
}

/// A group with one message on each of ten days, with eviction enabled.
fn ten_days() -> (Node, String) {
    let mut node = node_at_version(NEWEST_VERSION);
    let id = node.group("alice", &["bob"]);
    for day in 1..=10 {
        node.run_at(day * DAY, send("alice", &id, &day.to_string(), "hi")).unwrap();
    }
    propose(&mut node, 10 * DAY, vec![set(Some(true), None)]);
    (node, id)
}

#[test]
fn a_round_deletes_what_is_before_its_cutoff_and_nothing_once_it_is_over() {
    let (mut node, id) = ten_days();
    assert_eq!(covered(&node.store, 10 * DAY), []);
    node.run(begin(&node.store, 4 * DAY)).unwrap();
    node.store.checkpoint().unwrap();
    node.reopen();
    let found = covered(&node.store, 10 * DAY);
    propose(&mut node, 10 * DAY, found);
    assert_eq!((visible_seqs(&node, &id)[0], head(&node, "bob")), (4, 5));
    assert_eq!(covered(&node.store, 10 * DAY), []);

    node.run(step(&node.store, EvictStep::Finish)).unwrap();
    node.run(begin(&node.store, u64::MAX)).unwrap();
    let found = covered(&node.store, 10 * DAY);
    node.run(step(&node.store, EvictStep::Finish)).unwrap();
    propose(&mut node, 10 * DAY, found);
    assert_eq!((visible_seqs(&node, &id)[0], head(&node, "bob")), (4, 5));
    assert_integrity(&node);
}

#[test]
fn a_changed_setting_stops_what_was_already_decided() {
    for change in [set(Some(false), None), set(None, Some(20 * DAY))] {
        let (mut node, id) = ten_days();
        node.run(begin(&node.store, 8 * DAY)).unwrap();
        let found = covered(&node.store, 10 * DAY);
        assert_eq!(found.len(), 3);
        node.run(change.clone()).unwrap();
        node.run(set(Some(true), Some(0))).unwrap();
        propose(&mut node, 10 * DAY, found);
        assert_eq!((visible_seqs(&node, &id).len(), head(&node, "bob")), (10, 1));

        let decided = begin(&node.store, 8 * DAY);
        node.run(change).unwrap();
        assert!(matches!(node.run(decided), Err(Rejection::BadRequest(_))));
    }
}

#[test]
fn two_nodes_that_decide_at_once_begin_one_round() {
    let (mut node, _) = ten_days();
    let (one, other) = (begin(&node.store, 3 * DAY), begin(&node.store, 6 * DAY));
    node.run(one).unwrap();
    node.run(step(&node.store, EvictStep::Finish)).unwrap();
    assert!(matches!(node.run(other), Err(Rejection::BadRequest(_))));
    assert_eq!(state(&node.store).rounds, 1);
}

#[test]
fn no_cutoff_reaches_below_the_minimum_age_or_to_new_messages() {
    let (mut node, id) = ten_days();
    assert!(matches!(node.run(set(None, Some(MAX_TTL_MS + 1))), Err(Rejection::BadRequest(_))));
    assert!(matches!(
        node_at_version(version::RETENTION).run(set(None, Some(1))),
        Err(Rejection::NotYet(version::EVICTION))
    ));
    for (min_age_ms, first) in [(7 * DAY, 4), (0, 10)] {
        node.run(set(None, Some(min_age_ms))).unwrap();
        node.run(begin(&node.store, u64::MAX)).unwrap();
        let all = vec![
            Command::ReleaseDue { conversation: conversation(&id), to: u64::MAX },
            Command::TrimDue { user: user("bob"), head: u64::MAX },
        ];
        propose(&mut node, 10 * DAY, all);
        assert_eq!((visible_seqs(&node, &id)[0], head(&node, "bob")), (first, 1));
    }
}

#[test]
fn a_plan_frees_the_bytes_that_are_wanted_however_messages_spread_and_compress() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Node::with(Arc::new(FjallEngine::open(folder.path()).unwrap()), options());
    node.run(Command::Rules { version: NEWEST_VERSION }).unwrap();
    node.run(set(Some(true), None)).unwrap();
    let ids = [node.group("alice", &["bob"]), node.group("bob", &["alice"])];
    let mut noise = 1_u64;
    for n in 0..600 {
        let mut word = || {
            noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            format!("{:08x}", noise >> 32)
        };
        // The oldest third takes next to nothing on disk, and nearly all of the time.
        let body: String =
            if n < 200 { "x".repeat(8_000) } else { (0..1_000).map(|_| word()).collect() };
        let at_ms = if n < 200 { (n + 1) * DAY } else { 200 * DAY + n };
        node.run_at(at_ms, send("alice", &ids[n as usize % 2], &n.to_string(), &body)).unwrap();
    }
    propose(&mut node, 201 * DAY, Vec::new());
    node.store.checkpoint().unwrap();
    let before = node.store.tier_stats().cold_bytes;
    assert_eq!(plan(&node.store, before, u64::MAX), None, "more than all messages take");
    assert_eq!(plan(&node.store, before / 6, 200 * DAY), None, "more than the old ones take");
    let planned = plan(&node.store, before / 6, u64::MAX).unwrap();
    node.run(begin(&node.store, planned.before_ms)).unwrap();
    let found = covered(&node.store, 201 * DAY);
    propose(&mut node, 201 * DAY, found);
    assert_eq!(node.store.counts().messages, 600 - planned.messages);
    node.store.checkpoint().unwrap();
    node.store.reclaim().unwrap();
    let freed = before - node.store.tier_stats().cold_bytes;
    assert!((before / 8..before / 5).contains(&freed), "{freed} of {before}");
}

//! Invariants of the nodes' internal state, checked at every step.
//!
//! - Guarantee 13: equal applied index, equal digest; and the same after a node was away.
//! - Guarantee 14: at most one leader a term; logs agree on what is committed, and a leader has all of
//!   it; purged ≤ checkpoint ≤ applied ≤ committed.
//! - Guarantee 16: a node that met a fault neither leads nor changes its vote.
//! - Guarantee 18: memory stays under its bounds.

use std::collections::BTreeMap;

use roost_storage::limits::MAX_ENTRY_BYTES;
use xxhash_rust::xxh3::xxh3_64;

use crate::net::Host;
use crate::node::{Node, Running};
use crate::trace::Trace;

/// Payload bytes per log read.
const READ_BYTES: usize = 4 * 1024 * 1024;

/// The observations so far.
#[derive(Default)]
pub(crate) struct Invariants {
    /// Applied index → digest.
    digests: BTreeMap<u64, u128>,
    /// Term → leader.
    leaders: BTreeMap<u64, Host>,
    /// Committed index → term and content.
    committed: BTreeMap<u64, (u64, u64)>,
    /// How far each node's log and leadership were checked since its last start.
    nodes: BTreeMap<Host, NodeObservation>,
}

#[derive(Default)]
struct NodeObservation {
    next_log_index: u64,
    checked_leader_term: u64,
    applied: Option<u64>,
    vote_at_fault: Option<Option<Vec<u8>>>,
}

impl Invariants {
    /// Records that a node has started.
    pub(crate) fn started(&mut self, node: Host) {
        self.nodes.remove(&node);
    }

    /// The newest term that had a leader, and that leader.
    pub(crate) fn newest_leader(&self) -> Option<(u64, Host)> {
        self.leaders.last_key_value().map(|(term, leader)| (*term, *leader))
    }

    /// Checks a node after its turn. `dirty_bytes` is the dirty memory limit, plus the one entry that may exceed it.
    pub(crate) fn check_node(&mut self, node: &Node, dirty_bytes: usize, trace: &Trace) {
        let Some(running) = &node.running else { return };
        if self.check_fail_stop(node.id, running, trace) {
            return;
        }
        if self.check_digest(node.id, running, trace) {
            check_memory_bound(node.id, running, dirty_bytes, trace);
        }
        self.check_election(node.id, running, trace);
        self.check_log_matching(node.id, running, trace);
    }

    /// Checks that a failed node neither leads nor votes. Returns whether the node has failed.
    fn check_fail_stop(&mut self, id: Host, running: &Running, trace: &Trace) -> bool {
        if running.cluster.fault().is_none() {
            return false;
        }
        let status = running.cluster.status();
        if status.role == "leader" {
            trace.violate("fail-stop", format!("node {id} leads after a fault"));
        }
        let vote = running.log.state().vote.map(|vote| vote.to_vec());
        let observed = self.nodes.entry(id).or_default();
        match &observed.vote_at_fault {
            None => observed.vote_at_fault = Some(vote),
            Some(before) if *before != vote => {
                trace.violate("fail-stop", format!("node {id} votes after a fault"));
            }
            Some(_) => {}
        }
        true
    }

    /// Compares the node's digest with its peers'. Returns whether it has applied anything since the last check.
    fn check_digest(&mut self, id: Host, running: &Running, trace: &Trace) -> bool {
        let (Some(position), digest) = running.store.digest() else { return false };
        let observed = self.nodes.entry(id).or_default();
        if observed.applied == Some(position.index) {
            return false;
        }
        if observed.applied.is_some_and(|applied| applied > position.index) {
            trace.violate("equal states", format!("node {id} went back to {}", position.index));
        }
        observed.applied = Some(position.index);
        let known = *self.digests.entry(position.index).or_insert(digest.0);
        if known != digest.0 {
            let what =
                format!("node {id} at index {} has another state than others", position.index);
            trace.violate("equal states", what);
        }
        true
    }

    fn check_election(&mut self, id: Host, running: &Running, trace: &Trace) {
        let status = running.cluster.status();
        if status.role == "leader" {
            let leader = *self.leaders.entry(status.term).or_insert_with(|| {
                trace.line(&format!("node {id} leads term {}", status.term));
                id
            });
            if leader != id {
                let what = format!("nodes {leader} and {id} lead term {}", status.term);
                trace.violate("election safety", what);
            }
            self.check_leader_completeness(id, status.term, running, trace);
        }
        self.check_log_order(id, running, trace);
    }

    /// Purged ≤ checkpoint ≤ applied ≤ last in the log, where there is one.
    fn check_log_order(&self, id: Host, running: &Running, trace: &Trace) {
        let state = running.log.state();
        let checkpoint = running.store.checkpoint_state().applied;
        let applied = running.store.applied_state().applied;
        if state.purged <= checkpoint && checkpoint <= applied && applied <= state.last {
            return;
        }
        let what = format!(
            "node {id}: purged {:?}, checkpoint {checkpoint:?}, applied {applied:?}, last {:?}",
            state.purged, state.last
        );
        trace.violate("log order", what);
    }

    /// A new leader's log has all that was committed before its term.
    fn check_leader_completeness(&mut self, id: Host, term: u64, running: &Running, trace: &Trace) {
        let observed = self.nodes.entry(id).or_default();
        if observed.checked_leader_term == term {
            return;
        }
        observed.checked_leader_term = term;
        let state = running.log.state();
        let newest = self.committed.iter().rev().find(|(_, (entry_term, _))| *entry_term < term);
        let Some((&index, _)) = newest else { return };
        if state.last.is_none_or(|last| last.index < index) {
            let what = format!("node {id} leads term {term} without entry {index}");
            trace.violate("leader completeness", what);
        }
    }

    /// Checks that all nodes agree on committed entries.
    fn check_log_matching(&mut self, id: Host, running: &Running, trace: &Trace) {
        let Some(applied) = running.store.applied_state().applied else { return };
        let applied = applied.index;
        let observed = self.nodes.entry(id).or_default();
        if observed.next_log_index > applied {
            return;
        }
        let Ok(entries) = running.log.read(observed.next_log_index, applied + 1, READ_BYTES) else {
            return;
        };
        for entry in entries {
            let index = entry.position.index;
            let fingerprint = (entry.position.term, xxh3_64(&entry.payload));
            let known = *self.committed.entry(index).or_insert(fingerprint);
            if known != fingerprint {
                let what = format!("node {id} applied another entry {index} than others");
                trace.violate("log matching", what);
            }
            observed.next_log_index = index + 1;
        }
        if running.log.state().purged.is_some_and(|purged| purged.index >= observed.next_log_index)
        {
            observed.next_log_index = applied + 1;
        }
    }
}

fn check_memory_bound(id: Host, running: &Running, dirty_bytes: usize, trace: &Trace) {
    let dirty = running.store.tier_stats().dirty_bytes;
    if dirty > dirty_bytes + MAX_ENTRY_BYTES {
        trace.violate("bounds", format!("node {id} has {dirty} dirty bytes"));
    }
}

//! A simulated operator that adds, removes and replaces nodes under load, one step at a time.
//!
//! A permanently lost node is removed before the next may go, since losing too many disks at once is outside the fault
//! model.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use roost_cluster::{NodeChange, NodeChangeError, NodeChanged};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::sim::{CrashPolicy, SimDisk};

use crate::net::Host;
use crate::node::{MembershipState, Running};
use crate::plan::Step;
use crate::world::World;

/// Response timeout in milliseconds.
const TIMEOUT_MS: u64 = 4_000;
/// The delay before retrying a membership change, in milliseconds.
const PAUSE_MS: u64 = 300;
/// How long after a snapshot its node restarts, unless the others have seen later steps by then.
const SNAPSHOT_MS: u64 = 12_000;

/// A membership change's outcome, once known.
pub(crate) type Outcome = Arc<Mutex<Option<Result<NodeChanged, NodeChangeError>>>>;

/// A point-in-time copy of a node's disk.
pub(crate) struct DiskCopy {
    disk: SimDisk,
    engine: Arc<MemoryEngine>,
    /// Its last run before that.
    incarnation: u64,
    /// For a snapshot of the running machine: the steps of that run.
    steps: Option<u64>,
}

/// The operator's pending steps.
#[derive(Default)]
pub(crate) struct MembershipQueue {
    steps: VecDeque<Step>,
    /// When the first of them began.
    began_ms: Option<u64>,
    /// The request in flight, and its deadline.
    in_flight: Option<(Outcome, u64)>,
    retry_at_ms: u64,
    /// The nodes that were made replicas.
    pub(crate) replicas: BTreeSet<Host>,
}

impl MembershipQueue {
    /// Queues steps.
    pub(crate) fn plan(&mut self, steps: &[Step]) {
        self.steps.extend(steps);
    }

    /// Whether nothing is left to do.
    pub(crate) fn is_done(&self) -> bool {
        self.steps.is_empty()
    }
}

impl World {
    /// Advances the pending steps.
    pub(crate) fn advance_roster(&mut self) {
        let Some(step) = self.roster.steps.front().copied() else { return };
        if self.roster.began_ms.is_none() {
            self.trace.line(&format!("the operator begins: {step:?}"));
            self.roster.began_ms = Some(self.now_ms);
            self.begin_step(step);
        }
        let request = match step {
            Step::Copy { node } if !self.have_seen_later_run(node) => return,
            Step::Snapshot { node }
                if !self.have_seen_later_run(node) && !self.have_seen_later_steps(node) =>
            {
                // An idle node takes no steps.
                if self.has_lasted(SNAPSHOT_MS) {
                    self.kill(node, false, self.now_ms + PAUSE_MS);
                }
                return;
            }
            Step::Rewind { node } if !self.is_refused(node) => return,
            Step::Wipe { .. } | Step::Copy { .. } | Step::Snapshot { .. } | Step::Rewind { .. } => {
                return self.finish_step();
            }
            Step::Join { node, dies_after_ms } => {
                if dies_after_ms.is_some_and(|after| self.has_lasted(after)) {
                    self.kill(node, true, self.now_ms + PAUSE_MS);
                }
                NodeChange::Add { node, peer_addr: format!("node-{node}") }
            }
            Step::JoinReplica { node } => {
                let peer_addr = format!("node-{node}");
                NodeChange::Join { node, peer_addr, replica: true, replaces: None }
            }
            Step::Promote { node } => NodeChange::Promote { node },
            Step::Demote { node } => NodeChange::Demote { node },
            Step::Leave { node, .. } => NodeChange::Remove { node },
        };
        if let Some((outcome, until_ms)) = &self.roster.in_flight {
            let (outcome, timed_out) = (outcome.lock().take(), self.now_ms >= *until_ms);
            match outcome {
                None if !timed_out => return,
                Some(Ok(NodeChanged::Done)) => return self.finish_step(),
                // An earlier attempt succeeded, but its response was lost.
                Some(Err(NodeChangeError::NotFound(_))) => return self.finish_step(),
                Some(other) => self.trace.line(&format!("{step:?}: {other:?}")),
                None => {}
            }
            self.roster.in_flight = None;
            self.roster.retry_at_ms = self.now_ms + PAUSE_MS;
        }
        if self.now_ms >= self.roster.retry_at_ms {
            self.request_change(request);
        }
    }

    /// Whether all other members have seen an incarnation of this node that is newer than its disk copy.
    fn have_seen_later_run(&mut self, id: Host) -> bool {
        let node = self.node(id);
        let run = node.incarnation;
        let has_seen = |other: &Running| other.cluster.has_recorded(id, run);
        let is_later = node.copy.as_ref().is_some_and(|copy| run > copy.incarnation);
        let mut others = self.members().into_iter().filter(|other| *other != id);
        is_later && others.all(|other| self.running(other).is_some_and(has_seen))
    }

    /// Whether all other members have seen two steps after this node's snapshot. It may take one more by itself.
    fn have_seen_later_steps(&mut self, id: Host) -> bool {
        let Some(DiskCopy { incarnation, steps: Some(steps), .. }) = self.node(id).copy else {
            return false;
        };
        let has_seen =
            |other: &Running| other.cluster.recorded_steps(id, incarnation) >= Some(steps + 2);
        let mut others = self.members().into_iter().filter(|other| *other != id);
        others.all(|other| self.running(other).is_some_and(has_seen))
    }

    fn is_refused(&self, id: Host) -> bool {
        let mut members = self.members().into_iter().filter_map(|other| self.running(other));
        members.any(|member| member.cluster.status().outdated.contains(&id))
    }

    /// Whether the current step's duration has just reached `after_ms`.
    fn has_lasted(&self, after_ms: u64) -> bool {
        let elapsed_ms = self.now_ms - self.roster.began_ms.unwrap_or(self.now_ms);
        (after_ms..after_ms + self.plan.tick_ms).contains(&elapsed_ms)
    }

    fn begin_step(&mut self, step: Step) {
        let now_ms = self.now_ms;
        match step {
            Step::Promote { .. } | Step::Demote { .. } => {}
            Step::Join { node, .. } | Step::JoinReplica { node } => {
                let node = self.node(node);
                (node.membership, node.start_at) = (MembershipState::Joining, Some(now_ms));
            }
            Step::Leave { node, dead } => {
                if dead {
                    self.kill(node, true, u64::MAX);
                }
                self.node(node).membership = MembershipState::Leaving;
            }
            Step::Wipe { node } => {
                let (plan, net) = (self.plan.clone(), self.net.clone());
                let node = self.node(node);
                node.wipe(&plan, &net);
                (node.membership, node.start_at) =
                    (MembershipState::Leaving, Some(now_ms + PAUSE_MS));
            }
            Step::Copy { node } => {
                self.kill(node, false, now_ms + PAUSE_MS);
                self.copy_disk(node);
            }
            Step::Snapshot { node } => self.copy_disk(node),
            Step::Rewind { node } => {
                self.kill(node, false, now_ms + PAUSE_MS);
                let node = self.node(node);
                if let Some(copy) = node.copy.take() {
                    (node.disk, node.engine) = (copy.disk, copy.engine);
                    node.resumes = copy.steps.and(Some(copy.incarnation));
                }
                node.membership = MembershipState::Leaving;
                node.is_rewound = true;
            }
        }
    }

    fn copy_disk(&mut self, id: Host) {
        let node = self.node(id);
        let incarnation = node.incarnation;
        let steps = node.running.as_ref().and_then(|it| it.cluster.recorded_steps(id, incarnation));
        let (disk, engine) =
            (node.disk.crash(CrashPolicy::KeepAll), Arc::new(node.engine.crash(0)));
        node.copy = Some(DiskCopy { disk, engine, incarnation, steps });
    }

    fn finish_step(&mut self) {
        let Some(step) = self.roster.steps.pop_front() else { return };
        self.trace.line(&format!("done: {step:?}"));
        (self.roster.began_ms, self.roster.in_flight) = (None, None);
        match step {
            Step::Join { node, .. } => self.node(node).membership = MembershipState::Member,
            Step::JoinReplica { node } | Step::Demote { node } => {
                self.node(node).membership = MembershipState::Member;
                self.roster.replicas.insert(node);
            }
            Step::Promote { node } => drop(self.roster.replicas.remove(&node)),
            Step::Leave { node, .. } => self.node(node).membership = MembershipState::Left,
            Step::Wipe { .. } | Step::Copy { .. } | Step::Snapshot { .. } | Step::Rewind { .. } => {
            }
        }
    }

    /// Sends the request to any running member.
    fn request_change(&mut self, request: NodeChange) {
        let mut members = self.members();
        members.retain(|id| self.running(*id).is_some());
        if members.is_empty() {
            return;
        }
        let target = *self.random.pick(&members);
        if let Some(outcome) = self.node(target).change_nodes(request, TIMEOUT_MS) {
            self.roster.in_flight = Some((outcome, self.now_ms + TIMEOUT_MS));
        }
    }

    /// The members that are to stay.
    pub(crate) fn members(&self) -> Vec<Host> {
        let members = self.nodes.iter().filter(|node| node.membership == MembershipState::Member);
        members.map(|node| node.id).collect()
    }

    /// Whether every running removed node has learned of its removal and stopped serving. Exempts nodes that know no
    /// remaining member's address.
    pub(crate) fn removed_nodes_know(&self) -> bool {
        let mut removed = self.nodes.iter().filter(|node| node.membership == MembershipState::Left);
        removed.all(|node| {
            let running = node.running.as_ref();
            running.is_none_or(|running| {
                let mut known: Vec<Host> = running.cluster.status().nodes.into_keys().collect();
                if !known.contains(&node.id) {
                    known.extend(1..=self.plan.nodes);
                }
                let is_alone = !self.intact_nodes().iter().any(|id| known.contains(id));
                running.cluster.removed().is_some() || is_alone
            })
        })
    }
}

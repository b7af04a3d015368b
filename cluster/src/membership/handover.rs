//! Leadership transfer: choosing a successor, transferring at shutdown, and stepping down on a node that avoids leading.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use roost_raft::jobs::{self, Job};
use roost_raft::{NodeId, ReplicaStatus, Role, TransportError};
use tokio::time::{Instant, sleep};

use super::checks::check_remaining_quorum;
use super::request::await_leader;
use crate::group::Group;
use crate::latency::{self, Latencies};
use crate::wire::NodeChangeError;

/// Interval at which a node that avoids leading checks whether it must hand over, and a stopping one whether its peers run.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout for a successor to confirm that it can lead.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long it may take to win. A handover that fails costs an election, so the pause before the next doubles from this.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest such pause, in timeouts.
const MAX_BACKOFF_TIMEOUTS: u32 = 32;
/// Entries that a successor may lack: it must get them within an election timeout.
const MAX_LAG_ENTRIES: u64 = 16;

/// Whether a peer has acknowledged nearly all of this leader's log in this term.
fn is_close_behind(status: &ReplicaStatus, peer: NodeId) -> bool {
    status.matched.get(&peer).copied().flatten().is_some_and(|matched| {
        matched.term == status.term && Some(matched.index + MAX_LAG_ENTRIES) >= status.last_log
    })
}

/// Chooses the next leader, and transfers leadership to it.
#[derive(Clone)]
pub(crate) struct Handover {
    pub(crate) group: Group,
    pub(crate) latencies: Arc<Latencies>,
    /// Held for reading while this node demotes or removes another, which may have made it the leader for that.
    pub(crate) needed: Arc<tokio::sync::RwLock<()>>,
}

impl Handover {
    fn avoids_leading(&self, node: NodeId) -> bool {
        if node == self.group.node_id {
            return self.group.replica.avoids_leading();
        }
        self.latencies.report_of(node).is_some_and(|report| report.avoids_leading)
    }

    /// The best of these nodes to lead after this one: another voter, if possible one that is willing, with the longest log.
    pub(crate) fn successor(
        &self,
        status: &ReplicaStatus,
        candidates: impl IntoIterator<Item = NodeId>,
    ) -> Option<NodeId> {
        // A voter that is being demoted already has the `replica` flag.
        let remains_voter = |id: &NodeId| {
            status.voters.contains(id) && status.members.get(id).is_some_and(|it| !it.replica)
        };
        let others =
            candidates.into_iter().filter(|id| *id != self.group.node_id && remains_voter(id));
        others.max_by_key(|&id| {
            let is_ready = self.latencies.answers(id) && is_close_behind(status, id);
            let is_willing = is_ready && !self.avoids_leading(id);
            let can_lead = self.latencies.report_of(id).is_none_or(|report| report.can_lead);
            (is_willing, is_willing && can_lead, status.matched.get(&id).copied().flatten())
        })
    }

    /// Why a transfer to this node is rejected: it would give up leadership again at once.
    pub(crate) fn refusal(&self, node: NodeId) -> Option<String> {
        let can_lead = |id: NodeId| match id == self.group.node_id {
            true => !self.group.replica.avoids_leading(),
            false => self.latencies.report_of(id).is_some_and(|report| report.can_lead),
        };
        (self.avoids_leading(node) && self.group.replica.status().voters.into_iter().any(can_lead))
            .then(|| {
                format!("node {node} avoids leading; restart it without --avoid-leading first")
            })
    }

    /// A voter that says right now that it can lead.
    async fn ready_voter(&self, status: &ReplicaStatus) -> Option<NodeId> {
        let reported_ready = |id: &NodeId| {
            is_close_behind(status, *id)
                && self.latencies.report_of(*id).is_some_and(|report| report.can_lead)
        };
        let successor =
            self.successor(status, status.voters.iter().copied().filter(reported_ready))?;
        let deadline = Instant::now() + self.group.timing().scale(RESPONSE_TIMEOUT);
        let can_lead = latency::ask(&self.group, successor, deadline).await?.can_lead;
        self.successor(&self.group.replica.status(), can_lead.then_some(successor))
    }

    /// Transfers leadership to the most up-to-date node, and returns its ID.
    pub(crate) async fn hand_over(&self, deadline: Instant) -> Result<NodeId, NodeChangeError> {
        check_remaining_quorum(&self.group, self.group.node_id).await?;
        let status = self.group.replica.status();
        let Some(successor) = self.successor(&status, status.voters.clone()) else {
            let why = format!(
                "node {} is the only voting node: add or promote another first",
                self.group.node_id
            );
            return Err(NodeChangeError::Refused(why));
        };
        self.group.replica.transfer_leader(successor).await;
        await_leader(&self.group, successor, deadline).await.map(|()| successor)
    }

    /// Transfers leadership if this node has it, and waits about `grace` for a successor, but only while one can win.
    ///
    /// The transfer is repeated: its request may be lost, and a voter that is stopping too still responds for a moment.
    pub(crate) async fn step_down(&self, grace: Duration) {
        let (deadline, replica) = (self.group.deadline(grace), &self.group.replica);
        let Some(mut successor) = self.running_successor(deadline).await else { return };
        while Instant::now() < deadline {
            replica.transfer_leader(successor).await;
            let other = |leader| leader != self.group.node_id;
            let retry_at = deadline.min(self.group.deadline(HANDOVER_TIMEOUT));
            let may_win = tokio::select! {
                biased;
                leader = replica.wait_leader(other, retry_at) => match leader {
                    Some(_) => return,
                    None => true,
                },
                has_majority = self.until_it_cannot_win(successor, deadline) => match has_majority {
                    true => false,
                    false => return,
                },
            };
            let is_electing = || matches!(replica.status().role, Role::Follower | Role::Candidate);
            match self.running_successor(deadline).await {
                Some(next) => successor = next,
                None if may_win && is_electing() => {}
                None => return,
            }
        }
    }

    /// The best successor that responds, if this node leads. A voter that has just stopped still has the longest log.
    async fn running_successor(&self, deadline: Instant) -> Option<NodeId> {
        let mut candidates = BTreeSet::from_iter(self.group.replica.status().voters);
        loop {
            let status = self.group.replica.status();
            if status.role != Role::Leader {
                return None;
            }
            let successor = self.successor(&status, candidates.iter().copied())?;
            if self.responds(successor, deadline).await {
                return Some(successor);
            }
            candidates.remove(&successor);
        }
    }

    /// Returns once the successor has stopped, or so many voters that the rest are no majority. Says whether they are one.
    async fn until_it_cannot_win(&self, successor: NodeId, deadline: Instant) -> bool {
        let voters = self.group.replica.status().voters;
        let until_stopped = |peer: NodeId| async move {
            loop {
                sleep(CHECK_INTERVAL).await;
                if !self.responds(peer, deadline).await {
                    return peer;
                }
            }
        };
        let peers = voters.iter().copied().filter(|id| *id != self.group.node_id);
        let mut stopped: FuturesUnordered<_> = peers.map(until_stopped).collect();
        while let Some(peer) = stopped.next().await {
            let has_majority = (stopped.len() + 1) * 2 > voters.len();
            if peer == successor || !has_majority {
                return has_majority;
            }
        }
        false
    }

    async fn responds(&self, peer: NodeId, deadline: Instant) -> bool {
        let member = self.group.replica.members().remove(&peer);
        let greet = || self.group.transport.greet(peer, member.as_ref(), deadline);
        match greet().await {
            // Another call's timeout closes the connection to a running peer too. Only a new connection tells.
            Err(TransportError::Lost(_)) => greet().await.is_ok(),
            result => result.is_ok(),
        }
    }
}

pub(crate) fn job() -> Job {
    Job::every("avoid_leading", CHECK_INTERVAL).when_idle(10 * CHECK_INTERVAL)
}

/// Hands leadership back whenever this node has it. Its backoff must outlast the election after a failed attempt.
pub(crate) async fn hand_back(handover: &Handover) {
    let (mut pause, mut timeouts) = (CHECK_INTERVAL, 1);
    let mut term = 0;
    while jobs::tick_or_sleep(std::mem::replace(&mut pause, CHECK_INTERVAL)).await {
        let status = handover.group.replica.status();
        // The first check of a term leaves time for the former leader's request to arrive.
        if status.role != Role::Leader || std::mem::replace(&mut term, status.term) != status.term {
            continue;
        }
        let Some(successor) = handover.ready_voter(&status).await else { continue };
        if handover.needed.try_write().is_err() {
            continue;
        }
        tracing::info!(successor, "this node avoids leading: transferring leadership");
        handover.group.replica.transfer_leader(successor).await;
        let timeout = handover.group.timing().scale(HANDOVER_TIMEOUT);
        let other = |leader| leader != handover.group.node_id;
        if handover.group.replica.wait_leader(other, Instant::now() + timeout).await.is_some() {
            timeouts = 1;
        } else {
            pause = timeout * timeouts;
            timeouts = (timeouts * 2).min(MAX_BACKOFF_TIMEOUTS);
        }
    }
}

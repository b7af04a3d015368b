//! Lets the voters take turns at rebuilding their engines (sled), during which a node answers no client.
//!
//! A voter that wants its turn raises a flag, and then asks the others for theirs. It gives way to a lower ID, waits for a
//! higher one, and begins only once no other flag is up. Each raises before it asks, so two never begin together. The flag
//! is in memory, so a crash ends a turn. A peer that is lost holds up nobody: a rebuilding node still stores the log, so
//! the others keep their quorum.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::{MemberNode, NodeId, host};
use roost_storage::version;
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::barrier::Barrier;
use crate::group::Group;
use crate::health::reachability::Reachability;
use crate::membership::handover::Handover;
use crate::wire::{Answer, Call};

/// Peer response timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause between two questions to the peers, and how often one attempt asks.
const PAUSE: Duration = Duration::from_millis(250);
const MAX_ROUNDS: usize = 4;
/// How long a node that gives way keeps its flag down: longer than the other takes between two questions, so that it notices.
const GIVING_WAY: Duration = Duration::from_secs(2);
/// How long a leader tries to hand over.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node keeps its turn afterwards, to apply what was committed meanwhile.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Rebuilds {
    pub(crate) group: Group,
    pub(crate) barrier: Barrier,
    pub(crate) handover: Handover,
    pub(crate) reachability: Arc<Reachability>,
    /// The flag is up while this is locked.
    pub(crate) flag: Mutex<()>,
}

impl Rebuilds {
    /// Whether this node has its turn, or is asking for it.
    pub(crate) fn is_flag_up(&self) -> bool {
        self.flag.try_lock().is_err()
    }

    /// Runs work that may rebuild the engine; `None` if another node has its turn.
    pub(crate) async fn in_turn<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let Group { node_id, replica, .. } = &self.group;
        if !self.group.store().would_rebuild()
            || !replica.has_vote(*node_id)
            || self.other_voters().next().is_none()
        {
            return Some(work.await);
        }
        let flag = self.flag.lock().await;
        if let Some(lowest) = self.lowest_other_flag().await {
            drop(flag);
            if lowest < *node_id {
                sleep(GIVING_WAY).await;
            }
            return None;
        }
        self.handover.step_down(HANDOVER_TIMEOUT).await;
        tracing::info!(leads = self.group.is_leader(), "began its turn to rebuild the engine");
        let outcome = work.await;
        tracing::info!("ended its turn to rebuild the engine");
        // Without a leader there is nothing to catch up with.
        let _ = self.barrier.wait(self.group.deadline(CATCH_UP_TIMEOUT)).await;
        // It takes clients again a moment after that.
        sleep(PAUSE).await;
        Some(outcome)
    }

    /// Reclaims the store's disk space, and waits for this node's turn if that takes a rebuild.
    pub(crate) async fn reclaim(&self) -> io::Result<()> {
        loop {
            let store = self.group.store().clone();
            let reclaim = async { host::blocking(move || store.reclaim()).await };
            match self.in_turn(reclaim).await {
                Some(outcome) => return outcome,
                None => sleep(PAUSE).await,
            }
        }
    }

    fn other_voters(&self) -> impl Iterator<Item = (NodeId, MemberNode)> {
        self.group.peers().filter(|(id, _)| self.group.replica.has_vote(*id))
    }

    /// The lowest ID whose flag is up. Waits a little for higher ones to give way.
    async fn lowest_other_flag(&self) -> Option<NodeId> {
        if self.group.store().active_version() < version::REBUILD_TURNS {
            return None;
        }
        let mut lowest = None;
        for _ in 0..MAX_ROUNDS {
            let flags = self.other_voters().map(async |(id, member)| {
                let deadline = self.group.deadline(RESPONSE_TIMEOUT);
                let call =
                    self.group.transport.call(id, Some(&member), &Call::Rebuilding, deadline);
                match call.await {
                    Ok(Answer::Rebuilding(is_up)) => is_up.then_some(id),
                    _ => (!self.reachability.is_lost(id)).then_some(id),
                }
            });
            lowest = join_all(flags).await.into_iter().flatten().min();
            if lowest.is_none_or(|id| id < self.group.node_id) {
                break;
            }
            sleep(PAUSE).await;
        }
        lowest
    }
}

//! Linearizable reads with Raft's read index: the index that this node must apply to see every acknowledged write.
//!
//! Concurrent barriers share a round, since a round covers every barrier requested before it began. A round costs the
//! leader one round trip to a majority.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_raft::jobs::{self, Job};
use roost_raft::{ProposeError, Role};
use roost_storage::planted::{self, Bug};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::group::Group;
use crate::outcome::SubmitError;
use crate::wire::{Answer, Call, ClaimTime, ReadPoint, millis};

/// Barriers that may wait on this node.
const MAX_WAITING: usize = 65_536;
/// Timeout of one round.
const ROUND_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Pause before the next round after one that failed.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

struct PendingRead {
    deadline: Instant,
    reply: oneshot::Sender<Result<ReadPoint, SubmitError>>,
}

/// Handle for requesting read barriers. Clones share the queue.
#[derive(Clone)]
pub(crate) struct Barrier {
    group: Group,
    queue: mpsc::Sender<PendingRead>,
}

impl Barrier {
    pub(crate) fn start(read_index: Arc<ReadIndex>) -> Self {
        let (queue, waiting) = mpsc::channel(MAX_WAITING);
        let group = read_index.group.clone();
        group
            .jobs()
            .new_group()
            .spawn_critical(Job::on_demand("read_barrier"), run(read_index, waiting).boxed());
        Self { group, queue }
    }

    /// A read point that covers every write acknowledged before the call.
    pub(crate) async fn point(&self, deadline: Instant) -> Result<ReadPoint, SubmitError> {
        let (reply, point) = oneshot::channel();
        self.queue
            .try_send(PendingRead { deadline, reply })
            .map_err(|_| SubmitError::Overloaded)?;
        match tokio::time::timeout_at(deadline, point).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(SubmitError::Stopped),
            Err(_) => Err(SubmitError::NotAvailable),
        }
    }

    /// Waits until this node has applied every write acknowledged anywhere before the call.
    pub(crate) async fn wait(&self, deadline: Instant) -> Result<ReadPoint, SubmitError> {
        let point = self.point(deadline).await?;
        self.reach(point, deadline).await?;
        Ok(point)
    }

    /// Waits until this node has applied up to a read point.
    pub(crate) async fn reach(
        &self,
        point: ReadPoint,
        deadline: Instant,
    ) -> Result<(), SubmitError> {
        if planted::is(Bug::StaleRead) {
            return Ok(());
        }
        self.group.wait_applied(point.index, deadline).await
    }
}

async fn run(read_index: Arc<ReadIndex>, mut queue: mpsc::Receiver<PendingRead>) {
    let mut waiting = Vec::new();
    loop {
        if waiting.is_empty() {
            match jobs::idle(queue.recv()).await {
                Some(first) => waiting.push(first),
                None => return,
            }
        }
        while let Ok(next) = queue.try_recv() {
            waiting.push(next);
        }
        match read_index.round().await {
            Ok(point) => {
                for waiting in waiting.drain(..) {
                    let _ = waiting.reply.send(Ok(point));
                }
            }
            Err(()) if read_index.has_stopped() => {
                for waiting in waiting.drain(..) {
                    let _ = waiting.reply.send(Err(SubmitError::Stopped));
                }
            }
            Err(()) => {
                let now = Instant::now();
                waiting.retain(|waiting| waiting.deadline > now && !waiting.reply.is_closed());
                jobs::tick_after(RETRY_PAUSE).await;
            }
        }
    }
}

/// Single rounds, on the asking node and on the leader.
pub(crate) struct ReadIndex {
    group: Group,
    /// Counts the read barriers that this node confirmed as the leader.
    confirmed: AtomicU64,
}

impl ReadIndex {
    pub(crate) fn new(group: Group) -> Self {
        Self { group, confirmed: AtomicU64::new(0) }
    }

    /// Confirms a read barrier, if this node leads.
    pub(crate) async fn confirm(&self, deadline: Instant) -> Result<ReadPoint, ProposeError> {
        let read = self.group.replica.read_index(deadline).await?;
        // The order of confirmations within a term; a node that restarts leads in a later term.
        let count = self.confirmed.fetch_add(1, Ordering::Relaxed);
        Ok(ReadPoint { index: read.index, time: ClaimTime { term: read.term, count } })
    }

    fn has_stopped(&self) -> bool {
        self.group.transport.removal().stops() || self.group.replica.status().role == Role::Stopped
    }

    /// Asks the leader once.
    pub(crate) async fn round(&self) -> Result<ReadPoint, ()> {
        let deadline = self.group.deadline(ROUND_TIMEOUT);
        let leader = self.group.replica.wait_leader(|_| true, deadline).await.ok_or(())?;
        if leader == self.group.node_id {
            return self.confirm(deadline).await.map_err(drop);
        }
        let node = self.group.replica.members().get(&leader).cloned();
        let call = Call::ReadIndex {
            shard: self.group.shard,
            ttl_ms: millis(self.group.timing().scale(ROUND_TIMEOUT)),
        };
        let answer = tokio::select! {
            answer = self.group.transport.call(leader, node.as_ref(), &call, deadline) => answer,
            // Stop waiting for a dead leader once another is known.
            Some(_) = self.group.replica.wait_leader(|newest| newest != leader, deadline) => return Err(()),
        };
        match answer {
            Ok(Answer::ReadIndex(Ok(point))) => Ok(point),
            _ => Err(()),
        }
    }
}

//! Proposals on the leader, which merges concurrent batches from several nodes into one log entry.
//!
//! An entry costs about the same for one command or a hundred: a sync on each disk, a message to each peer, a dozen
//! wake-ups. So batches that arrive while the next entry is [not due](Batches) share it, in arrival order. Several
//! entries may be in flight. A [lazy](crate::lazy) batch waits a moment for those of other nodes.
//!
//! The leader measures each batch again, since its sender may have known fewer members or run an older build. An
//! oversized batch is split across entries.

use std::ops::Range;
use std::sync::{Arc, Weak};

use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt as _, StreamExt as _};
use roost_raft::jobs::{self, Job};
use roost_raft::{NodeId, ProposeError, Proposed, Replica, host, prefetch};
use roost_storage::command::{Command, Forwarded, Outcome, Pipelined};
use roost_storage::limits::MAX_BATCHES_IN_FLIGHT;
use roost_storage::store::Store;
use tokio::sync::{mpsc, oneshot};

use crate::batch::{Batches, Size, fitting};
use crate::latency::Latencies;
use crate::lazy::Due;
use crate::wire::{MAX_NODES, Origin, Predecessor};

/// Batches that may wait: each node's window, and as many late copies.
const MAX_WAITING: usize = 2 * MAX_NODES * MAX_BATCHES_IN_FLIGHT;
/// Nothing was proposed, and the sender must retry.
const RESEND: ProposeError = ProposeError::NotLeader(None);

/// Names a node's batch in the log, so that it is applied once.
#[derive(Clone, Copy)]
pub(crate) struct BatchId {
    process: u64,
    number: u64,
    after: Option<Predecessor>,
}

impl BatchId {
    pub(crate) fn of(from: NodeId, origin: Origin, after: Option<Predecessor>) -> Self {
        Self { process: process_id(from, origin.incarnation), number: origin.batch, after }
    }

    /// The header command for this range of the batch.
    fn header(self, positions: Range<usize>) -> Command {
        let run = Forwarded::new(self.process, self.number, positions);
        match self.after {
            Some(after) => Command::Pipelined(Pipelined::new(run, after.settled, after.len)),
            None => Command::Forwarded(run),
        }
    }
}

/// A cluster-wide unique ID for a node's process.
pub(crate) fn process_id(node: NodeId, incarnation: u64) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    incarnation.wrapping_add(node.wrapping_mul(ODD))
}

/// A queued batch and its reply channel.
struct QueuedBatch {
    /// `None` for the leader's own proposals, which are not retried.
    id: Option<BatchId>,
    commands: Vec<Command>,
    due: Due,
    reply: oneshot::Sender<Result<Proposed, ProposeError>>,
}

/// Handle for proposing batches. Clones share the queue.
#[derive(Clone)]
pub(crate) struct Proposer {
    queue: mpsc::Sender<QueuedBatch>,
    store: Weak<Store>,
}

impl Proposer {
    /// Starts the task. `epoch` identifies this process in the log when it leads.
    pub(crate) fn start(replica: Replica, epoch: u64, latencies: Arc<Latencies>) -> Self {
        let (queue, waiting) = mpsc::channel(MAX_WAITING);
        let (jobs, store) = (replica.jobs().new_group(), Arc::downgrade(replica.store()));
        jobs.spawn_critical(
            Job::on_demand("proposer"),
            run(replica, epoch, latencies, waiting).boxed(),
        );
        Self { queue, store }
    }

    /// Starts to read the sizes of a peer's conversations. The proposer would read them one after another.
    pub(crate) fn prefetch_sizes(&self, commands: &[Command]) {
        let Some(store) = self.store.upgrade() else { return };
        let reads = store.reads_for_fan_out(commands);
        if !reads.is_empty() {
            host::spawn(async move { drop(prefetch::read_all(&store, reads).await) });
        }
    }

    /// Queues a batch immediately. The result has the index of its last entry, and only this batch's outcomes.
    pub(crate) fn propose(
        &self,
        id: Option<BatchId>,
        commands: Vec<Command>,
        due: Due,
    ) -> impl Future<Output = Result<Proposed, ProposeError>> + use<> {
        let (reply, outcome) = oneshot::channel();
        let queued =
            self.queue.try_send(QueuedBatch { id, commands, due, reply }).map_err(|error| {
                match error {
                    mpsc::error::TrySendError::Full(_) => RESEND,
                    mpsc::error::TrySendError::Closed(_) => ProposeError::Stopped,
                }
            });
        async move {
            queued?;
            match tokio::time::timeout_at(due.deadline, outcome).await {
                Ok(Ok(outcome)) => outcome,
                Ok(Err(_)) => Err(ProposeError::Stopped),
                Err(_) => Err(ProposeError::Unknown),
            }
        }
    }
}

async fn run(
    replica: Replica,
    epoch: u64,
    latencies: Arc<Latencies>,
    queue: mpsc::Receiver<QueuedBatch>,
) {
    let (mut batches, mut in_flight) =
        (Batches::of(queue, replica.timing()), FuturesOrdered::new());
    let size_of =
        |batch: &QueuedBatch| Size { batches: 1, ..Size::of_all(&replica, &batch.commands) };
    let lazy_until = |batch: &QueuedBatch| batch.due.lazy_until;
    loop {
        let depth = latencies.depths().proposing;
        let next = jobs::idle(async {
            loop {
                tokio::select! {
                    // An entry's log position is fixed when it is first polled.
                    biased;
                    Some(()) = in_flight.next() => batches.done(depth),
                    next = batches.next(size_of, lazy_until), if batches.is_open() => return next,
                }
            }
        });
        let Some((mut ready, size)) = next.await else { return };
        // Do not propose batches whose callers have given up.
        ready.retain(|batch| !batch.reply.is_closed());
        if replica.store().is_below_floor() {
            fail_all(std::mem::take(&mut ready), &RESEND);
        }
        if let Err(error) = begin_epoch(&replica, epoch, &ready).await {
            fail_all(std::mem::take(&mut ready), &error);
        }
        if size.fits() || size.commands == 1 {
            in_flight.push_back(propose_merged(&replica, ready));
            continue;
        }
        // Splitting reads fan-out sizes from the store, which must first apply all earlier entries.
        while in_flight.next().await.is_some() {
            batches.done(depth);
        }
        for batch in ready {
            propose_split(&replica, batch).await;
        }
        batches.done(depth);
    }
}

/// The outcomes of a batch's commands, unless the store rejected its header as out of order.
fn without_header(
    mut outcomes: impl Iterator<Item = Outcome>,
    header_count: usize,
) -> Result<Vec<Outcome>, ProposeError> {
    let is_out_of_order = outcomes.by_ref().take(header_count).any(|header| header.is_err());
    let batch_outcomes = outcomes.collect();
    if is_out_of_order { Err(RESEND) } else { Ok(batch_outcomes) }
}

/// Logs this process's epoch before its first write as leader. A restore always starts a new process, so this
/// distinguishes what clients saw after the backup from what is written now.
async fn begin_epoch(
    replica: &Replica,
    id: u64,
    batches: &[QueuedBatch],
) -> Result<(), ProposeError> {
    let store = replica.store();
    let Some(deadline) = batches.iter().map(|batch| batch.due.deadline).max() else {
        return Ok(());
    };
    if store.knows_epoch(id) || replica.leader() != Some(replica.node_id()) {
        return Ok(());
    }
    let result = replica.propose(vec![Command::BeginEpoch { id }], deadline).await;
    // The batches themselves were not proposed, so resending is safe.
    result.map(drop).map_err(|error| match error {
        ProposeError::Unknown => RESEND,
        error => error,
    })
}

fn fail_all(batches: Vec<QueuedBatch>, error: &ProposeError) {
    for batch in batches {
        let _ = batch.reply.send(Err(error.clone()));
    }
}

/// Proposes several batches as one entry, and gives each its own outcomes.
async fn propose_merged(replica: &Replica, mut batches: Vec<QueuedBatch>) {
    let Some(deadline) = batches.iter().map(|batch| batch.due.deadline).max() else { return };
    let mut commands =
        Vec::with_capacity(batches.iter().map(|batch| 1 + batch.commands.len()).sum());
    let mut counts = Vec::with_capacity(batches.len());
    for batch in &mut batches {
        let header = batch.id.map(|id| id.header(0..batch.commands.len()));
        counts.push((usize::from(header.is_some()), batch.commands.len()));
        commands.extend(header);
        commands.append(&mut batch.commands);
    }
    match replica.propose(commands, deadline).await {
        Ok(Proposed { index, outcomes }) => {
            let mut outcomes = outcomes.into_iter();
            for (batch, (header_count, count)) in batches.into_iter().zip(counts) {
                let batch_outcomes =
                    without_header(outcomes.by_ref().take(header_count + count), header_count);
                // Nobody waits any more if the deadline came.
                let _ =
                    batch.reply.send(batch_outcomes.map(|outcomes| Proposed { index, outcomes }));
            }
        }
        Err(error) => fail_all(batches, &error),
    }
}

/// Proposes an oversized batch as consecutive entries within the size limits.
async fn propose_split(
    replica: &Replica,
    QueuedBatch { id, mut commands, due, reply }: QueuedBatch,
) {
    let mut done = Proposed { index: 0, outcomes: Vec::with_capacity(commands.len()) };
    while !commands.is_empty() && !reply.is_closed() {
        let (first, count) = (done.outcomes.len(), fitting(replica, &commands));
        let header = id.map(|id| id.header(first..first + count));
        let header_count = usize::from(header.is_some());
        let next = header.into_iter().chain(commands.drain(..count)).collect();
        let proposed = replica.propose(next, due.deadline).await;
        match proposed
            .and_then(|it| Ok((it.index, without_header(it.outcomes.into_iter(), header_count)?)))
        {
            Ok((index, outcomes)) => {
                done.index = index;
                done.outcomes.extend(outcomes);
            }
            Err(error) => {
                // Once some of it is applied, no error may say that nothing was done.
                let error = if done.outcomes.is_empty() { error } else { ProposeError::Unknown };
                let _ = reply.send(Err(error));
                return;
            }
        }
    }
    let _ = reply.send(Ok(done));
}

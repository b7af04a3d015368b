//! Submitting commands, and waiting until reads are current.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use roost_storage::command::Command;
use roost_storage::store::Store;
use roost_storage::timings::Timings;
use tokio::time::Instant;

use super::Cluster;
use crate::batch;
use crate::lazy::{Due, Wait};
use crate::outcome::{Pending, SubmitError};
use crate::wire::ReadPoint;

impl Cluster {
    /// Submits a command. Commands take effect in the order of these calls, not in the order in which their futures are
    /// polled.
    pub fn submit(&self, command: Command, deadline: Instant) -> Pending {
        self.inner.submitter.submit(command, deadline)
    }

    /// Like [`Self::submit`], for bookkeeping. It may `wait` for a later command of this node, and share its log entry.
    pub fn submit_lazily(&self, command: Command, wait: Wait, deadline: Instant) -> Pending {
        let lazy_until = wait.until_tick(|| self.unix_ms()).map(|left| Instant::now() + left);
        self.inner.submitter.submit_when(command, Due { deadline, lazy_until })
    }

    /// Ends the wait of this node's lazy commands.
    pub fn hurry(&self) {
        self.inner.submitter.forwarder.hurry();
    }

    /// Latency of the commands submitted here, from submission to outcome.
    pub fn acknowledged(&self) -> &Timings {
        &self.inner.submitter.acknowledged.times
    }

    /// The highest log index of a command that this node has acknowledged. A follower may not have applied it yet.
    pub fn acknowledged_index(&self) -> u64 {
        self.inner.submitter.acknowledged.index.load(Ordering::Acquire)
    }

    /// Like [`Self::acknowledged_index`], including rejected commands.
    pub fn decided_index(&self) -> u64 {
        self.inner.submitter.forwarder.decided.load(Ordering::Acquire)
    }

    /// This node's log sync latency.
    pub fn syncs(&self) -> &Timings {
        self.inner.group.replica.syncs()
    }

    /// The queue references that an in-flight command charges to its user's share, in addition to its bytes.
    pub fn references(&self, command: &Command) -> usize {
        batch::references(&self.inner.group.replica, command)
    }

    /// About how many references a command appends to queues.
    pub fn fan_out(&self, command: &Command) -> usize {
        batch::fan_out(&self.inner.group.replica, command)
    }

    /// Asks the leader for a point that covers everything acknowledged before the call, without
    /// waiting for this node to get there.
    ///
    /// # Errors
    /// [`SubmitError::NotAvailable`] if no leader confirmed it by the deadline.
    pub async fn read_point(&self, deadline: Instant) -> Result<ReadPoint, SubmitError> {
        self.inner.barrier.point(deadline).await
    }

    /// Waits until this node has applied every write acknowledged anywhere before the call.
    ///
    /// # Errors
    /// [`SubmitError::NotAvailable`] if no leader confirmed the read, or this node did not catch up, by the deadline.
    pub async fn read_barrier(&self, deadline: Instant) -> Result<ReadPoint, SubmitError> {
        self.inner.barrier.wait(deadline).await
    }

    /// Waits until this node has applied up to a read point.
    ///
    /// # Errors
    /// [`SubmitError::NotAvailable`] if the deadline came first.
    pub async fn reach(&self, point: ReadPoint, deadline: Instant) -> Result<(), SubmitError> {
        self.inner.barrier.reach(point, deadline).await
    }

    /// Waits until this node applied `index`.
    ///
    /// # Errors
    /// [`SubmitError::NotAvailable`] if the deadline came first.
    pub async fn wait_applied(&self, index: u64, deadline: Instant) -> Result<(), SubmitError> {
        self.inner.group.wait_applied(index, deadline).await
    }

    /// The newest applied index; 0 before the first.
    pub fn applied(&self) -> u64 {
        self.inner.group.applied()
    }

    /// The store, for queries.
    pub fn store(&self) -> &Arc<Store> {
        self.inner.group.store()
    }
}

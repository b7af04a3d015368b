//! Submitting commands, and waiting until reads are current.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use roost_storage::command::Command;
use roost_storage::store::Store;
use roost_storage::timings::Timings;
use tokio::time::Instant;

use super::Cluster;
use crate::batch;
use crate::outcome::{Pending, SubmitError};
use crate::wire::ReadPoint;

impl Cluster {
    /// Hands in a command. It takes its place in this node's order at the call, not when the
    /// future is first polled: commands submitted one after the other take effect in that order.
    pub fn submit(&self, command: Command, deadline: Instant) -> Pending {
        self.inner.submitter.submit(command, deadline)
    }

    /// How long commands took that were handed in here, until their outcome was known.
    pub fn acknowledged(&self) -> &Timings {
        &self.inner.submitter.acknowledged.times
    }

    /// The highest log index of a command that this node has acknowledged. A follower may not have applied it yet.
    pub fn acknowledged_index(&self) -> u64 {
        self.inner.submitter.acknowledged.index.load(Ordering::Acquire)
    }

    /// How long this node's disk took to make entries of the log durable.
    pub fn syncs(&self) -> &Timings {
        self.inner.group.replica.syncs()
    }

    /// How many references count against a user's share while a command is under way: what it costs besides its bytes.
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

    /// Waits until this node shows everything that was acknowledged anywhere before the call.
    ///
    /// # Errors
    /// [`SubmitError::NotAvailable`] if no leader confirmed it, or this node did not get there, by
    /// the deadline.
    pub async fn read_barrier(&self, deadline: Instant) -> Result<ReadPoint, SubmitError> {
        self.inner.barrier.wait(deadline).await
    }

    /// Waits until this node shows what a point covers.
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

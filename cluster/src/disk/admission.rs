//! Counts what was accepted since the disks were measured, so that no burst fills one between two measurements.
//!
//! Every node applies every entry, so its own count also holds for its peers' disks. The counts are estimates on the large
//! side. They only postpone commands until the next measurement, which they hasten: a measurement alone says that a disk is full.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use roost_storage::store::Store;
use tokio::sync::Notify;

use super::policy::Consumer;
use super::space::DiskSpace;

/// How far the estimates may reach into a disk's reserve. Without it, a disk would be nearly full for ever.
const SLACK_BYTES: u64 = 8 << 20;
/// The disks are measured again once the space that was left, divided by this, is taken.
const REMEASURE_DIVISOR: u64 = 4;

/// All figures but `in_flight` are points on the scale of [`Self::demand`].
#[derive(Debug)]
pub(crate) struct Admission {
    /// The parts of files that this process has stored.
    part_bytes: AtomicU64,
    /// The demand of this node's commands that have no outcome yet.
    in_flight: AtomicU64,
    /// How many nodes may have as much in flight.
    nodes: AtomicU64,
    /// When this node's disk was last measured.
    measured_at: AtomicU64,
    /// When the tightest disk must be measured again, and when it may be full.
    remeasure_at: AtomicU64,
    full_at: AtomicU64,
    remeasure: Notify,
}

/// A command's demand, until it is dropped.
pub(crate) struct Admitted(Arc<Admission>, u64);

impl Default for Admission {
    fn default() -> Self {
        Self {
            part_bytes: 0.into(),
            in_flight: 0.into(),
            nodes: 1.into(),
            measured_at: 0.into(),
            remeasure_at: u64::MAX.into(),
            full_at: u64::MAX.into(),
            remeasure: Notify::new(),
        }
    }
}

impl Admission {
    /// The disk space for all that this process has applied and stored. It never decreases.
    pub(crate) fn demand(&self, store: &Store) -> u64 {
        store.disk_demand() + self.part_bytes.load(Ordering::Relaxed)
    }

    /// The demand since this node's disk was measured.
    pub(crate) fn unmeasured(&self, store: &Store) -> u64 {
        self.demand(store).saturating_sub(self.measured_at.load(Ordering::Relaxed))
    }

    /// Records a round of measurements that began at `demand`, with the tightest disk of so many nodes.
    pub(crate) fn measured(&self, demand: u64, tightest: Option<DiskSpace>, nodes: usize) {
        let before = self.measured_at.swap(demand, Ordering::Relaxed);
        // A peer reports its own last measurement, which may be a round old.
        let since = if nodes > 1 { before } else { demand };
        let space = tightest.map_or(u64::MAX, |space| space.available(Consumer::Writes));
        let space = space.saturating_add(SLACK_BYTES);
        self.nodes.store(nodes.max(1) as u64, Ordering::Relaxed);
        self.remeasure_at.store(since.saturating_add(space / REMEASURE_DIVISOR), Ordering::Relaxed);
        self.full_at.store(since.saturating_add(space), Ordering::Relaxed);
    }

    /// Hastens the next measurement, if the demand has grown enough.
    pub(crate) fn check(&self, store: &Store) {
        if self.demand(store) >= self.remeasure_at.load(Ordering::Relaxed) {
            self.remeasure.notify_one();
        }
    }

    /// Returns once the disks should be measured at once.
    pub(crate) async fn until_due(&self) {
        self.remeasure.notified().await;
    }

    /// Admits a command of this length, unless a disk may be full.
    pub(crate) fn admit(self: &Arc<Self>, store: &Store, command_bytes: usize) -> Option<Admitted> {
        let in_flight = self.in_flight.load(Ordering::Relaxed) * self.nodes.load(Ordering::Relaxed);
        if self.demand(store) + in_flight >= self.full_at.load(Ordering::Relaxed) {
            return None;
        }
        let demand = store.demand_of(command_bytes);
        self.in_flight.fetch_add(demand, Ordering::Relaxed);
        Some(Admitted(Arc::clone(self), demand))
    }

    /// Counts a part of a file, unless this node's disk may be full. Returns whether it may be stored.
    pub(crate) fn admit_part(&self, store: &Store, own: Option<DiskSpace>, bytes: usize) -> bool {
        let unmeasured = self.unmeasured(store).saturating_sub(SLACK_BYTES);
        if own.is_some_and(|space| space.with_more(unmeasured).is_full()) {
            return false;
        }
        self.part_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.check(store);
        true
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(self.1, Ordering::Relaxed);
    }
}

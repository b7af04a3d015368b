//! Disk space across the cluster.
//!
//! Each node measures its disk every few seconds and reports to its peers ([`monitor`](crate::monitor)). All store the
//! same data, so if one is full, all reject commands that grow the store. Commands that free space continue. A replica's
//! disk does not count: it [stops serving](crate::fitness) instead.
//!
//! Terminology: `most` is a disk's usage limit.

pub(crate) mod space;
pub(crate) mod shortage;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use roost_raft::{NodeId, host};
use roost_storage::store::Store;

use self::shortage::{DiskGauge, DiskUsage, EvictionBlocked};
use self::space::DiskSpace;

/// Measures this node's disk. It may read a folder for that.
pub type MeasureDisk = Arc<dyn Fn(&Store) -> DiskUsage + Send + Sync>;

/// The known disk space of all members.
#[derive(Default)]
pub(crate) struct Disks {
    measure: Option<MeasureDisk>,
    non_replicas: Mutex<BTreeMap<NodeId, DiskSpace>>,
    /// The disk space of replicas.
    replicas: Mutex<BTreeMap<NodeId, DiskSpace>>,
    /// A node that is full; 0 if none is.
    full: AtomicU64,
    /// This node's own disk in detail.
    gauge: Mutex<Option<DiskGauge>>,
    /// Why this node evicts nothing although it is short of space.
    blocked: Mutex<Option<EvictionBlocked>>,
    /// Set while this node is full but a voter's data would fit: the size of its other files at that time.
    other_bytes_if_fits: Mutex<Option<u64>>,
}

impl Disks {
    /// Without `measure`, this node's own disk never counts as full.
    pub(crate) fn new(measure: Option<MeasureDisk>) -> Self {
        Self { measure, ..Self::default() }
    }

    /// Measures this node's disk, if it has a way to.
    pub(crate) async fn measure(&self, store: &Arc<Store>) -> Option<DiskGauge> {
        let (measure, store) = (self.measure.clone()?, store.clone());
        let usage = host::blocking(move || Ok::<_, io::Error>(measure(&store))).await;
        Some(self.record_usage(usage.ok()?))
    }

    /// Records the reported disk space. Returns whether any node is low on space.
    pub(crate) fn record_space(&self, disks: BTreeMap<NodeId, DiskSpace>) -> bool {
        let mut non_replicas = self.non_replicas.lock();
        for (node, space) in &disks {
            let before = non_replicas.get(node);
            let (full, scarce) = (DiskSpace::is_full, DiskSpace::is_scarce);
            let was = |state: fn(DiskSpace) -> bool| before.is_some_and(|before| state(*before));
            let DiskSpace { used, most } = *space;
            if full(*space) && !was(full) {
                tracing::error!(
                    node,
                    used,
                    most,
                    "a node's disk is full: nothing is added until disk space is freed"
                );
            } else if scarce(*space) && !was(scarce) {
                tracing::warn!(node, used, most, "a node's disk is nearly full");
            } else if !full(*space) && was(full) {
                tracing::info!(node, used, most, "a node has enough disk space again");
            }
        }
        let full = disks.iter().find(|(_, space)| space.is_full());
        self.full.store(full.map_or(0, |(node, _)| *node), Ordering::Relaxed);
        let scarce = disks.values().any(|space| space.is_scarce());
        *non_replicas = disks;
        scarce
    }

    /// A member whose disk is full, if there is one.
    pub(crate) fn full(&self) -> Option<NodeId> {
        Some(self.full.load(Ordering::Relaxed)).filter(|node| *node > 0)
    }

    /// Records a measurement of this node's disk.
    fn record_usage(&self, usage: DiskUsage) -> DiskGauge {
        let mut gauge = self.gauge.lock();
        let before = *gauge;
        *gauge.insert(DiskGauge::after(before, usage))
    }

    /// The newest measurement of this node's disk.
    pub(crate) fn gauge(&self) -> Option<DiskGauge> {
        *self.gauge.lock()
    }

    /// Records why this node evicts nothing although it is short of space, if so.
    pub(crate) fn record_blocked(&self, node: NodeId, blocked: Option<EvictionBlocked>) {
        let before = std::mem::replace(&mut *self.blocked.lock(), blocked);
        if let Some(why) = blocked.filter(|_| blocked != before) {
            tracing::warn!(node, "this node's disk is nearly full, and nothing is evicted: {why}");
        }
    }

    /// The latest reason why eviction is blocked.
    pub(crate) fn blocked(&self) -> Option<EvictionBlocked> {
        *self.blocked.lock()
    }

    /// Whether any non-replica member is low on space.
    pub(crate) fn is_scarce(&self) -> bool {
        self.non_replicas.lock().values().any(|space| space.is_scarce())
    }

    /// Records the replicas' reports.
    pub(crate) fn record_replicas(&self, disks: BTreeMap<NodeId, DiskSpace>) {
        *self.replicas.lock() = disks;
    }

    /// The full replica with the highest disk limit.
    pub(crate) fn largest_full_replica(&self) -> Option<DiskSpace> {
        self.replicas
            .lock()
            .values()
            .copied()
            .filter(|space| space.is_full())
            .max_by_key(|space| space.most)
    }

    /// Records whether the smallest voter's data would fit if it replaced this full node's store and log.
    pub(crate) fn compare(&self, own: DiskUsage, voters: impl Iterator<Item = NodeId>) {
        let smallest = voters.filter_map(|id| self.of(id)).map(|space| space.used).min();
        let mut other_bytes_if_fits = self.other_bytes_if_fits.lock();
        // The snapshot that it then receives is among its other files.
        let other = other_bytes_if_fits.unwrap_or(own.other);
        let fits = smallest.is_some_and(|used| own.space().holds(used.saturating_add(other)));
        *other_bytes_if_fits = (fits && own.space().is_full()).then_some(other);
    }

    /// Whether catching up with the voters would end this node's shortage.
    pub(crate) fn fits_again(&self) -> bool {
        self.other_bytes_if_fits.lock().is_some()
    }

    /// A node's disk space, whatever its role.
    pub(crate) fn of_any(&self, node: NodeId) -> Option<DiskSpace> {
        self.of(node).or_else(|| self.replicas.lock().get(&node).copied())
    }

    /// A non-replica node's disk space.
    pub(crate) fn of(&self, node: NodeId) -> Option<DiskSpace> {
        self.non_replicas.lock().get(&node).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fullest_member_counts_as_long_as_it_is_there() {
        let disks = Disks::default();
        let record = |used: &[(NodeId, u64)]| {
            disks.record_space(
                used.iter()
                    .map(|(node, used)| (*node, DiskSpace { used: *used, most: 100 }))
                    .collect(),
            )
        };
        assert!(!record(&[(1, 10), (2, 79)]));
        assert!(record(&[(1, 10), (2, 80)]));
        assert_eq!(disks.full(), None);
        assert!(record(&[(1, 10), (2, 100), (3, 99)]));
        assert_eq!((disks.full(), disks.of(3).map(|space| space.used)), (Some(2), Some(99)));
        assert!(!record(&[(1, 10)]));
        assert_eq!(disks.full(), None);
    }
}

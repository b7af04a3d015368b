//! Disk space across the cluster.
//!
//! Each node measures its disk every few seconds and reports to its peers ([`monitor`](crate::monitor)). All store the
//! same data, so if one is full, all reject commands that grow the store. Commands that free space continue. Between
//! measurements, [`admission`] counts. A replica's
//! disk does not count: it [stops serving](crate::fitness) instead.

pub(crate) mod space;
pub(crate) mod policy;
pub(crate) mod shortage;
pub(crate) mod admission;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use roost_raft::{NodeId, host};
use roost_storage::store::Store;

use self::admission::Admission;
use self::policy::{Consumer, DiskUsage};
use self::shortage::{DiskGauge, EvictionBlocked};
use self::space::DiskSpace;
use crate::record_file::RecordFile;

/// Measures this node's disk. It may read a folder for that.
pub type MeasureDisk = Arc<dyn Fn(&Store) -> DiskUsage + Send + Sync>;

/// The file in a shard's directory that keeps the [baseline](DiskGauge::baseline_foreign) across restarts.
pub(crate) const BASELINE_FILE: &str = "disk";
/// It is written when the baseline has moved by the allowance divided by this.
const BASELINE_PRECISION: u64 = 200;

/// The known disk space of all members.
#[derive(Default)]
pub(crate) struct Disks {
    measure: Option<MeasureDisk>,
    pub(crate) admission: Arc<Admission>,
    non_replicas: Mutex<BTreeMap<NodeId, DiskSpace>>,
    /// The disk space of replicas.
    replicas: Mutex<BTreeMap<NodeId, DiskSpace>>,
    /// A node that is full; 0 if none is.
    full: AtomicU64,
    /// This node's own disk in detail.
    gauge: Mutex<Option<DiskGauge>>,
    /// The file of its baseline, and the baseline that it has.
    baseline_file: Option<RecordFile>,
    saved_baseline: Mutex<Option<u64>>,
    /// Why this node evicts nothing although it is short of space.
    blocked: Mutex<Option<EvictionBlocked>>,
    /// Set while this node is full but a voter's data would fit: the size of its other files at that time.
    other_bytes_if_fits: Mutex<Option<u64>>,
}

impl Disks {
    /// Without `measure`, this node's own disk never counts as full. Blocks on the disk.
    pub(crate) fn open(measure: Option<MeasureDisk>, file: RecordFile) -> io::Result<Self> {
        let saved_baseline = Mutex::new(file.read::<Option<u64>>()?.flatten());
        Ok(Self { measure, baseline_file: Some(file), saved_baseline, ..Self::default() })
    }

    /// Waits for a write of the baseline, and allows no more.
    pub(crate) fn close(&self) {
        self.baseline_file.iter().for_each(RecordFile::close);
    }

    /// Measures this node's disk, if it has a way to.
    pub(crate) async fn measure(self: &Arc<Self>, store: &Arc<Store>) -> Option<DiskGauge> {
        let (measure, store, this) = (self.measure.clone()?, store.clone(), self.clone());
        host::blocking(move || Ok::<_, io::Error>(this.record_usage(measure(&store)))).await.ok()
    }

    /// Whether this many new bytes could bring a disk near its limit before the next regular measurement.
    pub(crate) fn is_significant(&self, bytes: u64) -> bool {
        let disks = self.non_replicas.lock();
        disks.values().any(|space| bytes > space.available(Consumer::Optional) / 32)
    }

    /// Records the reported disk space. Returns whether any node is low on space.
    pub(crate) fn record_space(&self, disks: BTreeMap<NodeId, DiskSpace>) -> bool {
        let mut non_replicas = self.non_replicas.lock();
        for (node, space) in &disks {
            let before = non_replicas.get(node);
            let (full, scarce) = (DiskSpace::is_full, DiskSpace::is_scarce);
            let was = |state: fn(DiskSpace) -> bool| before.is_some_and(|before| state(*before));
            let DiskSpace { used, max } = *space;
            if full(*space) && !was(full) {
                tracing::error!(
                    node,
                    used,
                    max,
                    "a node's disk is full: nothing is added until disk space is freed"
                );
            } else if scarce(*space) && !was(scarce) {
                tracing::warn!(node, used, max, "a node's disk is nearly full");
            } else if !full(*space) && was(full) {
                tracing::info!(node, used, max, "a node has enough disk space again");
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

    /// Records a measurement of this node's disk. Blocks on the disk.
    fn record_usage(&self, usage: DiskUsage) -> DiskGauge {
        let saved = *self.saved_baseline.lock();
        let gauge = {
            let mut gauge = self.gauge.lock();
            let baseline = gauge.map(|before| before.baseline_foreign).or(saved);
            *gauge.insert(DiskGauge::after(baseline, usage))
        };
        let moved = saved.unwrap_or(0).abs_diff(gauge.baseline_foreign);
        if let Some(file) = &self.baseline_file
            && moved > usage.allowance(gauge.baseline_foreign) / BASELINE_PRECISION
        {
            let current = || self.gauge().map(|gauge| gauge.baseline_foreign);
            file.save(current, |baseline| *self.saved_baseline.lock() = baseline);
        }
        gauge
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

    /// The non-replica member's disk with the least space left.
    pub(crate) fn tightest(&self) -> Option<DiskSpace> {
        let disks = self.non_replicas.lock();
        disks.values().copied().min_by_key(|space| space.available(Consumer::Writes))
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
            .max_by_key(|space| space.max)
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
    use std::path::Path;

    use roost_storage::engine::memory::MemoryEngine;
    use roost_storage::fs::sim::{CrashPolicy, SimDisk};
    use roost_storage::model::ShardId;
    use roost_storage::store::StoreOptions;

    use super::shortage::DiskAction;
    use super::*;

    #[test]
    fn files_that_were_there_before_do_not_block_eviction_after_a_restart() {
        let mut disk = SimDisk::new();
        for (store, is_evicted) in [(0, false), (590, true), (600, true)] {
            let (files, engine) = (Arc::new(disk.clone()), Arc::new(MemoryEngine::new()));
            let opened =
                Store::open(files.clone(), Path::new("s"), engine, StoreOptions::default());
            let file =
                RecordFile::new(files, ShardId(0), BASELINE_FILE, &Arc::new(opened.unwrap()));
            let (foreign, capacity, limit) = (400, 1_000, u64::MAX);
            let usage = DiskUsage { store, foreign, capacity, limit, ..DiskUsage::default() };
            let need = Disks::open(None, file).unwrap().record_usage(usage).need();
            assert_eq!(matches!(need, DiskAction::Evict { .. }), is_evicted, "{store}: {need:?}");
            disk = disk.crash(CrashPolicy::LoseUnsynced);
        }
        assert_eq!(roost_storage::codec::encode(&Some(400_u64)), [1, 1, 251, 144, 1]);
    }

    #[test]
    fn the_fullest_member_counts_as_long_as_it_is_there() {
        let disks = Disks::default();
        let record = |used: &[(NodeId, u64)]| {
            disks.record_space(
                used.iter()
                    .map(|(node, used)| (*node, DiskSpace { used: *used, max: 100 }))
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

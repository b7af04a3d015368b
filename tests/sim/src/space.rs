//! Simulates disk space shortages. If Roost's own messages fill the disk, they may be evicted. If other files fill one
//! node's disk, nothing may be deleted. [`causes`](crate::causes) checks the deletions.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use roost_checker::history::Op;
use roost_cluster::{DiskUsage, MeasureDisk};
use roost_storage::command::Command;
use roost_storage::fs::sim::SimDisk;
use roost_storage::store::Store;

use crate::backend::{Backend, CALLER};
use crate::net::Host;
use crate::random::Random;
use crate::record::Record;
use crate::workload::span;

/// The size of a disk that no run fills.
const LARGE_DISK_BYTES: u64 = 1 << 30;

/// The seeded parameters of a disk space shortage.
#[derive(Debug, Clone)]
pub(crate) struct Shortage {
    cause: Cause,
    /// Whether eviction is enabled.
    evicts: bool,
    /// Younger messages are not evicted; 0 for no such age.
    min_age_ms: u64,
    /// When the policy is set again, which cancels a running round.
    repeat_at_ms: u64,
}

#[derive(Debug, Clone)]
enum Cause {
    /// Each node may use at most `limit` bytes.
    Own { limit: u64 },
    /// For a while, other files reduce a node's free space to `percent_left` of its store's size. They are another
    /// program's, or temporary files in its data folder.
    Files { node: Host, during_ms: Range<u64>, percent_left: u64, are_foreign: bool },
}

impl Shortage {
    /// Draws a run's shortage; most have none.
    pub(crate) fn draw(random: &mut Random, nodes: u64, end_ms: u64) -> Option<Self> {
        let cause = match random.within(0, 99) {
            0..15 => Cause::Own { limit: random.within(30, 200) * 1024 },
            // Nearly full all the time, so that writes go on.
            15..30 => Cause::Files {
                node: random.within(1, nodes),
                during_ms: 0..end_ms,
                percent_left: 105,
                are_foreign: random.percent(75),
            },
            30..42 => Cause::Files {
                node: random.within(1, nodes),
                during_ms: span(random, end_ms, end_ms),
                percent_left: *random.pick(&[0, 60, 100]),
                are_foreign: random.percent(75),
            },
            _ => return None,
        };
        let (evicts, min_age_ms) = (random.percent(85), *random.pick(&[0, 0, 3_000]));
        Some(Self { cause, evicts, min_age_ms, repeat_at_ms: random.within(0, end_ms) })
    }

    /// Whether messages may be evicted in this run.
    pub(crate) fn may_evict(&self) -> bool {
        self.evicts && matches!(self.cause, Cause::Own { .. })
    }
}

/// Sets the eviction policy.
pub(crate) async fn set_eviction(backend: Backend, shortage: Shortage) {
    let (enabled, min_age_ms) = (Some(shortage.evicts), Some(shortage.min_age_ms));
    backend.ready().await;
    for at_ms in [0, shortage.repeat_at_ms] {
        backend.sleep_until(at_ms).await;
        let command = Command::SetEviction { enabled, min_age_ms };
        backend.retry_until_known(command).await.expect("the age is valid");
    }
}

/// The disks of all nodes. Clones share them.
#[derive(Clone)]
pub(crate) struct Disks(Arc<Shared>);

struct Shared {
    shortage: Option<Shortage>,
    has_ended: AtomicBool,
    were_filled: AtomicBool,
    record: Record,
}

impl Disks {
    /// The disks of a run with this shortage.
    pub(crate) fn new(shortage: Option<Shortage>, record: Record) -> Self {
        let (has_ended, were_filled) = Default::default();
        Self(Arc::new(Shared { shortage, has_ended, were_filled, record }))
    }

    /// Ends the shortage.
    pub(crate) fn heal(&self) {
        self.0.has_ended.store(true, Ordering::Relaxed);
    }

    /// The minimum age for eviction, if it is enabled and some node's store has reached 90 % of its limit.
    pub(crate) fn evictable_after_ms(&self) -> Option<u64> {
        let shortage = self.0.shortage.as_ref()?;
        self.0.were_filled.load(Ordering::Relaxed).then_some(shortage.min_age_ms)
    }

    /// A node's disk usage probe.
    pub(crate) fn measure(&self, node: Host, disk: SimDisk) -> MeasureDisk {
        let shared = self.0.clone();
        Arc::new(move |store: &Store| {
            // A node counts uploaded parts itself, and subtracts them from foreign usage.
            let parts = crate::files::bytes_on(&disk);
            let usage = shared.usage(node, store.tier_stats().cold_bytes + parts);
            DiskUsage { store: usage.store - parts, foreign: usage.foreign + parts, ..usage }
        })
    }
}

impl Shared {
    fn usage(&self, id: Host, store: u64) -> DiskUsage {
        let usage = DiskUsage {
            store,
            capacity: LARGE_DISK_BYTES,
            limit: u64::MAX,
            ..DiskUsage::default()
        };
        let shortage = self.shortage.as_ref().filter(|_| !self.has_ended.load(Ordering::Relaxed));
        let Some(Shortage { cause, evicts, .. }) = shortage else { return usage };
        match cause {
            Cause::Own { limit } => {
                let is_due = *evicts && store >= limit / 10 * 9;
                if is_due && !self.were_filled.swap(true, Ordering::Relaxed) {
                    // The call never completes: messages may be evicted from now on.
                    self.record.begin(CALLER, Op::Evict {});
                }
                // Nodes measure every second above 80 % usage. Below that, every ten seconds is too rare for a run.
                let other = (limit / 100 * 82).saturating_sub(store);
                DiskUsage { limit: *limit, other, ..usage }
            }
            Cause::Files { node, during_ms, percent_left, are_foreign } => {
                let is_short = *node == id && during_ms.contains(&self.record.now_ms());
                // An empty store with more than its size left is not full.
                let left = store * percent_left / 100 + u64::from(*percent_left > 100);
                let files = if is_short { LARGE_DISK_BYTES - left } else { 0 };
                match are_foreign {
                    true => DiskUsage { foreign: files, ..usage },
                    false => DiskUsage { other: files, ..usage },
                }
            }
        }
    }
}

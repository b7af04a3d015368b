//! This node's storage for the chunks (*parts*) of uploaded files, and its disk space accounting.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use quick_cache::sync::Cache;
use roost_raft::NodeId;
use roost_storage::files::FileId;
use roost_storage::parts::Parts;
use tokio::sync::{RwLock, Semaphore};

use super::bucket::store::Bucket;
use super::ledger::{FileStatus, ReconcileQueue};
use super::pace::Throttle;
use crate::disk::policy::{Consumer, DiskUsage};
use crate::disk::{Disks, MeasureDisk};
use crate::group::Group;
use crate::outcome::SubmitError;

/// Maximum uploads whose attempt a node remembers between two requests.
const MAX_IDLE_ATTEMPTS: usize = 4_096;

/// This node's file parts and their replication state.
pub(crate) struct Files {
    pub(crate) parts: Parts,
    pub(crate) ledger: ReconcileQueue,
    pub(crate) bucket: Bucket,
    /// Read-locked by membership changes. Write-locked to drop a file's bucket copy, which relies on a stable set of
    /// voters.
    pub(crate) voters: RwLock<()>,
    /// Bounds the parts on their way to each member.
    pub(super) lanes: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
    attempts: AtomicU64,
    /// Attempts whose request has committed all that it wrote. The upload's next request here need not be admitted again.
    pub(super) idle_attempts: Cache<FileId, u64>,
    pub(crate) pace: Throttle,
    /// The value of [`Parts::bytes`] at the last disk measurement.
    measured_bytes: AtomicU64,
}

impl Files {
    /// `first_attempt` differs for each start of each node.
    pub(crate) fn new(parts: Parts, first_attempt: u64) -> Self {
        // Neighbouring numbers must not lead to overlapping ranges.
        let first_attempt = first_attempt.wrapping_mul(0xd6e8_feb8_6659_fd93);
        let (ledger, bucket, voters, lanes, pace, measured_bytes) = Default::default();
        Self {
            parts,
            ledger,
            bucket,
            voters,
            lanes,
            idle_attempts: Cache::new(MAX_IDLE_ATTEMPTS),
            pace,
            attempts: first_attempt.into(),
            measured_bytes,
        }
    }

    /// A number that no other attempt has.
    pub(crate) fn new_attempt(&self) -> u64 {
        self.attempts.fetch_add(1, Ordering::Relaxed)
    }

    /// The parts' share of the newest measurement, in bytes.
    pub(crate) fn measured_bytes(&self) -> u64 {
        self.measured_bytes.load(Ordering::Relaxed)
    }

    /// Wraps a disk measurement that skips the parts directory, so that parts count as Roost's data and not as foreign
    /// files.
    pub(crate) fn counted_in(self: &Arc<Self>, measure: MeasureDisk) -> MeasureDisk {
        let (files, was_low_on_inodes) = (self.clone(), AtomicBool::new(false));
        Arc::new(move |store| {
            let (usage, bytes) = (measure(store), files.parts.bytes());
            let usage = usage.with_parts(bytes);
            files.measured_bytes.store(bytes, Ordering::Relaxed);
            let adjusted = files.parts.inodes().map_or(usage, |inodes| with_inodes(usage, inodes));
            if !was_low_on_inodes.swap(adjusted != usage, Ordering::Relaxed) && adjusted != usage {
                tracing::warn!(
                    "this node's file system has few free inodes; they count as used disk space"
                );
            }
            adjusted
        })
    }

    /// Rejects additional bytes if a voter's disk lacks the space. Nothing is reserved.
    pub(crate) fn check_space(
        &self,
        group: &Group,
        disks: &Disks,
        size: u64,
    ) -> Result<(), SubmitError> {
        let incoming_bytes =
            self.parts.bytes().saturating_sub(self.measured_bytes()).saturating_add(size);
        for node in group.replica.status().voters {
            if let Some(space) = disks.of(node)
                && incoming_bytes.max(1) > space.available(Consumer::Uploads)
            {
                return Err(SubmitError::NoDiskSpace(node));
            }
        }
        Ok(())
    }

    /// This node's file replication status.
    pub(crate) fn status(&self) -> FileStatus {
        FileStatus {
            bytes: self.parts.bytes(),
            free_inodes: self.parts.inodes().map(|(free, _)| free),
            lost_objects: self.bucket.lost.lock().len() as u64,
            ..self.ledger.status()
        }
    }
}

/// Reports inode exhaustion as disk usage, so that uploads are rejected but text messages are not. The usage counts as
/// other files, so it triggers no eviction.
fn with_inodes(usage: DiskUsage, (free, all): (u64, u64)) -> DiskUsage {
    let space = usage.space();
    let rejection_threshold = u128::from(Consumer::Uploads.share_of(space.max) + 1);
    let used = rejection_threshold
        - rejection_threshold * u128::from(free.min(all)) / u128::from(all.max(1));
    let adjusted =
        DiskUsage { other: usage.other + (used as u64).saturating_sub(space.used), ..usage };
    if adjusted.space().is_scarce() { adjusted } else { usage }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::shortage::{DiskAction, DiskGauge};

    #[test]
    fn few_inodes_warn_and_stop_uploads_but_neither_stop_text_nor_evict() {
        let usage =
            DiskUsage { store: 100, capacity: 1_000, limit: u64::MAX, ..DiskUsage::default() };
        assert_eq!(with_inodes(usage, (30, 100)), usage);
        assert!(with_inodes(usage, (10, 100)).space().is_scarce());
        let none = with_inodes(usage, (0, 100));
        assert!(none.space().available(Consumer::Uploads) == 0 && !none.space().is_full());
        assert_eq!(DiskGauge::after(None, none).need(), DiskAction::OtherFiles);
    }
}

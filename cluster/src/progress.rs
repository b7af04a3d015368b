//! Saved positions of long-running jobs, so that they resume after a restart. Losing them only repeats work.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::files::FileId;
use roost_storage::fs::Disk;
use roost_storage::limits::RECLAIM_MIN_BYTES;
use roost_storage::model::{ConversationId, ShardId, UserId};
use roost_storage::retention::erasure::Stage;
use roost_storage::store::Store;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::record_file::RecordFile;

/// How often the store's unreclaimed bytes are read.
const POLL: Duration = Duration::from_secs(1);
/// The least time between two writes for positions that moved.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// The content of the file `progress`. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Positions {
    /// About how many bytes of deleted content are still on the disk.
    unreclaimed_bytes: u64,
    /// When the latest scrub began.
    pub(crate) scrub_began_ms: Option<u64>,
    pub(crate) scrub: Option<ScrubPosition>,
    /// The leader's scans for retention and for queue limits.
    pub(crate) retention: Option<ConversationId>,
    pub(crate) queues: Option<UserId>,
    pub(crate) erasure: Erasure,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ScrubPosition {
    /// At this key of the store.
    Store(Vec<u8>),
    /// After this file.
    Files(Option<FileId>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Erasure {
    /// When this data directory first had a deadline.
    pub(crate) since_ms: Option<u64>,
    /// The latest complete pass.
    pub(crate) finished: Option<Pass>,
    pub(crate) running: Option<Pass>,
    /// Whether a pass must start over, since the files are not those that the earlier ones saw.
    pub(crate) is_outdated: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pass {
    /// The pass erases data deleted before this time.
    pub(crate) began_ms: u64,
    /// The newest request when it began.
    pub(crate) request_ms: Option<u64>,
    pub(crate) stage: Stage,
    /// Whether it gave up waiting for the leader. It then erases what it can, but does not count.
    pub(crate) is_partial: bool,
}

/// The positions and their file.
pub(crate) struct Progress {
    file: RecordFile,
    pub(crate) positions: Mutex<Positions>,
    saved: Mutex<Positions>,
}

impl Progress {
    /// Reads the file. Blocks on the disk.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        shard: ShardId,
        store: &Arc<Store>,
    ) -> io::Result<Self> {
        let file = RecordFile::new(disk, shard, "progress", store);
        let positions = file.read()?.unwrap_or_else(|| {
            tracing::warn!("the progress of background jobs is corrupt; they start over");
            Positions {
                erasure: Erasure { is_outdated: true, ..Erasure::default() },
                ..Positions::default()
            }
        });
        store.add_unreclaimed(positions.unreclaimed_bytes);
        Ok(Self { file, saved: Mutex::new(positions.clone()), positions: Mutex::new(positions) })
    }

    /// Writes the positions if they have changed. After a failure, the next call tries again.
    pub(crate) async fn save(self: &Arc<Self>) {
        let current = self.positions.lock().clone();
        if current != *self.saved.lock() {
            let this = self.clone();
            let save = move || {
                this.file.save(|| this.positions.lock().clone(), |saved| *this.saved.lock() = saved)
            };
            drop(host::run_blocking(save).await);
        }
    }

    /// Writes them for the last time.
    pub(crate) async fn close(self: Arc<Self>, store: &Store) {
        self.record_unreclaimed(store);
        self.save().await;
        drop(host::run_blocking(move || self.file.close()).await);
    }

    /// A peer's snapshot may have text that this node had erased.
    pub(crate) fn state_replaced(&self) {
        let erasure = &mut self.positions.lock().erasure;
        erasure.is_outdated |= erasure.finished.is_some() || erasure.running.is_some();
    }

    /// Returns whether the figure has changed enough to be written.
    fn record_unreclaimed(&self, store: &Store) -> bool {
        let bytes = store.released_bytes();
        let recorded = &mut self.positions.lock().unreclaimed_bytes;
        let has_changed = recorded.abs_diff(bytes) >= RECLAIM_MIN_BYTES.max(*recorded / 8);
        if has_changed {
            *recorded = bytes;
        }
        has_changed
    }
}

pub(crate) fn job() -> Job {
    Job::every("job_progress", POLL).when_idle(SAVE_INTERVAL)
}

/// Keeps the file current.
pub(crate) async fn run(store: &Store, progress: &Arc<Progress>) {
    let mut saved = Instant::now();
    while jobs::tick().await {
        if progress.record_unreclaimed(store) || saved.elapsed() >= SAVE_INTERVAL {
            progress.save().await;
            saved = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use roost_storage::engine::memory::MemoryEngine;
    use roost_storage::fs::OpenMode;
    use roost_storage::fs::sim::{CrashPolicy, SimDisk};
    use roost_storage::store::StoreOptions;

    use super::*;

    fn sample() -> Positions {
        let pass =
            |stage| Some(Pass { began_ms: 5, request_ms: Some(4), stage, is_partial: false });
        let (finished, running) = (pass(Stage::Erased), pass(Stage::Tables(vec![7])));
        Positions {
            unreclaimed_bytes: 9,
            scrub_began_ms: Some(2),
            scrub: Some(ScrubPosition::Store(vec![8])),
            retention: Some("g".parse().unwrap()),
            queues: Some("u".parse().unwrap()),
            erasure: Erasure { since_ms: Some(3), finished, running, is_outdated: false },
        }
    }

    fn open(disk: &SimDisk) -> (Arc<Progress>, Arc<Store>) {
        let (disk, engine) = (Arc::new(disk.clone()), Arc::new(MemoryEngine::new()));
        let store = Arc::new(
            Store::open(disk.clone(), Path::new("state"), engine, StoreOptions::default()).unwrap(),
        );
        (Arc::new(Progress::open(disk, ShardId(0), &store).unwrap()), store)
    }

    #[test]
    fn the_bytes_do_not_change() {
        let golden = [
            1, 9, 1, 2, 1, 0, 1, 8, 1, 1, b'g', 1, 1, b'u', 1, 3, 1, 5, 1, 4, 5, 0, 1, 5, 1, 4, 4,
            1, 7, 0, 0,
        ];
        assert_eq!(roost_storage::codec::encode(&sample()), golden);
    }

    #[tokio::test]
    async fn positions_survive_a_power_cut_and_corrupt_ones_start_an_erasure() {
        let disk = SimDisk::new();
        let (progress, _store) = open(&disk);
        *progress.positions.lock() = sample();
        progress.save().await;
        let disk = disk.crash(CrashPolicy::LoseUnsynced);
        let (progress, store) = open(&disk);
        assert_eq!((progress.positions.lock().clone(), store.released_bytes()), (sample(), 9));

        let file = disk.open(Path::new("shards/0/progress"), OpenMode::Existing).unwrap();
        file.write_at(1, &[8]).unwrap();
        let erasure = open(&disk).0.positions.lock().erasure.clone();
        assert_eq!(erasure, Erasure { is_outdated: true, ..Erasure::default() });
    }
}

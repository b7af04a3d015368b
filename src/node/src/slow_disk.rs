//! Keeps a slow disk from stalling the async runtime.
//!
//! Small reads and applies run on the runtime's workers, and usually find their records in memory. A read from the engine may
//! wait for the disk, and fjall blocks all reads for about ten syncs while it records a checkpoint or a compaction. Heartbeats
//! on the same worker would stop. So a worker hands its other tasks to another thread before it reads the engine.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job, Jobs};
use roost_cluster::{Cluster, host};
use roost_storage::Fault;
use roost_storage::activity::Activity;
use roost_storage::engine::{
    Change, Compacted, Direction, Engine, EngineSnapshot, Feed, Goal, IsLost, Visitor,
};
use tokio::time::timeout;

/// Probe interval of a disk without writes. An idle node probes once a minute.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// A probe that takes longer wakes the node, which then watches it like any write.
const SLOW_PROBE: Duration = Duration::from_millis(250);

/// Starts watching the disk that has this file.
pub(crate) fn start(cluster: &Cluster, file: PathBuf) {
    let job = Job::every("disk_probe", PROBE_INTERVAL).sleeps_when_idle();
    let probed = (cluster.jobs().clone(), cluster.disk_writes().clone(), file);
    cluster.jobs().spawn(job, probed, |(node, writes, file)| probe(node, writes, file).boxed());
}

/// Lets an idle node notice a hung disk. Syncing an unchanged file asks the device to flush, and writes nothing.
async fn probe(node: &Jobs, writes: &Activity, file: &Path) {
    let mut finished = writes.finished();
    while jobs::tick().await {
        if writes.finished() == finished && writes.pending().is_none() {
            let (_step, file) = (writes.begin(), file.to_owned());
            let mut sync = pin!(host::blocking(move || File::open(file)?.sync_data()));
            let synced = match timeout(SLOW_PROBE, &mut sync).await {
                Ok(synced) => synced,
                Err(_) => {
                    node.wake();
                    sync.await
                }
            };
            jobs::report(synced);
        }
        finished = writes.finished();
    }
}

/// Wraps an engine so that its reads stall no other task.
pub(crate) fn guard(engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
    Arc::new(Guarded { engine })
}

#[derive(Debug)]
struct Guarded {
    engine: Arc<dyn Engine>,
}

// Writes and snapshots run on threads of their own. `scan` and `scan_back` call `visit`.
impl Engine for Guarded {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        host::in_place(|| self.engine.get(key))
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        host::in_place(|| self.engine.visit(start, end, direction, visitor))
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        host::in_place(|| self.engine.disk_bytes())
    }

    fn snapshot(&self) -> Option<Box<dyn EngineSnapshot>> {
        self.engine.snapshot()
    }

    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        self.engine.write(changes)
    }

    fn write_sorted(&self, feed: &mut Feed<'_>) -> Result<(), Fault> {
        self.engine.write_sorted(feed)
    }

    fn writes_sorted_whole(&self) -> bool {
        self.engine.writes_sorted_whole()
    }

    fn merge_bytes(&self) -> usize {
        self.engine.merge_bytes()
    }

    fn flush(&self) -> Result<(), Fault> {
        self.engine.flush()
    }

    fn clear(&self) -> Result<(), Fault> {
        self.engine.clear()
    }

    fn reclaim(&self) -> Result<(), Fault> {
        self.engine.reclaim()
    }

    fn compact(&self, from: &[u8], goal: Goal) -> Result<Compacted, Fault> {
        self.engine.compact(from, goal)
    }

    fn erase(&self, from: &[u8], is_lost: &IsLost<'_>) -> Result<Compacted, Fault> {
        self.engine.erase(from, is_lost)
    }

    fn needs_copy(&self) -> bool {
        self.engine.needs_copy()
    }

    fn compaction(&self) -> Activity {
        self.engine.compaction()
    }

    fn tidy(&self) -> Result<(), Fault> {
        self.engine.tidy()
    }

    fn stored_bytes(&self, value: &[u8]) -> usize {
        self.engine.stored_bytes(value)
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;
    use std::sync::mpsc;

    use roost_storage::engine::{self, EngineKind};

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_while_a_read_waits_for_a_slow_disk() {
        let folder = tempfile::tempdir().unwrap();
        let engine = engine::open(EngineKind::Fjall, folder.path()).unwrap();
        let engine = Guarded { engine };
        engine.write(vec![Change::Put(b"a".to_vec(), Vec::new())]).unwrap();
        let read = tokio::spawn(async move {
            let (beat, beats) = mpsc::channel();
            tokio::spawn(async move { beat.send(()) });
            let mut received = false;
            let mut wait = |_: &[u8], _: &[u8]| {
                received = beats.recv_timeout(Duration::from_secs(30)).is_ok();
                ControlFlow::Break(())
            };
            engine.visit(b"a", b"b", Direction::Ascending, &mut wait).unwrap();
            received
        });
        assert!(read.await.unwrap(), "the only worker was blocked");
    }
}

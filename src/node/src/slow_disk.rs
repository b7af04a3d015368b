//! Keeps a slow disk from stalling the async runtime.
//!
//! Small reads and applies run on the runtime's workers. fjall blocks all reads while it records a checkpoint or a
//! compaction, which takes about ten syncs. On a slow disk that outlasts a leader's lease, and heartbeats on the same worker
//! would stop. So while syncs are slow, a worker hands its other tasks to another thread before it reads the engine.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_cluster::jobs::{self, Job};
use roost_cluster::{Cluster, host};
use roost_storage::Fault;
use roost_storage::activity::Activity;
use roost_storage::engine::{
    Change, Compacted, Direction, Engine, EngineSnapshot, Feed, Goal, Visitor,
};
use tokio::runtime::{Handle, RuntimeFlavor};

/// From this sync time on, a stall comes near the shortest election timeout. Faster disks avoid the cost of a handover.
const SLOW_SYNC: Duration = Duration::from_millis(25);
/// Poll interval of the measured sync time.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Probe interval of an idle disk.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// Whether syncs are slow. Like the runtime that it protects, it belongs to the process.
static IS_SLOW: AtomicBool = AtomicBool::new(false);

/// Starts watching the disk that has this file.
pub(crate) fn start(cluster: &Cluster, file: PathBuf) {
    let (jobs, probed) = (cluster.jobs(), (cluster.disk_writes().clone(), file));
    jobs.spawn(Job::every("slow_disk", CHECK_INTERVAL), cluster.clone(), |it| watch(it).boxed());
    jobs.spawn(Job::every("disk_probe", PROBE_INTERVAL), probed, |(it, file)| {
        probe(it, file).boxed()
    });
}

/// Follows the node's measured sync time.
async fn watch(cluster: &Cluster) {
    while jobs::tick().await {
        let sync = cluster.latency().sync.unwrap_or_default().max(cluster.disk_stall());
        IS_SLOW.store(sync >= SLOW_SYNC, Ordering::Relaxed);
    }
}

/// Lets an idle node notice a hung disk. Syncing an unchanged file asks the device to flush, and writes nothing.
async fn probe(writes: &Activity, file: &Path) {
    let mut finished = writes.finished();
    while jobs::tick().await {
        if writes.finished() == finished && writes.pending().is_none() {
            let (_step, file) = (writes.begin(), file.to_owned());
            jobs::report(host::blocking(move || File::open(file)?.sync_data()).await);
        }
        finished = writes.finished();
    }
}

/// Wraps an engine so that its reads stall no other task while syncs are slow.
pub(crate) fn guard(engine: Arc<dyn Engine>) -> Arc<dyn Engine> {
    Arc::new(Guarded { engine, is_slow: &IS_SLOW })
}

#[derive(Debug)]
struct Guarded {
    engine: Arc<dyn Engine>,
    is_slow: &'static AtomicBool,
}

impl Guarded {
    fn read<T>(&self, read: impl FnOnce(&dyn Engine) -> T) -> T {
        let can_hand_over = || {
            Handle::try_current().is_ok_and(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread)
        };
        if self.is_slow.load(Ordering::Relaxed) && can_hand_over() {
            tokio::task::block_in_place(|| read(&*self.engine))
        } else {
            read(&*self.engine)
        }
    }
}

// Writes and snapshots run on threads of their own. `scan` and `scan_back` call `visit`.
impl Engine for Guarded {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.read(|engine| engine.get(key))
    }

    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        self.read(|engine| engine.visit(start, end, direction, visitor))
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        self.read(|engine| engine.disk_bytes())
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
        static SLOW: AtomicBool = AtomicBool::new(true);
        let folder = tempfile::tempdir().unwrap();
        let engine = engine::open(EngineKind::Fjall, folder.path()).unwrap();
        let engine = Guarded { engine, is_slow: &SLOW };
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

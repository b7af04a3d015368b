//! A follower needs a snapshot, and the others' disks have no space for the state a second time.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use roost_launcher::DEADLINE;
use roost_launcher::nonblocking::eventually;
use roost_raft::state_machine::ApplyObserver;
use roost_raft::types::NodeId;
use roost_raft::{Replica, ReplicaOptions, Role};
use roost_storage::Fault;
use roost_storage::command::Effect;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::engine::{Change, Direction, Engine, Visitor};
use roost_storage::fs::sim::SimDisk;
use roost_storage::fs::{Disk, DiskFile, OpenMode};
use roost_storage::log::{Log, LogOptions};
use roost_storage::store::{Store, StoreOptions};
use tokio::time::Instant;

use crate::common::net::{LAGGING, Net};

const KEEP_ENTRIES: u64 = 10;

/// A disk that refuses snapshot exports until `has_space` is set.
#[derive(Debug)]
struct NearlyFullDisk {
    disk: SimDisk,
    has_space: Arc<AtomicBool>,
}

impl Disk for NearlyFullDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let export = path.to_string_lossy().contains("snapshot-");
        if export && !self.has_space.load(Ordering::Relaxed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.disk.open(path, mode)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.disk.list(dir)
    }
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }
}

/// An engine without point-in-time snapshots, like sled.
#[derive(Debug, Default)]
struct NoSnapshotEngine(MemoryEngine);

impl Engine for NoSnapshotEngine {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.0.get(key)
    }
    fn visit(
        &self,
        start: &[u8],
        end: &[u8],
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<(), Fault> {
        self.0.visit(start, end, direction, visitor)
    }
    fn write(&self, changes: Vec<Change>) -> Result<(), Fault> {
        self.0.write(changes)
    }
    fn flush(&self) -> Result<(), Fault> {
        self.0.flush()
    }
    fn clear(&self) -> Result<(), Fault> {
        self.0.clear()
    }
    fn disk_bytes(&self) -> Result<u64, Fault> {
        self.0.disk_bytes()
    }
}

/// Counts snapshot installations.
#[derive(Default)]
struct SnapshotCounter(AtomicU64);

impl ApplyObserver for SnapshotCounter {
    fn applied(&self, _index: u64, _effects: &[Effect]) {}

    fn state_replaced(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

struct Cluster {
    net: Arc<Net>,
    has_space: Arc<AtomicBool>,
    /// Counts installations across all nodes.
    snapshots: Arc<SnapshotCounter>,
}

impl Cluster {
    /// Three nodes with nearly full disks. The third needs entries that were purged.
    async fn with_lagging_follower(engine: fn() -> Arc<dyn Engine>) -> Self {
        let cluster =
            Self { net: Arc::default(), has_space: Arc::default(), snapshots: Arc::default() };
        for id in 1..=3 {
            let replica = cluster.replica(id, engine()).await;
            cluster.net.replicas.lock().insert(id, replica);
        }
        cluster.net.initialize().await;
        cluster.write(10 * KEEP_ENTRIES).await;
        let purged = || cluster.net.of(1).status().purged.min(cluster.net.of(2).status().purged);
        eventually("the log is purged", async || purged() > Some(1)).await;
        cluster
    }

    async fn replica(&self, id: NodeId, engine: Arc<dyn Engine>) -> Replica {
        let disk = NearlyFullDisk { disk: SimDisk::new(), has_space: self.has_space.clone() };
        let disk: Arc<dyn Disk> = Arc::new(disk);
        let log_options = LogOptions { zeros_ahead: false, ..LogOptions::default() };
        let log = Arc::new(Log::open(disk.clone(), Path::new("log"), log_options).unwrap());
        let options = StoreOptions::default();
        let store = Store::open(disk.clone(), Path::new("state"), engine, options).unwrap();
        let options = ReplicaOptions {
            log_keep_entries: KEEP_ENTRIES,
            checkpoint_entries: KEEP_ENTRIES,
            ..ReplicaOptions::new(id)
        };
        let (net, reported) = (self.net.clone(), self.snapshots.clone());
        Replica::start(options, log, Arc::new(store), disk, net, reported).await.unwrap()
    }

    /// Writes `entries` entries through the current leader.
    async fn write(&self, entries: u64) {
        let deadline = Instant::now() + DEADLINE;
        let mut written = 0;
        while written < entries {
            assert!(Instant::now() < deadline, "nobody takes writes any more");
            for id in [1, 2] {
                written += u64::from(self.net.of(id).propose(Vec::new(), deadline).await.is_ok());
            }
        }
    }

    async fn catches_up(&self) {
        let newest = self.net.of(1).applied().max(self.net.of(2).applied());
        eventually("it catches up", async || self.net.of(LAGGING).applied() >= newest).await;
        assert!(self.snapshots.0.load(Ordering::Relaxed) > 0, "nobody heard of the new state");
        for id in 1..=3 {
            assert_ne!(self.net.of(id).status().role, Role::Stopped, "node {id}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_state_is_sent_without_space_for_a_second_copy() {
    let cluster = Cluster::with_lagging_follower(|| Arc::new(MemoryEngine::whole())).await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    cluster.catches_up().await;
    cluster.write(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn where_a_copy_is_needed_the_follower_waits_for_space_and_the_others_serve() {
    let cluster = Cluster::with_lagging_follower(|| Arc::new(NoSnapshotEngine::default())).await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    // Long enough to notice if the failure stopped both leaders in turn.
    let until = Instant::now() + Duration::from_secs(3);
    while Instant::now() < until {
        cluster.write(1).await;
    }
    assert_eq!(cluster.net.of(LAGGING).applied(), None);
    cluster.has_space.store(true, Ordering::Relaxed);
    cluster.catches_up().await;
}

//! A follower catches up from a snapshot under continuous writes, despite lost messages.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::common::STATE;
use crate::common::net::{LAGGING, Net};
use roost_launcher::nonblocking::eventually;
use roost_launcher::{DEADLINE, peer_latency};
use roost_raft::types::NodeId;
use roost_raft::{Replica, ReplicaOptions, Timing};
use roost_storage::fs::Disk;
use roost_storage::fs::sim::SimDisk;
use tokio::time::Instant;

/// Entries that stay in the log behind a checkpoint.
const KEEP_ENTRIES: u64 = 10;

struct Cluster {
    net: Arc<Net>,
    leader: Replica,
    leaders_disk: SimDisk,
    lagging: Replica,
}

impl Cluster {
    /// Three nodes, of which the third is offline and needs a snapshot.
    async fn with_lagging_follower() -> Self {
        let net = Arc::new(Net::default());
        let mut disks = BTreeMap::new();
        for id in 1..=3 {
            let disk = SimDisk::new();
            let replica = replica(id, net.clone(), &disk).await;
            disks.insert(id, disk);
            net.replicas.lock().insert(id, replica);
        }
        let leader = net.initialize().await;
        let leaders_disk = disks[&leader].clone();
        let (leader, lagging) = (net.of(leader), net.of(LAGGING));
        let cluster = Self { net, leader, leaders_disk, lagging };
        cluster.write(10 * KEEP_ENTRIES).await;
        cluster.wait("the log is purged", || cluster.leader.status().purged > Some(1)).await;
        cluster
    }

    /// Appends entries.
    async fn write(&self, entries: u64) {
        for _ in 0..entries {
            self.leader.propose(Vec::new(), Instant::now() + DEADLINE).await.unwrap();
        }
    }

    async fn wait(&self, what: &str, reached: impl Fn() -> bool) {
        eventually(what, async || reached().then_some(()).ok_or_else(|| self.leader.status()))
            .await;
    }

    async fn caught_up(&self) {
        self.wait("it catches up", || self.lagging.applied() == self.leader.applied()).await;
    }

    fn transfers(&self) -> u32 {
        self.net.transfers.load(Ordering::Relaxed)
    }
}

async fn replica(id: NodeId, net: Arc<Net>, disk: &SimDisk) -> Replica {
    let options = ReplicaOptions {
        log_keep_entries: KEEP_ENTRIES,
        checkpoint_entries: KEEP_ENTRIES,
        timing: Timing::new(peer_latency()).unwrap(),
        ..ReplicaOptions::new(id)
    };
    crate::common::replica(disk, options, net).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_answer_to_an_installation_is_asked_for_and_the_snapshot_not_sent_again() {
    let cluster = Cluster::with_lagging_follower().await;
    cluster.net.responses_to_drop.store(3, Ordering::Relaxed);
    cluster.net.offline.store(false, Ordering::Relaxed);
    let installs = || cluster.net.installs.load(Ordering::Relaxed);
    cluster.wait("the answer arrives", || installs() == 4).await;
    cluster.write(1).await;
    cluster.caught_up().await;
    assert_eq!((cluster.transfers(), installs()), (1, 4));
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_that_come_while_a_snapshot_is_on_its_way_stay_for_who_gets_it() {
    let cluster = Cluster::with_lagging_follower().await;
    let installs = || cluster.net.installs.load(Ordering::Relaxed);
    let gate = cluster.net.install_gate.write().await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    cluster.wait("a snapshot is there", || installs() == 1).await;
    let before = cluster.leader.applied().unwrap();
    // Each pass decides on a purge before it asks for a checkpoint, so the later checkpoints show that some have.
    for _ in 0..3 {
        let past = cluster.leader.applied();
        cluster.write(3 * KEEP_ENTRIES).await;
        cluster.wait("a checkpoint", || cluster.leader.status().checkpoint > past).await;
    }
    assert!(cluster.leader.status().purged <= Some(before), "{:?}", cluster.leader.status());
    drop(gate);
    cluster.caught_up().await;
    assert_eq!((cluster.transfers(), installs()), (1, 1));
    cluster.wait("the log is purged", || cluster.leader.status().purged > Some(before)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_state_is_not_written_for_a_follower_that_is_away() {
    let cluster = Cluster::with_lagging_follower().await;
    cluster.wait("it is tried again", || cluster.net.missed.load(Ordering::Relaxed) >= 2).await;
    let files = cluster.leaders_disk.list(Path::new(STATE)).unwrap();
    assert!(!files.iter().any(|name| name.starts_with("snapshot-")), "{files:?}");
    cluster.net.offline.store(false, Ordering::Relaxed);
    cluster.caught_up().await;
    assert_eq!(cluster.transfers(), 1);
}

//! A follower catches up from a snapshot under continuous writes, despite lost messages.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::common::{STATE, three_voters};
use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_launcher::nonblocking::eventually;
use roost_launcher::{DEADLINE, peer_latency};
use roost_raft::types::NodeId;
use roost_raft::wire::{Request, decode_request};
use roost_raft::{MemberNode, PeerTransport, Replica, ReplicaOptions, Timing, TransportError};
use roost_storage::fs::Disk;
use roost_storage::fs::sim::SimDisk;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Entries that stay in the log behind a checkpoint.
const KEEP_ENTRIES: u64 = 10;
/// The follower.
const LAGGING: NodeId = 3;

/// An in-process network that injects faults for node 3.
struct Net {
    replicas: Mutex<BTreeMap<NodeId, Replica>>,
    /// Node 3 is unreachable until this has a permit.
    reachable: Semaphore,
    /// The number of snapshot installation responses to drop.
    responses_to_drop: AtomicU32,
    /// Blocks snapshot installation requests until it has a permit.
    install: Semaphore,
    /// The number of snapshot transfers started.
    transfers: AtomicU32,
    installs: AtomicU32,
    /// Attempts to send node 3 a snapshot while it was offline.
    missed: AtomicU32,
}

#[async_trait]
impl PeerTransport for Net {
    async fn call(
        &self,
        target: NodeId,
        _node: &MemberNode,
        request: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<Bytes, TransportError> {
        let offline = || TransportError::Unreachable("away".to_owned());
        let replica = self.replicas.lock().get(&target).cloned().ok_or_else(offline)?;
        let request = Bytes::from(request.concat());
        // The probe that precedes a snapshot is not a `Request`.
        let decoded = decode_request(&request).ok();
        if target == LAGGING && self.reachable.available_permits() == 0 {
            self.missed.fetch_add(decoded.is_none().into(), Ordering::Relaxed);
            return Err(offline());
        }
        match &decoded {
            Some(Request::SnapshotChunk { offset: 0, bytes, .. }) if !bytes.is_empty() => {
                self.transfers.fetch_add(1, Ordering::Relaxed);
            }
            Some(Request::SnapshotInstall { .. }) => {
                self.installs.fetch_add(1, Ordering::Relaxed);
                drop(self.install.acquire().await.unwrap());
            }
            _ => {}
        }
        let handled = tokio::time::timeout_at(deadline, replica.handle(&request)).await;
        let answer = handled.map_err(|_| TransportError::Timeout)?;
        let lost = matches!(decoded, Some(Request::SnapshotInstall { .. }))
            && self
                .responses_to_drop
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
                .is_ok();
        match lost {
            true => Err(TransportError::Lost("the cable".to_owned())),
            false => Ok(answer.into()),
        }
    }
}

struct Cluster {
    net: Arc<Net>,
    leader: Replica,
    leaders_disk: SimDisk,
    lagging: Replica,
}

impl Cluster {
    /// Three nodes, of which the third is offline and needs a snapshot.
    async fn with_lagging_follower() -> Self {
        let net = Arc::new(Net {
            replicas: Mutex::default(),
            reachable: Semaphore::new(0),
            responses_to_drop: AtomicU32::new(0),
            install: Semaphore::new(0),
            transfers: AtomicU32::new(0),
            installs: AtomicU32::new(0),
            missed: AtomicU32::new(0),
        });
        let mut disks = BTreeMap::new();
        for id in 1..=3 {
            let disk = SimDisk::new();
            let replica = replica(id, net.clone(), &disk).await;
            disks.insert(id, disk);
            net.replicas.lock().insert(id, replica);
        }
        let of = |id: NodeId| net.replicas.lock()[&id].clone();
        of(1).initialize(three_voters()).await.unwrap();
        let leader = wait_for_leader([of(1), of(2)]).await;
        let leaders_disk = disks[&leader].clone();
        let (leader, lagging) = (of(leader), of(LAGGING));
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

/// Waits until one of the replicas accepts a proposal.
async fn wait_for_leader(replicas: [Replica; 2]) -> NodeId {
    eventually("a leader", async || {
        for (replica, id) in replicas.iter().zip(1..) {
            if replica.propose(Vec::new(), Instant::now() + DEADLINE).await.is_ok() {
                return Some(id);
            }
        }
        None
    })
    .await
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
    cluster.net.install.add_permits(1);
    cluster.net.reachable.add_permits(1);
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
    cluster.net.reachable.add_permits(1);
    cluster.wait("a snapshot is there", || installs() == 1).await;
    let before = cluster.leader.applied().unwrap();
    // Each pass decides on a purge before it asks for a checkpoint, so the later checkpoints show that some have.
    for _ in 0..3 {
        let past = cluster.leader.applied();
        cluster.write(3 * KEEP_ENTRIES).await;
        cluster.wait("a checkpoint", || cluster.leader.status().checkpoint > past).await;
    }
    assert!(cluster.leader.status().purged <= Some(before), "{:?}", cluster.leader.status());
    cluster.net.install.add_permits(1);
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
    cluster.net.install.add_permits(1);
    cluster.net.reachable.add_permits(1);
    cluster.caught_up().await;
    assert_eq!(cluster.transfers(), 1);
}

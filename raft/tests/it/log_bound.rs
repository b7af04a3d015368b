//! Log retention for a lagging follower, on simulated time: enough for one that is catching up, and bounded for one that
//! never does.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use roost_raft::types::NodeId;
use roost_raft::{Replica, ReplicaOptions, host};
use roost_storage::command::{Attempt, Command};
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::Disk;
use roost_storage::fs::sim::SimDisk;
use roost_storage::log::{Log, LogOptions};
use roost_storage::messages::Target;
use roost_storage::store::{Store, StoreOptions};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::common::NoopObserver;
use crate::common::net::{LAGGING, Net};

const MIB: u64 = 1024 * 1024;
/// Log that is kept for a follower.
const HOLD_BYTES: u64 = 4 * MIB;
/// The write load, ten times a second: 2.5 MiB/s.
const ENTRY_BODIES: usize = 8;
const BODY_BYTES: usize = 32 * 1024;
const WRITE_INTERVAL: Duration = Duration::from_millis(100);

struct Cluster {
    net: Arc<Net>,
    leader: Replica,
    leaders_log: Arc<Log>,
    messages: u64,
    /// The peak disk usage of the leader's log.
    peak_bytes: u64,
}

impl Cluster {
    /// Starts three nodes, with node 1 or 2 as the leader.
    async fn start(options: fn(ReplicaOptions) -> ReplicaOptions) -> Self {
        host::simulate(1_760_000_000_000);
        let net = Arc::new(Net::default());
        let mut logs = BTreeMap::new();
        for id in 1..=3 {
            let (replica, log) = replica(options(options_of(id)), net.clone()).await;
            net.replicas.lock().insert(id, replica);
            logs.insert(id, log);
        }
        let leader = net.initialize().await;
        let (leader, leaders_log) = (net.of(leader), logs[&leader].clone());
        Self { net, leader, leaders_log, messages: 0, peak_bytes: 0 }
    }

    /// Starts a cluster whose lagging node has no vote, and has just returned after the log was purged.
    async fn short_of_space_with_an_outdated_replica() -> Self {
        let mut cluster = Self::start(|options| options).await;
        cluster.leader.demote(LAGGING, Instant::now() + Duration::from_secs(5)).await.unwrap();
        cluster.leader.note_scarce_disk(true);
        cluster.write_for(Duration::from_secs(5)).await;
        cluster.net.offline.store(false, Ordering::Relaxed);
        cluster
    }

    /// Writes at the fixed rate for `time`.
    async fn write_for(&mut self, time: Duration) {
        let until = Instant::now() + time;
        while Instant::now() < until {
            let commands = (0..ENTRY_BODIES).map(|_| self.message()).collect();
            let soon = Instant::now() + Duration::from_secs(5);
            self.leader.propose(commands, soon).await.unwrap();
            sleep(WRITE_INTERVAL).await;
            self.peak_bytes = self.peak_bytes.max(self.leaders_log.stats().disk_bytes);
        }
    }

    fn message(&mut self) -> Command {
        self.messages += 1;
        Command::Send {
            sender: "alice".parse().unwrap(),
            target: Target::User("bob".parse().unwrap()),
            client_id: format!("c{}", self.messages).parse().unwrap(),
            attempt: Attempt(1),
            body: vec![7; BODY_BYTES].into(),
            content_type: None,
            ttl_ms: None,
        }
    }

    fn transfers(&self) -> u32 {
        self.net.transfers.load(Ordering::Relaxed)
    }

    /// How many entries the follower lacks.
    fn behind(&self) -> u64 {
        let status = self.leader.status();
        let has = status.matched.get(&LAGGING).copied().flatten().map_or(0, |at| at.index);
        status.last_log.unwrap() - has
    }
}

fn options_of(id: NodeId) -> ReplicaOptions {
    ReplicaOptions {
        log_keep_entries: 5,
        log_keep_bytes: HOLD_BYTES / 2,
        log_hold_bytes: HOLD_BYTES,
        checkpoint_entries: 5,
        ..ReplicaOptions::new(id)
    }
}

/// A replica without any state, and its log, which a task writes.
async fn replica(options: ReplicaOptions, net: Arc<Net>) -> (Replica, Arc<Log>) {
    let disk: Arc<dyn Disk> = Arc::new(SimDisk::new());
    let wake = Arc::new(Notify::new());
    let woken = wake.clone();
    let log_options = LogOptions {
        segment_bytes: MIB,
        zeros_ahead: false,
        recycled_segments: 0,
        ..LogOptions::default()
    };
    let (log, mut driver) =
        Log::open_driven(disk.clone(), Path::new("log"), log_options, move || wake.notify_one())
            .unwrap();
    tokio::spawn(async move {
        loop {
            woken.notified().await;
            driver.write_waiting();
        }
    });
    let log = Arc::new(log);
    let store_options = StoreOptions { inline_checkpoints: true, ..StoreOptions::default() };
    let engine = Arc::new(MemoryEngine::new());
    let store = Store::open(disk.clone(), Path::new("state"), engine, store_options).unwrap();
    let (store, observer) = (Arc::new(store), Arc::new(NoopObserver));
    let started = Replica::start(options, log.clone(), store, disk, net, observer).await;
    (started.unwrap(), log)
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_is_slower_than_what_is_written_does_not_make_the_log_grow() {
    let mut cluster = Cluster::start(|options| options).await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    *cluster.net.append_time.lock() = Duration::from_secs(1);
    cluster.write_for(Duration::from_secs(10)).await;
    let max = cluster.peak_bytes;
    assert!(max <= 3 * HOLD_BYTES, "{} MiB of {}", max / MIB, HOLD_BYTES / MIB);
    // It received the purged entries as a snapshot.
    assert!(cluster.transfers() > 0);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_falls_behind_again_after_its_snapshot_is_not_waited_for() {
    let mut cluster = Cluster::start(|options| options).await;
    cluster.write_for(Duration::from_secs(10)).await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    *cluster.net.append_time.lock() = Duration::from_secs(1);
    *cluster.net.install_time.lock() = Duration::from_secs(1);
    cluster.write_for(Duration::from_secs(10)).await;
    // Less than the state has by now, for which the log was held while the snapshot was on its way.
    let max = cluster.peak_bytes;
    assert!(max <= 5 * HOLD_BYTES, "{} MiB of {}", max / MIB, HOLD_BYTES / MIB);
    assert!(cluster.transfers() > 1);
}

#[tokio::test(start_paused = true)]
async fn the_log_behind_a_snapshot_keeps_to_the_limit_that_the_disk_sets() {
    let limit = |options| ReplicaOptions { log_limit_bytes: 2 * HOLD_BYTES, ..options };
    let mut cluster = Cluster::start(limit).await;
    *cluster.net.install_time.lock() = Duration::from_secs(600);
    cluster.write_for(Duration::from_secs(5)).await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    cluster.write_for(Duration::from_secs(8)).await;
    let max = cluster.peak_bytes;
    // It exceeds the normal retention, and overshoots by what is written between two polls.
    assert!((HOLD_BYTES * 3 / 2..=3 * HOLD_BYTES).contains(&max), "{} MiB", max / MIB);
}

#[tokio::test(start_paused = true)]
async fn a_follower_catches_up_under_load_though_its_snapshot_takes_longer_than_the_log_is_held() {
    let mut cluster = Cluster::start(|options| options).await;
    *cluster.net.install_time.lock() = Duration::from_secs(3);
    cluster.write_for(Duration::from_secs(5)).await;
    cluster.net.offline.store(false, Ordering::Relaxed);
    cluster.write_for(Duration::from_secs(8)).await;
    assert!(cluster.behind() < 5, "{:?}", cluster.leader.status());
    assert_eq!(cluster.transfers(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_short_of_space_does_not_wait_for_a_slow_non_voting_member() {
    let generous = |options| ReplicaOptions { log_hold_bytes: 100 * HOLD_BYTES, ..options };
    let mut cluster = Cluster::start(generous).await;
    cluster.leader.demote(LAGGING, Instant::now() + Duration::from_secs(5)).await.unwrap();
    cluster.net.offline.store(false, Ordering::Relaxed);
    *cluster.net.append_time.lock() = Duration::from_secs(1);
    cluster.write_for(Duration::from_secs(8)).await;
    assert!(cluster.transfers() == 0 && cluster.peak_bytes > 2 * HOLD_BYTES);
    cluster.leader.note_scarce_disk(true);
    cluster.write_for(Duration::from_secs(3)).await;
    assert!(cluster.transfers() > 0, "the log that it needed was purged");
}

#[tokio::test(start_paused = true)]
async fn a_non_voting_member_needs_one_snapshot_from_a_leader_that_is_short_of_space() {
    let mut cluster = Cluster::short_of_space_with_an_outdated_replica().await;
    *cluster.net.install_time.lock() = Duration::from_secs(3);
    *cluster.net.append_time.lock() = Duration::from_millis(150);
    cluster.write_for(Duration::from_secs(12)).await;
    assert_eq!(cluster.transfers(), 1);
    assert!(cluster.behind() < 5, "{:?}", cluster.leader.status());
}

#[tokio::test(start_paused = true)]
async fn the_log_behind_a_non_voting_members_snapshot_fits_on_the_disk() {
    let mut cluster = Cluster::short_of_space_with_an_outdated_replica().await;
    cluster.leader.note_log_space(0, 2 * HOLD_BYTES);
    *cluster.net.install_time.lock() = Duration::from_secs(600);
    cluster.write_for(Duration::from_secs(8)).await;
    let max = cluster.peak_bytes;
    assert!((HOLD_BYTES * 3 / 2..=3 * HOLD_BYTES).contains(&max), "{} MiB", max / MIB);
}

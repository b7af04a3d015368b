//! Diverged histories, between a node's log and state or between a node and its leader: the node stops or refuses to
//! start before data is lost. States that a crash can produce still start.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use openraft::storage::RaftLogStorage;
use roost_launcher::DEADLINE;
use roost_launcher::nonblocking::eventually;
use roost_raft::log_store::LogStore;
use roost_raft::recovery::take_over;
use roost_raft::types::{Vote, log_id};
use roost_raft::{Replica, ReplicaOptions};
use roost_storage::Divergence;
use roost_storage::codec;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::Disk;
use roost_storage::fs::sim::SimDisk;
use roost_storage::log::{Log, LogEntry, LogOptions};
use roost_storage::model::LogPosition;
use roost_storage::store::{Payload, Store, StoreOptions};
use tokio::time::Instant;

use crate::common::net::{LAGGING, Net};
use crate::common::{NoopObserver, replica};

/// The contents of a node's data folder.
struct Folder {
    disk: Arc<dyn Disk>,
    log: Arc<Log>,
    store: Arc<Store>,
}

impl Folder {
    /// Creates a log and a state machine from the terms of their entries.
    fn with(logged: &[u64], applied: &[u64]) -> Self {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new());
        let log_options = LogOptions { zeros_ahead: false, ..LogOptions::default() };
        let log = Log::open(disk.clone(), Path::new("log"), log_options).unwrap();
        let entry = |position| LogEntry { position, kind: 0, payload: Bytes::new() };
        log.append(positions(logged).map(entry).collect(), Box::new(|_| ())).unwrap();
        let engine = Arc::new(MemoryEngine::new());
        let options = StoreOptions::default();
        let store = Store::open(disk.clone(), Path::new("state"), engine, options).unwrap();
        for position in positions(applied) {
            store.apply(position, Payload::Blank).unwrap();
        }
        Self { disk, log: Arc::new(log), store: Arc::new(store) }
    }

    /// Persists a vote for this term.
    fn voted(self, term: u64) -> Self {
        let vote = codec::encode(&Vote::new_committed(term, 1));
        self.log.save_vote(vote.into(), Box::new(|_| ())).unwrap();
        self
    }

    /// Starts a node on this folder. Returns the startup error, if any.
    async fn start(&self) -> Option<String> {
        let (log, store, peers) = (self.log.clone(), self.store.clone(), Arc::new(Net::default()));
        let options = ReplicaOptions::new(2);
        let disk = self.disk.clone();
        let started =
            Replica::start(options, log, store, disk, peers, Arc::new(NoopObserver)).await;
        started.err()
    }

    async fn assert_refused(&self, reason: &str) {
        let before = self.log.state();
        let refused = self.start().await.expect("it does not start");
        assert!(refused.contains(reason) && refused.contains("a new node ID"), "{refused}");
        assert_eq!(self.log.state(), before);
    }
}

fn positions(terms: &[u64]) -> impl Iterator<Item = LogPosition> {
    terms.iter().zip(0..).map(|(&term, index)| LogPosition { term, index })
}

#[tokio::test]
async fn what_the_state_has_is_not_cut_off_the_log() {
    let folder = Folder::with(&[1; 6], &[1; 4]);
    let mut logs = LogStore::new(folder.log.clone(), folder.store.clone());
    let after = |index| Some(log_id(LogPosition { term: 1, index }));

    let refused = logs.truncate_after(after(2)).await.unwrap_err().to_string();
    assert!(refused.contains("different entries from 3 on"), "{refused}");
    assert!(refused.contains("a new node ID"), "{refused}");
    assert!(logs.truncate_after(None).await.is_err());
    assert_eq!(folder.log.state().last, Some(LogPosition { term: 1, index: 5 }));

    logs.truncate_after(after(3)).await.unwrap();
    assert_eq!(folder.log.state().last, Some(LogPosition { term: 1, index: 3 }));
}

#[tokio::test]
async fn what_was_committed_is_known_to_whoever_opens_the_log_again() {
    let folder = Folder::with(&[1; 6], &[1; 2]);
    let committed = Some(log_id(LogPosition { term: 1, index: 4 }));
    let mut logs = LogStore::new(folder.log.clone(), folder.store.clone());
    logs.save_committed(committed).await.unwrap();
    // A hint is written with the next entries.
    let entry =
        LogEntry { position: LogPosition { term: 1, index: 6 }, kind: 0, payload: Bytes::new() };
    folder.log.append(vec![entry], Box::new(|_| ())).unwrap();
    let (disk, store) = (folder.disk.clone(), folder.store.clone());
    drop((logs, folder));
    let log = Log::open(disk, Path::new("log"), LogOptions::default()).unwrap();
    let mut logs = LogStore::new(Arc::new(log), store);
    assert_eq!(logs.read_committed().await.unwrap(), committed);
}

#[tokio::test]
async fn a_log_with_another_entry_where_the_state_ends_is_refused() {
    Folder::with(&[1, 1, 2, 2], &[1, 1, 1]).voted(2).assert_refused("has term 2").await;
}

#[tokio::test]
async fn a_log_that_begins_after_the_state_ends_is_refused() {
    let folder = Folder::with(&[1; 6], &[1; 2]).voted(1);
    folder.log.purge(LogPosition { term: 1, index: 3 }, Box::new(|_| ())).unwrap();
    folder.assert_refused("begins after entry 3").await;
}

#[tokio::test]
async fn a_log_from_before_the_terms_of_the_state_is_refused() {
    Folder::with(&[1, 1], &[1, 1, 1, 2]).voted(1).assert_refused("no vote of that term").await;
    // The log was deleted.
    Folder::with(&[], &[1, 1]).assert_refused("no vote of that term").await;
}

#[tokio::test]
async fn a_log_that_a_crash_left_shorter_than_the_state_continues_after_it() {
    // A snapshot was installed, and the log not purged yet; it may even end with what nobody else has.
    for logged in [&[][..], &[1], &[1, 2]] {
        let folder = Folder::with(logged, &[1, 1, 1, 3]).voted(3);
        assert_eq!(folder.start().await, None);
        let state = folder.log.state();
        assert_eq!(state.purged, Some(LogPosition { term: 3, index: 3 }));
        assert_eq!(state.last, state.purged);
    }
}

#[tokio::test]
async fn a_log_that_agrees_with_the_state_starts() {
    for (logged, applied) in [(&[][..], &[][..]), (&[1, 1, 2], &[1, 1]), (&[1, 1], &[1, 1])] {
        assert_eq!(Folder::with(logged, applied).voted(2).start().await, None);
    }
    let purged = Folder::with(&[1; 4], &[1; 4]).voted(1);
    purged.log.purge(LogPosition { term: 1, index: 3 }, Box::new(|_| ())).unwrap();
    assert_eq!(purged.start().await, None);
}

#[test]
fn a_peers_state_that_contradicts_committed_entries_is_refused_and_the_log_kept() {
    let at = |term, index| LogPosition { term, index };
    let folder = Folder::with(&[1, 1, 2, 2, 2, 2], &[]).voted(2);
    folder.log.save_committed(Some(at(2, 3))).unwrap();
    let before = folder.log.state();
    // Another term at or below the commit position, and an older term after it.
    for state in [at(3, 3), at(3, 2), at(1, 2), at(1, 4), at(1, 9)] {
        let refused = take_over(2, &folder.log, state, Some((3, 3))).unwrap_err().to_string();
        assert!(refused.contains("different histories"), "{state:?}: {refused}");
        assert_eq!(folder.log.state(), before, "{state:?}");
    }
    // Neither may a refusal for another reason cost entries.
    assert!(take_over(2, &folder.log, at(3, 4), Some((2, 3))).is_err());
    assert!(folder.log.truncate_after(Some(at(2, 2)), Box::new(|_| ())).is_err());
    assert_eq!(folder.log.state(), before);

    take_over(2, &folder.log, at(2, 2), Some((2, 1))).unwrap();
    assert_eq!(folder.log.state(), before, "the state is a part of this log");
    take_over(2, &folder.log, at(3, 4), Some((3, 3))).unwrap();
    assert_eq!(folder.log.state().last, Some(at(2, 3)), "only uncommitted entries go");
}

/// Three nodes, of which the third is offline, and their leader.
async fn cluster() -> (Arc<Net>, Replica) {
    let net = Arc::new(Net::default());
    for id in 1..=3 {
        let replica = replica(&SimDisk::new(), ReplicaOptions::new(id), net.clone()).await;
        net.replicas.lock().insert(id, replica);
    }
    let leader = net.of(net.initialize().await);
    (net, leader)
}

#[tokio::test]
async fn a_leader_and_a_follower_that_meet_with_different_histories_both_stop() {
    let ((first, _), (second, mut leader)) = (cluster().await, cluster().await);
    first.offline.store(false, Ordering::Relaxed);
    for _ in 0..50 {
        first.write(&[1, 2, 3]).await;
    }
    let follower = first.of(LAGGING);
    assert!(follower.wait_applied(50, Instant::now() + DEADLINE).await);
    first.replicas.lock().clear();
    while leader.status().term <= follower.status().term + 2 {
        let next = second.of(3 - leader.node_id());
        leader.transfer_leader(next.node_id()).await;
        let write = async || next.propose(Vec::new(), Instant::now() + DEADLINE).await.ok();
        eventually("a later term", write).await;
        leader = next;
    }

    second.replicas.lock().insert(LAGGING, follower.clone());
    second.offline.store(false, Ordering::Relaxed);
    let both = async { (follower.stopped().await, leader.stopped().await) };
    let (of_follower, of_leader) = tokio::time::timeout(DEADLINE, both).await.unwrap();
    // Leaders of 0.1.5 read these words.
    assert!(of_follower.contains("the leader has a different history"), "{of_follower}");
    assert!(of_leader.contains("node 3 has a different history"), "{of_leader}");
    assert_eq!(follower.store().divergence(), Some(Divergence::Leader));
    assert_eq!(leader.store().divergence(), Some(Divergence::Follower));
}

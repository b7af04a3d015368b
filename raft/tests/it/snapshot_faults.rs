//! Faults during snapshot transfer: a disk error stops the node, but a full disk or a corrupt or abandoned file does
//! not.

use std::future::poll_fn;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;

use crate::common::STATE;
use crate::common::net::Net;
use bytes::Bytes;
use openraft::raft::VoteRequest;
use roost_launcher::DEADLINE;
use roost_raft::types::{StoredMembership, TypeConfig, Vote};
use roost_raft::wire::{Reply, Request};
use roost_raft::{Replica, ReplicaOptions, Role};
use roost_storage::codec;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::Disk;
use roost_storage::fs::sim::SimDisk;
use roost_storage::model::LogPosition;
use roost_storage::store::{Payload, Store, StoreOptions};
use tokio::time::timeout;

/// A replica without any state, as a leader's snapshot finds it.
async fn replica(disk: &SimDisk) -> Replica {
    crate::common::replica(disk, ReplicaOptions::new(2), Arc::new(Net::default())).await
}

async fn call_replica(replica: &Replica, request: Request) -> Reply {
    let reply = replica.handle(&codec::encode(&request).into()).await;
    codec::decode("reply", &reply, 1_000_000).unwrap()
}

async fn send_chunk(replica: &Replica, transfer: u64, offset: u64) -> Reply {
    let bytes = Bytes::from_static(b"part");
    call_replica(replica, Request::SnapshotChunk { transfer, offset, bytes }).await
}

/// Where the snapshots of these tests end.
const LAST: LogPosition = LogPosition { term: 1, index: 0 };

/// The bytes of another node's snapshot.
fn snapshot() -> Bytes {
    let engine = Arc::new(MemoryEngine::new());
    let disk = Arc::new(SimDisk::new());
    let store = Store::open(disk, Path::new(STATE), engine, StoreOptions::default()).unwrap();
    store.apply(LAST, Payload::Blank).unwrap();
    let mut snapshot = store.open_snapshot().unwrap();
    store.read_snapshot(&mut snapshot, 1_000_000).unwrap().into()
}

/// Sends a whole snapshot as the leader of a term.
async fn send(replica: &Replica, transfer: u64, term: u64, bytes: &Bytes) -> Reply {
    send_as(replica, transfer, term, bytes, LAST).await
}

/// Like [`send`], with an explicit end position.
async fn send_as(
    replica: &Replica,
    transfer: u64,
    term: u64,
    bytes: &Bytes,
    last: LogPosition,
) -> Reply {
    let part = Request::SnapshotChunk { transfer, offset: 0, bytes: bytes.clone() };
    assert!(matches!(call_replica(replica, part).await, Reply::SnapshotChunk));
    let install = Request::SnapshotInstall {
        transfer,
        len: bytes.len() as u64,
        vote: Vote::new_committed(term, 1),
        last: Some(last),
        membership: StoredMembership::default(),
    };
    call_replica(replica, install).await
}

fn incoming(disk: &SimDisk) -> Vec<String> {
    let mut files = disk.list(Path::new(STATE)).unwrap();
    files.retain(|name| name.starts_with("incoming-"));
    files
}

fn vote() -> Request {
    Request::Vote(VoteRequest::<TypeConfig>::new(Vote::new(4, 1), None))
}

async fn assert_stopped(replica: &Replica, reply: Reply, reason: &str) {
    assert!(matches!(&reply, Reply::Failed(why) if why.contains(reason)), "{reply:?}");
    let why = timeout(DEADLINE, replica.stopped()).await.expect("it stops");
    assert!(why.contains(reason), "{why}");
    assert_eq!(replica.status().role, Role::Stopped);
    let reply = call_replica(replica, vote()).await;
    assert!(matches!(reply, Reply::Failed(_)), "it votes: {reply:?}");
}

#[tokio::test]
async fn a_disk_that_fails_while_a_part_arrives_stops_the_node() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    assert!(matches!(send_chunk(&replica, 1, 0).await, Reply::SnapshotChunk));
    disk.fail_at(disk.operations() + 1);
    let reply = send_chunk(&replica, 1, 4).await;
    assert_stopped(&replica, reply, "write a snapshot").await;
}

#[tokio::test]
async fn a_sync_that_fails_once_all_has_arrived_stops_the_node() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    // The file is made and written before.
    disk.fail_at(disk.operations() + 3);
    let reply = send(&replica, 1, 3, &snapshot()).await;
    assert_stopped(&replica, reply, "sync state/incoming-").await;
}

#[tokio::test]
async fn a_fault_that_the_store_meets_on_the_way_to_a_peer_stops_the_node() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    disk.fail_at(disk.operations() + 1);
    assert!(replica.store().export_snapshot().is_err());
    let why = timeout(DEADLINE, replica.stopped()).await.expect("it stops");
    assert!(why.contains("Input/output error"), "{why}");
    assert_eq!(replica.status().role, Role::Stopped);
}

#[tokio::test]
async fn a_full_disk_loses_the_part_and_reports_it_and_the_node_continues() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    assert!(matches!(send_chunk(&replica, 1, 0).await, Reply::SnapshotChunk));
    assert_eq!(incoming(&disk).len(), 1);

    disk.fill_at(disk.operations() + 1);
    assert!(matches!(send_chunk(&replica, 1, 4).await, Reply::NoDiskSpace));
    assert!(incoming(&disk).is_empty(), "the part still takes room");
    assert!(matches!(send_chunk(&replica, 2, 0).await, Reply::NoDiskSpace));

    disk.make_room();
    assert!(matches!(call_replica(&replica, vote()).await, Reply::Vote(_)));
    assert!(matches!(send_chunk(&replica, 3, 0).await, Reply::SnapshotChunk));
    assert!(matches!(send_chunk(&replica, 3, 4).await, Reply::SnapshotChunk));
}

#[tokio::test]
async fn a_damaged_snapshot_is_refused_and_the_next_one_taken() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    let whole = snapshot();
    let mut damaged = whole.to_vec();
    damaged[whole.len() / 2] ^= 1;
    for (transfer, bytes) in (1..).zip([damaged.into(), whole.slice(1..), whole.slice(..40)]) {
        let reply = send(&replica, transfer, 3, &bytes).await;
        assert!(matches!(&reply, Reply::Failed(why) if why.contains("refused")), "{reply:?}");
        assert!(incoming(&disk).is_empty(), "the file takes room");
    }
    assert_eq!(replica.applied(), None);
    let reply = send(&replica, 9, 3, &whole).await;
    assert!(matches!(reply, Reply::SnapshotInstall(_)), "{reply:?}");
    assert_eq!(replica.applied(), Some(LAST.index));
    assert_eq!(replica.store().fault(), None);
}

#[tokio::test]
async fn another_state_than_the_one_that_was_announced_is_refused() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    let announced = LogPosition { term: 1, index: LAST.index + 7 };
    let reply = send_as(&replica, 1, 3, &snapshot(), announced).await;
    assert!(matches!(&reply, Reply::Failed(why) if why.contains("announced")), "{reply:?}");
    assert_eq!(replica.applied(), None);
    assert!(incoming(&disk).is_empty());
}

#[tokio::test]
async fn a_snapshot_of_a_deposed_leader_leaves_neither_state_nor_file() {
    let disk = SimDisk::new();
    let replica = replica(&disk).await;
    assert!(matches!(call_replica(&replica, vote()).await, Reply::Vote(_)));
    for transfer in 1..=3 {
        let reply = send(&replica, transfer, 3, &snapshot()).await;
        assert!(
            matches!(reply, Reply::SnapshotInstall(_)),
            "it hears of the newer vote: {reply:?}"
        );
    }
    assert!(incoming(&disk).is_empty(), "{:?}", incoming(&disk));
    assert_eq!(replica.applied(), None);
}

#[tokio::test]
async fn an_installed_snapshot_is_no_reason_to_delete_the_store() {
    // The position query of a leader whose majority does not need this node.
    let query = Bytes::from_static(&[1, 100, 0, 7, 1, 1]);
    let replica = replica(&SimDisk::new()).await;
    let may_delete = || replica.incoming().is_some_and(|offer| offer.is_dispensable);
    replica.handle(&query).await;
    send_chunk(&replica, 1, 0).await;
    assert!(may_delete());

    let whole = snapshot();
    let mut sending = pin!(send(&replica, 2, 3, &whole));
    let reply = poll_fn(|context| {
        assert!(replica.store().applied_state().applied.is_none() || !may_delete());
        sending.as_mut().poll(context)
    })
    .await;
    assert!(matches!(reply, Reply::SnapshotInstall(_)), "{reply:?}");

    send_chunk(&replica, 2, 4).await;
    assert!(!may_delete(), "after a delayed chunk");
    replica.handle(&query).await;
    send_chunk(&replica, 3, 0).await;
    assert!(may_delete(), "for the next snapshot");
}

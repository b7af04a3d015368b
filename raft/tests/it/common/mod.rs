//! A replica on a simulated disk.

pub(crate) mod net;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use roost_raft::state_machine::ApplyObserver;
use roost_raft::types::NodeId;
use roost_raft::{MemberNode, PeerTransport, Replica, ReplicaOptions};
use roost_storage::command::Effect;
use roost_storage::engine::memory::MemoryEngine;
use roost_storage::fs::Disk;
use roost_storage::fs::sim::SimDisk;
use roost_storage::log::{Log, LogOptions};
use roost_storage::store::{Store, StoreOptions};

/// An observer that ignores all callbacks.
pub(crate) struct NoopObserver;

impl ApplyObserver for NoopObserver {
    fn applied(&self, _index: u64, _effects: &[Effect]) {}
    fn state_replaced(&self) {}
}

/// The folder of the store's own files.
pub(crate) const STATE: &str = "state";

/// The initial membership of nodes 1 to 3.
fn three_voters() -> BTreeMap<NodeId, MemberNode> {
    let voter = |id| MemberNode {
        peer_addr: format!("node-{id}"),
        client_addr: format!("node-{id}"),
        store_id: id,
        replica: false,
    };
    (1..=3).map(|id| (id, voter(id))).collect()
}

/// A replica without any state.
pub(crate) async fn replica(
    disk: &SimDisk,
    options: ReplicaOptions,
    transport: Arc<dyn PeerTransport>,
) -> Replica {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    // Nothing else may use the disk: a fault is meant for the operation that comes next.
    let log_options = LogOptions { zeros_ahead: false, ..LogOptions::default() };
    let log = Log::open(disk.clone(), Path::new("log"), log_options).unwrap();
    let engine = Arc::new(MemoryEngine::new());
    let store =
        Store::open(disk.clone(), Path::new(STATE), engine, StoreOptions::default()).unwrap();
    Replica::start(options, Arc::new(log), Arc::new(store), disk, transport, Arc::new(NoopObserver))
        .await
        .unwrap()
}

//! An in-process network between replicas, with faults on the link to one follower.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use roost_launcher::DEADLINE;
use roost_launcher::nonblocking::eventually;
use roost_raft::types::NodeId;
use roost_raft::wire::{Request, decode_request};
use roost_raft::{MemberNode, PeerTransport, Replica, TransportError};
use tokio::sync::RwLock;
use tokio::time::{Instant, sleep, timeout_at};

/// The follower that the faults and counts concern.
pub(crate) const LAGGING: NodeId = 3;

#[derive(Default)]
pub(crate) struct Net {
    /// Any other node is unreachable.
    pub(crate) replicas: Mutex<BTreeMap<NodeId, Replica>>,
    pub(crate) offline: AtomicBool,
    /// The latency of a non-empty append, which carries at most 1 MiB.
    pub(crate) append_time: Mutex<Duration>,
    /// How long it takes to install a snapshot.
    pub(crate) install_time: Mutex<Duration>,
    /// Installations wait while this is locked for writing.
    pub(crate) install_gate: RwLock<()>,
    /// The number of responses to installations that are still to be lost.
    pub(crate) responses_to_drop: AtomicU32,
    /// The number of snapshot transfers started.
    pub(crate) transfers: AtomicU32,
    pub(crate) installs: AtomicU32,
    /// Attempts to send a snapshot while the follower was offline.
    pub(crate) missed: AtomicU32,
}

impl Net {
    pub(crate) fn of(&self, id: NodeId) -> Replica {
        self.replicas.lock()[&id].clone()
    }

    /// Makes nodes 1 to 3 a cluster in which the follower is offline, and returns its leader.
    pub(crate) async fn initialize(&self) -> NodeId {
        self.offline.store(true, Relaxed);
        self.of(1).initialize(super::three_voters()).await.unwrap();
        self.write(&[1, 2]).await
    }

    /// Commits an entry at whichever of these nodes leads, and returns that node.
    pub(crate) async fn write(&self, nodes: &[NodeId]) -> NodeId {
        eventually("a leader", async || {
            for &id in nodes {
                if self.of(id).propose(Vec::new(), Instant::now() + DEADLINE).await.is_ok() {
                    return Some(id);
                }
            }
            None
        })
        .await
    }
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
        let offline = || TransportError::Unreachable("offline".to_owned());
        let replica = self.replicas.lock().get(&target).cloned().ok_or_else(offline)?;
        let request = Bytes::from(request.concat());
        let mut delay = Duration::ZERO;
        let mut is_lost = false;
        match decode_request(&request).ok() {
            _ if target != LAGGING => {}
            decoded if self.offline.load(Relaxed) => {
                // The probe that precedes a snapshot is not a `Request`.
                self.missed.fetch_add(decoded.is_none().into(), Relaxed);
                return Err(offline());
            }
            Some(Request::Append(append)) if !append.entries.is_empty() => {
                delay = *self.append_time.lock();
            }
            Some(Request::SnapshotChunk { offset: 0, bytes, .. }) if !bytes.is_empty() => {
                self.transfers.fetch_add(1, Relaxed);
            }
            Some(Request::SnapshotInstall { .. }) => {
                self.installs.fetch_add(1, Relaxed);
                drop(self.install_gate.read().await);
                delay = *self.install_time.lock();
                let decrement = |left: u32| left.checked_sub(1);
                is_lost = self.responses_to_drop.try_update(Relaxed, Relaxed, decrement).is_ok();
            }
            _ => {}
        }
        if !delay.is_zero() {
            sleep(delay).await;
        }
        match timeout_at(deadline, replica.handle(&request)).await {
            Err(_) => Err(TransportError::Timeout),
            Ok(_) if is_lost => Err(TransportError::Lost("the cable".to_owned())),
            Ok(response) => Ok(response.into()),
        }
    }
}

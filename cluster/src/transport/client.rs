//! The client side of the peer transport, which connects on demand.

mod connect;
mod probe;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use roost_raft::{MemberNode, NodeId, TransportError};
use roost_storage::command::Command;
use roost_storage::{Gather as _, codec};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::greeting::LocalIdentity;
use super::link::{Link, LinkConnection};
use super::removal::Removal;
use crate::wire::{self, Answer, Call, Hello};

/// Failed calls over this time, without any that succeeded, drop the connection.
const FAILURE_TIMEOUT: Duration = Duration::from_millis(800);
/// Calls of at least this size use a second connection, to avoid head-of-line blocking.
const LARGE_CALL_BYTES: usize = 256 * 1024;

/// Calls peers. Clones share the connections.
#[derive(Clone)]
pub(crate) struct Transport {
    inner: Arc<Inner>,
}

struct Inner {
    link: Arc<dyn Link>,
    own: LocalIdentity,
    /// Addresses from this node's configuration.
    configured: BTreeMap<NodeId, String>,
    /// Peer addresses from the Raft membership.
    members: Mutex<BTreeMap<NodeId, String>>,
    peers: Mutex<HashMap<NodeId, Arc<Peer>>>,
    removal: Removal,
    call_failed: Notify,
}

/// One peer's connections.
#[derive(Default)]
struct Peer {
    short: ConnectionSlot,
    long: ConnectionSlot,
    files: ConnectionSlot,
    /// The latest rejection in either direction, kept so that it is logged only once.
    refusal: Mutex<Option<String>>,
    /// The address that it announced, while the membership has another.
    announced: Mutex<Option<String>>,
    /// Failed connection attempts. Each advances to the next candidate address.
    failed_connects: AtomicUsize,
}

/// One of a peer's connections.
#[derive(Clone, Copy)]
enum Lane {
    Short,
    Long,
    Files,
}

impl Lane {
    /// Selects the connection for a non-file request by its size.
    fn of(call: &[Bytes]) -> Self {
        let bytes: usize = call.iter().map(Bytes::len).sum();
        if bytes < LARGE_CALL_BYTES { Self::Short } else { Self::Long }
    }
}

impl Peer {
    fn slot(&self, lane: Lane) -> &ConnectionSlot {
        match lane {
            Lane::Short => &self.short,
            Lane::Long => &self.long,
            Lane::Files => &self.files,
        }
    }
}

/// A connection and its setup lock.
///
/// `connecting` prevents duplicate attempts. A peer's handshake is answered without it, or two nodes that connect to each
/// other at the same time would deadlock.
#[derive(Default)]
struct ConnectionSlot {
    connecting: Arc<tokio::sync::Mutex<()>>,
    live: Mutex<Option<Arc<OpenConnection>>>,
}

impl ConnectionSlot {
    /// The connection, if it is open.
    fn live(&self) -> Option<Arc<OpenConnection>> {
        self.live.lock().clone().filter(|live| !live.connection.is_closed())
    }
}

struct OpenConnection {
    connection: Arc<dyn LinkConnection>,
    /// Where the peer was found.
    address: String,
    hello: Hello,
    last_answer: Mutex<Instant>,
}

impl Transport {
    pub(crate) fn new(
        link: Arc<dyn Link>,
        own: LocalIdentity,
        configured: BTreeMap<NodeId, String>,
    ) -> Self {
        let (members, peers) = (Mutex::default(), Mutex::default());
        let (removal, call_failed) = (Removal::new(), Notify::new());
        Self {
            inner: Arc::new(Inner { link, own, configured, members, peers, removal, call_failed }),
        }
    }

    /// A timeout that is `local` on a local network.
    pub(crate) fn scale(&self, local: Duration) -> Duration {
        self.inner.own.timing.scale(local)
    }

    /// Records the members' addresses.
    pub(crate) fn record_members(&self, members: &BTreeMap<NodeId, MemberNode>) {
        let addresses = members.iter().map(|(id, node)| (*id, node.peer_addr.clone()));
        *self.inner.members.lock() = addresses.gather();
    }

    /// The nodes that this node's configuration names.
    pub(crate) fn configured(&self) -> impl Iterator<Item = NodeId> {
        self.inner.configured.keys().copied()
    }

    /// The peers with an open connection.
    pub(crate) fn connected(&self) -> BTreeSet<NodeId> {
        let peers = self.inner.peers.lock().clone();
        peers
            .into_iter()
            .filter(|(_, peer)| peer.short.live().is_some())
            .map(|(id, _)| id)
            .collect()
    }

    /// What is known of this node's own removal, and of peers that were removed.
    pub(crate) fn removal(&self) -> &Removal {
        &self.inner.removal
    }

    /// This node's identity.
    pub(crate) fn own_hello(&self) -> Hello {
        (self.inner.own.hello)()
    }

    pub(crate) fn link(&self) -> &dyn Link {
        &*self.inner.link
    }

    fn peer(&self, target: NodeId) -> Arc<Peer> {
        self.inner.peers.lock().entry(target).or_default().clone()
    }

    /// Logs a rejection, unless it repeats the previous one.
    fn log_refusal(&self, target: NodeId, reason: &str) {
        let last = self.peer(target).refusal.lock().replace(reason.to_owned());
        if last.as_deref() != Some(reason) {
            tracing::error!("{reason}");
        }
    }

    /// Returns once a call to a peer has failed.
    pub(crate) async fn wait_for_failure(&self) {
        self.inner.call_failed.notified().await;
    }

    /// The address to try. Failures rotate through the configured address, the membership's, and the one that the peer
    /// announced.
    pub(crate) fn address(&self, target: NodeId, node: Option<&MemberNode>) -> Option<String> {
        let peer = self.peer(target);
        let configured = self.inner.configured.get(&target).cloned();
        // The caller's address may be stale.
        let newest = self.inner.members.lock().get(&target).cloned();
        let member = newest.or_else(|| node.map(|node| node.peer_addr.clone()));
        let mut addresses: Vec<String> = Vec::new();
        for address in [configured, member, peer.announced.lock().clone()].into_iter().flatten() {
            if !addresses.contains(&address) {
                addresses.push(address);
            }
        }
        let attempt = peer.failed_connects.load(Ordering::Relaxed) % addresses.len().max(1);
        addresses.into_iter().nth(attempt)
    }

    /// Records the address that a peer announced.
    pub(crate) fn record_moved(&self, target: NodeId, address: &str) {
        *self.peer(target).announced.lock() = Some(address.to_owned());
    }

    /// The address at which a node is connected, or else the one being tried.
    pub(crate) fn current_address(&self, node: NodeId, member: &MemberNode) -> Option<String> {
        let peer = self.peer(node);
        let live = [&peer.short, &peer.long].into_iter().find_map(ConnectionSlot::live);
        live.map(|live| live.address.clone()).or_else(|| self.address(node, Some(member)))
    }

    /// The announced client address of this node or a connected peer.
    pub(crate) fn client_address(&self, node: NodeId) -> Option<String> {
        let own = (self.inner.own.hello)();
        if own.node_id == node {
            return Some(own.client_addr);
        }
        let peer = self.inner.peers.lock().get(&node).cloned()?;
        let live = [&peer.short, &peer.long].into_iter().find_map(ConnectionSlot::live)?;
        Some(live.hello.client_addr.clone())
    }

    /// One call with its answer.
    pub(crate) async fn call(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        call: &Call,
        deadline: Instant,
    ) -> Result<Answer, TransportError> {
        self.send(target, node, encoded(call), deadline).await
    }

    /// Opens the connection for large calls, unless it is open. A failure shows in the next call.
    pub(crate) async fn prepare_large_calls(&self, target: NodeId, node: Option<&MemberNode>) {
        drop(self.connection(target, node, Lane::Long).await);
    }

    fn on_outdated_notice(&self, peer: NodeId, reason: &str) {
        if let Some(runs) = &self.inner.own.runs {
            runs.on_notice(peer, reason);
        }
    }

    /// [`Transport::call`] with a call that was encoded.
    pub(crate) async fn send(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        call: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<Answer, TransportError> {
        self.send_on(Lane::of(&call), (target, node), call, deadline).await
    }

    /// [`Transport::call`] over the connection for parts of files, where it holds up no other call.
    pub(crate) async fn call_for_files(
        &self,
        target: NodeId,
        node: &MemberNode,
        call: &Call,
        deadline: Instant,
    ) -> Result<Answer, TransportError> {
        self.send_on(Lane::Files, (target, Some(node)), encoded(call), deadline).await
    }

    async fn send_on(
        &self,
        lane: Lane,
        (target, node): (NodeId, Option<&MemberNode>),
        call: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<Answer, TransportError> {
        let unreachable = |reason: String| {
            self.inner.call_failed.notify_one();
            TransportError::Unreachable(reason)
        };
        let live = timeout_at(deadline, self.connection(target, node, lane))
            .await
            .map_err(|_| unreachable("timed out while connecting".to_owned()))?
            .map_err(unreachable)?;
        let result = match timeout_at(deadline, live.connection.exchange(call)).await {
            Ok(result) => result,
            Err(_) => Err(TransportError::Timeout),
        };
        match &result {
            Ok(_) => *live.last_answer.lock() = Instant::now(),
            Err(TransportError::Timeout)
                if live.last_answer.lock().elapsed() < self.scale(FAILURE_TIMEOUT) => {}
            Err(_) => {
                self.inner.call_failed.notify_one();
                live.connection.close();
            }
        }
        let answer = wire::decode("peer response", &result?)
            .map_err(|error| TransportError::Lost(error.to_string()))?;
        match answer {
            Answer::Removed(reason) => {
                self.inner.removal.on_notice(target, &reason);
                Err(unreachable(reason))
            }
            Answer::Outdated(reason) => {
                self.on_outdated_notice(target, &reason);
                Err(unreachable(reason))
            }
            answer => Ok(answer),
        }
    }

    /// Greets a peer, once more if it knows this node.
    pub(crate) async fn greet(
        &self,
        target: NodeId,
        node: Option<&MemberNode>,
        deadline: Instant,
    ) -> Result<Answer, TransportError> {
        self.call(target, node, &Call::Hello((self.inner.own.hello)()), deadline).await
    }

    /// Fetches a peer's identity.
    pub(crate) async fn hello(
        &self,
        target: NodeId,
        deadline: Instant,
    ) -> Result<Hello, TransportError> {
        match self.greet(target, None, deadline).await? {
            Answer::Hello(hello) => Ok(hello),
            Answer::Refused(reason) => Err(TransportError::Unreachable(reason)),
            _ => Err(TransportError::Lost("unexpected response".to_owned())),
        }
    }

    /// Drops the connections to a peer that has restarted since they were made. Never waits: the peer
    /// may be waiting for this very answer while this node waits for its own greeting's.
    pub(crate) fn peer_restarted(&self, hello: &Hello) {
        let peer = self.inner.peers.lock().get(&hello.node_id).cloned();
        let Some(peer) = peer else { return };
        for slot in [&peer.short, &peer.long, &peer.files] {
            let old = slot.live.lock().take_if(|live| live.hello.incarnation != hello.incarnation);
            if let Some(live) = old {
                live.connection.close();
            }
        }
    }

    pub(crate) async fn close(&self) {
        self.inner.link.close().await;
    }
}

fn encoded(call: &Call) -> Vec<Bytes> {
    let bytes = match call {
        Call::Forward { commands, .. }
        | Call::ForwardAfter { commands, .. }
        | Call::ForwardDeferred { commands, .. } => {
            codec::encode_about(call, commands.iter().map(Command::encoded_len).sum())
        }
        _ => codec::encode(call),
    };
    vec![bytes.into()]
}

#[cfg(test)]
mod tests;

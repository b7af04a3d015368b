//! Repair: transferring a node's whole state to a peer whose own is corrupt.
//!
//! The peer fetches it before its replica starts, so it neither votes nor leads without a state. It keeps its log and
//! vote ([`take_over`](roost_raft::recovery::take_over)). Applied entries are committed, so it can download from any
//! node that has applied up to the start of its log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt as _, join_all};
use parking_lot::Mutex;
use roost_raft::history::Elected;
use roost_raft::snapshot::{Offer, Outgoing, Recipient};
use roost_raft::wire::SNAPSHOT_CHUNK_BYTES;
use roost_raft::{NodeId, host};
use roost_storage::Fault;
use roost_storage::store::{OutgoingSnapshot, Spool, Store, Thresholds};
use tokio::time::Instant;

use crate::options::ClusterOptions;
use crate::transport::{self, LocalIdentity, Transport};
use crate::wire::{Answer, Call, Hello};

/// How long one part may take: before the first one, the peer writes a checkpoint.
const PART_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a peer may take for its offer.
const OFFER_TIMEOUT: Duration = Duration::from_secs(3);
/// For how long a download waits for its sender, before another peer's replaces it.
const RESUME_FOR: Duration = Duration::from_secs(60);
/// The same while the cluster has no leader, and so may need this node for a majority.
const URGENT_RESUME_FOR: Duration = Duration::from_secs(5);
const RESUME_PAUSE: Duration = Duration::from_millis(200);

/// Reads the snapshot chunk at `offset` for peer `to`. The snapshot must include log index `min`.
pub(crate) async fn part(
    outgoing: &Outgoing,
    to: NodeId,
    (min, offset): (u64, u64),
) -> Result<Bytes, String> {
    let to = Recipient::Node(to);
    let transfer = match offset {
        0 => outgoing.begin(to).await.map_err(|why| why.to_string())?,
        _ => outgoing.find(to).ok_or("the state transfer timed out")?,
    };
    if transfer.state.applied.is_none_or(|applied| applied.index < min) {
        outgoing.close(to);
        return Err("its applied index is behind that of the corrupt node".to_owned());
    }
    transfer.pull(offset).await.map_err(|why| why.to_string())
}

/// The next chunk of a full state download, and where to continue. A new download includes everything applied so far.
/// Empty at the end. Blocks on disk I/O.
///
/// # Errors
/// See [`Store::checkpoint`] and [`Store::read_snapshot`].
pub fn state_part(
    store: &Store,
    in_progress: Option<OutgoingSnapshot>,
) -> Result<(Vec<u8>, OutgoingSnapshot), Fault> {
    let mut snapshot = in_progress.map_or_else(|| current_snapshot(store), Ok)?;
    let part = store.read_snapshot(&mut snapshot, SNAPSHOT_CHUNK_BYTES)?;
    Ok((part, snapshot))
}

/// A snapshot of everything applied so far.
fn current_snapshot(store: &Store) -> Result<OutgoingSnapshot, Fault> {
    store.checkpoint()?;
    store.open_snapshot()
}

/// Downloads any of these peers' states into a spool, which it resumes, for a stopped node. Its transfer ID is the sender's
/// node ID. The state includes entry `min`, and is not verified. Returns the newest elected leader that the peer knows.
///
/// # Errors
/// Each peer's error.
pub fn spool_state<'a>(
    options: &'a ClusterOptions,
    peers: &'a BTreeMap<NodeId, String>,
    min: u64,
    spool: Spool,
) -> BoxFuture<'a, Result<Option<Elected>, String>> {
    let (position, spool) = (spool.position(), Mutex::new(spool));
    let write = move |peer, offset, bytes: &[u8]| {
        if offset == 0 {
            spool.lock().discard()?;
        }
        Ok(spool.lock().append(peer, bytes)?)
    };
    Box::pin(download(options, peers, min, position, Arc::new(write)))
}

/// Requests the leader's snapshot offer for a stopped node.
pub fn leaders_offer<'a>(
    options: &'a ClusterOptions,
    peers: &'a BTreeMap<NodeId, String>,
) -> BoxFuture<'a, Option<(NodeId, Offer)>> {
    Box::pin(async move {
        let transport = &caller(options, peers).ok()?;
        let call =
            &Call::Raft { shard: options.shard, message: Offer::request(options.node_id).into() };
        let deadline = Instant::now() + options.timing.scale(OFFER_TIMEOUT);
        let ask = |peer| async move {
            let Ok(Answer::Raft(reply)) = transport.call(peer, None, call, deadline).await else {
                return None;
            };
            Some((peer, Offer::from_reply(&reply).filter(|it| it.leads)?))
        };
        let offers = join_all(peers.keys().copied().map(ask)).await;
        transport.close().await;
        offers.into_iter().flatten().next()
    })
}

/// Takes a peer's bytes at an offset; none at the end. It blocks.
type ChunkWriter = Arc<dyn Fn(NodeId, u64, &[u8]) -> std::io::Result<()> + Send + Sync>;

async fn download(
    options: &ClusterOptions,
    peers: &BTreeMap<NodeId, String>,
    min_index: u64,
    in_progress: Option<(NodeId, u64)>,
    write: ChunkWriter,
) -> Result<Option<Elected>, String> {
    // Only the leader keeps the log that follows its state.
    let leader = leaders_offer(options, peers).await.map(|(leader, _)| leader);
    let fresh =
        leader.into_iter().chain(peers.keys().copied().filter(|peer| Some(*peer) != leader));
    let starts: Vec<_> = in_progress.into_iter().chain(fresh.map(|peer| (peer, 0))).collect();
    let (transport, mut fetched, mut refusals) = (caller(options, peers)?, None, Vec::new());
    for (peer, offset) in starts {
        let call = |offset| Call::State { shard: options.shard, min_index, offset };
        let has_leader = || leaders_offer(options, peers).map(|it| it.is_some()).boxed();
        let waits = (&has_leader as _, peers.len() > 1);
        match fetch_from(&transport, (peer, offset), call, &write, waits).await {
            Ok(elected) => {
                fetched = Some(elected);
                break;
            }
            Err(why) => refusals.push(format!("node {peer}: {why}")),
        }
    }
    transport.close().await;
    fetched.ok_or_else(|| refusals.join("; "))
}

/// The transport with which a stopped node calls its peers.
pub(crate) fn caller(
    options: &ClusterOptions,
    peers: &BTreeMap<NodeId, String>,
) -> Result<Transport, String> {
    let link = Arc::new(
        transport::client_only(&options.tls, options.timing).map_err(|error| error.to_string())?,
    );
    let hello = Hello {
        node_id: options.node_id,
        store_id: options.store_id,
        incarnation: options.incarnation,
        client_addr: options.client_addr.clone(),
        initialized: true,
    };
    let own = LocalIdentity {
        hello: Arc::new(move || hello.clone()),
        runs: None,
        timing: options.timing,
        thresholds: Thresholds::SHIPPED,
    };
    Ok(Transport::new(link, own, peers.clone()))
}

/// Asks whether any peer leads.
type HasLeader<'a> = &'a (dyn Fn() -> BoxFuture<'a, bool> + Sync);

async fn fetch_from<'a>(
    transport: &Transport,
    (peer, mut offset): (NodeId, u64),
    call: impl Fn(u64) -> Call,
    write: &ChunkWriter,
    (has_leader, has_other_peer): (HasLeader<'a>, bool),
) -> Result<Option<Elected>, String> {
    let mut failed_at = None;
    loop {
        let part =
            match transport.call(peer, None, &call(offset), Instant::now() + PART_TIMEOUT).await {
                Ok(Answer::State(part)) => part?,
                Ok(Answer::Refused(why)) => return Err(why),
                Ok(_) => return Err("unexpected response".to_owned()),
                Err(error) => {
                    let waited = failed_at.get_or_insert_with(Instant::now).elapsed();
                    // Wait one millisecond for each kB that a restart would download again.
                    if waited >= RESUME_FOR.min(Duration::from_micros(offset))
                        || has_other_peer
                            && waited >= transport.scale(URGENT_RESUME_FOR)
                            && !has_leader().await
                    {
                        return Err(error.to_string());
                    }
                    tokio::time::sleep(RESUME_PAUSE).await;
                    continue;
                }
            };
        let (write, len) = (write.clone(), part.bytes.len() as u64);
        host::blocking(move || write(peer, offset, &part.bytes))
            .await
            .map_err(|error| error.to_string())?;
        if len == 0 {
            return Ok(part.elected);
        }
        (offset, failed_at) = (offset + len, None);
    }
}

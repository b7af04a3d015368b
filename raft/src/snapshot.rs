//! Moving a whole state to a follower whose log ends before ours begins.
//!
//! The leader sends its newest checkpoint from where it lies, as the bytes of a snapshot file, in parts that
//! are made one after the other. It writes nothing down, needs no room, and its checkpoints go on. (An
//! engine that can't hold a moment is written into a file first. Without room for that, the follower
//! waits.) The follower writes the parts into one file and checks it whole. Only then does openraft hear of
//! it, since it takes an error from there on for this node's end.
//!
//! While it installs a snapshot, a follower answers nothing that is Raft's: the leader may take it for
//! gone, drop the connection, and lose the answer. So that is asked for until it comes.
//!
//! A follower whose disk fails meanwhile stops, as at any other fault. One whose disk is full, or whose
//! file is damaged, goes on: it removes what it has and says so, and the leader waits a while before it
//! begins again. Nothing that the follower had promised depends on that file.

mod receive;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::error::{NetworkError, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use parking_lot::Mutex;
use roost_storage::Fault;
use roost_storage::fs::Disk;
use roost_storage::store::{AppliedState, OutgoingSnapshot, Store};
use tokio::time::Instant;

pub use self::receive::ReceivedFile;
pub(crate) use self::receive::{ReceiveError, SnapshotReceiver};
use crate::host;
use crate::network::{Peer, TransportError};
use crate::pacing::Pacing;
use crate::timing::Timing;
use crate::types::{NodeId, StoredMembership, TypeConfig, Vote, log_id};
use crate::wire::{self, Reply, Request, SNAPSHOT_CHUNK_BYTES};

/// How long one part may take.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the follower may take to check and install the file, besides a second for each MiB.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a leader waits before it asks again for the outcome of an installation.
const ASK_AGAIN_PAUSE: Duration = Duration::from_millis(200);

/// How long a leader waits before it begins again where there was no room, or the file was refused.
const REFUSED_PAUSE: Duration = Duration::from_secs(2);

/// The time between the beginnings of two transfers grows by this with each that fails, up to [`REFUSED_PAUSE`].
const BACKOFF_STEP: Duration = Duration::from_millis(100);

/// What openraft holds of a snapshot.
#[derive(Debug)]
pub enum SnapshotData {
    /// A store's newest checkpoint, wherever that is by the time it is read.
    Checkpoint(SnapshotSource),
    /// A file that arrived, and is right in every byte.
    File(ReceivedFile),
}

/// The membership that a state was stored with; the empty one before the first.
pub(crate) fn membership_of(state: &AppliedState) -> io::Result<StoredMembership> {
    match &state.membership {
        None => Ok(StoredMembership::default()),
        Some((position, bytes)) => {
            Ok(StoredMembership::new(Some(log_id(*position)), wire::decode("membership", bytes)?))
        }
    }
}

/// A store whose newest checkpoint can be read.
#[derive(Debug, Clone)]
pub struct SnapshotSource {
    store: Arc<Store>,
    disk: Arc<dyn Disk>,
    /// Transfers begun.
    count: Arc<AtomicU64>,
    transfers: Transfers,
    /// By follower, how many transfers in a row have failed.
    failures: Arc<Mutex<BTreeMap<NodeId, u32>>>,
}

/// By follower, where the log goes on after its snapshot, and when that was installed.
type Transfers = Arc<Mutex<BTreeMap<NodeId, (u64, Option<Instant>)>>>;

/// A transfer that is under way; one that is dropped was given up.
struct UnderWay {
    transfers: Transfers,
    target: NodeId,
}

impl UnderWay {
    /// The snapshot is installed; the follower will ask for what comes after it.
    fn installed(self) {
        if let Some((_, installed)) = self.transfers.lock().get_mut(&self.target) {
            *installed = Some(Instant::now());
        }
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        let mut transfers = self.transfers.lock();
        if transfers.get(&self.target).is_some_and(|(_, installed)| installed.is_none()) {
            transfers.remove(&self.target);
        }
    }
}

impl SnapshotSource {
    /// A store, and the disk that it keeps its files on.
    pub fn new(store: Arc<Store>, disk: Arc<dyn Disk>) -> Self {
        Self {
            store,
            disk,
            count: Arc::default(),
            transfers: Arc::default(),
            failures: Arc::default(),
        }
    }

    /// Where the log goes on after each snapshot that is on its way, by follower, or was installed
    /// within this time.
    pub(crate) fn transfers(&self, within: Duration) -> BTreeMap<NodeId, u64> {
        let mut transfers = self.transfers.lock();
        transfers.retain(|_, (_, installed)| installed.is_none_or(|at| at.elapsed() < within));
        transfers.iter().map(|(node, (next, _))| (*node, *next)).collect()
    }

    /// Notes that a snapshot is on its way.
    fn under_way(&self, target: NodeId, state: &AppliedState) -> UnderWay {
        let next = state.applied.map_or(0, |position| position.index + 1);
        self.transfers.lock().insert(target, (next, None));
        UnderWay { transfers: self.transfers.clone(), target }
    }

    pub(crate) fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// Brings another store's newest checkpoint into a file of this one.
    pub(crate) async fn copy_from(&self, other: &Self) -> io::Result<ReceivedFile> {
        let mut snapshot = other.open_newest().await?;
        let receiver = SnapshotReceiver::new(self.store.clone(), self.disk.clone());
        let mut len = 0;
        while let Some(part) = other.next_part(&mut snapshot).await? {
            receiver.chunk(0, len, &part)?;
            len += part.len() as u64;
        }
        Ok(receiver.finish(0, len)?)
    }

    /// Opens the newest checkpoint for a follower. Where that needs room that is not there, somebody may
    /// make some before it is tried again.
    async fn open_to_send(&self) -> io::Result<(Option<OutgoingSnapshot>, AppliedState)> {
        match self.open_newest().await {
            Ok(snapshot) => {
                let state = snapshot.as_ref().map(|snapshot| snapshot.state.clone());
                Ok((snapshot, state.unwrap_or_default()))
            }
            Err(error) => {
                if self.store.fault().is_none() {
                    tracing::warn!(%error, "this node cannot provide a snapshot now");
                    tokio::time::sleep(REFUSED_PAUSE).await;
                }
                Err(error)
            }
        }
    }

    async fn open_newest(&self) -> io::Result<Option<OutgoingSnapshot>> {
        let store = self.store.clone();
        host::background(move || store.open_snapshot().map(Some)).await
    }

    /// The next part; at the end lets go of the snapshot.
    async fn next_part(
        &self,
        snapshot: &mut Option<OutgoingSnapshot>,
    ) -> io::Result<Option<Bytes>> {
        let Some(mut rest) = snapshot.take() else { return Ok(None) };
        let store = self.store.clone();
        let read = host::background(move || {
            let part = store.read_snapshot(&mut rest, SNAPSHOT_CHUNK_BYTES)?;
            Ok::<_, Fault>((part, rest))
        });
        let (part, rest) = read.await?;
        if part.is_empty() {
            return Ok(None);
        }
        *snapshot = Some(rest);
        Ok(Some(part.into()))
    }

    /// Sends the newest checkpoint. After a failure openraft tries again at once and says nothing, so this warns of the first
    /// one in a row, and takes longer with each.
    pub(crate) async fn send_or_back_off(
        &self,
        peer: &Peer,
        vote: Vote,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let (target, began) = (peer.target(), Instant::now());
        let sent = self.send(peer, vote).await;
        let before = self.failures.lock().remove(&target).unwrap_or(0);
        if let Err(error) = &sent {
            self.failures.lock().insert(target, before.saturating_add(1));
            match before {
                0 => tracing::warn!(target, %error, "failed to send a snapshot; retrying"),
                _ => tracing::debug!(target, %error, "failed to send a snapshot again"),
            }
            tokio::time::sleep_until(began + (BACKOFF_STEP * before).min(REFUSED_PAUSE)).await;
        }
        sent
    }

    async fn send(
        &self,
        peer: &Peer,
        vote: Vote,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let local = |error: io::Error| StreamingError::Unreachable(Unreachable::new(&error));
        // Unique: a term has one leader, and a leader that restarts needs a new term to lead.
        let count = self.count.fetch_add(1, Ordering::Relaxed) & u64::from(u32::MAX);
        let transfer = vote.leader_id.term << 32 | count;
        // Nothing is begun for a follower that is away, or has no room.
        let mut pacing = Pacing::new(peer.timing());
        send_part(peer, &mut pacing, transfer, 0, Bytes::new()).await?;
        let (mut snapshot, state) = self.open_to_send().await.map_err(local)?;
        let under_way = self.under_way(peer.target(), &state);
        let mut len = 0;
        while let Some(mut read) = self.next_part(&mut snapshot).await.map_err(local)? {
            while !read.is_empty() {
                // Equal parts, since a small remainder would cost a whole round trip.
                let part = read.split_to(read.len() / read.len().div_ceil(pacing.bytes()));
                let next = len + part.len() as u64;
                send_part(peer, &mut pacing, transfer, len, part).await?;
                len = next;
            }
        }
        let request = Request::SnapshotInstall {
            transfer,
            len,
            vote,
            last: state.applied,
            membership: membership_of(&state).map_err(local)?,
        };
        let deadline = Instant::now() + INSTALL_TIMEOUT + Duration::from_secs(len >> 20);
        loop {
            match peer.call(&request, deadline).await {
                Ok(Reply::SnapshotInstall(response)) => {
                    under_way.installed();
                    return Ok(response);
                }
                // All of it was sent in vain, and would be again.
                Ok(other) => return Err(refused_for_now(other).await),
                Err(error) if Instant::now() + ASK_AGAIN_PAUSE >= deadline => {
                    return Err(not_sent(&error));
                }
                Err(error) => {
                    tracing::debug!(target = peer.target(), %error, "no reply to a snapshot install");
                    tokio::time::sleep(ASK_AGAIN_PAUSE).await;
                }
            }
        }
    }
}

/// Has a follower take one part; the first one begins the transfer.
async fn send_part(
    peer: &Peer,
    pacing: &mut Pacing,
    transfer: u64,
    offset: u64,
    bytes: Bytes,
) -> Result<(), StreamingError<TypeConfig>> {
    let (began, len) = (Instant::now(), bytes.len());
    let deadline = began + peer.timing().scale(CHUNK_TIMEOUT) + Timing::transfer(len);
    let request = Request::SnapshotChunk { transfer, offset, bytes };
    match peer.call(&request, deadline).await.map_err(|error| not_sent(&error))? {
        Reply::SnapshotChunk => {
            pacing.took(len, began.elapsed());
            Ok(())
        }
        Reply::NoRoom => Err(refused_for_now(Reply::NoRoom).await),
        other => Err(refused(other)),
    }
}

fn not_sent(error: &TransportError) -> StreamingError<TypeConfig> {
    match error {
        TransportError::Unreachable(_) => StreamingError::Unreachable(Unreachable::new(error)),
        TransportError::Timeout | TransportError::Lost(_) => {
            StreamingError::Network(NetworkError::new(error))
        }
    }
}

/// [`refused`], once there was time for a change.
async fn refused_for_now(reply: Reply) -> StreamingError<TypeConfig> {
    tokio::time::sleep(REFUSED_PAUSE).await;
    refused(reply)
}

fn refused(reply: Reply) -> StreamingError<TypeConfig> {
    let reason = match reply {
        Reply::Failed(reason) => reason,
        Reply::NoRoom => "it has too little disk space for the snapshot".to_owned(),
        _ => "unexpected reply to a snapshot".to_owned(),
    };
    StreamingError::Unreachable(Unreachable::new(&TransportError::Unreachable(reason)))
}

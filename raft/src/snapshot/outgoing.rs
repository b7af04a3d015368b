//! The snapshots that this node is sending, to followers, to nodes under repair and to backups.
//!
//! Each stays open for a while after its last read, so that its recipient can resume at any offset.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use roost_storage::Fault;
use roost_storage::store::{AppliedState, OutgoingSnapshot, Store};
use tokio::time::Instant;

use crate::host;
use crate::types::NodeId;
use crate::wire::SNAPSHOT_CHUNK_BYTES;

/// How long an interrupted transfer waits for its recipient. The engine frees little disk space meanwhile.
const LEASE: Duration = Duration::from_secs(10 * 60);
/// The lease on a nearly full disk, during an erasure, and of backups.
const SHORT_LEASE: Duration = Duration::from_secs(60);
/// Interrupted backups that are kept at most.
const MAX_IDLE_BACKUPS: usize = 4;
const MIN_CHUNK_BYTES: usize = 32 * 1024;

/// The consumer of a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recipient {
    /// A peer.
    Node(NodeId),
    /// A backup, identified by a random number from its reader.
    Backup(u64),
}

/// A transfer's progress.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    pub to: Recipient,
    /// The bytes so far.
    pub sent: u64,
    /// An estimate of all bytes.
    pub total: u64,
    /// When it began.
    pub began: Instant,
    /// When it last advanced.
    pub used: Instant,
    is_finished: bool,
}

/// An outgoing snapshot. It does not expire while it is referenced.
#[derive(Debug)]
pub struct Transfer {
    /// The state that it contains.
    pub state: AppliedState,
    /// Identifies the transfer to a follower.
    pub(crate) id: u64,
    store: Arc<Store>,
    snapshot: Mutex<Option<OutgoingSnapshot>>,
    progress: Mutex<Progress>,
    /// The size of the next [pulled](Self::pull) chunk.
    chunk_bytes: Mutex<usize>,
}

impl Transfer {
    /// At most `size` bytes at an offset; none at the end.
    ///
    /// # Errors
    /// The transfer has ended, and cannot be resumed.
    pub async fn read(self: &Arc<Self>, offset: u64, size: usize) -> io::Result<Bytes> {
        let this = self.clone();
        host::background(move || {
            let mut slot = this.snapshot.lock();
            let mut snapshot =
                slot.take().ok_or_else(|| io::Error::other("the transfer has ended"))?;
            let read = this
                .store
                .seek_snapshot(&mut snapshot, offset)
                .and_then(|()| this.store.read_snapshot(&mut snapshot, size));
            let mut progress = this.progress.lock();
            progress.is_finished |= read.is_err();
            let chunk = read?;
            (progress.sent, progress.used) = (offset + chunk.len() as u64, Instant::now());
            progress.total = if chunk.is_empty() { offset } else { snapshot.estimated_len() };
            *slot = (!progress.is_finished).then_some(snapshot);
            Ok::<_, io::Error>(chunk.into())
        })
        .await
    }

    /// Reads the next chunk for a recipient that pulls. Chunks shrink after a loss, and an empty one ends the transfer.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    pub async fn pull(self: &Arc<Self>, offset: u64) -> io::Result<Bytes> {
        let Progress { sent, total, is_finished, .. } = self.progress();
        if is_finished && offset == total {
            return Ok(Bytes::new());
        }
        let size = *self.chunk_bytes.lock();
        let size = if offset < sent { size / 4 } else { size + size / 4 }
            .clamp(MIN_CHUNK_BYTES, SNAPSHOT_CHUNK_BYTES);
        *self.chunk_bytes.lock() = size;
        let chunk = self.read(offset, size).await?;
        if chunk.is_empty() {
            self.finish();
        }
        Ok(chunk)
    }

    /// Releases the snapshot. The log after it stays for the rest of the lease.
    pub fn finish(&self) {
        let mut progress = self.progress.lock();
        (progress.is_finished, progress.used) = (true, Instant::now());
        // Otherwise the running read releases it.
        drop(self.snapshot.try_lock().and_then(|mut slot| slot.take()));
    }

    pub(crate) fn progress(&self) -> Progress {
        *self.progress.lock()
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.progress().is_finished
    }

    /// The first log entry that it lacks.
    pub(crate) fn next_index(&self) -> u64 {
        self.state.applied.map_or(0, |position| position.index + 1)
    }
}

/// A node's outgoing transfers, at most one for each recipient. Clones share them.
#[derive(Debug, Clone)]
pub struct Outgoing {
    store: Arc<Store>,
    all: Arc<Mutex<BTreeMap<Recipient, Arc<Transfer>>>>,
    /// When each follower last refused a snapshot for lack of disk space.
    without_space: Arc<Mutex<BTreeMap<NodeId, Instant>>>,
}

impl Outgoing {
    pub(crate) fn new(store: Arc<Store>) -> Self {
        Self { store, all: Arc::default(), without_space: Arc::default() }
    }

    /// Whether a follower has recently refused a snapshot for lack of disk space.
    pub fn lacks_space(&self, node: NodeId) -> bool {
        // Longer than the pause between two attempts.
        const RECENT: Duration = Duration::from_secs(10);
        self.without_space.lock().get(&node).is_some_and(|at| at.elapsed() < RECENT)
    }

    pub(crate) fn record_no_space(&self, node: NodeId) {
        self.without_space.lock().insert(node, Instant::now());
    }

    /// Begins a transfer of everything that is applied by now.
    ///
    /// # Errors
    /// Those of [`Store::checkpoint`] and [`Store::open_snapshot`].
    pub async fn begin(&self, to: Recipient) -> io::Result<Arc<Transfer>> {
        let store = self.store.clone();
        // The recipient is waiting, so avoid the background throttle.
        host::blocking(move || store.checkpoint()).await?;
        self.open(to, 0).await
    }

    /// Begins a transfer of the newest checkpoint.
    pub(crate) async fn open(&self, to: Recipient, id: u64) -> io::Result<Arc<Transfer>> {
        self.close(to);
        let (store, opening) = (self.store.clone(), self.store.clone());
        let snapshot = host::background::<_, Fault>(move || opening.open_snapshot()).await?;
        let (total, now) = (snapshot.estimated_len(), Instant::now());
        let transfer = Arc::new(Transfer {
            state: snapshot.state.clone(),
            id,
            store,
            snapshot: Some(snapshot).into(),
            progress: Progress { to, sent: 0, total, began: now, used: now, is_finished: false }
                .into(),
            chunk_bytes: (4 * MIN_CHUNK_BYTES).into(),
        });
        self.all.lock().insert(to, transfer.clone());
        Ok(transfer)
    }

    /// A transfer that has begun and not expired.
    pub fn find(&self, to: Recipient) -> Option<Arc<Transfer>> {
        self.all.lock().get(&to).cloned()
    }

    /// Forgets a transfer.
    pub fn close(&self, to: Recipient) {
        self.all.lock().remove(&to);
    }

    /// The unfinished transfers.
    pub fn progress(&self) -> Vec<Progress> {
        self.all.lock().values().map(|it| it.progress()).filter(|it| !it.is_finished).collect()
    }

    /// Closes the transfers whose short lease has ended, for an erasure that waits for them.
    pub fn expire_early(&self) {
        self.expire(true, |_, _| false);
    }

    /// Closes the transfers that have expired, or whose node is past them. Returns where the log continues for the other nodes.
    pub(crate) fn expire(
        &self,
        is_pressed: bool,
        is_past: impl Fn(NodeId, u64) -> bool,
    ) -> BTreeMap<NodeId, u64> {
        let (mut needed, mut idle_backups) = (BTreeMap::new(), 0);
        self.all.lock().retain(|to, it| {
            let (is_held, idle) = (Arc::strong_count(it) > 1, it.progress().used.elapsed());
            let Recipient::Node(node) = *to else {
                idle_backups += usize::from(!is_held);
                return is_held
                    || it.is_open() && idle < SHORT_LEASE && idle_backups <= MAX_IDLE_BACKUPS;
            };
            let stays = is_held
                || idle < if is_pressed { SHORT_LEASE } else { LEASE }
                    && !is_past(node, it.next_index());
            needed.extend(stays.then(|| (node, it.next_index())));
            stays
        });
        needed
    }
}

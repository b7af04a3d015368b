//! Snapshot transfer to a follower whose log ends before the leader's begins.
//!
//! The leader streams its latest checkpoint from the engine, in the snapshot file format. The follower spools and
//! verifies it before passing it to openraft, since any later error stops the node. After an interruption, the leader
//! resumes at the follower's offset.
//!
//! A disk failure stops the follower, like any fault. If the disk is full or the spool is corrupt, the follower discards
//! it and reports that. Nothing that it has promised depends on the spool.

pub(crate) mod offer;
mod outgoing;
mod send;
mod receive;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use roost_storage::fs::Disk;
use roost_storage::store::{AppliedState, Store};

pub use self::offer::Offer;
pub use self::outgoing::{Outgoing, Progress, Recipient, Transfer};
pub use self::receive::ReceivedFile;
pub(crate) use self::receive::{ReceiveError, SnapshotReceiver};
use crate::types::{NodeId, StoredMembership, log_id};
use crate::wire;

/// openraft's snapshot handle.
#[derive(Debug)]
pub enum SnapshotData {
    /// The store's latest checkpoint at the time of reading.
    Checkpoint(SnapshotSource),
    /// A received and fully verified file.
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
    pub(crate) outgoing: Outgoing,
    /// Transfers begun.
    count: Arc<AtomicU64>,
    /// By follower, how many attempts in a row have failed.
    failures: Arc<Mutex<BTreeMap<NodeId, u32>>>,
    /// The members that were not needed for an up-to-date majority at the last check.
    pub(crate) dispensable: Arc<Mutex<BTreeSet<NodeId>>>,
}

impl SnapshotSource {
    /// A store, and the disk that it keeps its files on.
    pub fn new(store: Arc<Store>, _disk: Arc<dyn Disk>) -> Self {
        let (count, failures, dispensable) = Default::default();
        Self { outgoing: Outgoing::new(store.clone()), store, count, failures, dispensable }
    }

    pub(crate) fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// Spools another store's newest checkpoint for this one.
    pub(crate) async fn copy_from(&self, other: &Self) -> io::Result<ReceivedFile> {
        let transfer = other.outgoing.open(Recipient::Backup(0), 0).await?;
        let (receiver, mut len) = (SnapshotReceiver::new(self.store.clone()), 0);
        loop {
            let chunk = transfer.pull(len).await?;
            if chunk.is_empty() {
                return Ok(receiver.finish(0, len).await?);
            }
            receiver.chunk(0, len, chunk.clone()).await?;
            len += chunk.len() as u64;
        }
    }
}

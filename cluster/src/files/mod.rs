//! The bytes of files, which travel beside the log.
//!
//! | | |
//! | --- | --- |
//! | [`writer`] | an upload: parts go to all members, and are committed once a majority has synced them |
//! | [`transfer`] | storing and reading one part, here or at a peer |
//! | [`ledger`] | which files this node has yet to compare with its disk |
//! | [`fill`] | that comparison: fetching what is missing, deleting what no record names, and rereading the rest |
//! | [`members`] | changes of the membership wait for parts |

pub(crate) mod fill;
pub(crate) mod ledger;
pub(crate) mod members;
pub(crate) mod transfer;
mod writer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use roost_raft::{NodeId, host};
use roost_storage::Fault;
use roost_storage::model::{FileId, Part};
use roost_storage::parts::{PartName, Parts};
use roost_storage::store::View;
use tokio::sync::Semaphore;

use self::ledger::Ledger;
pub use self::writer::FileWriter;
use crate::forward::Route;
use crate::{Cluster, MeasureRoom, SubmitError};

/// Uploads are refused where they would take a voter's disk past this share of what it may hold, in percent. So they are
/// refused before text is, and after eviction has begun.
const UPLOADS_TO: u64 = 95;

/// Why bytes of a file were not stored or read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FileError {
    /// A command, or a read of the state, failed.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// Too few voters have stored a part.
    #[error("a majority of the nodes cannot store this file now")]
    NoMajority,
    /// No node that answers has an intact copy of a part.
    #[error("no reachable node has an intact copy of part {} of file {}", .0.number, .0.file)]
    Unavailable(PartName),
    /// More bytes came than the file has.
    #[error("there are more bytes than the declared length")]
    TooLong,
}

/// How this node's parts stand.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileStatus {
    /// The disk space that they take, in bytes.
    pub bytes: u64,
    /// Files that have yet to be compared with the disk.
    pub pending: u64,
    /// Parts of which no node that answers has an intact copy.
    pub unavailable: u64,
    /// Parts that were fetched from peers since the start.
    pub fetched: u64,
    /// Parts that were found corrupt since the start.
    pub corrupt: u64,
    /// Parts that could not be written or removed since the start.
    pub failed: u64,
}

/// This node's parts, and what it knows of them.
pub(crate) struct Files {
    pub(crate) parts: Parts,
    pub(crate) ledger: Ledger,
    /// Bounds the parts on their way to each member.
    lanes: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
    attempts: AtomicU64,
    /// What [`Parts::bytes`] said when the disk was last measured.
    measured_bytes: AtomicU64,
}

impl Files {
    /// `first_attempt` differs for each start of each node.
    pub(crate) fn new(parts: Parts, first_attempt: u64) -> Self {
        let (ledger, lanes, measured_bytes) = Default::default();
        Self { parts, ledger, lanes, attempts: first_attempt.into(), measured_bytes }
    }

    /// Adds the parts to a measurement that leaves their folder out, and so takes them for other programs' files.
    pub(crate) fn counted_in(self: &Arc<Self>, measure: MeasureRoom) -> MeasureRoom {
        let files = self.clone();
        Arc::new(move |store| {
            let (mut usage, bytes) = (measure(store), files.parts.bytes());
            files.measured_bytes.store(bytes, Ordering::Relaxed);
            (usage.store, usage.foreign) =
                (usage.store + bytes, usage.foreign.saturating_sub(bytes));
            usage
        })
    }
}

/// Reads the state on a thread that may wait.
async fn view<T: Send + 'static>(
    route: &Route,
    ask: impl FnOnce(&View<'_>) -> Result<T, Fault> + Send + 'static,
) -> Result<T, SubmitError> {
    let store = route.replica.store().clone();
    // A fault has stopped the store, which says so itself.
    host::blocking(move || store.view(ask)).await.map_err(|_| SubmitError::Stopped)
}

impl Cluster {
    /// The bytes of a part, from this node's disk or else from a peer. They match its checksum.
    ///
    /// # Errors
    /// [`FileError::Unavailable`].
    pub async fn read_part(&self, id: FileId, number: u32, part: Part) -> Result<Bytes, FileError> {
        transfer::read(&self.inner.route, PartName::new(id, number, &part), part).await
    }

    /// The bytes of a part that a backup needs, also if its file was deleted a moment ago. No part is removed from this
    /// node's disk for a while.
    ///
    /// # Errors
    /// [`FileError::Unavailable`].
    pub async fn part_for_backup(&self, name: PartName, part: Part) -> Result<Bytes, FileError> {
        self.keep_parts_for_backup();
        transfer::read(&self.inner.route, name, part).await
    }

    /// Has this node keep the parts of deleted files for a while, since a backup may need them.
    pub fn keep_parts_for_backup(&self) {
        const LEASE: Duration = Duration::from_secs(120);
        self.inner.route.files.ledger.keep_for(LEASE);
    }

    /// Refuses a file of this length if a voter's disk would have too little space for it and for all others that were begun.
    ///
    /// # Errors
    /// [`SubmitError::NoRoom`].
    pub async fn check_space(&self, size: u64) -> Result<(), SubmitError> {
        let route = &self.inner.route;
        let declared = view(route, |view| view.file_usage(None)).await?.bytes;
        let measured = route.files.measured_bytes.load(Ordering::Relaxed);
        let coming = declared.saturating_sub(measured).saturating_add(size);
        for node in route.replica.status().voters {
            if let Some(room) = route.upkeep.rooms.of(node)
                && room.used.saturating_add(coming) > room.most / 100 * UPLOADS_TO
            {
                return Err(SubmitError::NoRoom(node));
            }
        }
        Ok(())
    }

    /// How this node's parts stand.
    pub fn file_status(&self) -> FileStatus {
        let files = &self.inner.route.files;
        FileStatus { bytes: files.parts.bytes(), ..files.ledger.status() }
    }

    /// Rereads all of this node's parts at once, and waits a while for those that it has to fetch again.
    pub async fn check_parts(&self) {
        const PATIENCE: Duration = Duration::from_secs(10);
        fill::scrub(&Arc::downgrade(&self.inner), false).await;
        members::fills(&self.inner.route, self.applied(), self.inner.route.deadline(PATIENCE))
            .await;
    }
}

//! Receives a snapshot in chunks, and verifies it before installation.
//!
//! Only a local disk fault stops the node. If the disk is full or the file is invalid, the received data is removed and
//! the leader is notified.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use roost_storage::Fault;
use roost_storage::store::{AppliedState, Spool, Store};
use tokio::sync::{Mutex, OwnedMutexGuard, watch};
use tokio::time::Instant;

use super::offer::{Offer, Position};
use crate::{history, host};

/// For how long after the leader's last message a transfer counts as running.
const ACTIVE_FOR: Duration = Duration::from_secs(30);

/// A fully received snapshot. No other is accepted until it is installed or dropped.
#[derive(Debug)]
pub struct ReceivedFile {
    incoming: OwnedMutexGuard<Incoming>,
    /// The state that it contains.
    pub(crate) state: AppliedState,
}

impl ReceivedFile {
    /// Replaces the whole state. Blocks on disk I/O.
    pub(crate) fn install(mut self) -> Result<AppliedState, Fault> {
        let spool = self.incoming.spool.take().expect("it was verified under this lock");
        self.incoming.store.install_spool(spool)
    }
}

/// Why a snapshot chunk was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReceiveError {
    /// The chunk is out of order, so the sender must restart.
    #[error("{0}")]
    OutOfOrder(&'static str),
    /// The disk is full. What had arrived is removed.
    #[error("not enough disk space for a snapshot")]
    NoSpace,
    /// The file is invalid, and is removed.
    #[error("the snapshot is refused: {0}")]
    Refused(Fault),
    /// The disk failed: the node stops.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl From<ReceiveError> for io::Error {
    fn from(error: ReceiveError) -> Self {
        match error {
            ReceiveError::Fault(fault) => fault.into(),
            other => Self::other(other),
        }
    }
}

#[derive(Debug)]
struct Incoming {
    store: Arc<Store>,
    /// Opened when it is first needed.
    spool: Option<Spool>,
    /// The bytes that did not fit last time. No transfer begins without that much space: it would fill the disk in vain.
    required_bytes: u64,
}

impl Incoming {
    fn spool(&mut self) -> Result<&mut Spool, Fault> {
        let spool = self.spool.take().map_or_else(|| self.store.open_spool(), Ok)?;
        Ok(self.spool.insert(spool))
    }

    /// The bytes received of a transfer.
    fn received(&mut self, transfer: u64) -> Result<u64, Fault> {
        Ok(self.spool()?.position().filter(|(id, _)| *id == transfer).map_or(0, |(_, len)| len))
    }

    /// Discards the spool after a fault that the node survives.
    fn reject(&mut self, fault: Fault, len: u64) -> ReceiveError {
        let error = match fault {
            _ if fault.is_out_of_space() => {
                self.required_bytes = self.required_bytes.max(len);
                ReceiveError::NoSpace
            }
            Fault::Corrupt(_) | Fault::Version { .. } if self.store.fault().is_none() => {
                ReceiveError::Refused(fault)
            }
            fault => return fault.into(),
        };
        self.spool().and_then(Spool::discard).map_or_else(Into::into, |()| error)
    }
}

/// Receives a snapshot in chunks.
pub(crate) struct SnapshotReceiver {
    incoming: Arc<Mutex<Incoming>>,
    /// The leader's latest offer.
    pending: parking_lot::Mutex<Offer>,
    /// The running transfer's offer, and when its last chunk arrived.
    offer: parking_lot::Mutex<Option<(Offer, Instant)>>,
    pub(crate) offered: watch::Sender<()>,
    /// Held while one is installed.
    pub(crate) installing: Mutex<()>,
}

impl SnapshotReceiver {
    pub(crate) fn new(store: Arc<Store>) -> Self {
        let (pending, offer, offered, installing) = Default::default();
        Self {
            incoming: Arc::new(Incoming { store, spool: None, required_bytes: 0 }.into()),
            pending,
            offer,
            offered,
            installing,
        }
    }

    /// The offer of the running transfer. An earlier release's is empty.
    pub(crate) fn offer(&self) -> Option<Offer> {
        let offer = *self.offer.lock();
        offer
            .filter(|(_, at)| at.elapsed() < ACTIVE_FOR || self.incoming.try_lock().is_err())
            .map(|(offer, _)| offer)
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(OwnedMutexGuard<Incoming>) -> Result<T, ReceiveError> + Send + 'static,
    ) -> Result<T, ReceiveError> {
        let incoming = self.incoming.clone().lock_owned().await;
        match host::run_blocking(move || work(incoming)).await {
            Ok(Err(ReceiveError::Fault(fault))) if fault.is_out_of_space() => {
                Err(ReceiveError::NoSpace)
            }
            done => done.unwrap_or(Err(ReceiveError::OutOfOrder("this node is shutting down"))),
        }
    }

    pub(crate) async fn position(&self) -> Result<Position, ReceiveError> {
        self.on_disk(|mut it| {
            Ok(Position {
                received: it.spool()?.position(),
                applied: it.store.applied_state().applied,
            })
        })
        .await
    }

    /// It counts from the first part on, since the leader may find that its log is enough.
    pub(crate) fn record_offer(&self, offer: Offer) {
        *self.pending.lock() = offer;
    }

    /// Writes a chunk, skipping bytes already received.
    pub(crate) async fn chunk(
        &self,
        transfer: u64,
        offset: u64,
        bytes: Bytes,
    ) -> Result<(), ReceiveError> {
        let offer = *self.pending.lock();
        if self.offer.lock().replace((offer, Instant::now())).is_none_or(|(old, _)| old != offer) {
            self.offered.send_replace(());
        }
        self.on_disk(move |mut it| {
            let known = it.received(transfer)?.checked_sub(offset);
            let known = known.ok_or(ReceiveError::OutOfOrder(
                "this chunk does not belong to a transfer in progress",
            ))?;
            if offset + known == 0 {
                it.store.poll_disk_space(it.required_bytes)?;
            }
            // A repeat, or a late probe, must not replace a newer transfer.
            let Some(new) = bytes.get(known as usize..).filter(|new| !new.is_empty()) else {
                return Ok(());
            };
            let written = it.spool()?.append(transfer, new);
            written.map_err(|fault| it.reject(fault, offset + bytes.len() as u64))
        })
        .await
    }

    /// Verifies the complete snapshot, makes it durable and hands it out.
    pub(crate) async fn finish(
        &self,
        transfer: u64,
        len: u64,
    ) -> Result<ReceivedFile, ReceiveError> {
        let verify = self.on_disk(move |mut it| {
            if it.spool()?.position() != Some((transfer, len)) {
                return Err(ReceiveError::OutOfOrder("the snapshot is not complete"));
            }
            let checked = it.store.clone().check_spool(it.spool()?);
            let state = checked.map_err(|fault| it.reject(fault, len + len / 8))?;
            it.required_bytes = 0;
            if it.store.clone().is_contradicted_by(it.spool()?)? {
                let evidence = "its snapshot lacks entries that this node has applied";
                return Err(ReceiveError::Fault(history::different_history(evidence)));
            }
            Ok(ReceivedFile { incoming: it, state })
        });
        let file = verify.await?;
        // The snapshot fits, and is about to become the store, which must not be deleted to make space for it.
        self.pending.lock().is_dispensable = false;
        if let Some((offer, _)) = &mut *self.offer.lock() {
            offer.is_dispensable = false;
        }
        Ok(file)
    }

    /// Removes what has arrived of a transfer, or of any.
    pub(crate) async fn discard(&self, transfer: Option<u64>) -> Result<(), ReceiveError> {
        *self.offer.lock() = None;
        if self.incoming.lock().await.spool.as_ref().is_some_and(|it| it.position().is_none()) {
            return Ok(());
        }
        self.on_disk(move |mut it| match transfer {
            Some(transfer) if it.received(transfer)? == 0 => Ok(()),
            _ => Ok(it.spool()?.discard()?),
        })
        .await
    }
}

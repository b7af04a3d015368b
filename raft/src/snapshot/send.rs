//! The leader's side of a snapshot transfer: sends the chunks, requests installation, and then sends the log entries
//! that follow.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use openraft::error::{NetworkError, StreamingError, Unreachable};
use openraft::raft::{AppendEntriesRequest, AppendError, SnapshotResponse};
use roost_storage::model::LogPosition;
use roost_storage::store::Thresholds;
use tokio::time::Instant;

use super::offer::{self, Offer, Position, Query};
use super::outgoing::{Recipient, Transfer};
use super::{SnapshotSource, membership_of};
use crate::host;
use crate::log_store::decode_entry;
use crate::network::{Peer, TransportError};
use crate::pacing::Pacing;
use crate::timing::Timing;
use crate::types::{LogId, TypeConfig, Vote, log_id, position};
use crate::wire::{MAX_APPEND_ENTRIES, Reply, Request, SNAPSHOT_CHUNK_BYTES};

/// Timeout for one chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// Base timeout of an install request, plus one second per MiB. The request is then retried.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a leader waits before it asks again for the outcome of an installation.
const INSTALL_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Retry delay after the follower had no disk space or rejected the file.
const REFUSED_PAUSE: Duration = Duration::from_secs(2);

/// Linear backoff per failed transfer, measured between starts, up to [`REFUSED_PAUSE`].
const BACKOFF_STEP: Duration = Duration::from_millis(100);

/// Why a transfer failed.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("it has too little disk space for the snapshot")]
    NoSpace,
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Transport(#[from] TransportError),
    #[error(transparent)]
    Local(io::Error),
}

type Sent<T> = Result<T, SendError>;

impl SnapshotSource {
    /// Brings a follower up to `last_log_id`. openraft retries a failure immediately and silently, so this logs the first in
    /// a row and backs off.
    pub(crate) async fn send_or_back_off(
        &self,
        peer: &mut Peer,
        vote: Vote,
        last_log_id: Option<LogId>,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let (target, began) = (peer.target(), Instant::now());
        let sent = self.send(peer, vote, last_log_id).await;
        let before = self.failures.lock().remove(&target).unwrap_or(0);
        if let Err(error) = &sent {
            if matches!(error, SendError::NoSpace) {
                self.outgoing.record_no_space(target);
            }
            self.failures.lock().insert(target, before.saturating_add(1));
            match before {
                0 => tracing::warn!(target, %error, "failed to send a snapshot; retrying"),
                _ => tracing::debug!(target, %error, "failed to send a snapshot again"),
            }
            tokio::time::sleep_until(began + (BACKOFF_STEP * before).min(REFUSED_PAUSE)).await;
        }
        sent.map_err(|error| match error {
            SendError::Transport(TransportError::Timeout | TransportError::Lost(_)) => {
                StreamingError::Network(NetworkError::new(&error))
            }
            _ => StreamingError::Unreachable(Unreachable::new(&error)),
        })
    }

    /// openraft takes a success to mean that the follower has `target`. A resumed snapshot may be older, so the log follows it.
    async fn send(
        &self,
        peer: &mut Peer,
        vote: Vote,
        target: Option<LogId>,
    ) -> Sent<SnapshotResponse<TypeConfig>> {
        let mut pacing = Pacing::new(peer.timing());
        let Position { mut applied, received } = self.ask_position(peer, &mut pacing).await?;
        // Held to the end, which keeps the log after it.
        let mut held = self.outgoing.find(Recipient::Node(peer.target()));
        if !log_continues(peer, applied).await.map_err(local)? {
            let (transfer, offset) = match held.take().zip(received) {
                Some((it, (id, offset)))
                    if it.id == id && it.is_open() && it.next_index() >= peer.log_start() =>
                {
                    (it, offset)
                }
                _ => (self.begin(peer, vote, &mut pacing).await?, 0),
            };
            let len = self.send_chunks(peer, &mut pacing, &transfer, offset).await?;
            let response = install(peer, vote, &transfer, len).await?;
            applied = held.insert(transfer).state.applied;
            if response.vote != vote || applied.map(log_id) >= target {
                held.inspect(|it| it.finish());
                return Ok(response);
            }
        }
        held.as_ref().inspect(|it| it.finish());
        send_log(peer, vote, applied.map(log_id).min(target), target).await
    }

    async fn ask_position(&self, peer: &Peer, pacing: &mut Pacing) -> Sent<Position> {
        let is_dispensable = self.dispensable.lock().contains(&peer.target());
        let offer =
            Offer { store_bytes: self.store.tier_stats().cold_bytes, leads: true, is_dispensable };
        let (query, began) = (offer::encode(&Query::Position(offer)), Instant::now());
        let reply =
            peer.call_encoded(vec![query.into()], began + peer.timing().scale(CHUNK_TIMEOUT)).await;
        pacing.took(0, began.elapsed());
        let position: Option<Result<Position, String>> = offer::decode(&reply?);
        position.transpose().map(Option::unwrap_or_default).map_err(SendError::Refused)
    }

    async fn begin(&self, peer: &Peer, vote: Vote, pacing: &mut Pacing) -> Sent<Arc<Transfer>> {
        // Unique: a term has one leader, and a leader that restarts needs a new term to lead.
        let count = self.count.fetch_add(1, Ordering::Relaxed) & u64::from(u32::MAX);
        let (to, id) = (Recipient::Node(peer.target()), vote.leader_id.term << 32 | count);
        self.outgoing.close(to);
        // Nothing is opened for a follower that has no disk space.
        send_chunk(peer, pacing, id, 0, Bytes::new()).await?;
        let opened = self.outgoing.open(to, id).await;
        if let (Err(error), None) = (&opened, self.store.fault()) {
            tracing::warn!(%error, "this node cannot provide a snapshot now");
            tokio::time::sleep(REFUSED_PAUSE).await;
        }
        opened.map_err(local)
    }

    /// Returns the snapshot's length.
    async fn send_chunks(
        &self,
        peer: &Peer,
        pacing: &mut Pacing,
        transfer: &Arc<Transfer>,
        mut offset: u64,
    ) -> Sent<u64> {
        let resumed_at = offset;
        loop {
            let limit = match self.store.thresholds() == Thresholds::SHIPPED {
                // A link that broke once may break again, and the part in flight is lost each time.
                true if resumed_at > 0 => ((offset - resumed_at) / 4).max(32 * 1024),
                true => u64::MAX,
                // The small states of tests get several parts too.
                false => transfer.progress().total / 4 + 512,
            };
            let part = transfer
                .read(offset, limit.min(pacing.bytes() as u64) as usize)
                .await
                .map_err(local)?;
            if part.is_empty() {
                return Ok(offset);
            }
            let next = offset + part.len() as u64;
            send_chunk(peer, pacing, transfer.id, offset, part).await?;
            self.failures.lock().entry(peer.target()).and_modify(|count| *count = 1);
            offset = next;
        }
    }
}

/// Whether this node's log has everything after a follower's state, as after an installation whose reply was lost.
async fn log_continues(peer: &Peer, applied: Option<LogPosition>) -> io::Result<bool> {
    let Some(applied) = applied.filter(|it| it.index + 1 >= peer.log_start()) else {
        return Ok(false);
    };
    let log = peer.log().clone();
    let read = host::blocking(move || log.read(applied.index, applied.index + 1, 0)).await?;
    Ok(read.first().map(|entry| entry.position).or(peer.log().state().purged) == Some(applied))
}

/// A follower that installs answers nothing else, so its connection may be dropped. The request is repeated while it is reachable.
async fn install(
    peer: &Peer,
    vote: Vote,
    transfer: &Transfer,
    len: u64,
) -> Sent<SnapshotResponse<TypeConfig>> {
    let (last, membership) =
        (transfer.state.applied, membership_of(&transfer.state).map_err(local)?);
    let request = Request::SnapshotInstall { transfer: transfer.id, len, vote, last, membership };
    loop {
        match peer
            .call(&request, Instant::now() + INSTALL_TIMEOUT + Duration::from_secs(len >> 20))
            .await
        {
            Ok(Reply::SnapshotInstall(response)) => return Ok(response),
            // An immediate retry would waste another whole transfer.
            Ok(other) => return Err(refused_for_now(other).await),
            Err(error @ TransportError::Unreachable(_)) => return Err(error.into()),
            Err(error) => {
                tracing::debug!(target = peer.target(), %error, "no reply to a snapshot install");
            }
        }
        tokio::time::sleep(INSTALL_POLL_INTERVAL).await;
    }
}

/// Appends the committed entries from after `reached` up to `last_log_id`. Without any, the follower still confirms that it has them.
async fn send_log(
    peer: &mut Peer,
    vote: Vote,
    mut reached: Option<LogId>,
    target: Option<LogId>,
) -> Sent<SnapshotResponse<TypeConfig>> {
    let after = |id: Option<LogId>| id.map_or(0, |id| position(&id).index + 1);
    loop {
        let (log, start) = (peer.log().clone(), after(reached));
        let end = after(target).min(start + MAX_APPEND_ENTRIES);
        let read = host::blocking(move || log.read(start, end, SNAPSHOT_CHUNK_BYTES))
            .await
            .map_err(local)?;
        if start < end && read.first().is_none_or(|first| first.position.index != start) {
            return Err(local(io::Error::other("the log after the snapshot was purged")));
        }
        let entries =
            read.iter().map(decode_entry).collect::<Result<Vec<_>, _>>().map_err(local)?;
        let last = entries.last().map(|entry| entry.log_id).or(reached);
        let append =
            AppendEntriesRequest { vote, prev_log_id: reached, entries, leader_commit: last };
        reached = match peer.append(append).await.map_err(|why| local(io::Error::other(why)))? {
            Ok(_) if last == target => return Ok(SnapshotResponse::new(vote)),
            Ok(_) => last,
            Err(AppendError::HigherVote(vote)) => return Ok(SnapshotResponse::new(vote)),
            Err(AppendError::Conflict { .. }) => {
                return Err(local(io::Error::other("its log does not reach its state yet")));
            }
        };
    }
}

fn local(error: impl Into<io::Error>) -> SendError {
    SendError::Local(error.into())
}

/// Sends one chunk. The first begins the transfer.
async fn send_chunk(
    peer: &Peer,
    pacing: &mut Pacing,
    transfer: u64,
    offset: u64,
    bytes: Bytes,
) -> Sent<()> {
    let (began, len) = (Instant::now(), bytes.len());
    let deadline = began + peer.timing().scale(CHUNK_TIMEOUT) + Timing::transfer(len);
    let request = Request::SnapshotChunk { transfer, offset, bytes };
    match peer.call(&request, deadline).await? {
        Reply::SnapshotChunk => {
            pacing.took(len, began.elapsed());
            Ok(())
        }
        Reply::NoDiskSpace => Err(refused_for_now(Reply::NoDiskSpace).await),
        other => Err(refused(other)),
    }
}

/// [`refused`], after a pause in which the cause may clear.
async fn refused_for_now(reply: Reply) -> SendError {
    tokio::time::sleep(REFUSED_PAUSE).await;
    refused(reply)
}

fn refused(reply: Reply) -> SendError {
    match reply {
        Reply::Failed(reason) => SendError::Refused(reason),
        Reply::NoDiskSpace => SendError::NoSpace,
        _ => SendError::Refused("unexpected reply to a snapshot".to_owned()),
    }
}

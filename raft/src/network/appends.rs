//! Pipelined appends to one peer.
//!
//! Entries are sent as soon as the log has them, within a [window](crate::pacing) of bytes. The follower restores their
//! order.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, Fuse, FuturesOrdered};
use futures_util::{FutureExt as _, StreamExt as _};
use openraft::EntryPayload;
use openraft::error::{NetworkError, RPCError};
use openraft::network::RPCTypes;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::time::{Instant, timeout};

use super::{Peer, TransportError, unexpected};
use crate::pacing::MIN_BYTES;
use crate::timing::Timing;
use crate::types::{Entry, TypeConfig};
use crate::wire::{self, AppendReply, Reply};

/// How long a peer may take to make entries durable before they are sent again.
const APPEND_TIMEOUT: Duration = Duration::from_secs(2);
/// Unanswered calls to one peer, including those that carry only the commit index.
const MAX_CALLS: usize = 96;
/// The append size and spacing that indicate a busy leader.
const BUSY_BYTES: usize = 512;
const BUSY_INTERVAL: Duration = Duration::from_millis(10);

type Request = AppendEntriesRequest<TypeConfig>;
pub(crate) type Appended = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// openraft's entries and heartbeats.
    Replication,
    /// The entries that complete a snapshot, for which the log is kept.
    AfterSnapshot,
}

struct Appends<'a> {
    peer: &'a Peer,
    kind: Kind,
    requests: Fuse<BoxStream<'static, Request>>,
    /// The remainder that did not fit in the window.
    rest: Option<Request>,
    /// Each call yields its size in bytes.
    calls: FuturesOrdered<BoxFuture<'a, (usize, Appended)>>,
    bytes_in_flight: usize,
    has_sent: bool,
    /// Only after a first success, so that an unreachable peer costs one call.
    may_pipeline: bool,
    has_failed: bool,
}

/// The replies to these requests, in order. They end after the first that is not a success.
pub(super) fn replies<'a>(
    peer: &'a Peer,
    requests: BoxStream<'static, Request>,
    kind: Kind,
) -> BoxStream<'a, Appended> {
    let mut appends = Appends {
        peer,
        kind,
        requests: with_commits_merged(requests).fuse(),
        rest: None,
        calls: FuturesOrdered::new(),
        bytes_in_flight: 0,
        has_sent: false,
        may_pipeline: false,
        has_failed: false,
    };
    stream::poll_fn(move |cx| appends.poll(cx)).boxed()
}

/// A busy leader's commit index waits one timer tick for the next entry, which saves a tenth of the cluster's CPU time.
fn with_commits_merged(requests: BoxStream<'static, Request>) -> BoxStream<'static, Request> {
    let start = (requests.fuse(), None::<Instant>, false);
    stream::unfold(start, |(mut requests, mut last, mut is_busy)| async move {
        let mut request = requests.next().await?;
        if is_busy && request.entries.is_empty() {
            request = timeout(Duration::from_millis(1), requests.next())
                .await
                .ok()
                .flatten()
                .unwrap_or(request);
        }
        if !request.entries.is_empty() {
            let now = Instant::now();
            is_busy = last.is_some_and(|last| now < last + BUSY_INTERVAL);
            last =
                if fitting(&request.entries, usize::MAX).1 < BUSY_BYTES { last } else { Some(now) };
        }
        Some((request, (requests, last, is_busy)))
    })
    .boxed()
}

impl Appends<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Option<Appended>> {
        if self.has_failed {
            return Poll::Ready(None);
        }
        while self.space() > 0 {
            let request = match self.rest.take() {
                Some(rest) => rest,
                None => match self.requests.poll_next_unpin(cx) {
                    Poll::Ready(Some(request)) => request,
                    _ => break,
                },
            };
            let is_purged = |first: &Entry| first.log_id.index < self.peer.log_start();
            if self.kind == Kind::Replication && request.entries.first().is_some_and(is_purged) {
                if !self.calls.is_empty() {
                    self.rest = Some(request);
                    break;
                }
                self.has_failed = true;
                return Poll::Ready(Some(Err(retry(
                    "the log is not kept for it any longer: it gets a snapshot",
                ))));
            }
            self.send(request);
        }
        let Some((bytes, reply)) = ready!(self.calls.poll_next_unpin(cx)) else {
            return if self.requests.is_done() { Poll::Ready(None) } else { Poll::Pending };
        };
        self.bytes_in_flight -= bytes;
        self.has_failed = !matches!(reply, Ok(Ok(_)));
        self.may_pipeline |= bytes > 0;
        Poll::Ready(Some(reply))
    }

    /// The bytes that may be sent now.
    fn space(&self) -> usize {
        if self.calls.len() >= MAX_CALLS || (self.bytes_in_flight > 0 && !self.may_pipeline) {
            return 0;
        }
        self.peer.window.lock().bytes().saturating_sub(self.bytes_in_flight)
    }

    /// Sends what fits into the window, and at least one entry.
    fn send(&mut self, mut request: Request) {
        let space = self.space();
        let (mut count, mut bytes) = fitting(&request.entries, space);
        // The window grows only when it is filled. With pipelining, the next call does that.
        if self.has_sent && !self.may_pipeline && count < request.entries.len() && bytes < space {
            (count, bytes) = fitting(&request.entries[..=count], usize::MAX);
        }
        let is_smallest = self.bytes_in_flight == 0 && (count == 1 || space <= MIN_BYTES);
        let entries = request.entries.split_off(count);
        let (prev, last) = (request.prev_log_id, request.last_log_id());
        self.rest =
            (!entries.is_empty()).then_some(Request { entries, prev_log_id: last, ..request });
        let call = wire::encode_append(&request, self.bytes_in_flight > 0);
        self.bytes_in_flight += bytes;
        let (peer, queued, is_first) =
            (self.peer, self.bytes_in_flight, !std::mem::replace(&mut self.has_sent, true));
        // A heartbeat must fail fast; entries may wait for a slow disk rather than be sent again.
        let ttl = match is_first && count == 0 && self.kind == Kind::Replication {
            true => peer.timing().heartbeat_timeout(),
            false => peer.timing().scale(APPEND_TIMEOUT) + Timing::transfer(queued),
        };
        let reply = async move {
            let started = Instant::now();
            match peer.rpc(RPCTypes::AppendEntries, call, ttl).await? {
                Reply::Append(AppendReply::Success) => {
                    if count > 0 {
                        peer.window.lock().acknowledged(queued, is_smallest, started.elapsed());
                    }
                    Ok(Ok(last))
                }
                Reply::Append(AppendReply::HigherVote(vote)) => {
                    Ok(Err(AppendError::HigherVote(vote)))
                }
                // A later call may have overtaken its predecessor, which openraft would take for lost entries.
                Reply::Append(AppendReply::Conflict) => match prev.filter(|_| is_first) {
                    Some(log_id) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
                    None => Err(retry("an append arrived out of order")),
                },
                other => Err(unexpected(&other)),
            }
        };
        self.calls.push_back(reply.map(move |reply| (bytes, reply)).boxed());
    }
}

/// An error after which openraft continues from the last acknowledged entry.
fn retry(reason: &str) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(&TransportError::Lost(reason.to_owned())))
}

/// How many of these entries fit into `limit` bytes, at least one, and their bytes.
fn fitting(entries: &[Entry], limit: usize) -> (usize, usize) {
    let mut bytes = 0;
    for (count, entry) in entries.iter().enumerate() {
        let size =
            1 + if let EntryPayload::Normal(batch) = &entry.payload { batch.0.len() } else { 0 };
        if count > 0 && bytes + size > limit {
            return (count, bytes);
        }
        bytes += size;
    }
    (entries.len(), bytes)
}

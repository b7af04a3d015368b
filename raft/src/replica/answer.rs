//! Handlers for Raft requests from peers.

use std::fmt;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::future::poll_immediate;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendError, SnapshotResponse, VoteRequest};
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf};
use roost_storage::Divergence;
use roost_storage::codec;
use roost_storage::model::LogPosition;
use roost_storage::planted::{self, Bug};
use tokio::task::unconstrained;
use tokio::time::Instant;

use super::Replica;
use crate::history;
use crate::snapshot::{ReceiveError, SnapshotData, offer};
use crate::types::{TypeConfig, Vote, log_id};
use crate::wire::{self, AppendReply, Reply, Request};

/// How long an out-of-order append waits for its predecessor, before it is rejected and resent.
const REORDER_TIMEOUT: Duration = Duration::from_secs(1);

impl Replica {
    /// Answers a peer's request.
    pub fn handle<'a>(&'a self, request: &'a Bytes) -> BoxFuture<'a, Vec<u8>> {
        Box::pin(async move {
            let reply = match wire::decode_request(request) {
                Ok(decoded) => {
                    if let Request::Append(rpc) = &decoded
                        && wire::is_pipelined(request)
                    {
                        self.await_predecessor(rpc).await;
                    }
                    self.answer(decoded).await
                }
                Err(error) => match offer::decode(request) {
                    Some(query) => return self.answer_query(query).await,
                    None => Reply::Failed(error.to_string()),
                },
            };
            codec::encode(&reply)
        })
    }

    async fn answer(&self, request: Request) -> Reply {
        // openraft logs an error for each message that reaches it later.
        if self.raft.metrics().borrow_watched().running_state.is_err() {
            // The leader may have missed the first refusal.
            let is_different = self.store.divergence() == Some(Divergence::Leader);
            let reason = self.store.fault().filter(|_| is_different);
            return failed(reason.unwrap_or("this replica has stopped"));
        }
        // Requests would pile up behind the write that hangs.
        if self.is_disk_hung() {
            return failed("its disk is hung");
        }
        match request {
            Request::Append(rpc) => {
                if let Err(error) = history::check_leader(&self.log, &rpc.vote) {
                    return failed(error);
                }
                if let Err(fault) = history::check_append(&self.log, &self.store, &rpc) {
                    self.stopper.stop(&fault).await;
                    return failed(fault);
                }
                self.append(rpc).await
            }
            Request::Vote(rpc) => {
                let rpc = self.as_learner(self.with_transferring_leader(rpc).await).await;
                self.raft.vote(rpc).await.map_or_else(failed, Reply::Vote)
            }
            Request::PreVote(rpc) => {
                self.record_vote_request();
                let rival = rpc.vote.leader_id;
                self.precedence.lock().record_leaderless(rival.voted_for, Instant::now());
                let reply = self.raft.pre_vote(self.as_learner(rpc).await).await;
                if reply.as_ref().is_ok_and(|reply| reply.vote_granted) {
                    self.precedence.lock().granted_to(rival.voted_for, rival.term, Instant::now());
                }
                reply.map_or_else(failed, Reply::Vote)
            }
            Request::TransferLeader(rpc) => self
                .raft
                .handle_transfer_leader(rpc)
                .await
                .map_or_else(failed, Reply::TransferLeader),
            Request::SnapshotChunk { transfer, offset, bytes } => {
                match self.receiver.chunk(transfer, offset, bytes).await {
                    Ok(()) => Reply::SnapshotChunk,
                    Err(error) => self.on_receive_error(error).await,
                }
            }
            Request::SnapshotInstall { transfer, len, vote, last, membership } => {
                if let Err(error) = history::check_leader(&self.log, &vote) {
                    return failed(error);
                }
                // A retry waits for the first installation to finish.
                let _installing = self.receiver.installing.lock().await;
                let reply = match self.reply_if_installed(vote, last).await {
                    Some(reply) => reply,
                    None => match self.receiver.finish(transfer, len).await {
                        // openraft stops the node at an error of the installation, so all checks come first.
                        Ok(file) if file.state.applied != last => {
                            failed("the snapshot is not the one that was announced")
                        }
                        Ok(file) => {
                            let meta = SnapshotMetaOf::<TypeConfig> {
                                last_log_id: last.map(log_id),
                                last_membership: membership,
                            };
                            let snapshot = SnapshotOf::<TypeConfig, _> {
                                meta,
                                snapshot: SnapshotData::File(file),
                            };
                            match self.raft.install_full_snapshot(vote, snapshot).await {
                                Ok(response) => Reply::SnapshotInstall(response),
                                Err(error) => return failed(error),
                            }
                        }
                        Err(error) => return self.on_receive_error(error).await,
                    },
                };
                match self.receiver.discard(Some(transfer)).await {
                    Ok(()) => reply,
                    Err(error) => self.on_receive_error(error).await,
                }
            }
        }
    }

    /// Restores the order of appends, which travel over two connections and are answered by separate tasks.
    async fn await_predecessor(&self, rpc: &AppendEntriesRequest<TypeConfig>) {
        let mut appended = self.appended.subscribe();
        let arrived = appended.wait_for(|last| {
            *last >= rpc.prev_log_id || self.log.state().last.map(log_id) >= rpc.prev_log_id
        });
        drop(tokio::time::timeout(self.timing().scale(REORDER_TIMEOUT), arrived).await);
    }

    async fn append(&self, rpc: AppendEntriesRequest<TypeConfig>) -> Reply {
        let (term, last) = (rpc.vote.leader_id.term, rpc.entries.last().map(|entry| entry.log_id));
        let mut appending = pin!(unconstrained(self.raft.append_entries(rpc)));
        // The first poll puts it into openraft's queue.
        let early = poll_immediate(&mut appending).await;
        if last.is_some() {
            self.appended.send_replace(last);
        }
        let reply = match early {
            Some(reply) => reply,
            None => appending.await,
        };
        if self.avoids_leading() && matches!(reply, Ok(Ok(_))) {
            self.precedence.lock().record_leader(term);
        }
        reply.map(AppendReply::of).map_or_else(failed, Reply::Append)
    }

    /// A successor stands in the term after that of the leader who chose it, and may end only that leader's lease.
    async fn with_transferring_leader(
        &self,
        rpc: VoteRequest<TypeConfig>,
    ) -> VoteRequest<TypeConfig> {
        let Ok(own) = self.raft.with_raft_state(|state| *state.vote_ref()).await else {
            return rpc;
        };
        let is_next_term = rpc.vote.leader_id.term.checked_sub(1) == Some(own.leader_id.term);
        let leadership_transfer_from =
            rpc.leadership_transfer_from.and(is_next_term.then_some(own));
        VoteRequest { leadership_transfer_from, ..rpc }
    }

    /// Answers a late snapshot whose last entry is already in this log. openraft would install it anyway, and move its
    /// written position back.
    ///
    /// An empty append at the snapshot's end makes the same claim: that the log up to there is the leader's and is
    /// committed. A shorter or conflicting log rejects it.
    async fn reply_if_installed(&self, vote: Vote, last: Option<LogPosition>) -> Option<Reply> {
        let last = last.map(log_id)?;
        // openraft's metrics may predate a snapshot that was just installed.
        let newest = self.raft.metrics().borrow_watched().last_log_index.max(self.applied());
        if newest < Some(last.index) {
            return None;
        }
        let last = Some(last);
        let probe = AppendEntriesRequest {
            vote,
            prev_log_id: last,
            entries: Vec::new(),
            leader_commit: last,
        };
        let theirs = match self.raft.append_entries(probe).await {
            Ok(Ok(_)) => vote,
            Ok(Err(AppendError::HigherVote(vote))) => vote,
            Ok(Err(AppendError::Conflict { .. })) => return None,
            Err(error) => return Some(failed(error)),
        };
        Some(Reply::SnapshotInstall(SnapshotResponse::new(theirs)))
    }

    /// The reply for a rejected snapshot. A fault stops this replica first.
    pub(super) async fn on_receive_error(&self, error: ReceiveError) -> Reply {
        match &error {
            ReceiveError::OutOfOrder(_) => {}
            ReceiveError::Refused(fault) => {
                tracing::warn!(%fault, "refused a snapshot; this node keeps running");
            }
            ReceiveError::NoSpace => {
                tracing::warn!("the disk is full: this node cannot catch up from a snapshot");
                return Reply::NoDiskSpace;
            }
            ReceiveError::Fault(_) if planted::is(Bug::SnapshotFaultIgnored) => {}
            ReceiveError::Fault(fault) => self.stopper.stop(fault).await,
        }
        failed(error)
    }
}

fn failed(error: impl fmt::Display) -> Reply {
    Reply::Failed(error.to_string())
}

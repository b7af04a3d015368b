//! What a replica answers its peers.

use std::fmt;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse};
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf};
use roost_storage::codec;
use roost_storage::model::LogPosition;
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::Replica;
use crate::history;
use crate::snapshot::{ReceiveError, SnapshotData, offer};
use crate::types::{TypeConfig, Vote, log_id};
use crate::wire::{self, Reply, Request};

impl Replica {
    /// Answers a peer's request.
    pub fn handle<'a>(&'a self, request: &'a Bytes) -> BoxFuture<'a, Vec<u8>> {
        Box::pin(async move {
            let reply = match wire::decode_request(request) {
                Ok(request) => self.answer(request).await,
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
            return failed("this replica has stopped");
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
                let term = rpc.vote.leader_id.term;
                let reply = self.raft.append_entries(rpc).await;
                if self.avoids_leading() && matches!(reply, Ok(AppendEntriesResponse::Success)) {
                    self.precedence.lock().heard_leader(term);
                }
                reply.map_or_else(failed, Reply::Append)
            }
            Request::Vote(rpc) => {
                self.raft.vote(self.as_learner(rpc).await).await.map_or_else(failed, Reply::Vote)
            }
            Request::PreVote(rpc) => {
                self.asked_for_vote();
                let rival = rpc.vote.leader_id;
                self.precedence.lock().note_leaderless(rival.voted_for, Instant::now());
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
                    Err(error) => self.not_received(error).await,
                }
            }
            Request::SnapshotInstall { transfer, len, vote, last, membership } => {
                if let Err(error) = history::check_leader(&self.log, &vote) {
                    return failed(error);
                }
                // Asked again, it waits for the first time's end.
                let _installing = self.receiver.installing.lock().await;
                let reply = match self.has_already(vote, last).await {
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
                        Err(error) => return self.not_received(error).await,
                    },
                };
                match self.receiver.discard(Some(transfer)).await {
                    Ok(()) => reply,
                    Err(error) => self.not_received(error).await,
                }
            }
        }
    }

    /// The answer to a snapshot that comes late: this log has its last entry by now, and perhaps more.
    /// openraft would take it in anyway, and go back in what it knows to be written.
    ///
    /// An append without entries at the snapshot's end says just what the snapshot says, that the log up
    /// to there is the leader's and committed; a log that does not reach there, or is another one, refuses.
    async fn has_already(&self, vote: Vote, last: Option<LogPosition>) -> Option<Reply> {
        let last = last.map(log_id)?;
        // What openraft reports may be of just before a snapshot was installed.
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
            Ok(AppendEntriesResponse::Success) => vote,
            Ok(AppendEntriesResponse::HigherVote(vote)) => vote,
            Ok(AppendEntriesResponse::Conflict | AppendEntriesResponse::PartialSuccess(_)) => {
                return None;
            }
            Err(error) => return Some(failed(error)),
        };
        Some(Reply::SnapshotInstall(SnapshotResponse::new(theirs)))
    }

    /// What a leader is told whose snapshot was not taken. A fault stops this replica first.
    pub(super) async fn not_received(&self, error: ReceiveError) -> Reply {
        match &error {
            ReceiveError::OutOfStep(_) => {}
            ReceiveError::Refused(fault) => {
                tracing::warn!(%fault, "refused a snapshot; this node keeps running");
            }
            ReceiveError::NoRoom => {
                tracing::warn!("the disk is full: this node cannot catch up from a snapshot");
                return Reply::NoRoom;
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

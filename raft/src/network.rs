//! openraft's network over a [`PeerTransport`].
//!
//! Each call is one request and one reply with a deadline. A transport delivers to the node whose ID it was given or
//! fails; it need not keep an order, since every message names its term and its log position.

mod appends;

use std::future::Future;
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::error::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RPCTypes};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory};
use parking_lot::Mutex;
use roost_storage::log::Log;
use roost_storage::store::Store;
use tokio::time::Instant;

use self::appends::{Appended, Kind};
use crate::history;
use crate::jobs::Jobs;
use crate::pacing::Window;
use crate::precedence::Precedence;
use crate::purge::LogStart;
use crate::snapshot::SnapshotData;
use crate::timing::Timing;
use crate::types::{MemberNode, NodeId, TypeConfig, Vote};
use crate::wire::{self, Reply, Request};

/// Why a call gave no reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// No reply by the deadline; the peer may have acted.
    #[error("timed out waiting for a reply")]
    Timeout,
    /// The peer can't be reached; it did not act.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The connection broke during the call; the peer may have acted.
    #[error("connection lost: {0}")]
    Lost(String),
}

/// Carries opaque requests to other nodes.
#[async_trait]
pub trait PeerTransport: Send + Sync + 'static {
    /// Sends a request, given as a list of buffers, to `target` and waits for its reply until `deadline`. `node` is the
    /// target's membership record.
    async fn call(
        &self,
        target: NodeId,
        node: &MemberNode,
        request: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<Bytes, TransportError>;
}

/// Makes a [`Peer`] for each target.
#[derive(Clone)]
pub struct Network {
    pub(crate) own_id: NodeId,
    pub(crate) jobs: Jobs,
    pub(crate) transport: Arc<dyn PeerTransport>,
    pub(crate) log: Arc<Log>,
    pub(crate) store: Weak<Store>,
    pub(crate) log_start: LogStart,
    pub(crate) timing: Timing,
    pub(crate) precedence: Arc<Mutex<Precedence>>,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: NodeId, node: &MemberNode) -> Peer {
        Peer {
            target,
            node: node.clone(),
            network: self.clone(),
            window: Mutex::new(Window::new(self.timing)),
        }
    }
}

/// One peer.
pub struct Peer {
    target: NodeId,
    node: MemberNode,
    network: Network,
    window: Mutex<Window>,
}

impl Peer {
    /// The peer's node ID.
    pub(crate) fn target(&self) -> NodeId {
        self.target
    }

    pub(crate) fn timing(&self) -> Timing {
        self.network.timing
    }

    pub(crate) fn log(&self) -> &Arc<Log> {
        &self.network.log
    }

    /// The first entry that may be sent.
    pub(crate) fn log_start(&self) -> u64 {
        self.network.log_start.first()
    }

    pub(crate) async fn call_encoded(
        &self,
        pieces: Vec<Bytes>,
        deadline: Instant,
    ) -> Result<Bytes, TransportError> {
        let reply = self.network.transport.call(self.target, &self.node, pieces, deadline).await;
        reply.inspect_err(|_| self.network.jobs.wake())
    }

    /// Sends one append, in as many calls as the link needs.
    pub(crate) async fn append(&self, request: AppendEntriesRequest<TypeConfig>) -> Appended {
        let replies = appends::replies(self, stream::iter([request]).boxed(), Kind::AfterSnapshot);
        replies.fold(Ok(Ok(None)), |_, last| std::future::ready(last)).await
    }

    pub(crate) async fn call(
        &self,
        request: &Request,
        deadline: Instant,
    ) -> Result<Reply, TransportError> {
        let reply = self.call_encoded(wire::encode_request(request), deadline).await?;
        self.decode(&reply)
    }

    /// Decodes a reply, and stops this node if it shows that the peer has a different history.
    fn decode(&self, reply: &[u8]) -> Result<Reply, TransportError> {
        let reply = wire::decode("peer reply", reply)
            .map_err(|error| TransportError::Lost(error.to_string()))?;
        if let Reply::Failed(refusal) = &reply
            && let Err(fault) = history::check_refusal(self.target, refusal)
            && let Some(store) = self.network.store.upgrade()
        {
            store.fail(&fault);
        }
        Ok(reply)
    }

    async fn rpc(
        &self,
        action: RPCTypes,
        request: Vec<Bytes>,
        ttl: Duration,
    ) -> Result<Reply, RPCError<TypeConfig>> {
        match self
            .call_encoded(request, Instant::now() + ttl)
            .await
            .and_then(|reply| self.decode(&reply))
        {
            Ok(Reply::Failed(reason)) => Err(unreachable_error(reason)),
            Ok(reply) => Ok(reply),
            Err(error) => Err(self.rpc_error(action, ttl, error)),
        }
    }

    fn rpc_error(
        &self,
        action: RPCTypes,
        timeout: Duration,
        error: TransportError,
    ) -> RPCError<TypeConfig> {
        match error {
            TransportError::Timeout => RPCError::Timeout(Timeout {
                action,
                id: self.network.own_id,
                target: self.target,
                timeout,
            }),
            TransportError::Unreachable(reason) => unreachable_error(reason),
            TransportError::Lost(_) => RPCError::Network(NetworkError::new(&error)),
        }
    }
}

fn unreachable_error(reason: String) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::new(&TransportError::Unreachable(reason)))
}

fn unexpected(reply: &Reply) -> RPCError<TypeConfig> {
    let name = match reply {
        Reply::Append(_) => "append",
        Reply::Vote(_) => "vote",
        Reply::TransferLeader(_) => "transfer",
        Reply::SnapshotChunk => "snapshot chunk",
        Reply::SnapshotInstall(_) => "snapshot install",
        Reply::Failed(_) => "failure",
        Reply::NoDiskSpace => "out-of-disk-space",
    };
    RPCError::Network(NetworkError::new(&TransportError::Lost(format!("unexpected {name} reply"))))
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Appended {
        self.append(rpc).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Appended>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(std::future::ready(Ok(appends::replies(self, input.boxed(), Kind::Replication))))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self
            .rpc(RPCTypes::Vote, wire::encode_request(&Request::Vote(rpc)), option.hard_ttl())
            .await?
        {
            Reply::Vote(reply) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        self.network.jobs.wake();
        let asked = Instant::now();
        match self
            .rpc(RPCTypes::Vote, wire::encode_request(&Request::PreVote(rpc)), option.hard_ttl())
            .await?
        {
            Reply::Vote(mut reply) => {
                reply.vote_granted = reply.vote_granted
                    && self.network.precedence.lock().counts(self.target, asked, Instant::now());
                Ok(reply)
            }
            other => Err(unexpected(&other)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let SnapshotData::Checkpoint(source) = snapshot.snapshot else {
            let reason = "a received file is installed, not sent on".to_owned();
            let error = TransportError::Unreachable(reason);
            return Err(StreamingError::Unreachable(Unreachable::new(&error)));
        };
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = source.send_or_back_off(self, vote, snapshot.meta.last_log_id) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<openraft::raft::TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self
            .rpc(
                RPCTypes::TransferLeader,
                wire::encode_request(&Request::TransferLeader(request)),
                option.hard_ttl(),
            )
            .await?
        {
            Reply::TransferLeader(reply) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    /// The backoff stays short, so that a returning peer is reached quickly.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(Duration::from_millis(100))))
    }
}

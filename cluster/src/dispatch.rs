//! Admits peers, and passes each of their calls to the component that answers it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use roost_raft::{NodeId, ProposeError, host};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::{Thresholds, View};
use tokio::time::Instant;

use crate::authority::{self, Authority};
use crate::barrier::ReadIndex;
use crate::disk::Disks;
use crate::files::bucket::peers;
use crate::files::local::Files;
use crate::files::members;
use crate::files::transfer::Transfer;
use crate::fitness::{self, Unfit};
use crate::group::Group;
use crate::health::clock_check::ClockCheck;
use crate::health::digests::Digests;
use crate::latency::Latencies;
use crate::lazy::Due;
use crate::live;
use crate::membership::change::Membership;
use crate::membership::rejoin;
use crate::membership::standing::{Standing, UnknownCallers};
use crate::observer::Observer;
use crate::presence::{MAX_USERS_PER_CALL, NOTIFY_TIMEOUT};
use crate::rebuilds::Rebuilds;
use crate::repair;
use crate::runs::{Refusal, Runs};
use crate::senders::Senders;
use crate::traces::Traces;
use crate::transport::{LocalIdentity, PeerHandler, check_store, removal_reason};
use crate::wire::{
    Answer, Call, Greeting, Hello, LeaderError, NodeChange, NodeHistory, SnapshotChunk,
};

/// Longest deadline that a peer may ask for.
const MAX_TTL: Duration = Duration::from_secs(60);

/// Handles calls from peers.
pub(crate) struct Dispatcher {
    pub(crate) group: Group,
    pub(crate) read_index: Arc<ReadIndex>,
    pub(crate) membership: Arc<Membership>,
    pub(crate) transfer: Arc<Transfer>,
    pub(crate) files: Arc<Files>,
    pub(crate) traces: Arc<Traces>,
    pub(crate) disks: Arc<Disks>,
    pub(crate) digests: Arc<Digests>,
    pub(crate) latencies: Arc<Latencies>,
    pub(crate) clock_check: Arc<ClockCheck>,
    pub(crate) rebuilds: Arc<Rebuilds>,
    pub(crate) own: LocalIdentity,
    pub(crate) runs: Arc<Runs>,
    /// Whether an initialized node has contacted this one.
    pub(crate) was_contacted: Arc<AtomicBool>,
    pub(crate) observer: Arc<dyn Observer>,
    pub(crate) senders: Senders,
    pub(crate) authority: Option<Arc<dyn Authority>>,
    pub(crate) unknown_callers: UnknownCallers,
}

#[async_trait]
impl PeerHandler for Dispatcher {
    fn thresholds(&self) -> Thresholds {
        self.own.thresholds
    }

    fn accept_hello(&self, hello: &Hello) -> Result<Hello, Answer> {
        self.admit(hello)?;
        self.group.transport.peer_restarted(hello);
        Ok((self.own.hello)())
    }

    fn accept_greeting(&self, greeting: &Greeting) -> Result<Greeting, Answer> {
        let hello = &greeting.hello;
        self.admit(hello)?;
        self.runs.check_runs(greeting, None).map_err(|refusal| match refusal {
            Refusal::Late => Answer::Refused(refusal.reason(hello.node_id)),
            Refusal::Outdated => Answer::Outdated(refusal.reason(hello.node_id)),
        })?;
        self.group.transport.peer_restarted(hello);
        Ok(self.runs.greeting((self.own.hello)()))
    }

    async fn call(&self, from: NodeId, call: Call) -> Answer {
        if !self.group.replica.is_member(from)
            && let Some(refusal) = Box::pin(self.refusal(from, &call)).await
        {
            return refusal;
        }
        match call {
            Call::Hello(_) => Answer::Hello((self.own.hello)()),
            Call::Greeting(greeting) => {
                self.accept_greeting(&greeting).map_or_else(|refusal| refusal, Answer::Greeting)
            }
            Call::Outdated { reason } => {
                self.runs.on_notice(from, &reason);
                Answer::Ack
            }
            Call::WithThresholds { .. } => Answer::Refused("the handshake is over".to_owned()),
            Call::Latency => {
                Answer::Latency(self.latencies.report(&self.group, self.clock_check.trust().0))
            }
            Call::Members => Answer::Members(self.group.replica.members()),
            Call::AuthorityKey { fingerprint } => Answer::AuthorityKey(
                authority::serve_key(&self.group, self.authority.clone(), from, fingerprint).await,
            ),
            Call::Raft { shard, .. }
            | Call::Forward { shard, .. }
            | Call::ForwardAfter { shard, .. }
            | Call::ForwardDeferred { shard, .. }
            | Call::ReadIndex { shard, .. }
            | Call::Typing { shard, .. }
            | Call::ChangeNodes { shard, .. }
            | Call::Health { shard }
            | Call::State { shard, .. }
            | Call::Traced { shard, .. }
            | Call::NodeHistory { shard }
            | Call::Rejoin { shard, .. }
            | Call::StorePart { shard, .. }
            | Call::ExtendPart { shard, .. }
            | Call::FetchPart { shard, .. }
            | Call::Filled { shard, .. }
            | Call::Bucket { shard, .. }
            | Call::Live { shard, .. }
            | Call::Text { shard, .. }
                if shard != self.group.shard =>
            {
                Answer::Refused(format!("shard {} is not on this node", shard.0))
            }
            Call::Raft { .. } if fitness::refuses_log(&self.group, &self.disks) => {
                Answer::Refused(Unfit::DiskFull.to_string())
            }
            Call::Raft { message, .. } => {
                Answer::Raft(self.group.replica.handle(&message).await.into())
            }
            Call::Forward { origin, ttl_ms, commands, .. } => Answer::Forward(
                self.senders.propose(from, origin, None, commands, due(ttl_ms, false)).await,
            ),
            Call::ForwardAfter { origin, after, ttl_ms, commands, .. } => Answer::Forward(
                self.senders.propose(from, origin, Some(after), commands, due(ttl_ms, false)).await,
            ),
            Call::ForwardDeferred { origin, after, ttl_ms, commands, .. } => Answer::Forward(
                self.senders.propose(from, origin, after, commands, due(ttl_ms, true)).await,
            ),
            Call::ReadIndex { ttl_ms, .. } => Answer::ReadIndex(
                self.read_index.confirm(deadline(ttl_ms)).await.map_err(|error| match error {
                    ProposeError::NotLeader(other) => LeaderError::NotLeader(other),
                    _ => LeaderError::Unknown,
                }),
            ),
            Call::Health { .. } => {
                // A node that receives a snapshot manages its own disk space, and must not stop the others' writes.
                let space = self
                    .disks
                    .of_any(self.group.node_id)
                    .filter(|_| self.group.replica.incoming().is_none());
                Answer::Health(self.digests.health(&self.group.replica, space))
            }
            Call::State { min_index, offset, .. } => {
                let replica = &self.group.replica;
                let part = repair::part(replica.outgoing(), from, (min_index, offset)).await;
                Answer::State(part.map(|bytes| SnapshotChunk { bytes, elected: replica.elected() }))
            }
            Call::Rejoin { request, .. } => {
                let granted = rejoin::grant(&self.group, self.authority.clone(), from, request);
                Box::pin(granted).await.map_or_else(Answer::Refused, Answer::Granted)
            }
            Call::StorePart { name, part, bytes, .. } => {
                self.transfer.receive_part(name, part, None, bytes).await
            }
            Call::ExtendPart { name, part, shorter, rest, .. } => {
                self.transfer.receive_part(name, part, Some(shorter), rest).await
            }
            Call::FetchPart { name, part, .. } => self.transfer.serve_part(name, part).await,
            Call::Filled { index, ttl_ms, .. } => Answer::Filled(
                members::await_replicated(&self.files, index, deadline(ttl_ms)).await,
            ),
            Call::Bucket { call, .. } => {
                Answer::Bucket(Box::pin(peers::answer(&self.group, &self.files, *call)).await)
            }
            Call::Live { applied, events, .. } => {
                live::on_peer_events(&self.group, Arc::clone(&self.observer), applied, events).await
            }
            Call::Text { applied, message, request, .. } => {
                live::on_text_request(
                    &self.group,
                    Arc::clone(&self.observer),
                    applied,
                    message,
                    request,
                )
                .await
            }
            Call::Rebuilding => Answer::Rebuilding(self.rebuilds.is_flag_up()),
            Call::RedeemLink { secret } => Answer::Link(self.observer.redeem_link(&secret)),
            Call::Usage => Answer::Usage(self.observer.usage().into()),
            Call::NodeHistory { .. } => Answer::NodeHistory(NodeHistory::of(&self.group)),
            Call::Traced { requests, .. } => {
                self.traces.on_peer_traces(&requests);
                Answer::Ack
            }
            Call::Unused => Answer::Refused("an unknown call".to_owned()),
            Call::Claims(claims) => {
                for claim in claims {
                    self.observer.device_claimed(&claim.user, &claim.device, claim.time);
                }
                Answer::Claimed
            }
            Call::AskOnline { users } | Call::AskForeground { users }
                if users.len() > MAX_USERS_PER_CALL =>
            {
                Answer::Refused("too many users".to_owned())
            }
            Call::AskOnline { users } => Answer::Online(self.observer.asked_online(from, &users)),
            Call::AskForeground { users } => Answer::Foreground(self.observer.in_foreground(users)),
            Call::Online { users } => {
                self.observer.peer_online(from, users);
                Answer::Ack
            }
            Call::ChangeNodes { ttl_ms, change, .. } => {
                if let NodeChange::Move { node, peer_addr } = &change
                    && *node == from
                {
                    self.group.transport.record_moved(from, peer_addr);
                }
                Answer::NodesChanged(self.membership.execute(change, deadline(ttl_ms)).await)
            }
            Call::Removed { reason } => {
                self.group.transport.removal().on_notice(from, &reason);
                Answer::Ack
            }
            Call::Typing { applied, conversation, user, .. } => {
                // The conversation may be newer than what this node has applied.
                if self
                    .group
                    .replica
                    .wait_applied(applied, self.group.deadline(NOTIFY_TIMEOUT))
                    .await
                {
                    self.typing(conversation, &user).await;
                }
                Answer::Ack
            }
        }
    }
}

impl Dispatcher {
    /// Why a node that this node's membership lacks may not make this call.
    async fn refusal(&self, from: NodeId, call: &Call) -> Option<Answer> {
        if self.group.replica.has_left(from) && !matches!(call, Call::Members) {
            return Some(Answer::Removed(removal_reason(from)));
        }
        let needed = Standing::needed_for(call, from);
        let is_allowed = self.unknown_callers.has(&self.group, from, needed).await;
        (!is_allowed).then(|| Answer::Refused(format!("node {from} is not a member")))
    }

    /// Refuses a node that has left, or runs on another data folder than the one that joined.
    fn admit(&self, hello: &Hello) -> Result<(), Answer> {
        self.was_contacted.fetch_or(hello.initialized, Ordering::Relaxed);
        if self.group.replica.has_left(hello.node_id) {
            self.group.transport.removal().refused(hello);
            return Err(Answer::Removed(removal_reason(hello.node_id)));
        }
        check_store(self.group.replica.members().get(&hello.node_id), hello)
            .map_err(Answer::Refused)
    }

    /// Delivers a typing indicator, or drops it if the members cannot be determined now.
    async fn typing(&self, conversation: ConversationId, user: &UserId) {
        let (store, id) = (self.group.store().clone(), conversation.clone());
        let (observer, typist) = (Arc::clone(&self.observer), user.clone());
        let audience = move |view: &View<'_>| observer.typing_audience(view, &id, &typist);
        let cached = store.view_if_cached(|view| {
            view.has_few_members(&conversation)?.then(|| audience(view)).transpose()
        });
        let members = match cached {
            None => host::run_blocking(move || store.try_view(audience)?.ok()).await.ok().flatten(),
            cached => cached,
        };
        if let Some(members) = members {
            self.observer.typing(&conversation, user, &members);
        }
    }
}

fn deadline(ttl_ms: u64) -> Instant {
    Instant::now() + Duration::from_millis(ttl_ms).min(MAX_TTL)
}

fn due(ttl_ms: u64, is_lazy: bool) -> Due {
    Due::at_leader(deadline(ttl_ms), is_lazy)
}

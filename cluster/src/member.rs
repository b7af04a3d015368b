//! Answering peers.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use roost_raft::{NodeId, ProposeError, host};
use roost_storage::model::{ConversationId, UserId};
use roost_storage::store::Thresholds;
use tokio::time::Instant;

use crate::files::{members, transfer};
use crate::forward::{Route, Senders};
use crate::mending::{Lent, StatePart};
use crate::newcomer::Past;
use crate::presence::{MAX_USERS_PER_CALL, TELL_TIMEOUT};
use crate::runs::{Greeting, Refusal, Runs};
use crate::succession::{self, Authority};
use crate::transport::{Answers, Own, check_store};
use crate::wire::{Answer, Call, Declined, Hello};
use crate::{NodeChange, Observer, Unfit, authority, fitness, latency, nodes, removal, traces};

/// Longest deadline that a peer may ask for.
const MAX_TTL: Duration = Duration::from_secs(60);

/// What this node answers its peers.
pub(crate) struct Member {
    pub(crate) route: Arc<Route>,
    pub(crate) own: Own,
    pub(crate) runs: Arc<Runs>,
    /// Whether a node that has Raft state has greeted this one.
    pub(crate) is_called: Arc<AtomicBool>,
    pub(crate) observer: Arc<dyn Observer>,
    pub(crate) senders: Senders,
    pub(crate) lent: Lent,
    pub(crate) authority: Option<Arc<dyn Authority>>,
}

#[async_trait]
impl Answers for Member {
    fn thresholds(&self) -> Thresholds {
        self.own.thresholds
    }

    fn greeted(&self, hello: &Hello) -> Result<Hello, Answer> {
        self.admit(hello)?;
        self.route.transport.peer_restarted(hello);
        Ok((self.own.hello)())
    }

    fn greeted_with_runs(&self, greeting: &Greeting) -> Result<Greeting, Answer> {
        let hello = &greeting.hello;
        self.admit(hello)?;
        self.runs.judge(greeting).map_err(|refusal| match refusal {
            Refusal::Late => Answer::Refused(refusal.reason(hello.node_id)),
            Refusal::Outdated => Answer::Outdated(refusal.reason(hello.node_id)),
        })?;
        self.route.transport.peer_restarted(hello);
        Ok(self.runs.greeting((self.own.hello)()))
    }

    async fn call(&self, from: NodeId, call: Call) -> Answer {
        if self.route.replica.has_left(from) && !matches!(call, Call::Members) {
            return Answer::Removed(removal::reason(from));
        }
        match call {
            Call::Hello(_) => Answer::Hello((self.own.hello)()),
            Call::Greeting(greeting) => {
                self.greeted_with_runs(&greeting).map_or_else(|refusal| refusal, Answer::Greeting)
            }
            Call::Outdated { reason } => {
                self.runs.told(from, &reason);
                Answer::Heard
            }
            Call::WithThresholds { .. } => Answer::Refused("the handshake is over".to_owned()),
            Call::Latency => Answer::Latency(latency::report(&self.route)),
            Call::Members => Answer::Members(self.route.replica.members()),
            Call::AuthorityKey { fingerprint } => Answer::AuthorityKey(
                authority::give_key(&self.route, self.authority.clone(), from, fingerprint).await,
            ),
            Call::Raft { shard, .. }
            | Call::Forward { shard, .. }
            | Call::ReadIndex { shard, .. }
            | Call::Typing { shard, .. }
            | Call::ChangeNodes { shard, .. }
            | Call::Standing { shard }
            | Call::State { shard, .. }
            | Call::Traced { shard, .. }
            | Call::Past { shard }
            | Call::Succeed { shard, .. }
            | Call::StorePart { shard, .. }
            | Call::FetchPart { shard, .. }
            | Call::Filled { shard, .. }
            | Call::Live { shard, .. }
                if shard != self.route.shard =>
            {
                Answer::Refused(format!("shard {} is not on this node", shard.0))
            }
            Call::Raft { .. } if fitness::refuses_log(&self.route) => {
                Answer::Refused(Unfit::DiskFull.to_string())
            }
            Call::Raft { message, .. } => {
                Answer::Raft(self.route.replica.handle(&message).await.into())
            }
            Call::Forward { origin, ttl_ms, commands, .. } => Answer::Forward(
                self.senders
                    .forwarded(&self.route.proposer, from, origin, commands, deadline(ttl_ms))
                    .await,
            ),
            Call::ReadIndex { ttl_ms, .. } => {
                Answer::ReadIndex(self.route.read_point(deadline(ttl_ms)).await.map_err(|error| {
                    match error {
                        ProposeError::NotLeader(other) => Declined::NotLeader(other),
                        _ => Declined::Unknown,
                    }
                }))
            }
            Call::Standing { .. } => {
                // Each node asks so every few seconds.
                self.lent.tidy();
                Answer::Standing(self.route.upkeep.standing(&self.route.replica))
            }
            Call::State { least, offset, .. } => {
                let replica = &self.route.replica;
                let part = self.lent.part(replica.store(), from, (least, offset)).await;
                Answer::State(part.map(|bytes| StatePart { bytes, elected: replica.elected() }))
            }
            Call::Succeed { wish, .. } => {
                let granted = succession::grant(&self.route, self.authority.clone(), from, wish);
                Box::pin(granted).await.map_or_else(Answer::Refused, Answer::Granted)
            }
            Call::StorePart { name, part, bytes, .. } => {
                transfer::take(&self.route, name, part, bytes).await
            }
            Call::FetchPart { name, part, .. } => transfer::give(&self.route, name, part).await,
            Call::Filled { index, ttl_ms, .. } => {
                Answer::Filled(members::fills(&self.route, index, deadline(ttl_ms)).await)
            }
            Call::Live { applied, events, .. } => {
                crate::live::told(&self.route, Arc::clone(&self.observer), applied, events).await
            }
            Call::Past { .. } => Answer::Past(Past::of(&self.route)),
            Call::Traced { requests, .. } => {
                traces::told(&self.route, &requests);
                Answer::Heard
            }
            Call::Claim { user, device, time } => {
                self.observer.device_claimed(&user, &device, time);
                Answer::Claimed
            }
            Call::Claims(claims) => {
                for claim in claims {
                    self.observer.device_claimed(&claim.user, &claim.device, claim.time);
                }
                Answer::Claimed
            }
            Call::AskOnline { users } if users.len() > MAX_USERS_PER_CALL => {
                Answer::Refused("too many users".to_owned())
            }
            Call::AskOnline { users } => Answer::Online(self.observer.asked_online(from, &users)),
            Call::Online { users } => {
                self.observer.peer_online(from, users);
                Answer::Heard
            }
            Call::ChangeNodes { ttl_ms, change, .. } => {
                if let NodeChange::Move { node, peer_addr } = &change
                    && *node == from
                {
                    self.route.transport.note_moved(from, peer_addr);
                }
                Answer::NodesChanged(nodes::carry_out(&self.route, change, deadline(ttl_ms)).await)
            }
            Call::Removed { reason } => {
                self.route.transport.removal().told(from, &reason);
                Answer::Heard
            }
            Call::Typing { applied, conversation, user, .. } => {
                // The conversation may be newer than what this node has applied.
                if self.route.replica.wait_applied(applied, self.route.deadline(TELL_TIMEOUT)).await
                {
                    self.typing(conversation, &user).await;
                }
                Answer::Heard
            }
        }
    }
}

impl Member {
    /// Refuses a node that has left, or runs on another data folder than the one that joined.
    fn admit(&self, hello: &Hello) -> Result<(), Answer> {
        self.is_called.fetch_or(hello.initialized, Ordering::Relaxed);
        if self.route.replica.has_left(hello.node_id) {
            self.route.transport.removal().refused(hello);
            return Err(Answer::Removed(removal::reason(hello.node_id)));
        }
        check_store(self.route.replica.members().get(&hello.node_id), hello)
            .map_err(Answer::Refused)
    }

    /// Passes on that a user is typing, unless the members can't be told now: then it is forgotten.
    async fn typing(&self, conversation: ConversationId, user: &UserId) {
        let (store, id) = (self.route.replica.store().clone(), conversation.clone());
        let (observer, typist) = (Arc::clone(&self.observer), user.clone());
        let found = host::blocking(move || {
            Ok::<_, io::Error>(store.try_view(|view| observer.typing_audience(view, &id, &typist)))
        });
        if let Ok(Some(Ok(members))) = found.await {
            self.observer.typing(&conversation, user, &members);
        }
    }
}

fn deadline(ttl_ms: u64) -> Instant {
    Instant::now() + Duration::from_millis(ttl_ms).min(MAX_TTL)
}

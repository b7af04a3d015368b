//! Who is connected, between nodes: soft state, never in the log.
//!
//! A node asks the others about users that its clients want to know of. Whoever is asked answers at
//! once, and tells the asking node of changes for a while; what gets lost is found by asking again.
//! That a user is typing is told to all, once, and forgotten.

use std::time::Duration;

use roost_raft::{MemberNode, NodeId};
use roost_storage::limits::{MAX_DEVICES_PER_USER, MAX_ID_BYTES};
use roost_storage::model::{ConversationId, DeviceId, DeviceKind, UserId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::Cluster;
use crate::forward::Route;
use crate::wire::{Answer, Call, MAX_FRAME_BYTES};

/// Most users that one call between nodes may name.
pub const MAX_USERS_PER_CALL: usize = 1_000;
/// How long a peer may take to be told something.
pub(crate) const TELL_TIMEOUT: Duration = Duration::from_secs(1);

const _: () =
    assert!(MAX_USERS_PER_CALL * MAX_DEVICES_PER_USER * (MAX_ID_BYTES + 16) <= MAX_FRAME_BYTES);

/// A device that is connected to a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnlineDevice {
    /// Which.
    pub device: DeviceId,
    /// What it is.
    pub kind: DeviceKind,
    /// Since when, in milliseconds since the Unix epoch, by its node's clock.
    pub since_ms: u64,
}

/// All devices of a user that are connected to a node; perhaps none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnlineUser {
    /// Whose.
    pub user: UserId,
    /// Which.
    pub devices: Vec<OnlineDevice>,
}

/// A peer that could not be asked or told in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the peer does not respond")]
pub struct Silent;

/// The members besides this node.
pub(crate) fn others(route: &Route) -> impl Iterator<Item = (NodeId, MemberNode)> + use<> {
    let own = route.node_id;
    route.replica.members().into_iter().filter(move |(id, _)| *id != own)
}

impl Cluster {
    /// The members besides this node.
    pub fn peers(&self) -> Vec<NodeId> {
        others(&self.inner.route).map(|(id, _)| id).collect()
    }

    /// Asks a peer which devices of these users, [`MAX_USERS_PER_CALL`] at most, are connected to
    /// it. It leaves out users without any, and tells this node of changes for a while.
    ///
    /// # Errors
    /// [`Silent`] if no answer comes by the deadline.
    pub async fn ask_online(
        &self,
        peer: NodeId,
        users: Vec<UserId>,
        deadline: Instant,
    ) -> Result<Vec<OnlineUser>, Silent> {
        match self.tell(peer, &Call::AskOnline { users }, deadline).await? {
            Answer::Online(users) => Ok(users),
            _ => Err(Silent),
        }
    }

    /// Tells a peer which devices of these users are connected here now.
    ///
    /// # Errors
    /// [`Silent`] if it is not known to have heard.
    pub async fn tell_online(&self, peer: NodeId, users: Vec<OnlineUser>) -> Result<(), Silent> {
        let deadline = self.inner.route.deadline(TELL_TIMEOUT);
        match self.tell(peer, &Call::Online { users }, deadline).await? {
            Answer::Heard => Ok(()),
            _ => Err(Silent),
        }
    }

    /// Tells a peer that a user is typing.
    ///
    /// # Errors
    /// [`Silent`] if it is not known to have heard.
    pub async fn tell_typing(
        &self,
        peer: NodeId,
        conversation: ConversationId,
        user: UserId,
    ) -> Result<(), Silent> {
        let (shard, applied) = (self.inner.route.shard, self.applied());
        let call = Call::Typing { shard, applied, conversation, user };
        self.tell(peer, &call, self.inner.route.deadline(TELL_TIMEOUT)).await.map(drop)
    }

    pub(crate) async fn tell(
        &self,
        peer: NodeId,
        call: &Call,
        deadline: Instant,
    ) -> Result<Answer, Silent> {
        let route = &self.inner.route;
        let is_lost = || route.upkeep.peers().get(&peer).is_some_and(|it| !it.reached);
        if route.replica.is_replica(peer) && is_lost() {
            // It has no clients then, and nobody's presence or typing is to wait for it.
            return Err(Silent);
        }
        let member = route.replica.members().remove(&peer);
        route.transport.call(peer, member.as_ref(), call, deadline).await.map_err(|_| Silent)
    }
}

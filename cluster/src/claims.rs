//! Device claims: best-effort notices that a device has connected to this node, so that peers close its older session.
//!
//! Each peer has one call in flight, and claims that arrive meanwhile form the next. A wave of reconnects thus costs few
//! calls, and a slow or dead peer costs one task and a bounded queue.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::{NodeId, host};

use crate::group::Group;
use crate::wire::{Call, Claim};

/// How long a call may take.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(2);
/// Claims in one call, at most.
const MAX_PER_CALL: usize = 1_000;
/// Claims that wait for one peer, at most; past that the oldest are dropped.
const MAX_WAITING: usize = 32 * MAX_PER_CALL;

/// The pending claims for each peer. A peer has an entry exactly while a task sends to it.
#[derive(Default)]
struct Queues(Mutex<BTreeMap<NodeId, VecDeque<Claim>>>);

impl Queues {
    /// Queues a claim. Returns whether a sender task must be started for that peer.
    fn add(&self, peer: NodeId, claim: Claim) -> bool {
        let mut peers = self.0.lock();
        let is_first = !peers.contains_key(&peer);
        let waiting = peers.entry(peer).or_default();
        if waiting.len() >= MAX_WAITING {
            waiting.pop_front();
        }
        waiting.push_back(claim);
        is_first
    }

    /// The next call's claims; after `None` the task must end.
    fn next(&self, peer: NodeId) -> Option<Vec<Claim>> {
        let mut peers = self.0.lock();
        let waiting = peers.get_mut(&peer)?;
        if waiting.is_empty() {
            peers.remove(&peer);
            return None;
        }
        Some(waiting.drain(..waiting.len().min(MAX_PER_CALL)).collect())
    }
}

/// Sends this node's claims.
pub(crate) struct Claims {
    group: Group,
    queues: Queues,
}

impl Claims {
    pub(crate) fn new(group: Group) -> Self {
        Self { group, queues: Queues::default() }
    }

    /// Sends a claim to all peers.
    pub(crate) fn broadcast(self: &Arc<Self>, claim: &Claim) {
        for (peer, _) in self.group.peers() {
            if self.queues.add(peer, claim.clone()) {
                host::spawn(self.clone().send(peer));
            }
        }
    }

    async fn send(self: Arc<Self>, peer: NodeId) {
        while let Some(claims) = self.queues.next(peer) {
            let Some(member) = self.group.replica.members().remove(&peer) else { continue };
            let deadline = self.group.deadline(CLAIM_TIMEOUT);
            let call = Call::Claims(claims);
            // A peer that cannot be reached serves no device that anybody could use.
            drop(self.group.transport.call(peer, Some(&member), &call, deadline).await);
        }
    }
}

#[cfg(test)]
mod tests {
    use roost_storage::model::{DeviceId, UserId};

    use super::*;
    use crate::wire::ClaimTime;

    #[test]
    fn claims_for_a_busy_peer_share_calls_and_the_oldest_are_dropped() {
        let claims = Queues::default();
        let (user, device) = (UserId::new("bob").unwrap(), DeviceId::new("web").unwrap());
        let add = |count| {
            let time = ClaimTime { term: 1, count };
            claims.add(2, Claim { user: user.clone(), device: device.clone(), time })
        };
        assert!(add(0));
        assert_eq!(claims.next(2).unwrap().len(), 1);
        assert!(!(1..=MAX_WAITING as u64 + 5).any(add), "its task is still sending");
        let calls: Vec<_> = std::iter::from_fn(|| claims.next(2)).collect();
        assert_eq!((calls.len(), calls[0][0].time.count), (MAX_WAITING / MAX_PER_CALL, 6));
        assert!(add(0), "its task has ended");
    }
}

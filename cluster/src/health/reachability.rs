//! Which peers this node reaches. It logs one line when a peer or the quorum is lost, and one when it is back.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::NodeId;
use roost_storage::Gather as _;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::group::Group;

/// How long a peer may be silent before it counts as lost: a restart may be shorter.
const LOST_AFTER: Duration = Duration::from_secs(3);

/// A peer's status as seen from this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// Whether it answers.
    pub reached: bool,
    /// By how many milliseconds its clock was ahead when they were last compared.
    pub clock_ahead_ms: Option<i64>,
}

/// Which peers answer this node.
#[derive(Default)]
pub(crate) struct Reachability(Mutex<Peers>);

#[derive(Default)]
struct Peers {
    /// By how many milliseconds each one's clock is ahead of this node's.
    ahead_ms: BTreeMap<NodeId, i64>,
    /// The time of each peer's last response, or of the first probe.
    last_response: BTreeMap<NodeId, Instant>,
    lost: BTreeSet<NodeId>,
    no_majority: bool,
}

impl Reachability {
    /// The status of each peer.
    pub(crate) fn peers(&self) -> BTreeMap<NodeId, PeerStatus> {
        let seen = self.0.lock();
        let status = |&peer| {
            let reached = !seen.lost.contains(&peer);
            (peer, PeerStatus { reached, clock_ahead_ms: seen.ahead_ms.get(&peer).copied() })
        };
        seen.last_response.keys().map(status).gather()
    }

    /// Whether a peer has been silent for a while.
    pub(crate) fn is_lost(&self, peer: NodeId) -> bool {
        self.0.lock().lost.contains(&peer)
    }

    /// Records one poll of all peers. Returns whether to poll again soon, because a peer is silent but not yet
    /// considered lost.
    pub(crate) fn update(
        &self,
        group: &Group,
        voters: &BTreeSet<NodeId>,
        answers: &BTreeMap<NodeId, Result<(), String>>,
        ahead_ms: BTreeMap<NodeId, i64>,
    ) -> bool {
        let peers = &mut *self.0.lock();
        peers.ahead_ms = ahead_ms;
        let now = Instant::now();
        // Forget former members.
        peers.last_response.retain(|peer, _| answers.contains_key(peer));
        peers.lost.retain(|peer| answers.contains_key(peer));
        let mut in_doubt = false;
        for (&peer, answer) in answers {
            let received = peers.last_response.entry(peer).or_insert(now);
            match answer {
                Ok(()) => {
                    *received = now;
                    if peers.lost.remove(&peer) {
                        tracing::info!("node {peer} is reachable again");
                    }
                }
                Err(why) if now - *received >= group.timing().scale(LOST_AFTER) => {
                    if peers.lost.insert(peer) {
                        tracing::warn!("node {peer} is unreachable: {why}");
                    }
                }
                Err(_) => in_doubt = true,
            }
        }
        peers.count(group.node_id, voters);
        in_doubt
    }
}

impl Peers {
    fn count(&mut self, own: NodeId, voters: &BTreeSet<NodeId>) {
        let reached = voters.difference(&self.lost).count();
        let no_majority = voters.contains(&own) && reached * 2 <= voters.len();
        let all = voters.len();
        if no_majority && !self.no_majority {
            tracing::error!(
                "quorum lost: this node reaches {reached} of {all} nodes, including itself. It cannot \
                 accept writes until more are reachable"
            );
        } else if self.no_majority && !no_majority {
            tracing::info!("quorum restored: this node reaches {reached} of {all} nodes");
        }
        self.no_majority = no_majority;
    }
}

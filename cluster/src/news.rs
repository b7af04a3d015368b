//! What changed in the cluster, for whoever reads this node's log: a new leader, a peer that is lost or back, a majority
//! that is lost or back. One line each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;

use roost_raft::{NodeId, Role};
use tokio::time::Instant;

use crate::Inner;
use crate::forward::Route;

/// How long a peer may be silent before it counts as lost: a restart may be shorter.
const LOST_AFTER: Duration = Duration::from_secs(3);
/// How long a wait for a new leader lasts before the node is looked at again.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// Says who leads, each time that it is another one; runs until the node is gone or has stopped.
pub(crate) async fn leaders(node: Weak<Inner>) {
    let mut known = None;
    loop {
        let Some(inner) = node.upgrade() else { return };
        let route = inner.route.clone();
        drop(inner);
        let another = |leader| Some(leader) != known;
        let leader = route.replica.wait_leader(another, Instant::now() + LOOK_EVERY).await;
        let status = route.replica.status();
        if status.role == Role::Stopped {
            return;
        }
        if let Some(leader) = leader {
            let own = if leader == route.node_id { " (this node)" } else { "" };
            tracing::info!(term = status.term, "the leader is node {leader}{own}");
            known = Some(leader);
        }
    }
}

/// Which peers answer this node.
#[derive(Default)]
pub(crate) struct Peers {
    /// When each answered last, or was asked first.
    heard: BTreeMap<NodeId, Instant>,
    lost: BTreeSet<NodeId>,
    no_majority: bool,
}

impl Peers {
    /// Whether each one answers.
    pub(crate) fn reached(&self) -> impl Iterator<Item = (NodeId, bool)> {
        self.heard.keys().map(|peer| (*peer, !self.lost.contains(peer)))
    }

    /// Takes the outcome of one look at all other members. Says whether the next one should come soon: somebody is
    /// silent, and not yet lost.
    pub(crate) fn looked(
        &mut self,
        route: &Route,
        voters: &BTreeSet<NodeId>,
        answers: &BTreeMap<NodeId, Result<(), String>>,
    ) -> bool {
        let now = Instant::now();
        // Who is no member any more is nobody's loss.
        self.heard.retain(|peer, _| answers.contains_key(peer));
        self.lost.retain(|peer| answers.contains_key(peer));
        let mut in_doubt = false;
        for (&peer, answer) in answers {
            let heard = self.heard.entry(peer).or_insert(now);
            match answer {
                Ok(()) => {
                    *heard = now;
                    if self.lost.remove(&peer) {
                        tracing::info!("node {peer} is reachable again");
                    }
                }
                Err(why) if now - *heard >= route.timing().scale(LOST_AFTER) => {
                    if self.lost.insert(peer) {
                        tracing::warn!("node {peer} is unreachable: {why}");
                    }
                }
                Err(_) => in_doubt = true,
            }
        }
        self.count(route.node_id, voters);
        in_doubt
    }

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

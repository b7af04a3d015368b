//! Whether this node campaigns for leadership.
//!
//! A node that is unfit to lead does not campaign, so that another is elected. But it may be the only one that can win,
//! since a candidate needs every committed entry and a reachable majority. Repeated vote requests show that peers have
//! no working leader, so after a while this node campaigns too.

use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::Raft;
use tokio::time::Instant;

use super::Replica;
use crate::state_machine::StateMachine;
use crate::timing::Timing;
use crate::types::{NodeId, TypeConfig};

/// How long peers may request votes without success before an unfit node campaigns too. Peers that have not asked for
/// this long have a leader.
const ASIDE_FOR: Duration = Duration::from_secs(3);

/// The state that decides whether a node campaigns.
#[derive(Debug)]
pub(super) struct Standing {
    /// [`ASIDE_FOR`], scaled.
    aside_for: Duration,
    is_aside: bool,
    /// When others began to ask for votes, and when they did last.
    asked: Option<(Instant, Instant)>,
}

impl Standing {
    pub(super) fn new(timing: Timing) -> Self {
        Self { aside_for: timing.scale(ASIDE_FOR), is_aside: false, asked: None }
    }

    fn asked(&mut self, now: Instant) {
        let since = self.asked.filter(|(_, last)| now - *last < self.aside_for);
        self.asked = Some((since.map_or(now, |(first, _)| first), now));
    }

    fn stands(&self, now: Instant) -> bool {
        let in_vain = |(first, last): (Instant, Instant)| {
            last - first >= self.aside_for && now - last < self.aside_for
        };
        !self.is_aside || self.asked.is_some_and(in_vain)
    }

    fn tell(&self, raft: &Raft<TypeConfig, StateMachine>, now: Instant) {
        raft.runtime_config().elect(self.stands(now));
    }
}

impl Replica {
    /// This node's ID.
    pub fn node_id(&self) -> NodeId {
        self.options.node_id
    }

    /// This node's timers.
    pub fn timing(&self) -> Timing {
        self.options.timing
    }

    /// Whether this node stands for election only when no other can win.
    pub fn avoids_leading(&self) -> bool {
        self.options.avoid_leading
    }

    /// Notes whether a peer avoids leading: this node does not let such a one go first.
    pub fn note_avoiding(&self, peer: NodeId, avoids_leading: bool) {
        let avoiding = &mut self.precedence.lock().avoiding;
        if avoids_leading {
            avoiding.insert(peer);
        } else {
            avoiding.remove(&peer);
        }
    }

    /// Sets whether this node refrains from campaigning while another can win. It still votes, and a leader keeps
    /// leading.
    pub fn stand_aside(&self, aside: bool) {
        let (mut standing, now) = (self.standing.lock(), Instant::now());
        standing.is_aside = aside;
        standing.tell(&self.raft, now);
    }

    /// Hands leadership to the given member, if this node leads. If nobody takes over, an ordinary election follows.
    pub fn transfer_leader(&self, to: NodeId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if to != self.node_id() {
                // A stopped replica has nothing to hand over.
                let _ = self.raft.trigger().transfer_leader(to).await;
            }
        })
    }

    /// Notes that another node asks for votes.
    pub(super) fn asked_for_vote(&self) {
        let (mut standing, now) = (self.standing.lock(), Instant::now());
        standing.asked(now);
        standing.tell(&self.raft, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_stands_aside_until_others_have_asked_in_vain() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut standing = Standing { is_aside: true, ..Standing::new(Timing::default()) };
        for ms in [0, 1_100, 2_200] {
            standing.asked(at(ms));
            assert!(!standing.stands(at(ms)), "{ms}");
        }
        standing.asked(at(3_300));
        assert!(standing.stands(at(3_300)) && standing.stands(at(6_200)));
        // They have a leader.
        assert!(!standing.stands(at(6_300)));
        standing.asked(at(9_000));
        assert!(!standing.stands(at(9_000)));
        standing.is_aside = false;
        assert!(standing.stands(at(9_000)));
    }
}

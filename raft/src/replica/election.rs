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
const ABSTAIN_TIMEOUT: Duration = Duration::from_secs(3);

/// The state that decides whether a node campaigns.
#[derive(Debug)]
pub(super) struct Candidacy {
    /// [`ABSTAIN_TIMEOUT`], scaled.
    abstain_timeout: Duration,
    is_abstaining: bool,
    /// The times of the first and the latest vote request from peers.
    asked: Option<(Instant, Instant)>,
}

impl Candidacy {
    pub(super) fn new(timing: Timing) -> Self {
        Self { abstain_timeout: timing.scale(ABSTAIN_TIMEOUT), is_abstaining: false, asked: None }
    }

    fn asked(&mut self, now: Instant) {
        let since = self.asked.filter(|(_, last)| now - *last < self.abstain_timeout);
        self.asked = Some((since.map_or(now, |(first, _)| first), now));
    }

    fn may_campaign(&self, now: Instant) -> bool {
        let peers_are_leaderless = |(first, last): (Instant, Instant)| {
            last - first >= self.abstain_timeout && now - last < self.abstain_timeout
        };
        !self.is_abstaining || self.asked.is_some_and(peers_are_leaderless)
    }

    fn apply_to(&self, raft: &Raft<TypeConfig, StateMachine>, now: Instant) {
        raft.runtime_config().elect(self.may_campaign(now));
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

    /// Records whether a peer avoids leading. This node does not defer to such a peer in elections.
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
        let (mut candidacy, now) = (self.candidacy.lock(), Instant::now());
        candidacy.is_abstaining = aside;
        candidacy.apply_to(&self.raft, now);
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

    /// Records a peer's vote request.
    pub(super) fn record_vote_request(&self) {
        let (mut candidacy, now) = (self.candidacy.lock(), Instant::now());
        candidacy.asked(now);
        candidacy.apply_to(&self.raft, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_stands_aside_until_others_have_asked_in_vain() {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let mut candidacy = Candidacy { is_abstaining: true, ..Candidacy::new(Timing::default()) };
        for ms in [0, 1_100, 2_200] {
            candidacy.asked(at(ms));
            assert!(!candidacy.may_campaign(at(ms)), "{ms}");
        }
        candidacy.asked(at(3_300));
        assert!(candidacy.may_campaign(at(3_300)) && candidacy.may_campaign(at(6_200)));
        // They have a leader.
        assert!(!candidacy.may_campaign(at(6_300)));
        candidacy.asked(at(9_000));
        assert!(!candidacy.may_campaign(at(9_000)));
        candidacy.is_abstaining = false;
        assert!(candidacy.may_campaign(at(9_000)));
    }
}

//! Tie-breaking when several nodes could win an election.
//!
//! Both rules only make a node ignore pre-votes that it was granted, so they cannot affect safety, and peers need not
//! know them.
//!
//! - Two nodes whose pre-vote requests cross would both become candidates and split the vote, as is usual on a slow
//!   link. The one with the higher ID skips its round.
//! - A node that avoids leading counts a peer's pre-vote only after that peer has granted or requested them for several
//!   election timeouts. The peer had no leader for all that time, so no other node can win.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use crate::replica::ReplicaOptions;
use crate::types::NodeId;

/// How long the other nodes have priority, in maximum election timeouts. A node may pause for three between rounds.
const DEFER_TIMEOUTS: u32 = 4;

/// A node's pre-vote history.
#[derive(Debug)]
pub(crate) struct Precedence {
    own_id: NodeId,
    avoids_leading: bool,
    timeout: Duration,
    /// Peers that avoid leading. They request pre-votes long before they intend to campaign.
    pub(crate) avoiding: BTreeSet<NodeId>,
    /// The term and time of the last pre-vote granted to a node with higher priority.
    rival: Option<(u64, Instant)>,
    /// When each peer first showed that it has no leader, and when it did last.
    leaderless: BTreeMap<NodeId, (Instant, Instant)>,
    /// The term of the latest known leader.
    term: u64,
}

impl Precedence {
    pub(crate) fn new(options: &ReplicaOptions) -> Self {
        Self {
            own_id: options.node_id,
            avoids_leading: options.avoid_leading,
            timeout: options.timing.election().end * DEFER_TIMEOUTS,
            avoiding: BTreeSet::new(),
            rival: None,
            leaderless: BTreeMap::new(),
            term: 0,
        }
    }

    /// Records a granted pre-vote. A rival that keeps asking cannot win, so this node stops deferring to it.
    pub(crate) fn granted_to(&mut self, rival: NodeId, term: u64, now: Instant) {
        let is_repeated =
            self.rival.is_some_and(|(known, at)| known == term && now - at < self.timeout);
        if rival < self.own_id && !self.avoiding.contains(&rival) && !is_repeated {
            self.rival = Some((term, now));
        }
    }

    /// Records that this node follows a leader. Only a new one ends the wait: the old one may have lost its quorum, and
    /// still reach this node now and then.
    pub(crate) fn record_leader(&mut self, term: u64) {
        if std::mem::replace(&mut self.term, term) != term {
            self.leaderless.clear();
        }
    }

    /// Records that a peer has no leader, and returns for how long it has had none.
    pub(crate) fn record_leaderless(&mut self, peer: NodeId, now: Instant) -> Duration {
        let (first, last) = self.leaderless.entry(peer).or_insert((now, now));
        if now - *last > self.timeout {
            *first = now;
        }
        *last = now;
        now - *first
    }

    /// Whether to count a pre-vote that was requested from `peer` at `asked` and has just been granted.
    pub(crate) fn counts(&mut self, peer: NodeId, asked: Instant, now: Instant) -> bool {
        if self.avoids_leading && self.record_leaderless(peer, now) < self.timeout {
            return false;
        }
        // The rival's request for the vote itself follows one round trip after its pre-vote request.
        self.rival.is_none_or(|(_, at)| now - at > (now - asked) * 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node_2(avoid_leading: bool) -> (Precedence, impl Fn(u64) -> Instant) {
        let (options, start) = (ReplicaOptions::new(2), Instant::now());
        let at = move |ms| start + Duration::from_millis(ms);
        (Precedence::new(&ReplicaOptions { avoid_leading, ..options }), at)
    }

    #[test]
    fn of_two_crossing_requests_the_lower_id_goes_first_once() {
        let (mut node, at) = node_2(false);
        node.granted_to(3, 7, at(30));
        assert!(node.counts(3, at(0), at(60)));
        node.granted_to(1, 7, at(330));
        assert!(!node.counts(1, at(300), at(360)));
        node.granted_to(1, 7, at(630));
        assert!(node.counts(1, at(600), at(660)));
    }

    #[test]
    fn a_rival_that_avoids_leading_is_not_waited_for() {
        let (mut node, at) = node_2(false);
        node.avoiding.insert(1);
        node.granted_to(1, 7, at(30));
        assert!(node.counts(1, at(0), at(60)));
    }

    #[test]
    fn a_node_that_avoids_leading_waits_while_its_peer_has_no_leader() {
        let (mut node, at) = node_2(true);
        let counts = |node: &mut Precedence, ms| node.counts(1, at(ms), at(ms));
        assert_eq!(
            [0, 800, 1_500, 1_700].map(|ms| counts(&mut node, ms)),
            [false, false, false, true]
        );
        node.record_leader(2);
        assert!(!counts(&mut node, 2_000));
        // The peer was unreachable meanwhile, so it has had no chance yet.
        assert!(!counts(&mut node, 9_000));
    }

    #[test]
    fn a_leader_without_a_quorum_does_not_keep_the_only_possible_winner_waiting() {
        let (mut node, at) = node_2(true);
        node.record_leader(5);
        assert!(!node.counts(1, at(0), at(0)));
        node.record_leader(5);
        node.record_leaderless(1, at(1_000));
        assert!(node.counts(1, at(2_000), at(2_000)));
    }
}

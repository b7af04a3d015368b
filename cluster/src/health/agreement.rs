//! Majority decisions on which clocks and histories are correct.
//!
//! Pure logic over the peers' reports; [`monitor`](crate::monitor) collects them and acts on the result. A decision
//! needs a majority of all voters, not just of those that responded, so a partitioned node reaches no verdict.

use std::collections::{BTreeMap, BTreeSet};

use roost_raft::NodeId;
use roost_storage::Gather as _;
use roost_storage::limits::CLOCK_SKEW_MS;
use serde::{Deserialize, Serialize};

use crate::wire::HistorySample;

/// Whether a majority confirms this node's clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClockTrust {
    /// No verdict: there are no peers, too few respond, or all clocks differ.
    #[default]
    Unknown,
    /// A majority of the nodes has the same time.
    Shared,
    /// A majority agrees on another time.
    Contradicted,
}

/// The result of comparing clocks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ClockComparison {
    pub(crate) trust: ClockTrust,
    /// How far this node's clock is ahead of the majority's, if that has another time.
    pub(crate) ahead_ms: i64,
    /// The other nodes in the majority.
    pub(crate) majority: Vec<NodeId>,
}

/// Compares clocks by how far each of the others is ahead of this node's. `voters` are all that vote.
pub(crate) fn clocks(
    own: NodeId,
    voters: &BTreeSet<NodeId>,
    ahead_ms: &BTreeMap<NodeId, i64>,
) -> ClockComparison {
    let mut offsets: BTreeMap<NodeId, i64> =
        ahead_ms.iter().filter(|(id, _)| voters.contains(id)).map(|(id, ms)| (*id, *ms)).gather();
    if voters.contains(&own) {
        offsets.insert(own, 0);
    }
    let agreeing = |time: i64| {
        let near = offsets.iter().filter(|(_, other)| other.abs_diff(time) <= CLOCK_SKEW_MS);
        near.map(|(id, _)| *id).collect::<Vec<_>>()
    };
    let is_majority = |nodes: &[NodeId]| nodes.len() > 1 && nodes.len() > voters.len() / 2;
    let mut majority = agreeing(0);
    majority.retain(|id| *id != own);
    let shared = agreeing(0);
    if is_majority(&shared) {
        return ClockComparison { trust: ClockTrust::Shared, ahead_ms: 0, majority };
    }
    let other = offsets
        .values()
        .map(|time| (*time, agreeing(*time)))
        .find(|(_, agreeing)| is_majority(agreeing));
    match other {
        Some((time, majority)) => {
            ClockComparison { trust: ClockTrust::Contradicted, ahead_ms: -time, majority }
        }
        None => ClockComparison::default(),
    }
}

/// The result of comparing histories.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum HistoryComparison {
    /// All that can be compared are equal.
    Equal,
    /// A majority disagrees with this node at this entry or term.
    Diverged(u64),
    /// The listed nodes disagree with this one, which is not known to be wrong.
    Differ(u64, Vec<NodeId>),
}

/// Compares this node's history with its peers', at the same entries or terms.
pub(crate) fn histories(
    voters: &BTreeSet<NodeId>,
    own: &[HistorySample],
    others: &BTreeMap<NodeId, Vec<HistorySample>>,
) -> HistoryComparison {
    let mut verdict = HistoryComparison::Equal;
    for (index, digest) in own {
        let mut nodes_by_digest: BTreeMap<u128, Vec<NodeId>> = BTreeMap::new();
        for (node, points) in others {
            let same_entry = points.iter().find(|(at, _)| at == index);
            if let Some((_, theirs)) = same_entry.filter(|(_, theirs)| theirs != digest) {
                nodes_by_digest.entry(*theirs).or_default().push(*node);
            }
        }
        let voter_count = |nodes: &[NodeId]| nodes.iter().filter(|id| voters.contains(id)).count();
        if nodes_by_digest.values().any(|nodes| voter_count(nodes) > voters.len() / 2) {
            return HistoryComparison::Diverged(*index);
        }
        if !nodes_by_digest.is_empty() {
            verdict = HistoryComparison::Differ(
                *index,
                nodes_by_digest.into_values().flatten().collect(),
            );
        }
    }
    verdict
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 60 * 60 * 1_000;

    fn nodes(count: u64) -> BTreeSet<NodeId> {
        (1..=count).collect()
    }

    fn evaluate(count: u64, ahead_ms: &[(NodeId, i64)]) -> ClockComparison {
        clocks(1, &nodes(count), &ahead_ms.iter().copied().collect())
    }

    #[test]
    fn a_majority_of_all_voters_decides_the_time() {
        assert_eq!(evaluate(3, &[(2, 900), (3, DAY)]).trust, ClockTrust::Shared);
        assert_eq!(evaluate(3, &[(2, -900)]).majority, [2]);
        let wrong = evaluate(3, &[(2, -40 * DAY), (3, -40 * DAY + 900)]);
        assert_eq!((wrong.trust, wrong.majority), (ClockTrust::Contradicted, vec![2, 3]));
        assert!((40 * DAY - 900..=40 * DAY).contains(&wrong.ahead_ms));
    }

    #[test]
    fn without_a_majority_no_clock_counts_as_wrong() {
        assert_eq!(evaluate(1, &[]), ClockComparison::default());
        assert_eq!(evaluate(2, &[(2, DAY)]), ClockComparison::default());
        assert_eq!(evaluate(3, &[(2, DAY)]), ClockComparison::default());
        assert_eq!(evaluate(3, &[(2, DAY), (3, 2 * DAY)]), ClockComparison::default());
        assert_eq!(evaluate(5, &[(2, DAY), (3, DAY)]), ClockComparison::default());
        // Non-voters do not count.
        assert_eq!(evaluate(3, &[(4, 0), (5, 0)]), ClockComparison::default());
    }

    fn compared(own: &[HistorySample], others: &[(NodeId, &[HistorySample])]) -> HistoryComparison {
        histories(
            &nodes(3),
            own,
            &others.iter().map(|(id, points)| (*id, points.to_vec())).collect(),
        )
    }

    #[test]
    fn a_state_that_a_majority_contradicts_is_wrong() {
        let own = [(9, 7), (19, 8)];
        assert_eq!(
            compared(&own, &[(2, &[(9, 7)]), (3, &[(19, 8), (29, 1)])]),
            HistoryComparison::Equal
        );
        assert_eq!(
            compared(&own, &[(2, &[(9, 7), (19, 9)]), (3, &[(19, 9)])]),
            HistoryComparison::Diverged(19)
        );
    }

    #[test]
    fn where_nobody_knows_who_is_right_all_know_that_states_differ() {
        let own = [(9, 7), (19, 8)];
        assert_eq!(compared(&own, &[(2, &[(19, 9)])]), HistoryComparison::Differ(19, vec![2]));
        assert_eq!(
            compared(&own, &[(2, &[(19, 9)]), (3, &[(19, 1)])]),
            HistoryComparison::Differ(19, vec![3, 2])
        );
        // This node is one of the majority.
        assert_eq!(
            compared(&own, &[(2, &[(19, 8)]), (3, &[(19, 1)])]),
            HistoryComparison::Differ(19, vec![3])
        );
    }
}

//! Decides when the leader activates a newer state machine version.
//!
//! A version above the [floor](version::FLOOR) waits for every member except replicas, so that each can be rolled back until
//! the last is upgraded. Below the floor nobody is served, so a majority suffices, and a dead voter does not keep the
//! cluster down. If that voter returns with an older build, it exits with its data intact.

use std::collections::BTreeMap;
use std::time::Duration;

use roost_raft::NodeId;
use roost_storage::command::Command;
use roost_storage::version;

use crate::group::Group;
use crate::wire::Health;

/// How long the leader may take to apply what earlier leaders have committed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// A member that is no replica.
#[derive(Debug, Clone, Copy)]
struct Member {
    votes: bool,
    /// The newest version that it supports; `None` if it does not answer.
    supported: Option<u32>,
}

/// The version to activate, if any. A cluster that `is_new` has no release to return to, and starts with the safest defaults
/// that its running members support.
fn next_version(active: u32, is_new: bool, members: &[Member]) -> Option<u32> {
    let common = members.iter().filter_map(|it| it.supported).fold(version::NEWEST, u32::min);
    let voters = || members.iter().filter(|it| it.votes);
    let has_majority = 2 * voters().filter(|it| it.supported.is_some()).count() > voters().count();
    let have_all_answered = members.iter().all(|it| it.supported.is_some());
    let next = if have_all_answered || is_new { common } else { common.min(version::FLOOR) };
    (has_majority && next >= version::FLOOR && next > active).then_some(next)
}

/// Activates the next version that the peers' reports allow. `epoch` identifies this leader's process.
pub(crate) async fn advance(group: &Group, reports: &BTreeMap<NodeId, Health>, epoch: u64) {
    let (replica, store) = (&group.replica, group.store());
    // A leader that is still replaying would take its cluster for a new one.
    if store.is_below_floor()
        && group.catch_up_as_leader(group.deadline(CATCH_UP_TIMEOUT)).await.is_err()
    {
        return;
    }
    let member = |id: NodeId| Member {
        votes: replica.has_vote(id),
        supported: match reports.get(&id) {
            Some(health) => Some(health.version),
            None => (id == group.node_id).then_some(version::NEWEST),
        },
    };
    let members = replica.members().into_keys().filter(|id| !replica.is_replica(*id));
    let members: Vec<Member> = members.map(member).collect();
    let Some(version) = next_version(store.active_version(), store.now_ms() == 0, &members) else {
        return;
    };
    // In one entry, so that even the first positions issued to clients belong to a known epoch.
    if group
        .propose_as_leader(vec![Command::Activate { version }, Command::BeginEpoch { id: epoch }])
        .await
    {
        tracing::info!(version, "raised the state machine version");
    }
}

#[cfg(test)]
mod tests {
    use version::{FLOOR, INITIAL, NEWEST};

    use super::*;

    fn voters<const N: usize>(supported: [Option<u32>; N]) -> [Member; N] {
        supported.map(|supported| Member { votes: true, supported })
    }

    #[test]
    fn a_version_above_the_floor_waits_for_every_voter() {
        assert_eq!(next_version(FLOOR, false, &voters([Some(NEWEST); 3])), Some(NEWEST));
        for third in [None, Some(FLOOR)] {
            assert_eq!(
                next_version(FLOOR, false, &voters([Some(NEWEST), Some(NEWEST), third])),
                None
            );
        }
    }

    #[test]
    fn the_floor_waits_for_an_older_voter_but_not_for_a_dead_one() {
        let next = |others: [Option<u32>; 2]| {
            next_version(11, false, &voters([Some(NEWEST), others[0], others[1]]))
        };
        assert_eq!(next([Some(NEWEST), None]), Some(FLOOR));
        assert_eq!(next([Some(NEWEST), Some(FLOOR)]), Some(FLOOR));
        assert_eq!(next([Some(NEWEST), Some(FLOOR - 1)]), None);
        assert_eq!(next([None, None]), None);
        assert_eq!(next([Some(NEWEST), Some(NEWEST)]), Some(NEWEST));
    }

    #[test]
    fn a_new_cluster_starts_with_what_its_running_members_support() {
        let next =
            |third| next_version(INITIAL, true, &voters([Some(NEWEST), Some(NEWEST), third]));
        assert_eq!(next(None), Some(NEWEST));
        assert_eq!(next(Some(FLOOR)), Some(FLOOR));
        assert_eq!(next(Some(FLOOR - 1)), None);
    }
}

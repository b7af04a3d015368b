//! Compatibility code for older peers and state machine versions.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use roost_raft::{NodeId, host};
use roost_storage::command::Command;
use roost_storage::{Gather as _, version};

use crate::group::Group;
use crate::wire::{Answer, Call, Claim};

/// The peers that answer a handshake, while the initial version is active. A member may then run the first release,
/// which ignores the health check. The handshake cannot wait for that check's timeout, which closes the connection.
pub(crate) async fn handshake_peers(group: &Group, timeout: Duration) -> BTreeSet<NodeId> {
    if group.store().active_version() > version::INITIAL {
        return BTreeSet::new();
    }
    let deadline = group.deadline(timeout);
    let greeted = group.peers().map(|(id, member)| async move {
        let answer = group.transport.greet(id, Some(&member), deadline).await;
        matches!(answer, Ok(Answer::Hello(_))).then_some(id)
    });
    join_all(greeted).await.into_iter().flatten().gather()
}

/// One call for each claim, for a peer without [`BATCHED_CLAIMS`](crate::wire::peer_version::BATCHED_CLAIMS).
pub(crate) fn claim_calls(claims: Vec<Claim>) -> Vec<Call> {
    let single = |Claim { user, device, time }| Call::Claim { user, device, time };
    claims.into_iter().map(single).collect()
}

/// Rechecks the reason for an entry's last deletion, which `apply` does not do before [`version::EVICTION`]. Only a leader
/// that has just done so may propose it: `None` otherwise.
pub(crate) async fn recheck_deletion(
    group: &Group,
    entry: &mut Vec<Command>,
    now_ms: u64,
) -> Option<()> {
    if let Some(command) =
        entry.pop_if(|it| matches!(it, Command::Release { .. } | Command::Trim { .. }))
    {
        let store = group.store().clone();
        let recheck = move || store.view(|view| view.rechecked(command, now_ms));
        entry.push(host::blocking(recheck).await.ok()?);
        if !group.is_leader() {
            return None;
        }
    }
    Some(())
}

//! Membership changes wait for file replication: a node votes once it has all parts, and leaves once a majority of the
//! others do.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use roost_raft::NodeId;
use tokio::time::{Instant, timeout_at};

use super::local::Files;
use crate::group::Group;
use crate::wire::{Answer, Call, NodeChangeError, millis};

/// Poll interval, needed because an entry without files sends no notification.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Waits until this node has every part that was committed up to an entry; `false` if the deadline comes first.
pub(crate) async fn await_replicated(files: &Files, index: u64, deadline: Instant) -> bool {
    let ledger = &files.ledger;
    ledger.recheck_unavailable();
    loop {
        let progress = pin!(ledger.progress.notified());
        if ledger.is_replicated(index) || Instant::now() >= deadline {
            return ledger.is_replicated(index);
        }
        // Poll after a notification or a timeout.
        let _ = timeout_at(deadline.min(Instant::now() + POLL_INTERVAL), progress).await;
    }
}

/// Waits until `are_enough` of these members have every part that is committed now, if this node leads; `false` if that takes
/// more than half of the time until the deadline.
async fn are_replicated(
    group: &Group,
    files: &Files,
    nodes: &[NodeId],
    are_enough: impl Fn(usize) -> bool,
    deadline: Instant,
) -> Result<bool, NodeChangeError> {
    let index = group.catch_up_as_leader(deadline).await?;
    // A deleted file that a backup holds is in nobody's usage.
    let is_empty = group
        .view(|view| Ok(view.file_usage(None)?.files == 0 && view.kept_files(None, 1)?.is_empty()));
    if is_empty.await.map_err(|_| NodeChangeError::NotAvailable)? {
        return Ok(true);
    }
    let (time, members) =
        (deadline.saturating_duration_since(Instant::now()) / 2, group.replica.members());
    let call = Call::Filled { shard: group.shard, index, ttl_ms: millis(time / 2) };
    let is_replicated = async |node: &NodeId| match *node == group.node_id {
        true => await_replicated(files, index, Instant::now() + time / 2).await,
        false => {
            let answer =
                group.transport.call(*node, members.get(node), &call, Instant::now() + time);
            matches!(answer.await, Ok(Answer::Filled(true)))
        }
    };
    let (mut answers, mut replicated_count) = (FuturesUnordered::new(), 0);
    nodes.iter().for_each(|node| answers.push(is_replicated(node)));
    while let Some(is_replicated) = answers.next().await {
        replicated_count += usize::from(is_replicated);
        if are_enough(replicated_count) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a member has replicated enough file data to become a voter.
pub(crate) async fn may_vote(
    group: &Group,
    files: &Files,
    node: NodeId,
    deadline: Instant,
) -> Result<bool, NodeChangeError> {
    Ok(group.replica.has_vote(node)
        || are_replicated(group, files, &[node], |replicated_count| replicated_count > 0, deadline)
            .await?)
}

/// Refuses to take a node's vote away until a majority of the other voters has every part.
pub(crate) async fn check_leaving(
    group: &Group,
    files: &Files,
    node: NodeId,
    deadline: Instant,
) -> Result<(), NodeChangeError> {
    let voters: BTreeSet<NodeId> = group.replica.status().voters.into_iter().collect();
    let others: Vec<NodeId> = voters.iter().copied().filter(|voter| *voter != node).collect();
    let is_majority = |replicated_count| 2 * replicated_count > others.len();
    if !voters.contains(&node)
        || are_replicated(group, files, &others, is_majority, deadline).await?
    {
        return Ok(());
    }
    Err(NodeChangeError::Refused(format!(
        "the other voting nodes are still fetching files, of which node {node} may have a needed copy; \
         try again when `roost_files_pending` is 0 there"
    )))
}

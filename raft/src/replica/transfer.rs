//! Transferring leadership, and ending a transfer that does not complete.

use futures_util::future::BoxFuture;
use openraft::Raft;
use openraft::raft::VoteRequest;

use super::Replica;
use crate::host;
use crate::state_machine::StateMachine;
use crate::types::{NodeId, TypeConfig, Vote};

/// Longest election timeouts that the other nodes get to elect a successor.
const TRANSFER_TIMEOUTS: u32 = 4;
/// An ID that no member has.
const NOBODY: NodeId = 0;

impl Replica {
    /// Hands leadership to the given member, if this node leads. If nobody takes over, an ordinary election follows.
    pub fn transfer_leader(&self, to: NodeId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let Ok(vote) = self.raft.with_raft_state(|state| *state.vote_ref()).await else {
                return;
            };
            if !vote.committed || vote.leader_id.voted_for != self.node_id() || to == self.node_id()
            {
                return;
            }
            let (raft, timeout) =
                (self.raft.clone(), self.timing().election().end * TRANSFER_TIMEOUTS);
            host::spawn(async move {
                tokio::time::sleep(timeout).await;
                step_down(&raft, vote, to).await;
            });
            // Stopped: then there is nothing to hand over.
            let _ = self.raft.trigger().transfer_leader(to).await;
        })
    }
}

/// Ends this node's leadership under `vote`, if it still lasts.
///
/// After a transfer, openraft's leader neither serves nor stands for election until it sees a higher term, which never comes if
/// no other node can stand. So it votes for [`NOBODY`] in the next term. A vote for the successor would not do: if that is an
/// earlier leader which was cut off, openraft takes the vote for its own campaign, and does not end its leadership.
async fn step_down(raft: &Raft<TypeConfig, StateMachine>, vote: Vote, successor: NodeId) {
    let state = raft.with_raft_state(|state| (*state.vote_ref(), state.log_ids.last().copied()));
    if let Ok((current, last_log_id)) = state.await
        && current == vote
    {
        tracing::warn!(successor, "the leadership transfer timed out; this node steps down");
        let vote = Vote::new(vote.leader_id.term + 1, NOBODY);
        let _ = raft.vote(VoteRequest { vote, last_log_id, leadership_transfer: true }).await;
    }
}

//! This node as a member of its Raft group: the one handle that most components need.

use std::sync::Arc;
use std::time::Duration;

use roost_raft::jobs::Jobs;
use roost_raft::replica::MembershipError;
use roost_raft::{MemberNode, NodeId, Replica, Timing, host};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::model::ShardId;
use roost_storage::store::{Store, View};
use tokio::time::Instant;

use crate::outcome::SubmitError;
use crate::transport::Transport;
use crate::wire::NodeChangeError;

/// How long the leader's own entries may take.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The local Raft instance, and the transport to its peers. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Group {
    pub(crate) node_id: NodeId,
    pub(crate) shard: ShardId,
    pub(crate) replica: Arc<Replica>,
    pub(crate) transport: Transport,
}

impl Group {
    pub(crate) fn timing(&self) -> Timing {
        self.replica.timing()
    }

    /// A deadline from now. `local` is the timeout on a local network, and is scaled to the configured latency.
    pub(crate) fn deadline(&self, local: Duration) -> Instant {
        Instant::now() + self.timing().scale(local)
    }

    /// The jobs that stop with the replica.
    pub(crate) fn jobs(&self) -> &Jobs {
        self.replica.jobs()
    }

    pub(crate) fn store(&self) -> &Arc<Store> {
        self.replica.store()
    }

    /// Whether this node leads, as far as it knows.
    pub(crate) fn is_leader(&self) -> bool {
        self.replica.leader() == Some(self.node_id)
    }

    /// The members besides this node.
    pub(crate) fn peers(&self) -> impl Iterator<Item = (NodeId, MemberNode)> + use<> {
        let own = self.node_id;
        self.replica.members().into_iter().filter(move |(id, _)| *id != own)
    }

    /// Waits until this node applied `index`.
    pub(crate) async fn wait_applied(
        &self,
        index: u64,
        deadline: Instant,
    ) -> Result<(), SubmitError> {
        match self.replica.wait_applied(index, deadline).await {
            true => Ok(()),
            false => Err(SubmitError::NotAvailable),
        }
    }

    /// On the leader: waits until it has applied all that is committed now, also by its predecessors. Returns that index.
    pub(crate) async fn catch_up_as_leader(
        &self,
        deadline: Instant,
    ) -> Result<u64, NodeChangeError> {
        let index = self.replica.read_index(deadline).await.map_err(MembershipError::from)?.index;
        let has_applied = self.replica.wait_applied(index, deadline).await;
        has_applied.then_some(index).ok_or(NodeChangeError::NotAvailable)
    }

    /// Runs a query on a blocking thread.
    pub(crate) async fn view<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&View<'_>) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, SubmitError> {
        let store = self.store().clone();
        // A fault has stopped the store, which reports it separately.
        host::blocking(move || store.view(ask)).await.map_err(|_| SubmitError::Stopped)
    }

    /// The newest applied index; 0 before the first.
    pub(crate) fn applied(&self) -> u64 {
        self.replica.applied().unwrap_or(0)
    }

    /// Proposes an entry without forwarding, so that no other leader's clock timestamps it.
    pub(crate) async fn propose_as_leader(&self, commands: Vec<Command>) -> bool {
        let deadline = self.deadline(PROPOSE_TIMEOUT);
        let proposed = self.replica.propose(commands, deadline).await;
        proposed.is_ok_and(|proposed| proposed.outcomes.iter().all(Result::is_ok))
    }
}

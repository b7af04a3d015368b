//! The `Cluster` methods for membership changes, node roles and peer certificates.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use roost_raft::NodeId;
use roost_raft::jobs::Job;
use tokio::time::Instant;

use super::Cluster;
use crate::authority;
use crate::membership::{rejoin, removal, roles};
use crate::transport::{PeerTls, TlsError};
use crate::wire::{NodeChange, NodeChangeError, NodeChanged};

impl Cluster {
    /// Why this node does not belong to the cluster any more, if it knows that.
    pub fn removed(&self) -> Option<&str> {
        self.inner.group.transport.removal().reason()
    }

    /// Orders permanently lost nodes to stop if they return at these peer addresses. They may not find this node, and
    /// two of them would be a majority of their old membership.
    pub fn keep_out(&self, lost: BTreeMap<NodeId, String>) {
        if !lost.is_empty() {
            let job = Job::every("lost_nodes", removal::CALL_INTERVAL);
            self.jobs().spawn(job, (self.inner.group.clone(), lost), |(group, lost)| {
                removal::call_lost(group, lost).boxed()
            });
        }
    }

    /// Why this node has stopped, if a peer found that it runs on an older copy of its data folder.
    pub fn outdated(&self) -> Option<&str> {
        self.inner.runs.outdated()
    }

    /// Whether this node has durably recorded that start of a peer, and so rejects any older copy of the peer's data
    /// directory.
    pub fn has_recorded(&self, peer: NodeId, incarnation: u64) -> bool {
        self.inner.runs.has_recorded(peer, incarnation)
    }

    /// The steps of a node's start that this node has recorded durably.
    pub fn recorded_steps(&self, node: NodeId, incarnation: u64) -> Option<u64> {
        self.inner.runs.recorded_steps(Some(node).filter(|it| *it != self.node_id()), incarnation)
    }

    /// Adds or removes a node, or transfers leadership and waits until this node sees the new leader.
    ///
    /// # Errors
    /// [`NodeChangeError`].
    pub fn change_nodes(
        &self,
        change: NodeChange,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<NodeChanged, NodeChangeError>> {
        Box::pin(self.inner.membership.change(change, deadline))
    }

    /// Whether a member is a replica: one that never votes.
    pub fn is_replica(&self, node: NodeId) -> bool {
        self.inner.group.replica.is_replica(node)
    }

    /// Checks, by what this node knows, that one more node may join.
    ///
    /// # Errors
    /// [`NodeChangeError::Refused`] if the cluster is too large.
    pub fn check_join(&self, replaces: Option<NodeId>) -> Result<(), NodeChangeError> {
        roles::check_size(&self.inner.group.replica.members(), replaces)
    }

    /// The members that cluster-wide operations wait for. The leader excludes replicas that are unreachable or have a
    /// full disk, since they receive no entries.
    pub fn awaited_members(&self) -> BTreeSet<NodeId> {
        roles::awaited_members(&self.inner.group, &self.inner.reachability, &self.inner.disks)
    }

    /// Asks the other members for the private key of the authority with this fingerprint, in PEM.
    pub fn fetch_authority_key(&self, fingerprint: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(authority::fetch_key(&self.inner.group, fingerprint))
    }

    /// Replaces the peer certificates. With `reconnects`, closes existing connections, so that none relies on a CA that
    /// is no longer trusted.
    ///
    /// # Errors
    /// [`TlsError::Setup`]; nothing is changed then.
    pub fn renew_tls(&self, tls: &PeerTls, reconnects: bool) -> Result<(), TlsError> {
        self.inner.group.transport.link().renew(tls, reconnects)
    }

    /// Removes this node's former IDs, then makes it a voter unless it is a replica. Idempotent; returns once both are
    /// done.
    pub fn succeed(&self, formerly: Vec<NodeId>) -> BoxFuture<'static, ()> {
        let inner = self.inner.clone();
        Box::pin(
            async move { rejoin::complete(&inner.membership, &inner.barrier, &formerly).await },
        )
    }

    /// The members besides this node.
    pub fn peers(&self) -> Vec<NodeId> {
        self.inner.group.peers().map(|(id, _)| id).collect()
    }
}

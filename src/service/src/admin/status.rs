//! A node's cluster status, health and metrics.

use std::sync::Arc;
use std::time::Duration;

use roost_api::cluster::{
    ClockTrust, ClusterNode, DiskUsage, LogPosition, NodeStatus, PeerStatus, StateDigest,
    StoreCounts, Tiers, TimeStatus,
};
use roost_api::health::{Liveness, Readiness};
use roost_cluster::{NodeInfo, host};
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::Gather as _;
use roost_storage::model::{self, UserId};
use roost_storage::store::{Counts, NEWEST_VERSION};
use tokio::time::{Instant, timeout};

use crate::errors::error;
use crate::retention::eviction::eviction_blocked;
use crate::{Admin, Service, authority, warnings};

/// How long a readiness probe waits for the leader.
const READY_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the status waits for the writes that this node has acknowledged.
const STATUS_WAIT: Duration = Duration::from_millis(500);

impl Service {
    /// This node's view of itself and of the cluster.
    pub async fn node_status(&self, _: &Admin) -> Result<NodeStatus, ErrorBody> {
        // A lagging node must still report its status.
        drop(timeout(STATUS_WAIT, self.await_own_writes()).await);
        self.own_status().await
    }

    pub(crate) async fn own_status(&self) -> Result<NodeStatus, ErrorBody> {
        let status = self.cluster.status();
        let found = self.reads.blocking(|store| {
            // The feed cannot be read while a snapshot is installed, and the rest is wanted then too.
            let events = store.try_view(|view| view.queue_bounds(&UserId::feed()));
            (store.counts(), events, store.tier_stats(), store.digest())
        });
        let (counts, events, tiers, (position, digest)) = found.await?;
        let events = events.and_then(Result::ok).map(|events| events.tail + 1 - events.head);
        let peers = status.peers.into_iter().map(|(id, peer)| {
            (id, PeerStatus { reached: peer.reached, clock_ahead_ms: peer.clock_ahead_ms })
        });
        Ok(NodeStatus {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            build: Some(roost_config::BUILD_VERSION.to_owned()),
            supported_version: Some(NEWEST_VERSION),
            active_version: Some(status.active_version),
            ready: Some(self.cluster.is_ready()),
            node: status.node,
            role: status.role,
            outdated_nodes: status.outdated,
            ca_rotation: authority::rotation_status(self),
            removed: self.cluster.removed().map(str::to_owned),
            leader: status.leader,
            term: status.term,
            last_log: status.last_log,
            committed: status.committed,
            applied: status.applied,
            checkpoint: status.checkpoint,
            purged: status.purged,
            nodes: status.nodes.into_iter().map(|(id, node)| (id, cluster_node(node))).gather(),
            peers: peers.gather(),
            counts: store_counts(counts, events),
            tiers: Tiers {
                dirty_bytes: tiers.dirty_bytes as u64,
                warm_bytes: tiers.warm_bytes as u64,
                cold_bytes: tiers.cold_bytes,
                checkpoint: tiers.checkpoint.map(log_position),
            },
            digest: Some(StateDigest {
                applied: position.map(|position| position.index),
                value: digest.to_string(),
            }),
            connected_devices: self.hub.devices() as u64,
            time: Some(time_status(status.time)),
            disk_space: status
                .disk_space
                .map(|space| DiskUsage { used: space.used, max: space.max }),
            eviction_blocked: status.eviction_blocked.map(eviction_blocked),
            alarm: status.alarm,
            backups: self.features().ok().and_then(|it| it.backup_health()),
            latency: Some(crate::latency::latency_status(&self.cluster)),
            warnings: warnings::all(self),
        })
    }

    /// Succeeds unless this node stopped on a fault. Removal from the cluster does not count, since a restart would not
    /// help.
    pub fn liveness(&self) -> Result<Liveness, ErrorBody> {
        match &*self.hub.stopped().borrow() {
            Some(reason) if self.cluster.removed().is_none() => Err(error(
                ErrorCode::NotAvailable,
                format!("this node stopped on a fault: {reason}"),
            )),
            _ => Ok(Liveness { status: "ok".to_owned() }),
        }
    }

    /// Succeeds once this node knows a leader and has caught up with it.
    pub async fn readiness(&self) -> Result<Readiness, ErrorBody> {
        self.check_fit()?;
        if self.is_stopping() || !self.cluster.is_ready() {
            return Err(error(ErrorCode::NotAvailable, "this node cannot serve requests now"));
        }
        let deadline = Instant::now() + self.cluster.timing().scale(READY_TIMEOUT);
        match self.cluster.read_barrier(deadline).await {
            Ok(point) => Ok(Readiness { status: "ready".to_owned(), applied: point.index }),
            Err(_) => Err(error(ErrorCode::NotAvailable, "this node has not caught up")),
        }
    }

    /// The metrics, in the OpenMetrics format.
    pub async fn exposition(self: Arc<Self>) -> String {
        let findings = self.judge_at_once().await.ok().and_then(|verdict| verdict.findings);
        // Off the async threads: this reads files.
        let text = host::run_blocking(move || {
            self.metrics.show(&findings.unwrap_or_default());
            self.metrics.certificate.refresh(&self);
            self.metrics.outbound.refresh(&self.health);
            self.metrics.memory.refresh(&self);
            self.metrics.sites.refresh(&self);
            self.metrics.files(&self.cluster, self.transfers.taken());
            self.metrics.search.refresh(&self.hub.search_index().status());
            self.metrics.exposition(&self.cluster, self.hub.devices())
        });
        text.await.unwrap_or_default()
    }
}

fn cluster_node(node: NodeInfo) -> ClusterNode {
    let NodeInfo { peer_addr, client_addr, store_id, voter, replica, matched } = node;
    let (store_id_hex, matched) = (format!("{store_id:016x}"), matched.map(log_position));
    ClusterNode { peer_addr, client_addr, store_id, store_id_hex, voter, replica, matched }
}

fn time_status(time: roost_cluster::TimeStatus) -> TimeStatus {
    let roost_cluster::TimeStatus { clock, ahead_ms, stamped_ms, settled_ms } = time;
    let clock = match clock {
        roost_cluster::ClockTrust::Unknown => ClockTrust::Unknown,
        roost_cluster::ClockTrust::Shared => ClockTrust::Shared,
        roost_cluster::ClockTrust::Contradicted => ClockTrust::Contradicted,
    };
    TimeStatus { clock, ahead_ms, stamped_ms, settled_ms }
}

pub fn log_position(model::LogPosition { term, index }: model::LogPosition) -> LogPosition {
    LogPosition { term, index }
}

pub(crate) fn store_counts(counts: Counts, events: Option<u64>) -> StoreCounts {
    let Counts { users, conversations, messages, references, devices, dedup } = counts;
    StoreCounts { users, conversations, messages, references, events, devices, dedup }
}

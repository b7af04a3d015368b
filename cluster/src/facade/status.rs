//! A node's status, time and readiness.

use std::time::Duration;

use roost_raft::{NodeId, Timing};
use roost_storage::Gather as _;
use roost_storage::activity::Activity;
use roost_storage::command::Command;
use roost_storage::store::Times;

use super::Cluster;
use crate::fitness::Unfit;
use crate::health::reached_time::ReachedTime;
use crate::latency::LatencyStatus;
use crate::status::{ClusterStatus, NodeInfo, TimeStatus};

impl Cluster {
    /// This node's id.
    pub fn node_id(&self) -> NodeId {
        self.inner.group.node_id
    }

    /// This node's view of its own and the cluster's status.
    pub fn status(&self) -> ClusterStatus {
        let (status, transport) = (self.inner.group.replica.status(), &self.inner.group.transport);
        let nodes = status.members.iter().map(|(id, member)| {
            let info = NodeInfo {
                peer_addr: transport.current_address(*id, member).unwrap_or_default(),
                client_addr: transport
                    .client_address(*id)
                    .unwrap_or_else(|| member.client_addr.clone()),
                store_id: member.store_id,
                voter: status.voters.contains(id),
                replica: member.replica && !status.voters.contains(id),
                matched: status.matched.get(id).copied().flatten(),
            };
            (*id, info)
        });
        let outdated = self.inner.runs.refused().into_iter();
        ClusterStatus {
            node: self.node_id(),
            role: match status.role {
                roost_raft::Role::Learner if self.is_replica(self.node_id()) => "replica".into(),
                role => role.to_string(),
            },
            leader: status.leader,
            term: status.term,
            last_log: status.last_log,
            committed: status.committed,
            applied: status.applied,
            checkpoint: status.checkpoint,
            purged: status.purged,
            nodes: nodes.gather(),
            peers: self.inner.reachability.peers(),
            active_version: self.store().active_version(),
            time: self.time(),
            disk_space: self.inner.disks.of_any(self.node_id()),
            eviction_blocked: self.inner.disks.blocked(),
            alarm: self.inner.digests.alarm(),
            outdated: outdated.filter(|node| status.members.contains_key(node)).collect(),
        }
    }

    fn time(&self) -> TimeStatus {
        let (clock, ahead_ms) = self.inner.clock_check.trust();
        let Times { now_ms: stamped_ms, settled_ms } = self.store().times();
        TimeStatus { clock, ahead_ms, stamped_ms, settled_ms }
    }

    /// The cluster's time, in milliseconds since the Unix epoch: the leader's clock, unless a majority contradicts it.
    pub fn unix_ms(&self) -> u64 {
        self.inner.clock.unix_ms()
    }

    /// The time by which tokens expire: the cluster's, or the latest that the log has reached while the clocks are behind it.
    pub fn token_time_ms(&self) -> u64 {
        self.inner.clock.token_time_ms(self.store())
    }

    /// The command that makes the cluster's time count for tokens again, although the log has reached a later one.
    pub fn accept_time_command(&self) -> Command {
        ReachedTime::accepting(self.store().times(), self.unix_ms()).command()
    }

    /// Why this node stopped, if it did.
    pub fn fault(&self) -> Option<&str> {
        self.inner.fault.get().map(String::as_str)
    }

    /// Whether this node can serve: it is not stopped, [has started](Self::has_started), knows a leader, takes in no
    /// snapshot, and is [fit](Self::unfit).
    pub fn is_ready(&self) -> bool {
        let replica = &self.inner.group.replica;
        self.fault().is_none()
            && self.unfit().is_none()
            && replica.leader().is_some()
            && self.has_started()
            && !replica.store().is_being_replaced()
    }

    /// Whether this node has reached a leader and the [floor](roost_storage::version::FLOOR) since its process began. Until
    /// then, [`Self::unix_ms`] may be only this machine's time.
    pub fn has_started(&self) -> bool {
        self.inner.clock.is_set() && !self.store().is_below_floor()
    }

    /// Whether this node has a leader, and has applied all that is committed, but is still below the floor. If that lasts, a voter
    /// runs a build that does not support the floor.
    pub fn awaits_upgrade(&self) -> bool {
        let (status, store) = (self.inner.group.replica.status(), self.store());
        let has_caught_up = status.leader.is_some() && status.applied >= status.last_log;
        has_caught_up && store.is_below_floor() && store.now_ms() > 0
    }

    /// Waits until this node [has started](Self::has_started).
    pub async fn started(&self) {
        self.inner.clock.known().await;
        self.inner.group.replica.reach_floor().await;
    }

    /// This node's timers.
    pub fn timing(&self) -> Timing {
        self.inner.group.timing()
    }

    /// The measured round trips and syncs, and whether the timers fit them.
    pub fn latency(&self) -> LatencyStatus {
        self.inner.latencies.status(&self.inner.group)
    }

    /// Whether this node leads, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.inner.group.is_leader()
    }

    /// The pending disk writes. If none completes for seconds, the disk counts as [hung](Unfit::DiskHung).
    pub fn disk_writes(&self) -> &Activity {
        self.inner.group.replica.disk_writes()
    }

    /// How long disk writes have been stalled; zero below half a second.
    pub fn disk_stall(&self) -> Duration {
        self.inner.fitness.stall.time()
    }

    /// Why this node rejects clients, if it does.
    pub fn unfit(&self) -> Option<Unfit> {
        self.inner.fitness.unfit()
    }
}

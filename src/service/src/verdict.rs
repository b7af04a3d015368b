//! Gathers this node's report for the [health model](roost_api::judge), which has all the rules.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use roost_api::cluster::NodeStatus;
use roost_api::judge::{Report, judge};
use roost_api::verdict::{Evidence, Verdict};
use roost_cluster::{DiskSpace, NodeId};
use roost_config::quote::data_flag;
use roost_protocol::ErrorBody;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::{Admin, Service};

/// How long a leader may take to be elected, and to confirm its quorum.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a leader's log may take to be committed, and a host to accept a connection.
const STEP_TIMEOUT: Duration = Duration::from_secs(1);

/// A command for the node of a data directory, as it works from any working directory.
pub fn command(name: &str, data: Option<&Path>) -> String {
    format!("roost {name}{}", absolute_data_flag(data))
}

fn absolute_data_flag(data: Option<&Path>) -> String {
    let data = data.map(|data| std::path::absolute(data).unwrap_or_else(|_| data.to_owned()));
    data.as_deref().map(data_flag).unwrap_or_default()
}

/// Whether something accepts connections at an address.
pub async fn is_listening(address: &str) -> bool {
    matches!(timeout(STEP_TIMEOUT, TcpStream::connect(address)).await, Ok(Ok(_)))
}

impl Service {
    /// This node's verdict on its cluster.
    pub async fn verdict(&self, _: &Admin) -> Result<Verdict, ErrorBody> {
        self.judge().await
    }

    /// The verdict, for this node's own process. It tests the leader and the missing nodes, which can take seconds.
    pub async fn judge(&self) -> Result<Verdict, ErrorBody> {
        let cluster = &self.cluster;
        let after = |time| Instant::now() + cluster.timing().scale(time);
        let is_current = cluster.read_barrier(after(BARRIER_TIMEOUT)).await.is_ok();
        let last_log = cluster.status().last_log.unwrap_or(0);
        let is_stalled = is_current
            && cluster.is_leader()
            && self.reads.wait(last_log, after(STEP_TIMEOUT)).await.is_err();
        let status = self.own_status().await?;
        let known = self.evidence(&status);
        let listening = listening(&status).await;
        Ok(self.conclude(&status, Evidence { is_current, is_stalled, listening, ..known }))
    }

    /// The verdict on what this node knows without a test.
    pub(crate) async fn judge_at_once(&self) -> Result<Verdict, ErrorBody> {
        let status = self.own_status().await?;
        Ok(self.conclude(&status, self.evidence(&status)))
    }

    fn evidence(&self, status: &NodeStatus) -> Evidence {
        let cluster = &self.cluster;
        let members = status.nodes.keys().copied();
        Evidence {
            node: status.node,
            data_flag: absolute_data_flag(self.options.data.as_deref()),
            fault: cluster.fault().map(str::to_owned),
            is_rebuilding: cluster.store().is_being_replaced(),
            awaits_upgrade: cluster.awaits_upgrade(),
            is_current: status.ready == Some(true),
            full_node: cluster.full_node(),
            without_space: members.filter(|id| cluster.outgoing().lacks_space(*id)).collect(),
            ..Evidence::default()
        }
    }

    fn conclude(&self, status: &NodeStatus, evidence: Evidence) -> Verdict {
        let space = status.disk_space.map(|space| DiskSpace { used: space.used, max: space.max });
        let verdict = judge(&[Report {
            node: Some(status.node),
            status: Some(status),
            evidence: Some(&evidence),
            is_short_of_space: space.is_some_and(DiskSpace::is_scarce),
            eviction_obstacle: self.cluster.status().eviction_blocked.map(|why| why.to_string()),
            ..Report::default()
        }]);
        Verdict { evidence: Some(evidence), ..verdict }
    }
}

/// The unreached members whose client port is open.
async fn listening(status: &NodeStatus) -> BTreeSet<NodeId> {
    let silent = status.peers.iter().filter(|(_, peer)| !peer.reached);
    let probes = silent.map(async |(id, _)| {
        let member = status.nodes.get(id)?;
        let host = member.peer_addr.rsplit_once(':')?.0;
        let client = format!("{host}:{}", member.client_addr.rsplit_once(':')?.1);
        // A node on another machine may use this one's port, but not also its host.
        is_listening(&client).await.then_some(*id)
    });
    join_all(probes).await.into_iter().flatten().collect()
}

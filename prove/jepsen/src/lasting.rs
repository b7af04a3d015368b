//! Links and disks that are slow for a whole round, and the check that they cause no election.

use std::time::Duration;

use clap::Args;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::links::{self, NetworkConditions};
use crate::nemesis::{DELIVERY_BOUND, RECOVERY_BOUND};

/// How long a cluster may take to settle on a leader after its start or its last fault.
const SETTLE: Duration = Duration::from_secs(5);
/// How long it must then keep that leader.
const HOLD: Duration = Duration::from_secs(15);

/// What lasts from the start of the nodes to their end, whatever the faults do.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Lasting {
    /// Add this time to every round trip between nodes, and fail on an election without a fault
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) round_trip: Option<Duration>,
    /// Add this time to every sync of every node, and fail on an election without a fault
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) sync_time: Option<Duration>,
    /// The nodes' --peer-latency [default: theirs]
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) peer_latency: Option<Duration>,
}

impl Lasting {
    /// The `--peer-latency` flag for the nodes, if set.
    pub(crate) fn setting(&self) -> Option<String> {
        self.peer_latency.map(|latency| format!("--peer-latency={}ms", latency.as_millis()))
    }

    /// How long writes may take to resume after a fault. A node that starts again waits for some dozens of syncs.
    pub(crate) fn recovery_bound(&self) -> Duration {
        RECOVERY_BOUND + self.latency() * 50
    }

    /// How long a message may take to reach a client while a fault lasts. The nodes' timers follow their `--peer-latency`.
    pub(crate) fn delivery_bound(&self) -> Duration {
        DELIVERY_BOUND + self.latency().max(self.peer_latency.unwrap_or_default()) * 50
    }

    fn latency(&self) -> Duration {
        self.round_trip.unwrap_or_default() + self.sync_time.unwrap_or_default()
    }

    /// The links without a fault.
    pub(crate) fn conditions(&self) -> NetworkConditions {
        NetworkConditions {
            delay: self.round_trip.unwrap_or_default() / 2,
            ..NetworkConditions::default()
        }
    }

    /// Sends all packets between nodes over the slow links, if there are any.
    pub(crate) async fn route(&self, nodes: &[u64]) -> anyhow::Result<()> {
        if self.round_trip.is_some() {
            for &node in nodes {
                links::route_through_delay(node, nodes, true).await?;
            }
        }
        Ok(())
    }

    /// Watches a slow but fault-free cluster, and returns an error message if its leader changes.
    pub(crate) async fn hold_leader(&self, cluster: &Cluster, when: &str) -> Option<String> {
        self.round_trip.or(self.sync_time)?;
        sleep(SETTLE).await;
        let (before, status_before) = (term(cluster).await, cluster.status_line().await);
        sleep(HOLD).await;
        if term(cluster).await == before && cluster.leader().await.is_some() {
            return None;
        }
        let status_after = cluster.status_line().await;
        Some(format!(
            "election without a cause {when}: at first {status_before}; after {HOLD:?} {status_after}"
        ))
    }
}

/// The highest term of any node.
async fn term(cluster: &Cluster) -> Option<u64> {
    let mut highest = None;
    for node in cluster.numbers() {
        highest = highest.max(cluster.status(node).await.and_then(|it| it["term"].as_u64()));
    }
    highest
}

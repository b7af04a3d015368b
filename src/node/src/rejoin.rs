//! With `rejoin`, a node with an empty data directory replaces the member at its peer address.
//!
//! It asks known peers for the membership and becomes that member's [successor](super::successor), like a node that lost
//! only its log. It matches by address, since the settings have the original ID of a node that may have been replaced
//! several times.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Error;
use roost_cluster::{Cluster, MemberNode, members_at, name_successor, successor_store};
use roost_config::NodeConfig;
use roost_config::joined::Joined;
use roost_config::keys::ClusterKeys;
use roost_config::successor::{Emptied, Successor};
use tokio::time::sleep;

use super::successor::{Renumbered, certificate_request};
use super::{IDENTITY_FILE, Node, bootstrap, cluster_options, peer_tls, read_identity};

/// Retry interval for querying peers.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

impl Node {
    /// Returns once this node has replaced a lost member and must restart. Never returns for a node that has data or is
    /// being added in another way.
    pub async fn rejoined(&self, config: &NodeConfig) -> Renumbered {
        let is_new = matches!(Joined::read(&config.data), Ok(None))
            && matches!(Successor::read(&config.data), Ok(None));
        let mut addresses: BTreeSet<_> = bootstrap::recorded(config).into_values().collect();
        addresses.extend(config.peers.values().cloned());
        addresses.remove(&config.peer_address());
        let mut reported = BTreeSet::new();
        while config.rejoin && is_new && is_empty(&self.cluster) {
            for address in &addresses {
                match attempt(config, &self.cluster, address).await {
                    Ok(Some(renumbered)) => return renumbered,
                    Err(why) if reported.insert(format!("{why:#}")) => {
                        tracing::info!("cannot rejoin through {address} yet: {why:#}");
                    }
                    Ok(None) | Err(_) => {}
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
        std::future::pending().await
    }
}

fn is_empty(cluster: &Cluster) -> bool {
    let status = cluster.status();
    status.last_log.is_none() && status.applied.is_none()
}

/// The member that this node replaces. A successor that never started comes after its predecessor, and is found again
/// through it.
fn lost_member(
    config: &NodeConfig,
    store_id: u64,
    members: &BTreeMap<u64, MemberNode>,
) -> Option<u64> {
    let is_member = members.values().any(|member| member.store_id == store_id);
    // An ID that was never assigned belongs to a node that waits to be added.
    let is_new = members.keys().all(|node| *node < config.node_id);
    let address = config.peer_address();
    let mut here = members.iter().filter(|(_, it)| it.peer_addr.eq_ignore_ascii_case(&address));
    here.next().map(|(node, _)| *node).filter(|_| !is_member && !is_new)
}

async fn attempt(
    config: &NodeConfig,
    cluster: &Cluster,
    address: &str,
) -> anyhow::Result<Option<Renumbered>> {
    let keys = ClusterKeys::open(&config.keys_folder())?.of_node(&config.data)?;
    let tls = peer_tls(&keys.issue_node(config.node_id, &config.hosts())?)?;
    let members = members_at(&tls, address, config.peer_latency).await.map_err(Error::msg)?;
    let own_store = read_identity(&config.data.join(IDENTITY_FILE))?.store_id()?;
    let Some(lost) = lost_member(config, own_store, &members).filter(|_| is_empty(cluster)) else {
        return Ok(None);
    };
    let store_id = members[&lost].store_id;
    let as_lost = NodeConfig { node_id: lost, ..config.clone() };
    let mut options = cluster_options(
        &as_lost,
        &keys.issue_node(lost, &config.hosts())?,
        store_id,
        Default::default(),
    )?;
    options.peer_addr = config.peer_address();
    let others = members.into_iter().filter(|(_, it)| it.peer_addr != options.peer_addr);
    let peers: BTreeMap<_, _> = others.map(|(node, it)| (node, it.peer_addr)).collect();
    let named = name_successor(&options, &peers, certificate_request(config)?).await;
    let named = named.map_err(Error::msg)?;
    let (node, store_id) = (named.0, format!("{:016x}", successor_store(store_id)));
    tracing::warn!("the data directory is empty, so this node replaces node {lost}");
    let emptied = Emptied { node_id: config.node_id, store_id };
    Successor::appoint(&as_lost, named, peers, Some(emptied))?;
    Ok(Some(Renumbered(node)))
}

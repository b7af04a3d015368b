//! The options of a node's part of the cluster, from its settings and keys.

use std::sync::Arc;

use roost_backups::SHARD;
use roost_cluster::{ClusterOptions, EXPIRE_EVERY, PeerTls};
use roost_config::NodeConfig;
use roost_config::disk::DiskLimits;
use roost_config::keys::{KeyFolder, NodeKeys};

use super::{bootstrap, quarantine, shard_folder};

pub(super) fn cluster_options(
    config: &NodeConfig,
    keys: &NodeKeys,
    store_id: u64,
    search: Arc<roost_search::Index>,
) -> anyhow::Result<ClusterOptions> {
    Ok(ClusterOptions {
        node_id: config.node_id,
        shard: SHARD,
        peer_listen: config.peer_listen,
        peer_addr: config.peer_address(),
        client_addr: config.client_address(),
        peers: config.peers.clone(),
        founding: bootstrap::allowed(config),
        store_id,
        incarnation: rand::random(),
        log_keep_entries: config.log_keep_entries,
        expire_every: EXPIRE_EVERY,
        measure_room: Some(Arc::new({
            let limits = DiskLimits::from(config);
            move |store| {
                quarantine::free_space(&limits);
                limits
                    .usage(store, &shard_folder().join("log"))
                    .with_search(search.status().live_bytes)
            }
        })),
        authority: Some(Arc::new(KeyFolder {
            folder: config.keys_folder(),
            data: config.data.clone(),
        })),
        timing: config.peer_latency,
        avoid_leading: config.avoid_leading,
        tls: peer_tls(keys)?,
    })
}

pub(super) fn peer_tls(keys: &NodeKeys) -> anyhow::Result<PeerTls> {
    Ok(PeerTls::new(&keys.trusted, keys.chain.clone(), keys.key.clone_key())?)
}

//! The options of a node's part of the cluster, from its settings and keys.

use std::sync::Arc;

use roost_backups::{KEY_FILE, Key, SHARD};
use roost_cluster::{Authority, CertificateRequest, ClusterOptions, EXPIRE_EVERY, PeerTls};
use roost_config::NodeConfig;
use roost_config::disk::DiskLimits;
use roost_config::keys::{KeyFolder, NodeKeys};
use roost_schedule::KEY_PREFIX;
use roost_storage::files::bucket::Stage;
use roost_storage::store::View;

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
        measure_disk: Some(Arc::new({
            let limits = DiskLimits::from(config);
            move |store| {
                // The state's figure saves listing all files.
                let on_disk = |view: &View<'_>| {
                    let moved = view.bucket()?.total(&[Stage::Moved]).bytes;
                    Ok(view.file_usage(None)?.bytes.saturating_sub(moved))
                };
                quarantine::free_space(&limits, || {
                    store.try_view(on_disk).and_then(Result::ok).unwrap_or(0)
                });
                limits
                    .usage(store, &shard_folder().join("log"))
                    .with_search(search.status().live_bytes)
            }
        })),
        authority: Some(Arc::new(SharedKeys(KeyFolder {
            folder: config.keys_folder(),
            data: config.data.clone(),
        }))),
        timing: config.peer_latency,
        avoid_leading: config.avoid_leading,
        tls: peer_tls(keys)?,
    })
}

pub(super) fn peer_tls(keys: &NodeKeys) -> anyhow::Result<PeerTls> {
    Ok(PeerTls::new(&keys.trusted, keys.chain.clone(), keys.key.clone_key())?)
}

/// The keys that members give each other: the CA's, and that of the backups.
struct SharedKeys(KeyFolder);

impl Authority for SharedKeys {
    fn is_here(&self) -> bool {
        self.0.is_here()
    }

    fn key(&self, fingerprint: &str) -> Option<String> {
        let Some(expected) = fingerprint.strip_prefix(KEY_PREFIX) else {
            return self.0.key(fingerprint);
        };
        let text = roost_config::read_text(&self.0.folder.join(KEY_FILE)).ok()?;
        (Key::parse(&text)?.fingerprint() == expected).then(|| text.to_string())
    }

    fn certify(&self, node: u64, request: &CertificateRequest) -> Result<String, String> {
        self.0.certify(node, request)
    }
}

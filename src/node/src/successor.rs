//! Converts the data folder of a node that lost its log to its successor's identity ([`roost_cluster::name_successor`]).
//!
//! Writing [`Successor`] is the commit point. Before it, nothing has changed, and the next start asks again. After it,
//! the next start quarantines the log and the store, and writes the new identity last.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context as _;
use roost_cluster::{CertificateRequest, ClusterOptions, name_successor, successor_store};
use roost_config::NodeConfig;
use roost_config::disk::remove_folder;
use roost_config::keys::successor_public_pem;
use roost_config::successor::Successor;
use roost_storage::fs::Disk;

use super::repair::{self, with_retries};
use super::repair_history::{Incident, Repairs};
use super::{IDENTITY_FILE, quarantine, read_identity, shard_folder, write_identity};

/// Startup ended because the node has a new ID; its settings must be reloaded.
#[derive(Debug, thiserror::Error)]
#[error("this node continues as node {0}, with its peers' state")]
pub struct Renumbered(pub(crate) u64);

/// The successor's certificate request.
pub(crate) fn certificate_request(config: &NodeConfig) -> anyhow::Result<CertificateRequest> {
    Ok(CertificateRequest {
        public_key: successor_public_pem(&config.data)?,
        hosts: config.hosts(),
    })
}

/// Gets a new node ID from the peers, and saves it.
pub(crate) async fn renumber(
    config: &NodeConfig,
    options: &ClusterOptions,
    peers: BTreeMap<u64, String>,
) -> anyhow::Result<Renumbered> {
    let request = certificate_request(config)?;
    let named = with_retries(|| name_successor(options, &peers, request.clone())).await.context(
        "this node's log is corrupt or outdated, and it could not get a new node ID. That requires a majority of \
         the other nodes, and ca.key in one node's key directory; alternatively, remove this node and add a new \
         one",
    )?;
    let node = named.0;
    Successor::appoint(config, named, peers, None)?;
    Ok(Renumbered(node))
}

/// Empties a folder that is still the predecessor's, and makes it the successor's.
pub(crate) fn move_in(disk: &dyn Disk, data: &Path, successor: &Successor) -> anyhow::Result<()> {
    let old = read_identity(&data.join(IDENTITY_FILE))?;
    let (store_id, fault) = match &successor.emptied {
        Some(emptied) if emptied.node_id == old.node_id => {
            let store_id = u64::from_str_radix(&emptied.store_id, 16);
            (store_id.context("successor.toml: store_id")?, "the data folder was empty")
        }
        _ if successor.formerly.contains(&old.node_id) => {
            (successor_store(old.store_id()?), "the log is corrupt")
        }
        _ => return Ok(()),
    };
    let incident = Repairs::read(data).repaired.pop();
    let incident = incident.unwrap_or_else(|| Incident::now(fault));
    quarantine::move_to_quarantine(data, &["log", "engine", "state"], &incident)?;
    let shard = shard_folder();
    remove_folder(&data.join(&shard)).context("cannot remove the corrupt log")?;
    disk.sync_dir(shard.parent().expect("shards have a folder"))?;
    repair::clear_log_markers(disk)?;
    write_identity(disk, successor.node_id, store_id)
}

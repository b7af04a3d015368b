//! The data folder of a node that lost its log becomes its successor's ([`roost_cluster::name_successor`]).
//!
//! Writing [`Successor`] decides it. Before that nothing is changed, and the next start asks again. After it the next start
//! moves log and store into quarantine, and gives it the new identity last.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context as _;
use roost_cluster::{CertificateRequest, ClusterOptions, name_successor, successor_store};
use roost_storage::fs::Disk;

use super::mending::{self, patiently};
use super::repairs::{Incident, Repairs};
use super::{IDENTITY_FILE, quarantine, read_identity, shard_folder, write_identity};
use crate::config::NodeConfig;
use crate::disk::remove_folder;
use crate::keys::successor_public_pem;
use crate::successor::Successor;

/// The node did not start since it has another number now: its settings are to be loaded again.
#[derive(Debug, thiserror::Error)]
#[error("this node goes on as node {0}, with what the others have")]
pub(crate) struct Renumbered(u64);

/// Asks the neighbours for a new number, and writes it down.
pub(super) async fn renumber(
    config: &NodeConfig,
    options: &ClusterOptions,
    neighbours: BTreeMap<u64, String>,
) -> anyhow::Result<Renumbered> {
    let request = CertificateRequest {
        public_key: successor_public_pem(&config.data)?,
        hosts: config.hosts(),
    };
    let named = patiently(|| name_successor(options, &neighbours, request.clone())).await.context(
        "this node's log is damaged, and it got no new number. That takes a majority of the other nodes, and ca.key in \
         one node's key folder; or remove this node, and add a new one",
    )?;
    let node = named.0;
    Successor::appoint(config, named, neighbours)?;
    Ok(Renumbered(node))
}

/// Empties a folder that is still the predecessor's, and makes it the successor's.
pub(super) fn move_in(disk: &dyn Disk, data: &Path, successor: &Successor) -> anyhow::Result<()> {
    let old = read_identity(&data.join(IDENTITY_FILE))?;
    if !successor.formerly.contains(&old.node_id) {
        return Ok(());
    }
    let incident = Repairs::read(data).repaired.pop();
    let incident = incident.unwrap_or_else(|| Incident::now("the log is corrupt"));
    quarantine::set_aside(data, &["log", "engine", "state"], &incident)?;
    let shard = shard_folder();
    remove_folder(&data.join(&shard)).context("the damaged log can't be removed")?;
    disk.sync_dir(shard.parent().expect("shards have a folder"))?;
    mending::begin_anew(disk)?;
    write_identity(disk, successor.node_id, successor_store(old.store_id()?))
}

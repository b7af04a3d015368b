//! Offline access to a node, and the record of its lost peers.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::bail;
use roost_cluster::MemberNode;
use roost_cluster::recovery::{self, Survey};
use roost_config::{NodeConfig, Settings};
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::store::{Inspection, Store};

use super::restore::first_commands;
use super::{IDENTITY_FILE, addresses, lock, open_disk, open_storage, read_identity, repair};

/// The addresses of lost peers, which are contacted in case they return.
const LOST_FILE: &str = "lost.toml";

/// The peers that were lost at a recovery, with their addresses. The log decides whether they are members.
pub(crate) fn lost_nodes(data: &Path) -> anyhow::Result<BTreeMap<u64, String>> {
    addresses::read(data, LOST_FILE)
}

/// Prepares a directory for the entries that drop these nodes. Without those entries, the addresses have no effect.
pub(crate) fn record_lost(
    data: &Path,
    disk: &dyn Disk,
    others: &BTreeMap<u64, MemberNode>,
) -> anyhow::Result<()> {
    let mut lost = lost_nodes(data)?;
    lost.extend(others.iter().map(|(id, node)| (*id, node.peer_addr.clone())));
    addresses::write(disk, LOST_FILE, &lost)?;
    super::phase::forget_exit(data);
    // No peer is left to repair from.
    repair::clear_log_markers(disk)
}

/// The settings of the node that an existing data directory belongs to.
pub(crate) fn config_of(data: &Path) -> anyhow::Result<NodeConfig> {
    let identity = data.join(IDENTITY_FILE);
    if !identity.exists() {
        bail!("{} is not a node's data directory: it has no {IDENTITY_FILE}", data.display());
    }
    let node_id = Some(read_identity(&identity)?.node_id);
    Ok(Settings { data: Some(data.to_owned()), node_id, ..Settings::default() }.load(None)?)
}

/// A stopped node's log and store, opened as at startup. It holds the directory's lock.
pub struct StoppedNode {
    node_id: u64,
    data: PathBuf,
    disk: Arc<dyn Disk>,
    log: Arc<Log>,
    store: Arc<Store>,
    _lock: File,
}

impl StoppedNode {
    /// Opens an existing data directory.
    pub async fn open(data: &Path) -> anyhow::Result<Self> {
        let config = config_of(data)?;
        let disk = open_disk(data)?;
        let lock = lock(data)?;
        if super::replacement::abandoned_engine(data).is_some() {
            bail!(
                "this node is replacing its store by a peer's, and has none now; use another node"
            );
        }
        let (log, store) = open_storage(&config, &disk).await?;
        Ok(Self { node_id: config.node_id, data: data.to_owned(), disk, log, store, _lock: lock })
    }

    /// The node's ID.
    pub fn id(&self) -> u64 {
        self.node_id
    }

    /// Reads and verifies all data.
    pub fn inspect(&self) -> anyhow::Result<Inspection> {
        Ok(self.store.inspect()?)
    }

    /// Summarizes its state and membership.
    pub fn survey(&self) -> anyhow::Result<Survey> {
        Ok(recovery::survey(self.node_id, &self.log, &self.store)?)
    }

    /// Makes it a single-node cluster from its next start. Idempotent.
    pub fn stand_alone(&self, survey: &Survey) -> anyhow::Result<()> {
        record_lost(&self.data, self.disk.as_ref(), &survey.others)?;
        Ok(recovery::stand_alone(&self.log, &survey.clone().beginning_with(first_commands()))?)
    }
}

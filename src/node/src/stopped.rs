//! Offline access to a node for `roost recover`, and the record of its lost peers.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::bail;
use roost_cluster::recovery::{self, Survey};
use roost_config::Settings;
use roost_storage::fs::Disk;
use roost_storage::log::Log;
use roost_storage::store::{Inspection, Store};

use super::{IDENTITY_FILE, addresses, lock, open_disk, open_storage, read_identity, repair};

/// The addresses of lost peers, which are contacted in case they return.
const LOST_FILE: &str = "lost.toml";

/// The peers that were lost at a recovery, with their addresses. The log decides whether they are members.
pub(crate) fn lost_nodes(data: &Path) -> anyhow::Result<BTreeMap<u64, String>> {
    addresses::read(data, LOST_FILE)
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
        let identity = data.join(IDENTITY_FILE);
        if !identity.exists() {
            bail!("{} is not a node's data directory: it has no {IDENTITY_FILE}", data.display());
        }
        let disk = open_disk(data)?;
        let lock = lock(data)?;
        if super::replacement::abandoned_engine(data).is_some() {
            bail!(
                "this node is replacing its store by a peer's, and has none now; use another node"
            );
        }
        let node_id = read_identity(&identity)?.node_id;
        let settings =
            Settings { data: Some(data.to_owned()), node_id: Some(node_id), ..Settings::default() };
        let (log, store) = open_storage(&settings.load(None)?, &disk).await?;
        Ok(Self { node_id, data: data.to_owned(), disk, log, store, _lock: lock })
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
        // Addresses first: without the entries they do nothing.
        let mut lost = lost_nodes(&self.data)?;
        lost.extend(survey.others.iter().map(|(id, node)| (*id, node.peer_addr.clone())));
        addresses::write(self.disk.as_ref(), LOST_FILE, &lost)?;
        // No peer is left to repair from.
        repair::clear_markers(self.disk.as_ref())?;
        Ok(recovery::stand_alone(&self.log, survey)?)
    }
}

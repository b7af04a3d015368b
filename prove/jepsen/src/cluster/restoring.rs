//! Restores a whole cluster as in `docs/operations/restore.md`: one node from a backup, which the others join.

use std::path::Path;

use anyhow::ensure;

use super::{Cluster, retry};
use crate::network::{self, CLIENT_PORT};
use crate::shell::sh;

impl Cluster {
    /// Writes a full backup to a file.
    pub(crate) async fn back_up_to(&self, file: &Path) -> anyhow::Result<()> {
        let (roost, keys, address) =
            (self.binary.display(), self.keys(), network::address(self.first));
        let at = format!("--addr {address}:{CLIENT_PORT} --keys {}", keys.display());
        let command = format!("{roost} backup {} {at}", file.display());
        retry(|| sh(&command)).await.map(drop)
    }

    /// Loses all nodes, and continues from a backup with the same keys.
    pub(crate) async fn restore_from(&self, file: &Path) -> anyhow::Result<()> {
        for node in self.numbers() {
            self.kill(node).await?;
            self.wipe_data(node)?;
        }
        let (first, address) = (self.first, network::address(self.first));
        let (data, keys) = (self.data(first), self.keys());
        let folders = format!("--data {} --keys {}", data.display(), keys.display());
        let addresses =
            format!("--listen {address}:{CLIENT_PORT} --peer-listen {}", self.peer_address(first));
        let (roost, file) = (self.binary.display(), file.display());
        sh(&format!("{roost} restore {file} --node-id {first} {folders} {addresses}")).await?;
        self.node(first).lock().is_restored = true;
        self.launch(first)?;
        self.await_ready(first).await?;
        for node in self.numbers().into_iter().skip(1) {
            let invitation = self.invite(first).await?;
            self.node(node).lock().invitation = Some(invitation);
            self.launch(node)?;
            self.await_ready(node).await?;
            let has_joined = || async {
                ensure!(self.has_joined(node), "node {node} does not join the restored cluster");
                Ok(())
            };
            retry(has_joined).await?;
        }
        Ok(())
    }
}

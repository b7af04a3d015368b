//! Replaces a node as in `docs/operations/membership.md`: remove it, wipe its data, and join with an invitation.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use reqwest::{Method, StatusCode};
use tokio::time::{Instant, sleep};

use super::{Cluster, POLL, TIMEOUT, retry};
use crate::network::{self, CLIENT_PORT};
use crate::shell::sh;

/// The node that issues invitations. It is never replaced during faults.
const INVITING_NODE: u64 = 1;
/// How long a wiped node runs under its old identity.
const STALE_IDENTITY_PERIOD: Duration = Duration::from_secs(2);

/// Why a node is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplaceReason {
    /// It died.
    Dead,
    /// The node is still running.
    Leaving,
    /// It was restarted with an empty disk.
    Wiped,
}

impl Cluster {
    /// The nodes that may be replaced.
    pub(crate) fn replaceable(&self) -> Vec<u64> {
        self.numbers().into_iter().filter(|node| *node != INVITING_NODE).collect()
    }

    /// Replaces a node; the new one may be killed while it joins.
    pub(crate) async fn replace(
        self: Arc<Self>,
        node: u64,
        reason: ReplaceReason,
        mut rng: StdRng,
    ) -> anyhow::Result<()> {
        let _guard = self.replacing.lock().await;
        let role = if self.replicas().await?.contains(&node) { " --replica" } else { "" };
        self.may_exit(node, true);
        if reason != ReplaceReason::Leaving {
            self.kill(node).await?;
        }
        if reason == ReplaceReason::Wiped {
            self.wipe_data(node)?;
            self.launch(node)?;
            sleep(STALE_IDENTITY_PERIOD).await;
        }
        self.remove(node).await?;
        self.hold_down(node).await?;
        self.wipe_data(node)?;
        let inviter = if node == INVITING_NODE { INVITING_NODE + 1 } else { INVITING_NODE };
        let invitation = self.invite(inviter).await? + role;
        self.node(node).lock().invitation = Some(invitation);
        self.release(node)?;
        self.maybe_kill(node, &mut rng).await?;
        // It exits if the inviting node does not respond.
        let has_joined = self.start_until(node, TIMEOUT, || async { self.has_joined(node) });
        has_joined
            .await
            .with_context(|| format!("the new node in the place of {node} does not join"))
    }

    /// Replaces every node in turn, so that no disk exposed to the faults remains.
    pub(crate) async fn replace_all(self: &Arc<Self>, rng: &mut StdRng) -> anyhow::Result<()> {
        for node in self.numbers() {
            self.clone()
                .replace(node, ReplaceReason::Dead, StdRng::seed_from_u64(rng.random()))
                .await?;
            self.await_ready(node).await?;
        }
        Ok(())
    }

    /// Removes this slot's member from the cluster.
    async fn remove(&self, node: u64) -> anyhow::Result<()> {
        // Match by host, since a moved node may be listed at either port.
        let host = format!("{}:", network::address(node));
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let others = self.numbers().into_iter().filter(|other| *other != node);
            for other in others {
                let Some(status) = self.status(other).await else { continue };
                let members = status["nodes"].as_object().context("a status names the members")?;
                let member = members.iter().find(|(_, member)| {
                    member["peer_addr"].as_str().is_some_and(|at| at.starts_with(&host))
                });
                let Some((id, _)) = member else { return Ok(()) };
                let path = format!("/v1/cluster/nodes/{id}");
                let answer = self.request(other, Method::DELETE, &path, None).await;
                let done = [StatusCode::OK, StatusCode::NOT_FOUND];
                if answer.is_ok_and(|(status, _)| done.contains(&status)) {
                    return Ok(());
                }
            }
            if Instant::now() > deadline {
                bail!("node {node} is not removed: {}", self.status_line().await);
            }
            sleep(POLL).await;
        }
    }

    /// Creates an invitation for a new node.
    pub(super) async fn invite(&self, inviter: u64) -> anyhow::Result<String> {
        // A node that has joined has keys of its own.
        let node_keys = Some(self.data(inviter).join("keys")).filter(|keys| keys.exists());
        let (roost, keys) = (self.binary.display(), node_keys.unwrap_or_else(|| self.keys()));
        let address = format!("{}:{CLIENT_PORT}", network::address(inviter));
        let invite = format!("{roost} node invite --addr {address} --keys {}", keys.display());
        // Another fault may keep the inviting node from responding.
        let output = retry(|| sh(&invite)).await?;
        let invitation = output.trim().strip_prefix("roost join ");
        invitation.map(str::to_owned).context("an invitation is a command")
    }

    pub(super) fn has_joined(&self, node: u64) -> bool {
        let output = fs::read_to_string(self.data(node).join("joined.toml"));
        output.is_ok_and(|output| !output.contains("invitation"))
    }

    /// Empties a node's data folder, which may be a mount point.
    pub(super) fn wipe_data(&self, node: u64) -> anyhow::Result<()> {
        for entry in fs::read_dir(self.data(node))? {
            let path = entry?.path();
            if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
        }
        Ok(())
    }
}

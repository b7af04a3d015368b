//! Demotes voters to non-voting replicas at the start, and swaps their roles under load.

use std::sync::Arc;

use anyhow::{bail, ensure};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{Cluster, POLL, TIMEOUT, retry};

impl Cluster {
    /// Makes the last `count` nodes replicas.
    pub(crate) async fn demote_last(&self, count: u64) -> anyhow::Result<()> {
        for node in self.numbers().into_iter().rev().take(count as usize) {
            self.change_role(node, "demote").await?;
        }
        Ok(())
    }

    /// A replica becomes a voter and a voter a replica, in either order. Each may be killed right after its change.
    pub(crate) async fn swap_roles(self: Arc<Self>, mut rng: StdRng) -> anyhow::Result<()> {
        let _guard = self.replacing.lock().await;
        let replicas = self.replicas().await?;
        let mut voters = self.numbers();
        voters.retain(|node| !replicas.contains(node));
        let (Some(&replica), Some(&voter)) = (replicas.choose(&mut rng), voters.choose(&mut rng))
        else {
            return Ok(());
        };
        let mut changes = [(replica, "promote"), (voter, "demote")];
        if voters.len() > 1 {
            changes.shuffle(&mut rng);
        }
        for (node, change) in changes {
            self.change_role(node, change).await?;
            self.maybe_kill(node, &mut rng).await?;
        }
        Ok(())
    }

    /// The nodes of which any one can fail while a majority of the voters remains.
    pub(crate) async fn dispensable(&self) -> anyhow::Result<Vec<u64>> {
        let (all, replicas) = (self.numbers(), self.replicas().await?);
        Ok(if all.len() - replicas.len() >= 3 { all } else { replicas })
    }

    /// The replicas' slots.
    pub(crate) async fn replicas(&self) -> anyhow::Result<Vec<u64>> {
        let status = self.leaders_status().await?.1;
        let is_replica = |node: &u64| {
            self.member_at(&status, *node).is_some_and(|(_, member)| member["replica"] == true)
        };
        Ok(self.numbers().into_iter().filter(is_replica).collect())
    }

    /// The leader's slot and its view of the cluster status.
    async fn leaders_status(&self) -> anyhow::Result<(u64, Value)> {
        let deadline = Instant::now() + TIMEOUT;
        while Instant::now() < deadline {
            if let Some(leader) = self.leader().await
                && let Some(status) = self.status(leader).await
            {
                return Ok((leader, status));
            }
            sleep(POLL).await;
        }
        bail!("nobody leads: {}", self.status_line().await)
    }

    /// The member on this machine, with its node ID.
    fn member_at<'a>(&self, status: &'a Value, node: u64) -> Option<(&'a String, &'a Value)> {
        let address = self.peer_address(node);
        status["nodes"].as_object()?.iter().find(|(_, member)| member["peer_addr"] == *address)
    }

    /// Retries until it succeeds, since other faults may block it temporarily.
    async fn change_role(&self, node: u64, change: &str) -> anyhow::Result<()> {
        retry(|| async {
            let (leader, status) = self.leaders_status().await?;
            let id = self.member_at(&status, node).map_or("0", |(id, _)| id);
            let path = format!("/v1/cluster/nodes/{id}/{change}");
            let last = self.request(leader, Method::POST, &path, None).await;
            ensure!(
                matches!(last, Ok((StatusCode::OK, _))),
                "cannot {change} node {node}: {last:?}"
            );
            Ok(())
        })
        .await
    }
}

//! Planned maintenance under load, interrupted by kills: leadership transfer, address changes and rolling upgrades.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use reqwest::Method;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{Cluster, TIMEOUT};

/// The window for a kill: roughly the operation's duration.
const TRANSFER_WINDOW: Duration = Duration::from_millis(300);
const STARTUP_WINDOW: Duration = Duration::from_millis(2_500);
/// How long an upgrade waits for readiness, which a concurrent fault may prevent.
const READY_TIMEOUT: Duration = Duration::from_secs(15);

impl Cluster {
    /// Transfers leadership. Either node may be killed and restarted meanwhile.
    pub(crate) async fn transfer_leadership(
        self: Arc<Self>,
        leader: u64,
        successor: u64,
        mut rng: StdRng,
    ) -> anyhow::Result<()> {
        // A replaced node's ID differs from its slot number.
        let Some(status) = self.status(successor).await else { return Ok(()) };
        let request = json!({ "node": status["node"] });
        let transfer = self.request(successor, Method::POST, "/v1/cluster/leader", Some(request));
        let victim = [None, Some(leader), Some(successor)].choose(&mut rng).copied().flatten();
        let killed = async {
            let Some(victim) = victim else { return anyhow::Ok(()) };
            sleep(TRANSFER_WINDOW.mul_f64(rng.random())).await;
            self.hold_down(victim).await?;
            sleep(STARTUP_WINDOW.mul_f64(rng.random())).await;
            self.release(victim)
        };
        // The transfer need not succeed.
        let (_, killed) = tokio::join!(transfer, killed);
        killed
    }

    /// Restarts a node at a new address, which it announces to its peers.
    pub(crate) async fn relocate(
        self: Arc<Self>,
        node: u64,
        mut rng: StdRng,
    ) -> anyhow::Result<()> {
        let _guard = self.replacing.lock().await;
        self.hold_down(node).await?;
        {
            let mut state = self.node(node).lock();
            state.moved = !state.moved;
        }
        self.release(node)?;
        self.maybe_kill(node, &mut rng).await?;
        let new_address = self.peer_address(node);
        let is_known = || async {
            for other in self.numbers().into_iter().filter(|other| *other != node) {
                let Some(status) = self.status(other).await else { continue };
                let mut members =
                    status["nodes"].as_object().into_iter().flat_map(|all| all.values());
                return members.any(|member| member["peer_addr"] == *new_address);
            }
            false
        };
        let known = self.start_until(node, TIMEOUT, is_known).await;
        known.with_context(|| format!("nobody hears that node {node} moved to {new_address}"))
    }

    /// Whether any node still runs the older binary.
    pub(crate) fn is_upgrade_pending(&self) -> bool {
        let is_old = |node: u64| !self.node(node).lock().upgraded;
        self.before.is_some() && self.numbers().into_iter().any(is_old)
    }

    /// Upgrades all nodes, one after the other.
    pub(crate) async fn upgrade(self: Arc<Self>, mut rng: StdRng) -> anyhow::Result<()> {
        let mut nodes = self.numbers();
        nodes.shuffle(&mut rng);
        for node in nodes {
            self.stop(node).await?;
            self.node(node).lock().upgraded = true;
            self.launch(node)?;
            self.maybe_kill(node, &mut rng).await?;
            // If the node does not become ready, the final checks deal with it.
            let _ = timeout(READY_TIMEOUT, self.await_ready(node)).await;
        }
        Ok(())
    }

    /// Restarts all nodes with full store verification.
    pub(crate) async fn restart_verifying(&self) -> anyhow::Result<()> {
        self.verifying.store(true, Ordering::Relaxed);
        for node in self.numbers() {
            self.stop(node).await?;
        }
        self.launch_all().await
    }

    /// Kills a node that was just started, half of the time, and starts it again.
    pub(super) async fn maybe_kill(&self, node: u64, rng: &mut StdRng) -> anyhow::Result<()> {
        if rng.random_bool(0.5) {
            sleep(STARTUP_WINDOW.mul_f64(rng.random())).await;
            self.kill(node).await?;
            self.launch(node)?;
        }
        Ok(())
    }
}

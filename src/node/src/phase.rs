//! A node's verdict while Raft does not run, and the one that it leaves behind when it exits on a fault.

use std::collections::BTreeMap;
use std::path::Path;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join_all};
use roost_api::verdict::{Verdict, Weight};
use roost_cluster::Cluster;
use roost_config::keys::{NodeKeys, replace};
use roost_config::{LAST_VERDICT_FILE, NodeConfig};
use roost_edge::{Certificate, EdgeOptions, stand_in};
use roost_service::verdict::{command, is_listening};
use roost_storage::Divergence;

use super::{bootstrap, repair, survivor};

const IF_LOST: &str = "Only if the other nodes are lost, continue with this one and the backups";

/// What a node does while Raft does not run.
#[derive(Debug, Clone, Copy)]
pub enum Phase {
    /// It opens its store, or repairs it.
    Starting,
    /// It waits for disk space.
    DiskFull,
    /// It waits for `roost recover`.
    Recovering,
}

impl Phase {
    /// Answers on the client port until the future is dropped.
    pub fn answer<'a>(self, config: &'a NodeConfig, keys: &NodeKeys) -> BoxFuture<'a, !> {
        let certificate = Certificate::from(keys);
        Box::pin(async move {
            let judge = |is_local| self.verdict(config, is_local).boxed();
            stand_in(&EdgeOptions::from(config), certificate, &judge).await
        })
    }

    async fn verdict(self, config: &NodeConfig, is_local: bool) -> Verdict {
        let (node, data) = (config.node_id, is_local.then_some(config.data.as_path()));
        let (code, does, advice) = match self {
            Self::DiskFull => (
                "disk_full",
                "waits for disk space",
                "Free up disk space there. It continues by itself",
            ),
            Self::Recovering => ("recovering", "waits for `roost recover`", "Finish that command"),
            Self::Starting if repair::is_due(&config.data) => {
                ("repairing", "is fetching a peer's state", "Wait, and stop no node")
            }
            Self::Starting => ("starting", "is opening its store", "Wait"),
        };
        let mut verdict = if code == "repairing" && running_peer(config).await.is_none() {
            let reason = format!("node {node} needs a peer's state, and no peer responds");
            Verdict::new(Weight::Phase, "no_quorum", reason)
                .advise("Start the other nodes", command("status", data))
                .or_at_last(IF_LOST, command("recover", data), node)
        } else {
            let verdict = Verdict::new(Weight::Phase, code, format!("node {node} {does}"));
            verdict.advise(advice, command("status", data))
        };
        verdict.node = Some(node);
        verdict
    }
}

fn peers(config: &NodeConfig) -> BTreeMap<u64, String> {
    let mut peers = repair::repair_sources(config, repair::known_peers(&config.data));
    peers.extend(bootstrap::recorded(config));
    peers.remove(&config.node_id);
    peers
}

async fn running_peer(config: &NodeConfig) -> Option<u64> {
    let peers = peers(config);
    let found = join_all(peers.values().map(|address| is_listening(address))).await;
    peers.keys().zip(found).find_map(|(id, is_running)| is_running.then_some(*id))
}

/// A fault that arrived as text, such as through Raft, with what the log and the store know about it.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct Stopped {
    text: String,
    is_corrupt: bool,
    divergence: Option<Divergence>,
}

impl Stopped {
    /// The fault of a node that was running.
    pub fn of(cluster: &Cluster, reason: &str) -> Self {
        Self {
            text: format!("the node stopped: {reason}"),
            is_corrupt: cluster.met_corruption(),
            divergence: cluster.store().divergence(),
        }
    }

    /// A failed start whose cause is corruption.
    pub(crate) fn by_corruption(failure: &anyhow::Error) -> Self {
        Self { text: format!("{failure:#}"), is_corrupt: true, divergence: None }
    }
}

/// Records why the node exits, for `roost status`.
pub async fn record_exit(config: &NodeConfig, failure: &anyhow::Error) {
    let (node, data, why) = (config.node_id, Some(config.data.as_path()), format!("{failure:#}"));
    let verdict =
        Verdict::new(Weight::Outside, "stopped", format!("node {node} has stopped: {why}"));
    let stopped = failure.downcast_ref::<Stopped>();
    let divergence = stopped.and_then(|it| it.divergence);
    let is_unusable = repair::is_damage(failure)
        || stopped.is_some_and(|it| it.is_corrupt)
        || repair::is_due(&config.data)
        || survivor::is_recovery_unfinished(&config.data);
    let is_different = divergence == Some(Divergence::Leader);
    let peer = if is_unusable && !is_different { running_peer(config).await } else { None };
    let mut verdict = if is_different {
        let advice = format!(
            "Its history differs from the others', and their leader stops too. To give up this node's messages, keep it \
             stopped, start the others, and use `roost node replace {node}` there. To continue with its history instead"
        );
        verdict.advise(advice, command("recover", data))
    } else if divergence == Some(Divergence::Follower) {
        let advice = "To continue with that node's history, use `roost recover` there. To give up its messages, keep it \
                      stopped, replace it later, and start this node as its service does";
        verdict.advise(advice, command("serve", data))
    } else if let Some(peer) = peer {
        let advice = format!(
            "Node {peer} was running, and is the better one to continue with. Use `roost recover` here only if it is lost. On its machine, run"
        );
        verdict.advise(advice, "roost status")
    } else if is_unusable && !peers(config).is_empty() {
        let advice = format!(
            "Start the other nodes, and then this one as its service does. If it stops again, use `roost node replace {node}` at another"
        );
        verdict.advise(advice, command("serve", data)).or_at_last(
            IF_LOST,
            command("recover", data),
            node,
        )
    } else if is_unusable {
        verdict.advise("It has no peer, so continue from the backups", command("recover", data))
    } else {
        verdict.advise("Fix that, and start it as its service does", command("serve", data))
    };
    verdict.node = peer.or(Some(node));
    if let Ok(json) = serde_json::to_vec(&verdict) {
        // The failure itself is reported in any case.
        let _ = replace(&config.data.join(LAST_VERDICT_FILE), &json);
    }
}

/// Removes the record of an earlier exit.
pub(crate) fn forget_exit(data: &Path) {
    // A stale one is shown only while no node answers.
    let _ = std::fs::remove_file(data.join(LAST_VERDICT_FILE));
}

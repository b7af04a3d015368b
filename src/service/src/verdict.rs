//! The verdict: whether sends work, why not, and the one command to run next.
//!
//! Each node judges from its own view, and ranks its verdict by how much it knows. `roost status` and the console show the
//! one with the greatest rank, so they need no rules of their own.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use roost_api::verdict::{Verdict, Weight};
use roost_cluster::{ClusterStatus, NodeId, Unfit};
use roost_config::quote::data_flag;
use roost_protocol::ErrorBody;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::{Admin, Service, clock};

/// How long a leader may take to be elected, and to confirm its quorum.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a leader's log may take to be committed, and a host to accept a connection.
const STEP_TIMEOUT: Duration = Duration::from_secs(1);

/// A command for the node of a data directory, as it works from any working directory.
pub fn command(name: &str, data: Option<&Path>) -> String {
    let data = data.map(|data| std::path::absolute(data).unwrap_or_else(|_| data.to_owned()));
    format!("roost {name}{}", data.as_deref().map(data_flag).unwrap_or_default())
}

/// Whether something accepts connections at an address.
pub async fn is_listening(address: &str) -> bool {
    matches!(timeout(STEP_TIMEOUT, TcpStream::connect(address)).await, Ok(Ok(_)))
}

fn numbers(nodes: &BTreeSet<NodeId>, separator: &str) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(separator)
}

fn named(nodes: &BTreeSet<NodeId>) -> String {
    format!("node{} {}", if nodes.len() > 1 { "s" } else { "" }, numbers(nodes, " and "))
}

/// One node's view.
struct View<'a> {
    service: &'a Service,
    status: ClusterStatus,
    voters: BTreeSet<NodeId>,
    /// The members that it reaches, itself included.
    reached: BTreeSet<NodeId>,
}

impl Service {
    /// This node's verdict on its cluster.
    pub async fn verdict(&self, _: &Admin) -> Result<Verdict, ErrorBody> {
        Ok(self.judge().await)
    }

    /// The verdict, for this node's own process.
    pub async fn judge(&self) -> Verdict {
        let cluster = &self.cluster;
        let deadline = Instant::now() + cluster.timing().scale(BARRIER_TIMEOUT);
        let is_current = cluster.read_barrier(deadline).await.is_ok();
        let status = cluster.status();
        let voters = status.nodes.iter().filter(|(_, it)| it.voter).map(|(id, _)| *id).collect();
        let reached = status.peers.iter().filter(|(_, it)| it.reached).map(|(id, _)| *id);
        let reached =
            reached.filter(|id| status.nodes.contains_key(id)).chain([status.node]).collect();
        let view = View { service: self, status, voters, reached };
        let mut verdict = match view.outside() {
            Some(verdict) => verdict,
            None if !is_current => view.without_leader().await,
            None => view.blocked().await.unwrap_or_else(|| view.serving()),
        };
        // Of two survivors, the one that is further goes on.
        let ClusterStatus { node, applied, last_log, .. } = view.status;
        verdict.rank.extend([applied.unwrap_or(0), last_log.unwrap_or(0)]);
        verdict.node = Some(node);
        verdict
    }
}

impl View<'_> {
    fn command(&self, name: &str) -> String {
        command(name, self.service.options.data.as_deref())
    }

    fn quorum(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    fn wait(&self, weight: Weight, code: &str, reason: String, advice: &str) -> Verdict {
        Verdict::new(weight, code, reason).advise(advice, self.command("status"))
    }

    /// The recovery on this node, which also removes the other members that run.
    fn recover(&self, running: &BTreeSet<NodeId>) -> String {
        let others = running - &[self.status.node].into();
        let drop = if others.is_empty() {
            String::new()
        } else {
            format!(" --drop {}", numbers(&others, ","))
        };
        self.command("recover") + &drop
    }

    fn outside(&self) -> Option<Verdict> {
        let (cluster, node) = (&self.service.cluster, self.status.node);
        if let Some(why) = cluster.removed() {
            let verdict =
                Verdict::new(Weight::Outside, "removed", format!("node {node} was removed: {why}"));
            let advice = "Stop it, and empty its data directory. To add the machine again, run this at a member";
            return Some(verdict.advise(advice, "roost node invite"));
        }
        let (code, reason, advice) = match cluster.fault() {
            Some(why) => {
                ("fault", format!("node {node} has stopped: {why}"), "It repairs itself if it can")
            }
            None if self.voters.is_empty() => (
                "forming",
                format!("node {node} belongs to no cluster yet"),
                "Start all nodes in `peers`, or add this one to its cluster",
            ),
            None => return None,
        };
        Some(self.wait(Weight::Outside, code, reason, advice))
    }

    /// The members whose process runs: a node answers on its client port even without Raft.
    async fn running(&self) -> BTreeSet<NodeId> {
        let silent = self.status.nodes.iter().filter(|(id, _)| !self.reached.contains(id));
        let probes = silent.map(async |(id, member)| {
            let host = member.peer_addr.rsplit_once(':')?.0;
            let client = format!("{host}:{}", member.client_addr.rsplit_once(':')?.1);
            // A node on another machine may use this one's port, but not also its host.
            is_listening(&client).await.then_some(*id)
        });
        join_all(probes).await.into_iter().flatten().chain(self.reached.clone()).collect()
    }

    async fn without_leader(&self) -> Verdict {
        let (node, running) = (self.status.node, self.running().await);
        let (lost, unreached) =
            (&self.voters - &running, &(&self.voters & &running) - &self.reached);
        if self.voters.len() - lost.len() < self.quorum() {
            let reason = format!(
                "there is no quorum: it needs {} of {} voters, and {} cannot be reached",
                self.quorum(),
                self.voters.len(),
                named(&lost)
            );
            let advice = "Start what is down, or repair the network: then nothing is lost. Only if that is impossible, \
                          continue with this node alone";
            return Verdict::new(Weight::NoQuorum, "no_quorum", reason)
                .advise(advice, self.recover(&running));
        }
        if self.service.cluster.unfit() == Some(Unfit::DiskHung) {
            let advice = "Check that disk and the kernel's log, and stop no other node";
            return self.wait(
                Weight::Phase,
                "disk_hung",
                format!("the disk of node {node} is hung"),
                advice,
            );
        }
        if (&self.voters & &self.reached).len() < self.quorum() {
            let reason = format!(
                "node {node} cannot reach {} on the peer port, although it runs",
                named(&unreached)
            );
            let advice = "If that lasts, check the network and the nodes' clocks, keys and `peers`";
            return self.wait(Weight::Waiting, "peers_unreachable", reason, advice);
        }
        // A new leader is not current before it has committed an entry.
        if let Some(verdict) = self.without_space().await {
            return verdict;
        }
        let (code, reason) = match self.status.leader {
            None => ("electing", "the nodes are electing a leader".to_owned()),
            Some(_) => ("catching_up", format!("node {node} is catching up")),
        };
        self.wait(Weight::Waiting, code, reason, "Wait")
    }

    /// The other voters that it reaches, and that pass a test.
    fn followers(&self, test: impl Fn(NodeId) -> bool) -> BTreeSet<NodeId> {
        let reached = self.voters.intersection(&self.reached).copied();
        reached.filter(|id| *id != self.status.node && test(*id)).collect()
    }

    /// A clause that names the voters that are down, if any.
    fn also_down(&self) -> String {
        match &self.voters - &self.reached {
            down if down.is_empty() => String::new(),
            down => format!(", and {} cannot be reached", named(&down)),
        }
    }

    /// The verdict of a leader whose quorum needs a node that has no space for its state.
    async fn without_space(&self) -> Option<Verdict> {
        let full = self.followers(|id| self.service.cluster.outgoing().lacks_space(id));
        let others = (&self.voters & &self.reached).len() - full.len();
        if self.status.leader != Some(self.status.node)
            || full.is_empty()
            || others >= self.quorum()
        {
            return None;
        }
        let reason = format!(
            "{} lacks the disk space for the leader's state{}",
            named(&full),
            self.also_down()
        );
        let advice = "Start what is down, or give that disk more space. If neither is possible, continue with this \
                      node alone, which has every write";
        let verdict = Verdict::new(Weight::Blocked, "no_space_for_state", reason);
        Some(verdict.advise(advice, self.recover(&self.running().await)))
    }

    /// Why a leader with a quorum commits no send, if it does not.
    async fn blocked(&self) -> Option<Verdict> {
        let (cluster, status) = (&self.service.cluster, &self.status);
        if let Some(node) = cluster.full_node() {
            let verdict = Verdict::new(
                Weight::Blocked,
                "disk_full",
                format!("the disk of node {node} is full"),
            );
            let advice = "Free up disk space there, raise `max_disk`, or reduce retention. This shows what uses the space";
            return Some(verdict.advise(advice, self.command("check")));
        }
        if status.leader != Some(status.node) {
            return None;
        }
        if let Some(verdict) = self.without_space().await {
            return Some(verdict);
        }
        let (reached, also) = (&self.voters & &self.reached, self.also_down());
        let matched = |id| status.nodes.get(&id).and_then(|it| it.matched).map(|it| it.index);
        let behind =
            self.followers(|id| cluster.outgoing().lacks_space(id) || matched(id) < status.purged);
        let deadline = Instant::now() + cluster.timing().scale(STEP_TIMEOUT);
        if self.service.reads.wait(status.last_log.unwrap_or(0), deadline).await.is_err()
            || reached.len() - behind.len() < self.quorum() && !behind.is_empty()
        {
            let reason = match behind.is_empty() {
                true => format!("the voters are slow to store the leader's log{also}"),
                false => format!("{} must first receive the leader's state{also}", named(&behind)),
            };
            return Some(self.wait(
                Weight::Blocked,
                "catching_up",
                reason,
                "Wait, and stop no node",
            ));
        }
        None
    }

    fn serving(&self) -> Verdict {
        let (node, down) = (self.status.node, &self.voters - &self.reached);
        let degraded = |code, reason| Verdict::new(Weight::Degraded, code, reason);
        if let Some(why) = &*self.service.corruption.lock() {
            let advice = "No peer could repair it. Once a node passes this check, the others repair themselves from it";
            let reason = format!("the store of node {node} is corrupt: {why}");
            return degraded("store_corrupt", reason).advise(advice, self.command("check"));
        }
        if let Some(warning) = clock::warning(self.service) {
            let advice = "Set the clocks with NTP. Only if they are right, and were ahead before, accept them";
            let next = self.command(clock::ACCEPT.trim_start_matches("roost "));
            return degraded("clock_behind", warning.message).advise(advice, next);
        }
        // Only the leader's links decide whether a node takes part.
        match down.first().filter(|_| self.status.leader == Some(node)) {
            Some(first) => degraded("node_down", format!("{} cannot be reached", named(&down))).advise(
                "Start it, or wait while it repairs itself. Only if its disk is lost, replace it",
                self.command(&format!("node replace {first}")),
            ),
            None => Verdict::new(Weight::Serving, "ok", ""),
        }
    }
}

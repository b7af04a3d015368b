//! Injects and heals each kind of fault.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::JoinHandle;

use super::Kind;
use crate::clocks::MAX_OFFSET_MS;
use crate::cluster::{Cluster, Damage, ReplaceReason};
use crate::links::{self, NetworkConditions};

/// The ID that represents the clients in a partition.
const CLIENTS: u64 = 0;
/// How long a node that has stopped at a fault may take to exit: it first gives clients and peers a few seconds to leave.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a node may take to report a hung disk, also with the timers for slow links.
const REPORT_TIMEOUT: Duration = Duration::from_secs(60);

/// For each node, the sources whose packets it drops.
type BlockedLinks = BTreeMap<u64, BTreeSet<u64>>;

/// An active fault.
pub(crate) struct Fault {
    pub(crate) name: String,
    pub(crate) nodes: Vec<u64>,
    end: Heal,
}

/// An action that ends a fault.
enum Heal {
    Start,
    Resume,
    Reconnect(u64),
    Flapping(u64, JoinHandle<anyhow::Result<()>>),
    /// It ends by itself.
    AwaitTask(JoinHandle<anyhow::Result<()>>),
    RestoreRoutes,
    Clock,
    ClearDiskFaults,
    /// The node must have reported its hung disk.
    MustReportDisk,
    /// The node must have exited on its own, unless another fault kept it from syncing.
    MustHaveExited {
        alone: bool,
    },
}

impl Fault {
    /// Injects a fault. `id` distinguishes concurrent faults, unless it runs `alone`. Returns `None` if it has no
    /// target.
    pub(crate) async fn begin(
        kind: Kind,
        id: u64,
        cluster: &Arc<Cluster>,
        rng: &mut StdRng,
        alone: bool,
    ) -> anyhow::Result<Option<Self>> {
        let mut nodes = cluster.numbers();
        nodes.shuffle(rng);
        let target = nodes[0];
        let fault = |name: &str, nodes: Vec<u64>, end| Self { name: name.to_owned(), nodes, end };
        Ok(Some(match kind {
            Kind::Kill => {
                cluster.hold_down(target).await?;
                fault("kill", vec![target], Heal::Start)
            }
            Kind::KillLeader => {
                let Some(leader) = cluster.leader().await else { return Ok(None) };
                cluster.hold_down(leader).await?;
                fault("kill the leader", vec![leader], Heal::Start)
            }
            Kind::KillAll => {
                for &node in &nodes {
                    cluster.hold_down(node).await?;
                }
                fault("kill all", nodes, Heal::Start)
            }
            Kind::Pause => {
                cluster.pause(target)?;
                fault("pause", vec![target], Heal::Resume)
            }
            Kind::PauseLeader => {
                let Some(leader) = cluster.leader().await else { return Ok(None) };
                cluster.pause(leader)?;
                fault("pause the leader", vec![leader], Heal::Resume)
            }
            Kind::Partition => Self::partition(id, cluster, rng, nodes).await?,
            Kind::CutOff | Kind::LongPause => {
                let Some(&target) = cluster.dispensable().await?.choose(rng) else {
                    return Ok(None);
                };
                if kind == Kind::LongPause {
                    cluster.pause(target)?;
                    return Ok(Some(fault("long pause", vec![target], Heal::Resume)));
                }
                nodes.retain(|node| *node != target);
                let mut blocked: BlockedLinks =
                    nodes.iter().map(|&other| (other, [target].into())).collect();
                blocked.insert(target, nodes.into_iter().collect());
                block_links(id, cluster, &blocked).await?;
                fault("cut off from its peers", vec![target], Heal::Reconnect(id))
            }
            Kind::LostResponses => {
                let leader = cluster.leader().await;
                let Some(at) = nodes.iter().position(|node| Some(*node) != leader) else {
                    return Ok(None);
                };
                let follower = nodes.remove(at);
                cluster.block(id, follower, nodes.into_iter().collect()).await?;
                fault("lost responses", vec![follower], Heal::Reconnect(id))
            }
            Kind::Restart => {
                let task = tokio::spawn(rolling_restart(cluster.clone(), nodes.clone()));
                fault("restart in turn", nodes, Heal::AwaitTask(task))
            }
            Kind::Slow => {
                let slow = if rng.random_bool(0.3) { nodes.clone() } else { vec![target] };
                for &node in &slow {
                    links::route_through_delay(node, &nodes, true).await?;
                }
                let link_conditions = conditions(rng);
                cluster.links.set(link_conditions);
                fault(
                    &format!("slow links: {}", describe(&link_conditions)),
                    slow,
                    Heal::RestoreRoutes,
                )
            }
            Kind::Clock => {
                let far = rng.random_bool(0.5);
                let offset_ms =
                    rng.random_range(-MAX_OFFSET_MS..MAX_OFFSET_MS) / if far { 1 } else { 100 };
                cluster.set_clock(target, offset_ms)?;
                fault(if far { "clock, far" } else { "clock, near" }, vec![target], Heal::Clock)
            }
            Kind::PowerLoss => {
                cut_power(cluster, &[target], rng).await?;
                fault("power loss", vec![target], Heal::Start)
            }
            Kind::PowerLossAll => {
                cut_power(cluster, &nodes, rng).await?;
                fault("power loss of all", nodes, Heal::Start)
            }
            Kind::FullDisk => {
                cluster.may_exit(target, true);
                cluster.disk(target).fill(rng.random_range(0..200_000));
                fault("full disk", vec![target], Heal::ClearDiskFaults)
            }
            Kind::SlowDisk => {
                let sync_delay = Duration::from_millis(rng.random_range(20..600));
                cluster.disk(target).slow_syncs(sync_delay);
                fault("slow disk", vec![target], Heal::ClearDiskFaults)
            }
            Kind::HungDisk => {
                let candidates = cluster.dispensable().await?;
                let leader = cluster
                    .leader()
                    .await
                    .filter(|it| candidates.contains(it) && rng.random_bool(0.7));
                let Some(target) = leader.or(candidates.choose(rng).copied()) else {
                    return Ok(None);
                };
                cluster.disk(target).hang_syncs();
                fault("hung disk", vec![target], Heal::MustReportDisk)
            }
            Kind::FailedSync => {
                cluster.may_exit(target, true);
                cluster.disk(target).fail_syncs();
                fault("failed sync", vec![target], Heal::MustHaveExited { alone })
            }
            Kind::Replace => {
                let Some(&target) = cluster.replaceable().choose(rng) else { return Ok(None) };
                let (name, why) = *[
                    ("a new node for a dead one", ReplaceReason::Dead),
                    ("a new node for one that leaves", ReplaceReason::Leaving),
                    ("a new node for one that lost its disk", ReplaceReason::Wiped),
                ]
                .choose(rng)
                .unwrap_or(&("", ReplaceReason::Dead));
                let task =
                    tokio::spawn(cluster.clone().replace(target, why, StdRng::from_rng(rng)));
                fault(name, vec![target], Heal::AwaitTask(task))
            }
            Kind::Damage => {
                let damage = *Damage::ALL.choose(rng).unwrap_or(&Damage::Bit);
                let task =
                    tokio::spawn(cluster.clone().damage(target, damage, StdRng::from_rng(rng)));
                fault(damage.name(), vec![target], Heal::AwaitTask(task))
            }
            Kind::HandOver => {
                let Some(leader) = cluster.leader().await else { return Ok(None) };
                let others: Vec<u64> = nodes.into_iter().filter(|node| *node != leader).collect();
                let Some(&successor) = others.first() else { return Ok(None) };
                let task = tokio::spawn(cluster.clone().transfer_leadership(
                    leader,
                    successor,
                    StdRng::from_rng(rng),
                ));
                fault("another leader", vec![leader, successor], Heal::AwaitTask(task))
            }
            Kind::Roles => {
                let task = tokio::spawn(cluster.clone().swap_roles(StdRng::from_rng(rng)));
                fault("swap a voter and a replica", nodes, Heal::AwaitTask(task))
            }
            Kind::Move => {
                let task = tokio::spawn(cluster.clone().relocate(target, StdRng::from_rng(rng)));
                fault("another address", vec![target], Heal::AwaitTask(task))
            }
            Kind::Upgrade => {
                if !cluster.is_upgrade_pending() {
                    return Ok(None);
                }
                let task = tokio::spawn(cluster.clone().upgrade(StdRng::from_rng(rng)));
                fault("upgrade in turn", nodes, Heal::AwaitTask(task))
            }
            Kind::BackUp => {
                let task = tokio::spawn(cluster.clone().back_up(target, StdRng::from_rng(rng)));
                fault("backup", vec![target], Heal::AwaitTask(task))
            }
        }))
    }

    async fn partition(
        id: u64,
        cluster: &Arc<Cluster>,
        rng: &mut StdRng,
        nodes: Vec<u64>,
    ) -> anyhow::Result<Self> {
        let (name, blocked) = random_partition(rng, &nodes);
        let nodes: Vec<u64> = blocked.keys().copied().collect();
        if rng.random_bool(0.2) {
            let period = Duration::from_millis(rng.random_range(150..1_200));
            let task = tokio::spawn(flap(id, cluster.clone(), blocked, period));
            let end = Heal::Flapping(id, task);
            return Ok(Self { name: format!("partition: {name}, flapping"), nodes, end });
        }
        block_links(id, cluster, &blocked).await?;
        Ok(Self { name: format!("partition: {name}"), nodes, end: Heal::Reconnect(id) })
    }

    /// Whether the fault ends without being healed.
    pub(crate) fn ends_by_itself(&self) -> bool {
        matches!(self.end, Heal::AwaitTask(_))
    }

    /// Heals the fault. Nodes that it stopped are restarted, but may not be ready yet.
    pub(crate) async fn end(self, cluster: &Arc<Cluster>) -> anyhow::Result<()> {
        match self.end {
            Heal::Start => self.nodes.iter().try_for_each(|&node| cluster.release(node))?,
            Heal::Resume => self.nodes.iter().try_for_each(|&node| cluster.resume(node))?,
            Heal::Reconnect(id) => reconnect(id, cluster).await?,
            Heal::Flapping(id, task) => {
                task.abort();
                // It was stopped on purpose.
                let _ = task.await;
                reconnect(id, cluster).await?;
            }
            Heal::AwaitTask(task) => task.await??,
            Heal::RestoreRoutes => {
                cluster.links.set(NetworkConditions::default());
                let stays = cluster.links.are_permanent();
                for node in self.nodes {
                    links::route_through_delay(node, &cluster.numbers(), stays).await?;
                }
            }
            Heal::Clock => self.nodes.iter().try_for_each(|&node| cluster.set_clock(node, 0))?,
            Heal::ClearDiskFaults => {
                for node in self.nodes {
                    cluster.disk(node).clear_faults();
                    cluster.may_exit(node, false);
                    cluster.launch(node)?;
                }
            }
            Heal::MustReportDisk => {
                for node in self.nodes {
                    let reported =
                        tokio::time::timeout(REPORT_TIMEOUT, await_disk_report(cluster, node))
                            .await;
                    cluster.disk(node).clear_faults();
                    anyhow::ensure!(
                        reported.is_ok(),
                        "node {node} did not report its disk, or still served or led"
                    );
                }
            }
            Heal::MustHaveExited { alone } => {
                for node in self.nodes {
                    if alone {
                        await_exit(cluster, node).await;
                        cluster.expect_exited(node);
                    }
                    cluster.hold_down(node).await?;
                    // The disk's state after a failed sync is undefined.
                    cluster.disk(node).lose_power(&mut rand::make_rng::<StdRng>());
                    cluster.disk(node).clear_faults();
                    cluster.may_exit(node, false);
                    cluster.release(node)?;
                }
            }
        }
        Ok(())
    }
}

async fn await_exit(cluster: &Cluster, node: u64) {
    let deadline = tokio::time::Instant::now() + EXIT_TIMEOUT;
    while cluster.is_up(node) && tokio::time::Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(50)).await;
        cluster.poll_exits();
    }
}

async fn await_disk_report(cluster: &Cluster, node: u64) {
    let is_reported = |status: serde_json::Value| {
        let mut warnings = status["warnings"].as_array().into_iter().flatten();
        warnings.any(|it| it["code"] == "disk_hung")
            && status["ready"] == false
            && status["role"] != "leader"
    };
    while !cluster.status(node).await.is_some_and(is_reported) {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// A partition's shape, over nodes in a random order.
fn random_partition(rng: &mut StdRng, nodes: &[u64]) -> (&'static str, BlockedLinks) {
    let count = nodes.len();
    let mut blocked = BlockedLinks::new();
    let mut block_inbound = |node: u64, to: u64| {
        blocked.entry(node).or_default().insert(to);
    };
    let name = match rng.random_range(0..6) {
        0 => {
            // Isolate one node with its clients, which must not trust its stale state for long.
            for &other in &nodes[1..] {
                block_inbound(nodes[0], other);
                block_inbound(other, nodes[0]);
            }
            "one alone"
        }
        1 => {
            for &other in nodes.iter().skip(1).chain([&CLIENTS]) {
                block_inbound(nodes[0], other);
            }
            "one hears nobody"
        }
        2 => {
            let (minority, majority) = nodes.split_at(count / 2);
            for &one in minority {
                for &other in majority {
                    block_inbound(one, other);
                    block_inbound(other, one);
                }
            }
            "minority and majority"
        }
        3 => {
            // Each node reaches only the two adjacent nodes in a ring. With three nodes, each loses one direction.
            for (at, &node) in nodes.iter().enumerate() {
                let next = nodes[(at + 1) % count];
                let before = nodes[(at + count - 1) % count];
                for &other in nodes.iter().filter(|&&other| other != node && other != next) {
                    if count == 3 || other != before {
                        block_inbound(node, other);
                    }
                }
            }
            "ring"
        }
        4 => {
            for &other in &nodes[1..] {
                block_inbound(other, nodes[0]);
            }
            "nobody hears one"
        }
        _ => {
            // Two halves that are connected only through the first node.
            let half = 1 + (count - 1) / 2;
            for &one in &nodes[1..half.max(2)] {
                for &other in &nodes[half.max(2)..] {
                    block_inbound(one, other);
                    block_inbound(other, one);
                }
            }
            "bridge"
        }
    };
    (name, blocked)
}

async fn block_links(id: u64, cluster: &Cluster, blocked: &BlockedLinks) -> anyhow::Result<()> {
    for (&node, to) in blocked {
        cluster.block(id, node, to.clone()).await?;
    }
    Ok(())
}

async fn reconnect(id: u64, cluster: &Cluster) -> anyhow::Result<()> {
    for node in cluster.numbers() {
        cluster.block(id, node, BTreeSet::new()).await?;
    }
    Ok(())
}

async fn flap(
    id: u64,
    cluster: Arc<Cluster>,
    blocked: BlockedLinks,
    period: Duration,
) -> anyhow::Result<()> {
    loop {
        block_links(id, &cluster, &blocked).await?;
        tokio::time::sleep(period).await;
        reconnect(id, &cluster).await?;
        tokio::time::sleep(period).await;
    }
}

async fn rolling_restart(cluster: Arc<Cluster>, nodes: Vec<u64>) -> anyhow::Result<()> {
    for node in nodes {
        cluster.stop(node).await?;
        cluster.launch(node)?;
        // A concurrent fault may keep it from becoming ready until the run ends.
        let _ = tokio::time::timeout(Duration::from_secs(15), cluster.await_ready(node)).await;
    }
    Ok(())
}

/// Cuts power to these nodes at once: kills every process, then discards unsynced data.
async fn cut_power(cluster: &Cluster, nodes: &[u64], rng: &mut StdRng) -> anyhow::Result<()> {
    for &node in nodes {
        cluster.hold_down(node).await?;
    }
    for &node in nodes {
        cluster.disk(node).lose_power(rng);
    }
    Ok(())
}

fn conditions(rng: &mut StdRng) -> NetworkConditions {
    NetworkConditions {
        delay: Duration::from_millis(rng.random_range(0..150)),
        jitter: Duration::from_millis(rng.random_range(0..100)),
        loss: *[0.0, 0.01, 0.1].choose(rng).unwrap_or(&0.0),
        duplication: *[0.0, 0.05].choose(rng).unwrap_or(&0.0),
    }
}

fn describe(conditions: &NetworkConditions) -> &'static str {
    match (conditions.loss > 0.0, conditions.duplication > 0.0) {
        (false, false) => "delay, reordering",
        (true, false) => "delay, reordering, loss",
        (false, true) => "delay, reordering, doubling",
        (true, true) => "delay, reordering, loss, doubling",
    }
}

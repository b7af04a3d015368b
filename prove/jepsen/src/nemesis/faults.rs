//! Injects and heals each kind of fault.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{Rng as _, SeedableRng as _};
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
type Cuts = BTreeMap<u64, BTreeSet<u64>>;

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
    Done(JoinHandle<anyhow::Result<()>>),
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
        let one = nodes[0];
        let fault = |name: &str, nodes: Vec<u64>, end| Self { name: name.to_owned(), nodes, end };
        Ok(Some(match kind {
            Kind::Kill => {
                cluster.hold_down(one).await?;
                fault("kill", vec![one], Heal::Start)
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
                cluster.pause(one)?;
                fault("pause", vec![one], Heal::Resume)
            }
            Kind::PauseLeader => {
                let Some(leader) = cluster.leader().await else { return Ok(None) };
                cluster.pause(leader)?;
                fault("pause the leader", vec![leader], Heal::Resume)
            }
            Kind::Partition => Self::partition(id, cluster, rng, nodes).await?,
            Kind::CutOff | Kind::LongPause => {
                let Some(&one) = cluster.dispensable().await?.choose(rng) else { return Ok(None) };
                if kind == Kind::LongPause {
                    cluster.pause(one)?;
                    return Ok(Some(fault("long pause", vec![one], Heal::Resume)));
                }
                nodes.retain(|node| *node != one);
                let mut cuts: Cuts = nodes.iter().map(|&other| (other, [one].into())).collect();
                cuts.insert(one, nodes.into_iter().collect());
                cut(id, cluster, &cuts).await?;
                fault("cut off from its peers", vec![one], Heal::Reconnect(id))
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
                fault("restart in turn", nodes, Heal::Done(task))
            }
            Kind::Slow => {
                let slow = if rng.random_bool(0.3) { nodes.clone() } else { vec![one] };
                for &node in &slow {
                    links::route_through_delay(node, &nodes, true).await?;
                }
                let weather = conditions(rng);
                cluster.links.set(weather);
                fault(&format!("slow links: {}", describe(&weather)), slow, Heal::RestoreRoutes)
            }
            Kind::Clock => {
                let far = rng.random_bool(0.5);
                let offset_ms =
                    rng.random_range(-MAX_OFFSET_MS..MAX_OFFSET_MS) / if far { 1 } else { 100 };
                cluster.set_clock(one, offset_ms)?;
                fault(if far { "clock, far" } else { "clock, near" }, vec![one], Heal::Clock)
            }
            Kind::PowerLoss => {
                cut_power(cluster, &[one], rng).await?;
                fault("power loss", vec![one], Heal::Start)
            }
            Kind::PowerLossAll => {
                cut_power(cluster, &nodes, rng).await?;
                fault("power loss of all", nodes, Heal::Start)
            }
            Kind::FullDisk => {
                cluster.may_exit(one, true);
                cluster.disk(one).fill(rng.random_range(0..200_000));
                fault("full disk", vec![one], Heal::ClearDiskFaults)
            }
            Kind::SlowDisk => {
                let each = Duration::from_millis(rng.random_range(20..600));
                cluster.disk(one).slow_syncs(each);
                fault("slow disk", vec![one], Heal::ClearDiskFaults)
            }
            Kind::HungDisk => {
                let able = cluster.dispensable().await?;
                let leader =
                    cluster.leader().await.filter(|it| able.contains(it) && rng.random_bool(0.7));
                let Some(one) = leader.or(able.choose(rng).copied()) else { return Ok(None) };
                cluster.disk(one).hang_syncs();
                fault("hung disk", vec![one], Heal::MustReportDisk)
            }
            Kind::FailedSync => {
                cluster.may_exit(one, true);
                cluster.disk(one).fail_syncs();
                fault("failed sync", vec![one], Heal::MustHaveExited { alone })
            }
            Kind::Replace => {
                let Some(&one) = cluster.replaceable().choose(rng) else { return Ok(None) };
                let (name, why) = *[
                    ("a new node for a dead one", ReplaceReason::Dead),
                    ("a new node for one that leaves", ReplaceReason::Leaving),
                    ("a new node for one that lost its disk", ReplaceReason::Wiped),
                ]
                .choose(rng)
                .unwrap_or(&("", ReplaceReason::Dead));
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move { cluster.replace(one, why, own).await });
                fault(name, vec![one], Heal::Done(task))
            }
            Kind::Damage => {
                let damage = *Damage::ALL.choose(rng).unwrap_or(&Damage::Bit);
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move { cluster.damage(one, damage, own).await });
                fault(damage.name(), vec![one], Heal::Done(task))
            }
            Kind::HandOver => {
                let Some(leader) = cluster.leader().await else { return Ok(None) };
                let others: Vec<u64> = nodes.into_iter().filter(|node| *node != leader).collect();
                let Some(&successor) = others.first() else { return Ok(None) };
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move {
                    cluster.transfer_leadership(leader, successor, own).await
                });
                fault("another leader", vec![leader, successor], Heal::Done(task))
            }
            Kind::Roles => {
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move { cluster.swap_roles(own).await });
                fault("swap a voter and a replica", nodes, Heal::Done(task))
            }
            Kind::Move => {
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move { cluster.relocate(one, own).await });
                fault("another address", vec![one], Heal::Done(task))
            }
            Kind::Upgrade => {
                if !cluster.is_upgrade_pending() {
                    return Ok(None);
                }
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move { cluster.upgrade(own).await });
                fault("upgrade in turn", nodes, Heal::Done(task))
            }
            Kind::BackUp => {
                let (cluster, own) = (cluster.clone(), StdRng::from_rng(rng));
                let task = tokio::spawn(async move { cluster.back_up(one, own).await });
                fault("backup", vec![one], Heal::Done(task))
            }
        }))
    }

    async fn partition(
        id: u64,
        cluster: &Arc<Cluster>,
        rng: &mut StdRng,
        nodes: Vec<u64>,
    ) -> anyhow::Result<Self> {
        let (name, cuts) = shape(rng, &nodes);
        let nodes: Vec<u64> = cuts.keys().copied().collect();
        if rng.random_bool(0.2) {
            let period = Duration::from_millis(rng.random_range(150..1_200));
            let task = tokio::spawn(flap(id, cluster.clone(), cuts, period));
            let end = Heal::Flapping(id, task);
            return Ok(Self { name: format!("partition: {name}, flapping"), nodes, end });
        }
        cut(id, cluster, &cuts).await?;
        Ok(Self { name: format!("partition: {name}"), nodes, end: Heal::Reconnect(id) })
    }

    /// Whether the fault ends without being healed.
    pub(crate) fn ends_by_itself(&self) -> bool {
        matches!(self.end, Heal::Done(_))
    }

    /// Heals the fault. Nodes that it stopped are restarted, but may not be ready yet.
    pub(crate) async fn end(self, cluster: &Arc<Cluster>) -> anyhow::Result<()> {
        match self.end {
            Heal::Start => {
                for node in self.nodes {
                    cluster.release(node)?;
                }
            }
            Heal::Resume => {
                for node in self.nodes {
                    cluster.resume(node)?;
                }
            }
            Heal::Reconnect(id) => reconnect(id, cluster).await?,
            Heal::Flapping(id, task) => {
                task.abort();
                // It was stopped on purpose.
                let _ = task.await;
                reconnect(id, cluster).await?;
            }
            Heal::Done(task) => task.await??,
            Heal::RestoreRoutes => {
                cluster.links.set(NetworkConditions::default());
                for node in self.nodes {
                    links::route_through_delay(
                        node,
                        &cluster.numbers(),
                        cluster.links.are_permanent(),
                    )
                    .await?;
                }
            }
            Heal::Clock => {
                for node in self.nodes {
                    cluster.set_clock(node, 0)?;
                }
            }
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
                    cluster.disk(node).lose_power(&mut StdRng::from_os_rng());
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
fn shape(rng: &mut StdRng, nodes: &[u64]) -> (&'static str, Cuts) {
    let count = nodes.len();
    let mut cuts = Cuts::new();
    let mut block_inbound = |node: u64, to: u64| {
        cuts.entry(node).or_default().insert(to);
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
            let (few, many) = nodes.split_at(count / 2);
            for &one in few {
                for &other in many {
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
    (name, cuts)
}

async fn cut(id: u64, cluster: &Cluster, cuts: &Cuts) -> anyhow::Result<()> {
    for (&node, to) in cuts {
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

async fn flap(id: u64, cluster: Arc<Cluster>, cuts: Cuts, period: Duration) -> anyhow::Result<()> {
    loop {
        cut(id, &cluster, &cuts).await?;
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

//! Fault scheduling and recovery measurements.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use roost_checker::{Answer, Op};
use tokio::time::Instant;

use super::{Fault, Kind, RECOVERY_BOUND};
use crate::clients::{Clients, Idle};
use crate::options::Options;
use crate::recorder::Ticket;
use crate::run::print_line;

/// How long a fault lasts.
const FAULT_DURATION: std::ops::Range<f64> = 2.0..7.0;
/// The pause between a recovery and the next fault, in seconds.
const FAULT_GAP: std::ops::Range<f64> = 0.5..2.5;
/// How long responses are lost: longer than a node waits before it resends a request, and shorter than the request's deadline.
const RESPONSES_LOST: std::ops::Range<f64> = 3.0..3.3;
/// How long before a fault the clients learn that it is near.
const NOTICE: Duration = Duration::from_millis(150);
/// Maximum concurrent faults.
const CONCURRENCY: usize = 3;

/// A run's fault measurements.
#[derive(Debug, Default)]
pub(crate) struct FaultStats {
    /// Fault counts by kind.
    pub(crate) faults: BTreeMap<String, usize>,
    /// Their kinds, in order.
    pub(crate) kinds: Vec<Kind>,
    /// From the SIGKILL of the leader to the first write begun and acknowledged after it.
    pub(crate) after_leader_kill: Vec<Duration>,
    /// From the end of all faults to the first write on the last node.
    pub(crate) after_end: Vec<Duration>,
    /// Descriptions of slow recoveries.
    pub(crate) too_slow: Vec<String>,
    /// From a send during a lasting fault until the last idle client had it.
    pub(crate) during_fault: Vec<Duration>,
    /// Descriptions of slow deliveries during such faults.
    pub(crate) undelivered: Vec<String>,
}

/// An active fault and its history entry.
struct ActiveFault {
    fault: Fault,
    ticket: Ticket,
}

/// Injects faults for the configured duration. All are healed on return.
pub(crate) async fn run(
    options: &Options,
    clients: &Clients,
    rng: &mut StdRng,
) -> anyhow::Result<FaultStats> {
    let mut stats = FaultStats::default();
    let cluster = &clients.shared.cluster;
    let until = Instant::now() + options.time;
    let mut id = 0;
    let mut turn = 0;
    while Instant::now() < until {
        tokio::time::sleep(seconds(rng, FAULT_GAP)).await;
        let kinds = kinds(options, rng, &mut turn);
        let mut running = Vec::new();
        let idle = match kinds.iter().any(|kind| kind.awaits_delivery()) {
            // A cluster that has not recovered cannot give this guarantee.
            true if !stats.too_slow.is_empty() => continue,
            true => Some(Idle::connect(&clients.shared, rng).await?),
            false => None,
        };
        let duration_range =
            if kinds == [Kind::LostResponses] { RESPONSES_LOST } else { FAULT_DURATION };
        for kind in kinds {
            id += 1;
            clients.shared.is_fault_near.store(true, Ordering::Relaxed);
            tokio::time::sleep(NOTICE).await;
            let fault = Fault::begin(kind, id, cluster, rng, !options.together).await?;
            clients.shared.is_fault_near.store(false, Ordering::Relaxed);
            let Some(fault) = fault else { continue };
            // A probe that began after this cannot have been taken by the node that was killed.
            let started = Instant::now();
            *stats.faults.entry(fault.name.clone()).or_default() += 1;
            stats.kinds.push(kind);
            let elapsed_time = started.saturating_duration_since(until - options.time);
            print_line(&format!(
                "{:>4} s  {} (nodes {:?})",
                elapsed_time.as_secs(),
                fault.name,
                fault.nodes
            ));
            let op = Op::Fault { name: fault.name.clone(), nodes: fault.nodes.clone() };
            let ticket = clients.shared.recorder.invoke(0, 0, op);
            if kind == Kind::KillLeader && running.is_empty() && !options.together {
                let killed = fault.nodes.clone();
                stats.after_leader_kill.extend(measure_failover(clients, started, &killed).await);
            }
            running.push(ActiveFault { fault, ticket });
            if options.together && idle.is_none() {
                tokio::time::sleep(seconds(rng, 0.0..2.0)).await;
            }
        }
        if let Some((idle, ActiveFault { fault, .. })) = idle.zip(running.first()) {
            let (name, node) = (&fault.name, fault.nodes[0]);
            match idle.receive(id, node, options.lasting.delivery_bound()).await {
                Ok(took) => stats.during_fault.push(took),
                Err(why) => stats.undelivered.push(format!("{name} (node {node}): {why:#}")),
            }
        } else {
            tokio::time::sleep(seconds(rng, duration_range)).await;
        }
        let names: Vec<String> = running.iter().map(|active| active.fault.name.clone()).collect();
        running.reverse();
        // Self-terminating faults may need nodes that other faults keep down.
        running.sort_by_key(|active| active.fault.ends_by_itself());
        for active in running {
            let name = active.fault.name.clone();
            if let Err(why) = active.fault.end(cluster).await {
                stats.too_slow.push(format!("{name} does not come to its end: {why:#}"));
                return Ok(stats);
            }
            clients.shared.recorder.ok(active.ticket, Answer::Ended {});
        }
        cluster.poll_exits();
        for node in cluster.numbers() {
            cluster.launch(node)?;
        }
        measure_recovery(clients, &names.join(" + "), options.lasting.recovery_bound(), &mut stats)
            .await;
    }
    Ok(stats)
}

fn seconds(rng: &mut StdRng, range: std::ops::Range<f64>) -> Duration {
    Duration::from_secs_f64(rng.random_range(range))
}

/// Picks the next faults: one in round-robin order, or several concurrent ones.
fn kinds(options: &Options, rng: &mut StdRng, turn: &mut usize) -> Vec<Kind> {
    if options.together {
        let count = rng.random_range(1..=CONCURRENCY);
        let kinds = options.kinds();
        let drawn: Vec<Kind> = (0..count).filter_map(|_| kinds.choose(rng).copied()).collect();
        return match drawn.first() {
            Some(&first) if first.awaits_delivery() => vec![first],
            _ => drawn.into_iter().filter(|kind| !kind.awaits_delivery()).collect(),
        };
    }
    *turn += 1;
    let kinds = options.kinds();
    kinds.get((*turn - 1) % kinds.len().max(1)).copied().into_iter().collect()
}

/// The time from a leader's death until a write through any other node.
async fn measure_failover(clients: &Clients, before: Instant, killed: &[u64]) -> Option<Duration> {
    let others: Vec<u64> =
        clients.shared.cluster.numbers().into_iter().filter(|n| !killed.contains(n)).collect();
    let deadline = before + 2 * RECOVERY_BOUND;
    loop {
        if let Some(resumed) = clients.probes.first_after(&others, before) {
            return Some(resumed - before);
        }
        if Instant::now() > deadline {
            return None;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Waits until every node has acknowledged a write that began after the faults' end.
async fn measure_recovery(clients: &Clients, name: &str, bound: Duration, stats: &mut FaultStats) {
    let ended = Instant::now();
    let nodes = clients.shared.cluster.numbers();
    let deadline = ended + 3 * bound;
    let mut status = None;
    loop {
        // Capture the nodes' status during a slow recovery, for diagnosis.
        if status.is_none() && ended.elapsed() > bound / 2 {
            status = Some(clients.shared.cluster.status_line().await);
        }
        let status = status.as_deref().unwrap_or_default();
        let resumed: Vec<_> =
            nodes.iter().map(|&node| clients.probes.first_after(&[node], ended)).collect();
        if let Some(last) = resumed.iter().copied().collect::<Option<Vec<_>>>() {
            let took = last.into_iter().max().unwrap_or(ended) - ended;
            if took > bound {
                stats.too_slow.push(format!("{took:.1?} after {name}; half way: {status}"));
            }
            stats.after_end.push(took);
            return;
        }
        if Instant::now() > deadline {
            let unrecovered: Vec<u64> = nodes
                .iter()
                .zip(&resumed)
                .filter(|(_, at)| at.is_none())
                .map(|(node, _)| *node)
                .collect();
            stats.too_slow.push(format!(
                "nodes {unrecovered:?} do not write {:?} after {name}; at first: {status}",
                deadline - ended
            ));
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

//! Guarantee 22: while a fault lasts and a majority is connected, every client that can reach it receives its messages in
//! time. Each node begins with an [idle device](IdleDevice), and the fault ends only once all of them have all messages.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roost_cluster::Unfit;
use roost_storage::messages::Target;
use tokio::time::Instant;

use crate::client::IdleDevice;
use crate::epilogue::{STEP_MS, send, user};
use crate::finale::SERVE_MS;
use crate::net::Host;
use crate::plan::HUNG;
use crate::world::World;

/// Deadline for every device to receive an acknowledged message, in milliseconds.
const DELIVER_MS: u64 = 15_000;
/// A majority that resumes writes within this time had at most a normal election, which must not move its clients.
const ELECTION_MS: u64 = 3_000;
/// Minimum sending time: long enough for nodes to start rejecting their clients.
const SEND_FOR_MS: u64 = 7_000;
/// The pause before a further message is sent, at most.
const PAUSE_MS: u64 = 3_000;
/// The devices' user.
const READER: &str = "idler";

/// A fault that leaves a majority connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A follower is cut off from all other nodes.
    Follower,
    /// The leader is cut off from all other nodes.
    Leader,
    /// A replica is cut off from all other nodes.
    Replica,
    /// As many voters as may fail, and all replicas, reach only each other.
    Minority,
    /// A node receives nothing from its peers.
    NoInbound,
    /// Its peers receive nothing from it.
    NoOutbound,
    /// A node that does not lead can call its peers, but they cannot call it: it reaches the leader, and falls behind.
    NoCallsIn,
    /// Its peers can call a node, but it cannot call them.
    NoCallsOut,
    /// A node loses only its link to the leader.
    LeaderLink,
    /// A node's log stops syncing.
    StalledDisk,
    /// A node is paused.
    Paused,
    /// A node loses power.
    Dead,
}

impl Kind {
    pub(crate) const ALL: [Self; 12] = [
        Self::Follower,
        Self::Leader,
        Self::Replica,
        Self::Minority,
        Self::NoInbound,
        Self::NoOutbound,
        Self::NoCallsIn,
        Self::NoCallsOut,
        Self::LeaderLink,
        Self::StalledDisk,
        Self::Paused,
        Self::Dead,
    ];
}

/// Checks the guarantee under one fault, and that all nodes serve again after it.
pub(crate) fn run(world: &mut World, kind: Kind) -> anyhow::Result<()> {
    // Two voters cannot tolerate a failure.
    let kind = if world.voters().len() < 3 { Kind::Replica } else { kind };
    if kind == Kind::Replica {
        world.replica()?;
    }
    world.until(STEP_MS, "not all nodes served", |world| world.common_leader().is_some())?;
    let (mut nodes, mut devices) = (world.intact_nodes(), Vec::new());
    for _ in 0..nodes.len() {
        let device = IdleDevice::new(world, READER, format!("device-{}", nodes[0]))?;
        device.go_online(world, nodes.clone());
        devices.push(device);
        nodes.rotate_left(1);
    }
    world.until(STEP_MS, "not all devices connected", |world| {
        world.common_leader().is_some()
            && devices.iter().all(|it| !it.memory.lock().nodes.is_empty())
    })?;

    let leader = world.common_leader();
    let faulty = begin(world, kind)?;
    // A node that has lost only the leader may come to lead, which leaves the old leader out.
    let is_cut_in_part = |id: Host| kind == Kind::LeaderLink && Some(id) == leader;
    nodes.retain(|id| !faulty.contains(id) && !is_cut_in_part(*id));
    let longest_ms =
        deliver(world, &nodes, &devices).with_context(|| format!("{kind:?} of {faulty:?}"))?;
    if longest_ms <= world.plan.slowness.scale(ELECTION_MS) && kind != Kind::LeaderLink {
        for device in &devices {
            let visited = &device.memory.lock().nodes;
            let has_cause = visited.len() == 1 || faulty.contains(&visited[0]);
            ensure!(has_cause, "{kind:?} of {faulty:?} moved a device along {visited:?}");
        }
    }

    if kind == Kind::StalledDisk {
        world.until(STEP_MS, "a node did not report its hung disk", |world| {
            let cluster = world.running(faulty[0]).map(|it| &it.cluster);
            cluster.is_some_and(|it| it.unfit() == Some(Unfit::DiskHung) && !it.is_leader())
        })?;
    }
    if kind == Kind::Dead {
        world.kill(faulty[0], true, 0);
        world.node(faulty[0]).start_at = None;
    }
    world.net.block_calls(BTreeSet::new());
    world.heal();
    world.until(SERVE_MS, "not all nodes served again", |world| world.common_leader().is_some())
}

/// Begins the fault; returns the nodes that it takes out of the majority.
fn begin(world: &mut World, kind: Kind) -> anyhow::Result<Vec<Host>> {
    let leader = world.common_leader().context("there is no leader")?;
    let (all, mut voters) = (world.intact_nodes(), world.voters());
    let others = |of: &[Host]| of.iter().copied().filter(|id| *id != leader).collect::<Vec<_>>();
    let faulty = match kind {
        Kind::Follower => vec![others(&voters)[0]],
        Kind::Leader => vec![leader],
        Kind::Replica => vec![world.replica()?],
        Kind::Minority => {
            voters.truncate(voters.len() / 2 + 1);
            all.iter().copied().filter(|id| !voters.contains(id)).collect()
        }
        Kind::LeaderLink | Kind::NoCallsIn => vec![*world.random.pick(&others(&all))],
        Kind::NoInbound
        | Kind::NoOutbound
        | Kind::NoCallsOut
        | Kind::StalledDisk
        | Kind::Paused
        | Kind::Dead => {
            vec![*world.random.pick(&all)]
        }
    };
    world.trace.line(&format!("{kind:?} of {faulty:?} begins, while node {leader} leads"));
    let rest = || all.iter().copied().filter(|id| !faulty.contains(id));
    let outbound = faulty.iter().flat_map(|from| rest().map(move |to| (*from, to)));
    let inbound = outbound.clone().map(|(from, to)| (to, from));
    let node = faulty[0];
    match kind {
        Kind::Follower | Kind::Leader | Kind::Replica | Kind::Minority => {
            world.net.cut(outbound.chain(inbound).collect());
        }
        Kind::NoInbound => world.net.cut(inbound.collect()),
        Kind::NoOutbound => world.net.cut(outbound.collect()),
        Kind::NoCallsIn => world.net.block_calls(inbound.collect()),
        Kind::NoCallsOut => world.net.block_calls(outbound.collect()),
        Kind::LeaderLink => world.net.cut(BTreeSet::from([(node, leader), (leader, node)])),
        Kind::StalledDisk => world.node(node).set_sync_ms(HUNG),
        Kind::Paused => world.node(node).paused_until = Some(u64::MAX),
        Kind::Dead => world.kill(node, true, u64::MAX),
    }
    world.elections.has_lasting_fault = true;
    Ok(faulty)
}

/// Sends messages through the majority, and waits for each at every device. Returns how long the slowest send took.
fn deliver(world: &mut World, majority: &[Host], devices: &[IdleDevice]) -> anyhow::Result<u64> {
    let slowness = world.plan.slowness;
    let end_ms = world.now_ms + slowness.scale(SEND_FOR_MS);
    let (mut sent, mut longest_ms) = (0, 0);
    loop {
        let (node, began_ms) = (*world.random.pick(majority), world.now_ms);
        let cluster =
            world.running(node).context("a node of the majority is down")?.cluster.clone();
        sent += 1;
        let command = send("announcer", Target::User(user(READER)), &format!("news-{sent}"));
        let timeout = Duration::from_millis(slowness.scale(SERVE_MS));
        let write = async move { cluster.submit(command, Instant::now() + timeout).await };
        world.complete(Some(node), write)?.context("the majority did not write")?;
        let acknowledged_ms = world.now_ms;
        longest_ms = longest_ms.max(acknowledged_ms - began_ms);

        let late = || devices.iter().find(|it| it.memory.lock().messages.len() < sent);
        world.until(DELIVER_MS, "a message was not delivered", |_| late().is_none()).with_context(
            || format!("the device at {:?}", late().map(|it| it.memory.lock().nodes.clone())),
        )?;
        world
            .trace
            .line(&format!("all devices have it after {} ms", world.now_ms - acknowledged_ms));
        if began_ms >= end_ms {
            return Ok(longest_ms);
        }
        let pause_ms = world.random.within(0, PAUSE_MS);
        world.advance(pause_ms);
    }
}

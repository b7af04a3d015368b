//! Permanent partial partitions: a fully connected majority must make progress, whichever node led.
//!
//! The leader is placed outside that majority and, depending on the seed, reaches some or none of it. If it cannot reach
//! a quorum, it must be replaced, even though the followers that it reaches still support it. This cannot occur with
//! three nodes, where any connected pair is a majority.

use std::collections::BTreeSet;

use crate::net::Host;
use crate::random::Random;
use crate::world::World;

/// The cut links and the unaffected majority.
#[derive(Debug)]
pub(crate) struct Cut {
    /// A fully connected majority.
    pub(crate) majority: Vec<Host>,
    /// The cut links, in both directions.
    pub(crate) directions: BTreeSet<(Host, Host)>,
}

/// Draws links to cut in a world that has enough nodes for it, and a leader.
pub(crate) fn draw(world: &World, random: &mut Random) -> Option<Cut> {
    let leads = |node: &Host| {
        world.running(*node).is_some_and(|running| running.cluster.status().role == "leader")
    };
    let mut nodes = world.intact_nodes();
    let leader = nodes.iter().copied().find(leads)?;
    let votes = |node: &Host| !world.roster.replicas.contains(node);
    nodes.retain(|node| *node != leader && votes(node));
    random.shuffle(&mut nodes);
    let majority = world.members().into_iter().filter(votes).count() / 2 + 1;
    if nodes.len() < majority {
        return None;
    }
    let mut outside = nodes.split_off(majority);
    outside.push(leader);
    let mut directions = BTreeSet::new();
    for (at, &a) in outside.iter().enumerate() {
        for &b in nodes.iter().chain(&outside[..at]) {
            if random.percent(60) {
                directions.extend([(a, b), (b, a)]);
            }
        }
    }
    Some(Cut { majority: nodes, directions })
}

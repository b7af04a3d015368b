//! Links that are cut for good while a majority still hears each other: it must go on, whoever led.
//!
//! The leader is put outside that majority, and still heard by some of it, or by nobody, as the seed
//! has it. Where it hears too few to commit anything, another one must take its place, though who hears
//! it would rather go on to follow it. With three nodes there is no such place: whoever hears
//! one other is in a majority with it.

use std::collections::BTreeSet;

use crate::net::Place;
use crate::random::Random;
use crate::world::World;

/// Links that are cut, and who is not concerned.
#[derive(Debug)]
pub(crate) struct Cut {
    /// A majority of the nodes, which all hear each other.
    pub(crate) majority: Vec<Place>,
    /// What is cut, both ways.
    pub(crate) directions: BTreeSet<(Place, Place)>,
}

/// Draws links to cut in a world that has enough nodes for it, and a leader.
pub(crate) fn draw(world: &World, random: &mut Random) -> Option<Cut> {
    let leads = |node: &Place| {
        world.running(*node).is_some_and(|running| running.cluster.status().role == "leader")
    };
    let mut nodes = world.able_nodes();
    let leader = nodes.iter().copied().find(leads)?;
    let votes = |node: &Place| !world.roster.replicas.contains(node);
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

//! Tests a snapshot transfer to a follower that is interrupted at random points while clients write.

use std::sync::Arc;

use roost_cluster::snapshot::Progress;
use roost_storage::store::Thresholds;

use crate::finale;
use crate::net::Host;
use crate::plan::Plan;
use crate::scenarios::FAULT_FREE;
use crate::slowness::Slowness;
use crate::trace::Trace;
use crate::workload::Workload;
use crate::world::World;

fn progress(world: &World, leader: Host) -> Option<Progress> {
    world.running(leader)?.cluster.outgoing().progress().first().copied()
}

/// A cluster in the middle of a transfer, with its leader and the follower.
fn transferring(seed: u64) -> (World, Host, Host) {
    let plan = Plan {
        nodes: 3,
        newcomers: 0,
        clients: 3,
        pause_ms: 60,
        tick_ms: 5,
        conditions: FAULT_FREE,
        slowness: Slowness::default(),
        checkpoint_entries: 5,
        log_keep_entries: 0,
        thresholds: Thresholds::SMALL,
        work: Workload::default(),
        faults: Vec::new(),
        faults_end_ms: 60_000,
        epilogue: None,
        ..Plan::new(seed, false)
    };
    let mut world = World::new(seed, plan, Trace::new(false), Arc::default()).unwrap();
    world.elections.has_lasting_fault = true;
    world.advance(2_000);
    let leader = world.common_leader().unwrap();
    let follower = leader % 3 + 1;
    world.kill(follower, false, u64::MAX);
    world.advance(12_000);
    world.node(follower).start_at = Some(0);
    let percent = world.random.within(30, 70);
    let has_begun = |world: &World| {
        progress(world, leader).is_some_and(|it| 100 * it.sent > percent * it.total)
    };
    world.until(5_000, "no transfer began", has_begun).unwrap();
    (world, leader, follower)
}

fn finish(mut world: World, seed: u64) {
    finale::finish(&mut world, seed);
    assert!(world.trace.violation().is_none(), "seed {seed}: {:?}", world.trace.violation());
}

#[test]
fn a_transfer_resumes_after_a_partition_or_a_restart_and_the_log_follows_it() {
    for seed in 0..4 {
        let (mut world, leader, follower) = transferring(seed);
        let began = progress(&world, leader).unwrap().began;
        match seed % 2 {
            0 => world.kill(follower, false, u64::MAX),
            _ => world.net.cut([(leader, follower), (follower, leader)].into()),
        }
        world.advance(12_000);
        let requested = world.running(leader).unwrap().cluster.applied();
        world.node(follower).start_at = (seed % 2 == 0).then_some(0);
        world.net.cut([].into());
        let has_caught_up = |world: &World| {
            assert!(
                progress(world, leader).is_none_or(|it| it.began == began),
                "seed {seed}: it began again"
            );
            world.running(follower).is_some_and(|it| it.cluster.applied() >= requested)
        };
        world.until(15_000, "it did not catch up", has_caught_up).unwrap();
        finish(world, seed);
    }
}

#[test]
fn the_next_leader_replaces_an_interrupted_transfer() {
    for seed in 4..7 {
        let (mut world, leader, follower) = transferring(seed);
        let requested = world.running(leader).unwrap().cluster.applied();
        world.kill(leader, true, u64::MAX);
        let has_caught_up =
            |world: &World| world.running(follower).unwrap().cluster.applied() > requested;
        world.until(15_000, "it did not catch up", has_caught_up).unwrap();
        world.node(leader).start_at = Some(0);
        finish(world, seed);
    }
}

//! Slow links and disks in virtual time, where a limit on the duration of a failover is exact.

mod narrow_link;
mod pipeline;

use std::sync::Arc;

use roost_cluster::{Cluster, NodeChange, NodeChangeError, Unfit};
use roost_storage::command::Command;
use tokio::time::Instant;

use super::*;
use crate::plan::{HUNG, NetworkConditions, Plan};
use crate::trace::Trace;
use crate::workload::Workload;

const FAULT_FREE: NetworkConditions = NetworkConditions {
    delay_ms: (1, 1),
    late_permille: 0,
    lost_permille: 0,
    duplicated_permille: 0,
};

/// Three nodes without faults, after 15 s.
fn world(slowness: Slowness, clients: u64) -> World {
    start(plan(slowness, clients))
}

fn plan(slowness: Slowness, clients: u64) -> Plan {
    Plan {
        nodes: 3,
        newcomers: 0,
        clients,
        tick_ms: 5,
        sync_ms: 0,
        conditions: FAULT_FREE,
        slowness,
        work: Workload::default(),
        faults: Vec::new(),
        ..Plan::new(1, false)
    }
}

fn start(plan: Plan) -> World {
    let mut world = World::new(1, plan, Trace::new(false), Arc::default()).unwrap();
    world.advance(15_000);
    world
}

fn cluster(world: &World, node: Host) -> &Cluster {
    &world.running(node).unwrap().cluster
}

/// The leader that all running nodes name.
fn leader(world: &World) -> Option<Host> {
    let mut named = (1..=3).filter_map(|id| world.running(id)).map(|it| it.cluster.status().leader);
    let first = named.next()??;
    (named.all(|other| other == Some(first)) && world.running(first).is_some()).then_some(first)
}

/// Cuts a node's power, and returns the milliseconds until each of the others has carried out a write.
fn kill(world: &mut World, node: Host) -> u64 {
    world.kill(node, true, u64::MAX);
    let began = world.now_ms;
    let write = |cluster: Cluster| async move {
        let deadline = Instant::now() + Duration::from_secs(60);
        cluster.submit(Command::Clock { shared: false, ran_ms: 0 }, deadline).await.unwrap();
    };
    let others = (1..=3).filter_map(|id| world.running(id));
    let writes: Vec<_> = others.map(|it| it.runtime.spawn(write(it.cluster.clone()))).collect();
    while !writes.iter().all(tokio::task::JoinHandle::is_finished) {
        world.turn();
    }
    world.now_ms - began
}

fn restart(world: &mut World, node: Host) {
    world.node(node).start_at = Some(0);
    world.advance(8_000);
}

fn assert_passed(world: &World) {
    assert!(world.trace.violation().is_none(), "{:?}", world.trace.violation());
}

#[test]
fn a_failover_keeps_to_its_limit() {
    for (round_trip_ms, sync_ms, limit_ms) in [(0, 0, 1_000), (200, 0, 4_000), (0, 200, 5_000)] {
        let mut world = world(Slowness::matched(round_trip_ms, sync_ms), 0);
        for _ in 0..6 {
            let old = leader(&world).unwrap();
            let took_ms = kill(&mut world, old);
            assert!(took_ms <= limit_ms, "{took_ms} ms with {:?}", world.plan.slowness);
            restart(&mut world, old);
        }
        assert_passed(&world);
    }
}

#[test]
fn matching_timers_keep_the_leader_and_give_no_warning() {
    for (round_trip_ms, sync_ms, clients) in [(50, 0, 0), (50, 0, 2), (600, 0, 0), (0, 200, 2)] {
        let mut world = world(Slowness::matched(round_trip_ms, sync_ms), clients);
        world.advance(15_000);
        assert_passed(&world);
        assert_eq!((leader(&world), world.elections.term), (Some(1), 1), "{round_trip_ms} ms");
        assert_eq!(cluster(&world, 2).latency().advice, None);
    }
}

#[test]
fn timers_that_are_too_short_break_the_rule() {
    let mut world = world(Slowness { round_trip_ms: 180, ..Slowness::default() }, 0);
    world.advance(30_000);
    assert_eq!(world.trace.violation().unwrap().rule, "election without a cause");
}

#[test]
fn a_cluster_that_cannot_elect_names_the_value_to_use() {
    for (round_trip_ms, value_ms) in [(300, 350), (1_000, 1_150)] {
        let mut world = world(Slowness { round_trip_ms, ..Slowness::default() }, 0);
        world.advance(10_000);
        assert_eq!(leader(&world), None);
        for node in 1..=3 {
            let advice = cluster(&world, node).latency().advice.unwrap();
            assert_eq!(advice.value, Duration::from_millis(value_ms), "{advice}");
        }
    }
}

#[test]
fn a_node_that_avoids_leading_is_passed_over_while_another_can_lead() {
    for round_trip_ms in [0, 200] {
        // Node 1 founds the cluster, so it has led once and handed back.
        let slowness = Slowness { avoids_leading: Some(1), ..Slowness::matched(round_trip_ms, 0) };
        let mut world = world(slowness, 0);
        let asked = world.node(2).change_nodes(NodeChange::Lead { node: 1 }, 5_000).unwrap();
        world.advance(1_000);
        assert!(matches!(*asked.lock(), Some(Err(NodeChangeError::Refused(_)))));
        for _ in 0..4 {
            let (old, term) = (leader(&world).unwrap(), world.elections.term);
            kill(&mut world, old);
            restart(&mut world, old);
            assert_eq!((leader(&world), world.elections.term), (Some(5 - old), term + 1));
        }
        assert_passed(&world);
    }
}

#[test]
fn a_node_that_avoids_leading_leads_when_only_it_has_the_log_and_hands_back() {
    let mut world = world(Slowness { avoids_leading: Some(3), ..Slowness::default() }, 0);
    // Node 2 misses a write, and node 1, which led, is gone when it returns.
    kill(&mut world, 2);
    world.kill(1, true, u64::MAX);
    world.node(2).start_at = Some(0);
    let mut leaders = Vec::new();
    for _ in 0..3_000 {
        world.turn();
        let leads = |id: &Host| cluster(&world, *id).status().role == "leader";
        leaders.extend([2, 3].into_iter().filter(leads));
    }
    leaders.dedup();
    assert_eq!(leaders, [3, 2]);
    assert_passed(&world);
}

#[test]
fn a_leader_with_a_hung_disk_resigns_within_seconds_and_recovers_with_it() {
    let mut world = world(Slowness::default(), 2);
    world.elections.has_lasting_fault = true;
    let old = leader(&world).unwrap();
    world.node(old).set_sync_ms(HUNG);
    world.advance(8_000);
    assert_eq!(cluster(&world, old).unfit(), Some(Unfit::DiskHung));
    assert!(!cluster(&world, old).is_leader() && !cluster(&world, old).is_ready());
    assert!((1..=3).any(|id| cluster(&world, id).is_leader()));
    assert!((1..=3).all(|id| id == old || cluster(&world, id).unfit().is_none()));
    world.advance(30_000);
    world.node(old).set_sync_ms(0);
    world.advance(5_000);
    assert!(leader(&world).is_some() && cluster(&world, old).unfit().is_none());
    assert_passed(&world);
}

#[test]
fn a_stall_of_all_disks_makes_no_peer_unreachable() {
    for stall_ms in [1_000, 2_000, 4_000, 12_000] {
        let mut world = world(Slowness::default(), 2);
        world.elections.has_lasting_fault = true;
        world.nodes.iter().for_each(|node| node.set_sync_ms(HUNG));
        for _ in 0..stall_ms / 100 {
            world.advance(100);
            for id in 1..=3 {
                let peers = cluster(&world, id).status().peers;
                assert!(peers.values().all(|peer| peer.reached), "{peers:?}");
            }
        }
        world.nodes.iter().for_each(|node| node.set_sync_ms(0));
        world.advance(5_000);
        assert!((1..=3).all(|id| cluster(&world, id).is_ready()));
        assert_passed(&world);
    }
}

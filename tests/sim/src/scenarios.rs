//! Scripted regression tests for situations that the simulation once misjudged or must always cover, independent of any
//! seed.

use std::sync::Arc;

use bytes::Bytes;
use roost_cluster::SubmitError;
use roost_storage::store::NEWEST_VERSION;

use crate::epilogue::Epilogue;
use crate::net::{Net, Payload};
use crate::plan::{Fault, Kind, NetworkConditions, Plan, Step};
use crate::random::Random;
use crate::slowness::Slowness;
use crate::trace::Trace;
use crate::workload::Workload;
use crate::world::World;
use crate::{finale, interrupted, lasting};

pub(crate) const FAULT_FREE: NetworkConditions = NetworkConditions {
    delay_ms: (1, 1),
    late_permille: 0,
    lost_permille: 0,
    duplicated_permille: 0,
};

/// The call that installs a snapshot has a timeout of minutes, and relies on its connection to break.
#[test]
fn every_call_to_a_node_that_is_down_fails_as_it_would_over_tcp() {
    let net = Net::new(Random::new(0), FAULT_FREE, Trace::new(false));
    let _inbox = net.listen(1);
    let request = |call| Payload::Request { call, conn: 1, bytes: Bytes::new() };
    let calls: Vec<_> = (0..100).map(|_| net.call(1, 2, 1, request)).collect();
    (0..=10).for_each(|second| net.deliver(second * 1_000));
    for mut call in calls {
        assert_eq!(call.try_recv(), Ok(None));
    }
}

#[test]
fn a_removed_node_whose_last_checkpoint_fails_is_restarted_like_any_other() {
    let faults = [
        (3_000, Kind::Members { steps: vec![Step::Leave { node: 3, dead: false }] }),
        (6_000, Kind::Engine { node: 3, after: 1 }),
        (6_100, Kind::Restart { node: 3 }),
    ];
    let plan = Plan {
        nodes: 3,
        newcomers: 0,
        clients: 0,
        tick_ms: 10,
        conditions: FAULT_FREE,
        slowness: Slowness::default(),
        checkpoint_entries: u64::MAX,
        faults: faults.map(|(at_ms, kind)| Fault { at_ms, for_ms: 100, kind }).into(),
        faults_end_ms: 10_000,
        ..Plan::new(1, false)
    };
    let mut world = World::new(1, plan, Trace::new(false), Arc::default()).unwrap();
    world.run();
    assert!(world.trace.violation().is_none(), "{:?}", world.trace.violation());
    assert!(world.node(3).is_removed() && !world.node(3).is_stopping());
}

/// A cluster without clients or faults, before its first turn.
fn quiet(nodes: u64) -> World {
    let plan = Plan {
        nodes,
        newcomers: 0,
        clients: 0,
        tick_ms: 10,
        conditions: FAULT_FREE,
        slowness: Slowness::default(),
        kept_items: None,
        work: Workload::default(),
        faults: Vec::new(),
        ..Plan::new(1, false)
    };
    World::new(1, plan, Trace::new(false), Arc::default()).unwrap()
}

#[test]
fn a_voter_that_is_lost_before_the_version_is_raised_does_not_keep_the_cluster_from_serving() {
    let mut world = quiet(3);
    let has_formed =
        |world: &World| world.running(1).is_some_and(|it| it.log.state().last.is_some());
    world.until(5_000, "no cluster formed", has_formed).unwrap();
    world.kill(3, true, u64::MAX);
    world.node(3).lost = true;
    let is_newest = |world: &World| world.reference.store.active_version() == NEWEST_VERSION;
    world.until(10_000, "the version was not raised", is_newest).unwrap();
    finale::finish(&mut world, 1);
    assert!(world.trace.violation().is_none(), "{:?}", world.trace.violation());
}

#[test]
fn every_lasting_fault_and_both_restores_keep_the_guarantees() {
    let restores = [false, true].map(|from_replica| Epilogue::Restore { from_replica });
    for epilogue in lasting::Kind::ALL.map(Epilogue::Lasting).into_iter().chain(restores) {
        let mut world =
            quiet(if epilogue == Epilogue::Lasting(lasting::Kind::Minority) { 5 } else { 3 });
        epilogue.run(&mut world);
        assert!(world.trace.violation().is_none(), "{epilogue:?}: {:?}", world.trace.violation());
    }
}

#[test]
fn a_write_that_outlives_its_leader_is_reported_as_unknown() {
    let mut world = quiet(3);
    world.advance(3_000);
    let outcome = interrupted::run(&mut world).unwrap();
    assert_eq!(outcome.answer, Some(Err(SubmitError::DeadlineExceeded)));
    assert!(outcome.is_stored);
    assert!(world.trace.violation().is_none(), "{:?}", world.trace.violation());
}

#[test]
fn a_pause_of_all_nodes_turns_no_client_away() {
    for (nodes, at_ms) in [(1, 3_000), (3, 3_000), (3, 3_030), (3, 3_060), (3, 3_090)] {
        let mut world = quiet(nodes);
        world.advance(at_ms);
        world.elections.has_lasting_fault = true;
        world.nodes.iter_mut().for_each(|node| node.paused_until = Some(at_ms + 20_000));
        while world.now_ms < at_ms + 26_000 {
            world.turn();
            assert!((1..=nodes).all(|id| world.running(id).unwrap().cluster.unfit().is_none()));
        }
    }
}

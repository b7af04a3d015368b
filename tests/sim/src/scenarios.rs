//! Situations that the simulation itself once judged wrongly, set up by hand so that no seed has to find them.

use std::sync::Arc;

use bytes::Bytes;

use crate::net::{Net, What};
use crate::plan::{Fault, Kind, Plan, Step, Weather};
use crate::random::Random;
use crate::slowness::Slowness;
use crate::trace::Trace;
use crate::world::World;

const FAIR: Weather =
    Weather { delay_ms: (1, 1), late_permille: 0, lost_permille: 0, doubled_permille: 0 };

/// The call that installs a snapshot has a timeout of minutes, and relies on its connection to break.
#[test]
fn every_call_to_a_node_that_is_down_fails_as_it_would_over_tcp() {
    let net = Net::new(Random::new(0), FAIR, Trace::new(false));
    let _inbox = net.listen(1);
    let request = |call| What::Request { call, conn: 1, bytes: Bytes::new() };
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
        weather: FAIR,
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

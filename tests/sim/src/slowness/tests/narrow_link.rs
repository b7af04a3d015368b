//! Log replication over a link of limited bandwidth, which heartbeats share.

use roost_storage::store::Thresholds;

use super::pipeline::{results, send_text};
use super::*;

const TOTAL_KIB: u64 = 8 * 1024;

/// A cluster led by node 1, which keeps its whole log.
fn with_whole_log(slowness: Slowness, nodes: u64) -> World {
    start(Plan {
        nodes,
        checkpoint_entries: 100_000,
        log_keep_entries: 100_000,
        segment_bytes: 1 << 20,
        dirty_bytes: 256 << 20,
        max_commands: 16_384,
        thresholds: Thresholds::SHIPPED,
        ..plan(slowness, 0)
    })
}

/// Sends [`TOTAL_KIB`] at the leader, in messages of `kib`, and waits for their acknowledgements.
fn write(world: &mut World, kib: u64, interval_ms: u64) {
    let send = |number| {
        world.advance(interval_ms);
        send_text(world, 1, number, "x".repeat(kib as usize * 1024))
    };
    let sends = (1..=TOTAL_KIB / kib).map(send).collect();
    results(world, sends);
}

#[test]
fn followers_catch_up_without_starving_heartbeats() {
    for case @ (round_trip_ms, megabits, kib, followers) in
        [(100, 20, 60, 1), (100, 20, 8, 2), (10, 20, 8, 2), (200, 10, 30, 1), (100, 4, 8, 1)]
    {
        let (slowness, nodes) = (Slowness::matched(round_trip_ms, 0), 2 * followers + 1);
        let mut world = with_whole_log(slowness, nodes);
        let lagging = || followers + 2..=nodes;
        lagging().for_each(|node| world.kill(node, true, u64::MAX));
        write(&mut world, kib, 20);

        world.net.set_bandwidth(megabits);
        // A node that is this far behind rightly redirects its clients.
        world.elections.has_lasting_fault = true;
        // The transfer must get at least 40 % of the link.
        let deadline_ms = world.now_ms + followers * TOTAL_KIB * 8 / megabits * 5 / 2;
        for node in lagging() {
            world.node(node).start_at = Some(0);
            // The second finds the link busy.
            world.advance(700);
        }
        let end = cluster(&world, 1).status().applied;
        while lagging().any(|node| cluster(&world, node).status().applied < end) {
            assert!(world.now_ms < deadline_ms, "{case:?}: too slow");
            world.turn();
        }
        let queue = Duration::from_millis(world.net.longest_queue_ms());
        assert!(queue <= slowness.timing.latency().mul_f64(2.1), "{case:?}: a queue of {queue:?}");
        assert_eq!(world.elections.term, 1, "{case:?}");
        assert_passed(&world);
    }
}

#[test]
fn messages_that_fill_the_link_cause_no_election() {
    // The first needs two thirds of its link for both followers together, and the others 1.3 to 1.6 times theirs.
    for case @ (round_trip_ms, megabits, kib, interval_ms) in
        [(100, 20, 8, 10), (100, 20, 8, 5), (100, 20, 30, 15), (100, 4, 8, 20)]
    {
        let mut world = with_whole_log(Slowness::matched(round_trip_ms, 0), 3);
        world.net.set_bandwidth(megabits);
        write(&mut world, kib, interval_ms);
        assert_eq!(world.elections.term, 1, "{case:?}");
        assert_passed(&world);
    }
}

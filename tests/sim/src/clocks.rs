//! Records the highest wall clock of any node, from which the checker derives the messages that may have expired.

use roost_checker::history::{Answer, Op};
use roost_cluster::host;

use crate::backend::CALLER;
use crate::world::World;

/// A new maximum is recorded before the clock has advanced by this many milliseconds.
const RECORD_EVERY_MS: u64 = 500;

/// The latest time, and the one that was recorded last, in milliseconds since the Unix epoch.
#[derive(Default)]
pub(crate) struct Clocks {
    latest_ms: u64,
    recorded_ms: u64,
}

impl World {
    /// Reads all clocks before a turn: as they are, and as their nodes correct them by the others'.
    pub(crate) fn watch_clocks(&mut self) {
        let shown = self.nodes.iter().map(|node| {
            let own_ms = node.clock.unix_ms(self.now_ms);
            host::simulate(own_ms);
            let Some(running) = &node.running else { return own_ms };
            // The cluster's time runs on by the node's monotonic clock, through a pause and through this turn.
            let _monotonic = running.runtime.enter();
            own_ms.max(running.cluster.unix_ms() + node.missed_ms + self.plan.tick_ms)
        });
        let latest_ms = shown.fold(self.clocks.latest_ms, u64::max);
        if latest_ms > self.clocks.recorded_ms + RECORD_EVERY_MS {
            self.record_clocks();
        }
        self.clocks.latest_ms = latest_ms;
    }

    /// Records the latest time so far.
    pub(crate) fn record_clocks(&mut self) {
        let latest_ms = self.clocks.latest_ms;
        self.clocks.recorded_ms = latest_ms;
        self.record.record_event(CALLER, Op::Clock { latest_ms }, Answer::Done { applied: 0 });
    }
}

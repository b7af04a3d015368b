//! Every timer that depends on the links and disks follows from one setting: the expected latency.
//!
//! That is the round trip to the farthest peer plus one sync. openraft fixes its heartbeat interval and election
//! timeouts at start, so longer deadlines for calls alone would not help.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use roost_storage::planted::{self, Bug};

/// Up to this latency, timeouts other than those of elections need no more time than on a local network.
const UNSCALED: Duration = Duration::from_millis(100);
/// The bandwidth assumed for large calls, in bytes per second: 4 Mbit/s.
const SLOWEST_RATE: u64 = 500_000;

/// The timers of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    latency: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self { latency: Self::DEFAULT_LATENCY }
    }
}

impl Timing {
    /// The largest latency at which a failover on a local network takes less than a second.
    pub const DEFAULT_LATENCY: Duration = Duration::from_millis(70);
    /// The latencies that can be set.
    pub const LATENCIES: RangeInclusive<Duration> =
        Duration::from_millis(1)..=Duration::from_secs(2);

    /// The timers for an expected latency; `None` outside [`Self::LATENCIES`].
    pub fn new(latency: Duration) -> Option<Self> {
        Self::LATENCIES.contains(&latency).then_some(Self { latency })
    }

    /// The expected latency.
    pub fn latency(self) -> Duration {
        self.latency
    }

    /// The latency from which timers are derived. Below the default, a busy CPU would be mistaken for a failure.
    pub fn allowed(self) -> Duration {
        if planted::is(Bug::TimersNotScaled) {
            return Self::DEFAULT_LATENCY;
        }
        self.latency.max(Self::DEFAULT_LATENCY)
    }

    /// The time between two heartbeats.
    pub fn heartbeat(self) -> Duration {
        self.allowed() * 3 / 2
    }

    /// The deadline of a heartbeat. The next one waits for it.
    pub(crate) fn heartbeat_timeout(self) -> Duration {
        self.heartbeat() * 3 / 2
    }

    /// The election timeout is drawn from this range. Its end is also the leader's lease, which a follower waits out first.
    pub fn election(self) -> Range<Duration> {
        let shortest = (self.allowed() * 7 / 2).max(Duration::from_millis(250));
        shortest..(self.allowed() * 5).max(Duration::from_millis(400))
    }

    /// Scales a timeout from its value on a local network to the expected latency.
    pub fn scale(self, local: Duration) -> Duration {
        local.mul_f64(self.latency.div_duration_f64(UNSCALED).max(1.0))
    }

    /// The extra timeout for sending `bytes` over a link once.
    pub fn transfer(bytes: usize) -> Duration {
        Duration::from_millis((bytes as u64).saturating_mul(1_000) / SLOWEST_RATE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn the_defaults_fail_over_within_a_second_and_are_the_shortest_timers() {
        for timing in [Timing::default(), Timing::new(ms(1)).unwrap()] {
            assert_eq!((timing.heartbeat(), timing.election()), (ms(105), ms(250)..ms(400)));
            assert_eq!(timing.scale(ms(800)), ms(800));
        }
    }

    #[test]
    fn timers_grow_with_the_latency() {
        let timing = Timing::new(ms(200)).unwrap();
        assert_eq!((timing.heartbeat(), timing.election()), (ms(300), ms(700)..ms(1_000)));
        assert_eq!(timing.scale(ms(800)), ms(1_600));
    }

    #[test]
    fn a_lease_outlasts_a_lost_heartbeat_at_every_latency() {
        for latency in (1..=2_000).map(ms) {
            let timing = Timing::new(latency).unwrap();
            let until_next = timing.heartbeat() + timing.heartbeat_timeout();
            assert!(until_next + latency < timing.election().end, "{latency:?}");
        }
    }

    #[test]
    fn latencies_outside_the_range_are_refused() {
        for latency in [Duration::ZERO, Duration::from_micros(999), ms(2_001)] {
            assert_eq!(Timing::new(latency), None);
        }
    }
}

//! Latency histograms with power-of-two buckets, which are cheap and say more than an average.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The first bucket's upper bound, in microseconds. Each further bound doubles.
const FIRST_US: u64 = 64;
/// The number of buckets. The second to last ends at 8 s, and the last is unbounded.
const BUCKETS: usize = 19;

/// A lock-free latency histogram.
#[derive(Debug, Default)]
pub struct Timings {
    counts: [AtomicU64; BUCKETS],
    total_us: AtomicU64,
}

impl Timings {
    /// Records one duration.
    pub fn took(&self, time: Duration) {
        let us = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let doublings = us.div_ceil(FIRST_US).max(1).next_power_of_two().trailing_zeros() as usize;
        self.counts[doublings.min(BUCKETS - 1)].fetch_add(1, Ordering::Relaxed);
        self.total_us.fetch_add(us, Ordering::Relaxed);
    }

    /// Runs `work` and records its duration.
    pub fn time<T>(&self, work: impl FnOnce() -> T) -> T {
        let started = Instant::now();
        let done = work();
        self.took(started.elapsed());
        done
    }

    /// Each bucket's upper bound in seconds and its non-cumulative count. The last bound is infinity.
    pub fn counts(&self) -> Vec<(f64, u64)> {
        let upper_bound = |index| match index {
            _ if index + 1 == BUCKETS => f64::INFINITY,
            _ => (FIRST_US << index) as f64 / 1e6,
        };
        let counts = self.counts.iter().enumerate();
        counts.map(|(index, count)| (upper_bound(index), count.load(Ordering::Relaxed))).collect()
    }

    /// The sum of all durations, in seconds.
    pub fn total_seconds(&self) -> f64 {
        self.total_us.load(Ordering::Relaxed) as f64 / 1e6
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_time_is_counted_where_it_belongs() {
        let timings = Timings::default();
        for us in [0, 64, 65, 128, 129, 8_388_608, 8_388_609, u64::MAX / 2] {
            timings.took(Duration::from_micros(us));
        }
        let counts = timings.counts();
        assert_eq!(counts[..3], [(0.000_064, 2), (0.000_128, 2), (0.000_256, 1)]);
        assert_eq!(counts[17..], [(8.388_608, 1), (f64::INFINITY, 2)]);
    }
}

//! Flow control: limits the bytes in flight to a peer, in one snapshot chunk or in all unacknowledged appends.
//!
//! On a narrow link, heartbeats and new entries queue behind bulk data, and the leader would lose its lease. Both limits
//! therefore follow the delay that the data causes.

use std::time::Duration;

use crate::timing::Timing;
use crate::wire::SNAPSHOT_CHUNK_BYTES;

pub(crate) const MIN_BYTES: usize = 32 * 1024;
const MAX_BYTES: usize = SNAPSHOT_CHUNK_BYTES;
const MAX_WINDOW_BYTES: usize = 4 * MAX_BYTES;

/// The limit before any measurement. Even on the slowest link, it delays only one heartbeat past its deadline.
fn initial_bytes(timing: Timing) -> usize {
    scaled(MAX_BYTES, 2 * timing.allowed(), Timing::transfer(MAX_BYTES)).min(MAX_BYTES)
}

/// The bytes that would take `wanted`, if `bytes` take `measured`.
fn scaled(bytes: usize, wanted: Duration, measured: Duration) -> usize {
    let scaled = bytes as u128 * wanted.as_micros() / measured.as_micros().max(1);
    usize::try_from(scaled).unwrap_or(usize::MAX)
}

/// The size of snapshot chunks, which are sent one at a time.
#[derive(Debug)]
pub(crate) struct Pacing {
    bytes: usize,
    /// The target transfer time of one call.
    budget: Duration,
    /// The fastest call so far, as an estimate of the fixed latency per call.
    fastest: Duration,
}

impl Pacing {
    pub(crate) fn new(timing: Timing) -> Self {
        let budget = timing.allowed() * 3 / 4;
        Self { bytes: initial_bytes(timing), budget, fastest: Duration::MAX }
    }

    /// The size of the next chunk.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Records that a call of `bytes` was answered after `time`.
    pub(crate) fn took(&mut self, bytes: usize, time: Duration) {
        // If even the smallest calls are slow, the link or the disk has become slower.
        self.fastest = if bytes <= MIN_BYTES { time } else { self.fastest.min(time) };
        if bytes >= self.bytes / 2 {
            let fitting = scaled(bytes, self.budget, time - self.fastest);
            self.bytes = fitting.min(2 * self.bytes).clamp(MIN_BYTES, MAX_BYTES);
        }
    }
}

/// The congestion window for pipelined appends.
///
/// Most bytes ahead of an append have already left the link's queue, so its extra delay does not give the link's rate, as
/// a chunk's does. The window uses the rate over the whole round trip instead.
#[derive(Debug)]
pub(crate) struct Window {
    bytes: usize,
    /// The tolerated queueing delay.
    budget: Duration,
    /// An estimate of an append's time without queueing.
    baseline: Option<Duration>,
    /// Whether an append has exceeded the tolerated delay. Until then, a full window doubles.
    has_met_limit: bool,
}

impl Window {
    pub(crate) fn new(timing: Timing) -> Self {
        Self {
            bytes: initial_bytes(timing),
            budget: timing.allowed() / 2,
            baseline: None,
            has_met_limit: false,
        }
    }

    /// The most bytes that should be in flight. The first append is small, to measure the baseline.
    pub(crate) fn bytes(&self) -> usize {
        self.baseline.map_or(MIN_BYTES, |_| self.bytes)
    }

    /// Records that an append was acknowledged after `time`; `bytes` includes those in flight ahead of it.
    /// `is_smallest` says that it travelled alone, and that no window would have made it smaller.
    pub(crate) fn acknowledged(&mut self, bytes: usize, is_smallest: bool, time: Duration) {
        // If even the smallest possible appends are slow, the link or the disk has become slower.
        let previous = self.baseline.filter(|_| bytes > MIN_BYTES && !is_smallest);
        let target = *self.baseline.insert(previous.unwrap_or(time).min(time)) + self.budget;
        if bytes < self.bytes / 2 {
            return;
        }
        let fitting = scaled(bytes, target, time);
        self.has_met_limit |= time > target;
        let next = match time > target {
            // Halving drains the queue, so that peers on the same link do not include it in their baselines.
            true => fitting.min(bytes / 2),
            false if self.has_met_limit => fitting.min(2 * bytes).max(self.bytes),
            false => self.bytes.max(2 * bytes),
        };
        self.bytes = next.clamp(MIN_BYTES, MAX_WINDOW_BYTES);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sizes of 20 calls that each take `fixed_ms` besides their bytes.
    fn sizes(pacing: &mut Pacing, fixed_ms: u64, bytes_per_ms: u64) -> Vec<usize> {
        let call = |_| {
            let bytes = pacing.bytes();
            pacing.took(bytes, Duration::from_millis(fixed_ms + bytes as u64 / bytes_per_ms));
            bytes
        };
        (0..20).map(call).collect()
    }

    #[test]
    fn a_fast_link_gets_the_largest_calls_however_long_its_round_trip() {
        for fixed_ms in [0, 300] {
            let sizes = sizes(&mut Pacing::new(Timing::default()), fixed_ms, 100_000);
            assert_eq!(sizes[4..], [MAX_BYTES; 16]);
        }
    }

    #[test]
    fn on_a_narrow_link_a_call_takes_about_the_latency() {
        let mut pacing = Pacing::new(Timing::new(Duration::from_millis(100)).unwrap());
        pacing.took(0, Duration::from_millis(100));
        // 20 Mbit/s.
        for bytes in &sizes(&mut pacing, 100, 2_500)[1..] {
            assert!((70..=80).contains(&(bytes / 2_500)), "{bytes}");
        }
    }

    #[test]
    fn a_disk_that_becomes_slow_does_not_keep_calls_small() {
        let mut pacing = Pacing::new(Timing::default());
        sizes(&mut pacing, 1, 100_000);
        assert_eq!(sizes(&mut pacing, 400, 100_000).last(), Some(&MAX_BYTES));
    }

    #[test]
    fn a_window_of_large_entries_recovers_after_the_round_trip_has_grown() {
        const ENTRY_BYTES: usize = 2 * MIN_BYTES;
        let mut window = Window::new(Timing::default());
        for round_trip in [1, 300].map(Duration::from_millis) {
            for _ in 0..40 {
                let entries = window.bytes().div_ceil(ENTRY_BYTES);
                window.acknowledged(entries * ENTRY_BYTES, entries == 1, round_trip);
            }
            assert_eq!(window.bytes(), MAX_WINDOW_BYTES, "{round_trip:?}");
        }
    }
}

//! Flow control: limits the bytes in flight to a peer, in one snapshot chunk or in all unacknowledged appends.
//!
//! On a narrow link, heartbeats and new entries queue behind a large call, and the leader would lose its lease. Calls
//! are therefore sized so that their bytes take less than the expected latency. A fast link reaches the largest size
//! after three calls.

use std::time::Duration;

use crate::timing::Timing;
use crate::wire::SNAPSHOT_CHUNK_BYTES;

const MIN_BYTES: usize = 32 * 1024;
const INITIAL_BYTES: usize = 128 * 1024;
const MAX_BYTES: usize = SNAPSHOT_CHUNK_BYTES;
const MAX_WINDOW_BYTES: usize = 4 * MAX_BYTES;

/// The limit for one peer.
#[derive(Debug)]
pub(crate) struct Pacing {
    bytes: usize,
    largest: usize,
    /// The target transfer time of one call.
    budget: Duration,
    /// The fastest call so far, as an estimate of the fixed latency per call.
    fastest: Duration,
}

impl Pacing {
    pub(crate) fn new(timing: Timing) -> Self {
        Self {
            bytes: INITIAL_BYTES,
            largest: MAX_BYTES,
            budget: timing.allowed() * 3 / 4,
            fastest: Duration::MAX,
        }
    }

    /// For pipelined calls. A longer round trip holds more bytes at the same rate.
    pub(crate) fn window(timing: Timing) -> Self {
        let bytes = (INITIAL_BYTES as f64
            * timing.allowed().div_duration_f64(Timing::DEFAULT_LATENCY))
            as usize;
        Self { bytes: bytes.min(MAX_BYTES), largest: MAX_WINDOW_BYTES, ..Self::new(timing) }
    }

    /// The most bytes that should be in flight.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Records that a call was answered after `time`; `bytes` includes those in flight ahead of it.
    pub(crate) fn took(&mut self, bytes: usize, time: Duration) {
        // If even the smallest calls are slow, the link or the disk has become slower.
        self.fastest = if bytes <= MIN_BYTES { time } else { self.fastest.min(time) };
        if bytes < self.bytes / 2 {
            return;
        }
        let spent = time.saturating_sub(self.fastest).as_micros().max(1);
        let fitting = usize::try_from(bytes as u128 * self.budget.as_micros() / spent);
        self.bytes =
            fitting.unwrap_or(usize::MAX).min(2 * self.bytes).clamp(MIN_BYTES, self.largest);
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
            assert_eq!(sizes[3..], [MAX_BYTES; 17]);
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
}

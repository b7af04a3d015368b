//! A phase's measurement window, which excludes the warm-up.

use std::time::{Duration, Instant};

use tokio::time::sleep_until;

use super::costs::{Meter, ResourceSample};
use super::usage::round_to_tenth;

/// The times of a phase.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Window {
    /// When the phase begins.
    pub(crate) start: Instant,
    /// When measuring begins.
    pub(crate) begin: Instant,
    /// When measuring and the phase end.
    pub(crate) end: Instant,
}

impl Window {
    /// A phase that begins now.
    pub(crate) fn from_now(warmup: Duration, seconds: Duration) -> Self {
        let start = Instant::now();
        let begin = start + warmup;
        Self { start, begin, end: begin + seconds }
    }

    /// Whether `now` is in the measurement window.
    pub(crate) fn contains(&self, now: Instant) -> bool {
        (self.begin..self.end).contains(&now)
    }

    /// How long it measures, in seconds.
    pub(crate) fn seconds(&self) -> f64 {
        (self.end - self.begin).as_secs_f64()
    }

    /// `count` per measured second, rounded to a tenth.
    pub(crate) fn rate(&self, count: u64) -> f64 {
        round_to_tenth(count as f64 / self.seconds())
    }

    /// Samples resource usage at the start and the end of the window. Returns when the window ends.
    pub(crate) async fn costs(&self, meter: &Meter) -> (ResourceSample, ResourceSample) {
        sleep_until(self.begin.into()).await;
        let first = meter.read().await;
        sleep_until(self.end.into()).await;
        (first, meter.read().await)
    }
}

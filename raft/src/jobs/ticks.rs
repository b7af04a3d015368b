//! Shared timer ticks. Waking a thread costs more than most periodic work, so that work is due at the same moments.

use std::time::Duration;

use tokio::time::Instant;

use super::Jobs;

/// The time between two ticks, for work that is not more frequent.
const TICK: Duration = Duration::from_secs(1);

impl Jobs {
    /// The latest tick that is not after `at`. Ticks come every second, or every `spacing` if that is shorter.
    pub fn tick_before(&self, at: Instant, spacing: Duration) -> Instant {
        let first = *self.shared.first_tick.get_or_init(Instant::now);
        let past_tick = (at - first).as_nanos() % spacing.min(TICK).as_nanos().max(1);
        at - Duration::from_nanos_u128(past_tick)
    }

    /// The pause that ends at the tick nearest to `interval` from now.
    pub(super) fn pause_to_tick(&self, interval: Duration) -> Duration {
        let now = Instant::now();
        let latest = now.checked_add(interval.saturating_add(interval.min(TICK) / 2));
        latest.map_or(interval, |latest| self.tick_before(latest, interval) - now)
    }
}

//! An optional bandwidth limit for the simulated network.

/// A link of limited bandwidth, in whose one queue all peer requests wait.
pub(super) struct Bottleneck {
    megabits: u64,
    /// When its queue will be empty, in microseconds.
    free_at_us: u64,
    longest_delay_ms: u64,
}

impl Bottleneck {
    /// Queues a request, and returns the milliseconds until it has been transmitted.
    pub(super) fn enqueue(&mut self, now_ms: u64, bytes: usize) -> u64 {
        self.free_at_us = self.free_at_us.max(now_ms * 1_000) + bytes as u64 * 8 / self.megabits;
        let delay_ms = self.free_at_us / 1_000 - now_ms;
        self.longest_delay_ms = self.longest_delay_ms.max(delay_ms);
        delay_ms
    }
}

#[cfg(test)]
impl super::Net {
    /// Limits all peer requests together to this many Mbit/s.
    pub(crate) fn set_bandwidth(&self, megabits: u64) {
        self.state.lock().bottleneck =
            Some(Bottleneck { megabits, free_at_us: 0, longest_delay_ms: 0 });
    }

    /// The longest delay that the bandwidth limit has caused, in milliseconds.
    pub(crate) fn longest_queue_ms(&self) -> u64 {
        self.state.lock().bottleneck.as_ref().map_or(0, |link| link.longest_delay_ms)
    }
}

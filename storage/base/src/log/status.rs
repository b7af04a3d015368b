//! Log status and metrics.

use super::{Log, LogStats};
use crate::activity::Activity;
use crate::timings::Timings;

impl Log {
    /// The fault that ended all writing, if there was one.
    pub fn fault(&self) -> Option<String> {
        self.shared.inner.lock().stopped.clone()
    }

    /// Whether that fault is a full disk.
    pub fn ran_out_of_space(&self) -> bool {
        self.shared.inner.lock().ran_out_of_space
    }

    /// Whether a read has found corruption.
    pub fn met_corruption(&self) -> bool {
        self.shared.inner.lock().met_corruption
    }

    /// Statistics for metrics.
    pub fn stats(&self) -> LogStats {
        self.shared.inner.lock().stats(self.segments.usual_bytes())
    }

    /// Frees the cached entries that are written.
    pub fn release_cache(&self) {
        self.shared.inner.lock().index.evict_to(0);
    }

    /// The sync latency histogram.
    pub fn syncs(&self) -> &Timings {
        &self.shared.syncs
    }

    /// Whether a write would block because the queue is full.
    pub fn is_congested(&self) -> bool {
        self.shared.queue.is_full()
    }

    /// The steps of the thread that prepares segment files.
    pub fn preallocation(&self) -> Activity {
        self.shared.preallocation.clone()
    }
}

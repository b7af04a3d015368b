//! This node's search index and searches, as metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use roost_search::{State, Status};

use super::Gauge64;
use super::register::{Durations, metrics};

metrics! {
    /// The gauges and counters.
    pub(crate) struct SearchMetrics {
        enabled: Gauge64 = "search_enabled", "1 while this node keeps a search index";
        built: Gauge<f64, AtomicU64> = "search_index_built_ratio",
            "Progress of the search index's build, from 0 to 1; 1 once it is complete";
        messages: Gauge64 = "search_index_messages", "Messages in the search index";
        bytes: Gauge64 = "search_index_bytes", "Size of the search index's files, in bytes";
        lag: Gauge<f64, AtomicU64> = "search_lag_seconds",
            "Time that the oldest change has been waiting to be indexed, in seconds";
        purge_age: Gauge<f64, AtomicU64> = "search_purge_age_seconds",
            "Age of the oldest deletion whose text may still be in the search index's files, in seconds";
        repairs: Counter = "search_index_repairs",
            "Times that all or part of the search index was discarded because of a problem";
        incomplete: Counter = "searches_incomplete",
            "Searches answered with a result that may be incomplete";
        seconds: Durations<500> = "search_seconds",
            "Time to answer a search, including any wait for the index, in seconds";
    }
}

impl SearchMetrics {
    pub(crate) fn refresh(&self, status: &Status) {
        self.enabled.set(u64::from(status.state != State::Off));
        self.built.set(f64::from(status.percent) / 100.0);
        self.messages.set(status.messages);
        self.bytes.set(status.bytes);
        self.lag.set(status.lag.as_secs_f64());
        self.purge_age.set(status.purge_age.as_secs_f64());
        self.repairs.inner().store(status.repairs, Ordering::Relaxed);
    }

    pub(crate) fn answered(&self, is_complete: bool, took: Duration) {
        self.incomplete.inc_by(u64::from(!is_complete));
        self.seconds.0.observe(took.as_secs_f64());
    }
}

//! A counter that also knows whether it counted lately.

use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::registry::Metric;
use tokio::time::Instant;

use super::register::Exported;

/// For how long an event is recent.
const RECENT: Duration = Duration::from_secs(30);

/// Counts events that an operator is warned of while they go on.
#[derive(Debug, Default)]
pub struct RecentCounter {
    total: Counter,
    last: Mutex<Option<Instant>>,
}

impl Exported for RecentCounter {
    fn handle(&self) -> impl Metric {
        self.total.clone()
    }
}

impl RecentCounter {
    /// Counts one.
    pub fn inc(&self) {
        self.total.inc();
        *self.last.lock() = Some(Instant::now());
    }

    pub(crate) fn is_recent(&self) -> bool {
        self.last.lock().is_some_and(|at| at.elapsed() < RECENT)
    }
}

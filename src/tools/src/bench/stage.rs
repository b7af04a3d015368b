//! The context that all phases share: nodes, resource meter and durations.

use std::sync::Arc;
use std::time::Duration;

use super::costs::Meter;
use super::session::Nodes;
use super::window::Window;
use super::workload::Workload;

/// The cluster, and how it is measured.
pub(crate) struct PhaseContext {
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) meter: Meter,
    pub(crate) plan: Arc<Workload>,
    /// Requests in flight at a time.
    pub(crate) concurrency: usize,
    /// Sends per second, for open-loop load.
    pub(crate) rate: Option<f64>,
    /// Sends per burst.
    pub(crate) burst: usize,
    pub(crate) warmup: Duration,
    pub(crate) seconds: Duration,
}

impl PhaseContext {
    /// The measurement window of a phase that starts now.
    pub(crate) fn window(&self) -> Window {
        Window::from_now(self.warmup, self.seconds)
    }
}

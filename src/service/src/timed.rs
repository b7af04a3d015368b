//! Exports the durations that other crates record as Prometheus histograms.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::exemplar::Exemplar;
use roost_storage::timings::Timings;

type NoLabels = [(&'static str, &'static str); 0];

/// A copy of timings recorded elsewhere, taken at scrape time. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct TimingsHistogram(Arc<Mutex<Snapshot>>);

#[derive(Debug, Default)]
struct Snapshot {
    seconds: f64,
    counts: Vec<(f64, u64)>,
}

impl TimingsHistogram {
    /// Copies the current counts.
    pub(crate) fn refresh(&self, timings: &Timings) {
        *self.0.lock() = Snapshot { seconds: timings.total_seconds(), counts: timings.counts() };
    }
}

impl EncodeMetric for TimingsHistogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result<(), fmt::Error> {
        let Snapshot { seconds, counts } = &*self.0.lock();
        let all = counts.iter().map(|(_, count)| count).sum();
        let no_exemplars: Option<&HashMap<usize, Exemplar<NoLabels, f64>>> = None;
        encoder.encode_histogram(*seconds, all, counts, no_exemplars)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

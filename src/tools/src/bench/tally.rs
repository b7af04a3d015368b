//! A benchmark phase's counts, latencies and errors.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hdrhistogram::Histogram;
use roost_client::ClientError;
use serde::Serialize;

/// The histogram's upper bound, in microseconds.
const MAX_LATENCY_US: u64 = 120_000_000;

/// Latencies in microseconds, exact to 0.1 %.
#[derive(Debug, Clone)]
pub(crate) struct Latencies(Histogram<u64>);

impl Default for Latencies {
    fn default() -> Self {
        Self(Histogram::new_with_bounds(1, MAX_LATENCY_US, 3).expect("the bounds are sound"))
    }
}

impl Latencies {
    pub(crate) fn record(&mut self, latency: Duration) {
        self.0.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(MAX_LATENCY_US));
    }

    /// Merges another histogram.
    pub(crate) fn add(&mut self, other: &Self) {
        self.0.add(&other.0).expect("all have the same bounds");
    }

    /// The latency at this quantile, in microseconds.
    pub(crate) fn quantile_us(&self, quantile: f64) -> u64 {
        self.0.value_at_quantile(quantile)
    }

    pub(crate) fn summary(&self) -> LatencySummary {
        LatencySummary {
            mean_us: (self.0.mean() * 10.0).round() / 10.0,
            p50_us: self.0.value_at_quantile(0.5),
            p99_us: self.0.value_at_quantile(0.99),
            p999_us: self.0.value_at_quantile(0.999),
            max_us: self.0.max(),
            count: self.0.len(),
        }
    }
}

/// A summary of a latency distribution, in microseconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(crate) struct LatencySummary {
    pub(crate) mean_us: f64,
    pub(crate) p50_us: u64,
    pub(crate) p99_us: u64,
    pub(crate) p999_us: u64,
    pub(crate) max_us: u64,
    /// The number of samples.
    pub(crate) count: u64,
}

impl fmt::Display for LatencySummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quantiles_us = [self.p50_us, self.p99_us, self.p999_us, self.max_us];
        let [p50, p99, p999, max] = quantiles_us.map(|us| us as f64 / 1_000.0);
        write!(f, "p50 {p50:.2} ms, p99 {p99:.2} ms, p99.9 {p999:.2} ms, max {max:.2} ms")
    }
}

/// Error counts, by protocol error code or kind of connection failure.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct Errors(BTreeMap<&'static str, u64>);

impl Errors {
    /// Counts failures under a given code.
    pub(crate) fn count_as(&mut self, code: &'static str, count: u64) {
        if count > 0 {
            *self.0.entry(code).or_default() += count;
        }
    }

    /// Merges other counts.
    pub(crate) fn add(&mut self, other: &Self) {
        for (code, count) in &other.0 {
            self.count_as(code, *count);
        }
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Formats the counts, as in `overloaded 3, lost 1`.
    pub(crate) fn describe(&self) -> String {
        let words: Vec<_> = self.0.iter().map(|(code, count)| format!("{code} {count}")).collect();
        words.join(", ")
    }
}

fn code(error: &ClientError) -> &'static str {
    match error {
        ClientError::Refused(error) => error.code.as_str(),
        ClientError::DeadlineExceeded => "no_answer",
        ClientError::Lost(_) => "connection_lost",
        ClientError::Closed(_) => "connection_closed",
        ClientError::Connect { .. } => "cannot_connect",
        ClientError::Invalid(_) => "invalid",
        ClientError::Protocol(_) => "unexpected_answer",
    }
}

/// One task's statistics.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// Latencies of requests that completed in the measurement window. At a fixed rate: of those scheduled in it,
    /// measured from their scheduled time.
    pub(crate) latencies: Latencies,
    /// Requests completed in the measurement window.
    pub(crate) completed: u64,
    /// Queue entries that these requests created or returned.
    pub(crate) references: u64,
    /// All completed requests, including the warm-up.
    pub(crate) all: u64,
    /// Error counts.
    pub(crate) errors: Errors,
    /// The first error's message.
    pub(crate) first_error: Option<String>,
}

impl Tally {
    /// Counts a failure.
    pub(crate) fn failed(&mut self, error: &ClientError) {
        self.errors.count_as(code(error), 1);
        self.first_error.get_or_insert_with(|| error.to_string());
    }

    /// Merges another tally.
    pub(crate) fn add(&mut self, other: Self) {
        self.latencies.add(&other.latencies);
        self.completed += other.completed;
        self.references += other.references;
        self.all += other.all;
        self.errors.add(&other.errors);
        self.first_error = self.first_error.take().or(other.first_error);
    }
}

/// Progress counters, shared by a phase's tasks.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) done: AtomicU64,
    pub(crate) failed: AtomicU64,
}

impl Counters {
    /// Counts a completed request.
    pub(crate) fn done(&self) {
        self.done.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a failed request.
    pub(crate) fn failed(&self) {
        self.failed.fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tallies_add_up() {
        let mut sum = Tally::default();
        for latency_ms in [1, 3] {
            let mut tally = Tally { references: 10, all: 1, ..Tally::default() };
            tally.latencies.record(Duration::from_millis(latency_ms));
            tally.failed(&ClientError::DeadlineExceeded);
            sum.add(tally);
        }
        let summary = sum.latencies.summary();
        assert_eq!((summary.count, summary.max_us / 10, sum.references), (2, 300, 20));
        assert_eq!((sum.errors.total(), sum.errors.describe().as_str()), (2, "no_answer 2"));
        assert_eq!(serde_json::to_string(&sum.errors).unwrap(), r#"{"no_answer":2}"#);
    }
}

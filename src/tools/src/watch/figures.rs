//! The metrics that the dashboard shows.

use crate::survey::metric;

/// A sample of a node's metrics, or the difference between two.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Sample {
    pub(super) commit_latency: Histogram,
    /// Log sync latency.
    pub(super) sync_latency: Histogram,
    /// Resident memory, in bytes.
    pub(super) memory: Option<f64>,
    /// Open files, and their limit.
    pub(super) files: Option<(f64, f64)>,
    /// Connected devices.
    pub(super) devices: Option<f64>,
}

/// A cumulative histogram, with bounds in seconds.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Histogram(Vec<(f64, u64)>);

impl Histogram {
    /// The number of observations.
    pub(super) fn count(&self) -> u64 {
        self.0.last().map_or(0, |(_, count)| *count)
    }

    /// A quantile in seconds, at bucket resolution.
    pub(super) fn quantile(&self, share: f64) -> Option<f64> {
        let requested = (self.count() as f64 * share).ceil() as u64;
        let found = self.0.iter().find(|(_, count)| *count >= requested.max(1))?;
        Some(found.0)
    }

    fn combine(&self, other: &Self, with: fn(u64, u64) -> u64) -> Self {
        if self.0.is_empty() {
            return other.clone();
        }
        let of = |index: usize| other.0.get(index).map_or(0, |(_, count)| *count);
        let all = self.0.iter().enumerate();
        Self(all.map(|(index, (max, count))| (*max, with(*count, of(index)))).collect())
    }
}

impl Sample {
    pub(super) fn read(body: &[u8]) -> Self {
        let text = String::from_utf8_lossy(body);
        let value = |name| metric(&text, name);
        let times = |name: &str| {
            let counts = text.lines().filter_map(|line| {
                let line = line.strip_prefix(name)?.strip_prefix("_bucket{le=\"")?;
                let (max, count) = line.split_once("\"} ")?;
                Some((max.parse().ok()?, count.trim().parse().ok()?))
            });
            Histogram(counts.collect())
        };
        Self {
            commit_latency: times("roost_acknowledge_seconds"),
            sync_latency: times("roost_fsync_seconds"),
            memory: value("process_resident_memory_bytes"),
            files: value("process_open_fds").zip(value("process_max_fds")),
            devices: value("roost_devices"),
        }
    }

    /// The increase since `before`, or since the node's restart.
    pub(super) fn since(&self, before: &Self) -> Self {
        let added = |now: &Histogram, then: &Histogram| match now.count() < then.count() {
            true => now.clone(),
            false => now.combine(then, u64::saturating_sub),
        };
        Self {
            commit_latency: added(&self.commit_latency, &before.commit_latency),
            sync_latency: added(&self.sync_latency, &before.sync_latency),
            ..Self::default()
        }
    }

    /// Adds another node's histograms.
    pub(super) fn add(&mut self, other: &Self) {
        self.commit_latency =
            self.commit_latency.combine(&other.commit_latency, u64::saturating_add);
        self.sync_latency = self.sync_latency.combine(&other.sync_latency, u64::saturating_add);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_with(counts: [u64; 3]) -> Sample {
        let [a, b, c] = counts;
        let text = format!(
            "roost_devices 7\nroost_fsync_seconds_bucket{{le=\"0.001\"}} {a}\n\
             roost_fsync_seconds_bucket{{le=\"0.002\"}} {b}\nroost_fsync_seconds_bucket{{le=\"+Inf\"}} {c}\n"
        );
        Sample::read(text.as_bytes())
    }

    #[test]
    fn recent_activity_is_the_difference_of_two_samples() {
        let (before, now) = (sample_with([10, 20, 20]), sample_with([19, 120, 120]));
        let recent = now.since(&before);
        assert_eq!(recent.sync_latency.count(), 100);
        assert_eq!(
            (recent.sync_latency.quantile(0.05), recent.sync_latency.quantile(0.99)),
            (Some(0.001), Some(0.002))
        );
        // A restart resets a node's counters.
        assert_eq!(sample_with([1, 2, 2]).since(&now).sync_latency.count(), 2);
        let mut both = recent.clone();
        both.add(&recent);
        assert_eq!(
            (both.sync_latency.count(), sample_with([0; 3]).sync_latency.quantile(0.5)),
            (200, None)
        );
        assert_eq!(now.devices, Some(7.0));
    }
}

//! The metrics that the dashboard shows.

use crate::survey::metric;

/// A sample of a node's metrics, or the difference between two.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Figures {
    /// Commit latency.
    pub(super) acknowledged: Times,
    /// Log sync latency.
    pub(super) synced: Times,
    /// Resident memory, in bytes.
    pub(super) memory: Option<f64>,
    /// Open files, and how many may be.
    pub(super) files: Option<(f64, f64)>,
    /// Connected devices.
    pub(super) devices: Option<f64>,
}

/// A cumulative histogram, with bounds in seconds.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Times(Vec<(f64, u64)>);

impl Times {
    /// The number of observations.
    pub(super) fn count(&self) -> u64 {
        self.0.last().map_or(0, |(_, count)| *count)
    }

    /// A quantile in seconds, at bucket resolution.
    pub(super) fn within(&self, share: f64) -> Option<f64> {
        let wanted = (self.count() as f64 * share).ceil() as u64;
        let found = self.0.iter().find(|(_, count)| *count >= wanted.max(1))?;
        Some(found.0)
    }

    fn combine(&self, other: &Self, with: fn(u64, u64) -> u64) -> Self {
        if self.0.is_empty() {
            return other.clone();
        }
        let of = |place: usize| other.0.get(place).map_or(0, |(_, count)| *count);
        let all = self.0.iter().enumerate();
        Self(all.map(|(place, (most, count))| (*most, with(*count, of(place)))).collect())
    }
}

impl Figures {
    pub(super) fn read(body: &[u8]) -> Self {
        let text = String::from_utf8_lossy(body);
        let value = |name| metric(&text, name);
        let times = |name: &str| {
            let counts = text.lines().filter_map(|line| {
                let line = line.strip_prefix(name)?.strip_prefix("_bucket{le=\"")?;
                let (most, count) = line.split_once("\"} ")?;
                Some((most.parse().ok()?, count.trim().parse().ok()?))
            });
            Times(counts.collect())
        };
        Self {
            acknowledged: times("roost_acknowledge_seconds"),
            synced: times("roost_fsync_seconds"),
            memory: value("process_resident_memory_bytes"),
            files: value("process_open_fds").zip(value("process_max_fds")),
            devices: value("roost_devices"),
        }
    }

    /// What was added since then; since its start, if the node was started again.
    pub(super) fn since(&self, before: &Self) -> Self {
        let added = |now: &Times, then: &Times| match now.count() < then.count() {
            true => now.clone(),
            false => now.combine(then, u64::saturating_sub),
        };
        Self {
            acknowledged: added(&self.acknowledged, &before.acknowledged),
            synced: added(&self.synced, &before.synced),
            ..Self::default()
        }
    }

    /// Adds another node's.
    pub(super) fn add(&mut self, other: &Self) {
        self.acknowledged = self.acknowledged.combine(&other.acknowledged, u64::saturating_add);
        self.synced = self.synced.combine(&other.synced, u64::saturating_add);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(counts: [u64; 3]) -> Figures {
        let [a, b, c] = counts;
        let text = format!(
            "roost_devices 7\nroost_fsync_seconds_bucket{{le=\"0.001\"}} {a}\n\
             roost_fsync_seconds_bucket{{le=\"0.002\"}} {b}\nroost_fsync_seconds_bucket{{le=\"+Inf\"}} {c}\n"
        );
        Figures::read(text.as_bytes())
    }

    #[test]
    fn what_happened_lately_is_the_difference_of_two_looks() {
        let (before, now) = (told([10, 20, 20]), told([19, 120, 120]));
        let lately = now.since(&before);
        assert_eq!(lately.synced.count(), 100);
        assert_eq!(
            (lately.synced.within(0.05), lately.synced.within(0.99)),
            (Some(0.001), Some(0.002))
        );
        // A node that was started again began anew.
        assert_eq!(told([1, 2, 2]).since(&now).synced.count(), 2);
        let mut both = lately.clone();
        both.add(&lately);
        assert_eq!((both.synced.count(), told([0; 3]).synced.within(0.5)), (200, None));
        assert_eq!(now.devices, Some(7.0));
    }
}

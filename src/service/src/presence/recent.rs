//! A set whose elements expire without a scan.

use std::collections::HashSet;
use std::hash::Hash;
use std::time::Duration;

use tokio::time::Instant;

/// A set whose elements expire one to two periods after their last insertion.
#[derive(Debug)]
pub(crate) struct RecentSet<K> {
    period: Duration,
    /// Maximum elements per period.
    max: usize,
    /// When the present period ends.
    until: Option<Instant>,
    new: HashSet<K>,
    old: HashSet<K>,
}

impl<K: Eq + Hash> RecentSet<K> {
    /// An empty set.
    pub(crate) fn new(period: Duration, max: usize) -> Self {
        Self { period, max, until: None, new: HashSet::new(), old: HashSet::new() }
    }

    /// Whether the key is present and has not expired.
    pub(crate) fn has(&mut self, key: &K, now: Instant) -> bool {
        self.rotate(now);
        self.new.contains(key) || self.old.contains(key)
    }

    /// Inserts or refreshes a key; `false` if the set is full.
    pub(crate) fn put(&mut self, key: K, now: Instant) -> bool {
        self.rotate(now);
        let has_capacity = self.new.len() < self.max || self.new.contains(&key);
        if has_capacity {
            self.new.insert(key);
        }
        has_capacity
    }

    fn rotate(&mut self, now: Instant) {
        let until = *self.until.get_or_insert(now + self.period);
        if now < until {
            return;
        }
        let passed = std::mem::take(&mut self.new);
        self.old = if now < until + self.period { passed } else { HashSet::new() };
        self.until = Some(now + self.period);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_secs(10);

    #[test]
    fn an_element_stays_for_one_to_two_periods_after_it_was_last_put_in() {
        let start = Instant::now();
        let mut recent = RecentSet::new(PERIOD, 10);
        assert!(!recent.has(&1, start));
        assert!(recent.put(1, start) && recent.put(2, start));
        assert!(recent.put(1, start + PERIOD));
        assert!(recent.has(&2, start + PERIOD));
        assert!(!recent.has(&2, start + PERIOD * 2) && recent.has(&1, start + PERIOD * 2));
        assert!(!recent.has(&1, start + PERIOD * 9));
    }

    #[test]
    fn it_is_bounded_and_has_space_again_later() {
        let start = Instant::now();
        let mut recent = RecentSet::new(PERIOD, 2);
        assert!(recent.put(1, start) && recent.put(2, start));
        assert!(!recent.put(3, start) && recent.put(1, start));
        assert!(!recent.has(&3, start));
        assert!(recent.put(3, start + PERIOD));
    }
}

//! Decides whether eviction can resolve a disk shortage, and how many bytes it must free.
//!
//! Pure logic over a node's measurements; [`eviction`](crate::eviction) acts on the result.

use std::fmt;

use roost_storage::log::LogOptions;
use roost_storage::planted::{self, Bug};
use serde::{Deserialize, Serialize};

use super::policy::{Consumer, DiskUsage};
use super::space::DiskSpace;

/// Why a node that is short of disk space evicts nothing, although eviction is enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EvictionBlocked {
    /// Files other than the store and the log cause the shortage.
    OtherFiles,
    /// The messages that are old enough take too little space.
    TooFewMessages,
    /// The space freed by the last round has not been reclaimed yet.
    SpaceNotBack,
}

impl fmt::Display for EvictionBlocked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OtherFiles => {
                "other files fill the disk; remove them, or set max_disk to what Roost may keep there"
            }
            Self::TooFewMessages => {
                "the messages that are old enough take too little space; add disk space or lower the minimum age"
            }
            Self::SpaceNotBack => "the disk space of the last eviction has not been reclaimed yet",
        })
    }
}

/// The action that a node's disk usage calls for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskAction {
    /// The node has enough space.
    Nothing,
    /// Other files cause the shortage, so eviction would not help.
    OtherFiles,
    /// The store and log fill the disk. Eviction should free `target_bytes`; less than `min_bytes` does not help.
    Evict { target_bytes: u64, min_bytes: u64 },
}

/// A node's newest measurement, with what it remembers of earlier ones.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DiskGauge {
    pub(crate) usage: DiskUsage,
    /// The foreign bytes when the node last had ample space. Eviction does not compensate for later growth.
    pub(super) baseline_foreign: u64,
}

impl DiskGauge {
    /// Records a measurement, given the [baseline](Self::baseline_foreign) before it. Without one, a node on a nearly
    /// full disk cannot tell what filled it, so all foreign files then count as new.
    pub(crate) fn after(baseline: Option<u64>, usage: DiskUsage) -> Self {
        let ample = if baseline.is_some() { Consumer::Optional } else { Consumer::Data };
        let has_ample_space = usage.own() < ample.share_of(usage.allowance(usage.foreign));
        let baseline_foreign = if has_ample_space { usage.foreign } else { baseline.unwrap_or(0) };
        Self { usage, baseline_foreign }
    }

    /// What store and log may take, had no other files been added.
    pub(crate) fn allowance(self) -> u64 {
        self.usage.allowance(self.usage.foreign.min(self.baseline_foreign))
    }

    /// Returns a copy with the store larger by `bytes`.
    pub(crate) fn with_more_stored(mut self, bytes: u64) -> Self {
        self.usage.store += bytes;
        self
    }

    /// Returns a copy with the store smaller by `bytes`.
    pub(crate) fn with_less_stored(mut self, bytes: u64) -> Self {
        self.usage.store = self.usage.store.saturating_sub(bytes);
        self
    }

    /// Whether store and log take no more than eviction aims for.
    pub(crate) fn is_relieved(self) -> bool {
        self.usage.own() <= Consumer::AfterEviction.share_of(self.allowance())
    }

    /// Whether store and log take enough for eviction to begin.
    pub(crate) fn is_short(self) -> bool {
        self.usage.own() >= Consumer::Data.share_of(self.allowance())
    }

    /// Whether this many bytes are significant: more than half of what the smallest eviction round frees.
    pub(crate) fn is_progress(self, bytes: u64) -> bool {
        let [from, to] =
            [Consumer::Data, Consumer::AfterSmallEviction].map(|it| it.share_of(self.allowance()));
        bytes > (from - to) / 2
    }

    /// The log's size beyond its active and spare segments, if worth purging.
    pub(crate) fn spare_log(self) -> u64 {
        let spare = self.usage.log.saturating_sub(2 * LogOptions::default().segment_bytes);
        if self.is_progress(spare) { spare } else { 0 }
    }

    /// Adjusts a measurement taken right after a purge. The remaining spare log is held for a follower or a backup, and
    /// is as temporary as a backup's own files.
    pub(crate) fn with_held_log(mut self) -> Self {
        let held = self.spare_log();
        self.usage.log -= held;
        self.usage.other += held;
        self
    }

    pub(crate) fn need(self) -> DiskAction {
        let DiskSpace { used, max: limit } = self.usage.space();
        let is_nearly_full = used >= Consumer::Data.share_of(limit);
        if planted::is(Bug::EvictsForForeignFiles) && is_nearly_full {
            return DiskAction::Evict {
                target_bytes: used - Consumer::AfterEviction.share_of(limit),
                min_bytes: 1,
            };
        }
        if !self.is_short() {
            // A few small files are not the cause: eviction begins a moment later, well before writes are refused.
            let foreign = self.usage.foreign.saturating_sub(self.baseline_foreign);
            let others_are_significant = self.is_progress(self.usage.other.saturating_add(foreign));
            return if is_nearly_full && others_are_significant {
                DiskAction::OtherFiles
            } else {
                DiskAction::Nothing
            };
        }
        let excess_over = |share: Consumer| self.usage.own() - share.share_of(self.allowance());
        // It helps only if writes are accepted afterwards.
        let min_bytes = excess_over(Consumer::AfterSmallEviction)
            .max(used.saturating_add(1).saturating_sub(limit));
        let target_bytes = excess_over(Consumer::AfterEviction);
        if min_bytes <= target_bytes {
            DiskAction::Evict { target_bytes, min_bytes }
        } else {
            DiskAction::OtherFiles
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The need after these measurements of store, other and foreign bytes, on a disk of 1,000.
    fn need(measured: &[(u64, u64, u64)]) -> DiskAction {
        let gauge =
            measured.iter().fold(None, |before: Option<DiskGauge>, &(store, other, foreign)| {
                let usage = DiskUsage {
                    store,
                    other,
                    foreign,
                    capacity: 1_000,
                    limit: u64::MAX,
                    ..DiskUsage::default()
                };
                Some(DiskGauge::after(before.map(|it| it.baseline_foreign), usage))
            });
        gauge.unwrap().need()
    }

    #[test]
    fn eviction_counts_on_the_search_index_to_shrink_with_the_messages() {
        let usage = DiskUsage { store: 800, other: 250, ..DiskUsage::default() };
        assert_eq!(usage.without_search(150), 150);
        let counted = usage.with_search(200);
        assert_eq!((counted.own(), counted.space()), (1_000, usage.space()));
        assert_eq!(counted.without_search(150), 120);
    }

    #[test]
    fn own_data_is_evicted_from_nine_tenths_down_to_three_quarters() {
        assert_eq!(need(&[(899, 0, 0)]), DiskAction::Nothing);
        assert_eq!(need(&[(900, 0, 0)]), DiskAction::Evict { target_bytes: 150, min_bytes: 50 });
        assert_eq!(
            need(&[(2_000, 0, 0)]),
            DiskAction::Evict { target_bytes: 1_250, min_bytes: 1_150 }
        );
    }

    #[test]
    fn files_that_were_there_before_only_make_the_disk_smaller() {
        assert_eq!(
            need(&[(0, 0, 600), (360, 0, 600)]),
            DiskAction::Evict { target_bytes: 60, min_bytes: 20 }
        );
        assert_eq!(need(&[(0, 0, 600), (360, 0, 0)]), DiskAction::Nothing, "they are gone");
    }

    #[test]
    fn files_that_are_added_never_cause_eviction() {
        for added in [(860, 100, 0), (860, 900, 0), (860, 0, 100), (500, 0, 480), (10, 0, 999)] {
            assert_eq!(need(&[(added.0, 0, 0), added]), DiskAction::OtherFiles, "{added:?}");
            assert_eq!(need(&[added]), DiskAction::OtherFiles, "{added:?} without a baseline");
        }
        let slowly: Vec<_> = (0..=600).map(|foreign| (400, 0, foreign)).collect();
        assert_eq!(need(&slowly), DiskAction::OtherFiles);
    }

    #[test]
    fn a_few_small_files_are_not_blamed() {
        assert_eq!(need(&[(0, 0, 0), (895, 6, 4)]), DiskAction::Nothing);
        assert_eq!(need(&[(0, 0, 0), (895, 30, 0)]), DiskAction::OtherFiles);
    }

    #[test]
    fn a_log_that_is_held_for_others_never_causes_eviction() {
        let (store, log, limit) = (500 << 20, 450 << 20, 1_000 << 20);
        let usage = DiskUsage { store, log, limit, capacity: u64::MAX, ..DiskUsage::default() };
        assert_eq!(DiskGauge::after(None, usage).with_held_log().need(), DiskAction::OtherFiles);
    }

    #[test]
    fn nothing_is_evicted_if_the_disk_would_stay_full() {
        assert_eq!(
            need(&[(0, 0, 0), (900, 0, 200)]),
            DiskAction::Evict { target_bytes: 150, min_bytes: 101 }
        );
        assert_eq!(need(&[(0, 0, 0), (900, 0, 250)]), DiskAction::OtherFiles);
    }
}

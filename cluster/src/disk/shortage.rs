//! Decides whether eviction can resolve a disk shortage, and how many bytes it must free.
//!
//! Pure logic over a node's measurements; [`eviction`](crate::eviction) acts on the result.
//!
//! Terminology: `most` is a disk's usage limit.

use std::fmt;

use roost_storage::log::LogOptions;
use roost_storage::planted::{self, Bug};
use serde::{Deserialize, Serialize};

use super::space::DiskSpace;

/// Eviction begins when store and log take this much of the allowance, in percent.
const EVICT_FROM: u64 = 90;
/// Eviction's target usage, in percent.
const EVICT_TO: u64 = 75;
/// The fallback target if there are too few messages. Freeing less is not worthwhile.
const FALLBACK_EVICT_TO: u64 = 85;
/// Below this usage, in percent, other programs' files are taken as the disk's baseline.
const BASELINE_BELOW: u64 = 80;

/// A breakdown of a node's disk usage, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskUsage {
    /// The store's current files, the parts of uploaded files, and the search index.
    pub store: u64,
    /// The search index's part of `store`, without what it is about to purge.
    pub search: u64,
    /// The log.
    pub log: u64,
    /// Everything else in the data folder: unfinished backups and snapshots, replaced files and foreign files.
    pub other: u64,
    /// Files outside the data folder.
    pub foreign: u64,
    /// The size of the disk, less what has to stay free.
    pub capacity: u64,
    /// The configured size limit of the data folder; `u64::MAX` without one.
    pub limit: u64,
}

impl DiskUsage {
    /// The usage that decides whether writes are rejected. It includes every file.
    pub fn space(self) -> DiskSpace {
        DiskSpace {
            used: self.own().saturating_add(self.other),
            most: self.allowance(self.foreign),
        }
    }

    /// Returns a copy with `bytes` of the other files attributed to the search index.
    #[must_use]
    pub fn with_search(self, bytes: u64) -> Self {
        let search = bytes.min(self.other);
        Self { store: self.store + search, search, other: self.other - search, ..self }
    }

    /// The size of the store plus the log.
    pub(crate) fn own(self) -> u64 {
        self.store.saturating_add(self.log)
    }

    /// The bytes of messages that must be deleted to free this many. Their share of the search index goes with them.
    pub(crate) fn without_search(self, bytes: u64) -> u64 {
        let share = u128::from(bytes) * u128::from(self.search.min(self.store))
            / u128::from(self.store.max(1));
        (bytes - share as u64).max(1)
    }

    fn allowance(self, foreign: u64) -> u64 {
        self.limit.min(self.capacity.saturating_sub(foreign))
    }
}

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
    /// Not all nodes run this version yet.
    Upgrading,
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
            Self::Upgrading => "eviction pauses until all nodes are upgraded",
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
    baseline_foreign: u64,
}

impl DiskGauge {
    /// Records a measurement. A node that starts on a nearly full disk cannot tell what filled it, so all foreign files
    /// then count as new.
    pub(crate) fn after(before: Option<Self>, usage: DiskUsage) -> Self {
        let baseline_threshold = if before.is_some() { BASELINE_BELOW } else { EVICT_FROM };
        let has_ample_space =
            usage.own() < percent(usage.allowance(usage.foreign), baseline_threshold);
        let previous_baseline = before.map_or(0, |before| before.baseline_foreign);
        Self {
            usage,
            baseline_foreign: if has_ample_space { usage.foreign } else { previous_baseline },
        }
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
        self.usage.own() <= percent(self.allowance(), EVICT_TO)
    }

    /// Whether store and log take enough for eviction to begin.
    pub(crate) fn is_short(self) -> bool {
        self.usage.own() >= percent(self.allowance(), EVICT_FROM)
    }

    /// Whether this many bytes are significant: more than half of what the smallest eviction round frees.
    pub(crate) fn is_progress(self, bytes: u64) -> bool {
        bytes > percent(self.allowance(), EVICT_FROM - FALLBACK_EVICT_TO) / 2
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
        let DiskSpace { used, most: limit } = self.usage.space();
        let is_nearly_full = used >= percent(limit, EVICT_FROM);
        if planted::is(Bug::EvictsForForeignFiles) && is_nearly_full {
            return DiskAction::Evict {
                target_bytes: used - percent(limit, EVICT_TO),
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
        let excess_over = |share| self.usage.own() - percent(self.allowance(), share);
        // It helps only if writes are accepted afterwards.
        let min_bytes =
            excess_over(FALLBACK_EVICT_TO).max(used.saturating_add(1).saturating_sub(limit));
        let target_bytes = excess_over(EVICT_TO);
        if min_bytes <= target_bytes {
            DiskAction::Evict { target_bytes, min_bytes }
        } else {
            DiskAction::OtherFiles
        }
    }
}

fn percent(bytes: u64, share: u64) -> u64 {
    (u128::from(bytes) * u128::from(share) / 100) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The need after these measurements of store, other and foreign bytes, on a disk of 1,000.
    fn need(measured: &[(u64, u64, u64)]) -> DiskAction {
        let gauge = measured.iter().fold(None, |before, &(store, other, foreign)| {
            let usage = DiskUsage {
                store,
                other,
                foreign,
                capacity: 1_000,
                limit: u64::MAX,
                ..DiskUsage::default()
            };
            Some(DiskGauge::after(before, usage))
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
            assert_eq!(need(&[added]), DiskAction::OtherFiles, "{added:?} after a restart");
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

//! Every decision about how much of a disk Roost may use: one measurement, and a pure function of it for each consumer.

use super::space::DiskSpace;

/// The default free space; on a small disk, a twentieth of it.
const MIN_FREE: u64 = 512 << 20;
/// A large store's size divided by this stays free, for one compaction step.
const RESERVE_DIVISOR: u64 = 32;

/// What uses disk space. Each may bring the usage up to its own [share](Self::percent) of the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consumer {
    /// Log that is kept for any node that may return.
    SpareLog,
    /// The store and the log after an eviction.
    AfterEviction,
    /// What a node can do without: quarantined files, sled's recovery copy, and files that could stay in a bucket.
    /// Beyond this, space is scarce.
    Optional,
    /// The store and the log after an eviction that found too few messages. Freeing less is not worthwhile.
    AfterSmallEviction,
    /// A search index that is being built.
    SearchBuild,
    /// The store and the log. Beyond this, eviction begins.
    Data,
    /// Uploads.
    Uploads,
    /// A snapshot beside the old store, and log that is kept for a node that is catching up.
    Transfer,
    /// Messages and all other commands that add data.
    Writes,
}

impl Consumer {
    const fn percent(self) -> u64 {
        match self {
            Self::SpareLog => 70,
            Self::AfterEviction => 75,
            Self::Optional => 80,
            Self::AfterSmallEviction | Self::SearchBuild => 85,
            Self::Data => 90,
            Self::Uploads | Self::Transfer => 95,
            Self::Writes => 100,
        }
    }

    /// Its share of a limit.
    pub fn share_of(self, limit: u64) -> u64 {
        (u128::from(limit) * u128::from(self.percent()) / 100) as u64
    }
}

const fn is_below(lower: Consumer, higher: Consumer) -> bool {
    lower.percent() < higher.percent()
}

// An eviction ends the scarcity, and neither spare log nor anything optional causes one.
const _: () = assert!(is_below(Consumer::SpareLog, Consumer::AfterEviction));
const _: () = assert!(is_below(Consumer::AfterEviction, Consumer::Optional));
const _: () = assert!(is_below(Consumer::Optional, Consumer::SearchBuild));
const _: () = assert!(is_below(Consumer::SearchBuild, Consumer::Data));
const _: () = assert!(is_below(Consumer::AfterEviction, Consumer::AfterSmallEviction));
const _: () = assert!(is_below(Consumer::AfterSmallEviction, Consumer::Data));
// Eviction begins before anything is refused, and messages are refused last.
const _: () = assert!(is_below(Consumer::Data, Consumer::Uploads));
const _: () = assert!(is_below(Consumer::Data, Consumer::Transfer));
const _: () = assert!(is_below(Consumer::Uploads, Consumer::Writes));
const _: () = assert!(is_below(Consumer::Transfer, Consumer::Writes));

impl DiskSpace {
    /// The bytes that a consumer may add.
    pub fn available(self, consumer: Consumer) -> u64 {
        consumer.share_of(self.max).saturating_sub(self.used)
    }

    /// Whether nothing may be added.
    pub fn is_full(self) -> bool {
        self.available(Consumer::Writes) == 0
    }

    /// Whether at least 80% is used.
    pub fn is_scarce(self) -> bool {
        self.available(Consumer::Optional) == 0
    }

    /// Whether this many bytes, in place of all its data, would cause no eviction.
    pub(crate) fn holds(self, bytes: u64) -> bool {
        bytes < Consumer::Data.share_of(self.max)
    }

    /// The same disk with more bytes on it.
    #[must_use]
    pub fn with_more(self, bytes: u64) -> Self {
        Self { used: self.used.saturating_add(bytes), ..self }
    }

    /// The same disk with fewer bytes on it.
    #[must_use]
    pub fn with_less(self, bytes: u64) -> Self {
        Self { used: self.used.saturating_sub(bytes), ..self }
    }
}

/// One measurement of a data directory and its file system, with the node's settings. All are in bytes.
#[derive(Debug, Clone, Copy, Default)]
pub struct Measurement {
    /// The directory, without the parts of uploaded files.
    pub directory: u64,
    /// The file system's size, what is used of it, and what this process can still write. `None` if it cannot be read.
    pub file_system: Option<(u64, u64, u64)>,
    pub max_disk: Option<u64>,
    pub min_free: Option<u64>,
}

impl Measurement {
    /// The usage, with the whole directory as other files. A tenth of `max_disk` is reserved for work that frees space.
    pub fn usage(self) -> DiskUsage {
        let Self { directory: other, file_system, max_disk, min_free } = self;
        let limit = max_disk.map_or(u64::MAX, |max| max - max / 10);
        let (capacity, foreign) = file_system.map_or((u64::MAX, 0), |(size, used, free)| {
            let (used, by_default) = (used.max(other), MIN_FREE.max(other / RESERVE_DIVISOR));
            let reserve = min_free.unwrap_or(by_default.min(size / 20));
            (used.saturating_add(free).saturating_sub(reserve), used - other)
        });
        DiskUsage { other, foreign, capacity, limit, ..DiskUsage::default() }
    }

    /// What can still be written, whatever the settings.
    pub fn free(self) -> u64 {
        self.file_system.map_or(u64::MAX, |(.., free)| free)
    }
}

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
        DiskSpace { used: self.own().saturating_add(self.other), max: self.allowance(self.foreign) }
    }

    /// Returns a copy with `bytes` of the other files attributed to the search index.
    #[must_use]
    pub fn with_search(self, bytes: u64) -> Self {
        let search = bytes.min(self.other);
        Self { store: self.store + search, search, other: self.other - search, ..self }
    }

    /// Returns a copy in which the parts of uploaded files, which a measurement skips, belong to the store.
    #[must_use]
    pub fn with_parts(self, bytes: u64) -> Self {
        Self { store: self.store + bytes, foreign: self.foreign.saturating_sub(bytes), ..self }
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

    pub(super) fn allowance(self, foreign: u64) -> u64 {
        self.limit.min(self.capacity.saturating_sub(foreign))
    }
}

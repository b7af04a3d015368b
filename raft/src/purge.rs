//! How far the log is purged after a checkpoint.
//!
//! Retention is limited in entries and in bytes, whichever is less. While the disk has spare space, the default grows
//! with the store, so that a returning node needs only what it missed. A leader keeps more: **entries that a follower
//! needs are kept up to its allowance, and a follower that needs more gets a snapshot.** The allowance is
//!
//! - `log_hold_bytes` for a follower that receives entries. One that falls further behind is slower than the write rate,
//!   and would make the log grow without bound;
//! - larger by the size of the state during a snapshot transfer. The follower next needs the entries written meanwhile;
//!   without them it would need snapshot after snapshot under load. More would not help, since entries would then arrive
//!   faster than they can be sent;
//! - afterwards at most twice what the follower still needs, so that it can catch up but not fall behind again;
//! - never more than `log_limit_bytes`, or than fits on the disk.
//!
//! While the leader's disk is nearly full, a non-voter gets two log segments instead of `log_hold_bytes`. It keeps its
//! allowance for a snapshot, since another transfer would pin more disk space than that log takes.
//!
//! Only the leader knows what followers need. A new leader has only what it kept as a follower.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use openraft::RaftMetrics;
use openraft::async_runtime::Instant as _;
use parking_lot::Mutex;
use roost_storage::log::Log;
use roost_storage::store::Store;

use crate::replica::{LOG_KEEP_ENTRIES, ReplicaOptions};
use crate::snapshot::SnapshotSource;
use crate::timing::Timing;
use crate::types::{NodeId, TypeConfig, is_replica};

/// No log is kept for a follower that has been silent for longer: it may be down for days.
const FOLLOWER_TIMEOUT: Duration = Duration::from_secs(10);

/// By default, the log takes up to this share of the store's size.
const STORE_SHARE: u64 = 4;
/// A start reads all of the log, and each of its files stays open.
const MAX_KEEP_BYTES: u64 = 1 << 30;
/// Each entry takes 24 bytes of memory.
const MAX_KEEP_ENTRIES: u64 = 900_000;

/// The start of the log, including pending purges. Clones share it.
///
/// openraft defers a purge while any affected entry is being sent, and replicates to a matched follower in one endless
/// stream. The [network](crate::network) therefore sends nothing before this index: the stream ends, and openraft purges
/// and finds that the follower needs a snapshot.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogStart(Arc<AtomicU64>);

impl LogStart {
    /// The first entry that may be sent.
    pub(crate) fn first(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Stops entries up to and including `upto` from being sent.
    pub(crate) fn purge(&self, upto: u64) {
        self.0.fetch_max(upto + 1, Ordering::Relaxed);
    }
}

/// The first entry not yet backed up, if log backups are on. Clones share it.
///
/// As for a follower, up to `log_hold_bytes` are kept. Beyond that, a new full backup is taken.
#[derive(Debug, Clone)]
pub(crate) struct BackupCursor(Arc<AtomicU64>);

impl Default for BackupCursor {
    fn default() -> Self {
        Self(Arc::new(AtomicU64::new(u64::MAX)))
    }
}

impl BackupCursor {
    /// Sets the index; `None` if log backups are off.
    pub(crate) fn set(&self, first: Option<u64>) {
        self.0.store(first.unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

/// The entries that an erasure wants purged.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ErasureRequest {
    pub(crate) upto: Option<u64>,
    /// Whether they are purged even if a follower or a backup needs them.
    pub(crate) is_forced: bool,
}

/// Decides at each poll what can be purged.
pub(crate) struct Purge {
    log: Arc<Log>,
    store: Arc<Store>,
    source: SnapshotSource,
    options: ReplicaOptions,
    backup_cursor: BackupCursor,
    /// What remains of each follower's allowance for its last snapshot.
    allowances: BTreeMap<NodeId, u64>,
    /// While set, only what followers and backups need is kept: the disk is short of space.
    pub(crate) is_short: Arc<AtomicBool>,
    /// While set, less is kept for non-voting members.
    pub(crate) is_low_on_space: Arc<AtomicBool>,
    pub(crate) erasing: Arc<Mutex<ErasureRequest>>,
    /// See [`note_log_space`](crate::Replica::note_log_space).
    pub(crate) space: Arc<Mutex<(u64, u64)>>,
}

impl Purge {
    pub(crate) fn new(
        log: Arc<Log>,
        store: Arc<Store>,
        source: SnapshotSource,
        options: ReplicaOptions,
        backup_cursor: BackupCursor,
    ) -> Self {
        let (allowances, is_short, is_low_on_space, erasing) = Default::default();
        Self {
            log,
            store,
            source,
            options,
            backup_cursor,
            allowances,
            is_short,
            is_low_on_space,
            erasing,
            space: Arc::new((u64::MAX, u64::MAX).into()),
        }
    }

    /// The newest entry that can be purged now, if any.
    pub(crate) fn upto(&mut self, metrics: &RaftMetrics<TypeConfig>) -> Option<u64> {
        *self.source.dispensable.lock() = dispensable(metrics, self.options.timing);
        let needed = self.first_needed(metrics).min(self.first_not_backed_up());
        let newest = metrics.snapshot.as_ref()?.index;
        let erasing = *self.erasing.lock();
        let target = self.surplus(newest).max(erasing.upto);
        let forced = erasing.upto.filter(|_| erasing.is_forced);
        let upto = target.min(needed.checked_sub(1)).max(forced)?.min(newest);
        (Some(upto) > purged(metrics)).then_some(upto)
    }

    /// The newest entry that is not kept for a node that may return.
    fn surplus(&self, checkpoint: u64) -> Option<u64> {
        let ReplicaOptions { log_keep_entries, log_keep_bytes, log_limit_bytes, .. } = self.options;
        let beyond = |entries, bytes: u64| {
            checkpoint.checked_sub(entries).max(self.log.surplus(bytes.max(1)))
        };
        if self.is_short.load(Ordering::Relaxed) {
            return beyond(log_keep_entries, 1);
        }
        let (entries, bytes) = match log_keep_entries {
            ..LOG_KEEP_ENTRIES => return beyond(log_keep_entries, log_keep_bytes),
            LOG_KEEP_ENTRIES => {
                let share = self.store.tier_stats().cold_bytes / STORE_SHARE;
                (MAX_KEEP_ENTRIES, share.min(MAX_KEEP_BYTES).max(log_keep_bytes))
            }
            _ => (log_keep_entries, log_limit_bytes),
        };
        let spare = self.space.lock().0;
        beyond(log_keep_entries, log_keep_bytes).min(beyond(entries, bytes.min(spare)))
    }

    /// The log size that any disk has space for.
    fn min_bytes(&self) -> u64 {
        2 * self.log.segment_bytes()
    }

    /// Caps `bytes` of log at what fits on the disk.
    fn fitting(&self, bytes: u64) -> u64 {
        bytes.min(self.space.lock().1.max(self.min_bytes()))
    }

    /// The first entry that a backup lacks, if it may be kept for that.
    fn first_not_backed_up(&self) -> u64 {
        let first = self.backup_cursor.0.load(Ordering::Relaxed);
        if self.exceeds(first, self.fitting(self.options.log_hold_bytes)) {
            u64::MAX
        } else {
            first
        }
    }

    /// The first entry needed by any responsive follower that is within its allowance.
    fn first_needed(&mut self, metrics: &RaftMetrics<TypeConfig>) -> u64 {
        let before = std::mem::take(&mut self.allowances);
        let mut needed = u64::MAX;
        let is_scarce = self.is_low_on_space.load(Ordering::Relaxed);
        let is_past = |node, next| {
            metrics.membership_config.membership().get_node(&node).is_none()
                || matched(metrics, node) >= Some(next)
        };
        let transfers =
            self.source.outgoing.expire(is_scarce || self.log.last_sealed().is_some(), is_past);
        for (node, matched) in metrics.replication.iter().flatten() {
            let after_log = matched.as_ref().map_or(0, |matched| matched.index + 1);
            let after_snapshot = transfers.get(node).copied();
            if after_snapshot.is_none() && !is_responsive(metrics, *node, self.options.timing) {
                continue;
            }
            let mut hold_bytes = self.options.log_hold_bytes;
            if is_scarce && is_replica(metrics.membership_config.membership(), *node) {
                hold_bytes = hold_bytes.min(self.min_bytes());
            }
            let first = after_log.max(after_snapshot.unwrap_or(0));
            let is_gone = Some(first) <= purged(metrics);
            let for_snapshot = match first > after_log {
                // It will need another snapshot, whatever is kept now.
                true if is_gone => continue,
                true => hold_bytes.saturating_add(self.store.tier_stats().cold_bytes),
                false if is_gone => 0,
                false => self.shrunk(before.get(node).copied().unwrap_or(0), first),
            };
            self.allowances.insert(*node, for_snapshot);
            let allowance = for_snapshot.max(hold_bytes).min(self.options.log_limit_bytes);
            if !self.exceeds(first, self.fitting(allowance)) {
                needed = needed.min(first);
            }
        }
        needed
    }

    /// Caps an allowance at twice the size of the log from `first`, which the follower still needs.
    fn shrunk(&self, mut allowance: u64, first: u64) -> u64 {
        while allowance > self.min_bytes() && !self.exceeds(first, allowance / 2) {
            allowance -= allowance / 4;
        }
        allowance
    }

    /// Whether the log from `first` on takes more than the given size.
    fn exceeds(&self, first: u64, bytes: u64) -> bool {
        Some(first) <= self.log.surplus(bytes)
    }
}

fn purged(metrics: &RaftMetrics<TypeConfig>) -> Option<u64> {
    metrics.purged.as_ref().map(|purged| purged.index)
}

fn is_responsive(metrics: &RaftMetrics<TypeConfig>, node: NodeId, timing: Timing) -> bool {
    let last = metrics.heartbeat.as_ref().and_then(|received| received.get(&node)?.as_ref());
    last.is_some_and(|last| last.elapsed() < timing.scale(FOLLOWER_TIMEOUT))
}

fn matched(metrics: &RaftMetrics<TypeConfig>, node: NodeId) -> Option<u64> {
    Some(metrics.replication.as_ref()?.get(&node)?.as_ref()?.index)
}

/// On a leader: the members without whom a majority is up, and has all that is applied.
pub(crate) fn dispensable(metrics: &RaftMetrics<TypeConfig>, timing: Timing) -> BTreeSet<NodeId> {
    let applied = metrics.last_applied.as_ref().map(|it| it.index);
    let has_state = |node| {
        node == metrics.id
            || is_responsive(metrics, node, timing) && matched(metrics, node) >= applied
    };
    let is_dispensable = |node: &NodeId| {
        let mut sets = metrics.membership_config.membership().get_joint_config().iter();
        sets.all(|voters| {
            2 * voters.iter().filter(|it| *it != node && has_state(**it)).count() > voters.len()
        })
    };
    metrics.replication.iter().flat_map(BTreeMap::keys).copied().filter(is_dispensable).collect()
}

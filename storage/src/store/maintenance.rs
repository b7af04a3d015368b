//! Whole-state operations: checkpoints, snapshots and recounts.
//!
//! The `maintenance` lock serializes them, so each sees an unchanging cold tier. Applies and queries continue during
//! checkpoints, exports and recounts, but an install blocks them. An outgoing snapshot is only opened here: it is a
//! point-in-time view, read concurrently with everything else.
//!
//! Any interruption, including a panic, stops the store, since memory may have dropped changes that the cold tier lacks.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::health::AbortGuard;
use super::hot::Hot;
use super::inspect::Inspection;
use super::records::State;
use super::seen::FilterLoader;
use super::tx::Ledger;
use super::{AppliedState, Counts, Digest, SnapshotFile, Store, checkpoint, inspect, recount};
use crate::background::Pace;
use crate::cold::{Spool, Stream};
use crate::fs::Disk;
use crate::model::{LogPosition, ShardId};
use crate::planted::Bug;
use crate::streams::model::Streams;
use crate::{Fault, cold, planted};

/// Writes that fill the hot tier within this time are a burst, in milliseconds.
const BURST_MS: u64 = 60_000;

/// The latest checkpoint as an outgoing snapshot. It pins the engine data that it needs.
#[derive(Debug)]
pub struct OutgoingSnapshot {
    /// The state that it holds.
    pub state: AppliedState,
    stream: Stream,
    /// The size of the store's files.
    stored: u64,
}

impl OutgoingSnapshot {
    /// Its estimated size, which improves as it is read.
    pub fn estimated_len(&self) -> u64 {
        self.stream.estimated_len(self.stored)
    }
}

/// Verifies a snapshot file at any path, and returns its applied state.
///
/// # Errors
/// The file is unreadable or invalid.
pub fn check_snapshot_file(
    disk: &dyn Disk,
    path: &Path,
    shard: ShardId,
) -> Result<AppliedState, Fault> {
    Ok(State::decode(&cold::check_file(disk, path, shard)?)?.applied_state())
}

impl Store {
    /// Writes everything applied so far to the cold tier; returns its state. Blocks, but applies
    /// and queries go on.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn checkpoint(&self) -> Result<AppliedState, Fault> {
        let mut filter_loader = self.maintenance.lock();
        self.guard_tier_change(|| {
            let state = self.write_checkpoint(&mut filter_loader)?;
            self.cold.renew_copy()?;
            Ok(state.applied_state())
        })
    }

    /// The caller must hold `maintenance`.
    fn write_checkpoint(&self, filter_loader: &mut Option<FilterLoader>) -> Result<State, Fault> {
        let state = {
            let ledger = self.applier.lock();
            self.health.check()?;
            let unchanged = ledger.state.applied == self.checkpointed.read().applied;
            if unchanged && self.cold.meta().is_some() {
                return Ok(ledger.state.clone());
            }
            let hot = &mut *self.hot.write();
            hot.was_size_triggered = self.is_due(hot);
            let successor = hot.active.successor(&ledger.state);
            let active = std::mem::replace(&mut hot.active, successor);
            hot.frozen = Some(Arc::new(active));
            ledger.state.clone()
        };
        let frozen = self.hot.read().frozen.clone().expect("frozen above, by this thread");
        let mut meta = state.clone();
        if let Some(applied) = meta.applied.as_mut().filter(|_| planted::is(Bug::AppliedAhead)) {
            applied.index += 1;
        }
        let previous_ms = self.checkpointed.read().now_ms;
        let is_burst = self.hot.read().was_size_triggered
            && state.now_ms < previous_ms.saturating_add(BURST_MS);
        let (mut pace, mut obsolete_bytes) = (Pace::here(), 0);
        self.cold.checkpoint(&meta.encode(), |sink| {
            obsolete_bytes =
                checkpoint::pack(&self.cold, &frozen, &state, is_burst, &mut |change| {
                    pace.step(|| self.is_checkpoint_urgent());
                    sink(change)
                })?;
            Ok(())
        })?;
        self.released.fetch_add(obsolete_bytes, Ordering::Relaxed);
        // Until the generation leaves the hot tier, it overrides the older cached versions.
        if !frozen.revised.is_empty() && !planted::is(Bug::StaleSegment) {
            self.segments.lock().forget(|conversation| frozen.revised.contains_key(conversation));
        }
        self.summaries.endings.checkpointed(&frozen);
        // A separate statement, so that the lock is released before the slow part.
        let evicted = self.hot.read().warm.clone();
        if let Some(evicted) = evicted {
            self.recent.absorb(&evicted, || pace.step(|| self.is_checkpoint_urgent()));
        }
        let released = {
            let _between_batches = self.applier.lock();
            *self.checkpointed.write() = state.clone();
            let hot = &mut *self.hot.write();
            hot.dropped += 1;
            std::mem::replace(&mut hot.warm, hot.frozen.take())
        };
        self.room.notify_all();
        if let Some(generation) = released.and_then(Arc::into_inner) {
            generation.free(|| pace.step(|| self.is_checkpoint_urgent()));
        }
        self.load_dedup_filter(filter_loader, state.dedup_head)?;
        Ok(state)
    }

    /// Whether a checkpoint is urgent: memory is nearly full, or the node is stopping.
    fn is_checkpoint_urgent(&self) -> bool {
        let bound = self.options.dirty_bytes;
        self.hot.read().dirty_bytes() > bound - bound / 4 || self.health.check_serving().is_err()
    }

    /// Continues loading the dedup filter with the records from before the store was opened.
    fn load_dedup_filter(
        &self,
        filter_loader: &mut Option<FilterLoader>,
        head: u64,
    ) -> Result<(), Fault> {
        if let Some(loader) = filter_loader
            && loader.step(&self.cold, head)?
            && let Some(finished) = filter_loader.take()
        {
            finished.finish(&mut self.applier.lock().dedup_filter);
        }
        Ok(())
    }

    /// Opens the latest checkpoint for sending, and creates one if there is none. Checkpoints continue while it is read.
    /// An engine without point-in-time views first writes it to a file.
    ///
    /// # Errors
    /// [`Fault::Io`] if the disk has no space for that file; the store continues. Any other [`Fault`] stops it.
    pub fn open_snapshot(&self) -> Result<OutgoingSnapshot, Fault> {
        self.with_checkpoint(|| {
            let (stream, meta) = self.cold.stream()?;
            Ok(OutgoingSnapshot {
                state: State::decode(&meta)?.applied_state(),
                stream,
                stored: self.cold.disk_bytes().unwrap_or(0),
            })
        })
    }

    /// Up to `size` more bytes of a snapshot; empty at the end.
    ///
    /// # Errors
    /// [`Fault::Io`] if the disk has no space for the data that the snapshot pins. Drop the snapshot; the store
    /// continues. Any other [`Fault`] stops it.
    pub fn read_snapshot(
        &self,
        snapshot: &mut OutgoingSnapshot,
        size: usize,
    ) -> Result<Vec<u8>, Fault> {
        self.guard_recoverable(|| self.cold.read(&mut snapshot.stream, size))
    }

    /// Makes [`Store::read_snapshot`] continue at an offset.
    ///
    /// # Errors
    /// Any [`Fault`] stops the store.
    pub fn seek_snapshot(&self, snapshot: &mut OutgoingSnapshot, offset: u64) -> Result<(), Fault> {
        self.guard(|| self.cold.seek(&mut snapshot.stream, offset))
    }

    /// Opens the partly received snapshot from a peer. Only one may be open at a time.
    ///
    /// # Errors
    /// A [`Fault`] of the disk.
    pub fn open_spool(&self) -> Result<Spool, Fault> {
        // The small states of tests get several pieces too.
        self.cold.open_spool((self.thresholds() != super::Thresholds::SHIPPED).then_some(4_096))
    }

    /// [Verifies](Spool::verify) a spool, and checks that the disk has the space to install it.
    ///
    /// # Errors
    /// Why it cannot be installed.
    pub fn check_spool(&self, spool: &Spool) -> Result<AppliedState, Fault> {
        let state = spool.verify(self.cold.shard())?;
        self.guard_recoverable(|| self.cold.poll_disk_space(self.cold.space_to_install(spool)?))?;
        Ok(state)
    }

    /// Whether a checked spool has the state of another history, which lacks something that this store has applied.
    ///
    /// # Errors
    /// The spool cannot be read.
    pub fn is_contradicted_by(&self, spool: &Spool) -> Result<bool, Fault> {
        Ok(spool.lineage(self.cold.shard())?.contradicts(&self.lineage()))
    }

    /// [`Store::install_snapshot`] for a checked spool.
    ///
    /// # Errors
    /// Any [`Fault`] stops the store.
    pub fn install_spool(&self, spool: Spool) -> Result<AppliedState, Fault> {
        self.replace_state(|| self.cold.install_spool(spool))
    }

    /// Writes the newest checkpoint into a snapshot file, which stays until the next one. Checkpoints wait
    /// meanwhile. Without any checkpoint yet, makes one.
    ///
    /// # Errors
    /// As [`Store::open_snapshot`].
    pub fn export_snapshot(&self) -> Result<SnapshotFile, Fault> {
        self.with_checkpoint(|| {
            let file = self.cold.export()?;
            let state = State::decode(&file.meta)?.applied_state();
            Ok(SnapshotFile { path: file.path, len: file.len, state })
        })
    }

    /// Runs `work` on the latest checkpoint, while blocking newer ones.
    fn with_checkpoint<T>(&self, work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
        let mut filter_loader = self.maintenance.lock();
        if self.cold.meta().is_none() {
            self.guard_tier_change(|| self.write_checkpoint(&mut filter_loader))?;
        }
        self.guard_recoverable(work)
    }

    /// Path for a snapshot file that is being received; [`Store::check_snapshot`] takes it.
    pub fn incoming_snapshot_path(&self) -> PathBuf {
        self.cold.incoming_path()
    }

    /// Verifies and syncs a received snapshot file, and returns its state. Blocks nothing else.
    ///
    /// # Errors
    /// [`Fault::Corrupt`] or [`Fault::Version`] if it is not a complete snapshot of this shard, and [`Fault::Io`] if
    /// disk space is short. The file is then removed, and the store continues. Any other [`Fault`] stops the store.
    pub fn check_snapshot(&self, path: &Path) -> Result<AppliedState, Fault> {
        self.guard_recoverable(|| {
            let meta = self.cold.check_received(path)?;
            match State::decode(&meta) {
                Ok(state) => Ok(state.applied_state()),
                Err(fault) => {
                    self.cold.discard_received(path)?;
                    Err(fault)
                }
            }
        })
    }

    /// Checks that the disk has space for `bytes` more.
    ///
    /// # Errors
    /// [`Fault::Io`] if not; the store continues. Any other [`Fault`] stops it.
    pub fn poll_disk_space(&self, bytes: u64) -> Result<(), Fault> {
        self.guard_recoverable(|| self.cold.poll_disk_space(bytes))
    }

    /// Replaces the state with a file that [`Store::check_snapshot`] has verified. A crash at any
    /// point leaves either the old state or, after recovery, the new one. Queries wait meanwhile.
    ///
    /// # Errors
    /// Any [`Fault`] stops the store.
    pub fn install_snapshot(&self, path: &Path) -> Result<AppliedState, Fault> {
        self.replace_state(|| self.cold.install_received(path))
    }

    fn replace_state(
        &self,
        install: impl FnOnce() -> Result<(), Fault>,
    ) -> Result<AppliedState, Fault> {
        let mut filter_loader = self.maintenance.lock();
        self.guard_tier_change(|| {
            let mut ledger = self.applier.lock();
            let _exclusive = self.gate.write();
            install()?;
            let state = State::decode(&self.cold.meta().unwrap_or_default())?;
            let applied_state = state.applied_state();
            *ledger = Ledger::from_cold(state.clone(), self.options.seen_records);
            *filter_loader = Some(FilterLoader::from_cold(&state, self.options.seen_records));
            *self.checkpointed.write() = state.clone();
            let hot = Hot::from_cold(state, Streams::load(&self.cold)?, self.options.thresholds);
            let access = self.hot.read().access.after_snapshot();
            *self.hot.write() = Hot { access, ..hot };
            self.recent.clear();
            self.segments.lock().clear();
            self.summaries.clear();
            self.room.notify_all();
            Ok(applied_state)
        })
    }

    /// [`Store::check_snapshot`], then [`Store::install_snapshot`].
    ///
    /// # Errors
    /// Those of both.
    pub fn import_snapshot(&self, path: &Path) -> Result<AppliedState, Fault> {
        self.check_snapshot(path)?;
        self.install_snapshot(path)
    }

    /// Recomputes digest and counts by reading everything; checkpoints first. For checks, slow.
    ///
    /// # Errors
    /// [`Fault::Corrupt`] for a state that contradicts itself; any [`Fault`] of the cold tier.
    pub fn recount(&self) -> Result<(Option<LogPosition>, Digest, Counts), Fault> {
        let mut filter_loader = self.maintenance.lock();
        self.guard_tier_change(|| {
            let state = self.write_checkpoint(&mut filter_loader)?;
            let (sum, counts) = recount::recount(&self.cold, &state)?;
            Ok((state.applied, state.digest_with(sum), state.shown_counts(counts)))
        })
    }

    /// Scans the store and reports its space usage. Applies and queries continue, and so do checkpoints if the engine
    /// has point-in-time views.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier, which also stops the store.
    pub fn inspect(&self) -> Result<Inspection, Fault> {
        let mut filter_loader = self.maintenance.lock();
        let state = self.guard_tier_change(|| self.write_checkpoint(&mut filter_loader))?;
        match self.cold.hold() {
            Some(moment) => {
                drop(filter_loader);
                self.guard(|| inspect::inspect(&moment, &state))
            }
            None => self.guard(|| inspect::inspect(&self.cold, &state)),
        }
    }

    /// [`Store::guard`] for what moves state between the tiers: a panic in its middle stops the store too.
    pub(super) fn guard_tier_change<T>(
        &self,
        work: impl FnOnce() -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let guard = AbortGuard::arm(|| {
            self.health.panicked("while state moved between the tiers");
            self.wake_waiters();
        });
        let result = self.guard(work);
        guard.ended();
        result
    }

    /// [`Store::guard`] for operations that the cold tier may refuse without failing. The store then continues too.
    fn guard_recoverable<T>(&self, work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
        self.health.check()?;
        match work() {
            Err(fault) if self.cold.check_running().is_ok() => Err(fault),
            result => self.guard(|| result),
        }
    }
}

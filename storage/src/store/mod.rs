//! The store: hot tier, `apply`, queries, checkpoints and snapshots behind one handle.
//!
//! [`Store`] is the whole state of one shard. Log entries change it, one after the other, through
//! [`Store::apply`]; everything else reads it or moves it between the tiers:
//!
//! ```text
//! apply ──▶ active ──freeze──▶ frozen ──checkpoint──▶ cold tier ──export──▶ snapshot file
//!             │                  │                      │  ◀────import─────
//!             └────────── queries: newest first ────────┘
//! ```
//!
//! This is the machinery that all features share. In reading order: `types` (what goes in and out), `keys` and `records` (what is
//! stored), `dedup`, `window` and `seen` (retries), `digest`, `time` and `epochs` (the state besides its records), `hot` and `recent`
//! (what is in memory), `lookup`, `tx`, `admission`, `writer` and `metadata` (how handlers read and write), `apply`,
//! `needs` and `prefetch` (reading ahead of it), `checkpoint`, `query`,
//! `summaries` (what queries cache), `garbage`, `recount` and `scrub` (verification), `maintenance` (checkpoints and snapshots),
//! `reclaim`, `lost` and `rebuild` (removing deleted data from the disk), `schedule` (when those are due), `space` (what they need), `memory` (its bounds and release), `status`.
//!
//! Promised: equal logs give equal states, whatever the times of checkpoints, restarts and snapshot
//! installs; [`Store::digest`] is the witness. A refused command changes nothing. A [`Fault`] stops
//! the store for good: what is in memory is no longer trusted, and the log and the last checkpoint
//! have everything.
//!
//! # Locks
//!
//! Taken in this order: `maintenance` (who checkpoints, exports or installs), `applier` (one batch,
//! or a swap of generations), `gate` (queries against an install), `hot` (short steps). Queries
//! take only the last two and never wait for I/O that is not their own, but for an install's.

mod types;
mod thresholds;
pub(crate) mod keys;
pub(crate) mod records;
pub(crate) mod dedup;
mod window;
mod seen;
pub(crate) mod digest;
mod time;
pub(crate) mod hot;
pub(crate) mod recent;
pub(crate) mod lookup;
pub(crate) mod tx;
mod admission;
mod needs;
mod prefetch;
pub(crate) mod writer;
pub(crate) mod apply;
mod checkpoint;
pub(crate) mod query;
pub(crate) mod summaries;
pub(crate) mod garbage;
pub(crate) mod recount;
mod inspect;
mod scrub;
mod maintenance;
mod reclaim;
mod lost;
mod rebuild;
mod space;
mod schedule;
mod lineage;
mod health;
pub(crate) mod metadata;
mod status;
mod epochs;
mod memory;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard};

pub use self::epochs::{FIRST_VERSION, NEWEST_VERSION};
use self::health::{AbortGuard, Health};
use self::hot::Hot;
pub use self::inspect::{Inspection, Share};
pub use self::lineage::Lineage;
pub use self::maintenance::{OutgoingSnapshot, check_snapshot_file};
pub use self::memory::Quiet;
pub use self::metadata::MetadataKey;
pub use self::prefetch::{ColdRead, ColdReadCounts, Upcoming};
pub use self::query::View;
pub use self::rebuild::SledStore;
use self::recent::Recent;
use self::records::State;
pub use self::schedule::{Chore, LogTail, Schedule};
pub use self::scrub::Scrub;
use self::seen::FilterLoader;
use self::summaries::Summaries;
pub use self::thresholds::Thresholds;
use self::tx::{Ledger, Tx};
pub use self::types::{
    Applied, AppliedState, Counts, Digest, Mark, Payload, SnapshotFile, StoreOptions, TierStats,
    Times,
};
use crate::Fault;
use crate::cold::{Cold, Permit, engine_reads};
pub use crate::cold::{INCOMING_PREFIX, Spool};
use crate::command::Batch;
use crate::conversations::{ConversationRecord, ConversationSummary};
use crate::devices::DeviceRecord;
use crate::engine::Engine;
use crate::fs::Disk;
use crate::members::Members;
use crate::messages::segments::SegmentCache;
use crate::messages::{HistoryPage, HistoryRange};
use crate::model::{ConversationId, DeviceId, LogPosition, UserId};
use crate::queues::{QueueBounds, QueuePage};
pub use crate::receipts::readers::{ReadersPage, ReadersQuery};
use crate::streams::model::Streams;
use crate::webhooks::FeedStatus;

/// The store of one shard. Shared behind an `Arc`; one caller of [`Store::apply`] at a time.
#[derive(Debug)]
pub struct Store {
    options: StoreOptions,
    cold: Cold,
    health: Health,
    /// Held by whoever moves state between the tiers; knows what is still to be learned of the cold
    /// one.
    maintenance: Mutex<Option<FilterLoader>>,
    /// The newest checkpoint's state.
    checkpointed: RwLock<State>,
    /// Held during a batch, and while generations are swapped.
    applier: Mutex<Ledger>,
    /// A checkpoint ended, or the store stopped. Goes with `applier`.
    room: Condvar,
    /// The active generation passed its share of the bound, or the store stopped. Goes with `applier`.
    pressure: Condvar,
    /// Held shared by queries, and exclusively while a snapshot replaces everything.
    gate: RwLock<()>,
    hot: RwLock<Hot>,
    recent: Recent,
    segments: Mutex<SegmentCache>,
    summaries: Summaries,
    /// Records that entries and queries have read.
    records_read: AtomicU64,
    /// What the queries of background jobs have read, which `records_read` leaves out.
    records_read_by_jobs: AtomicU64,
    /// Bytes that checkpoints took out of the cold tier since its engine last made room.
    released: AtomicU64,
    /// Those among them that its engine gives back right now.
    reclaiming: AtomicU64,
    /// See [`Store::report_message_changes`]. Changes only while `applier` is held.
    reports_messages: AtomicBool,
    /// Whether applies will soon wait for a rebuild of the engine.
    is_rebuilding: AtomicBool,
    /// See [`Store::request_rebuild`].
    wants_rebuild: AtomicBool,
    /// See [`Store::disk_demand`].
    disk_demand: AtomicU64,
    /// See [`ColdReadCounts`].
    prefetched: AtomicU64,
    missed: AtomicU64,
}

impl Store {
    /// Opens the store and recovers the newest checkpoint: finishes a checkpoint or a snapshot
    /// install that a crash interrupted. What came after is the log's to apply again.
    ///
    /// # Errors
    /// Any [`Fault`] of reading what is there; with [`StoreOptions::verify`], [`Fault::Corrupt`] where
    /// that is not what the checkpoint says.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        engine: Arc<dyn Engine>,
        options: StoreOptions,
    ) -> Result<Self, Fault> {
        let (cold, meta) = Cold::open(disk, dir, engine, options.shard)?;
        let state = meta.map_or_else(|| Ok(State::default()), |meta| State::decode(&meta))?;
        if options.verify {
            recount::verify(&cold, &state)?;
        }
        let streams = Streams::load(&cold)?;
        Ok(Self {
            cold: cold.with_cache(options.read_cache_bytes()),
            health: Health::default(),
            maintenance: Mutex::new(Some(FilterLoader::from_cold(&state, options.seen_records))),
            checkpointed: RwLock::new(state.clone()),
            applier: Mutex::new(Ledger::from_cold(state.clone(), options.seen_records)),
            room: Condvar::new(),
            pressure: Condvar::new(),
            gate: RwLock::default(),
            hot: RwLock::new(Hot::from_cold(state, streams, options.thresholds)),
            recent: Recent::with_capacity(options.recent_bytes()),
            segments: Mutex::new(SegmentCache::within(options.segment_cache_bytes)),
            summaries: Summaries::with_capacity(options.summary_bytes()),
            records_read: AtomicU64::new(0),
            records_read_by_jobs: AtomicU64::new(0),
            released: AtomicU64::new(0),
            reclaiming: AtomicU64::new(0),
            reports_messages: AtomicBool::new(false),
            is_rebuilding: AtomicBool::new(false),
            wants_rebuild: AtomicBool::new(false),
            disk_demand: AtomicU64::new(0),
            prefetched: AtomicU64::new(0),
            missed: AtomicU64::new(0),
            options,
        })
    }

    /// Applies one entry. Positions must ascend by one index, from 0.
    ///
    /// Waits while the dirty state is over its bound.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier or an entry that does not decode or follow; [`Fault::Stopped`]
    /// after any of them, and after [`Store::stop`].
    pub fn apply(&self, position: LogPosition, payload: Payload<'_>) -> Result<Applied, Fault> {
        self.apply_if(position, payload, None).map(Option::unwrap_or_default)
    }

    /// Applies an entry. With a permit, a batch must be [ready](prefetch::is_ready).
    fn apply_if(
        &self,
        position: LogPosition,
        payload: Payload<'_>,
        permit: Option<Permit>,
    ) -> Result<Option<Applied>, Fault> {
        self.health.check_serving()?;
        let mut ledger = self.applier.lock();
        self.wait_for_room(&mut ledger)?;
        ledger.reports_messages = self.reports_messages.load(Ordering::Relaxed);
        // Before `applier` is let go of, whatever the reason: no checkpoint may take a batch's first half.
        let half_done = AbortGuard::arm(|| self.fail_applying());
        let (mut tx, reads_before) = (self.begin(&mut ledger), engine_reads());
        let (dirty_before, mut prefetched) = (tx.hot.active.bytes, 0);
        let is_ready = |tx: &mut Tx<'_>, batch: &Batch| {
            let is_ready = permit.is_none_or(|permit| prefetch::is_ready(tx, batch, permit));
            prefetched = engine_reads() - reads_before;
            is_ready
        };
        let applied =
            apply::check_position(tx.ledger.state.applied, position, self.options.index_gaps)
                .and_then(|()| apply::entry(&mut tx, position, payload, is_ready))
                .inspect_err(|fault| self.health.fail(fault))?;
        let due = self.is_due(&tx.hot);
        if let (Some(_), Payload::Batch(entry)) = (&applied, payload) {
            self.add_disk_demand(entry.len(), tx.hot.active.bytes.saturating_sub(dirty_before));
        }
        drop(tx);
        self.records_read.fetch_add(ledger.read.take(), Ordering::Relaxed);
        self.prefetched.fetch_add(prefetched, Ordering::Relaxed);
        self.missed.fetch_add(engine_reads() - reads_before - prefetched, Ordering::Relaxed);
        half_done.ended();
        drop(ledger);
        // Woken only now: the lock would be handed to that thread, of low priority, before the next batch.
        if due {
            self.pressure.notify_all();
        }
        Ok(applied)
    }

    fn begin<'a>(&'a self, ledger: &'a mut Ledger) -> Tx<'a> {
        let (recent, cold, shard) = (&self.recent, &self.cold, self.options.shard);
        Tx { hot: self.hot.upgradable_read(), recent, cold, ledger, shard }
    }

    /// Stops the store in the middle of a batch: at a fault that was noted before, or at a panic.
    fn fail_applying(&self) {
        self.health.panicked("in the middle of an entry");
        self.room.notify_all();
        self.pressure.notify_all();
    }

    /// Waits until dirty state is under its bound. A batch may pass the bound by its own size.
    fn wait_for_room(&self, ledger: &mut MutexGuard<'_, Ledger>) -> Result<(), Fault> {
        while self.hot.read().dirty_bytes() > self.options.dirty_bytes {
            if self.options.inline_checkpoints {
                MutexGuard::unlocked(ledger, || self.checkpoint())?;
            } else {
                self.room.wait(ledger);
            }
            self.health.check_serving()?;
        }
        Ok(())
    }

    /// Whether the next [`Store::apply`] would start at once: dirty state is within its bound, and no rebuild runs.
    pub fn has_room(&self) -> bool {
        self.hot.read().dirty_bytes() <= self.options.dirty_bytes && !self.is_rebuilding()
    }

    /// The thresholds that it was opened with.
    pub fn thresholds(&self) -> Thresholds {
        self.options.thresholds
    }

    /// What was applied last.
    pub fn applied_state(&self) -> AppliedState {
        self.hot.read().state.applied_state()
    }

    /// The state of the newest checkpoint.
    pub fn checkpoint_state(&self) -> AppliedState {
        self.checkpointed.read().applied_state()
    }

    /// Blocks until dirty state makes a checkpoint due (`true`), or [`Store::stop`] is called or the
    /// store stopped at a fault (`false`).
    pub fn wait_for_pressure(&self) -> bool {
        let mut ledger = self.applier.lock();
        loop {
            if self.health.check_serving().is_err() {
                return false;
            }
            if self.is_checkpoint_due() {
                return true;
            }
            self.pressure.wait(&mut ledger);
        }
    }

    /// Whether dirty state makes a checkpoint due.
    pub fn is_checkpoint_due(&self) -> bool {
        self.is_due(&self.hot.read())
    }

    fn is_due(&self, hot: &Hot) -> bool {
        hot.active.bytes > self.options.due_bytes(hot.was_size_triggered)
    }

    /// Wakes waiters; later applies fail with [`Fault::Stopped`]. Queries and checkpoints go on.
    pub fn stop(&self) {
        self.health.stop();
        self.wake_waiters();
    }

    /// The fault that stopped the store, if one did.
    pub fn fault(&self) -> Option<&str> {
        self.health.fault()
    }

    /// Stops the store at a fault that its caller met on the same disk.
    pub fn fail(&self, fault: &Fault) {
        self.health.fail(fault);
        self.wake_waiters();
    }

    fn wake_waiters(&self) {
        // Whoever is about to wait holds this lock until it waits, so that none is missed.
        let _between_batches = self.applier.lock();
        self.room.notify_all();
        self.pressure.notify_all();
    }

    /// The digest of the state, and the position it belongs to.
    pub fn digest(&self) -> (Option<LogPosition>, Digest) {
        let hot = self.hot.read();
        (hot.state.applied, hot.state.digest_with(hot.state.digest))
    }

    /// How much the store holds; kept up to date by apply.
    pub fn counts(&self) -> Counts {
        let state = &self.hot.read().state;
        state.shown_counts(state.counts)
    }

    /// Whether there is a feed of all that happens, and its webhooks. The feed itself is the queue of
    /// [`UserId::feed`].
    pub fn feed(&self) -> FeedStatus {
        self.hot.read().state.feed.status()
    }

    /// Where the tiers stand.
    pub fn tier_stats(&self) -> TierStats {
        let (dirty_bytes, warm_bytes) = {
            let hot = self.hot.read();
            (hot.dirty_bytes(), hot.warm.as_ref().map_or(0, |warm| warm.bytes))
        };
        TierStats {
            dirty_bytes,
            warm_bytes,
            checkpoint: self.checkpointed.read().applied,
            cold_bytes: self.cold.disk_bytes().unwrap_or_default(),
        }
    }

    /// The time of the newest applied command, in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.hot.read().state.now_ms
    }

    /// The ends of a user's queue; an unknown user's queue is empty.
    ///
    /// # Errors
    /// Like all queries: a [`Fault`] of the cold tier, which also stops the store.
    pub fn queue_bounds(&self, user: &UserId) -> Result<QueueBounds, Fault> {
        self.view(|view| view.queue_bounds(user))
    }

    /// The items above `after`, at most `limit` (≤ [`MAX_PAGE`](crate::limits::MAX_PAGE)). Messages
    /// whose lifetime ended by `now_ms`, and those of deleted conversations, read as
    /// [`ItemContent::Expired`](crate::queues::ItemContent::Expired).
    ///
    /// # Errors
    /// Those of all queries.
    pub fn queue_page(
        &self,
        user: &UserId,
        after: u64,
        limit: usize,
        now_ms: u64,
    ) -> Result<QueuePage, Fault> {
        self.view(|view| view.queue_page(user, after, limit, now_ms))
    }

    /// All devices of a user, in the order of their ids.
    ///
    /// # Errors
    /// Those of all queries.
    pub fn devices(&self, user: &UserId) -> Result<Vec<(DeviceId, DeviceRecord)>, Fault> {
        self.view(|view| view.devices(user))
    }

    /// A conversation; `None` if there is none or it was deleted.
    ///
    /// # Errors
    /// Those of all queries.
    pub fn conversation(&self, id: &ConversationId) -> Result<Option<ConversationRecord>, Fault> {
        self.view(|view| view.conversation(id))
    }

    /// A conversation's members; empty if there is none.
    ///
    /// # Errors
    /// Those of all queries.
    pub fn members(&self, id: &ConversationId) -> Result<Arc<Members>, Fault> {
        self.view(|view| view.members(id))
    }

    /// A page of a conversation's messages, `limit` ≤ [`MAX_PAGE`](crate::limits::MAX_PAGE).
    ///
    /// # Errors
    /// Those of all queries.
    pub fn history(
        &self,
        id: &ConversationId,
        range: HistoryRange,
        limit: usize,
        now_ms: u64,
    ) -> Result<HistoryPage, Fault> {
        self.view(|view| view.history(id, None, range, limit, now_ms))
    }

    /// A user's conversations above `after` in the order of their ids, and whether there are more.
    ///
    /// # Errors
    /// Those of all queries.
    pub fn conversations(
        &self,
        user: &UserId,
        after: Option<&ConversationId>,
        limit: usize,
        now_ms: u64,
    ) -> Result<(Vec<ConversationSummary>, bool), Fault> {
        self.view(|view| view.conversations(user, after, limit, now_ms))
    }

    /// Asks several things of one state. `ask` must not call the store itself.
    ///
    /// # Errors
    /// Those of all queries, and what `ask` says, which stops the store like them.
    pub fn view<T>(&self, ask: impl FnOnce(&View<'_>) -> Result<T, Fault>) -> Result<T, Fault> {
        self.guard(|| ask(&self.behind(self.gate.read())))
    }

    /// [`Store::view`] without waiting for others: `None` while a snapshot is being installed, which may
    /// take many seconds. Parts of the cold tier are read from disk all the same.
    ///
    /// # Errors
    /// As [`Store::view`].
    pub fn try_view<T>(
        &self,
        ask: impl FnOnce(&View<'_>) -> Result<T, Fault>,
    ) -> Option<Result<T, Fault>> {
        let seen =
            self.guard(|| self.gate.try_read().map(|gate| ask(&self.behind(gate))).transpose());
        seen.transpose()
    }

    /// Whether a snapshot is being installed: [`Store::view`] would wait.
    pub fn is_being_replaced(&self) -> bool {
        // This also fails while an install waits for the queries under way.
        self.gate.try_read().is_none()
    }

    fn behind<'a>(&'a self, gate: RwLockReadGuard<'a, ()>) -> View<'a> {
        let Self { hot, recent, cold, segments, summaries, records_read, .. } = self;
        let is_job = crate::background::is_job();
        let read =
            query::ReadCount::of(if is_job { &self.records_read_by_jobs } else { records_read });
        View { _gate: gate, hot, recent, cold, segments, summaries, read }
    }

    /// Runs what may fault: not after a fault, and the first one stops the store. The caller holds
    /// no lock but `maintenance`, and `work` has let go of its own when it returns.
    fn guard<T>(&self, work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
        self.health.check()?;
        work().inspect_err(|fault| {
            self.health.fail(fault);
            self.wake_waiters();
        })
    }
}

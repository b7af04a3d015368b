//! State shared by `apply`, searches and the indexer: the journal and the latest published segments.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use roost_storage::activity::Activity;
use roost_storage::command::Effect;
use roost_storage::store::Store;

use crate::journal::Journal;
use crate::limits::MAX_LAG;
use crate::segment::Part;

/// An index's lifecycle state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum State {
    /// Search is disabled.
    #[default]
    Off,
    /// It is being opened, built, or compared with the store.
    Building,
    /// It is built, and updated incrementally.
    Ready,
    /// Its build waits for disk space.
    Paused,
    /// It could not be written, and is tried again.
    Failed,
}

/// How much disk space the node has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Space {
    /// Enough.
    #[default]
    Ample,
    /// Little: deleted documents are purged early.
    Scarce,
    /// Very little: a build also pauses.
    NearlyFull,
}

/// An index, for operators.
#[derive(Debug, Clone, Default)]
pub struct Status {
    /// Its lifecycle state.
    pub state: State,
    /// Build progress; 100 only when ready.
    pub percent: u8,
    /// The number of indexed messages.
    pub messages: u64,
    /// The length of its files.
    pub bytes: u64,
    /// The estimated size after deleted documents are purged.
    pub live_bytes: u64,
    /// How long the oldest change of the store has been waiting.
    pub lag: Duration,
    /// The age of the oldest deletion whose text may still be in the files.
    pub purge_age: Duration,
    /// How often all or a part of it was discarded because of a problem, since the node started.
    pub repairs: u64,
    /// The last such problem, until it is ready again.
    pub problem: Option<String>,
}

/// A search need not find what others have changed within this time.
const RECENT: Duration = Duration::from_millis(250);

/// The index as searches see it.
#[derive(Clone, Default)]
pub(crate) struct Published {
    pub(crate) parts: Vec<Part>,
    pub(crate) state: State,
    pub(crate) percent: u8,
    /// When it was last ready, or was started.
    pub(crate) building_since: Option<Instant>,
    pub(crate) stale_since: Option<Instant>,
}

/// Requests to the indexer, and its reports.
#[derive(Debug, Default)]
pub(crate) struct Control {
    pub(crate) space: Space,
    /// The index after the last entry of the log that the node started with.
    pub(crate) log_end: Option<u64>,
    pub(crate) rebuild_requested: bool,
    pub(crate) verify_requested: bool,
    /// Text that left the store before this is purged at once.
    pub(crate) purge_before: Option<Instant>,
    pub(crate) stop_requested: bool,
    pub(crate) repairs: u64,
    pub(crate) problem: Option<String>,
}

/// A node's search index. It is empty and costs nothing until a [`Worker`](crate::Worker) or an
/// [`Indexer`](crate::Indexer) maintains it.
#[derive(Default)]
pub struct Index {
    pub(crate) journal: Journal,
    pub(crate) control: Mutex<Control>,
    published: Mutex<Arc<Published>>,
    /// The steps of the thread that indexes.
    pub indexing: Activity,
    /// The steps of the thread that merges segments.
    pub merging: Activity,
}

impl std::fmt::Debug for Index {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.status().fmt(f)
    }
}

impl Index {
    /// Starts recording the store's changes, before the log is replayed: a saved index then needs no comparison with
    /// the store. `log_end` is the index after the log's last entry.
    pub fn record_replay(&self, store: &Store, log_end: u64) {
        self.control.lock().log_end = Some(log_end);
        self.record(store);
    }

    pub(crate) fn record(&self, store: &Store) {
        self.journal.record(|| store.report_message_changes(true));
    }

    /// Stops recording and forgets the segments. Nothing must maintain it any more.
    pub fn switch_off(&self, store: &Store) {
        store.report_message_changes(false);
        self.journal.stop();
        self.publish(Published::default());
        let mut control = self.control.lock();
        (control.log_end, control.problem) = (None, None);
    }

    /// Records a log entry's effects. Called in order on the apply path.
    pub fn applied(&self, index: u64, effects: &[Effect]) {
        self.journal.applied(index, effects);
    }

    /// Records that a snapshot has replaced the store's state.
    pub fn state_replaced(&self) {
        self.journal.mark_all_changed();
    }

    /// Whether a search that begins now finds everything up to this log index, and the index is not far behind.
    pub fn is_complete(&self, applied: u64) -> bool {
        // In this order: the indexer publishes a build before it reports the changes that caused it as done.
        let (covered, lag) = self.journal.covered();
        applied < covered && lag <= MAX_LAG && self.published().state == State::Ready
    }

    /// Whether a search that begins now may miss a change that is no longer recent.
    pub fn is_outdated(&self) -> bool {
        self.journal.covered().1 > RECENT
    }

    /// Wakes the indexer to process pending changes. Returns whether the index may soon be complete, which is false
    /// during a long build.
    pub fn hurry(&self) -> bool {
        self.journal.hurry();
        let Published { state, building_since, .. } = *self.published();
        match state {
            State::Off | State::Ready => true,
            State::Building => building_since.is_some_and(|since| since.elapsed() < MAX_LAG),
            State::Paused | State::Failed => false,
        }
    }

    /// Requests a full rebuild.
    pub fn rebuild(&self) {
        self.control.lock().rebuild_requested = true;
        self.journal.hurry();
    }

    /// Requests an immediate purge. Returns whether all text deleted before the first call is gone from the files.
    pub fn purge(&self, is_first: bool) -> bool {
        // In this order: the indexer publishes deletions before it reports their changes as done.
        let (waiting, published) = (self.journal.stale_since(), self.published());
        let mut control = self.control.lock();
        control.purge_before.take_if(|_| is_first);
        match published.state {
            // A saved index that is not open yet has the log's end.
            State::Off => return control.log_end.is_none(),
            State::Building => return false,
            State::Failed => return published.stale_since.is_none(),
            State::Ready | State::Paused => {}
        }
        let before = *control.purge_before.get_or_insert_with(Instant::now);
        waiting.into_iter().chain(published.stale_since).all(|since| since > before)
    }

    /// Requests verification of all file checksums.
    pub fn verify(&self) {
        self.control.lock().verify_requested = true;
        self.journal.hurry();
    }

    /// Sets the disk space level.
    pub fn set_space(&self, space: Space) {
        self.control.lock().space = space;
    }

    /// The index's state and size.
    pub fn status(&self) -> Status {
        let control = self.control.lock();
        let (repairs, problem, rebuild_requested) =
            (control.repairs, control.problem.clone(), control.rebuild_requested);
        drop(control);
        let published = self.published();
        let on_disk = || published.parts.iter().filter(|part| part.segment.number().is_some());
        let stale_since = published.stale_since.into_iter().chain(self.journal.stale_since()).min();
        let is_discarded = rebuild_requested && published.state == State::Ready;
        Status {
            state: if is_discarded { State::Building } else { published.state },
            percent: if is_discarded { 0 } else { published.percent },
            messages: published.parts.iter().map(Part::live).sum(),
            bytes: on_disk().map(|part| part.segment.bytes).sum(),
            live_bytes: on_disk().map(Part::live_bytes).sum(),
            lag: self.journal.lag(),
            purge_age: stale_since.map(|since| since.elapsed()).unwrap_or_default(),
            repairs,
            problem,
        }
    }

    /// Records why all or a part of the index is discarded.
    pub(crate) fn record_problem(&self, why: &dyn std::fmt::Display) {
        tracing::warn!("rebuilding the search index: {why}");
        let mut control = self.control.lock();
        (control.repairs, control.problem) = (control.repairs + 1, Some(why.to_string()));
    }

    pub(crate) fn published(&self) -> Arc<Published> {
        Arc::clone(&self.published.lock())
    }

    pub(crate) fn publish(&self, new: Published) {
        let old = std::mem::replace(&mut *self.published.lock(), Arc::new(new));
        // Unmapping files takes a while, so it is done without the lock.
        drop(old);
    }
}

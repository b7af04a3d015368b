//! The work queue of file replication: the files whose parts (chunks) on this node's disk must be compared with the
//! replicated state, and the results. It is not persisted, so every file is compared after a start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use roost_storage::command::Effect;
use roost_storage::files::FileId;
use roost_storage::parts::PartName;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A changed file is compared after this time: its parts are usually still on their way here.
const RECONCILE_DELAY: Duration = Duration::from_secs(1);

/// This node's file replication status.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FileStatus {
    /// The disk space used by file parts, in bytes.
    pub bytes: u64,
    /// Files that have yet to be compared with the disk.
    pub pending: u64,
    /// Parts of which no node that answers has an intact copy.
    pub unavailable: u64,
    /// Parts that were fetched from peers since the start.
    pub fetched: u64,
    /// Parts that were found corrupt since the start.
    pub corrupt: u64,
    /// Parts that could not be written or removed since the start.
    pub failed: u64,
    /// How many more parts the inodes of the file system allow, if it limits them.
    pub free_inodes: Option<u64>,
    /// Objects that this node has found missing or corrupt in the bucket.
    pub lost_objects: u64,
}

/// A file that is to be compared.
#[derive(Debug, Clone, Copy)]
struct DueFile {
    at: Instant,
    /// The first log entry whose parts may be missing here; `u64::MAX` if none are.
    first_missing: u64,
}

/// The work that remains after a comparison.
#[derive(Debug, Default)]
pub(super) struct Remaining {
    /// When to compare again, if at all.
    pub(super) retry_in: Option<Duration>,
    /// Whether parts are missing that a peer may have.
    pub(super) is_missing: bool,
    /// The number of parts that no responding node has.
    pub(super) unavailable: u64,
}

#[derive(Debug, Default)]
struct State {
    /// The number of the latest full pass requested, and of the latest completed. Startup requests the first.
    passes: (u64, Option<u64>),
    /// The newest log entry whose file changes are recorded here.
    recorded_index: u64,
    due: BTreeMap<FileId, DueFile>,
    /// The [`DueFile::first_missing`] of the files that are being compared.
    comparing: BTreeMap<FileId, u64>,
    corrupt: BTreeSet<PartName>,
    unavailable: BTreeMap<FileId, u64>,

    counts: FileStatus,
}

impl State {
    fn schedule(&mut self, id: FileId, new: DueFile) {
        let due = self.due.entry(id).or_insert(new);
        *due = DueFile {
            at: due.at.min(new.at),
            first_missing: due.first_missing.min(new.first_missing),
        };
    }

    fn needs_pass(&self) -> bool {
        Some(self.passes.0) != self.passes.1
    }
}

#[derive(Debug, Default)]
pub(crate) struct ReconcileQueue {
    state: Mutex<State>,
    /// Notified when there is something new to do, and when something is done.
    pub(super) work: Notify,
    pub(super) progress: Notify,
}

impl ReconcileQueue {
    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock());
        self.work.notify_one();
    }

    /// Records an applied entry. Called on the apply path.
    pub(crate) fn applied(&self, index: u64, effects: &[Effect]) {
        let mut state = self.state.lock();
        state.recorded_index = index;
        for effect in effects {
            if let Effect::FileChanged { id } = effect {
                state.schedule(
                    *id,
                    DueFile { at: Instant::now() + RECONCILE_DELAY, first_missing: index },
                );
                self.work.notify_one();
            }
        }
    }

    /// Schedules a comparison of all files.
    pub(crate) fn recheck_all(&self) {
        self.change(|state| state.passes.0 += 1);
    }

    /// Schedules a comparison of a file with a missing or extra part.
    pub(super) fn recheck(&self, id: FileId) {
        self.change(|state| {
            state.schedule(id, DueFile { at: Instant::now() + RECONCILE_DELAY, first_missing: 0 });
        });
    }

    /// The files of which no node has all parts.
    pub(super) fn unavailable(&self) -> Vec<FileId> {
        self.state.lock().unavailable.keys().copied().collect()
    }

    /// Records that a part was written.
    pub(super) fn written(&self, name: PartName) {
        self.change(|state| {
            state.corrupt.remove(&name);
            state.schedule(
                name.file,
                DueFile { at: Instant::now() + RECONCILE_DELAY, first_missing: u64::MAX },
            );
        });
    }

    /// Records that a part does not match its checksum.
    pub(super) fn corrupt(&self, name: PartName) {
        self.change(|state| {
            if state.corrupt.insert(name) {
                tracing::warn!(part = %name, "a part of a file is corrupt; it is fetched from a peer");
                state.counts.corrupt += 1;
                state.schedule(name.file, DueFile { at: Instant::now(), first_missing: 0 });
            }
        });
    }

    pub(super) fn is_corrupt(&self, name: &PartName) -> bool {
        self.state.lock().corrupt.contains(name)
    }

    pub(super) fn removed(&self, name: &PartName) {
        self.state.lock().corrupt.remove(name);
    }

    pub(super) fn fetched(&self) {
        self.state.lock().counts.fetched += 1;
    }

    pub(super) fn failed(&self) {
        self.state.lock().counts.failed += 1;
    }

    /// The number of the pass over all files that is due, if one is.
    pub(super) fn pass(&self) -> Option<u64> {
        let state = self.state.lock();
        state.needs_pass().then_some(state.passes.0)
    }

    /// Records that a pass has marked all files that differ from the state at `index` or later.
    pub(super) fn passed(&self, number: u64, index: u64) {
        let mut state = self.state.lock();
        (state.passes.1, state.recorded_index) = (Some(number), state.recorded_index.max(index));
        self.progress.notify_waiters();
    }

    /// The files that are due now; else when the next one is.
    pub(super) fn due(&self) -> Result<Vec<FileId>, Option<Instant>> {
        let (state, now) = (self.state.lock(), Instant::now());
        let due: Vec<FileId> =
            state.due.iter().filter(|(_, due)| due.at <= now).map(|(id, _)| *id).collect();
        if due.is_empty() { Err(state.due.values().map(|due| due.at).min()) } else { Ok(due) }
    }

    /// The comparison of a file begins.
    pub(super) fn begin(&self, id: FileId) {
        let mut state = self.state.lock();
        let first_missing = state.due.remove(&id).map_or(u64::MAX, |due| due.first_missing);
        state.comparing.insert(id, first_missing);
    }

    /// Records the result of a file's comparison.
    pub(super) fn end(&self, id: FileId, remaining: &Remaining) {
        let mut state = self.state.lock();
        let first_missing =
            state.comparing.remove(&id).filter(|_| remaining.is_missing).unwrap_or(u64::MAX);
        if let Some(pause) = remaining.retry_in {
            state.schedule(id, DueFile { at: Instant::now() + pause, first_missing });
        }
        if remaining.unavailable == 0 {
            state.unavailable.remove(&id);
        } else if state.unavailable.insert(id, remaining.unavailable).is_none() {
            tracing::error!(file = %id, parts = remaining.unavailable, "no reachable node has an intact copy of a file");
        }
        self.progress.notify_waiters();
    }

    /// Retries the unavailable files before this node [counts as fully replicated](Self::is_replicated).
    pub(super) fn recheck_unavailable(&self) {
        self.change(|state| {
            for id in state.unavailable.keys().copied().collect::<Vec<_>>() {
                state.schedule(id, DueFile { at: Instant::now(), first_missing: 0 });
            }
        });
    }

    /// Whether this node has every part that was committed up to an entry, as far as any node has it.
    pub(crate) fn is_replicated(&self, index: u64) -> bool {
        let state = self.state.lock();
        let mut missing = state
            .due
            .values()
            .map(|due| due.first_missing)
            .chain(state.comparing.values().copied());
        !state.needs_pass()
            && state.recorded_index >= index
            && missing.all(|first_missing| first_missing > index)
    }

    /// Whether each further comparison of a file sees this entry, and none of its parts is known to be corrupt.
    pub(super) fn is_settled(&self, id: FileId, index: u64) -> bool {
        let state = self.state.lock();
        state.recorded_index >= index
            && !state.comparing.contains_key(&id)
            && state.corrupt.iter().all(|name| name.file != id)
    }

    pub(super) fn is_unavailable(&self, id: FileId) -> bool {
        self.state.lock().unavailable.contains_key(&id)
    }

    pub(super) fn status(&self) -> FileStatus {
        let state = self.state.lock();
        let missing = state
            .due
            .values()
            .map(|due| due.first_missing)
            .chain(state.comparing.values().copied());
        let pending = missing.filter(|first_missing| *first_missing < u64::MAX).count()
            + usize::from(state.needs_pass());
        FileStatus {
            pending: pending as u64,
            unavailable: state.unavailable.values().sum(),
            ..state.counts
        }
    }
}

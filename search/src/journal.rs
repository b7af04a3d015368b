//! Tracks changed messages for the indexer. `apply` writes to it, so it is bounded and never blocks for longer than a
//! swap.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use roost_storage::command::Effect;
use roost_storage::model::ConversationId;

use crate::limits::MAX_PENDING_RANGES;

/// With more ranges, a conversation has a single one that spans them.
const MAX_RANGES_PER_CONVERSATION: usize = 4_096;
/// This many changes are worth a segment although nobody searches. A search waits for no more than these.
const ENOUGH_CHANGES: usize = 1_000;

/// How long changes have been waiting.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Backlog {
    /// The index of the first log entry among them.
    entry: u64,
    since: Instant,
    /// When the first of them removed text from the store.
    pub(crate) stale_since: Option<Instant>,
}

/// Messages that may differ between the store and the index.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// The first and last sequences. The ranges are in no order, and may overlap.
    pub(crate) ranges: BTreeMap<ConversationId, Vec<(u64, u64)>>,
    count: usize,
    /// How many changes were added.
    added: usize,
    /// Whether any message may differ.
    pub(crate) all_changed: bool,
}

impl Changes {
    fn add(&mut self, conversation: &ConversationId, first: u64, last: u64) {
        self.added += 1;
        if self.all_changed {
            return;
        }
        let ranges = match self.ranges.get_mut(conversation) {
            Some(ranges) => ranges,
            None => self.ranges.entry(conversation.clone()).or_default(),
        };
        self.count -= ranges.len();
        let span = |all: (u64, u64), one: (u64, u64)| (all.0.min(one.0), all.1.max(one.1));
        match ranges.last_mut() {
            Some(previous) if first <= previous.1 + 1 && previous.0 <= last + 1 => {
                *previous = span(*previous, (first, last));
            }
            _ => ranges.push((first, last)),
        }
        if ranges.len() > MAX_RANGES_PER_CONVERSATION {
            *ranges = ranges.drain(..).reduce(span).into_iter().collect();
        }
        self.count += ranges.len();
        // The ranges are freed by the indexer, not on the apply path.
        self.all_changed = self.count > MAX_PENDING_RANGES;
    }
}

#[derive(Debug, Default)]
struct Inner {
    changes: Changes,
    /// The age of `changes`.
    pending: Option<Backlog>,
    /// The age of the changes that the indexer has taken but not yet published.
    taken: Option<Backlog>,
    /// The index of the first log entry that was recorded.
    first: u64,
    /// The index after the newest one.
    next: u64,
    /// Whether the indexer should skip its batching delay.
    is_urgent: bool,
    /// When the indexer last ended a pause.
    resumed_at: Option<Instant>,
    /// Whether it lets changes gather.
    is_paused: bool,
}

impl Inner {
    fn backlog(&mut self, entry: u64, removes: bool) {
        let new = || Backlog { entry, since: Instant::now(), stale_since: None };
        let backlog = self.pending.get_or_insert_with(new);
        if removes {
            backlog.stale_since.get_or_insert_with(Instant::now);
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Journal {
    is_recording: AtomicBool,
    inner: Mutex<Inner>,
    changed: Condvar,
}

impl Journal {
    /// Starts recording, if not already started. `start` enables the store's change reports, and returns the first
    /// reported entry.
    pub(crate) fn record(&self, start: impl FnOnce() -> u64) {
        if !self.is_recording.swap(true, Ordering::SeqCst) {
            let first = start();
            let mut inner = self.inner.lock();
            (inner.first, inner.next) = (first, inner.next.max(first));
        }
    }

    /// Stops recording, and forgets all changes.
    pub(crate) fn stop(&self) {
        self.is_recording.store(false, Ordering::SeqCst);
        let forgotten = std::mem::take(&mut *self.inner.lock());
        drop(forgotten);
    }

    /// The changes, while they are recorded. The flag is read again under the lock, so that nothing is added after a stop.
    fn recording(&self) -> Option<MutexGuard<'_, Inner>> {
        let is_recording = || self.is_recording.load(Ordering::SeqCst);
        is_recording().then(|| self.inner.lock()).filter(|_| is_recording())
    }

    pub(crate) fn applied(&self, index: u64, effects: &[Effect]) {
        let Some(mut inner) = self.recording() else { return };
        let was_short = inner.changes.added < ENOUGH_CHANGES;
        for effect in effects {
            if let Effect::MessagesChanged { conversation, first, last, removes } = effect {
                inner.changes.add(conversation, *first, *last);
                inner.backlog(index, *removes);
            }
        }
        inner.next = inner.next.max(index + 1);
        let wakes = was_short && inner.changes.added >= ENOUGH_CHANGES;
        drop(inner);
        if wakes {
            self.changed.notify_one();
        }
    }

    /// Records that any message may differ, as after a snapshot.
    pub(crate) fn mark_all_changed(&self) {
        if let Some(mut inner) = self.recording() {
            inner.changes.all_changed = true;
            let entry = inner.next;
            inner.backlog(entry, true);
            drop(inner);
            self.hurry();
        }
    }

    /// The index of the first log entry whose changes are recorded.
    pub(crate) fn first(&self) -> u64 {
        self.inner.lock().first
    }

    /// Takes the changes. They count as waiting until [`Journal::done`]. `applied` gives the index after the store's newest entry.
    pub(crate) fn take(&self, applied: impl FnOnce() -> u64) -> Option<(Changes, Backlog)> {
        let mut inner = self.inner.lock();
        let backlog = inner.pending.take()?;
        inner.taken = Some(backlog);
        let changes = std::mem::take(&mut inner.changes);
        drop(inner);
        if changes.all_changed {
            // The entries of a snapshot are never reported, and the comparison that follows covers them.
            let applied = applied();
            let mut inner = self.inner.lock();
            inner.next = inner.next.max(applied);
        }
        Some((changes, backlog))
    }

    /// Records that searches now see the changes that were taken.
    pub(crate) fn done(&self) {
        self.inner.lock().taken = None;
    }

    /// The index of the first log entry whose changes searches may not see, and how long that has been waiting.
    pub(crate) fn covered(&self) -> (u64, Duration) {
        let inner = self.inner.lock();
        let oldest = inner.taken.or(inner.pending);
        oldest.map_or((inner.next, Duration::ZERO), |it| (it.entry, it.since.elapsed()))
    }

    /// How long the oldest change has been waiting, without the time for which the indexer let changes gather.
    pub(crate) fn lag(&self) -> Duration {
        let inner = self.inner.lock();
        let oldest = inner.taken.or(inner.pending).filter(|_| !inner.is_paused);
        oldest.map_or(Duration::ZERO, |it| {
            it.since.max(inner.resumed_at.unwrap_or(it.since)).elapsed()
        })
    }

    /// The time of the oldest pending deletion.
    pub(crate) fn stale_since(&self) -> Option<Instant> {
        let inner = self.inner.lock();
        [inner.taken, inner.pending].into_iter().flatten().find_map(|it| it.stale_since)
    }

    /// Ends the indexer's pause.
    pub(crate) fn hurry(&self) {
        self.inner.lock().is_urgent = true;
        self.changed.notify_one();
    }

    /// Pauses until it is [hurried](Self::hurry), enough changes have gathered by `earliest`, or `is_due` says so. That is
    /// asked at each `interval`.
    pub(crate) fn pause(&self, earliest: Instant, interval: Duration, is_due: impl Fn() -> bool) {
        let (mut inner, mut next_check) = (self.inner.lock(), Instant::now() + interval);
        inner.is_paused = true;
        while !std::mem::take(&mut inner.is_urgent) {
            let (has_enough, now) = (inner.changes.added >= ENOUGH_CHANGES, Instant::now());
            if has_enough && now >= earliest {
                break;
            }
            if now < next_check {
                self.changed.wait_until(&mut inner, if has_enough { earliest } else { next_check });
            } else if MutexGuard::unlocked(&mut inner, &is_due) {
                break;
            } else {
                next_check = now + interval;
            }
        }
        (inner.is_paused, inner.resumed_at) = (false, Some(Instant::now()));
    }
}

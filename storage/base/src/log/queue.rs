//! The bounded FIFO queue from callers to the log writer.
//!
//! The writer drains all pending calls at once, so that they share a sync. Callers block when it is full, in calls or in
//! bytes. A commit position alone does not wake the writer: it waits for the next durable call, and a newer one replaces
//! it.

use parking_lot::{Condvar, Mutex};

use super::Done;
use super::format::Record;

const MAX_WAITING_CALLS: usize = 4096;
const MAX_WAITING_BYTES: usize = 32 * 1024 * 1024;

/// A queued call.
pub(super) struct Call {
    pub(super) records: Vec<Record>,
    /// The ticket of the first entry among the records; the others follow it.
    pub(super) first_ticket: u64,
    /// Whether it [seals](super::Log::seal) the log.
    pub(super) seals: bool,
    /// The completion callback; `None` for a commit position.
    pub(super) done: Option<Done>,
}

impl Call {
    fn len(&self) -> usize {
        self.records.iter().map(Record::encoded_len).sum()
    }
}

#[derive(Default)]
struct Waiting {
    calls: Vec<Call>,
    bytes: usize,
    /// Whether a caller is waiting for durability.
    urgent: bool,
    closed: bool,
}

/// Called when a call that must be durable is queued.
pub(super) type Wake = Box<dyn Fn() + Send + Sync>;

#[derive(Default)]
pub(super) struct Queue {
    waiting: Mutex<Waiting>,
    not_empty: Condvar,
    not_full: Condvar,
    /// Wakes a non-blocking consumer. Producers then never block either, since the consumer may share their thread.
    wake: Option<Wake>,
}

impl Queue {
    /// A queue with a non-blocking consumer, notified by `wake`.
    pub(super) fn driven(wake: Wake) -> Self {
        Self { wake: Some(wake), ..Self::default() }
    }

    /// Whether [`Queue::push`] would wait.
    pub(super) fn is_full(&self) -> bool {
        self.must_wait(&self.waiting.lock())
    }

    fn must_wait(&self, waiting: &Waiting) -> bool {
        self.wake.is_none()
            && !waiting.closed
            && (waiting.bytes >= MAX_WAITING_BYTES || waiting.calls.len() >= MAX_WAITING_CALLS)
    }

    /// Appends a call once there is space. Returns it if the queue is closed.
    pub(super) fn push(&self, call: Call) -> Result<(), Call> {
        let mut waiting = self.waiting.lock();
        while self.must_wait(&waiting) {
            self.not_full.wait(&mut waiting);
        }
        if waiting.closed {
            return Err(call);
        }
        if call.done.is_some() {
            waiting.urgent = true;
        } else if let Some(older) = waiting.calls.pop_if(|last| last.done.is_none()) {
            waiting.bytes -= older.len();
        }
        waiting.bytes += call.len();
        waiting.calls.push(call);
        let urgent = waiting.urgent;
        // Unlock before notifying. Otherwise the lock would pass to the consumer, and the next caller would wait for it
        // to wake.
        drop(waiting);
        if urgent {
            self.not_empty.notify_one();
            self.wake.iter().for_each(|wake| wake());
        }
        Ok(())
    }

    /// Blocks until a call needs a sync or the queue closes, and then drains it. `None` if it is closed and empty.
    pub(super) fn take(&self) -> Option<Vec<Call>> {
        let mut waiting = self.waiting.lock();
        while !waiting.urgent && !waiting.closed {
            self.not_empty.wait(&mut waiting);
        }
        self.drain(&mut waiting)
    }

    /// Whether [`Queue::take`] would return without blocking.
    pub(super) fn is_urgent(&self) -> bool {
        let waiting = self.waiting.lock();
        waiting.urgent || waiting.closed
    }

    /// Drains the queue if a call needs a sync or the queue is closed.
    pub(super) fn try_take(&self) -> Option<Vec<Call>> {
        let mut waiting = self.waiting.lock();
        if waiting.urgent || waiting.closed { self.drain(&mut waiting) } else { None }
    }

    fn drain(&self, waiting: &mut Waiting) -> Option<Vec<Call>> {
        let calls = std::mem::take(&mut waiting.calls);
        waiting.bytes = 0;
        waiting.urgent = false;
        self.not_full.notify_all();
        (!calls.is_empty()).then_some(calls)
    }

    /// Refuses later calls; those that wait can still be taken.
    pub(super) fn close(&self) {
        self.waiting.lock().closed = true;
        self.not_empty.notify_all();
        self.not_full.notify_all();
    }
}

impl std::fmt::Debug for Queue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Queue").finish_non_exhaustive()
    }
}

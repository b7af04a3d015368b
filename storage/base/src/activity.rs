//! Progress counters for a background thread or a disk, which let a supervisor detect a hang or a panic without a clock.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// The counters. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Activity(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    begun: AtomicU64,
    finished: AtomicU64,
    panicked: AtomicBool,
}

impl Activity {
    /// Begins a step, which ends when the result is dropped. Steps may overlap.
    #[must_use]
    pub fn begin(&self) -> Step {
        self.0.begun.fetch_add(1, SeqCst);
        Step(self.clone())
    }

    /// The number of finished steps.
    pub fn finished(&self) -> u64 {
        self.0.finished.load(SeqCst)
    }

    /// The number of finished steps, or `None` if no step is running. Two equal results mean that no step finished in
    /// between.
    pub fn pending(&self) -> Option<u64> {
        let finished = self.finished();
        (self.0.begun.load(SeqCst) > finished).then_some(finished)
    }

    /// Whether a step has panicked since the last call.
    pub fn take_panic(&self) -> bool {
        self.0.panicked.swap(false, SeqCst)
    }
}

/// A running step.
#[derive(Debug)]
pub struct Step(Activity);

impl Drop for Step {
    fn drop(&mut self) {
        let counters = &self.0.0;
        if std::thread::panicking() {
            counters.panicked.store(true, SeqCst);
        }
        counters.finished.fetch_add(1, SeqCst);
    }
}

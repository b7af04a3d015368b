//! The store's fault and shutdown state.

use std::mem;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::{Divergence, Fault};

/// The first fault, and whether a stop was requested.
#[derive(Debug, Default)]
pub(crate) struct Health {
    fault: OnceLock<(String, Diagnosis)>,
    stopped: AtomicBool,
}

/// What a fault implies about the store's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Diagnosis {
    /// The files are corrupt.
    Damage,
    /// This node differs from others.
    Diverged(Divergence),
    /// The engine failed without giving a cause.
    Engine,
    /// Records contradict each other or a limit; the files may be intact.
    Invariant,
    /// A write found no disk space.
    FullDisk,
    /// The fault says nothing about the files.
    Other,
}

impl Health {
    /// The first fault.
    pub(crate) fn fault(&self) -> Option<&str> {
        self.fault.get().map(|(what, _)| what.as_str())
    }

    /// The diagnosis of the first fault.
    pub(super) fn diagnosis(&self) -> Option<Diagnosis> {
        self.fault.get().map(|(_, diagnosis)| *diagnosis)
    }

    /// Refuses everything after a fault.
    pub(crate) fn check(&self) -> Result<(), Fault> {
        match self.fault() {
            None => Ok(()),
            Some(first) => Err(Fault::Stopped(first.to_owned())),
        }
    }

    /// Refuses new entries after a fault or a stop.
    pub(super) fn check_serving(&self) -> Result<(), Fault> {
        self.check()?;
        if self.stopped.load(Ordering::Acquire) {
            return Err(Fault::Stopped("the store was asked to stop".to_owned()));
        }
        Ok(())
    }

    /// Records a fault; the first one stays.
    pub(super) fn fail(&self, fault: &Fault) {
        let diagnosis = match fault {
            Fault::Diverged(divergence, _) => Diagnosis::Diverged(*divergence),
            fault if fault.is_damage() => Diagnosis::Damage,
            fault if fault.is_out_of_space() => Diagnosis::FullDisk,
            Fault::Engine(_) => Diagnosis::Engine,
            Fault::Invariant(_) => Diagnosis::Invariant,
            _ => Diagnosis::Other,
        };
        self.record(fault.to_string(), diagnosis);
    }

    /// Records that a panic interrupted an operation.
    pub(super) fn panicked(&self, when: &str) {
        self.record(format!("a panic {when}"), Diagnosis::Other);
    }

    fn record(&self, what: String, diagnosis: Diagnosis) {
        if self.fault.set((what, diagnosis)).is_ok() {
            tracing::error!(fault = self.fault(), "the store is stopping");
        }
    }

    /// Records a stop request.
    pub(super) fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
    }
}

/// A drop guard for an all-or-nothing change. It runs its callback, also during a panic, unless the change has
/// completed.
pub(crate) struct AbortGuard<F: Fn()>(F);

impl<F: Fn()> AbortGuard<F> {
    /// Arms the guard.
    pub(super) fn arm(on_abort: F) -> Self {
        Self(on_abort)
    }

    /// Disarms the guard.
    pub(crate) fn ended(self) {
        mem::forget(self);
    }
}

impl<F: Fn()> Drop for AbortGuard<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

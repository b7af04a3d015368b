//! Functions that a background job calls to wait for work and report progress to its supervisor. Called outside a job,
//! they only wait.

use std::fmt::Display;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::sleep;

use super::health::Health;
use super::{Job, Jobs, until};
use crate::host;

tokio::task_local! {
    static CURRENT: Arc<Entry>;
}

/// A fault that a test injects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Injected {
    /// The job panics, and again after each restart.
    Panic,
    /// The job hangs, and is overdue immediately.
    Hang,
}

/// A job's state.
pub(super) struct Entry {
    pub(super) job: Job,
    pub(super) jobs: Jobs,
    pub(super) health: Mutex<Health>,
    /// Whether this run was asked to stop.
    pub(super) stop_requested: AtomicBool,
    changes: tokio::sync::Mutex<Option<watch::Receiver<()>>>,
    injected: Mutex<Option<Injected>>,
    waker: AtomicWaker,
}

impl Entry {
    pub(super) fn new(mut job: Job, limit: Duration, jobs: Jobs) -> Self {
        let (changes, health) = (job.changes.take().into(), Health::new(limit).into());
        let (stop_requested, injected, waker) = Default::default();
        Self { job, jobs, health, stop_requested, changes, injected, waker }
    }

    /// Runs the job's loop once.
    pub(super) async fn run(self: &Arc<Self>, body: BoxFuture<'_, ()>) {
        self.stop_requested.store(false, Ordering::Relaxed);
        self.changes.lock().await.iter_mut().for_each(watch::Receiver::mark_changed);
        self.health.lock().begin_step();
        let run = CURRENT.scope(self.clone(), body);
        if self.job.interval.is_some() { host::job(run).await } else { run.await }
    }

    pub(super) fn inject(&self, fault: Option<Injected>) {
        *self.injected.lock() = fault;
        self.waker.wake();
    }

    fn poll_injected(&self, context: &Context<'_>) -> Poll<()> {
        self.waker.register(context.waker());
        let injected = *self.injected.lock();
        assert!(injected != Some(Injected::Panic), "an injected panic");
        self.health.lock().is_hang_injected = injected.is_some();
        if injected.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }

    /// Like [`Jobs::sleep`]. The job's declared interval ends at a shared tick.
    async fn sleep(&self, interval: Duration, idle_interval: Duration) {
        if self.jobs.finds_work(interval, idle_interval).await {
            let is_declared = self.job.interval == Some(interval);
            sleep(if is_declared { self.jobs.pause_to_tick(interval) } else { interval }).await;
        }
    }

    async fn changed(&self) {
        if let Some(changes) = &mut *self.changes.lock().await
            && changes.changed().await.is_ok()
        {
            return;
        }
        pending::<()>().await;
    }
}

/// Ends a step, and waits for the next one's work. No time limit applies meanwhile.
pub async fn idle<T>(wait: impl Future<Output = T>) -> T {
    /// Begins the next step, also if the wait is cancelled.
    struct Waiting(Arc<Entry>);

    impl Drop for Waiting {
        fn drop(&mut self) {
            self.0.health.lock().begin_step();
        }
    }

    let waiting = CURRENT.try_with(|entry| {
        entry.health.lock().end_step();
        Waiting(entry.clone())
    });
    let mut wait = pin!(wait);
    poll_fn(|context| {
        if let Ok(Waiting(entry)) = &waiting {
            ready!(entry.poll_injected(context));
        }
        wait.as_mut().poll(context)
    })
    .await
}

/// Ends a step, and starts the next without waiting.
pub async fn end_step() {
    idle(async {}).await;
}

/// Ends a step, and waits for the job's trigger. On `false` the job must clean up and return.
pub fn tick() -> BoxFuture<'static, bool> {
    let interval = CURRENT.try_with(|entry| entry.job.interval).ok().flatten();
    tick_or_sleep(interval.unwrap_or(Duration::MAX))
}

/// Like [`tick`], with a one-off interval.
pub fn tick_or_sleep(interval: Duration) -> BoxFuture<'static, bool> {
    wait(interval, true)
}

/// Like [`tick`], with a one-off interval that also holds on an idle node.
pub fn tick_after(interval: Duration) -> BoxFuture<'static, bool> {
    wait(interval, false)
}

fn wait(interval: Duration, may_sleep: bool) -> BoxFuture<'static, bool> {
    Box::pin(async move {
        let Ok(entry) = CURRENT.try_with(Arc::clone) else {
            sleep(interval).await;
            return true;
        };
        let idle_interval = if may_sleep { entry.job.idle_interval } else { Duration::ZERO };
        idle(async {
            tokio::select! {
                biased;
                () = entry.jobs.stopped(), if entry.job.finishes_step => {}
                () = until(&entry.jobs.shared.leads, false), if entry.job.needs_leader => {}
                () = entry.changed() => {}
                () = entry.sleep(interval, idle_interval) => {}
            }
        })
        .await;
        is_wanted()
    })
}

/// Whether the job should continue: its group has not stopped, and this node leads if the job requires that. Once
/// `false`, it stays so for this run.
pub fn is_wanted() -> bool {
    let is_wanted = |entry: &Arc<Entry>| {
        let ends =
            entry.jobs.is_stopped() || entry.job.needs_leader && !*entry.jobs.shared.leads.borrow();
        !(entry.stop_requested.fetch_or(ends, Ordering::Relaxed) || ends)
    };
    CURRENT.try_with(is_wanted).unwrap_or(true)
}

/// Records the outcome of a step that the job retries by itself. Each new error is logged once.
pub fn report<T>(outcome: Result<T, impl Display>) -> Option<T> {
    let error = outcome.as_ref().err().map(|why| format!("{why:#}"));
    let _ = CURRENT.try_with(|entry| entry.health.lock().report(&entry.job.name, error));
    outcome.ok()
}

/// Restarts the running step's time limit. Returns whether the caller is a job.
pub(crate) fn record_progress() -> bool {
    CURRENT.try_with(|entry| entry.health.lock().record_progress()).is_ok()
}

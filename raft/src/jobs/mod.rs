//! The supervisor of a node's background jobs. It is internal to the server, and changes between releases.
//!
//! A job is a [declaration](Job) and an async loop that waits in [`tick`] or [`idle`]. What it does between two waits is a
//! step. The supervisor starts and ends the loop, catches its panics, and reports steps that fail or hang.

mod current;
mod health;
mod idleness;
#[cfg(test)]
mod tests;
mod ticks;

use std::panic::AssertUnwindSafe;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roost_storage::activity::Activity;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use self::current::Entry;
use crate::{Timing, host};

pub(crate) use current::record_progress;
pub use current::{Injected, end_step, idle, is_wanted, report, tick, tick_after, tick_or_sleep};
pub use health::{JobProblem, JobStatus};

/// How long a step may make no progress, unless its job declares another limit. It is [scaled](Timing::scale).
const STEP_LIMIT: Duration = Duration::from_secs(120);
/// How often a thread's activity is read, and the same on an idle node.
const THREAD_POLL: Duration = Duration::from_secs(1);
const IDLE_THREAD_POLL: Duration = Duration::from_secs(20);
/// How long a job [sleeps](Job::sleeps_when_idle) at most, in case its work has a cause that wakes nobody.
const MAX_SLEEP: Duration = Duration::from_secs(60);

/// A job's declaration. By default it runs on every node, and restarts with backoff after a panic.
#[derive(Debug)]
#[must_use]
pub struct Job {
    name: String,
    interval: Option<Duration>,
    idle_interval: Duration,
    changes: Option<watch::Receiver<()>>,
    limit: Option<Duration>,
    needs_leader: bool,
    is_critical: bool,
    finishes_step: bool,
}

impl Job {
    /// A job that waits for its own work, in [`idle`].
    pub fn on_demand(name: impl Into<String>) -> Self {
        let (interval, idle_interval, changes, limit, needs_leader, is_critical, finishes_step) =
            Default::default();
        Self {
            name: name.into(),
            interval,
            idle_interval,
            changes,
            limit,
            needs_leader,
            is_critical,
            finishes_step,
        }
    }

    /// A job that a timer triggers, in [`tick`]. Its reads do not count as those of requests.
    pub fn every(name: &str, interval: Duration) -> Self {
        Self { interval: Some(interval), ..Self::on_demand(name) }
    }

    /// It is also triggered when it starts, and by each of these changes.
    pub fn and_on(self, changes: watch::Receiver<()>) -> Self {
        Self { changes: Some(changes), ..self }
    }

    /// On an [idle](Jobs::is_idle) node, [`tick`] waits this long, or until the node has work.
    pub fn when_idle(self, idle_interval: Duration) -> Self {
        Self { idle_interval, ..self }
    }

    /// It has nothing to do on an [idle](Jobs::is_idle) node.
    pub fn sleeps_when_idle(self) -> Self {
        self.when_idle(MAX_SLEEP)
    }

    /// It starts whenever this node becomes the leader, and [`tick`] returns `false` once that ends.
    pub fn on_leader(self) -> Self {
        Self { needs_leader: true, ..self }
    }

    /// A panic stops the node.
    pub fn critical(self) -> Self {
        Self { is_critical: true, ..self }
    }

    /// It is overdue after this many minutes without progress in a step.
    pub fn limit_minutes(self, minutes: u64) -> Self {
        Self { limit: Some(Duration::from_secs(60 * minutes)), ..self }
    }

    /// [`Jobs::stop`] does not cancel it: [`tick`] returns `false` instead.
    pub fn finishes_step(self) -> Self {
        Self { finishes_step: true, ..self }
    }
}

/// A handle to a node's supervisor, for a group of jobs that stop together.
#[derive(Clone, Default)]
pub struct Jobs {
    shared: Arc<Shared>,
    stopped: watch::Sender<bool>,
}

#[derive(Default)]
struct Shared {
    timing: Timing,
    /// Each job's task owns its entry.
    entries: Mutex<Vec<Weak<Entry>>>,
    leads: watch::Sender<bool>,
    idleness: idleness::Idleness,
    fatal: OnceLock<String>,
    /// The time from which [shared ticks](ticks) are counted.
    first_tick: OnceLock<Instant>,
}

impl std::fmt::Debug for Jobs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Jobs").finish_non_exhaustive()
    }
}

impl Jobs {
    pub(crate) fn new(timing: Timing) -> Self {
        Self {
            shared: Arc::new(Shared { timing, ..Shared::default() }),
            stopped: watch::Sender::default(),
        }
    }

    /// Another group of the same supervisor, which does not stop with this one.
    #[must_use]
    pub fn new_group(&self) -> Self {
        Self { shared: self.shared.clone(), stopped: watch::Sender::default() }
    }

    /// Runs a job until it returns or its group stops. `context` outlives its restarts.
    pub fn spawn<C: Send + 'static>(&self, job: Job, context: C, run: Run<C>) -> JoinHandle<()> {
        self.spawn_boxed(job, Box::new((context, run)))
    }

    /// Runs a [critical](Job::critical) job that cannot be started twice.
    pub fn spawn_critical(&self, job: Job, run: BoxFuture<'static, ()>) -> JoinHandle<()> {
        self.spawn(job.critical(), run, |run| run.boxed())
    }

    /// Supervises a thread through its steps. Unless the job is critical, the thread restarts its own work.
    pub fn watch_thread(&self, job: Job, activity: Activity) {
        let job = Job { interval: Some(THREAD_POLL), ..job };
        self.spawn(job.when_idle(IDLE_THREAD_POLL), activity, |activity| {
            follow_thread(activity).boxed()
        });
    }

    fn spawn_boxed(&self, job: Job, body: Box<dyn Body>) -> JoinHandle<()> {
        let limit = job.limit.unwrap_or_default().max(self.shared.timing.scale(STEP_LIMIT));
        let entry = Arc::new(Entry::new(job, limit, self.clone()));
        let mut entries = self.shared.entries.lock();
        entries.retain(|entry| entry.strong_count() > 0);
        entries.push(Arc::downgrade(&entry));
        drop(entries);
        host::spawn(async move {
            supervise(entry, body).await;
        })
    }

    /// Ends this group's jobs.
    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    /// Whether this group was stopped.
    pub fn is_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    /// Waits until this group is stopped.
    pub async fn stopped(&self) {
        until(&self.stopped, true).await;
    }

    /// Whether any group has a job with this name.
    pub fn has(&self, name: &str) -> bool {
        self.entries().iter().any(|entry| entry.job.name == name)
    }

    /// The jobs of all groups. No job takes part in this, so it works whichever of them hangs.
    pub fn status(&self) -> Vec<JobStatus> {
        self.entries().iter().map(|entry| entry.health.lock().status(&entry.job)).collect()
    }

    /// For tests: makes a job fail in its waits, until this is called with `None`.
    pub fn inject(&self, name: &str, fault: Option<Injected>) {
        self.entries().iter().filter(|it| it.job.name == name).for_each(|it| it.inject(fault));
    }

    pub(crate) fn set_leading(&self, leads: bool) {
        self.shared.leads.send_if_modified(|known| std::mem::replace(known, leads) != leads);
    }

    /// Logs the jobs that have become overdue. Returns why the node must stop, if it must.
    pub(crate) fn review(&self) -> Option<String> {
        for entry in self.shared.entries.lock().iter().filter_map(Weak::upgrade) {
            entry.health.lock().log_overdue(&entry.job.name);
        }
        self.shared.fatal.get().cloned()
    }

    fn entries(&self) -> Vec<Arc<Entry>> {
        self.shared.entries.lock().iter().filter_map(Weak::upgrade).collect()
    }

    async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.stopped() => None,
            done = work => Some(done),
        }
    }
}

/// Starts a job's loop.
pub type Run<C> = for<'a> fn(&'a mut C) -> BoxFuture<'a, ()>;

/// Hides the context's type, so that the supervisor is compiled once.
trait Body: Send {
    fn start(&mut self) -> BoxFuture<'_, ()>;
}

impl<C: Send> Body for (C, Run<C>) {
    fn start(&mut self) -> BoxFuture<'_, ()> {
        (self.1)(&mut self.0)
    }
}

async fn supervise(entry: Arc<Entry>, mut body: Box<dyn Body>) -> Option<()> {
    let Entry { job, jobs, .. } = &*entry;
    loop {
        if job.needs_leader {
            jobs.unless_stopped(until(&jobs.shared.leads, true)).await?;
        }
        let started = Instant::now();
        let run = AssertUnwindSafe(entry.run(body.start())).catch_unwind();
        let ended = if job.finishes_step { run.await } else { jobs.unless_stopped(run).await? };
        entry.health.lock().ended();
        match ended {
            Ok(()) if job.needs_leader && entry.stop_requested.load(Ordering::Relaxed) => {}
            Ok(()) => return None,
            // The panic hook has logged its message, which may quote a user's text.
            Err(_) if job.is_critical => {
                jobs.shared
                    .fatal
                    .get_or_init(|| format!("the background job {} panicked", job.name));
                return None;
            }
            Err(_) => {
                let backoff = entry.health.lock().panicked(started.elapsed());
                tracing::error!(
                    job = job.name,
                    "a background job panicked; restarting it in {backoff:?}"
                );
                jobs.unless_stopped(sleep(backoff)).await?;
            }
        }
    }
}

/// Mirrors the thread's steps and panics.
async fn follow_thread(activity: &Activity) {
    while tick().await {
        let step = activity.pending();
        while step.is_some() && activity.pending() == step {
            sleep(THREAD_POLL).await;
        }
        assert!(!activity.take_panic(), "a supervised thread panicked");
    }
}

async fn until(flag: &watch::Sender<bool>, is_needed: bool) {
    // It fails only without a sender.
    drop(flag.subscribe().wait_for(|flag| *flag == is_needed).await);
}

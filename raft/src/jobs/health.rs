//! Tracks a background job's errors, panics and progress, and decides when it counts as failing or overdue.

use std::time::Duration;

use tokio::time::Instant;

use super::Job;

/// Consecutive failures after which a job counts as failing.
const FAILURES: u32 = 3;
/// Errors must also last this long, since an election causes some.
const ERRORS_FOR: Duration = Duration::from_secs(60);
/// The backoff after a panic doubles from the first of these to the second.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(60));
/// A job has recovered from a panic once it has run twice as long as before it, within these bounds.
const PROBATION: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(2 * 86_400));

/// A job's status.
#[derive(Debug, Clone)]
pub struct JobStatus {
    /// Its name.
    pub name: String,
    /// Whether a panic stops the node.
    pub is_critical: bool,
    /// Its panics and errors so far.
    pub failures: u64,
    /// The time since it last finished a step without an error.
    pub since_success: Option<Duration>,
    /// Its current problem, if any.
    pub problem: Option<JobProblem>,
}

/// A job problem that needs an operator's attention.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JobProblem {
    /// It keeps failing, for this reason.
    #[error("keeps failing: {0}")]
    Failing(String),
    /// A step has passed this time limit.
    #[error("is overdue: it has made no progress for over {} minutes", .0.as_secs() / 60)]
    Overdue(Duration),
}

#[derive(Default)]
pub(super) struct Health {
    limit: Duration,
    /// When the running step last made progress.
    progressed: Option<Instant>,
    succeeded: Option<Instant>,
    failures: u64,
    /// Panics in a row, and when they are forgotten.
    panics: Option<(u32, Instant)>,
    /// Errors in a row, the time of the first, and the latest.
    errors: Option<(u32, Instant, String)>,
    was_overdue: bool,
    /// Whether a hang is injected.
    pub(super) is_hang_injected: bool,
}

impl Health {
    pub(super) fn new(limit: Duration) -> Self {
        Self { limit, ..Self::default() }
    }

    pub(super) fn begin_step(&mut self) {
        self.progressed = Some(Instant::now());
    }

    pub(super) fn record_progress(&mut self) {
        self.progressed = self.progressed.map(|_| Instant::now());
    }

    pub(super) fn end_step(&mut self) {
        self.progressed = None;
        if self.errors.is_none() && self.recent_panics() == 0 {
            self.succeeded = Some(Instant::now());
        }
    }

    pub(super) fn ended(&mut self) {
        (self.progressed, self.errors, self.is_hang_injected) = (None, None, false);
    }

    /// Returns the backoff.
    pub(super) fn panicked(&mut self, ran_for: Duration) -> Duration {
        let earlier = self.recent_panics();
        let backoff = BACKOFF.1.min(BACKOFF.0 * (1 << earlier.min(16)));
        let probation = (2 * ran_for).clamp(PROBATION.0, PROBATION.1);
        self.panics = Some((earlier + 1, Instant::now() + backoff + probation));
        self.failures += 1;
        backoff
    }

    pub(super) fn report(&mut self, job: &str, error: Option<String>) {
        let Some(error) = error else {
            self.errors = None;
            return;
        };
        self.failures += 1;
        let (count, _, latest) = self.errors.get_or_insert((0, Instant::now(), String::new()));
        if *latest != error {
            tracing::warn!(job, "a background job failed, and will retry: {error}");
        }
        (*count, *latest) = (count.saturating_add(1), error);
    }

    pub(super) fn log_overdue(&mut self, job: &str) {
        let is_overdue = self.is_overdue();
        match (std::mem::replace(&mut self.was_overdue, is_overdue), is_overdue) {
            (false, true) => {
                tracing::error!(job, "a background job {}", JobProblem::Overdue(self.limit));
            }
            (true, false) => tracing::info!(job, "an overdue background job has resumed"),
            _ => {}
        }
    }

    pub(super) fn status(&self, job: &Job) -> JobStatus {
        let problem = match &self.errors {
            _ if self.is_overdue() => Some(JobProblem::Overdue(self.limit)),
            _ if self.recent_panics() >= FAILURES => {
                Some(JobProblem::Failing("it panics".to_owned()))
            }
            Some((FAILURES.., since, latest)) if since.elapsed() >= ERRORS_FOR => {
                Some(JobProblem::Failing(latest.clone()))
            }
            _ => None,
        };
        JobStatus {
            name: job.name.clone(),
            is_critical: job.is_critical,
            failures: self.failures,
            since_success: self.succeeded.map(|at| at.elapsed()),
            problem,
        }
    }

    fn is_overdue(&self) -> bool {
        self.is_hang_injected || self.progressed.is_some_and(|at| at.elapsed() > self.limit)
    }

    fn recent_panics(&self) -> u32 {
        self.panics.filter(|(_, until)| Instant::now() < *until).map_or(0, |(count, _)| count)
    }
}

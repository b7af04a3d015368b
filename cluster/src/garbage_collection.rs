//! Garbage collection of expired and unneeded messages, excess queue items, unreferenced files, old reports, and deleted
//! users and large conversations. Large conversations are converted to streams the same way.
//!
//! The leader periodically scans the store and proposes the deletions, so that all nodes delete the same data.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::Fault;
use roost_storage::command::{Command, Retired};
use roost_storage::files::FileSearch;
use roost_storage::replay::TraceSearch;
use roost_storage::retention::{EvictStep, ExpirySearch, ReleaseSearch, TrimSearch};
use roost_storage::store::View;
use roost_storage::streams::StreamSearch;
use tokio::time::Instant;

use crate::group::Group;
use crate::health::clock_check::ClockCheck;
use crate::outcome::SubmitError;
use crate::progress::{Positions, Progress};
use crate::submit::Submitter;

/// Minimum interval between scans for expired reports. No other scan has a longer one.
pub const EXPIRE_EVERY: Duration = Duration::from_secs(10 * 60);
/// Minimum interval between scans for expired or released messages, and for long queues.
const TRIM_INTERVAL: Duration = Duration::from_secs(10);
/// A search that lasts longer saves its position. A shorter one is not worth the writes.
const RESUMABLE_AFTER: Duration = Duration::from_secs(30);
/// Minimum interval between scans for deleted users, who are few.
const ERASE_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between the steps of a scan.
const STEP_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between steps while a disk is nearly full.
const URGENT_STEP_INTERVAL: Duration = Duration::from_millis(5);
/// Scans and deletions each have a 10% duty cycle: the pause after the work is this multiple of its duration.
const PAUSE_FACTOR: u32 = 9;
/// Maximum pause between proposals.
const MAX_PAUSE: Duration = Duration::from_millis(100);
/// Proposal timeout. The next scan finds any unfinished work again.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Conversations per step in a simulation, which has few.
const SIMULATED_STEP: usize = 16;

/// The context in which scans propose deletions.
pub(crate) struct Collector {
    pub(crate) group: Group,
    pub(crate) clock_check: Arc<ClockCheck>,
    pub(crate) submitter: Submitter,
    pub(crate) progress: Arc<Progress>,
    pub(crate) thread: host::StepThread,
}

/// A recurring, incremental scan of the store.
struct Scan<S> {
    every: Duration,
    /// Whether time alone can give it work, or a pass can outlast the last write. Otherwise it sleeps on an idle node.
    is_timed: bool,
    /// The pause after a step that found nothing.
    pause: Duration,
    /// Describes its findings in log messages.
    log_message: &'static str,
    begin: fn() -> S,
    /// Runs the next scan step, and returns the commands to propose at the given time.
    step: fn(&View<'_>, &mut S, u64) -> Result<Vec<Command>, Fault>,
    /// Whether the scan is complete.
    has_ended: fn(&S) -> bool,
}

/// A step of a stateless scan, which ends when it finds nothing.
fn until_empty(found: impl IntoIterator<Item = Command>, is_done: &mut bool) -> Vec<Command> {
    let found: Vec<_> = found.into_iter().collect();
    *is_done = found.is_empty();
    found
}

/// Starts a job for each search.
pub(crate) fn start(collector: &Arc<Collector>, expire_every: Duration) {
    Scan {
        every: expire_every.min(TRIM_INTERVAL),
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "deleted expired messages",
        begin: || ExpirySearch::default(),
        step: |view, search, now_ms| view.expired(search, now_ms),
        has_ended: ExpirySearch::has_ended,
    }
    .start(collector, "message_expiry");
    Scan {
        every: expire_every.min(TRIM_INTERVAL),
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "deleted messages that are no longer retained",
        begin: || match host::is_simulated() {
            true => ReleaseSearch::in_steps_of(SIMULATED_STEP),
            false => ReleaseSearch::default(),
        },
        step: |view, search, now_ms| view.needless(search, now_ms),
        has_ended: ReleaseSearch::has_ended,
    }
    .start(collector, "retention");
    Scan {
        every: expire_every.min(TRIM_INTERVAL),
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "trimmed the oldest queue items",
        begin: || TrimSearch::default(),
        step: |view, search, now_ms| view.overfull(search, now_ms),
        has_ended: TrimSearch::has_ended,
    }
    .start(collector, "queue_limits");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: false,
        pause: STEP_INTERVAL,
        log_message: "removed deleted users from their conversations and relations",
        begin: || false,
        step: |view, is_done, _| Ok(until_empty(view.erasures()?, is_done)),
        has_ended: |is_done| *is_done,
    }
    .start(collector, "user_deletion");
    Scan {
        every: expire_every.min(STEP_INTERVAL),
        is_timed: false,
        pause: URGENT_STEP_INTERVAL,
        log_message: "evicted the oldest messages and queue items",
        begin: Sweep::new,
        step: |view, sweep, now_ms| sweep.step(view, now_ms),
        has_ended: |sweep| sweep.has_ended,
    }
    .start(collector, "eviction_sweep");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: false,
        pause: STEP_INTERVAL,
        log_message: "indexed references to users in data from before the upgrade",
        begin: TraceSearch::default,
        step: |view, search, _| view.unindexed(search),
        has_ended: TraceSearch::has_ended,
    }
    .start(collector, "user_index_migration");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: false,
        pause: STEP_INTERVAL,
        log_message: "converted large conversations to streams, or removed the members of deleted ones",
        begin: || false,
        step: |view, is_done, _| Ok(until_empty(view.stream_steps(), is_done)),
        has_ended: |is_done| *is_done,
    }
    .start(collector, "large_conversations");
    Scan {
        every: expire_every.min(TRIM_INTERVAL),
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "created streams for large conversations, or deleted events that no queue has",
        begin: StreamSearch::default,
        step: |view, search, _| view.stream_upkeep(search),
        has_ended: StreamSearch::has_ended,
    }
    .start(collector, "stream_cleanup");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "deleted files that nothing holds",
        begin: FileSearch::default,
        step: |view, search, now_ms| view.unheld_files(search, now_ms),
        has_ended: FileSearch::has_ended,
    }
    .start(collector, "file_deletion");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "ended the access of guests, or deleted what a lifted legal hold had kept",
        begin: || false,
        step: |view, is_done, now_ms| {
            Ok(until_empty(
                view.ended_guests(now_ms)?.into_iter().chain(view.preserved_sweep()?),
                is_done,
            ))
        },
        has_ended: |is_done| *is_done,
    }
    .start(collector, "guests_and_holds");
    Scan {
        every: expire_every,
        is_timed: true,
        pause: STEP_INTERVAL,
        log_message: "deleted reports that were open for too long",
        begin: || false,
        step: |view, is_done, now_ms| Ok(until_empty(view.expired_reports(now_ms)?, is_done)),
        has_ended: |is_done| *is_done,
    }
    .start(collector, "report_expiry");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: false,
        pause: STEP_INTERVAL,
        log_message: "indexed the names of users and conversations from before the upgrade",
        begin: || false,
        step: |view, is_done, _| {
            Ok(until_empty(
                view.has_unindexed_names()?.then_some(Command::Retired(Retired::IndexNames)),
                is_done,
            ))
        },
        has_ended: |is_done| *is_done,
    }
    .start(collector, "name_index_migration");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: false,
        pause: STEP_INTERVAL,
        log_message: "indexed the lifetimes of messages from before the upgrade",
        begin: || false,
        step: |view, is_done, _| Ok(until_empty(view.expiry_migration_steps()?, is_done)),
        has_ended: |is_done| *is_done,
    }
    .start(collector, "expiry_index_migration");
    Scan {
        every: expire_every.min(ERASE_INTERVAL),
        is_timed: false,
        pause: STEP_INTERVAL,
        log_message: "removed the records that deletions had left",
        begin: || false,
        step: |view, is_done, _| Ok(until_empty(view.garbage_step()?, is_done)),
        has_ended: |is_done| *is_done,
    }
    .start(collector, "record_cleanup");
}

/// One pass over all conversations and queues for the running eviction round. A pass that finds nothing finishes it.
struct Sweep {
    /// The version of the eviction state that the pass is for.
    version: Option<u64>,
    messages: ReleaseSearch,
    queues: TrimSearch,
    files: FileSearch,
    has_found: bool,
    has_ended: bool,
}

impl Sweep {
    fn new() -> Self {
        let (messages, queues) = (ReleaseSearch::for_eviction(), TrimSearch::for_eviction());
        let files = FileSearch::default();
        Self { version: None, messages, queues, files, has_found: false, has_ended: false }
    }

    fn step(&mut self, view: &View<'_>, now_ms: u64) -> Result<Vec<Command>, Fault> {
        let eviction = view.eviction()?;
        let version = *self.version.get_or_insert(eviction.version);
        let mut found = Vec::new();
        if !eviction.is_running() || version != eviction.version {
            self.has_ended = true;
            return Ok(found);
        }
        // The files of delivered messages go before any message does.
        if !self.files.has_ended() {
            found.extend(view.unheld_files(&mut self.files, now_ms)?);
            if !self.files.has_ended() {
                self.has_found |= !found.is_empty();
                return Ok(found);
            }
        }
        // Then messages, which have most of the space: it returns while the queues, however many, are trimmed.
        if !self.messages.has_ended() {
            found.extend(view.needless(&mut self.messages, now_ms)?);
        }
        if self.messages.has_ended() {
            found.extend(view.overfull(&mut self.queues, now_ms)?);
        }
        self.has_found |= !found.is_empty();
        self.has_ended = self.queues.has_ended();
        if self.has_ended && !self.has_found {
            found.push(Command::Evict { version, step: EvictStep::Finish });
        }
        Ok(found)
    }
}

/// The state that a scan carries to the next one, and across restarts and leader changes. None by default.
trait ScanState: Sized + Send + 'static {
    /// The next scan, if it inherits state from this one.
    fn next(self) -> Option<Self> {
        None
    }
    fn load(&mut self, _saved: &Positions) {}
    fn save(&self, _saved: &mut Positions) {}
}

// These read an index, or a position in the replicated state.
impl ScanState for bool {}
impl ScanState for ExpirySearch {}
impl ScanState for StreamSearch {}
// These conclude from a whole pass that nothing is left.
impl ScanState for Sweep {}
impl ScanState for TraceSearch {}

impl ScanState for FileSearch {
    fn next(self) -> Option<Self> {
        Some(self.again())
    }
}

impl ScanState for ReleaseSearch {
    fn load(&mut self, saved: &Positions) {
        self.resume(saved.retention.clone());
    }

    fn save(&self, saved: &mut Positions) {
        saved.retention = self.position().filter(|_| !self.has_ended()).cloned();
    }
}

impl ScanState for TrimSearch {
    fn load(&mut self, saved: &Positions) {
        self.resume(saved.queues.clone());
    }

    fn save(&self, saved: &mut Positions) {
        saved.queues = self.position().filter(|_| !self.has_ended()).cloned();
    }
}

impl<S: ScanState> Scan<S> {
    fn start(self, collector: &Arc<Collector>, name: &str) {
        let job = Job::every(name, self.every).on_leader();
        let job = if self.is_timed { job.when_idle(TRIM_INTERVAL) } else { job.sleeps_when_idle() };
        collector
            .group
            .jobs()
            .spawn(job, (collector.clone(), self), |(it, search)| run(it, search).boxed());
    }
}

async fn run<S: ScanState>(collector: &Collector, search: &Scan<S>) {
    // A new leader begins soon, or frequent elections would postpone a rare search for ever.
    let (mut delay, mut last) = (search.every.min(TRIM_INTERVAL), None);
    while jobs::tick_or_sleep(delay).await {
        let started = Instant::now();
        let mut scan = last.take().and_then(S::next).unwrap_or_else(search.begin);
        scan.load(&collector.progress.positions.lock());
        let mut total = 0;
        while let Some((advanced, found)) = step(collector, search, scan).await {
            (scan, total) = (advanced, total + found);
            let has_ended = (search.has_ended)(&scan);
            if has_ended || started.elapsed() >= RESUMABLE_AFTER {
                scan.save(&mut collector.progress.positions.lock());
            }
            if has_ended {
                last = Some(scan);
                break;
            }
            // A step that found work has already paused between its proposals.
            if found == 0 {
                jobs::tick_after(search.pause.min(search.every)).await;
            }
        }
        if total > 0 {
            tracing::info!(commands = total, "{}", search.log_message);
        }
        // Rescan sooner after deletions, since more are likely. An aborted scan spent most of its time waiting.
        let pause_factor = if total > 0 { 1 } else { PAUSE_FACTOR };
        let scan_time = if last.is_some() { started.elapsed() } else { Duration::ZERO };
        delay = search.every.max(pause_factor * scan_time);
    }
}

/// Runs one step of the scan, and returns how much it found to do; `None` if this node is not the leader, or other work
/// is more urgent.
async fn step<S: Send + 'static>(
    collector: &Collector,
    search: &Scan<S>,
    mut state: S,
) -> Option<(S, usize)> {
    if !jobs::is_wanted() {
        return None;
    }
    let store = collector.group.store().clone();
    let now_ms = collector.clock_check.settles_at_ms(&store);
    let run_step = search.step;
    let scan = move || {
        let found = store.view(|view| view.pack_entries(run_step(view, &mut state, now_ms)?))?;
        Ok::<_, Fault>((state, found))
    };
    let (state, found) = match collector.thread.run(scan).await.and_then(|step| Ok(step?)) {
        Ok(step) => step,
        Err(why) => return jobs::report(Err(why)),
    };
    let count = found.iter().map(Vec::len).sum();
    if count > 0 && !collector.clock_check.propose(&collector.group).await {
        return None;
    }
    for entry in found {
        let started = Instant::now();
        let deadline = started + collector.group.timing().scale(TIMEOUT);
        let submitted: Vec<_> = entry
            .into_iter()
            .map(|command| collector.submitter.submit(command, deadline))
            .collect();
        for outcome in submitted {
            match outcome.await {
                Ok(_) => {}
                // The state has changed since the search.
                Err(SubmitError::Rejected(_)) => return None,
                Err(why) => return jobs::report(Err(why)),
            }
        }
        // Pause so that sends can interleave.
        jobs::tick_after((PAUSE_FACTOR * started.elapsed()).min(MAX_PAUSE)).await;
    }
    jobs::report(Ok::<_, Fault>((state, count)))
}

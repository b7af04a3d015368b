//! Runs this node's [erasure](roost_storage::retention::erasure) passes, which physically remove deleted text from its
//! files. They run on a schedule and on an operator's request.
//!
//! A pass waits until the leader has carried out earlier deletions, and then clears the tables, the log and what the
//! [`Observer`] keeps. It begins at half of the deadline, and each wait for other nodes ends before the deadline does.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::retention::erasure::{Obstacle, Setting, Stage};

use crate::barrier::Barrier;
use crate::clock::ClusterClock;
use crate::group::Group;
use crate::health::reachability::Reachability;
use crate::observer::Observer;
use crate::progress::{Erasure, Pass, Progress};

/// The pause while nothing is due, or a pass waits.
const POLL: Duration = Duration::from_secs(1);
/// The pause between two steps.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// The pause after a step that found no disk space, since each attempt fills the disk.
const SHORTAGE_PAUSE: Duration = Duration::from_secs(30);
/// How long a read barrier may take.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A node's erasure status. Times are in milliseconds since the Unix epoch.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct ErasureStatus {
    /// The cluster's setting, as this node has it.
    pub setting: Setting,
    /// When the latest complete pass began.
    pub erased_before_ms: Option<u64>,
    /// Whether that pass had to leave out the engine's files.
    pub skips_tables: bool,
    /// Whether a pass is running, or about to.
    pub is_running: bool,
    /// The condition that blocks progress.
    pub obstacle: Option<Obstacle>,
    /// When the next scheduled pass begins.
    pub next_pass_ms: u64,
    /// Whether deleted text may still be on disk after the deadline.
    pub is_overdue: bool,
}

/// Runs the passes.
pub(crate) struct Eraser {
    pub(crate) group: Group,
    pub(crate) barrier: Barrier,
    pub(crate) clock: Arc<ClusterClock>,
    pub(crate) reachability: Arc<Reachability>,
    pub(crate) progress: Arc<Progress>,
    /// The setting and the obstacle at the last step.
    pub(crate) latest: Mutex<(Setting, Option<Obstacle>)>,
}

/// The parts of a pass that a restart repeats.
#[derive(Default)]
struct Attempt {
    has_caught_up: bool,
    has_sealed: bool,
    has_asked_observer: bool,
}

pub(crate) fn job() -> Job {
    Job::every("erasure", POLL).limit_minutes(60)
}

pub(crate) async fn run(eraser: &Eraser, observer: &Arc<dyn Observer>) {
    let (mut attempt, mut pause) = (Attempt::default(), POLL);
    while jobs::tick_after(pause).await {
        pause = jobs::report(eraser.step(&mut attempt, observer).await).unwrap_or(POLL);
    }
}

impl Erasure {
    /// The time from which the deadline counts.
    fn deadline_start_ms(&self, now_ms: u64) -> u64 {
        self.finished.as_ref().map(|pass| pass.began_ms).or(self.since_ms).unwrap_or(now_ms)
    }

    fn is_request_pending(&self, request_ms: Option<u64>) -> bool {
        request_ms.is_some()
            && request_ms != self.finished.as_ref().and_then(|pass| pass.request_ms)
    }

    /// Whether a new pass begins. A request replaces a scheduled pass, but not a requested one, so that repeated requests
    /// cannot keep every pass from ending.
    fn is_due(&self, setting: Setting, now_ms: u64) -> bool {
        // A clock that was ahead must not postpone anything.
        let is_future = |at_ms: u64| at_ms > now_ms.saturating_add(CLOCK_SKEW_MS);
        let (is_requested, deadline_start_ms) =
            (self.is_request_pending(setting.requested_ms), self.deadline_start_ms(now_ms));
        self.is_outdated
            || match &self.running {
                Some(pass) => {
                    is_future(pass.began_ms)
                        || is_requested && !self.is_request_pending(pass.request_ms)
                }
                None => {
                    is_future(deadline_start_ms)
                        || is_requested
                        || now_ms >= setting.next_pass_ms(deadline_start_ms)
                }
            }
    }
}

impl Eraser {
    pub(crate) fn status(&self) -> ErasureStatus {
        let ((cached_setting, obstacle), now_ms) = (*self.latest.lock(), self.clock.unix_ms());
        let read = self.group.store().try_view(|view| view.erasure_setting());
        let setting = read.and_then(Result::ok).unwrap_or(cached_setting);
        let erasure = &self.progress.positions.lock().erasure;
        let (finished, deadline_start_ms) =
            (erasure.finished.as_ref(), erasure.deadline_start_ms(now_ms));
        ErasureStatus {
            setting,
            erased_before_ms: finished.map(|pass| pass.began_ms),
            skips_tables: finished.is_some_and(|pass| pass.stage == Stage::Unsupported),
            is_running: erasure.running.is_some() || erasure.is_due(setting, now_ms),
            obstacle: obstacle.filter(|_| erasure.running.is_some()),
            next_pass_ms: setting.next_pass_ms(deadline_start_ms),
            is_overdue: now_ms > deadline_start_ms.saturating_add(setting.deadline_ms),
        }
    }

    /// Returns the pause before the next step.
    async fn step(
        &self,
        attempt: &mut Attempt,
        observer: &Arc<dyn Observer>,
    ) -> io::Result<Duration> {
        let setting =
            self.group.view(|view| view.erasure_setting()).await.map_err(io::Error::other)?;
        self.latest.lock().0 = setting;
        let Some((mut pass, is_requested)) = self.current_pass(setting, attempt) else {
            return Ok(POLL);
        };
        // In eighths of the deadline.
        let elapsed_eighths =
            self.clock.unix_ms().saturating_sub(pass.began_ms) / (setting.deadline_ms / 8).max(1);
        let is_last_step = attempt.has_sealed && pass.stage.has_ended();
        let obstacle = if is_last_step {
            self.clear_files(attempt, observer, is_requested, elapsed_eighths).await?
        } else if pass.stage.awaits_leader() && !self.catch_up(attempt).await {
            Some(Obstacle::Leader)
        } else if !pass.stage.awaits_leader() && !attempt.has_sealed {
            attempt.has_sealed = self.group.replica.seal_log().await.is_ok();
            (!attempt.has_sealed).then_some(Obstacle::DiskSpace)
        } else {
            self.advance(&mut pass).await?
        };
        if obstacle.is_some() && pass.stage.awaits_leader() && elapsed_eighths >= 2 {
            tracing::warn!(
                ?obstacle,
                "erasure goes on without the deletions that are still pending"
            );
            (pass.stage, pass.is_partial) = (Stage::Checkpoint, true);
        }
        if std::mem::replace(&mut self.latest.lock().1, obstacle) != obstacle {
            tracing::debug!(?obstacle, began_ms = pass.began_ms, "erasure waits or resumes");
        }
        if is_last_step && obstacle.is_none() {
            self.finish(pass).await;
        } else {
            self.progress.positions.lock().erasure.running = Some(pass);
        }
        Ok(match obstacle {
            None => STEP_PAUSE,
            Some(Obstacle::DiskSpace) => SHORTAGE_PAUSE,
            Some(_) => POLL,
        })
    }

    /// The running pass, which may begin now, and whether an operator waits for it.
    fn current_pass(&self, setting: Setting, attempt: &mut Attempt) -> Option<(Pass, bool)> {
        let now_ms = self.clock.unix_ms();
        let erasure = &mut self.progress.positions.lock().erasure;
        erasure.since_ms = Some(erasure.since_ms.map_or(now_ms, |since_ms| since_ms.min(now_ms)));
        if erasure.is_due(setting, now_ms) {
            let request_ms = setting.requested_ms;
            // The request's time is from another node's clock.
            let plausible_request_ms =
                request_ms.filter(|at_ms| *at_ms <= now_ms + CLOCK_SKEW_MS / 2);
            let began_ms = now_ms.max(plausible_request_ms.unwrap_or(0));
            erasure.running =
                Some(Pass { began_ms, request_ms, stage: Stage::default(), is_partial: false });
            (erasure.is_outdated, *attempt) = (false, Attempt::default());
        }
        let pass = erasure.running.clone()?;
        let is_requested = erasure.is_request_pending(pass.request_ms);
        Some((pass, is_requested))
    }

    /// Whether this node has applied all that was committed when the pass began.
    async fn catch_up(&self, attempt: &mut Attempt) -> bool {
        if !attempt.has_caught_up && self.barrier.wait(self.group.deadline(TIMEOUT)).await.is_ok() {
            self.group.replica.discard_partial_snapshot().await;
            attempt.has_caught_up = true;
        }
        attempt.has_caught_up
    }

    async fn advance(&self, pass: &mut Pass) -> io::Result<Option<Obstacle>> {
        let (store, mut stage, cutoff_ms) =
            (self.group.store().clone(), pass.stage.clone(), pass.began_ms);
        let step = move || stage.advance(&store, cutoff_ms).map(|obstacle| (stage, obstacle));
        let (stage, obstacle) = host::background(step).await?;
        pass.stage = stage;
        Ok(obstacle)
    }

    /// Purges the sealed log, and then has the observer clear its files.
    async fn clear_files(
        &self,
        attempt: &mut Attempt,
        observer: &Arc<dyn Observer>,
        is_requested: bool,
        elapsed_eighths: u64,
    ) -> io::Result<Option<Obstacle>> {
        // A peer that is down would need a snapshot afterwards.
        let waits_for_peer = !is_requested
            && elapsed_eighths < 1
            && self.group.peers().any(|(id, _)| self.reachability.is_lost(id));
        if waits_for_peer || !self.group.replica.purge_sealed_log(elapsed_eighths >= 3).await? {
            return Ok(Some(Obstacle::Log));
        }
        let (observer, is_first) =
            (observer.clone(), !std::mem::replace(&mut attempt.has_asked_observer, true));
        let is_done = host::run_blocking(move || observer.erase(is_first)).await?;
        Ok((!is_done).then_some(Obstacle::Search))
    }

    async fn finish(&self, pass: Pass) {
        {
            let erasure = &mut self.progress.positions.lock().erasure;
            erasure.running = None;
            if !pass.is_partial && !erasure.is_outdated {
                let tables = pass.stage == Stage::Erased;
                tracing::info!(
                    before_ms = pass.began_ms,
                    tables,
                    "erased deleted text from this node's files"
                );
                erasure.finished = Some(pass);
            }
        }
        self.progress.save().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;

    fn pass(day: u64, request_ms: Option<u64>) -> Option<Pass> {
        Some(Pass { began_ms: day * DAY, request_ms, stage: Stage::default(), is_partial: false })
    }

    #[test]
    fn a_pass_is_due_at_half_of_the_deadline_and_after_a_clock_that_was_ahead() {
        for finished in [None, pass(100, None)] {
            let since_ms = Some(if finished.is_some() { 0 } else { 100 * DAY });
            let erasure = Erasure { since_ms, finished, ..Erasure::default() };
            let due = [99, 100, 114, 115].map(|day| erasure.is_due(Setting::default(), day * DAY));
            assert_eq!(due, [true, false, false, true]);
        }
    }

    #[test]
    fn a_request_replaces_a_scheduled_pass_and_follows_a_requested_one() {
        let setting = Setting { requested_ms: Some(3), ..Setting::default() };
        let is_due = |finished, running| {
            Erasure { finished, running, ..Erasure::default() }.is_due(setting, DAY)
        };
        assert!(is_due(pass(0, Some(1)), pass(1, Some(1))));
        assert!(!is_due(pass(0, Some(1)), pass(1, Some(2))));
        assert!(is_due(pass(1, Some(2)), None));
        assert!(!is_due(pass(1, Some(3)), None));
    }
}

//! Runs this node's [erasure](roost_storage::retention::erasure) passes, which physically remove deleted text from its
//! files. They run on a schedule and on an operator's request.
//!
//! A pass waits until the leader has carried out earlier deletions. It then clears the tables, the log and what the
//! [`Observer`] keeps, and waits until deleted files have left the disk and the bucket. It begins at half of the deadline,
//! and each wait for other nodes ends before the deadline does.

mod attempt;
mod schedule;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::limits::CLOCK_SKEW_MS;
use roost_storage::reactions::UnusedReactionScan;
use roost_storage::retention::erasure::{Obstacle, Setting, Stage};
use tokio::time::Instant;

use self::attempt::{Attempt, Task};
use crate::barrier::Barrier;
use crate::clock::ClusterClock;
use crate::files::local::Files;
use crate::group::Group;
use crate::health::reachability::Reachability;
use crate::observer::Observer;
use crate::progress::{Pass, Progress};
use crate::rebuilds::Rebuilds;
use crate::submit::Submitter;

/// The pause while nothing is due, or a pass waits.
const POLL: Duration = Duration::from_secs(1);
/// The pause between two steps.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// The pause after a step that found no disk space, since each attempt fills the disk.
const SHORTAGE_PAUSE: Duration = Duration::from_secs(30);
/// How long a read barrier or a command may take.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a requested pass keeps the log for a peer that is down. With the polls, that delays it by 30 s at most.
const REQUEST_PEER_TIMEOUT: Duration = Duration::from_secs(27);

/// What a pass waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErasureWait {
    /// Something that holds up the store, the log or the search index.
    For(Obstacle),
    /// Another node has its turn at the tables.
    Turn,
    /// A peer is down, and would need a snapshot without the log.
    Peer,
    /// This node's parts of files are being compared with the state.
    Parts,
    /// The leader has not deleted all objects of deleted files.
    Bucket,
}

/// A node's erasure status. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Copy)]
pub struct ErasureStatus {
    /// The cluster's setting, as this node has it.
    pub setting: Setting,
    /// When the latest pass began, unless it had to leave out the engine's files.
    pub erased_before_ms: Option<u64>,
    /// Whether that pass had to leave out the engine's files.
    pub skips_tables: bool,
    /// Whether a pass is running, or about to.
    pub is_running: bool,
    /// The condition that blocks progress.
    pub wait: Option<ErasureWait>,
    /// When the next scheduled pass begins.
    pub next_pass_ms: u64,
    /// Whether deleted text may still be on disk after the deadline.
    pub is_overdue: bool,
}

/// Runs the passes.
pub(crate) struct Eraser {
    pub(crate) group: Group,
    pub(crate) rebuilds: Arc<Rebuilds>,
    pub(crate) barrier: Barrier,
    pub(crate) clock: Arc<ClusterClock>,
    pub(crate) reachability: Arc<Reachability>,
    pub(crate) progress: Arc<Progress>,
    pub(crate) files: Arc<Files>,
    pub(crate) submitter: Submitter,
    /// The setting and the wait at the last step.
    pub(crate) latest: Mutex<(Setting, Option<ErasureWait>)>,
}

pub(crate) fn job() -> Job {
    Job::every("erasure", POLL).limit_minutes(60).when_idle(20 * POLL)
}

pub(crate) async fn run(eraser: &Eraser, observer: &Arc<dyn Observer>) {
    let (mut attempt, mut pause) = (Attempt::default(), POLL);
    while jobs::tick_or_sleep(pause).await {
        pause = jobs::report(eraser.step(&mut attempt, observer).await).unwrap_or(POLL);
    }
}

impl Eraser {
    pub(crate) fn status(&self) -> ErasureStatus {
        let ((cached_setting, wait), now_ms) = (*self.latest.lock(), self.clock.unix_ms());
        let read = self.group.store().try_view(|view| view.erasure_setting());
        let setting = read.and_then(Result::ok).unwrap_or(cached_setting);
        let has_copy = self.group.store().has_copy();
        let erasure = &self.progress.positions.lock().erasure;
        ErasureStatus {
            setting,
            erased_before_ms: erasure.erased_before_ms(),
            skips_tables: erasure.skips_tables(),
            is_running: erasure.running.is_some() || erasure.is_due(setting, now_ms, has_copy),
            wait: wait.filter(|_| erasure.running.is_some()),
            next_pass_ms: erasure.next_pass_ms(setting, now_ms),
            is_overdue: erasure.is_overdue(setting, now_ms),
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
        let is_first = self.progress.positions.lock().erasure.since_ms.is_none();
        let Some((mut pass, is_requested)) = self.current_pass(setting, attempt) else {
            if is_first {
                // The first deadline counts from now, also after a crash.
                self.progress.save().await;
            }
            return Ok(POLL);
        };
        self.group.jobs().wake();
        let eighth = Duration::from_millis((setting.deadline_ms / 8).max(1));
        let elapsed_eighths =
            self.clock.unix_ms().saturating_sub(pass.began_ms) / (setting.deadline_ms / 8).max(1);
        let task = attempt.next_task(&pass.stage);
        let wait = match task {
            Task::CatchUp => self.catch_up(attempt).await,
            Task::EraseReactions => self.erase_reactions(attempt).await?.map(ErasureWait::For),
            Task::SealLog => self.seal(attempt).await,
            Task::CompactTables if !is_requested && !self.has_turn(setting, &pass) => {
                Some(ErasureWait::Turn)
            }
            Task::CompactTables => match self.rebuilds.in_turn(self.advance(&mut pass)).await {
                Some(obstacle) => obstacle?.map(ErasureWait::For),
                None => Some(ErasureWait::Turn),
            },
            Task::AdvanceStore => self.advance(&mut pass).await?.map(ErasureWait::For),
            Task::ClearFiles => {
                let peer_timeout = if is_requested { REQUEST_PEER_TIMEOUT } else { eighth };
                self.clear_files(attempt, observer, peer_timeout, elapsed_eighths >= 3).await?
            }
        };
        if wait.is_some() && pass.stage.awaits_leader() && elapsed_eighths >= 2 {
            tracing::warn!(?wait, "erasure goes on without the deletions that are still pending");
            (pass.stage, pass.is_partial) = (Stage::Checkpoint, true);
        }
        if std::mem::replace(&mut self.latest.lock().1, wait) != wait {
            tracing::debug!(?wait, began_ms = pass.began_ms, "erasure waits or resumes");
        }
        // Files that cannot be deleted must not keep newer text from being erased.
        let gives_up = matches!(wait, Some(ErasureWait::Parts | ErasureWait::Bucket))
            && (elapsed_eighths >= 3 || setting.requested_ms != pass.request_ms);
        pass.is_partial |= gives_up;
        if task == Task::ClearFiles && wait.is_none() || gives_up {
            self.finish(pass).await;
        } else {
            self.progress.positions.lock().erasure.running = Some(pass);
        }
        Ok(match wait {
            None => STEP_PAUSE,
            Some(ErasureWait::For(Obstacle::DiskSpace)) => SHORTAGE_PAUSE,
            Some(_) => POLL,
        })
    }

    /// The running pass, which may begin now, and whether an operator waits for it.
    fn current_pass(&self, setting: Setting, attempt: &mut Attempt) -> Option<(Pass, bool)> {
        let (now_ms, has_copy) = (self.clock.unix_ms(), self.group.store().has_copy());
        let erasure = &mut self.progress.positions.lock().erasure;
        erasure.since_ms = Some(erasure.since_ms.map_or(now_ms, |since_ms| since_ms.min(now_ms)));
        if erasure.is_due(setting, now_ms, has_copy) {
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

    fn has_turn(&self, setting: Setting, pass: &Pass) -> bool {
        let (members, now_ms) = (self.group.replica.members(), self.clock.unix_ms());
        let rank = members.range(..self.group.node_id).count();
        !self.progress.positions.lock().erasure.takes_turns(setting, pass, now_ms)
            || schedule::has_turn(setting, (rank, members.len()), now_ms)
    }

    /// Applies all that was committed when the pass began.
    async fn catch_up(&self, attempt: &mut Attempt) -> Option<ErasureWait> {
        if self.barrier.wait(self.group.deadline(TIMEOUT)).await.is_err() {
            return Some(ErasureWait::For(Obstacle::Leader));
        }
        self.group.replica.discard_partial_snapshot().await;
        attempt.has_caught_up = true;
        None
    }

    /// Has all nodes erase the next reactions that nobody uses, and waits until this one has applied that.
    async fn erase_reactions(&self, attempt: &mut Attempt) -> io::Result<Option<Obstacle>> {
        let (store, scan) = (self.group.store().clone(), attempt.reactions.clone());
        let step = move || {
            let mut scan = scan.map_or_else(|| UnusedReactionScan::begin(&store), Ok)?;
            store.view(|view| view.unused_reactions(&mut scan)).map(|found| (scan, found))
        };
        let (scan, commands) = host::background(step).await?;
        let deadline = || self.group.deadline(TIMEOUT);
        for command in commands {
            if self.submitter.submit(command, deadline()).await.is_err() {
                return Ok(Some(Obstacle::Leader));
            }
        }
        // Another node may have erased what this one has not found.
        if scan.has_ended() && self.barrier.wait(deadline()).await.is_err() {
            return Ok(Some(Obstacle::Leader));
        }
        attempt.reactions = Some(scan);
        Ok(None)
    }

    async fn seal(&self, attempt: &mut Attempt) -> Option<ErasureWait> {
        if self.group.replica.seal_log().await.is_err() {
            return Some(ErasureWait::For(Obstacle::DiskSpace));
        }
        attempt.sealed = Some(self.group.applied());
        self.files.ledger.recheck_all();
        None
    }

    async fn advance(&self, pass: &mut Pass) -> io::Result<Option<Obstacle>> {
        let (store, mut stage, cutoff_ms) =
            (self.group.store().clone(), pass.stage.clone(), pass.began_ms);
        let step = move || stage.advance(&store, cutoff_ms).map(|obstacle| (stage, obstacle));
        let (stage, obstacle) = host::background(step).await?;
        pass.stage = stage;
        if obstacle == Some(Obstacle::Reader) {
            self.group.replica.outgoing().expire_early();
        }
        Ok(obstacle)
    }

    /// Whether a peer is down or behind, and so may need the log up to this entry. Only the leader knows how far each is.
    fn has_absent_peer(&self, index: u64) -> bool {
        let matched = self.group.replica.status().matched;
        self.group.peers().any(|(id, _)| match matched.get(&id) {
            Some(position) => position.is_none_or(|position| position.index < index),
            None => self.reachability.is_lost(id),
        })
    }

    /// Purges the sealed log, has the observer clear its files, and waits for the deletion of uploaded ones.
    async fn clear_files(
        &self,
        attempt: &mut Attempt,
        observer: &Arc<dyn Observer>,
        peer_timeout: Duration,
        is_forced: bool,
    ) -> io::Result<Option<ErasureWait>> {
        let sealed = attempt.sealed.unwrap_or_default();
        if !attempt.has_purged {
            let waited = attempt.purging_since.get_or_insert_with(Instant::now).elapsed();
            let last = self.group.replica.log().last_sealed().unwrap_or(0);
            if !is_forced && waited < peer_timeout && self.has_absent_peer(last) {
                return Ok(Some(ErasureWait::Peer));
            }
            attempt.has_purged = self.group.replica.purge_sealed_log(is_forced).await?;
            if !attempt.has_purged {
                return Ok(Some(ErasureWait::For(Obstacle::Log)));
            }
        }
        let (observer, is_first) =
            (observer.clone(), !std::mem::replace(&mut attempt.has_asked_observer, true));
        if !host::run_blocking(move || observer.erase(is_first)).await? {
            return Ok(Some(ErasureWait::For(Obstacle::Search)));
        }
        if !self.files.ledger.is_replicated(sealed) {
            return Ok(Some(ErasureWait::Parts));
        }
        let next = self.group.view(|view| view.object_deletions(None, 1)).await;
        let has_objects = next.map_err(io::Error::other)?.iter().any(|it| it.entry == 0);
        Ok(has_objects.then_some(ErasureWait::Bucket))
    }

    async fn finish(&self, pass: Pass) {
        {
            let erasure = &mut self.progress.positions.lock().erasure;
            erasure.running = None;
            if !pass.is_partial && !erasure.is_outdated {
                if pass.stage == Stage::Erased {
                    let before_ms = pass.began_ms;
                    tracing::info!(before_ms, "erased deleted text from this node's files");
                } else {
                    tracing::warn!(
                        "sled's files keep deleted text: there is no disk space to rebuild them"
                    );
                }
                erasure.record_finished(pass);
            }
        }
        self.progress.save().await;
    }
}

//! A node's part in [eviction](roost_storage::retention::Eviction), which deletes the oldest messages when a disk fills. The node
//! first reclaims space by compaction, and starts an eviction round if that is not enough.
//!
//! Before each round, and so also after each restart, the node reclaims what was already deleted and measures again.
//! Only the log says whether a round runs and whose space is awaited. The leader does the deleting
//! ([`garbage_collection`](crate::garbage_collection)).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::Fault;
use roost_storage::command::Command;
use roost_storage::files::{FILES_PER_STEP, FileCommand, FileId};
use roost_storage::retention::{EvictStep, Eviction, EvictionPlan, EvictionSurvey};
use tokio::time::Instant;

use crate::disk::Disks;
use crate::disk::shortage::{DiskAction, DiskGauge, EvictionBlocked};
use crate::files::local::Files;
use crate::group::Group;
use crate::health::clock_check::ClockCheck;
use crate::rebuilds::Rebuilds;
use crate::submit::Submitter;

/// Poll interval for the latest disk measurement.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum retry delay after a failed eviction.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// The delay is also at least this multiple of the attempt's duration.
const PAUSE_FACTOR: u32 = 9;
/// How long the parts of evicted files may take to leave the disk.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a step may take to be committed.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Plans eviction rounds for this node, and submits their steps.
pub(crate) struct Evictor {
    pub(crate) group: Group,
    pub(crate) rebuilds: Arc<Rebuilds>,
    pub(crate) files: Arc<Files>,
    pub(crate) disks: Arc<Disks>,
    pub(crate) clock_check: Arc<ClockCheck>,
    pub(crate) submitter: Submitter,
}

/// State kept between polls. Losing it costs an extra compaction, but no messages.
#[derive(Default)]
struct PollState {
    /// The number of rounds whose space this process has reclaimed, or that were over before it started.
    reclaimed_rounds: Option<u64>,
    /// Whether this process has had the engine reclaim space. An earlier one may have left some.
    has_reclaimed: bool,
    /// The last attempt that was blocked: on which version of the state, why, and when it is repeated.
    blocked: Option<(u64, EvictionBlocked, Instant)>,
    /// The round that was running at the last poll, and the bytes that this node reclaimed during it.
    running: Option<(u64, u64)>,
    /// The earliest time of the next compaction for a full replica, or of the next log purge without eviction.
    next_compaction_at: Option<Instant>,
    /// When to recount files, while unreferenced ones cause the shortage.
    next_file_count_at: Option<Instant>,
}

pub(crate) fn job() -> Job {
    Job::every("eviction", POLL_INTERVAL).limit_minutes(30).sleeps_when_idle()
}

pub(crate) async fn run(evictor: &Evictor) {
    let mut progress = PollState::default();
    while jobs::tick().await {
        if let Some(blocked) = jobs::report(progress.poll(evictor).await) {
            evictor.disks.record_blocked(evictor.group.node_id, blocked);
        }
    }
}

impl PollState {
    /// Runs any due work. Returns why eviction is blocked, if it is.
    async fn poll(&mut self, evictor: &Evictor) -> io::Result<Option<EvictionBlocked>> {
        if evictor.group.store().wants_rebuild() {
            evictor.rebuilds.reclaim().await?;
            evictor.disks.measure(evictor.group.store()).await;
        }
        let Some(gauge) = evictor.disks.gauge() else { return Ok(None) };
        let store = evictor.group.store().clone();
        let read = move || store.view(|view| Ok((view.oldest()?.is_enabled, view.eviction()?)));
        let (enabled, eviction) = host::blocking(read).await?;
        let enabled = enabled && may_start_round(&evictor.group);
        // Whether the cluster is waiting for this node to reclaim the latest round's space.
        let is_awaited = eviction.waiting.is_some_and(|it| it.node == evictor.group.node_id);
        let unfinished = u64::from(eviction.is_running() || is_awaited);
        let reclaimed = *self.reclaimed_rounds.get_or_insert(eviction.rounds - unfinished);
        if eviction.is_running() {
            let reclaimed_bytes = self.reclaimed_during(eviction);
            // Only space that came from elsewhere ends a round early.
            if is_awaited && gauge.with_more_stored(reclaimed_bytes.unwrap_or(0)).is_relieved() {
                evictor.submit(eviction, EvictStep::Recovered).await;
            } else if let Some(reclaimed_bytes) = reclaimed_bytes
                && gauge.usage.space().is_scarce()
                && gauge.is_progress(evictor.group.store().released_bytes())
            {
                // Trimming many queues may prolong the round, so reclaim the space of what is already deleted.
                let peak = self.reclaim(evictor, gauge, true).await?;
                let remaining = evictor
                    .disks
                    .measure(evictor.group.store())
                    .await
                    .map_or(peak, |it| it.usage.store);
                self.running =
                    Some((eviction.rounds, reclaimed_bytes + peak.saturating_sub(remaining)));
            } else {
                self.running = Some((eviction.rounds, reclaimed_bytes.unwrap_or(0)));
            }
            return Ok(None);
        }
        self.compact_for_replicas(evictor, gauge).await?;
        if !enabled
            && may_start_round(&evictor.group)
            && gauge.is_short()
            && gauge.spare_log() > 0
            && self.next_compaction_at.is_none_or(|at| at <= Instant::now())
        {
            // An unneeded log must not cause sends to be rejected.
            evictor.group.replica.shorten_log().await;
            self.next_compaction_at = Some(Instant::now() + RETRY_AFTER);
            return Ok(None);
        }
        let must_reclaim = reclaimed != eviction.rounds;
        let need = if enabled { gauge.need() } else { DiskAction::Nothing };
        if !must_reclaim && !is_awaited {
            let blocked = match need {
                DiskAction::Nothing => Some(None),
                DiskAction::OtherFiles => Some(Some(EvictionBlocked::OtherFiles)),
                DiskAction::Evict { .. } => None,
            };
            if let Some(blocked) = blocked {
                self.blocked = None;
                return Ok(blocked);
            }
        }
        if let Some((version, why, until)) = self.blocked
            && version == eviction.version
            && gauge.is_short()
            && Instant::now() < until
        {
            return Ok(enabled.then_some(why));
        }
        let started = Instant::now();
        let may_wait = !must_reclaim && !is_awaited;
        if may_wait && self.next_file_count_at.is_some_and(|at| started < at) {
            return Ok(None);
        }
        let peak =
            self.reclaim(evictor, gauge, must_reclaim || is_awaited && gauge.is_short()).await?;
        self.reclaimed_rounds = Some(eviction.rounds);
        if enabled
            && !is_awaited
            && let Some(pause) = evictor.evict_files_first().await?
        {
            self.next_file_count_at =
                Some(Instant::now() + pause.max(PAUSE_FACTOR * started.elapsed()).min(RETRY_AFTER));
            return Ok(None);
        }
        let peak = peak + self.reclaimed_during(eviction).unwrap_or(0);
        let blocked = evictor.decide(eviction, enabled, peak).await?;
        let until = Instant::now() + RETRY_AFTER.max(PAUSE_FACTOR * started.elapsed());
        self.blocked = blocked.map(|why| (eviction.version, why, until));
        Ok(blocked.filter(|_| enabled))
    }

    /// The bytes reclaimed during the latest round; `None` if no poll saw it running.
    fn reclaimed_during(&self, eviction: Eviction) -> Option<u64> {
        self.running.filter(|(round, _)| *round == eviction.rounds).map(|(_, bytes)| bytes)
    }

    /// Reclaims deleted data if the live data would fit on a full replica. A replica waits for the voters' data to
    /// shrink, and then gets a small snapshot instead of the log that filled it. On the replica itself, this ends the shortage.
    async fn compact_for_replicas(
        &mut self,
        evictor: &Evictor,
        gauge: DiskGauge,
    ) -> io::Result<()> {
        let (store, began) = (evictor.group.store(), Instant::now());
        let Some(replica) = evictor.disks.largest_full_replica() else { return Ok(()) };
        let live = gauge.usage.store.saturating_sub(store.released_bytes());
        let helps = replica.holds(live) && !replica.holds(gauge.usage.own());
        if helps && self.next_compaction_at.is_none_or(|at| at <= began) {
            self.reclaim(evictor, gauge, live < gauge.usage.store).await?;
            evictor.group.replica.shorten_log().await;
            self.next_compaction_at =
                Some(Instant::now() + RETRY_AFTER.max(PAUSE_FACTOR * began.elapsed()));
        }
        Ok(())
    }

    /// Reclaims the space that needs no deletion. Returns the store's peak size meanwhile.
    async fn reclaim(
        &mut self,
        evictor: &Evictor,
        gauge: DiskGauge,
        must_reclaim: bool,
    ) -> io::Result<u64> {
        let store = evictor.group.store();
        let stored = async || evictor.disks.measure(store).await.map_or(0, |it| it.usage.store);
        let before = stored().await;
        let task_store = store.clone();
        host::blocking(move || task_store.checkpoint()).await?;
        let peak = before.max(stored().await);
        if must_reclaim || !self.has_reclaimed || gauge.is_progress(store.released_bytes()) {
            evictor.rebuilds.reclaim().await?;
        }
        self.has_reclaimed = true;
        if gauge.is_short() && gauge.spare_log() > 0 {
            evictor.group.replica.shorten_log().await;
        }
        Ok(peak)
    }
}

/// Whether this node's disk is a reason to delete on all nodes. A replica's is not, and a node that has not yet read its own
/// membership may be one.
fn may_start_round(group: &Group) -> bool {
    group.replica.is_member(group.node_id) && !group.replica.is_replica(group.node_id)
}

/// The round that a node needs, if it needs one, or why there can be none.
pub type Forecast = Result<Option<EvictionPlan>, EvictionBlocked>;

impl Evictor {
    /// Measures again after space was reclaimed, and takes the next step. `eviction` was read before that, so the step is
    /// refused if anything was evicted in between.
    async fn decide(
        &self,
        eviction: Eviction,
        enabled: bool,
        peak: u64,
    ) -> io::Result<Option<EvictionBlocked>> {
        let Some(gauge) = self.disks.measure(self.group.store()).await else { return Ok(None) };
        let gauge = gauge.with_held_log();
        let held = gauge.usage.own();
        if let Some(awaited) = eviction.waiting.filter(|awaited| awaited.node == self.group.node_id)
        {
            let freed =
                peak.saturating_sub(gauge.usage.store).max(awaited.held.saturating_sub(held));
            if gauge.is_short() && !gauge.is_progress(freed) {
                return Ok(Some(EvictionBlocked::SpaceNotBack));
            }
            self.submit(eviction, EvictStep::Recovered).await;
            return Ok(None);
        }
        if !enabled {
            return Ok(None);
        }
        // A node that does not answer is not waited for: this one has reclaimed its own share of that round.
        let awaited = eviction.waiting.and_then(|awaited| self.disks.of(awaited.node));
        if awaited.is_some() && gauge.is_short() {
            return Ok(Some(EvictionBlocked::SpaceNotBack));
        }
        match self.plan(gauge, eviction).await? {
            Ok(Some(EvictionPlan { before_ms, messages, bytes })) => {
                let begin = EvictStep::Begin { before_ms, node: self.group.node_id, held };
                if self.submit(eviction, begin).await {
                    tracing::warn!(
                        messages,
                        bytes,
                        before_ms,
                        "this node's disk is nearly full: evicting the oldest messages on all nodes"
                    );
                }
                Ok(None)
            }
            Ok(None) => Ok(None),
            Err(blocked) => Ok(Some(blocked)),
        }
    }

    /// The disk usage without unreferenced files (unsent, or about to be deleted), and the unsent files that may be
    /// evicted.
    async fn without_unreferenced(
        &self,
        gauge: DiskGauge,
    ) -> io::Result<(DiskGauge, Vec<(FileId, u64)>)> {
        let (store, stored) = (self.group.store().clone(), self.files.measured_bytes());
        if stored == 0 || !gauge.is_short() {
            return Ok((gauge, Vec::new()));
        }
        let now_ms = self.clock_check.settles_at_ms(&store);
        let space = host::blocking(move || store.view(|view| view.file_space(now_ms))).await?;
        Ok((gauge.with_less_stored(stored.saturating_sub(space.held)), space.idle))
    }

    /// Evicts unsent files. Returns a pause if it did, or if messages are not what fills the disk.
    async fn evict_files_first(&self) -> io::Result<Option<Duration>> {
        let Some(gauge) =
            self.disks.measure(self.group.store()).await.map(DiskGauge::with_held_log)
        else {
            return Ok(None);
        };
        let DiskAction::Evict { target_bytes, .. } = gauge.need() else { return Ok(None) };
        let (held, idle) = self.without_unreferenced(gauge).await?;
        if self.evict_unsent(idle, target_bytes).await {
            return Ok(Some(REMOVAL_TIMEOUT));
        }
        Ok((gauge.is_short() && !held.is_short()).then_some(POLL_INTERVAL))
    }

    /// Evicts the oldest of these files, up to `target_bytes` bytes. Returns whether there were any.
    async fn evict_unsent(&self, idle: Vec<(FileId, u64)>, mut target_bytes: u64) -> bool {
        let mut files = Vec::new();
        for (id, bytes) in idle.into_iter().filter(|(_, bytes)| *bytes > 0) {
            files.extend((target_bytes > 0).then_some(id));
            target_bytes = target_bytes.saturating_sub(bytes);
        }
        for batch in files.chunks(FILES_PER_STEP) {
            // Reading all files takes time, in which space may have returned.
            let gauge = self.disks.measure(self.group.store()).await.map(DiskGauge::with_held_log);
            if !gauge.is_some_and(|it| matches!(it.need(), DiskAction::Evict { .. })) {
                break;
            }
            let command = Command::File(FileCommand::EvictUnsent { files: batch.to_vec() });
            if self.submitter.submit(command, self.group.deadline(TIMEOUT)).await.is_err() {
                return false;
            }
            tracing::warn!(
                files = batch.len(),
                "this node's disk is nearly full: evicted unsent files"
            );
        }
        !files.is_empty()
    }

    async fn plan(&self, gauge: DiskGauge, eviction: Eviction) -> io::Result<Forecast> {
        let (gauge, _) = self.without_unreferenced(gauge).await?;
        let (target_bytes, min_bytes) = match gauge.need() {
            DiskAction::Nothing => return Ok(Ok(None)),
            DiskAction::OtherFiles => return Ok(Err(EvictionBlocked::OtherFiles)),
            DiskAction::Evict { target_bytes, min_bytes } => {
                (gauge.usage.without_search(target_bytes), gauge.usage.without_search(min_bytes))
            }
        };
        let store = self.group.store().clone();
        let Some(newest_ms) = eviction.old_enough_ms(self.clock_check.settles_at_ms(&store)) else {
            return Ok(Err(EvictionBlocked::TooFewMessages));
        };
        let survey = move || {
            let mut survey = EvictionSurvey::new(target_bytes, newest_ms.min(store.now_ms()));
            while !survey.has_ended() {
                store.view(|view| view.survey(&mut survey))?;
            }
            Ok::<_, Fault>(survey.plan(target_bytes).or_else(|| survey.plan(min_bytes)))
        };
        Ok(host::blocking(survey).await?.map(Some).ok_or(EvictionBlocked::TooFewMessages))
    }

    /// Returns whether the step was committed. If not, the next poll decides again.
    async fn submit(&self, eviction: Eviction, step: EvictStep) -> bool {
        let command = Command::Evict { version: eviction.version, step };
        self.submitter.submit(command, self.group.deadline(TIMEOUT)).await.is_ok()
    }

    /// What this node would have evicted now if eviction were enabled with this minimum age, in milliseconds. Writes a
    /// checkpoint if the disk is nearly full, and changes nothing else.
    pub(crate) async fn would_evict(&self, min_age_ms: u64) -> io::Result<Forecast> {
        let store = self.group.store().clone();
        if !may_start_round(&self.group) {
            return Ok(Ok(None));
        }
        if self.disks.measure(&store).await.is_some_and(|it| it.usage.space().is_scarce()) {
            host::blocking(move || store.checkpoint()).await?;
        }
        let Some(mut gauge) = self.disks.measure(self.group.store()).await else {
            return Ok(Ok(None));
        };
        // A real round would reclaim these first.
        gauge.usage.log -= gauge.spare_log();
        gauge.usage.store = gauge.usage.store.saturating_sub(self.group.store().released_bytes());
        self.plan(gauge, Eviction { min_age_ms, ..Eviction::default() }).await
    }
}

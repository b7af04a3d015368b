//! Scheduled backups, which the leader makes, one at a time.
//!
//! This file decides when to poll the destination, and [`round`] what to save there. [`destination`] tests a new
//! schedule, and [`health`] reports its status. Uploaded files follow in [`backlog`], and return through [`recovery`].
//! [`standby`] keeps the other nodes able to take over.

mod needs;
mod destination;
mod health;
mod round;
mod backlog;
mod recovery;
mod holds;
mod admin;
mod standby;
mod repair;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use crate::needs::Core;
use crate::needs::errors::bad_request;
use anyhow::anyhow;
use futures_util::FutureExt as _;
use roost_api::backups::BackupHealth;
use roost_backups::{Location, Outcome, Schedule, Tip, schedule_key};
use roost_cluster::ErasureWait;
use roost_cluster::jobs::{self, Job};
use roost_config::quote::remote_error;
use roost_protocol::ErrorBody;
use roost_storage::files::bucket::Destination;
use roost_storage::retention::erasure::Obstacle;
use tokio::time::Instant;

use self::round::Round;
use crate::needs::outbound::BUCKET;
use crate::needs::settings::{keep, read};

pub use self::standby::{KEY_PREFIX, SavedDestination};

/// A node's part in backups.
pub struct ScheduledBackups {
    core: Arc<Core>,
    /// Held while a backup is moved to its destination, so that a shutdown can wait for the abort.
    uploading: tokio::sync::Mutex<()>,
    /// How far a restored node is with its files.
    restoring: parking_lot::Mutex<Option<roost_api::Warning>>,
    /// Why this node could not make backups, or restore them.
    backup_risks: parking_lot::Mutex<Vec<roost_api::Warning>>,
}

impl ScheduledBackups {
    /// It starts no job.
    pub fn new(core: Arc<Core>) -> Arc<Self> {
        Arc::new(Self {
            core,
            uploading: Default::default(),
            restoring: Default::default(),
            backup_risks: Default::default(),
        })
    }
}

impl Deref for ScheduledBackups {
    type Target = Core;

    fn deref(&self) -> &Core {
        &self.core
    }
}

/// Poll interval for leadership and due backups.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The longest pause after a full backup failed, and between two rounds that save an idle log.
const MAX_ROUND_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// The minimum interval between rounds that run early to free deleted files.
const MIN_EARLY_ROUND_INTERVAL: Duration = Duration::from_secs(30);

/// Makes backups while this node leads, and keeps the metrics current.
pub fn start(service: &Arc<ScheduledBackups>) {
    let job = |name| Job::every(name, POLL_INTERVAL).and_on(service.hub().settings_changed());
    service.jobs.spawn(job("backup_metrics"), Arc::clone(service), |it| health::follow(it).boxed());
    // At a shutdown it aborts its upload. Writing or uploading a whole backup is one step.
    let backups = job("backups").on_leader().finishes_step().limit_minutes(12 * 60);
    service.jobs.spawn(backups, Arc::clone(service), |it| run(it).boxed());
    backlog::Lane::ALL.into_iter().for_each(|lane| lane.start(service));
    recovery::start(service);
    standby::start(service);
}

async fn run(service: &Arc<ScheduledBackups>) {
    let mut scheduler: Option<Scheduler> = None;
    let mut stalled_since: Option<Instant> = None;
    let mut wait = POLL_INTERVAL;
    while jobs::tick_after(wait).await {
        let schedule = read::<Schedule>(service, schedule_key()).await.ok().flatten();
        let is_stalled = schedule.as_ref().is_some_and(|schedule| {
            let fails = |it: &Scheduler| it.is_failing && it.schedule == *schedule;
            schedule.paused.is_some() || scheduler.as_ref().is_some_and(fails)
        });
        stalled_since = is_stalled.then(|| stalled_since.unwrap_or_else(Instant::now));
        if let Some(schedule) = &schedule {
            let stalled = stalled_since.map_or(Duration::ZERO, |since| since.elapsed());
            // The next poll retries.
            let _ = Box::pin(holds::update_log_hold(service, schedule, stalled)).await;
        }
        let schedule = schedule.filter(|schedule| schedule.paused.is_none());
        // A changed schedule is tried at once: the change may be the fix.
        if scheduler.as_ref().map(|scheduler| &scheduler.schedule) != schedule.as_ref() {
            scheduler = schedule.and_then(Scheduler::new);
            service.health().of(BUCKET, "").reset();
            if scheduler.as_ref().is_none_or(|it| it.schedule.log_ms.is_none()) {
                service.cluster().keep_for_backup(None);
            }
        }
        wait = match &mut scheduler {
            Some(scheduler) => Box::pin(scheduler.step(service)).await,
            None => POLL_INTERVAL,
        };
    }
    if scheduler.is_some() && !service.is_stopping() {
        service.health().of(BUCKET, "").reset();
        service.cluster().keep_for_backup(None);
    }
}

/// The leader's state for one schedule.
struct Scheduler {
    schedule: Schedule,
    to: String,
    location: Option<Location>,
    next_round: Instant,
    /// No full backup is tried before this.
    retry_at: Instant,
    /// No round runs early before this time.
    next_early_round_at: Instant,
    /// The erasure for which a round was last brought forward: the previous pass's time, and the request's.
    expedited_erasure: Option<(Option<u64>, Option<u64>)>,
    /// Whether the last round saved nothing.
    is_failing: bool,
    /// Until this time, a log that has nothing new is not saved.
    may_skip_until: Instant,
    /// The log's last index when it last had nothing new.
    idle_at: Option<u64>,
}

impl Scheduler {
    fn new(schedule: Schedule) -> Option<Self> {
        let (to, now) = (schedule.to.clone()?, Instant::now());
        Some(Self {
            schedule,
            to,
            location: None,
            next_round: now,
            retry_at: now,
            next_early_round_at: now,
            expedited_erasure: None,
            is_failing: false,
            may_skip_until: now,
            idle_at: None,
        })
    }

    /// Runs any due backup. Returns the delay until the next step.
    async fn step(&mut self, service: &Arc<ScheduledBackups>) -> Duration {
        let now = Instant::now();
        let may_retry = now >= self.retry_at;
        let is_early = self.schedule.log_ms.is_some()
            && now >= self.next_early_round_at
            && (self.delays_erasure(service) || holds::holds_too_much_space(service).await);
        let is_due = may_retry && self.is_due(service).await;
        if is_early || is_due || now >= self.next_round {
            let every = self.schedule.log_ms.map_or(MAX_ROUND_INTERVAL, Duration::from_millis);
            self.next_round = now + every.min(Duration::from_millis(self.schedule.every_ms));
            let may_skip = !(is_early || is_due || self.is_failing) && now < self.may_skip_until;
            if !may_skip || self.idle_at != Some(service.cluster().applied()) {
                self.round(service, may_retry, may_skip).await;
            }
        }
        if is_early {
            self.next_early_round_at = Instant::now() + MIN_EARLY_ROUND_INTERVAL;
        }
        POLL_INTERVAL.min(self.next_round.saturating_duration_since(Instant::now()))
    }

    /// Whether an erasure has begun to wait for the log, which stays until it is saved.
    fn delays_erasure(&mut self, service: &Core) -> bool {
        let status = service.cluster().erasure();
        let pass = (status.erased_before_ms, status.setting.requested_ms);
        status.wait == Some(ErasureWait::For(Obstacle::Log))
            && self.expedited_erasure.replace(pass) != Some(pass)
    }

    /// Whether the cluster knows of no recent full backup to this destination.
    async fn is_due(&self, service: &Core) -> bool {
        // `about()` returns the metadata key under which a type is stored.
        let last = read::<Outcome>(service, Outcome::about()).await.ok().flatten();
        last.is_none_or(|last| {
            let age_ms = service.cluster().unix_ms().abs_diff(last.at_ms);
            last.name.is_none() || last.to != self.to || age_ms >= self.schedule.every_ms
        })
    }

    async fn round(&mut self, service: &Arc<ScheduledBackups>, may_retry: bool, may_skip: bool) {
        // Without a majority this node leads no longer, and could record nothing.
        if service.cluster().read_barrier(service.deadline()).await.is_err() {
            self.next_round = Instant::now() + POLL_INTERVAL;
            return;
        }
        let (is_due, began_ms) = (self.is_due(service).await, service.cluster().unix_ms());
        self.is_failing = true;
        let begin_round = async {
            let location = self.location.clone().map_or_else(|| Location::parse(&self.to), Ok)?;
            self.location = Some(location.clone());
            Round::begin(service, &self.schedule, destination::with_space_guard(service, location))
                .await
        };
        let full = match begin_round.await {
            Ok(mut round) => {
                if let Some(part) = round.save_part(may_skip).await.transpose() {
                    self.may_skip_until = Instant::now() + MAX_ROUND_INTERVAL;
                    self.is_failing = part.is_err();
                    self.report(service, true, service.cluster().unix_ms(), part).await;
                }
                self.idle_at = round.idle_at;
                self.is_failing &= self.idle_at.is_none();
                if !(may_retry && (is_due || round.needs_full())) {
                    return;
                }
                round.save_full(began_ms).await
            }
            Err(why) if self.schedule.log_ms.is_some() && !(is_due && may_retry) => {
                self.report(service, true, began_ms, Err(why)).await;
                return;
            }
            Err(why) => Err(why),
        };
        let is_saved = full.is_ok();
        self.is_failing &= !is_saved;
        if !(self.report(service, false, began_ms, full).await && is_saved) {
            let pause = MAX_ROUND_INTERVAL.min(Duration::from_millis(self.schedule.every_ms));
            self.retry_at = Instant::now() + pause;
        }
    }

    /// Logs and records an outcome; returns whether it is recorded.
    async fn report(
        &self,
        service: &Core,
        is_incremental: bool,
        at_ms: u64,
        saved: anyhow::Result<Tip>,
    ) -> bool {
        let (name, upto, error) = match saved {
            Ok(saved) => (Some(saved.name), Some(saved.upto), None),
            Err(_) if service.is_stopping() => return false,
            Err(why) => (None, None, Some(why)),
        };
        let error = error.map(|why| remote_error(&format!("{why:#}")));
        match (&name, &error) {
            (Some(_), None) if is_incremental => {}
            (Some(name), _) => tracing::info!("created the backup {name}"),
            (None, why) => {
                let what =
                    if is_incremental { "the log backup failed" } else { "the backup failed" };
                tracing::error!("{what}: {}", why.as_ref().map_or("", String::as_str));
            }
        }
        let (node, to) = (service.cluster().node_id(), self.to.clone());
        let key = if is_incremental { Outcome::about_part() } else { Outcome::about() };
        keep(service, key, Some(&Outcome { at_ms, node, to, name, error, upto })).await.is_ok()
    }
}

/// Converts a cluster error into a backup error.
fn refused(ErrorBody { message, .. }: ErrorBody) -> anyhow::Error {
    anyhow!(message)
}

impl ScheduledBackups {
    /// Refuses a bucket whose files the running schedule must not copy.
    pub async fn admit_bucket(&self, at: &Destination) -> Result<(), ErrorBody> {
        destination::admit_bucket(self, at).await.map_err(|why| bad_request(why.to_string()))
    }

    /// The schedule's health; `None` without a schedule, or while the store can't be read.
    pub fn schedule_health(&self) -> Option<BackupHealth> {
        health::health(self)
    }

    /// What the operator must know about backups, and about a restore that has not ended.
    pub fn warnings(&self) -> Vec<roost_api::Warning> {
        let known = recovery::warning(self).into_iter().chain(health::warning(self));
        known.chain(self.backup_risks.lock().clone()).collect()
    }

    /// At a shutdown, lets a backup abort its upload.
    pub async fn await_abort(&self) {
        drop(tokio::time::timeout(roost_backups::ABORT_GRACE, self.uploading.lock()).await);
    }
}

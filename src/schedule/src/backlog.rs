//! Background jobs that copy the uploaded files of saved backups, and then prune old backups.
//!
//! The manifests at the destination list the remaining work. A replicated record wakes the leader's job, and makes the
//! status visible on every node.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::FutureExt as _;
use roost_api::backups::BackupHold;
use roost_backups::{
    Completion, DRAFT, Location, Name, Outcome, Record, SCHEDULED, Schedule, Scratch, name_files,
    prune_files, schedule_key,
};
use roost_cluster::jobs::{self, Job};
use roost_config::quote::remote_error;
use roost_protocol::ErrorBody;
use roost_storage::model::SettingId;
use roost_storage::store::MetadataKey;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{
    MAX_ROUND_INTERVAL, POLL_INTERVAL, ScheduledBackups, destination, holds, refused, round,
};
use crate::needs::Core;
use crate::needs::settings::change::change;
use crate::needs::settings::{keep, read, stored};

/// How long a round waits for its files, so that a small backup is complete when it is reported.
const COPY_WAIT: Duration = Duration::from_secs(3);

/// A queue of copy work with its own job, so that new files do not wait for a full backup's initial copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Full,
    Log,
}

/// A lane's pending work.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Backlog {
    pub(super) to: String,
    /// The newest backup file with pending work.
    pub(super) name: String,
    /// Whether files remain to be copied; otherwise only pruning is left.
    pub(super) lacks_files: bool,
    /// The log entries whose files it needs, and for a full backup the ID of their hold.
    pub(super) entries: BackupHold,
    pub(super) hold: u32,
    pub(super) since_ms: u64,
    pub(super) error: Option<String>,
}

impl Backlog {
    /// Describes missing or failed work.
    pub(super) fn problem(&self) -> Option<String> {
        let files_pending = || {
            format!("{} has its messages, but its uploaded files are still being copied", self.name)
        };
        self.error.clone().or_else(|| self.lacks_files.then(files_pending))
    }
}

impl Lane {
    pub(super) const ALL: [Self; 2] = [Self::Full, Self::Log];

    fn name(self) -> &'static str {
        if self == Self::Full { "backup_files" } else { "backup_log_files" }
    }

    fn metadata_key(self) -> MetadataKey {
        MetadataKey::Setting(SettingId::new(self.name().replace('_', "-")).expect("a short name"))
    }

    /// Its backlog at a schedule's destination. A restored cluster does not take over the old one's.
    pub(super) fn backlog(self, service: &Core, schedule: &Schedule) -> Option<Backlog> {
        let (backlog, record): (Backlog, Record) = (
            stored(service, &self.metadata_key()).ok()??,
            // `about()` returns the metadata key under which a type is stored.
            stored(service, &Record::about()).ok()??,
        );
        let is_own = Name::parse(&backlog.name)?.cluster() == record.cluster?;
        Some(backlog).filter(|it| is_own && schedule.to.as_ref() == Some(&it.to))
    }

    /// Adds a backup, and gives the job a moment to complete it.
    pub(super) async fn add(
        self,
        service: &Core,
        schedule: &Schedule,
        mut new: Backlog,
    ) -> anyhow::Result<()> {
        let old = self.backlog(service, schedule).filter(|it| it.lacks_files && new.lacks_files);
        let until = Instant::now() + if old.is_none() { COPY_WAIT } else { Duration::ZERO };
        if let Some(old) = old {
            (new.entries.after, new.since_ms, new.error) =
                (old.entries.after, old.since_ms, old.error);
        }
        self.edit(service, |it| *it = Some(new.clone())).await?;
        while Instant::now() < until
            && self.backlog(service, schedule).is_some_and(|it| it.error.is_none())
        {
            sleep(COPY_WAIT / 100).await;
        }
        Ok(())
    }

    async fn edit(self, service: &Core, edit: impl Fn(&mut Option<Backlog>)) -> anyhow::Result<()> {
        let edited = change(service, self.metadata_key(), |backlog| {
            edit(backlog);
            Ok::<_, ErrorBody>(())
        });
        edited.await.map_err(refused)
    }

    pub(super) fn start(self, service: &Arc<ScheduledBackups>) {
        let job = Job::every(self.name(), POLL_INTERVAL)
            .and_on(service.hub().settings_changed())
            .on_leader()
            .limit_minutes(12 * 60);
        service.jobs.spawn(job, (self, service.clone()), |(lane, it)| lane.run(it).boxed());
    }

    async fn run(self, service: &Core) {
        let active = || {
            stored::<Schedule>(service, &schedule_key())
                .ok()
                .flatten()
                .filter(|it| it.paused.is_none())
        };
        let (mut last_attempt, mut retry_at, mut pause) = (None, Instant::now(), POLL_INTERVAL);
        while jobs::tick().await {
            let Some((backlog, schedule)) =
                active().and_then(|it| Some((self.backlog(service, &it)?, it)))
            else {
                continue;
            };
            let task = Some((backlog.name.clone(), schedule.clone()));
            if last_attempt == task && Instant::now() < retry_at {
                continue;
            }
            let is_outdated = async {
                while jobs::is_wanted() && active().as_ref() == Some(&schedule) {
                    sleep(Duration::from_secs(1)).await;
                }
            };
            let done = tokio::select! {
                done = Box::pin(self.copy_and_prune(service, &schedule, &backlog)) => done,
                () = is_outdated => continue,
                () = self.renew_hold(service, &schedule) => continue,
            };
            let error = done.err().map(|why| remote_error(&format!("{why:#}")));
            error
                .iter()
                .filter(|_| error != backlog.error)
                .for_each(|why| tracing::error!("{why}"));
            (last_attempt, retry_at) = (task, Instant::now() + pause);
            pause = if error.is_some() {
                MAX_ROUND_INTERVAL.min(pause + pause / 4)
            } else {
                POLL_INTERVAL
            };
            let record = self.edit(service, |current| match current {
                Some(current) if error.is_some() => current.error.clone_from(&error),
                // More was saved meanwhile.
                Some(current) if current.name != backlog.name => {
                    current.entries.after = current.entries.after.and(backlog.entries.upto);
                    (current.since_ms, current.error) = (service.cluster().unix_ms(), None);
                }
                _ => *current = None,
            });
            jobs::report(record.await);
        }
    }

    /// Keeps the files of the newest full backup. The [log's hold](holds::update_log_hold) is the scheduler's.
    async fn renew_hold(self, service: &Core, schedule: &Schedule) {
        loop {
            sleep(holds::RENEW_INTERVAL).await;
            self.hold(service, schedule).await;
        }
    }

    async fn hold(self, service: &Core, schedule: &Schedule) {
        if let Some(it) =
            self.backlog(service, schedule).filter(|it| self == Self::Full && it.lacks_files)
        {
            // If the hold fails, the copy detects any missing file.
            let _ = holds::set_running(service, it.hold, Some(it.entries)).await;
        }
    }

    async fn copy_and_prune(
        self,
        service: &Core,
        schedule: &Schedule,
        backlog: &Backlog,
    ) -> anyhow::Result<()> {
        let (location, newest) = (
            destination::location(service, &backlog.to)?,
            Name::parse(&backlog.name).context("an invalid name")?,
        );
        // The backup is in the previous leader's local directory, so this leader starts a new chain.
        if !location.catalog().await?.files().contains(&newest) {
            return Ok(());
        }
        if backlog.lacks_files {
            self.hold(service, schedule).await;
            let is_complete = self.copy(service, schedule, &location, &newest).await?;
            if self == Self::Log {
                return Ok(());
            }
            self.edit(service, |current| {
                current.iter_mut().for_each(|it| it.lacks_files &= it.name != backlog.name);
            })
            .await?;
            holds::set_running(service, backlog.hold, None).await.map_err(refused)?;
            if !is_complete {
                // Clearing the outcome triggers another full backup. No complete backup is pruned for this incomplete
                // one.
                return keep::<Outcome>(service, Outcome::about(), None).await.map_err(refused);
            }
        }
        prune(service, schedule, &location, &newest).await.context("older backups were not removed")
    }

    /// Returns whether none of the newest backup's files was deleted before it was copied.
    async fn copy(
        self,
        service: &Core,
        schedule: &Schedule,
        location: &Location,
        newest: &Name,
    ) -> anyhow::Result<bool> {
        let error_context = || format!("{} has its messages, but lacks files", newest.text);
        destination::check_files(service, schedule).await.with_context(error_context)?;
        let record: Record =
            read(service, Record::about()).await.map_err(refused)?.unwrap_or_default();
        let key = schedule.encrypt.then(|| destination::key(service, &record)).transpose()?;
        let scratch = &Scratch::new(&destination::temp_folder(service)?)?;
        let fetch = &|name, part, after| {
            service
                .cluster()
                .part_to_save(name, part, after)
                .map(|read| holds::found(read).map_err(refused))
                .boxed()
        };
        let completion =
            Completion { place: location, key: key.as_ref(), scratch, fetch, rereads: false };
        let mut done = completion
            .run(&|it| it.cluster() == newest.cluster() && it.is_part == (self == Self::Log))
            .await?;
        done.retain(|(_, gaps)| !gaps.deleted.is_empty());
        for (name, gaps) in &done {
            tracing::warn!(
                "{} lacks files that were deleted before they were copied: {}",
                name.text,
                name_files(&gaps.deleted)
            );
        }
        Ok(done.iter().all(|(name, _)| name != newest))
    }
}

/// Removes the schedule's oldest chains, by the schedule and the files as they are now. Only complete backups count as kept.
async fn prune(
    service: &Core,
    schedule: &Schedule,
    location: &Location,
    new: &Name,
) -> anyhow::Result<()> {
    let (catalog, cluster) = (round::list(service, location).await?, new.cluster());
    if !catalog.files().contains(new) {
        bail!("the destination does not list {}", new.text);
    }
    let current = read::<Schedule>(service, schedule_key()).await.map_err(refused)?;
    let Some(current) =
        current.filter(|current| current.to == schedule.to && current.paused.is_none())
    else {
        return Ok(());
    };
    let incomplete = catalog
        .incomplete()
        .iter()
        .filter(|it| !it.is_part && it.cluster() == cluster && it.time_ms >= new.time_ms)
        .count();
    let lineage = service.cluster().store().lineage();
    let expired = catalog.expired(
        cluster,
        |mark| lineage.has_issued(mark),
        usize::try_from(current.keep)? + incomplete,
    );
    // A node was killed while it copied these.
    let drafts = catalog.others().iter().filter(|name| {
        let draft = name.strip_suffix(DRAFT).and_then(Name::parse);
        draft.is_some_and(|it| it.cluster() == cluster && it.time_ms < new.time_ms)
    });
    let labels = catalog.others().iter().filter(|name| {
        let backup = name.strip_suffix(SCHEDULED).and_then(Name::parse);
        backup.is_some_and(|it| {
            it.cluster() == cluster && (expired.contains(&&it) || !catalog.files().contains(&it))
        })
    });
    let names = expired.iter().map(|file| &file.text).chain(drafts).chain(labels);
    let names: Vec<&str> = names.map(String::as_str).collect();
    for name in &names {
        location.remove(name).await?;
    }
    prune_files(location, (cluster, new.time_ms), &names, &destination::temp_folder(service)?).await
}

//! Keeps every node able to continue and to restore the backups, so that the loss of one node loses none of them.
//!
//! A node fetches the backup key from a peer, tests the destination, and records it outside its store for `roost recover`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::FutureExt as _;
use roost_api::Warning;
use roost_backups::{KEY_FILE, Key, Location, Outcome, Record, Schedule, schedule_key};
use roost_cluster::host;
use roost_cluster::jobs::{self, Job};
use roost_config::keys::replace;
use roost_config::quote::remote_error;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::{ScheduledBackups, destination, round};
use crate::needs::Core;
use crate::needs::settings::stored;

/// Precedes a backup key's fingerprint when a peer is asked for it.
pub const KEY_PREFIX: &str = "backup:";
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The poll interval while something is wrong.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a test of the destination that passed, and after one that failed.
const PROBE_INTERVALS: [Duration; 2] = [Duration::from_secs(24 * 60 * 60), POLL_INTERVAL];

/// Where a cluster saves its backups. A node keeps this in a file, in case its store does not open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedDestination {
    version: u32,
    /// The schedule's destination.
    pub to: String,
    /// The cluster's ID in the names of its backups.
    pub cluster: Option<String>,
}

impl SavedDestination {
    const FILE: &str = "backups.json";

    /// The record of a destination.
    pub fn new(to: String, cluster: Option<String>) -> Self {
        Self { version: 1, to, cluster }
    }

    /// Reads a data directory's record.
    pub fn read(data: &Path) -> Option<Self> {
        serde_json::from_str(&roost_config::read_text(&data.join(Self::FILE)).ok()?).ok()
    }

    fn write(record: Option<&Self>, data: &Path) -> anyhow::Result<()> {
        match record {
            _ if Self::read(data).as_ref() == record => {}
            Some(record) => replace(&data.join(Self::FILE), &serde_json::to_vec(record)?)?,
            None => std::fs::remove_file(data.join(Self::FILE))?,
        }
        Ok(())
    }
}

pub(super) fn start(service: &Arc<ScheduledBackups>) {
    let job = Job::every("backup_standby", POLL_INTERVAL).and_on(service.hub().settings_changed());
    service.jobs.spawn(job.limit_minutes(30), Arc::clone(service), |it| run(it).boxed());
}

/// The last test of a destination.
struct Probe {
    to: String,
    failure: Option<String>,
    next_at: Instant,
}

async fn run(service: &ScheduledBackups) {
    let (mut probe, mut pause) = (None, RETRY_INTERVAL);
    while jobs::tick_after(pause).await {
        // There is no state to read while a snapshot is installed.
        let risks = Box::pin(check(service, &mut probe)).await;
        pause =
            if risks.as_ref().is_some_and(Vec::is_empty) { POLL_INTERVAL } else { RETRY_INTERVAL };
        if let Some(risks) = risks {
            *service.backup_risks.lock() = risks;
        }
    }
}

async fn check(service: &Core, probe: &mut Option<Probe>) -> Option<Vec<Warning>> {
    let schedule = stored::<Schedule>(service, &schedule_key()).ok()?.unwrap_or_default();
    // `about()` returns the metadata key under which a type is stored.
    let record = stored::<Record>(service, &Record::about()).ok()?.unwrap_or_default();
    let cluster = record.cluster(&service.cluster().store().lineage());
    let saved = schedule.to.clone().map(|to| SavedDestination::new(to, cluster));
    if let Some(data) = service.options.data.clone() {
        let write = move || SavedDestination::write(saved.as_ref(), &data);
        host::run_blocking(write).await.ok().and_then(jobs::report);
    }
    let shared = share_key(service, record.key).await;
    let Some(to) = schedule.to.filter(|_| schedule.paused.is_none()) else {
        return Some(Vec::new());
    };
    let mut risks = Vec::new();
    if let (Err(why), true) = (shared, schedule.encrypt) {
        let message = format!("it could neither make nor restore the encrypted backups: {why:#}");
        let action =
            format!("Start a node that has the schedule's {KEY_FILE}, or copy that file here");
        risks.push(Warning::new("backup_key_missing", message, &action, true));
    }
    // The leader's own backups are its test.
    if !service.leads() && !service.cluster().is_replica(service.node_id()) {
        risks.extend(check_destination(service, to, probe).await);
    }
    Some(risks)
}

/// Fetches the cluster's key if this node has none. Records this node's key if the cluster has none.
async fn share_key(service: &Core, expected: Option<String>) -> anyhow::Result<()> {
    let file = destination::keys_folder(service)?.join(KEY_FILE);
    let path = file.clone();
    let own = host::run_blocking(move || path.exists().then(|| Key::read(&path))).await?;
    match (own.transpose()?.as_ref().map(Key::fingerprint), expected) {
        (None, None) => {}
        // `roost backup --encrypt` made it.
        (Some(own), None) if service.cluster().is_ready() => {
            round::update(service, |record| record.key = record.key.take().or(Some(own.clone())))
                .await?;
        }
        (Some(own), expected) => {
            ensure!(
                expected.is_none_or(|it| it == own),
                "{} holds a different key",
                file.display()
            );
        }
        (None, Some(expected)) => {
            let text =
                service.cluster().fetch_authority_key(format!("{KEY_PREFIX}{expected}")).await;
            let is_expected =
                |text: &String| Key::parse(text).is_some_and(|it| it.fingerprint() == expected);
            let text = text.filter(is_expected).map(Zeroizing::new);
            let text =
                text.with_context(|| format!("it has no {KEY_FILE}, and no peer gives it one"))?;
            // A key that has appeared meanwhile may have encrypted a backup.
            let write =
                move || if file.exists() { Ok(()) } else { replace(&file, text.as_bytes()) };
            host::run_blocking(write).await??;
            tracing::info!("received the backup key from a peer");
        }
    }
    Ok(())
}

async fn check_destination(
    service: &Core,
    to: String,
    probe: &mut Option<Probe>,
) -> Option<Warning> {
    let location = Location::parse(&to);
    let folder = location.as_ref().ok().and_then(|it| it.folder()).map(Path::to_owned);
    if probe.as_ref().is_none_or(|it| it.to != to || it.next_at <= Instant::now()) {
        let result = async { location?.probe().await }.await;
        // The warning below reports it.
        service.health().of(crate::needs::outbound::BUCKET, "").reset();
        let failure = result.err().map(|why| remote_error(&format!("{why:#}")));
        let next_at = Instant::now() + PROBE_INTERVALS[usize::from(failure.is_some())];
        *probe = Some(Probe { to: to.clone(), failure, next_at });
    }
    if let Some(why) = &probe.as_ref()?.failure {
        let message = format!("it could not make backups as the leader: {why}");
        let action = "Give this node the same access to the destination as the others";
        return Some(Warning::new("backup_destination_unusable", message, action, true));
    }
    let last = stored::<Outcome>(service, &Outcome::about()).ok()??;
    let file = folder?.join(last.name.filter(|_| last.to == to && last.node != service.node_id())?);
    let is_shared = host::run_blocking(move || file.exists()).await.ok()?;
    let message =
        format!("it does not see the newest backup in {to}: that is lost with node {}", last.node);
    let action =
        "Use a bucket or a directory that all nodes share, or copy the files off that machine";
    (!is_shared).then(|| Warning::new("backup_not_shared", message, action, false))
}

//! Brings files back from backups: all of them after a restore, and lost ones from the schedule's destination.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use futures_util::FutureExt as _;
use roost_api::Warning;
use roost_backups::{
    FileReader, FileSource, KEY_FILE, Key, Location, Name, Record, SavedFiles, Schedule,
    name_files, schedule_key,
};
use roost_cluster::jobs::{self, Job};
use roost_cluster::{NodeId, host, share_after};
use roost_config::quote::remote_error;
use roost_protocol::ErrorBody;
use tokio::time::Instant;

use super::{POLL_INTERVAL, ScheduledBackups, destination, refused};
use crate::needs::Core;
use crate::needs::files::store::restoring_node;
use crate::needs::settings::change::change;
use crate::needs::settings::stored;

/// Maximum retry delay.
const MAX_PAUSE: Duration = Duration::from_secs(5 * 60);

pub(super) fn start(service: &Arc<ScheduledBackups>) {
    // Register the source before any download needs it. If this fails, the job reports the error.
    drop(open_restore_source(service));
    let job = Job::every("file_recovery", POLL_INTERVAL).and_on(service.hub().settings_changed());
    service.jobs.spawn(job.limit_minutes(60), Arc::clone(service), |it| run(it).boxed());
}

/// The backups that this node was restored from, while it needs them.
fn open_restore_source(service: &Core) -> anyhow::Result<Option<Arc<FileReader>>> {
    let Some(source) = service.options.data.as_deref().map_or(Ok(None), FileSource::read)? else {
        return Ok(None);
    };
    let reader =
        Arc::new(source.open(service.cluster().store(), &destination::temp_folder(service)?)?);
    service.cluster().use_backups(Some(reader.clone()));
    Ok(Some(reader))
}

async fn run(service: &ScheduledBackups) {
    let mut pause = Duration::from_secs(1);
    while let Err(why) = Box::pin(finish_restore(service)).await {
        let action = "Keep the backups and this node's access to them; it retries. `roost file remove` gives up a file that they lack";
        let message = format!("cannot restore all files: {}", remote_error(&format!("{why:#}")));
        tracing::warn!("{message}");
        *service.restoring.lock() = Some(Warning::new("files_restoring", message, action, true));
        jobs::tick_after(pause).await;
        pause = MAX_PAUSE.min(pause + pause / 2);
    }
    *service.restoring.lock() = None;
    service.cluster().use_backups(None);
    let mut active_source = None;
    loop {
        let source = scheduled_source(service);
        if source != active_source {
            // The schedule reports a destination that cannot be opened.
            let open = |it: &FileSource| {
                it.open(service.cluster().store(), &destination::temp_folder(service).ok()?).ok()
            };
            service
                .cluster()
                .use_backups(source.as_ref().and_then(open).map(|it| Arc::new(it) as _));
            active_source = source;
        }
        jobs::tick().await;
    }
}

async fn finish_restore(service: &ScheduledBackups) -> anyhow::Result<()> {
    let (Some(reader), Some(data)) = (open_restore_source(service)?, &service.options.data) else {
        return forget_node(service, service.node_id()).await.map_err(refused);
    };
    if restoring_node(service) != Some(service.node_id()) {
        let claim = |node: &mut Option<NodeId>| Ok(node.replace(service.node_id()));
        change(service, FileSource::about_node(), claim).await.map_err(refused)?;
    }
    let (cluster, mut after, mut missing) = (service.cluster(), None, BTreeSet::new());
    let progress = |what: String| {
        let (message, action) = (
            format!("restoring files from the backups: {what}"),
            "Keep the backups and this node until that is done",
        );
        let mut current_warning = service.restoring.lock();
        if current_warning.as_ref().is_none_or(|it| !it.unhealthy) {
            *current_warning = Some(Warning::new("files_restoring", message, action, false));
        }
    };
    let cause = || {
        reader
            .files
            .cause()
            .map(|why| format!("; last error: {}", remote_error(&why)))
            .unwrap_or_default()
    };
    loop {
        progress(format!("about {} % of those for the bucket are left", share_after(after, 100)));
        service.read_barrier().await.map_err(refused)?;
        let page = cluster.restore_objects(&*reader, after, false).await?;
        missing.extend(page.missing.iter().map(|name| name.of.0));
        service.restoring.lock().take_if(|_| !page.copied.is_empty());
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    let (mut fetched, mut last_progress_at) = (0, Instant::now());
    loop {
        let status = cluster.file_status();
        if std::mem::replace(&mut fetched, status.fetched) != fetched {
            (last_progress_at, *service.restoring.lock()) = (Instant::now(), None);
        }
        progress(format!("{} MiB are on this node's disk", status.bytes >> 20));
        if jobs::idle(cluster.await_parts(Instant::now() + POLL_INTERVAL / 2)).await {
            break;
        }
        ensure!(
            last_progress_at.elapsed() < 6 * POLL_INTERVAL,
            "no part has reached this node's disk for a minute{}",
            cause()
        );
    }
    ensure!(missing.is_empty(), "the backups lack {}{}", name_files(&missing), cause());
    if let parts @ 1.. = cluster.file_status().unavailable {
        bail!("the backups lack {parts} parts, whose files the log names{}", cause());
    }
    forget_node(service, service.node_id()).await.map_err(refused)?;
    let path = data.join(FileSource::FILE);
    host::blocking(move || std::fs::remove_file(path)).await?;
    tracing::info!("all files are restored");
    Ok(())
}

async fn forget_node(service: &Core, node: NodeId) -> Result<(), ErrorBody> {
    if restoring_node(service) != Some(node) {
        return Ok(());
    }
    let forget = |it: &mut Option<NodeId>| Ok(it.take_if(|it| *it == node));
    change(service, FileSource::about_node(), forget).await.map(drop)
}

/// Clears the restore record of a removed node. Called after a repair, which has fetched or reported everything that
/// node left unfinished.
pub(crate) async fn forget_removed_node(service: &Core) -> Result<(), ErrorBody> {
    match restoring_node(service).filter(|it| !service.cluster().status().nodes.contains_key(it)) {
        Some(node) => forget_node(service, node).await,
        None => Ok(()),
    }
}

/// The warning about an unfinished restore.
pub(crate) fn warning(service: &ScheduledBackups) -> Option<Warning> {
    let own = service.restoring.lock().clone();
    own.or_else(|| {
        let node = restoring_node(service)?;
        let is_removed = !service.cluster().status().nodes.contains_key(&node);
        let action = match is_removed {
            true => "It was removed: finish with `roost files repair BACKUPS`",
            false => "Keep the backups and that node until it is done",
        };
        Some(Warning::new(
            "files_restoring",
            format!("node {node} has not finished restoring files"),
            action,
            is_removed,
        ))
    })
}

fn key(service: &Core) -> anyhow::Result<Key> {
    Key::read(&destination::keys_folder(service)?.join(KEY_FILE))
}

fn scheduled_source(service: &Core) -> Option<FileSource> {
    let to = stored::<Schedule>(service, &schedule_key()).ok()??.to?;
    // `about()` returns the metadata key under which a type is stored.
    let cluster = stored::<Record>(service, &Record::about()).ok()??.cluster?;
    Some(FileSource::of_clusters(&to, [cluster.as_str()], key(service).ok().as_ref()))
}

/// The parts of all clusters at an address, by default the schedule's: this one may have been restored from any.
pub(crate) async fn open(
    service: &ScheduledBackups,
    address: Option<String>,
    checks_key: bool,
) -> anyhow::Result<FileReader> {
    let address = address.or_else(|| stored::<Schedule>(service, &schedule_key()).ok()??.to);
    let address = address.context("no backups are scheduled; name a directory or a bucket")?;
    let (location, temp_dir) = (Location::parse(&address)?, destination::temp_folder(service)?);
    let catalog = location.catalog().await?;
    let newest = catalog.files().last().with_context(|| format!("{address} has no backups"))?;
    let key = if newest.is_sealed { Some(key(service)?) } else { key(service).ok() };
    let clusters = BTreeSet::from_iter(catalog.files().iter().map(Name::cluster));
    if let Some(key) = key.as_ref().filter(|_| checks_key && newest.is_sealed) {
        let mut is_wrong = true;
        for chain in clusters.iter().filter_map(|cluster| catalog.newest(cluster)) {
            is_wrong = is_wrong
                && SavedFiles::beside(&location, &[&chain.full.text], &temp_dir)
                    .await?
                    .needs_other_key(key);
        }
        ensure!(!is_wrong, "{address} is encrypted with another key than this node's {KEY_FILE}");
    }
    FileSource::of_clusters(&address, clusters, key.as_ref())
        .open(service.cluster().store(), &temp_dir)
}

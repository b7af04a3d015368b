//! Validates a backup schedule's destination before the schedule is stored, and loads its encryption key.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use roost_backups::{KEY_FILE, Key, Location, Record, Schedule, check_distinct, schedule_key};
use roost_config::disk::DiskLimits;
use roost_protocol::ErrorBody;
use roost_storage::files::bucket::Destination;
use tokio::time::timeout;

use super::refused;
use super::round::update;
use crate::needs::Core;
use crate::needs::settings::read;

/// The test has to end within the request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Refuses a schedule that cannot work on this node. Turning encryption on makes a key if there is none.
pub(crate) async fn admit(service: &Core, old: &Schedule, new: &Schedule) -> anyhow::Result<()> {
    if new.paused.is_none() {
        check_files(service, new).await?;
    }
    let starts = new.paused.is_none() && (old.paused.is_some() || old.to != new.to);
    if let Some(to) = new.to.as_ref().filter(|to| starts || old.to.as_ref() != Some(to)) {
        let target = location(service, to)?;
        let bucket = service.reads.view(|view| view.bucket()).await.map_err(refused)?;
        if starts
            && target.folder().is_some()
            && target.catalog().await.is_ok_and(|it| it.files().is_empty())
        {
            target.check_space(bucket.in_bucket().bytes, true)?;
        }
        // A slow destination may work all the same; the first backup will tell.
        if starts && let Ok(Err(why)) = timeout(TIMEOUT, target.probe()).await {
            // The administrator is told, and this destination is not used.
            service.health().of(crate::needs::outbound::BUCKET, "").reset();
            let hint = match why.downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
                Some(std::io::ErrorKind::ReadOnlyFilesystem) => {
                    "; under systemd, add the directory to the unit's ReadWritePaths"
                }
                _ => "",
            };
            bail!("node {} can't save backups there: {why:#}{hint}", service.cluster().node_id());
        }
    }
    if new.encrypt && !old.encrypt {
        let fingerprint = Key::open_or_make(keys_folder(service)?)?.fingerprint();
        update(service, |record| record.key = Some(fingerprint.clone())).await?;
    } else if new.encrypt && starts && new.to.is_some() {
        // `about()` returns the metadata key under which a type is stored.
        key(service, &read(service, Record::about()).await.map_err(refused)?.unwrap_or_default())?;
    }
    Ok(())
}

/// This node's key, if it is the schedule's: nobody could restore a chain that is encrypted with several.
pub(super) fn key(service: &Core, record: &Record) -> anyhow::Result<Key> {
    let file = keys_folder(service)?.join(KEY_FILE);
    let fix = || format!("copy the schedule's {KEY_FILE} to node {}", service.cluster().node_id());
    let key = Key::read(&file).with_context(fix)?;
    if record.key.as_ref().is_some_and(|expected| *expected != key.fingerprint()) {
        bail!("{}: {} holds a different key", fix(), file.display());
    }
    Ok(key)
}

pub(super) fn keys_folder(service: &Core) -> anyhow::Result<&Path> {
    service.options.keys.as_deref().context("this node has no key folder")
}

/// The folder for temporary files.
pub(super) fn temp_folder(service: &Core) -> anyhow::Result<PathBuf> {
    Ok(service
        .options
        .data
        .as_ref()
        .context("this node has no data folder")?
        .join(crate::needs::BACKUP_DRAFTS))
}

pub(super) fn location(service: &Core, to: &str) -> anyhow::Result<Location> {
    Ok(with_space_guard(service, Location::parse(to)?))
}

/// Wraps a destination so that it leaves this node disk space for sends.
pub(super) fn with_space_guard(service: &Core, location: Location) -> Location {
    let Some(data) = &service.options.data else { return location };
    let by_default = || DiskLimits { data: data.clone(), max_disk: None, min_free: None }.measure();
    location.beside_node(data, service.cluster().disk_usage().unwrap_or_else(by_default))
}

/// The bucket that files move to, while it is used.
pub(super) async fn file_bucket(service: &Core) -> Result<Option<Destination>, ErrorBody> {
    let state = service.reads.view(|view| view.bucket()).await?;
    Ok(state.destination.clone().filter(|_| state.is_on || state.in_bucket().files > 0))
}

/// Refuses a schedule under which the bucket's files must not be copied.
pub(super) async fn check_files(service: &Core, schedule: &Schedule) -> anyhow::Result<()> {
    file_bucket(service).await.map_err(refused)?.map_or(Ok(()), |at| check_pair(schedule, &at))
}

/// Refuses a bucket whose files the running schedule must not copy.
pub(crate) async fn admit_bucket(service: &Core, at: &Destination) -> anyhow::Result<()> {
    let schedule = read::<Schedule>(service, schedule_key()).await.map_err(refused)?;
    schedule.filter(|it| it.paused.is_none()).map_or(Ok(()), |it| check_pair(&it, at))
}

fn check_pair(schedule: &Schedule, files: &Destination) -> anyhow::Result<()> {
    let Some(to) = &schedule.to else { return Ok(()) };
    if files.key.is_some() && !schedule.encrypt && Location::is_bucket(to) {
        bail!(
            "backups would give a bucket the key of the encrypted files in plaintext; run `roost backup schedule encrypt=yes`"
        );
    }
    check_distinct(to, &files.url)
}

//! Tests a schedule before it is set, and finds the key that it encrypts with.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use roost_backups::{KEY_FILE, Key, Place, Record, Schedule};
use tokio::time::timeout;

use super::round::update;
use super::{Service, refused};
use crate::settings::read;

/// The test has to end within the request.
const PATIENCE: Duration = Duration::from_secs(3);

/// Refuses a schedule that cannot work on this node. Turning encryption on makes a key if there is none.
pub(crate) async fn admit(service: &Service, old: &Schedule, new: &Schedule) -> anyhow::Result<()> {
    let starts = new.paused.is_none() && (old.paused.is_some() || old.to != new.to);
    if let Some(to) = new.to.as_ref().filter(|to| starts || old.to.as_ref() != Some(to)) {
        let place = Place::parse(to)?;
        // A slow destination may work all the same; the first backup will tell.
        if starts && let Ok(Err(why)) = timeout(PATIENCE, place.probe()).await {
            // The administrator is told, and this destination is not used.
            service.health.of(crate::outbound::BUCKET, "").reset();
            let hint = match why.downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
                Some(std::io::ErrorKind::ReadOnlyFilesystem) => {
                    "; under systemd, add the directory to the unit's ReadWritePaths"
                }
                _ => "",
            };
            bail!("node {} can't save backups there: {why:#}{hint}", service.cluster.node_id());
        }
    }
    if new.encrypt && !old.encrypt {
        let fingerprint = Key::open_or_make(keys_folder(service)?)?.fingerprint();
        update(service, |record| record.key = Some(fingerprint.clone())).await?;
    } else if new.encrypt && starts && new.to.is_some() {
        key(service, &read(service, Record::about()).await.map_err(refused)?.unwrap_or_default())?;
    }
    Ok(())
}

/// This node's key, if it is the schedule's: nobody could restore a chain that is encrypted with several.
pub(super) fn key(service: &Service, record: &Record) -> anyhow::Result<Key> {
    let file = keys_folder(service)?.join(KEY_FILE);
    let fix = || format!("copy the schedule's {KEY_FILE} to node {}", service.cluster.node_id());
    let key = Key::read(&file).with_context(fix)?;
    if record.key.as_ref().is_some_and(|expected| *expected != key.fingerprint()) {
        bail!("{}: {} holds a different key", fix(), file.display());
    }
    Ok(key)
}

fn keys_folder(service: &Service) -> anyhow::Result<&Path> {
    service.options.keys.as_deref().context("this node has no key folder")
}

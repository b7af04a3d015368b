//! One backup round: an incremental backup (log part) and a full one. Uploaded files are [copied later](super::backlog).
//!
//! A part is saved only if it continues a complete chain of this cluster at this destination. Otherwise, as in a new
//! leader's local directory, a full backup starts a new chain.

use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use futures_util::FutureExt as _;
use futures_util::stream::{StreamExt as _, try_unfold};
use roost_api::backups::BackupHold;
use roost_backups::{
    Catalog, Key, Location, Name, NewBackup, Origin, Record, SCHEDULED, Schedule, Scratch, Source,
    Tip, Unsaved, Writer, check_part, descendant, is_idle_part,
};
use roost_cluster::host;
use roost_cluster::snapshot::{Recipient, Transfer};
use roost_protocol::ErrorBody;
use roost_storage::model::LogPosition;
use roost_storage::store::Lineage;
use tokio::time::Instant;

use super::backlog::{Backlog, Lane};
use super::{ScheduledBackups, destination, holds, refused};
use crate::needs::Core;
use crate::needs::settings::change::change;
use crate::needs::settings::read;

/// A checked log part on this node's disk, so that the log does not wait for the network.
struct Draft {
    scratch: Scratch,
    file: PathBuf,
    lineage: Lineage,
    is_idle: bool,
}

/// The state of one round.
pub(super) struct Round<'a> {
    service: &'a Arc<ScheduledBackups>,
    schedule: &'a Schedule,
    location: Location,
    catalog: Catalog,
    cluster: String,
    key: Option<Key>,
    files_key: Option<Key>,
    /// What the next part continues, if the destination has a chain for it.
    tip: Option<Tip>,
    /// The log's last index, if it had nothing to save.
    pub(super) idle_at: Option<u64>,
}

impl<'a> Round<'a> {
    /// Lists the destination, and finds the cluster's newest chain there.
    pub(super) async fn begin(
        service: &'a Arc<ScheduledBackups>,
        schedule: &'a Schedule,
        location: Location,
    ) -> anyhow::Result<Self> {
        let catalog = list(service, &location).await?;
        // `about()` returns the metadata key under which a type is stored.
        let record: Record =
            read(service, Record::about()).await.map_err(refused)?.unwrap_or_default();
        let key = schedule.encrypt.then(|| destination::key(service, &record)).transpose()?;
        let fingerprint = key.as_ref().map(Key::fingerprint);
        let lineage = service.cluster().store().lineage();
        let mut cluster = record.cluster(&lineage).context("the cluster has no id yet")?;
        let is_foreign =
            |file: &Name| file.origin.as_ref().is_some_and(|it| !lineage.has_issued(it.mark));
        if catalog.newest(&cluster).is_some_and(|chain| chain.files().any(is_foreign)) {
            let new = descendant(&cluster);
            tracing::warn!(
                "the destination has backups of cluster {cluster} with another history, as after a data folder was \
                 copied or rolled back; they are kept, and this cluster's backups have the id {new} from now on"
            );
            cluster = new;
        }
        if record.cluster.as_ref() != Some(&cluster) || record.key.is_none() && key.is_some() {
            update(service, |record| {
                record.cluster = Some(cluster.clone());
                record.key = record.key.take().or_else(|| fingerprint.clone());
            })
            .await?;
        }
        let tip = record.tip.filter(|tip| {
            let (Some(chain), Some(name)) = (catalog.newest(&cluster), Name::parse(&tip.name))
            else {
                return false;
            };
            // A later full backup may have replaced the tip's own file.
            let covers =
                |last: &Name| name.end() < last.end() || chain.files().any(|it| *it == name);
            tip.key == fingerprint && name.cluster() == cluster && chain.last().is_some_and(covers)
        });
        let are_encrypted = destination::file_bucket(service)
            .await
            .map_err(refused)?
            .is_some_and(|it| it.key.is_some());
        let files_key = Key::for_files(key.as_ref(), &location, are_encrypted)?;
        Ok(Self {
            service,
            schedule,
            location,
            catalog,
            cluster,
            key,
            files_key,
            tip,
            idle_at: None,
        })
    }

    /// Whether the destination lacks a recent full backup, or one that the log can continue.
    pub(super) fn needs_full(&self) -> bool {
        let due_ms = |full: &Name| full.time_ms.saturating_add(self.schedule.every_ms);
        let newest = self.catalog.newest(&self.cluster);
        self.schedule.log_ms.is_some() && self.tip.is_none()
            || newest.is_none_or(|chain| {
                due_ms(chain.full) <= self.service.cluster().unix_ms()
                    || self.key.is_some() && !chain.full.is_sealed
            })
    }

    /// Saves the log since the tip, if the schedule asks for that and the log reaches back that far. If it `may_skip`, a log
    /// that only records the last backup is not saved, since saving it would write the next such records.
    pub(super) async fn save_part(&mut self, may_skip: bool) -> anyhow::Result<Option<Tip>> {
        let Some(tip) = self.tip.clone().filter(|_| self.schedule.log_ms.is_some()) else {
            self.tip = None;
            return Ok(None);
        };
        self.service.cluster().keep_for_backup(Some(tip.upto.index + 1));
        let Some(Draft { scratch, file, lineage, is_idle }) = self.draft(tip.upto).await? else {
            tracing::warn!("the log does not reach back to the last backup: a full one follows");
            self.tip = None;
            return Ok(None);
        };
        if is_idle && may_skip {
            self.idle_at = lineage.applied.map(|last| last.index);
            return Ok(None);
        }
        let (name, new) =
            self.name(&self.catalog, &lineage, Name::parse(&tip.name).map(|name| name.end()))?;
        let source = Source::new("the new file", &file, || self.key.clone().context("no key"))?;
        let has_files =
            Unsaved { file: source, name: &name, key: self.files_key.as_ref(), scratch: &scratch }
                .announce_files(&self.location)
                .await?;
        let uploading = self.service.uploading.lock().await;
        self.location.put(&file, &name.text, stopped(self.service)).await?;
        drop(uploading);
        if has_files {
            Lane::Log
                .add(self.service, self.schedule, self.backlog(&new, Some(tip.upto.index)))
                .await?;
        }
        update(self.service, |record| record.tip = Some(new.clone())).await?;
        self.service.cluster().keep_for_backup(Some(new.upto.index + 1));
        self.tip = Some(new);
        Ok(self.tip.clone())
    }

    /// Saves a full backup.
    pub(super) async fn save_full(&self, began_ms: u64) -> anyhow::Result<Tip> {
        let (service, hold) = (self.service, rand::random());
        if let Some(log_ms) = self.schedule.log_ms.filter(|_| self.tip.is_none()) {
            service.cluster().keep_for_backup(
                service.cluster().store().lineage().applied.map(|last| last.index),
            );
            holds::begin_log(service, log_ms).await.map_err(refused)?;
        }
        // Without a hold, the copy finds that a file is missing.
        let renew = || holds::set_running(service, hold, Some(BackupHold::default())).map(drop);
        renew().await;
        let renewals = async {
            loop {
                tokio::time::sleep(holds::RENEW_INTERVAL).await;
                renew().await;
            }
        };
        let saved = tokio::select! {
            saved = Box::pin(self.stream_state()) => saved,
            never = renewals => never,
        };
        if !matches!(saved, Ok((_, true))) {
            let _ = holds::set_running(service, hold, None).await;
        }
        let (full, lacks_files) = saved?;
        Lane::Full
            .add(service, self.schedule, Backlog { hold, lacks_files, ..self.backlog(&full, None) })
            .await?;
        // The log goes on from the last part, so that the times before this backup stay restorable.
        let tip = self.tip.as_ref().unwrap_or(&full);
        update(service, |record| {
            (record.tip, record.full_ms) = (Some(tip.clone()), Some(began_ms));
        })
        .await?;
        Ok(full)
    }

    /// Streams the state to the destination at a 50 % duty cycle. Also returns whether uploaded files remain to be
    /// copied.
    async fn stream_state(&self) -> anyhow::Result<(Tip, bool)> {
        /// Closes the transfer, which nobody will resume.
        struct TransferGuard(Arc<Transfer>);

        impl Drop for TransferGuard {
            fn drop(&mut self) {
                self.0.finish();
            }
        }

        let transfer = &TransferGuard(
            self.service.cluster().outgoing().begin(Recipient::Backup(u64::MAX)).await?,
        );
        let content = try_unfold(0, |offset| async move {
            let started = Instant::now();
            let part = transfer.0.pull(offset).await?;
            tokio::time::sleep(started.elapsed()).await;
            Ok((!part.is_empty()).then(|| (part.clone(), offset + part.len() as u64)))
        });
        let backup = NewBackup::begin(content.boxed()).await?;
        let (name, tip) =
            self.name(&list(self.service, &self.location).await?, &backup.lineage, None)?;
        let (scratch, _uploading) = (
            Scratch::new(&destination::temp_folder(self.service)?)?,
            self.service.uploading.lock().await,
        );
        let saved = backup
            .save(
                &self.location,
                &name,
                [self.key.as_ref(), self.files_key.as_ref()],
                &scratch,
                pin!(stopped(self.service)),
            )
            .await?;
        let label = scratch.file("label");
        std::fs::File::create(&label)?;
        self.location
            .put(&label, &format!("{}{SCHEDULED}", name.text), stopped(self.service))
            .await?;
        Ok((tip, saved.has_files))
    }

    /// Writes the log after an entry, and reads it back; `None` if the log does not reach there.
    async fn draft(&self, after: LogPosition) -> anyhow::Result<Option<Draft>> {
        let (folder, key, cluster) = (
            destination::temp_folder(self.service)?,
            self.key.clone(),
            self.service.cluster().clone(),
        );
        let draft = move || {
            let scratch = Scratch::new(&folder)?;
            let file = scratch.file("draft");
            let mut writer = Writer::create(&file, key.as_ref())?;
            let failed = || format!("{} can't be written", folder.display());
            if cluster.write_log_part(after, true, &mut writer).with_context(failed)?.is_none() {
                return Ok(None);
            }
            writer.finish().with_context(failed)?;
            let source = Source::new("the new file", &file, || key.context("no key"))?;
            let lineage = check_part(&source)?.1.context("the part names no history")?;
            Ok(Some(Draft { is_idle: is_idle_part(&source)?, scratch, file, lineage }))
        };
        host::background(move || Ok::<_, std::io::Error>(draft())).await?
    }

    /// Names a new file; with a `start` it is a log part.
    fn name(
        &self,
        catalog: &Catalog,
        lineage: &Lineage,
        start: Option<u64>,
    ) -> anyhow::Result<(Name, Tip)> {
        let (mark, upto) =
            lineage.mark().zip(lineage.applied).context("the file names no history")?;
        let origin = Some(Origin { cluster: self.cluster.clone(), mark, start });
        let (now_ms, is_sealed) = (self.service.cluster().unix_ms(), self.key.is_some());
        let name = match crate::needs::clock::behind_ms(self.service.cluster()) {
            None => catalog.next_name_at(now_ms, origin, is_sealed),
            Some(_) => catalog.next_name(now_ms, origin, is_sealed),
        };
        Ok((
            name.clone(),
            Tip { name: name.text, upto, key: self.key.as_ref().map(Key::fingerprint) },
        ))
    }

    fn backlog(&self, saved: &Tip, after: Option<u64>) -> Backlog {
        let mut entries = BackupHold::default();
        (entries.after, entries.upto) = (after, Some(saved.upto.index));
        let (to, name) = (self.schedule.to.clone().unwrap_or_default(), saved.name.clone());
        Backlog {
            to,
            name,
            lacks_files: true,
            entries,
            since_ms: self.service.cluster().unix_ms(),
            ..Backlog::default()
        }
    }
}

/// Lists the destination. The store then has every entry that this cluster's files there have.
pub(super) async fn list(service: &Core, location: &Location) -> anyhow::Result<Catalog> {
    let catalog = tokio::select! {
        catalog = location.catalog() => catalog?,
        why = stopped(service) => return Err(why),
    };
    service.cluster().read_barrier(service.deadline()).await?;
    Ok(catalog)
}

async fn stopped(service: &Core) -> anyhow::Error {
    service.stopping().await;
    anyhow!("the node is stopping")
}

/// Changes the cluster's record.
pub(super) async fn update(service: &Core, edit: impl Fn(&mut Record)) -> anyhow::Result<()> {
    let changed = change(service, Record::about(), |record: &mut Option<Record>| {
        edit(record.get_or_insert_default());
        Ok::<_, ErrorBody>(())
    });
    changed.await.map_err(refused)
}

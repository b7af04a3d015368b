//! One visit to the destination: a log part, a full backup, and pruning.
//!
//! A part is saved only where it continues a complete chain of this cluster at this destination. Otherwise, as in a
//! new leader's own folder, a full backup starts a new chain. Files are written to this node's disk first, encrypted if
//! the schedule says so, and read back; so nothing in the store waits for the network.

use std::io::Write as _;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use futures_util::FutureExt as _;
use roost_api::backups::BackupHold;
use roost_backups::{
    Catalog, DRAFT, Key, MissingFiles, Name, Origin, Place, Record, Schedule, Scratch, Source, Tip,
    Unsaved, Writer, about_schedule, check_backup, check_part, descendant, prune_files, save_files,
    while_holding,
};
use roost_cluster::{Cluster, host, state_part};
use roost_protocol::ErrorBody;
use roost_storage::model::LogPosition;
use roost_storage::store::Lineage;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Service, destination, holds, refused};
use crate::settings::change::change;
use crate::settings::read;

/// A file that has reached the destination.
pub(super) struct Saved {
    pub(super) name: String,
    pub(super) upto: LogPosition,
    /// What failed after that.
    pub(super) warning: Option<anyhow::Error>,
}

/// A checked file on this node's disk.
struct Draft {
    scratch: Scratch,
    file: PathBuf,
    lineage: Lineage,
}

/// What a visit knows.
pub(super) struct Round<'a> {
    service: &'a Arc<Service>,
    schedule: &'a Schedule,
    place: Place,
    catalog: Catalog,
    cluster: String,
    key: Option<Key>,
    /// What the next part continues, if the destination has a chain for it.
    tip: Option<Tip>,
}

impl<'a> Round<'a> {
    /// Lists the destination, and finds the cluster's newest chain there.
    pub(super) async fn begin(
        service: &'a Arc<Service>,
        schedule: &'a Schedule,
        place: Place,
    ) -> anyhow::Result<Self> {
        let catalog = list(service, &place).await?;
        let record: Record =
            read(service, Record::about()).await.map_err(refused)?.unwrap_or_default();
        let key = schedule.encrypt.then(|| destination::key(service, &record)).transpose()?;
        let fingerprint = key.as_ref().map(Key::fingerprint);
        let lineage = service.cluster.store().lineage();
        let mut cluster = record.cluster(&lineage).context("the cluster has no id yet")?;
        let is_foreign =
            |file: &Name| file.origin.as_ref().is_some_and(|it| !lineage.gave(it.mark));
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
        Ok(Self { service, schedule, place, catalog, cluster, key, tip })
    }

    /// Whether the destination lacks a recent full backup, or one that the log can continue.
    pub(super) fn needs_full(&self) -> bool {
        let due_ms = |full: &Name| full.time_ms.saturating_add(self.schedule.every_ms);
        let newest = self.catalog.newest(&self.cluster);
        self.schedule.log_ms.is_some() && self.tip.is_none()
            || newest.is_none_or(|chain| {
                due_ms(chain.full) <= self.service.cluster.unix_ms()
                    || self.key.is_some() && !chain.full.is_sealed
            })
    }

    /// Saves the log since the tip, if the schedule asks for that and the log reaches back that far.
    pub(super) async fn save_part(&mut self) -> anyhow::Result<Option<Saved>> {
        let Some(tip) = self.tip.clone().filter(|_| self.schedule.log_ms.is_some()) else {
            self.tip = None;
            return Ok(None);
        };
        self.service.cluster.keep_for_backup(Some(tip.upto.index + 1));
        let service = Arc::clone(self.service);
        let draft = self.draft(
            move |file| Ok(service.cluster.write_log_part(tip.upto, true, file)?.is_some()),
            |file| check_part(file)?.1.context("the part names no history"),
        );
        let Some(draft) = draft.await? else {
            tracing::warn!("the log does not reach back to the last backup: a full one follows");
            self.tip = None;
            return Ok(None);
        };
        let start = Name::parse(&tip.name).map(|name| name.end());
        let saved = self.put(&draft, start, Some(tip.upto.index)).await;
        // No later log part could fill that gap: a full backup starts a new chain.
        self.tip.take_if(|_| saved.as_ref().is_err_and(|why| why.is::<MissingFiles>()));
        let tip = saved?;
        update(self.service, |record| record.tip = Some(tip.clone())).await?;
        self.service.cluster.keep_for_backup(Some(tip.upto.index + 1));
        self.tip = Some(tip.clone());
        Ok(Some(Saved { name: tip.name, upto: tip.upto, warning: None }))
    }

    /// Saves a full backup, and prunes.
    pub(super) async fn save_full(&self, began_ms: u64) -> anyhow::Result<Saved> {
        let store = Arc::clone(self.service.cluster.store());
        if let Some(log_ms) = self.schedule.log_ms.filter(|_| self.tip.is_none()) {
            self.service.cluster.keep_for_backup(store.lineage().applied.map(|last| last.index));
            holds::begin_log(self.service, log_ms).await.map_err(refused)?;
        }
        let cluster = self.service.cluster.clone();
        let draft =
            self.draft(move |file| write_state(&cluster, file).map(|()| true), check_backup);
        let needed = watch::Sender::<BackupHold>::default();
        let save = Box::pin(async {
            let draft = draft.await?.context("nothing was written")?;
            needed.send_modify(|hold| hold.upto = draft.lineage.applied.map(|last| last.index));
            self.put(&draft, None, None).await
        });
        let full =
            while_holding(&needed, |id, hold| holds::set_running(self.service, id, hold), save)
                .await?;
        // The log goes on from the last part, so that the times before this backup stay restorable.
        let tip = self.tip.as_ref().unwrap_or(&full);
        update(self.service, |record| {
            (record.tip, record.full_ms) = (Some(tip.clone()), Some(began_ms));
        })
        .await?;
        let warning = self.prune(&full.name).await.context("older backups were not removed").err();
        Ok(Saved { name: full.name, upto: full.upto, warning })
    }

    /// Has `write` make a file in the background, and `check` read it back; `None` if `write` returns `false`.
    async fn draft(
        &self,
        write: impl FnOnce(&mut Writer) -> anyhow::Result<bool> + Send + 'static,
        check: fn(&Source) -> anyhow::Result<Lineage>,
    ) -> anyhow::Result<Option<Draft>> {
        let data = self.service.options.data.as_ref().context("this node has no data folder")?;
        let (folder, key) = (data.join(crate::BACKUP_DRAFTS), self.key.clone());
        let draft = move || {
            // A killed node of an earlier release left these.
            let _ = ["plain", "sealed"].map(|name| std::fs::remove_file(folder.join(name)));
            let scratch = Scratch::new(&folder)?;
            let file = scratch.file("draft");
            let mut writer = Writer::create(&file, key.as_ref())?;
            let failed = || format!("{} can't be written", folder.display());
            if !write(&mut writer).with_context(failed)? {
                return Ok(None);
            }
            writer.finish().with_context(failed)?;
            let lineage = check(&Source::new("the new file", &file, || key.context("no key"))?)?;
            Ok(Some(Draft { scratch, file, lineage }))
        };
        host::background(move || Ok::<_, std::io::Error>(draft())).await?
    }

    /// Moves a draft to the destination; with a `start` it is the log `after` an entry.
    async fn put(
        &self,
        draft: &Draft,
        start: Option<u64>,
        after: Option<u64>,
    ) -> anyhow::Result<Tip> {
        let end = draft.lineage.mark().zip(draft.lineage.applied);
        let (mark, upto) = end.context("the file names no history")?;
        let origin = Some(Origin { cluster: self.cluster.clone(), mark, start });
        let now_ms = self.service.cluster.unix_ms();
        // Files may have arrived while a full backup was written.
        let fresh = match start {
            None => Some(list(self.service, &self.place).await?),
            Some(_) => None,
        };
        let catalog = fresh.as_ref().unwrap_or(&self.catalog);
        let name = catalog.next_name(now_ms, origin, self.key.is_some());
        let _uploading = self.service.uploading.lock().await;
        self.save_files(draft, &name, after).await?;
        let name = name.text;
        self.place.put(&draft.file, &name, stopped(self.service)).await?;
        Ok(Tip { name, upto, key: self.key.as_ref().map(Key::fingerprint) })
    }

    /// Copies the uploaded files that a draft needs.
    async fn save_files(
        &self,
        draft: &Draft,
        name: &Name,
        after: Option<u64>,
    ) -> anyhow::Result<()> {
        let (cluster, key) = (&self.service.cluster, self.key.as_ref());
        let file = Source::new("the new file", &draft.file, || key.cloned().context("no key"))?;
        let read = |name, part| {
            async move { holds::found(cluster.part_to_save(name, part, after).await).map_err(refused) }.boxed()
        };
        let unsaved = Unsaved { file, name, key, scratch: &draft.scratch };
        let gaps = save_files(&self.place, unsaved, &read, pin!(stopped(self.service))).await?;
        MissingFiles::check(gaps)
    }

    /// Removes the cluster's oldest chains, by the schedule and the files as they are now.
    async fn prune(&self, new: &str) -> anyhow::Result<()> {
        let catalog = list(self.service, &self.place).await?;
        let Some(new) = catalog.files().iter().find(|file| file.text == new) else {
            bail!("the destination does not list {new}");
        };
        let now = read::<Schedule>(self.service, about_schedule()).await.map_err(refused)?;
        let Some(now) = now.filter(|now| now.to == self.schedule.to && now.paused.is_none()) else {
            return Ok(());
        };
        let (lineage, keep) = (self.service.cluster.store().lineage(), usize::try_from(now.keep)?);
        let expired = catalog.expired(&self.cluster, |mark| lineage.gave(mark), keep);
        // A node was killed while it copied these.
        let drafts = catalog.others().iter().filter(|name| {
            let draft = name.strip_suffix(DRAFT).and_then(Name::parse);
            draft.is_some_and(|it| it.cluster() == self.cluster && it.time_ms < new.time_ms)
        });
        let names: Vec<&String> = expired.iter().map(|file| &file.text).chain(drafts).collect();
        for name in &names {
            self.place.remove(name).await?;
        }
        let data = self.service.options.data.as_ref().context("this node has no data folder")?;
        let names: Vec<&str> = names.into_iter().map(String::as_str).collect();
        prune_files(
            &self.place,
            (&self.cluster, new.time_ms),
            &names,
            &data.join(crate::BACKUP_DRAFTS),
        )
        .await
    }
}

/// Lists the destination. The store then has every entry that this cluster's files there have.
async fn list(service: &Service, place: &Place) -> anyhow::Result<Catalog> {
    let catalog = tokio::select! {
        catalog = place.catalog() => catalog?,
        why = stopped(service) => return Err(why),
    };
    service.cluster.read_barrier(service.deadline()).await?;
    Ok(catalog)
}

async fn stopped(service: &Service) -> anyhow::Error {
    service.stopping().await;
    anyhow!("the node is stopping")
}

/// Changes the cluster's record.
pub(super) async fn update(service: &Service, edit: impl Fn(&mut Record)) -> anyhow::Result<()> {
    let changed = change(service, Record::about(), |record: &mut Option<Record>| {
        edit(record.get_or_insert_default());
        Ok::<_, ErrorBody>(())
    });
    changed.await.map_err(refused)
}

/// Writes all that the store has. It leaves half of the time to others.
fn write_state(cluster: &Cluster, file: &mut Writer) -> anyhow::Result<()> {
    let mut snapshot = None;
    loop {
        let began = Instant::now();

        let (part, further) = state_part(cluster.store(), snapshot)?;
        if part.is_empty() {
            return Ok(());
        }
        file.write_all(&part)?;
        snapshot = Some(further);
        std::thread::sleep(began.elapsed());
    }
}

//! The data directory on which `roost recover` continues: its own state, or newer backups in its place.
//!
//! A marker file exists while backups replace the store. The node does not start with it, and the command can be repeated.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use roost_backups::{FileSource, Record, Schedule, check_backup, schedule_key};
use roost_cluster::recovery::{self, Survey};
use roost_cluster::{MemberNode, NodeId};
use roost_config::disk::{is_full_disk, remove_folder};
use roost_config::{LAST_VERDICT_FILE, NodeConfig};
use roost_schedule::SavedDestination;
use roost_storage::command::Command;
use roost_storage::engine;
use roost_storage::fs::Disk;
use roost_storage::log::{Log, LogOptions};
use roost_storage::model::LogPosition;
use roost_storage::store::{Lineage, Store};
use serde::de::DeserializeOwned;

use super::later::{CarriedOver, Later};
use super::repair_history::{self, Incident, Repairs};
use super::restore::first_commands;
use super::{
    IDENTITY_FILE, Saved, chain, lock, open_disk, open_storage, quarantine, read_identity, repair,
    replace, replacement, shard_folder, stopped,
};

/// Exists while backups replace the store.
const MARKER: &str = "recovering";

/// Refuses to start a node whose recovery was interrupted.
pub(crate) fn refuse_unfinished(data: &Path) -> anyhow::Result<()> {
    ensure!(!is_recovery_unfinished(data), "`roost recover` was interrupted here: run it again");
    Ok(())
}

/// Whether `roost recover` has begun to replace the store, and has not finished.
pub fn is_recovery_unfinished(data: &Path) -> bool {
    data.join(MARKER).exists()
}

/// A stopped node. It holds the directory's lock.
pub struct Survivor {
    config: NodeConfig,
    disk: Arc<dyn Disk>,
    /// Its log and store, or why they cannot be used.
    state: Result<(Arc<Log>, Arc<Store>), String>,
    _lock: File,
}

impl Survivor {
    /// Whether there is a sign that a directory's store is corrupt.
    pub fn is_suspect(data: &Path) -> bool {
        let has_exited = data.join(LAST_VERDICT_FILE).exists();
        has_exited || repair::is_due(data) || Repairs::read(data).pending.is_some()
    }

    /// Opens a data directory, whose store may be corrupt or missing. With `verifies`, all of it is read.
    pub async fn open(data: &Path, verifies: bool) -> anyhow::Result<Self> {
        let mut config = stopped::config_of(data)?;
        config.verify_store = verifies.then_some(true).or(config.verify_store);
        let (disk, lock) = (open_disk(data)?, lock(data)?);
        let state = if is_recovery_unfinished(data) {
            Err("an earlier `roost recover` was interrupted".to_owned())
        } else if replacement::abandoned_engine(data).is_some() {
            Err("it was being replaced by a peer's".to_owned())
        } else {
            match open_storage(&config, &disk).await {
                Err(why) if repair::is_damage(&why) && !is_full_disk(&why) => {
                    Err(format!("{why:#}"))
                }
                opened => Ok(opened?),
            }
        };
        Ok(Self { config, disk, state, _lock: lock })
    }

    /// The node's ID.
    pub fn id(&self) -> NodeId {
        self.config.node_id
    }

    /// Its state and membership, or why its store cannot be used.
    pub fn survey(&self) -> anyhow::Result<Result<Survey, String>> {
        match &self.state {
            Ok((log, store)) => Ok(Ok(recovery::survey(self.id(), log, store)?)),
            Err(why) => Ok(Err(why.clone())),
        }
    }

    /// The other members' addresses, as far as the directory records them outside the store.
    pub fn known_peers(&self) -> BTreeMap<NodeId, String> {
        repair::known_peers(&self.config.data)
    }

    /// The history of its store.
    pub fn lineage(&self) -> Option<Lineage> {
        self.state.as_ref().ok().map(|(_, store)| store.lineage())
    }

    /// Where its cluster saves backups.
    pub fn destination(&self) -> anyhow::Result<Option<SavedDestination>> {
        let Ok((log, store)) = &self.state else {
            return Ok(SavedDestination::read(&self.config.data));
        };
        fn parse<T: DeserializeOwned>(value: Option<impl AsRef<[u8]>>) -> Option<T> {
            serde_json::from_slice(value?.as_ref()).ok()
        }
        let schedule: Option<Schedule> =
            parse(recovery::newest_metadata(log, store, &schedule_key())?);
        let record: Option<Record> =
            parse(recovery::newest_metadata(log, store, &Record::about())?);
        let cluster = record.unwrap_or_default().cluster(&store.lineage());
        Ok(schedule.and_then(|it| it.to).map(|to| SavedDestination::new(to, cluster)))
    }

    /// Whether it has this committed entry.
    pub fn has(&self, entry: LogPosition) -> anyhow::Result<bool> {
        let Ok((log, store)) = &self.state else { return Ok(false) };
        if store.applied_state().applied.is_some_and(|applied| applied.index >= entry.index) {
            return Ok(true);
        }
        let is_logged = log.state().last.is_some_and(|last| last.index >= entry.index);
        let read = is_logged.then(|| log.read(entry.index, entry.index + 1, usize::MAX));
        Ok(read.transpose()?.and_then(|it| Some(it.first()?.position)) == Some(entry))
    }

    /// Whether its log continues from this entry, so that backups up to there and the log together lose nothing.
    pub fn log_continues(&self, entry: LogPosition) -> bool {
        let continues = |log: &Log| {
            let state = log.state();
            state.vote.is_some() && state.purged.is_none_or(|purged| purged <= entry)
        };
        match &self.state {
            Ok((log, _)) => continues(log),
            Err(_) => open_log(&self.disk).is_ok_and(|log| continues(&log)),
        }
    }

    /// Makes it a single-node cluster with its own state, without the accesses that have ended `later`. Idempotent.
    pub fn stand_alone(self, later: &Later) -> anyhow::Result<CarriedOver> {
        let Ok((log, store)) = &self.state else { bail!("its store cannot be used") };
        if later.beyond(store).next().is_some() {
            recovery::drain_log(log, store)?;
        }
        self.begin_alone((log, store), later)
    }

    fn begin_alone(
        &self,
        (log, store): (&Log, &Store),
        later: &Later,
    ) -> anyhow::Result<CarriedOver> {
        let (commands, carried_over) = later.commands(&self.config, store)?;
        let survey = recovery::survey(self.id(), log, store)?;
        self.record_lost(&survey.others)?;
        recovery::stand_alone(log, &survey.beginning_with([first_commands(), commands].concat()))?;
        Ok(carried_over)
    }

    fn record_lost(&self, others: &BTreeMap<NodeId, MemberNode>) -> anyhow::Result<()> {
        stopped::record_lost(&self.config.data, self.disk.as_ref(), others)
    }

    /// Replaces the store with backups, continues with what the log has beyond them, and makes it a single-node cluster.
    /// The node fetches the uploaded files that it lacks from `files`. This blocks.
    pub fn continue_from(
        mut self,
        saved: &Saved,
        files: &FileSource,
        later: &Later,
    ) -> anyhow::Result<CarriedOver> {
        // The old store may have to give up its space, so everything is read once before.
        let checked = chain::check(saved, None)?;
        check_backup(&saved.file)?;
        let end = checked.end.context("the backup is empty")?;
        let (data, keeps_log) = (self.config.data.clone(), self.log_continues(end));
        let folder = |name: &str| data.join(shard_folder()).join(name);
        let kind = self.config.engine.or(replacement::abandoned_engine(&data));
        let kind = kind.or_else(|| engine::whose_files(&folder("engine"))).unwrap_or_default();
        self.state = Err(String::new());

        let incident = Incident::now("`roost recover` replaced it with newer backups");
        if !is_recovery_unfinished(&data) {
            replace(self.disk.as_ref(), MARKER, "")?;
            quarantine::move_to_quarantine(&data, &["engine", "state"], &incident)?;
        }
        for name in ["engine", "state", "transfer"] {
            remove_folder(&folder(name))?;
        }
        quarantine::release(&(&self.config).into(), saved.file.size()?);
        let store = super::storage::open_store(&self.config, &self.disk, kind, None)?;
        checked.load(&store, &data)?;
        store.checkpoint()?;
        files.write(&data)?;
        repair_history::record_verified(&data);

        let mut members = recovery::members_of(&store)?;
        let log = open_log(&self.disk).ok().filter(|log| {
            keeps_log
                && members.contains_key(&self.id())
                && recovery::take_over(self.id(), log, end, None).is_ok()
        });
        let carried_over = if let Some(log) = log {
            recovery::drain_log(&log, &store)?;
            self.begin_alone((&log, &store), later)?
        } else {
            quarantine::move_to_quarantine(&data, &["log"], &incident)?;
            // It may have been removed, or have joined, after the time of one of the two.
            let own = members.remove(&self.id()).map_or_else(|| self.own_member(), Ok)?;
            self.record_lost(&members)?;
            let retired = store.retired_nodes().into_iter().chain(members.into_keys());
            let retired = retired.filter(|node| *node != self.id());
            let mut first = first_commands();
            first.extend(retired.map(|node| Command::RetireNode { node }));
            let (commands, carried_over) = later.commands(&self.config, &store)?;
            first.extend(commands);
            recovery::restored(self.id(), own, (&open_log(&self.disk)?, &store), first)?;
            carried_over
        };
        self.disk.remove(Path::new(MARKER))?;
        self.disk.sync_dir(Path::new(""))?;
        Ok(carried_over)
    }

    fn own_member(&self) -> anyhow::Result<MemberNode> {
        Ok(MemberNode {
            peer_addr: self.config.peer_address(),
            client_addr: self.config.client_address(),
            store_id: read_identity(&self.config.data.join(IDENTITY_FILE))?.store_id()?,
            replica: false,
        })
    }
}

fn open_log(disk: &Arc<dyn Disk>) -> anyhow::Result<Log> {
    Ok(Log::open(disk.clone(), &shard_folder().join("log"), LogOptions::default())?)
}

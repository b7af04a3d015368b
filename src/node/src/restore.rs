//! Restores a backup as a new single-node cluster.
//!
//! The identity is written last, so a directory left incomplete by a crash is refused and must be emptied. A backup is
//! verified by restoring it into a temporary directory, so the two cannot disagree.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use anyhow::bail;
use roost_backups::{FileSource, Outcome, Record, Schedule, Source, descendant, schedule_key};
use roost_cluster::{MemberNode, NodeId, recovery};
use roost_config::disk::{DiskLimits, remove_folder};
use roost_config::{LOCK_FILE, NodeConfig};
use roost_service::authority::about as authority_setting;
use roost_service::files::url_key_setting;
use roost_service::signers::valid_in as valid_token_keys;
use roost_storage::command::Command;
use roost_storage::files::FileId;
use roost_storage::files::bucket::{BucketCommand, Destination};
use roost_storage::files::{FileRecord, Keeping};
use roost_storage::fs::Disk;
use roost_storage::limits::MAX_SKIPPED_IDS;
use roost_storage::log::{Log, LogOptions};
use roost_storage::model::LogPosition;
use roost_storage::model::UserId;
use roost_storage::parts::{self, Parts};
use roost_storage::store::{Counts, Store};
use roost_storage::version;
use roost_storage::webhooks::PAUSED_BY_RESTORE;

use super::chain::{self, Checked};
use super::later::{CarriedOver, Later};
use super::restore_files::{
    Pass, PutObject, RestoredFiles, SavedParts, Scope, check_space, restore_files,
};
use super::storage::open_store;
use super::{IDENTITY_FILE, lock, open_disk, shard_folder, write_identity};

/// IDs to skip after a restore, so that none assigned after the backup is reused.
const MIN_SKIPPED_IDS: u64 = 1 << 36;

/// A full backup and the log saved after it.
#[derive(Debug)]
pub struct Saved {
    /// The backup.
    pub file: Source,
    /// Log parts, oldest first. Entries that the backup has are skipped.
    pub log: Vec<Source>,
    /// The point in time to restore to, in milliseconds since the Unix epoch.
    pub until_ms: u64,
}

/// The result of a restore.
#[derive(Debug)]
pub struct Restored {
    /// The last entry of the old cluster.
    pub last: Option<LogPosition>,
    /// The restored store's record counts.
    pub counts: Counts,
    /// The old cluster's token keys that stay valid.
    pub token_keys: Vec<String>,
    /// How many uploaded files it has.
    pub files: u64,
    /// The files with missing parts.
    pub missing_files: BTreeSet<FileId>,
    /// What was taken from later backups.
    pub carried_over: CarriedOver,
}

/// Checks that a data directory is unused.
///
/// # Errors
/// If it belongs to a node.
pub fn check_empty(data: &Path) -> anyhow::Result<()> {
    if data.join(IDENTITY_FILE).exists() || data.join(shard_folder()).exists() {
        let hint = if data.join(IDENTITY_FILE).exists() {
            ""
        } else {
            ". If an interrupted restore left it, empty it and repeat"
        };
        bail!(
            "{} already contains data; restore a backup into an empty directory{hint}",
            data.display()
        );
    }
    Ok(())
}

/// Restores up to an entry, if one is given. Moved files are only read, since they need not fit on any disk.
///
/// # Errors
/// If the backup or the directory is unusable, or `part` fails. The directory is left as it was.
pub fn restore_for_check(
    config: &NodeConfig,
    saved: (&Saved, Option<u64>),
    part: SavedParts<'_>,
) -> anyhow::Result<Restored> {
    let pass = Pass { saved: part, bucket: Some(("", &|_, _, _| Ok(()))), scope: Scope::All };
    restore_with(config, saved, &Later::default(), pass).map(|(restored, _)| restored)
}

/// Restores the messages up to an entry, if one is given, and records where the files will come from. Those that had moved get a new folder at `files_to`,
/// which is returned too.
///
/// # Errors
/// Those of [`restore_for_check`].
pub fn restore_messages(
    config: &NodeConfig,
    saved: (&Saved, Option<u64>),
    later: &Later,
    (part, deferred_source): (SavedParts<'_>, &FileSource),
    files_to: Option<&str>,
) -> anyhow::Result<(Restored, Option<Destination>)> {
    let unused: PutObject<'_> = &|_, _, _| bail!("an unfinished upload is in the bucket");
    restore_with(
        config,
        saved,
        later,
        Pass {
            saved: part,
            bucket: files_to.zip(Some(unused)),
            scope: Scope::Unfinished(deferred_source),
        },
    )
}

fn restore_with(
    config: &NodeConfig,
    (saved, last_entry): (&Saved, Option<u64>),
    later: &Later,
    pass: Pass<'_>,
) -> anyhow::Result<(Restored, Option<Destination>)> {
    let checked = chain::check(saved, last_entry)?;
    let data = config.data.as_path();
    let is_new = !data.exists();
    check_empty(data)?;
    let disk = open_disk(data)?;
    let _lock = lock(data)?;
    // Check again under the lock, since a failure removes the shard.
    check_empty(data)?;
    let had_files = data.join(parts::FOLDER).exists();
    build(config, &disk, (&checked, later), pass).inspect_err(|_| {
        // Whatever cannot be removed is refused by the next attempt, with the reason.
        let _ = remove_folder(&data.join(shard_folder()));
        let _ = fs::remove_dir(data.join(shard_folder()).with_file_name(""));
        if !had_files {
            let _ = remove_folder(&data.join(parts::FOLDER));
            let _ = fs::remove_dir(data.join(parts::FOLDER).with_file_name(""));
        }
        let _ = [LOCK_FILE, FileSource::FILE].map(|name| fs::remove_file(data.join(name)));
        let _ = is_new.then(|| fs::remove_dir(data));
    })
}

fn build(
    config: &NodeConfig,
    disk: &Arc<dyn Disk>,
    (checked, later): (&Checked<'_>, &Later),
    source: Pass<'_>,
) -> anyhow::Result<(Restored, Option<Destination>)> {
    let store = open_store(config, disk, config.engine.unwrap_or_default(), None)?;
    let (last, counts) = checked.load(&store, &config.data)?;
    let (mut commands, carried_over) = later.commands(config, &store)?;
    if source.bucket.is_none() {
        check_space(&store, DiskLimits::from(config).disk_space())?;
    }
    let RestoredFiles { count: mut files, missing: mut missing_files, destination } =
        restore_files(&store, &Parts::open(disk.clone())?, source)?;
    // A backup may lack parts of an upload that was in progress. The client restarts it.
    for id in missing_files.clone() {
        let unfinished = store.view(|view| view.file(id))?.filter(|it| !it.is_complete());
        // A site's copy of a file has no owner. Its link restarts it.
        let is_awaited = |it: &FileRecord| matches!(it.keeping, Keeping::Held(_));
        if let Some(owner) =
            unfinished.and_then(|it| is_awaited(&it).then(UserId::feed).or(it.owner))
        {
            commands.push(Command::CancelFile { owner, id });
            missing_files.remove(&id);
            files -= 1;
        }
    }

    if let (Scope::Unfinished(deferred_source), 1..) = (source.scope, files) {
        let mut deferred_source = deferred_source.clone();
        deferred_source.old_bucket =
            store.view(|view| view.bucket())?.destination.filter(|_| destination.is_some());
        deferred_source.write(&config.data)?;
    }
    let store_id = rand::random();
    let member = MemberNode {
        peer_addr: config.peer_address(),
        client_addr: config.client_address(),
        store_id,
        replica: false,
    };
    let log = Log::open(disk.clone(), &shard_folder().join("log"), LogOptions::default())?;
    begin_history_with(config.node_id, member, &log, &store, commands, destination.clone())?;
    write_identity(disk.as_ref(), config.node_id, store_id)?;
    Ok((
        Restored {
            last,
            counts,
            token_keys: valid_token_keys(&store)?,
            files,
            missing_files,
            carried_over,
        },
        destination,
    ))
}

/// Turns a restored store and an empty log into a new single-node cluster.
///
/// # Errors
/// A read or write fails.
pub fn begin_restored_history(
    node_id: NodeId,
    member: MemberNode,
    log: &Log,
    store: &Store,
) -> anyhow::Result<()> {
    begin_history_with(node_id, member, log, store, Vec::new(), None)
}

fn begin_history_with(
    node_id: NodeId,
    member: MemberNode,
    log: &Log,
    store: &Store,
    commands: Vec<Command>,
    destination: Option<Destination>,
) -> anyhow::Result<()> {
    let mut initial_commands = first_commands();
    initial_commands.push(Command::Bucket(BucketCommand::Restore(destination.map(Box::new))));
    initial_commands.extend(commands);
    initial_commands.extend(pause_outbound(store)?);
    initial_commands.extend(new_backup_identity(store)?);
    // The key folder says which authority is trusted: it may be from another time than the backup.
    initial_commands.push(Command::SetMetadata { about: authority_setting(), value: None });
    recovery::restored(node_id, member, (log, store), initial_commands)?;
    Ok(())
}

/// How every history that goes back begins, after `roost restore` and `roost recover` alike.
pub(crate) fn first_commands() -> Vec<Command> {
    vec![
        Command::Activate { version: version::NEWEST },
        // A new epoch, so this history differs from every other one that continues the same state.
        Command::BeginEpoch { id: rand::random() },
        Command::Restored(rand::random_range(MIN_SKIPPED_IDS..=MAX_SKIPPED_IDS)),
        // A signed URL may have been revoked
        // in the lost part of the history.
        Command::SetMetadata { about: url_key_setting(), value: None },
        Command::SetMetadata { about: FileSource::about_node(), value: None },
    ]
}

/// Commands that give the cluster its own id for backups, so that it neither continues nor prunes the old one's chains.
fn new_backup_identity(store: &Store) -> anyhow::Result<Vec<Command>> {
    // `about()` returns the metadata key under which a type is stored.
    let old = store.view(|view| view.metadata(&Record::about()))?;
    let old: Record = old.and_then(|old| serde_json::from_slice(&old).ok()).unwrap_or_default();
    let Some(cluster) = old.cluster(&store.lineage()) else { return Ok(Vec::new()) };
    let new = Record { cluster: Some(descendant(&cluster)), key: old.key, ..Record::default() };
    Ok(vec![
        Command::SetMetadata {
            about: Record::about(),
            value: Some(serde_json::to_vec(&new)?.into()),
        },
        Command::SetMetadata { about: Outcome::about(), value: None },
        Command::SetMetadata { about: Outcome::about_part(), value: None },
    ])
}

/// Commands that pause all active webhooks, push senders, bridges and scheduled backups, so that two clusters do not
/// call the same receivers.
fn pause_outbound(store: &Store) -> anyhow::Result<Vec<Command>> {
    let hooks = store.feed().webhooks.into_iter();
    let active = hooks.filter(|(_, hook)| hook.settings.paused.is_none());
    let mut commands: Vec<_> = active
        .map(|(id, hook)| {
            let mut settings = hook.settings;
            settings.paused = Some(PAUSED_BY_RESTORE.to_owned());
            Command::SetWebhook { id, settings, after: None }
        })
        .collect();
    commands.extend(store.view(|view| roost_wechat::pause_all(view, PAUSED_BY_RESTORE))?);
    // The restored cluster must not prune the old cluster's backups either.
    if let Some(record) = store.view(|view| view.metadata(&schedule_key()))?
        && let Ok(schedule) = serde_json::from_slice::<Schedule>(&record)
    {
        let paused = Schedule { paused: Some(PAUSED_BY_RESTORE.to_owned()), ..schedule };
        let value = Some(serde_json::to_vec(&paused)?.into());
        commands.push(Command::SetMetadata { about: schedule_key(), value });
    }
    Ok(commands)
}

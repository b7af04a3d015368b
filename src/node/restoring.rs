//! A new cluster of one node, out of a backup.
//!
//! Its identity is written last: a folder that a crash left half-made is refused, and is to be emptied.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use anyhow::{Context as _, bail};
use roost_cluster::{MemberNode, recovery, replay};
use roost_storage::command::Command;
use roost_storage::fs::real::RealDisk;
use roost_storage::log::{Log, LogOptions, PartEnds, read_part};
use roost_storage::store::{AppliedState, Counts, Store, check_snapshot_file};

use super::{IDENTITY_FILE, SHARD, lock, open_disk, open_store, shard_folder, write_identity};
use crate::backups::Schedule;
use crate::config::NodeConfig;

/// Why webhooks of a restored cluster are silent: two clusters would tell the same receivers.
const PAUSED: &str = "the cluster was restored from a backup";

/// Reads a backup to its end.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn check_backup(file: &Path) -> anyhow::Result<AppliedState> {
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
    let name = file.file_name().with_context(|| format!("{} is no file", file.display()))?;
    let disk = RealDisk::reading(folder.unwrap_or(Path::new(".")).to_owned());
    check_snapshot_file(&disk, Path::new(name), SHARD)
        .with_context(|| format!("{} can't be restored", file.display()))
}

/// Reads a part of the log to its end.
///
/// # Errors
/// What is wrong with it.
pub(crate) fn check_part(file: &Path) -> anyhow::Result<PartEnds> {
    let part = BufReader::new(File::open(file)?);
    read_part(part, |_| Ok(true)).with_context(|| format!("{} can't be restored", file.display()))
}

/// A backup, and what came after it.
#[derive(Debug)]
pub(crate) struct Saved<'a> {
    /// The backup.
    pub(crate) file: &'a Path,
    /// Parts of the log, the oldest first. What the backup has of them is passed over.
    pub(crate) log: Vec<&'a Path>,
    /// Up to which moment they are taken, in milliseconds since the Unix epoch.
    pub(crate) until_ms: u64,
}

impl Saved<'_> {
    /// Reads all of it, and looks whether anything is missing in between.
    fn check(&self) -> anyhow::Result<()> {
        let mut reached = check_backup(self.file)?.applied.map_or(0, |applied| applied.index);
        for part in &self.log {
            let PartEnds { after, last } = check_part(part)?;
            if after.index > reached {
                let part = part.display();
                bail!("{part} follows entry {}, and what is there ends at {reached}", after.index);
            }
            reached = reached.max(last.index);
        }
        Ok(())
    }
}

/// Makes the data folder of the settings, which must not be there or be empty, from a backup. Everything is counted anew.
///
/// # Errors
/// What is wrong with the backup, before anything is written, or with the folder.
pub(crate) fn restore(config: &NodeConfig, saved: &Saved<'_>) -> anyhow::Result<Counts> {
    saved.check()?;
    let file = saved.file;
    let data = config.data.as_path();
    if data.join(IDENTITY_FILE).exists() || data.join(shard_folder()).exists() {
        bail!("{} has data already; a backup is restored into an empty folder", data.display());
    }
    let disk = open_disk(data)?;
    let _lock = lock(data)?;
    let store = open_store(config, &disk, config.engine.unwrap_or_default())?;
    let copy = store.incoming_snapshot_path();
    std::fs::copy(file, data.join(&copy)).context("the backup can't be copied")?;
    store.import_snapshot(&copy)?;
    for part in &saved.log {
        replay(&store, BufReader::new(File::open(part)?), saved.until_ms)?;
    }
    store.checkpoint()?;
    let (held, counted) = (store.digest(), store.recount()?);
    if held != (counted.0, counted.1) {
        bail!("{} is not what it says: its digest is another one's", file.display());
    }

    let store_id = rand::random();
    let own = MemberNode {
        peer_addr: config.peer_address(),
        client_addr: config.client_address(),
        store_id,
    };
    let log = Log::open(disk.clone(), &shard_folder().join("log"), LogOptions::default())?;
    let survey = recovery::restored(config.node_id, own, &store, silence(&store)?)?;
    recovery::stand_alone(&log, &survey)?;
    write_identity(disk.as_ref(), config.node_id, store_id)?;
    Ok(counted.2)
}

/// Commands that pause all webhooks which are not, and the cluster's own backups.
fn silence(store: &Store) -> anyhow::Result<Vec<Command>> {
    let hooks = store.feed().webhooks.into_iter();
    let active = hooks.filter(|(_, hook)| hook.settings.paused.is_none());
    let mut commands: Vec<_> = active
        .map(|(id, hook)| {
            let mut settings = hook.settings;
            settings.paused = Some(PAUSED.to_owned());
            Command::SetWebhook { id, settings, after: None }
        })
        .collect();
    // Nor may it remove the old one's backups.
    if let Some(note) = store.view(|view| view.note(&Schedule::about()))?
        && let Ok(schedule) = serde_json::from_slice::<Schedule>(&note)
    {
        let paused = Schedule { paused: Some(PAUSED.to_owned()), ..schedule };
        let value = Some(serde_json::to_vec(&paused)?.into());
        commands.push(Command::Note { about: Schedule::about(), value });
    }
    Ok(commands)
}

//! `roost backup`: all that a cluster holds, in a file.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use roost_cluster::host::unix_ms;
use roost_storage::store::Lineage;

use super::api::ApiError;
use super::output::{number, say};
use super::restore::verify;
use super::schedule::Schedule;
use super::target::Target;
use crate::backups::{
    Key, Place, Scratch, create, is_sealed, made_ms, name, name_of_keys, name_of_part, open,
    part_ms, seal, seal_keys,
};
use crate::config::path_parser;
use crate::node::{check_backup, check_part};

/// Save all that the cluster holds into a file, while it runs
///
/// From any node, with all that was acknowledged before. The file is read back before it gets its name. Keys are not in
/// it: keep a copy of the key folder as well, or ask for them.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = "\
Examples:
  roost backup /mnt/backups
  roost backup s3://my-bucket/roost --encrypt --with-keys
  roost backup /mnt/backups --since-last
  roost backup verify /mnt/backups/roost-2026-12-20T191500Z.backup
  roost backup schedule to=/mnt/backups every=1d keep=14

A bucket is that of any S3-like store: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT say whose, \
and where.")]
pub(crate) struct Backup {
    /// The folder that gets the file, or s3://BUCKET/PREFIX
    #[arg(value_name = "TO", required = true)]
    to: Option<String>,
    /// Save only what came since the newest file there; everything if there is none, it belongs to another history, or the log does not reach back to it
    #[arg(long)]
    since_last: bool,
    /// Seal it with the key in the key folder (backup.key), which is made if there is none
    #[arg(long)]
    encrypt: bool,
    /// Save the cluster's keys beside it, sealed too
    #[arg(long, requires = "encrypt")]
    with_keys: bool,
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Option<BackupCommand>,
}

#[derive(Debug, Subcommand)]
enum BackupCommand {
    /// Check that a backup can be restored, by restoring it into a temporary folder
    ///
    /// That folder (TMPDIR) needs about twice the backup's size. A part of the log is checked together with the backup and
    /// the parts before it.
    Verify {
        /// What `roost backup` wrote: a file, s3://BUCKET/PREFIX/NAME, or a folder as `roost restore` takes it
        file: String,
        /// What it was sealed with [default: backup.key in the key folder]
        #[arg(long, value_name = "FILE", value_parser = path_parser())]
        backup_key: Option<PathBuf>,
        #[command(flatten)]
        target: Target,
    },
    Schedule(Schedule),
}

impl Backup {
    /// Saves, verifies, or sees to the cluster's own ones.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        match self.command {
            Some(BackupCommand::Schedule(schedule)) => return schedule.run().await,
            Some(BackupCommand::Verify { file, backup_key, target }) => {
                let key = || backup_key.clone().map_or_else(|| target.folders.backup_key(), Ok);
                let last = verify(&file, key).await?.last.map_or(0, |position| position.index);
                say!("{file} is whole, and goes up to entry {}", number(last));
                return Ok(());
            }
            None => {}
        }
        let to = self.to.context("a folder is missing")?;
        let place = Place::parse(&to)?;
        // A folder gets the file by another name first; what goes further lies here until it is whole.
        let scratch = match &place {
            Place::Folder(folder) => folder.join(format!(".roost-{}", std::process::id())),
            Place::Bucket(..) => scratch_in(&std::env::temp_dir()),
        };
        let scratch = Scratch::new(scratch)?;
        let mut file = scratch.file("plain");
        let since = if self.since_last { newest(&self.target, &place, &to).await? } else { None };
        let is_part = match since {
            Some(since) => save_since(&self.target, &since, &file).await?,
            None => false,
        };
        if !is_part {
            save(&self.target, &file).await?;
        }
        // Named once it is written: it has nothing from later.
        let named = if is_part { name_of_part } else { name };
        let name = place.free_name(|| named(unix_ms(), self.encrypt)).await?;
        if self.encrypt {
            let keys = self.target.folders.keys_folder()?;
            let (key, plain) = (Key::open_or_make(&keys)?, file);
            file = scratch.file("sealed");
            seal(&key, &plain, &file)?;
            std::fs::remove_file(plain)?;
            // Those of the backup that it follows are theirs too.
            if self.with_keys && !is_part {
                let sealed = scratch.file("keys");
                seal_keys(&keys, &key, &sealed)?;
                place.put(&sealed, &name_of_keys(&name)).await?;
            }
        }
        let bytes = file.metadata()?.len();
        place.put(&file, &name).await?;
        say!("{}/{name} ({} bytes)", to.trim_end_matches('/'), number(bytes));
        Ok(())
    }
}

/// The lineage of the newest file there, if there is one that names it.
async fn newest(target: &Target, place: &Place, to: &str) -> anyhow::Result<Option<Lineage>> {
    let names = place.names().await?;
    let moment = |name: &String| made_ms(name).or_else(|| part_ms(name));
    // Of the same moment, the part of the log is the later one.
    let newest = names.iter().filter(|name| moment(name).is_some());
    let Some(newest) = newest.max_by_key(|name| (moment(name), part_ms(name))) else {
        return Ok(None);
    };
    let file = format!("{}/{newest}", to.trim_end_matches('/'));
    let key = target.folders.backup_key();
    Local::bring(&file, key, &std::env::temp_dir()).await?.lineage()
}

/// Where this process keeps files on their way: each time elsewhere.
pub(super) fn scratch_in(folder: &Path) -> PathBuf {
    static COUNT: AtomicU64 = AtomicU64::new(1);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    folder.join(format!("roost-backup-{}-{count}", std::process::id()))
}

/// Writes all into a file, and reads that back.
async fn save(target: &Target, to: &Path) -> anyhow::Result<()> {
    bring(target, "/v1/backup", to).await?;
    check_backup(to)?;
    Ok(())
}

/// Writes what came after a file, and reads that back; `false` if the cluster cannot continue that file.
async fn save_since(target: &Target, since: &Lineage, to: &Path) -> anyhow::Result<bool> {
    let Some(last) = since.applied else { return Ok(false) };
    let path = format!("/v1/backup?after={}-{}&history=true", last.term, last.index);
    if let Err(why) = bring(target, &path, to).await {
        return match why.downcast_ref() {
            // The log does not reach back that far, or the node's release does not name histories.
            Some(ApiError::Refused { code, .. })
                if code == "not_found" || code == "bad_request" =>
            {
                Ok(false)
            }
            _ => Err(why),
        };
    }
    let (_, lineage) = check_part(to)?;
    Ok(lineage.and_then(|lineage| lineage.continues(since)) == Some(true))
}

async fn bring(target: &Target, path: &str, to: &Path) -> anyhow::Result<()> {
    let written = || format!("{} can't be written", to.display());
    let mut file = create(to)?;
    let api = target.api()?;
    api.each_part(path, |part| file.write_all(part).with_context(written)).await?;
    file.sync_all().with_context(written)
}

/// A backup as a file here that can be read.
pub(super) struct Local {
    pub(super) file: PathBuf,
    /// Whether it is a part of the log.
    is_part: bool,
    /// Whether that is a copy, which goes with this.
    _scratch: Option<Scratch>,
}

impl Local {
    /// Brings it here if it is elsewhere, and opens it if it is sealed. Copies lie in a folder below `near`.
    pub(super) async fn bring(
        address: &str,
        key: anyhow::Result<PathBuf>,
        near: &Path,
    ) -> anyhow::Result<Self> {
        let (place, name) = Place::of_file(address)?;
        let mut scratch = None;
        let mut file = match &place {
            Place::Folder(folder) => folder.join(&name),
            Place::Bucket(..) => {
                let copies = scratch.insert(Scratch::new(scratch_in(near))?);
                let file = copies.file("arrived");
                place.get(&name, &file).await?;
                file
            }
        };
        if is_sealed(&file)? {
            let copies = match &scratch {
                Some(copies) => copies,
                None => scratch.insert(Scratch::new(scratch_in(near))?),
            };
            let opened = copies.file("opened");
            open(&Key::read(&key?)?, &file, &opened)
                .with_context(|| format!("{address} can't be opened"))?;
            file = opened;
        }
        Ok(Self { file, is_part: part_ms(&name).is_some(), _scratch: scratch })
    }

    /// Reads it to its end, and gives its lineage if it names one.
    fn lineage(&self) -> anyhow::Result<Option<Lineage>> {
        match self.is_part {
            true => check_part(&self.file).map(|(_, lineage)| lineage),
            false => check_backup(&self.file).map(Some),
        }
    }
}

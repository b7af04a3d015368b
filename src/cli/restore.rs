//! `roost restore`: creates a cluster from a backup and the log saved after it.

pub(super) mod checklist;
pub(super) mod chosen;
pub(super) mod later;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use roost_backups::{
    FileSource, KEY_FILE, Location, Name, bucket_url, name_of_keys, open_keys, write_keys,
};
use roost_config::{NodeConfig, path_parser};
use roost_node::{
    IDENTITY_FILE, Later, Restored, check_empty, fetch_restored_files, restore_messages,
};
use roost_storage::files::FileId;
use roost_tools::folder::NODE_FILE;
use roost_tools::output::{note, number, say, time};

use self::chosen::{Selection, fetch};
use super::backup::{interruption, reach_buckets};
use super::serve::Serve;

/// Restore a backup as a new single-node cluster
///
/// The data directory must be empty. The cluster gets a new identity, and new keys unless you use --with-keys. Its
/// webhooks, push senders, WeChat replies and scheduled backups are paused: resume them with `roost webhook set`,
/// `roost push resume`, `roost wechat resume` and `roost backup schedule paused=no`.
/// Start it with `roost serve` and the same settings, then invite more nodes.
///
/// If later backups lie beside the restored state, their sign-outs, suspensions, removals and revocations are applied to it.
///
/// The command fails if a file is missing, or the time of --until is ambiguous or beyond the saved log. If it fails or is interrupted while
/// it copies files, repeat it to resume, or start the node, which fetches the rest.
///
/// With --check, the backup is verified in a temporary directory, and nothing else is written.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost restore /var/backups/roost --config /etc/roost/roost.toml
  roost restore /var/backups/roost --until 2026-12-20T19:15:00Z --check
  roost restore /mnt/shared --cluster 3f9a1c2e7b01 --data /var/lib/roost
  roost restore s3://my-bucket/roost --backup-key backup.key --with-keys")]
pub(crate) struct Restore {
    /// The backup to restore: a file, s3://BUCKET/PREFIX/NAME, or a directory. From a directory, the newest backup
    /// is restored with the log saved after it
    #[arg(value_name = "FILE|FOLDER")]
    file: String,
    /// The point in time to restore to, in UTC; the log saved next to the backup is applied up to it
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<u64>,
    /// The last log entry to restore, if a wrong clock made the time of --until ambiguous; the error names the candidates
    #[arg(long, value_name = "ENTRY", requires = "until")]
    until_entry: Option<u64>,
    /// Bring back the members of groups who left, were removed or were banned later, as after a mistaken removal
    #[arg(long)]
    undo_removals: bool,
    /// The ID of the cluster whose backups to restore, if several share the directory; see `roost backup list`
    #[arg(long, value_name = "ID", value_parser = chosen::cluster)]
    cluster: Option<String>,
    /// The key that the backup was encrypted with [default: backup.key in the key directory]
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    backup_key: Option<PathBuf>,
    /// Also restore the old cluster's keys, which `roost backup --with-keys` saved next to the backup
    #[arg(long)]
    with_keys: bool,
    /// Put the files that had moved to a bucket into a new folder here, instead of on the disk
    #[arg(long, value_name = "s3://BUCKET/PREFIX", value_parser = bucket_url)]
    files_to: Option<String>,
    /// Restore only the messages now. The node serves at once, and fetches the uploaded files in the background: keep
    /// the backups until `roost status` no longer mentions them
    #[arg(long)]
    files_later: bool,
    #[command(flatten)]
    node: Serve,
}

impl Restore {
    /// Restores the backup into the data folder.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let config = self.node.load()?;
        let keys = config.keys_folder();
        let key = || Ok(self.backup_key.clone().unwrap_or_else(|| keys.join(KEY_FILE)));
        reach_buckets(config.outbound_proxy.clone(), &config.webhook_authorities);
        let is_unstarted =
            config.data.join(IDENTITY_FILE).exists() && !config.data.join(NODE_FILE).exists();
        let unfinished = match is_unstarted && !self.node.is_check() {
            true => FileSource::read(&config.data)?.and_then(|it| it.request),
            false => None,
        };
        if unfinished.is_none() {
            check_empty(&config.data)?;
        }
        let mut chosen = Selection::find(&self.file, self.cluster.as_deref(), self.until).await?;
        chosen.until_entry = self.until_entry;
        let request = self.request(&chosen);
        if let Some(unfinished) = unfinished {
            ensure!(
                unfinished == request,
                "{} has an unfinished restore of `{unfinished}`, and this command means `{request}`. Name the first to resume it, or empty the directory",
                config.data.display()
            );
            note!("the messages are restored already; resuming with the files");
            self.fetch_files(&config).await?;
            say!("Start the node: roost serve --data {}", config.data.display());
            return Ok(());
        }
        let mut old_keys = None;
        if self.with_keys {
            let catalog = chosen.location.catalog().await?;
            let name = catalog.keys(&chosen.backup).with_context(|| {
                format!(
                    "there is no {} beside it: its keys were not saved",
                    name_of_keys(&chosen.backup)
                )
            })?;
            let mut download = None;
            let file =
                fetch(&chosen.location, name, &key, &mut download, &std::env::temp_dir()).await?;
            old_keys = Some(open_keys(&file, &keys)?);
        }
        let reach = chosen
            .latest_restorable_ms()
            .map_or_else(String::new, |ms| format!(", up to {}", time(ms)));
        note!("reading {} and {} log parts{reach}", chosen.backup, chosen.log.len());
        if let (None, Ok(lineage)) = (self.until, chosen.lineage(&key).await) {
            chosen.newer_backups(&lineage).await.iter().for_each(|newer| note!("warning: {newer}"));
        }
        let data = config.data.display();
        if self.node.is_check() {
            let Restored { counts, missing_files, .. } = tokio::select! {
                restored = chosen.verify(&key) => restored?,
                why = interruption()? => return Err(why),
            };
            let (messages, users) = (number(counts.messages), number(counts.users));
            say!("{data} would have {messages} messages of {users} users; nothing was changed");
            return check_missing(&missing_files);
        }
        // On the data folder's disk, which needs the space anyway.
        let temp_parent = std::path::absolute(&config.data)?;
        let temp_parent = temp_parent
            .ancestors()
            .find(|it| it.is_dir())
            .context("no parent of the data directory exists")?;
        if let Some(url) = &self.files_to {
            Location::parse(url)?.probe().await?;
        }
        let fetched = chosen.fetch(&key, temp_parent).await?;
        let (file_source, is_incomplete) = (
            FileSource::of_restore(request, &fetched.files, fetched.key.as_ref())?,
            fetched.files.is_incomplete(),
        );
        let mut later = Later::default();
        if let Some(full) = Name::parse(&chosen.backup) {
            match later::find(&chosen.location, (full.cluster(), Some(&full.text)), &key).await {
                Ok(found) => later = Later { undoes_removals: self.undo_removals, ..found },
                Err(why) => later::warn(&format!("{why:#}")),
            }
        }
        let (node, files_to) = (config.clone(), self.files_to.clone());
        let restored = fetched.restore(move |saved, parts| {
            restore_messages(&node, saved, &later, (parts, &file_source), files_to.as_deref())
        });
        let (Restored { counts, token_keys, files, carried_over, .. }, folder) = restored.await?;
        later::report(&carried_over);
        folder.inspect(|folder| note!("moved files go to {folder}"));
        if let Some(old_keys) = &old_keys {
            write_keys(old_keys, &keys)?;
        }
        roost_tools::keys::after_restore(&config, self.with_keys, &token_keys)?;
        let (messages, users) = (number(counts.messages), number(counts.users));
        let fetched = match files {
            0 => Ok(()),
            _ if self.files_later && is_incomplete => Err(anyhow!(
                "these backups do not have all uploaded files; `roost status` will name the missing ones"
            )),
            _ => self.fetch_files(&config).await,
        };
        say!(
            "{data} has {messages} messages of {users} users now. Start it: roost serve --data {data}"
        );
        checklist::lines(true).iter().for_each(|line| note!("{line}"));
        fetched
    }

    /// Arguments that select the same data, even after the backups have grown.
    fn request(&self, chosen: &Selection) -> String {
        let last = chosen.location.address(chosen.log.last().unwrap_or(&chosen.backup));
        let last = std::fs::canonicalize(&last).map_or(last, |it| it.display().to_string());
        let until = self
            .until
            .map(|ms| humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(ms)));
        let until = until.map(|it| format!(" --until {it}"));
        let entry = self.until_entry.map(|it| format!(" --until-entry {it}"));
        let files_to = self.files_to.as_ref().map(|it| format!(" --files-to {it}"));
        [Some(last), until, entry, files_to].into_iter().flatten().collect()
    }

    async fn fetch_files(&self, config: &NodeConfig) -> anyhow::Result<()> {
        if self.files_later {
            note!(
                "the node will fetch the uploaded files: keep the backups until `roost status` no longer mentions them"
            );
            return Ok(());
        }
        let shown = Cell::new(100);
        let progress = |left| {
            if shown.replace(left) != left {
                note!("copying files: about {left} % left");
            }
        };
        let fetched = Box::pin(fetch_restored_files(config, progress)).await;
        let (missing, cause) = fetched.context(
            "not all files are restored; repeat this command to resume, or start the node",
        )?;
        cause.filter(|_| !missing.is_empty()).inspect(|why| note!("warning: {why}"));
        check_missing(&missing)
    }
}

fn check_missing(files: &BTreeSet<FileId>) -> anyhow::Result<()> {
    for id in files {
        note!("warning: file {id} is missing from the backups, or corrupt there");
    }
    ensure!(
        files.is_empty(),
        "the messages are complete, but {} uploaded files are missing",
        files.len()
    );
    Ok(())
}

/// Parses a timestamp into milliseconds since the Unix epoch.
fn parse_time(text: &str) -> Result<u64, String> {
    let invalid = || "expected a time such as 2026-12-20T19:15:00Z".to_owned();
    let time = humantime::parse_rfc3339_weak(text.trim()).map_err(|_| invalid())?;
    let since = time.duration_since(UNIX_EPOCH).map_err(|_| invalid())?;
    u64::try_from(since.as_millis()).map_err(|_| invalid())
}

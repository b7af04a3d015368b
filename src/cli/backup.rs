//! `roost backup`: saves the cluster's state to a file.

mod list;
mod save;

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use roost_api::backups::{BACKUPS_PATH, Backups};
use roost_backups::{Location, name_files};
use roost_config::{Settings, path_parser};
use roost_node::Restored;
use roost_outbound::Network;
use roost_tools::exit::{Cause, Failure};
use roost_tools::limits::append_response;
use roost_tools::output::{note, number, say, time};
use roost_tools::schedule::Schedule;
use roost_tools::target::Target;
use tokio::signal::unix::{SignalKind, signal};

use self::list::List;
use super::restore::chosen::{self, Selection};

/// Back up the cluster to a file, without downtime
///
/// Any node can provide the backup, which includes every write acknowledged before it began. The file is verified
/// before it gets its final name. Uploaded files are then copied next to it, each once. If that fails, so does the
/// command, but the messages are saved and the next run resumes the copy. Keys are not included:
/// keep a copy of the key directory, or use --with-keys.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = "\
Examples:
  roost backup /var/backups/roost
  roost backup s3://my-bucket/roost --encrypt --with-keys
  roost backup /var/backups/roost --since-last
  roost backup list /var/backups/roost
  roost backup verify /var/backups/roost
  roost backup schedule to=/var/backups/roost every=1d keep=14

For a bucket of any S3-compatible store, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT; for \
an http:// endpoint also AWS_ALLOW_HTTP=true. s3://NAME@BUCKET reads NAME_AWS_* instead.")]
pub(crate) struct Backup {
    /// The destination directory, or s3://BUCKET/PREFIX
    #[arg(value_name = "TO", required = true)]
    to: Option<String>,
    /// Make an incremental backup: only the log since this cluster's newest file at the destination. Falls back to
    /// a full backup if there is no such file, its chain has a gap, or the log does not reach back to it
    #[arg(long)]
    since_last: bool,
    /// Also read the uploaded files that the destination already has, and replace those that are corrupt
    #[arg(long, conflicts_with = "since_last")]
    repair: bool,
    /// Encrypt the backup with backup.key in the key directory, which is created if missing
    #[arg(long)]
    encrypt: bool,
    /// Also save the cluster's keys next to the backup, encrypted
    #[arg(long, requires = "encrypt")]
    with_keys: bool,
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Option<BackupCommand>,
}

#[derive(Debug, Subcommand)]
enum BackupCommand {
    List(List),
    Verify(Verify),
    Schedule(Schedule),
}

/// Verify a backup by restoring it into a temporary directory
///
/// The temporary directory (TMPDIR) needs the backup's size, and that of its files. Given a directory, this verifies the
/// newest full backup and all log parts after it. Given a log part, it also verifies the full backup and the parts
/// before it.
#[derive(Debug, Args)]
struct Verify {
    /// The backup to verify: a file, s3://BUCKET/PREFIX/NAME, or a directory of backups
    file: String,
    /// Verify every backup chain in the directory, not only the newest
    #[arg(long)]
    all: bool,
    /// The ID of the cluster whose backups to verify, if several share the directory; see `roost backup list`
    #[arg(long, value_name = "ID", value_parser = chosen::cluster)]
    cluster: Option<String>,
    /// The key that the backup was encrypted with [default: backup.key in the key directory]
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    backup_key: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

impl Verify {
    async fn run(&self) -> anyhow::Result<()> {
        let cluster = self.cluster.as_deref();
        if !self.all {
            return self
                .check(&self.file, &Selection::find(&self.file, cluster, None).await?)
                .await;
        }
        let location = Location::parse(&self.file)?;
        let catalog = location.catalog().await?;
        let (mut total, mut failed) = (0, 0);
        for full in catalog.fulls().filter(|it| cluster.is_none_or(|id| it.cluster() == id)) {
            total += 1;
            let chosen = Selection::of(&location, &catalog.section(full));
            if let Err(why) = self.check(&location.address(&full.text), &chosen).await {
                failed += 1;
                note!("{why:#}");
            }
        }
        match (total, failed) {
            (0, _) => bail!("{} has no full backup", self.file),
            (_, 0) => Ok(()),
            _ => bail!("{failed} of {total} chains can't be restored"),
        }
    }

    async fn check(&self, what: &str, chosen: &Selection) -> anyhow::Result<()> {
        let key = || self.backup_key.clone().map_or_else(|| self.target.folders.backup_key(), Ok);
        let Restored { last, files, missing_files, .. } = chosen.verify(&key).await?;
        if !missing_files.is_empty() {
            bail!(
                "{what} can be restored, but these files are missing or corrupt: {}. `roost backup --repair` \
                 saves again those that the cluster still has",
                name_files(&missing_files)
            );
        }
        let last = number(last.map_or(0, |position| position.index));
        let files =
            if files > 0 { format!(", with {} files", number(files)) } else { String::new() };
        let reach = chosen
            .latest_restorable_ms()
            .map_or_else(String::new, |ms| format!(", until {}", time(ms)));
        let parts = chosen.log.len();
        say!(
            "{what} is intact, and goes up to entry {last} (a full backup and {parts} log \
             parts{reach}){files}"
        );
        Ok(())
    }
}

async fn fetch_schedule(target: &Target) -> anyhow::Result<Backups> {
    ask(target, BACKUPS_PATH).await
}

async fn ask<T: serde::de::DeserializeOwned>(target: &Target, path: &str) -> anyhow::Result<T> {
    // Each node is asked once, as for the backup itself.
    let mut response = Vec::new();
    target.api()?.each_part(path, |part| append_response(&mut response, part)).await?;
    serde_json::from_slice(&response).context("invalid response from the node")
}

/// Resolves at SIGINT or SIGTERM, so that temporary files and unfinished uploads can be removed.
pub(super) fn interruption() -> anyhow::Result<impl Future<Output = anyhow::Error>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        let number = tokio::select! {
            _ = interrupt.recv() => 2,
            _ = terminate.recv() => 15,
        };
        Failure::new(Cause::Signal(number), "stopped by a signal").into()
    })
}

/// Applies the node's network settings to buckets. Directories need none, so a missing file only warns.
pub(super) fn reach_buckets(proxy: Option<reqwest::Url>, authorities: &[PathBuf]) {
    roost_backups::ignored_variable().inspect(|why| note!("warning: {why}"));
    let network = Network::new(proxy.clone(), authorities).or_else(|why| {
        note!("webhook_authorities is not used: {why}");
        Network::new(proxy, &[])
    });
    roost_backups::reach_buckets(network.unwrap_or_default(), Default::default());
}

/// Uses the network settings that a node started here would use.
pub(super) fn reach_buckets_as_node() {
    let file = Settings::default().merged(None).unwrap_or_default();
    let proxy = std::env::var("ROOST_OUTBOUND_PROXY").ok().or(file.outbound_proxy);
    let authorities = std::env::var("ROOST_WEBHOOK_AUTHORITIES").ok();
    let authorities =
        authorities.map(|list| list.split_terminator(',').map(|it| it.trim().into()).collect());
    reach_buckets(
        proxy.and_then(|url| url.parse().ok()),
        &authorities.or(file.webhook_authorities).unwrap_or_default(),
    );
}

impl Backup {
    /// Makes, lists, verifies or schedules backups.
    pub(crate) async fn run(mut self) -> anyhow::Result<()> {
        reach_buckets_as_node();
        match self.command.take() {
            Some(BackupCommand::Schedule(schedule)) => schedule.run().await,
            Some(BackupCommand::List(list)) => list.run().await,
            Some(BackupCommand::Verify(verify)) => {
                let stop = interruption()?;
                tokio::select! {
                    verified = verify.run() => verified,
                    why = stop => Err(why),
                }
            }
            None => Box::pin(self.save()).await,
        }
    }
}

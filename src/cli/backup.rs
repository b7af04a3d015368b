//! `roost backup`: all that a cluster holds, in a file.

mod list;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use futures_util::FutureExt as _;
use reqwest::Method;
use roost_api::backups::{
    BACKUP_HOLD_PATH, BACKUP_PART_PATH, BACKUP_PATH, BACKUPS_PATH, BackupHold, Backups,
};
use roost_backups::{
    Key, MissingFiles, Name, Origin, Place, Scratch, Source, Stop, Unsaved, Writer, check_backup,
    check_part, is_cluster_id, name_files, name_of_keys, repair_files, save_files, seal_keys,
    while_holding,
};
use roost_cluster::host::{self, unix_ms};
use roost_config::{Settings, path_parser};
use roost_node::Restored;
use roost_outbound::Network;
use roost_storage::model::Part;
use roost_storage::store::Lineage;
use roost_tools::api::ApiError;
use roost_tools::exit::{Cause, Failure};
use roost_tools::limits::append_response;
use roost_tools::output::{note, number, say, time};
use roost_tools::schedule::Schedule;
use roost_tools::target::Target;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::Instant;

use self::list::List;
use super::restore::chosen::{self, Chosen, fetch};

/// Words that are never taken for a folder, wherever they stand.
const COMMANDS: [&str; 4] = ["list", "verify", "schedule", "help"];

/// Back up the cluster to a file, without downtime
///
/// Any node can provide the backup, which includes every write acknowledged before it began. The file is read back
/// before it gets its final name. Uploaded files are copied next to it, each once. Keys are not included:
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
an http:// endpoint also AWS_ALLOW_HTTP=true.")]
pub(crate) struct Backup {
    /// The destination directory, or s3://BUCKET/PREFIX
    #[arg(value_name = "TO", required = true)]
    to: Option<String>,
    /// Make an incremental backup: only the log since this cluster's newest file at the destination. Falls back to
    /// a full backup if there is no such file, its chain has a gap, the log does not reach back to it, or an
    /// uploaded file of that time is already deleted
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
/// The temporary directory (TMPDIR) needs about twice the backup's size, and that of its files. Given a directory, this verifies the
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
            return self.check(&self.file, &Chosen::find(&self.file, cluster, None).await?).await;
        }
        let place = Place::parse(&self.file)?;
        let catalog = place.catalog().await?;
        let (mut all, mut failed) = (0, 0);
        for full in catalog.fulls().filter(|it| cluster.is_none_or(|id| it.cluster() == id)) {
            all += 1;
            let chosen = Chosen::of(&place, &catalog.section(full));
            if let Err(why) = self.check(&place.address(&full.text), &chosen).await {
                failed += 1;
                note!("{why:#}");
            }
        }
        match (all, failed) {
            (0, _) => bail!("{} has no full backup", self.file),
            (_, 0) => Ok(()),
            _ => bail!("{failed} of {all} chains can't be restored"),
        }
    }

    async fn check(&self, what: &str, chosen: &Chosen) -> anyhow::Result<()> {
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
        let reach =
            chosen.reaches_ms().map_or_else(String::new, |ms| format!(", until {}", time(ms)));
        let parts = chosen.log.len();
        say!(
            "{what} is intact, and goes up to entry {last} (a full backup and {parts} log \
             parts{reach}){files}"
        );
        Ok(())
    }
}

async fn ask_schedule(target: &Target) -> anyhow::Result<Backups> {
    // Each node is asked once, as for the backup itself.
    let mut answer = Vec::new();
    target.api()?.each_part(BACKUPS_PATH, |part| append_response(&mut answer, part)).await?;
    serde_json::from_slice(&answer).context("invalid response from the node")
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

/// A checked file that is yet to be named and moved.
struct Draft {
    scratch: Scratch,
    key: Option<Key>,
    /// The log entries that it has.
    entries: BackupHold,
}

/// Has buckets reached as the node's settings say. A folder needs none of that, so a missing file only warns.
pub(super) fn reach_buckets(proxy: Option<reqwest::Url>, authorities: &[PathBuf]) {
    let network = Network::new(proxy.clone(), authorities).or_else(|why| {
        note!("webhook_authorities is not used: {why}");
        Network::new(proxy, &[])
    });
    roost_backups::reach_buckets(network.unwrap_or_default(), Default::default());
}

impl Backup {
    /// Saves, lists, verifies, or sees to the cluster's own ones.
    pub(crate) async fn run(mut self) -> anyhow::Result<()> {
        // As for a node that is started here.
        let file = Settings::default().merged(None).unwrap_or_default();
        let proxy = std::env::var("ROOST_OUTBOUND_PROXY").ok().or(file.outbound_proxy);
        let named = std::env::var("ROOST_WEBHOOK_AUTHORITIES").ok();
        let named = named.map(|all| all.split_terminator(',').map(|it| it.trim().into()).collect());
        reach_buckets(
            proxy.and_then(|url| url.parse().ok()),
            &named.or(file.webhook_authorities).unwrap_or_default(),
        );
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

    async fn save(&self) -> anyhow::Result<()> {
        let to = self.to.as_deref().context("no destination directory was given")?.trim();
        if let Some(command) = COMMANDS.iter().find(|word| word.eq_ignore_ascii_case(to)) {
            let why = format!(
                "write `roost backup {command}` before any flag, or ./{to} for a directory of that name"
            );
            return Err(Failure::new(Cause::Usage, why).into());
        }
        let place = Place::parse(to)?;
        let mut stop = pin!(interruption()?);
        match Box::pin(self.save_held(&place, self.since_last, stop.as_mut())).await {
            Err(why) if self.since_last && why.is::<MissingFiles>() => {
                note!("{why:#}; writing a full backup instead");
                Box::pin(self.save_held(&place, false, stop)).await
            }
            saved => saved,
        }
    }

    /// Saves one file, while the cluster keeps the uploaded files that it needs.
    async fn save_held(
        &self,
        place: &Place,
        since_last: bool,
        mut stop: Stop<'_>,
    ) -> anyhow::Result<()> {
        const PATIENCE: Duration = Duration::from_secs(10);
        let cluster = tokio::select! {
            schedule = ask_schedule(&self.target) => schedule?.cluster.filter(|id| is_cluster_id(id)),
            why = &mut stop => return Err(why),
        };
        let (api, needed) = (&self.target.api()?, watch::Sender::default());
        let set = |id: u32, hold: Option<BackupHold>| async move {
            let method = if hold.is_some() { Method::PUT } else { Method::DELETE };
            let body = hold.map(|hold| serde_json::json!(hold).to_string().into());
            api.ask::<serde_json::Value>(
                0,
                method,
                &BACKUP_HOLD_PATH.fill([&id]),
                body,
                Instant::now() + PATIENCE,
            )
            .await
        };
        while_holding(
            &needed,
            set,
            Box::pin(self.save_one(place, (cluster, since_last), &needed, stop)),
        )
        .await
    }

    async fn save_one(
        &self,
        place: &Place,
        (cluster, since_last): (Option<String>, bool),
        needed: &watch::Sender<BackupHold>,
        mut stop: Stop<'_>,
    ) -> anyhow::Result<()> {
        let prepared = async {
            let (draft, origin) = self.write(place, cluster, since_last).await?;
            // Named once it is written: it has nothing from later.
            let name = place.catalog().await?.next_name(unix_ms(), origin, draft.key.is_some());
            anyhow::Ok((draft, name))
        };
        let (draft, name) = tokio::select! {
            prepared = prepared => prepared?,
            why = &mut stop => return Err(why),
        };
        needed.send_replace(draft.entries);
        self.save_files(place, &draft, &name, stop.as_mut()).await?;
        // Those of the backup that a part follows are its keys too.
        if let Some(key) = draft.key.as_ref().filter(|_| self.with_keys && !name.is_part) {
            let sealed = draft.scratch.file("keys");
            seal_keys(&self.target.folders.keys_folder()?, key, &sealed)?;
            place.put(&sealed, &name_of_keys(&name.text), &mut stop).await?;
        }

        let bytes = draft.file().metadata()?.len();
        place.put(&draft.file(), &name.text, &mut stop).await?;
        say!("{} ({} bytes)", place.address(&name.text), number(bytes));
        Ok(())
    }

    /// Copies the uploaded files that a draft needs.
    async fn save_files(
        &self,
        place: &Place,
        draft: &Draft,
        name: &Name,
        stop: Stop<'_>,
    ) -> anyhow::Result<()> {
        let (api, key) = (&self.target.api()?, draft.key.as_ref());
        let file = Source::new("the new file", &draft.file(), || key.cloned().context("no key"))?;
        let of =
            &draft.entries.after.map_or("full=true".to_owned(), |after| format!("after={after}"));
        let read = |name, part: Part| {
            async move {
                let (path, mut bytes) = (
                    format!("{}?checksum={:x}&{of}", BACKUP_PART_PATH.fill([&name]), part.checksum),
                    Vec::new(),
                );
                match api.each_part(&path, |piece| append_response(&mut bytes, piece)).await {
                    Ok(()) => Ok(Some(bytes.into())),
                    Err(why) => match why.downcast_ref() {
                        Some(ApiError::Refused { code, .. }) if code == "not_found" => Ok(None),
                        _ => Err(why),
                    },
                }
            }
            .boxed()
        };
        let unsaved = Unsaved { file, name, key, scratch: &draft.scratch };
        let gaps = match self.repair {
            true => repair_files(place, unsaved, &read, stop).await?,
            false => save_files(place, unsaved, &read, stop).await?,
        };
        MissingFiles::check(gaps).context(if name.is_part {
            "the log was not saved"
        } else {
            "the backup was not saved"
        })
    }

    /// Writes a log part if that is wanted and possible, else a full backup.
    async fn write(
        &self,
        place: &Place,
        cluster: Option<String>,
        since_last: bool,
    ) -> anyhow::Result<(Draft, Option<Origin>)> {
        // Also finds an unusable bucket before the backup is taken.
        let catalog = place.catalog().await?;
        let chain = cluster.as_ref().filter(|_| since_last).and_then(|id| catalog.newest(id));
        let last = chain.and_then(|chain| chain.last());
        let key = if self.encrypt {
            Some(Key::open_or_make(&self.target.folders.keys_folder()?)?)
        } else if last.is_some_and(|last| last.is_sealed) {
            // An encrypted chain stays encrypted.
            Some(Key::read(&self.target.folders.backup_key()?)?)
        } else {
            None
        };
        let near = place.folder().map_or_else(std::env::temp_dir, Path::to_owned);
        let mut draft =
            Draft { scratch: Scratch::new(&near)?, key, entries: BackupHold::default() };
        let index = |lineage: &Lineage| lineage.applied.map(|last| last.index);
        let origin = |lineage: &Lineage, start| {
            Some(Origin { cluster: cluster.clone()?, mark: lineage.mark()?, start })
        };
        if let Some(last) = last.filter(|last| last.is_sealed || !self.encrypt) {
            let (key, mut download) = (|| self.target.folders.backup_key(), None);
            let file = fetch(place, &last.text, &key, &mut download, &near).await?;
            let since = lineage(file, last.is_part).await;
            let since = since.inspect_err(|why| note!("{why:#}; writing a full backup instead"));
            if let Ok(Some(since)) = since
                && let Some(part) = draft.save_since(&self.target, &since).await?
            {
                (draft.entries.after, draft.entries.upto) = (index(&since), index(&part));
                return Ok((draft, origin(&part, Some(last.end()))));
            }
        }
        let full = lineage(draft.bring(&self.target, BACKUP_PATH).await?, false).await?;
        draft.entries.upto = full.as_ref().and_then(index);
        Ok((draft, full.and_then(|full| origin(&full, None))))
    }
}

impl Draft {
    fn file(&self) -> PathBuf {
        self.scratch.file("draft")
    }

    /// Writes what came after a file; `None` if the cluster cannot continue that file.
    async fn save_since(
        &self,
        target: &Target,
        since: &Lineage,
    ) -> anyhow::Result<Option<Lineage>> {
        let Some(last) = since.applied else { return Ok(None) };
        let path = format!("{BACKUP_PATH}?after={}-{}&history=true", last.term, last.index);
        match self.bring(target, &path).await {
            Ok(file) => {
                Ok(lineage(file, true).await?.filter(|part| part.continues(since) == Some(true)))
            }
            Err(why) => match why.downcast_ref() {
                // The log does not reach back that far, or the node's release does not name histories.
                Some(ApiError::Refused { code, .. })
                    if code == "not_found" || code == "bad_request" =>
                {
                    Ok(None)
                }
                _ => Err(why),
            },
        }
    }

    /// Writes a node's answer into the file, encrypting it on the way.
    async fn bring(&self, target: &Target, path: &str) -> anyhow::Result<Source> {
        let to = self.file();
        let written = || format!("{} can't be written", to.display());
        let mut file = Writer::create(&to, self.key.as_ref())?;
        target.api()?.each_part(path, |part| file.write_all(part).with_context(written)).await?;
        file.finish().with_context(written)?;
        Source::new("the new file", &to, || self.key.clone().context("it is encrypted"))
    }
}

/// Reads a file to its end, and gives its lineage if it names one.
async fn lineage(file: Source, is_part: bool) -> anyhow::Result<Option<Lineage>> {
    host::apart(move || match is_part {
        true => check_part(&file).map(|(_, lineage)| lineage),
        false => check_backup(&file).map(Some),
    })
    .await?
}

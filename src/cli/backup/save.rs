//! Runs `roost backup`: saves a full or incremental backup, then copies the uploaded files that the destination lacks.

use std::io::Write as _;
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::FutureExt as _;
use reqwest::Method;
use roost_api::backups::{
    BACKUP_HOLD_PATH, BACKUP_PART_PATH, BACKUP_PATH, BackupHold, FILE_DELETED,
};
use roost_api::file_store::{FILE_STORE_PATH, FileStore};
use roost_backups::{
    Completion, Fetched, Key, Location, Name, NewBackup, Origin, Scratch, Source, Stop, Unsaved,
    Writer, check_backup, check_distinct, check_part, is_cluster_id, name_files, name_of_keys,
    seal_keys, while_holding,
};
use roost_cluster::host::{self, unix_ms};
use roost_config::disk::DiskLimits;
use roost_storage::files::Part;
use roost_storage::parts::PartName;
use roost_storage::store::Lineage;
use roost_tools::api::{Api, ApiError};
use roost_tools::exit::{Cause, Failure};
use roost_tools::limits::append_response;
use roost_tools::output::{note, number, say};
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Backup, ask, fetch_schedule, interruption};
use crate::cli::restore::chosen::fetch;

/// Subcommand names, which are never parsed as a folder.
const COMMANDS: [&str; 4] = ["list", "verify", "schedule", "help"];
const HOLD_TIMEOUT: Duration = Duration::from_secs(10);

/// One run of the command.
struct Run<'a> {
    args: &'a Backup,
    api: Api,
    location: Location,
    cluster: Option<String>,
    /// The file that a log part would continue.
    last: Option<Name>,
    key: Option<Key>,
    files_key: Option<Key>,
    scratch: Scratch,
    /// The log entries whose files the cluster keeps meanwhile.
    needed: watch::Sender<BackupHold>,
}

async fn unless_stopped<T>(
    stop: Stop<'_>,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    tokio::select! {
        done = Box::pin(work) => done,
        why = stop => Err(why),
    }
}

/// The message of a refusal with one of these codes.
fn rejection_message<'a>(why: &'a anyhow::Error, codes: &[&str]) -> Option<&'a str> {
    match why.downcast_ref()? {
        ApiError::Refused { code, message } if codes.contains(&code.as_str()) => Some(message),
        _ => None,
    }
}

impl Backup {
    pub(super) async fn save(&self) -> anyhow::Result<()> {
        let to = self.to.as_deref().context("no destination directory was given")?.trim();
        if let Some(command) = COMMANDS.iter().find(|word| word.eq_ignore_ascii_case(to)) {
            let why = format!(
                "write `roost backup {command}` before any flag, or ./{to} for a directory of that name"
            );
            return Err(Failure::new(Cause::Usage, why).into());
        }
        let mut stop = pin!(interruption()?);
        let run = &unless_stopped(stop.as_mut(), self.prepare(to)).await?;
        let set = |id: u32, hold: Option<BackupHold>| async move {
            let method = if hold.is_some() { Method::PUT } else { Method::DELETE };
            let (path, body) = (
                BACKUP_HOLD_PATH.fill([&id]),
                hold.map(|hold| serde_json::json!(hold).to_string().into()),
            );
            run.api
                .ask::<serde_json::Value>(0, method, &path, body, Instant::now() + HOLD_TIMEOUT)
                .await
        };
        while_holding(&run.needed, set, Box::pin(run.save(stop))).await
    }

    async fn prepare(&self, to: &str) -> anyhow::Result<Run<'_>> {
        let (mut location, folders) = (Location::parse(to)?, &self.target.folders);
        if let Ok(data) = folders.data() {
            location = location.beside_node(
                &data,
                DiskLimits { data: data.clone(), max_disk: None, min_free: None }.measure(),
            );
        }
        let cluster = fetch_schedule(&self.target).await?.cluster.filter(|id| is_cluster_id(id));
        let files = match ask::<FileStore>(&self.target, FILE_STORE_PATH).await {
            Err(why) if rejection_message(&why, &["not_found"]).is_some() => FileStore::default(),
            files => files?,
        };
        check_distinct(to, &files.to)?;
        // Also finds an unusable bucket before the backup is taken.
        let catalog = location.catalog().await?;
        let last =
            cluster.as_ref().filter(|_| self.since_last).and_then(|id| catalog.newest(id)?.last());
        let are_encrypted = files.encrypt && (files.bucket_files > 0 || files.to != "disk");
        let key = if self.encrypt {
            Some(Key::open_or_make(&folders.keys_folder()?)?)
        } else if last.is_some_and(|last| last.is_sealed) {
            // An encrypted chain stays encrypted.
            Some(Key::read(&folders.backup_key()?)?)
        } else if are_encrypted && location.folder().is_none() {
            bail!(
                "the files in the bucket are encrypted, and this backup would store their key in plaintext; add --encrypt"
            );
        } else {
            None
        };
        let last = last.filter(|last| last.is_sealed == key.is_some()).cloned();
        let scratch =
            Scratch::new(&location.folder().map_or_else(std::env::temp_dir, Path::to_owned))?;
        Ok(Run {
            args: self,
            files_key: Key::for_files(key.as_ref(), &location, are_encrypted)?,
            api: self.target.api()?,
            location,
            cluster,
            last,
            key,
            scratch,
            needed: watch::Sender::default(),
        })
    }
}

impl Run<'_> {
    async fn save(&self, mut stop: Stop<'_>) -> anyhow::Result<()> {
        let (name, bytes) = match unless_stopped(stop.as_mut(), self.stage_incremental()).await? {
            Some(name) => {
                let temp_path = self.scratch.file("draft");
                let bytes = temp_path.metadata()?.len();
                self.location.put(&temp_path, &name.text, &mut stop).await?;
                (name, bytes)
            }
            None => self.save_state(stop.as_mut()).await?,
        };
        say!("{} ({} bytes)", self.location.address(&name.text), number(bytes));
        unless_stopped(stop, self.copy_files(&name)).await
    }

    async fn save_state(&self, mut stop: Stop<'_>) -> anyhow::Result<(Name, u64)> {
        let backup = unless_stopped(stop.as_mut(), async {
            NewBackup::begin(self.api.download_state().await?).await
        })
        .await?;
        let name = unless_stopped(stop.as_mut(), self.name(&backup.lineage, None)).await?;
        if let Some(key) = self.key.as_ref().filter(|_| self.args.with_keys) {
            let sealed = self.scratch.file("keys");
            seal_keys(&self.args.target.folders.keys_folder()?, key, &sealed)?;
            self.location.put(&sealed, &name_of_keys(&name.text), &mut stop).await?;
        }
        let saved = Box::pin(backup.save(
            &self.location,
            &name,
            [self.key.as_ref(), self.files_key.as_ref()],
            &self.scratch,
            stop,
        ))
        .await?;
        Ok((name, saved.bytes))
    }

    /// Names a file whose end is known, and narrows the hold to that.
    async fn name(&self, lineage: &Lineage, start: Option<u64>) -> anyhow::Result<Name> {
        self.needed.send_modify(|hold| hold.upto = lineage.applied.map(|last| last.index));
        let origin = self.cluster.clone().zip(lineage.mark()).map(|(cluster, mark)| Origin {
            cluster,
            mark,
            start,
        });
        Ok(self.location.catalog().await?.next_name(unix_ms(), origin, self.key.is_some()))
    }

    /// Writes the log since the last file, if that is wanted and the cluster can continue it.
    async fn stage_incremental(&self) -> anyhow::Result<Option<Name>> {
        let Some(last) = &self.last else { return Ok(None) };
        let (key, mut download) = (|| self.args.target.folders.backup_key(), None);
        let file =
            fetch(&self.location, &last.text, &key, &mut download, &self.scratch.file("last"))
                .await?;
        let since = lineage(file, last.is_part)
            .await
            .inspect_err(|why| note!("{why:#}; writing a full backup instead"));
        let Some((end, since)) = since.ok().flatten().and_then(|it| Some((it.applied?, it))) else {
            return Ok(None);
        };
        let (path, temp_path) = (
            format!("{BACKUP_PATH}?after={}-{}&history=true", end.term, end.index),
            self.scratch.file("draft"),
        );
        let failed = || format!("{} can't be written", temp_path.display());
        let mut writer = Writer::create(&temp_path, self.key.as_ref())?;
        match self.api.each_part(&path, |part| writer.write_all(part).with_context(failed)).await {
            // The log does not reach back that far, or the node's release does not name histories.
            Err(why) if rejection_message(&why, &["not_found", "bad_request"]).is_some() => {
                return Ok(None);
            }
            written => written?,
        }
        writer.finish().with_context(failed)?;
        let file = Source::new("the new file", &temp_path, || {
            self.key.clone().context("it is encrypted")
        })?;
        let Some(part) =
            lineage(file.clone(), true).await?.filter(|it| it.continues(&since) == Some(true))
        else {
            return Ok(None);
        };
        let name = self.name(&part, Some(last.end())).await?;
        Unsaved { file, name: &name, key: self.files_key.as_ref(), scratch: &self.scratch }
            .announce_files(&self.location)
            .await?;
        Ok(Some(name))
    }

    /// Completes the new backup, and those whose run was interrupted.
    async fn copy_files(&self, new: &Name) -> anyhow::Result<()> {
        let (api, location, scratch) = (&self.api, &self.location, &self.scratch);
        let fetch = &|name, part, after| fetch_part(api, name, part, after).boxed();
        let completion = Completion {
            place: location,
            key: self.key.as_ref(),
            scratch,
            fetch,
            rereads: self.args.repair,
        };
        for (name, gaps) in completion.run(&|it| it.cluster() == new.cluster()).await? {
            let why = format!(
                "{} lacks files that were deleted before they were copied: {}",
                name.text,
                name_files(&gaps.deleted)
            );
            match gaps.deleted.is_empty() {
                true => {}
                false if name == *new && !new.is_part => bail!("{why}; make another backup"),
                false => note!("note: {why}; only a restore to a time before that misses them"),
            }
        }
        Ok(())
    }
}

async fn fetch_part(
    api: &Api,
    name: PartName,
    part: Part,
    after: Option<u64>,
) -> anyhow::Result<Fetched> {
    let scope = after.map_or("full=true".to_owned(), |after| format!("after={after}"));
    let (path, mut bytes) = (
        format!("{}?checksum={:x}&{scope}", BACKUP_PART_PATH.fill([&name]), part.checksum),
        Vec::new(),
    );
    match api.each_part(&path, |piece| append_response(&mut bytes, piece)).await {
        Ok(()) => Ok(Fetched::Bytes(bytes.into())),
        Err(why) => match rejection_message(&why, &["not_found"]) {
            Some(FILE_DELETED) => Ok(Fetched::Deleted),
            Some(_) => Ok(Fetched::Lost),
            None => Err(why),
        },
    }
}

/// Reads a file to its end, and gives its lineage if it names one.
async fn lineage(file: Source, is_part: bool) -> anyhow::Result<Option<Lineage>> {
    host::run_blocking(move || match is_part {
        true => check_part(&file).map(|(_, lineage)| lineage),
        false => check_backup(&file).map(Some),
    })
    .await?
}

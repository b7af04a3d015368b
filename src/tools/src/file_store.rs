//! `roost files store`, `status`, `check` and `repair`: manage the storage of uploaded files in an S3 bucket.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use reqwest::Method;
use roost_api::escape;
use roost_api::file_store::{
    FILE_STORE_CHECK_PATH, FILE_STORE_PATH, FILE_STORE_REPAIR_PATH, FileStore, FileStoreChange,
    FileStoreCheck, FileStoreRepair, FileStoreRepaired,
};
use roost_config::duration;
use tokio::time::Instant;

use super::output::{number, pretty_json, say, text};
use super::queue::time as length;
use super::setting::yes_or_no;
use super::target::Target;

/// How long a node may take while it waits for the bucket.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Move files to an S3-compatible bucket, or bring them back
///
/// Each node takes the address and the credentials from its AWS_* variables, and tests them before the setting changes.
/// With s3://NAME@BUCKET it reads NAME_AWS_* instead. After a change of the bucket or the encryption, the leader copies the
/// objects over. What you do not name stays as it is.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost files store to=s3://my-bucket/files after=7d encrypt=yes
  roost files store after=0s
  roost files store to=disk")]
pub(crate) struct Store {
    /// The settings to change: `to` (s3://BUCKET/PREFIX, or disk), `after` (the age at which a file moves) and `encrypt`
    /// (yes or no). `abandon=yes` gives up deleting needless objects from a bucket that is gone
    #[arg(value_name = "NAME=VALUE")]
    changes: Vec<String>,
    #[command(flatten)]
    target: Target,
}

/// Show the bytes of files on disk, in the bucket and waiting, and what fails
#[derive(Debug, Args)]
pub(crate) struct Status {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

/// Compare the bucket with the cluster's state
///
/// Lists the objects that are missing or corrupt, and those that belong to no file. It fails if there are any of the
/// former, and changes nothing.
#[derive(Debug, Args)]
pub(crate) struct Check {
    /// Download every object and verify its checksum, instead of comparing its length
    #[arg(long)]
    read: bool,
    #[command(flatten)]
    target: Target,
}

impl Store {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        if self.changes.is_empty() {
            return Status { json: false, target: self.target }.run().await;
        }
        let mut change = FileStoreChange::default();
        for pair in &self.changes {
            read(&mut change, pair).with_context(|| format!("invalid change `{pair}`"))?;
        }
        let (api, body) = (self.target.api()?.waiting(TIMEOUT), serde_json::to_vec(&change)?);
        print(
            &api.ask(0, Method::PUT, FILE_STORE_PATH, Some(body.into()), Instant::now() + TIMEOUT)
                .await?,
        );
        Ok(())
    }
}

fn read(change: &mut FileStoreChange, pair: &str) -> anyhow::Result<()> {
    let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
    match (name.trim().to_lowercase().as_str(), value.trim()) {
        ("to", value) => change.to = Some(value.to_owned()),
        ("after", "0" | "0s") => change.after_ms = Some(0),
        ("after", value) => change.after_ms = Some(duration::millis(value)?),
        ("encrypt", value) => change.encrypt = Some(yes_or_no(value)?),
        ("abandon", value) => change.abandon = yes_or_no(value)?,
        _ => bail!("use to=, after=, encrypt= or abandon="),
    }
    Ok(())
}

impl Status {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let store = self.target.api()?.fetch(Method::GET, FILE_STORE_PATH).await?;
        if self.json {
            return pretty_json(&store);
        }
        print(&store);
        Ok(())
    }
}

fn print(store: &FileStore) {
    say!("to={}", text(&store.to));
    say!("after={}", if store.after_ms == 0 { "0s".to_owned() } else { length(store.after_ms) });
    say!("encrypt={}", if store.encrypt { "yes" } else { "no" });
    if let Some(folder) = &store.folder {
        say!("folder: {}", text(folder));
    }
    if let Some(folder) = &store.previous_folder {
        say!("still copying from: {}", text(folder));
    }
    say!("on disk: {} bytes at this node", number(store.disk_bytes));
    say!(
        "in the bucket: {} bytes in {} files",
        number(store.bucket_bytes),
        number(store.bucket_files)
    );
    say!("waiting: {} bytes in {} files", number(store.waiting_bytes), number(store.waiting_files));
    if store.deleting_files > 0 {
        say!("to delete from the bucket: {} files", number(store.deleting_files));
    }
    for why in &store.errors {
        say!("error: {}", text(why));
    }
}

impl Check {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let api = self.target.api()?.waiting(TIMEOUT);
        let Some(folder) = api.fetch::<FileStore>(Method::GET, FILE_STORE_PATH).await?.folder
        else {
            say!("this cluster has no bucket; `roost check` verifies the files on disk");
            return Ok(());
        };
        let (mut next, mut intact, mut lost, mut orphans) = (Some(String::new()), 0, 0, 0);
        while let Some(after) = next {
            let path = format!("{FILE_STORE_CHECK_PATH}?read={}{after}", self.read);
            let page: FileStoreCheck =
                api.ask(0, Method::GET, &path, None, Instant::now() + TIMEOUT).await?;
            for (what, names, count) in [
                ("missing or corrupt", page.lost, &mut lost),
                ("orphan", page.orphans, &mut orphans),
            ] {
                for name in names {
                    say!("{what}: {}/{}", text(&folder), text(&name));
                    *count += 1;
                }
            }
            (intact, next) =
                (intact + page.intact, page.next.map(|name| format!("&after={}", escape(&name))));
        }
        let verified = if self.read { "checksum" } else { "length" };
        say!(
            "objects: {} with the right {verified}, {} missing or corrupt, {} orphans",
            number(intact),
            number(lost),
            number(orphans)
        );
        if lost > 0 {
            api.fetch::<FileStore>(Method::GET, FILE_STORE_PATH)
                .await?
                .errors
                .iter()
                .for_each(|why| say!("error: {}", text(why)));
            bail!(
                "some files cannot be read; each object's name begins with its file's ID. `roost files repair` puts them back from backups"
            );
        }
        Ok(())
    }
}

/// Put lost files back from backups, into the bucket or onto the disks, while the cluster runs
///
/// A node reads the backups, with its own variables and backup.key. The command fails if they lack an object too.
#[derive(Debug, Args)]
pub(crate) struct Repair {
    /// A directory on that node, or s3://BUCKET/PREFIX [default: the schedule's destination]
    backups: Option<String>,
    /// Also download the objects that have the right length, and verify their checksums
    #[arg(long)]
    read: bool,
    #[command(flatten)]
    target: Target,
}

impl Repair {
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let (api, mut request) = (self.target.api()?.waiting(TIMEOUT), FileStoreRepair::default());
        let local = self.backups.as_ref().and_then(|it| std::fs::canonicalize(it).ok());
        (request.backups, request.read) =
            (local.map(|it| it.display().to_string()).or(self.backups), self.read);
        let (mut repaired, mut lost) = (0, 0);
        loop {
            let body = Some(serde_json::to_vec(&request)?.into());
            let page: FileStoreRepaired = api
                .ask(0, Method::POST, FILE_STORE_REPAIR_PATH, body, Instant::now() + TIMEOUT)
                .await?;
            page.lost.iter().for_each(|name| say!("not in the backups: {}", text(name)));
            (repaired, lost) =
                (repaired + page.repaired.len() as u64, lost + page.lost.len() as u64);
            request.after = page.next;
            if request.after.is_none() {
                break;
            }
        }
        say!("objects: {} repaired, {} still missing or corrupt", number(repaired), number(lost));
        ensure!(
            lost == 0,
            "some files cannot be read; try other backups, or give the files up with `roost file remove`"
        );
        Ok(())
    }
}

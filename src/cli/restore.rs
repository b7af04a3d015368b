//! `roost restore`: a new cluster out of a backup, and of the log that was saved after it.

use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, bail};
use clap::Args;

use super::backup::{Local, scratch_in};
use super::output::{number, say};
use super::serve::Serve;
use crate::backups::{Key, Place, Scratch, made_ms, name_of_keys, open_keys, part_ms};
use crate::config::{NodeConfig, Settings, path_parser};
use crate::node::{Restored, Saved, restore};

/// Make a new cluster of one node out of a backup
///
/// The data folder must be empty. The cluster has an identity of its own, and keys of its own unless you ask for the old
/// ones. Its webhooks and its own backups are paused: `roost webhook set` and `roost backup schedule paused=no` resume
/// them. Start it with `roost serve` and the same settings, and invite others.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  roost restore /mnt/backups --data /var/lib/roost
  roost restore /mnt/backups --until 2026-12-20T19:15:00Z
  roost restore /mnt/backups/roost-2026-12-20T191500Z.backup --data /var/lib/roost
  roost restore s3://my-bucket/roost/roost-2026-12-20T191500Z.backup.sealed --backup-key backup.key --with-keys")]
pub(crate) struct Restore {
    /// What `roost backup` wrote: a file, or s3://BUCKET/PREFIX/NAME. Of a folder the newest that there is, with the log
    /// that was saved after it
    #[arg(value_name = "FILE|FOLDER")]
    file: String,
    /// The moment to go back to, in UTC: the log beside the backup is taken up to there
    #[arg(long, value_name = "TIME", value_parser = moment)]
    until: Option<u64>,
    /// What it was sealed with [default: backup.key in the key folder]
    #[arg(long, value_name = "FILE", value_parser = path_parser())]
    backup_key: Option<PathBuf>,
    /// Take the old cluster's keys too, which were saved beside it
    #[arg(long)]
    with_keys: bool,
    #[command(flatten)]
    node: Serve,
}

impl Restore {
    /// Makes the data folder.
    pub(crate) async fn run(self) -> anyhow::Result<()> {
        let config = self.node.load()?;
        let keys = config.keys_folder();
        let key = self.backup_key.unwrap_or_else(|| keys.join(crate::backups::KEY_FILE));
        // Beside the data folder, where there must be room anyway.
        let near = std::path::absolute(&config.data)?;
        let near = near.parent().context("the data folder has no place")?;
        let chosen = choose(&self.file, self.until).await?;
        let scratch = Scratch::new(near.join(format!("roost-keys-{}", std::process::id())))?;
        let sealed = scratch.file("keys");
        if self.with_keys {
            let (place, name) = Place::of_file(&chosen.backup)?;
            let name = name_of_keys(&name);
            if !place.names().await?.contains(&name) {
                bail!("there is no {name} beside it: its keys were not saved");
            }
            place.get(&name, &sealed).await?;
        }
        let until_ms = self.until.unwrap_or(u64::MAX);
        let Restored { counts, .. } =
            chosen.restore(&config, || Ok(key.clone()), near, until_ms).await?;
        if self.with_keys {
            open_keys(&sealed, &Key::read(&key)?, &keys)?;
        }
        let (messages, users) = (number(counts.messages), number(counts.users));
        let data = config.data.display();
        say!(
            "{data} has {messages} messages of {users} users now. Start it: roost serve --data {data}"
        );
        Ok(())
    }
}

/// Restores a file or a folder into a temporary folder, and removes that again. A part of the log is restored with the backup
/// before it.
pub(super) async fn verify(
    address: &str,
    key: impl Fn() -> anyhow::Result<PathBuf>,
) -> anyhow::Result<Restored> {
    let (_, name) = Place::of_file(address)?;
    let chosen = match part_ms(&name) {
        None => choose(address, None).await?,
        Some(upto_ms) => {
            let folder = address.strip_suffix(&name).filter(|folder| !folder.is_empty());
            let chosen = choose(folder.unwrap_or("."), Some(upto_ms)).await;
            let mut chosen = chosen.with_context(|| {
                format!("{address} can't be restored without a backup before it")
            })?;
            chosen.log.retain(|part| !part.ends_with(&name));
            chosen.log.push(address.to_owned());
            chosen
        }
    };
    let near = std::env::temp_dir();
    let scratch = Scratch::new(scratch_in(&near))?;
    let config = Settings { data: Some(scratch.file("data")), ..Settings::default() }.resolve()?;
    chosen.restore(&config, key, &near, u64::MAX).await
}

/// Reads a moment, in milliseconds since the Unix epoch.
fn moment(text: &str) -> Result<u64, String> {
    let wrong = || "say it like 2026-12-20T19:15:00Z".to_owned();
    let moment = humantime::parse_rfc3339_weak(text.trim()).map_err(|_| wrong())?;
    let since = moment.duration_since(UNIX_EPOCH).map_err(|_| wrong())?;
    u64::try_from(since.as_millis()).map_err(|_| wrong())
}

/// The addresses of what is to be restored.
#[derive(Debug, PartialEq, Eq)]
struct Chosen {
    backup: String,
    /// The oldest part first.
    log: Vec<String>,
}

impl Chosen {
    /// Fetches and decrypts the files, below `near` where that takes copies, and makes the data folder of them.
    async fn restore(
        &self,
        config: &NodeConfig,
        key: impl Fn() -> anyhow::Result<PathBuf>,
        near: &Path,
        until_ms: u64,
    ) -> anyhow::Result<Restored> {
        let held = Local::bring(&self.backup, key(), near).await?;
        let mut parts = Vec::new();
        for part in &self.log {
            parts.push((part.as_str(), Local::bring(part, key(), near).await?));
        }
        let log = parts.iter().map(|(name, part)| (*name, part.file.as_path())).collect();
        restore(config, &Saved { file: &held.file, log, until_ms })
    }
}

/// Finds what there is for a file or a folder, up to a moment.
async fn choose(address: &str, until_ms: Option<u64>) -> anyhow::Result<Chosen> {
    let (place, name) = Place::of_file(address)?;
    let is_file = match &place {
        Place::Folder(folder) => !folder.join(&name).is_dir(),
        Place::Bucket(..) => made_ms(&name).is_some(),
    };
    match (is_file, until_ms) {
        (true, None) => Ok(Chosen { backup: address.to_owned(), log: Vec::new() }),
        (true, Some(until_ms)) => {
            let folder = address.strip_suffix(&name).unwrap_or_default();
            let names = place.names().await?;
            let log = parts(&names, made_ms(&name).unwrap_or(0), until_ms);
            let log = log.into_iter().map(|part| format!("{folder}{part}")).collect();
            Ok(Chosen { backup: address.to_owned(), log })
        }
        (false, until_ms) => {
            let names = Place::parse(address)?.names().await?;
            let until_ms = until_ms.unwrap_or(u64::MAX);
            let made = names.iter().filter_map(|name| Some((made_ms(name)?, name)));
            let newest = made.filter(|(made, _)| *made <= until_ms).max();
            let (made, backup) = newest
                .with_context(|| format!("{address} has no backup from before that moment"))?;
            let at = |name: &String| format!("{}/{name}", address.trim_end_matches('/'));
            let log = parts(&names, made, until_ms).into_iter().map(at).collect();
            Ok(Chosen { backup: at(backup), log })
        }
    }
}

/// The parts of the log from a backup on, up to the one that reaches the moment.
fn parts(names: &[String], made: u64, until_ms: u64) -> Vec<&String> {
    let mut parts: Vec<_> = names
        .iter()
        .filter_map(|name| Some((part_ms(name)?, name)))
        .filter(|(upto, _)| *upto >= made)
        .collect();
    parts.sort_unstable();
    let enough = parts.iter().position(|(upto, _)| *upto >= until_ms);
    parts.truncate(enough.map_or(parts.len(), |last| last + 1));
    parts.into_iter().map(|(_, name)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_newest_backup_before_a_moment_is_taken_and_the_log_up_to_there() {
        let folder = tempfile::tempdir().unwrap();
        let at = |minute: &str, ending: &str| format!("roost-2026-12-20T19{minute}00Z.{ending}");
        for (minute, ending) in [
            ("00", "backup"),
            ("01", "log"),
            ("02", "log"),
            ("02", "backup"),
            ("03", "log"),
            ("04", "log.sealed"),
            ("05", "log"),
        ] {
            std::fs::write(folder.path().join(at(minute, ending)), "").unwrap();
        }
        let address = folder.path().to_str().unwrap();
        let is = |chosen: &Chosen, backup: &str, log: &[(&str, &str)]| {
            let full = |name: String| format!("{address}/{name}");
            assert_eq!(chosen.backup, full(at(backup, "backup")));
            let log: Vec<_> = log.iter().map(|(minute, end)| full(at(minute, end))).collect();
            assert_eq!(chosen.log, log);
        };
        let until = |text: &str| Some(moment(text).unwrap());
        let rest = [("02", "log"), ("03", "log"), ("04", "log.sealed"), ("05", "log")];
        is(&choose(address, None).await.unwrap(), "02", &rest);
        let chosen = choose(address, until("2026-12-20 19:03:30")).await.unwrap();
        is(&chosen, "02", &rest[..3]);
        let chosen = choose(address, until("2026-12-20T19:01:00Z")).await.unwrap();
        is(&chosen, "00", &[("01", "log")]);
        let first = format!("{address}/{}", at("00", "backup"));
        is(&choose(&first, None).await.unwrap(), "00", &[]);
        let chosen = choose(&first, until("2026-12-20T19:02:30Z")).await.unwrap();
        is(&chosen, "00", &[("01", "log"), ("02", "log"), ("03", "log")]);
        assert!(choose(address, until("2026-12-20T18:00:00Z")).await.is_err());
        assert!(moment("yesterday").is_err());
    }
}

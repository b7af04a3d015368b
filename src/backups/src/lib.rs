//! Backup files, in a directory or a bucket.
//!
//! A file's [name] says when it was made and by which cluster, and the [catalog] of a [destination](location) groups files
//! into chains. An encrypted backup may have its cluster's keys beside it, also encrypted.

mod name;
mod dates;
mod catalog;
mod location;
mod bucket;
mod sealed;
mod source;
mod scratch;
mod check;
mod reserve;
mod state;
mod list;
mod files;
mod saved;
mod hold;
pub mod limits;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, bail};
use roost_storage::model::{LogPosition, SettingId};
use roost_storage::store::{Lineage, MetadataKey};
use serde::{Deserialize, Serialize};

use limits::MAX_SAVED_KEYS_BYTES;

pub use bucket::objects::{S3Objects, bucket_url, new_destination};
pub use bucket::variables::{check_distinct, ignored_variable};
pub use bucket::{ABORT_GRACE, reach_buckets};
pub use catalog::{Catalog, Chain, Span, up_to};
pub use check::{SHARD, backup_lineage, check_backup, check_part, is_idle_part};
pub use files::{Completion, Fetched, Gaps, Stop, Unsaved, name_files, prune_files};
pub use hold::while_holding;
pub use location::{Content, DRAFT, Location};
pub use name::{NO_CLUSTER, Name, Origin, SCHEDULED, descendant, is_cluster_id, name_of_keys};
pub use roost_api::backups::BackupSchedule as Schedule;
pub use saved::{FileReader, FileSource, SavedFiles};
pub use scratch::Scratch;
pub use sealed::{KEY_FILE, Key, Writer};
pub use source::Source;
pub use state::{ChannelWriter, NewBackup, SavedState};

/// The replicated result of the last backup attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The node that made it.
    pub node: u64,
    /// The destination.
    pub to: String,
    /// The file, if there is one.
    pub name: Option<String>,
    /// Why there is none, or why older ones were not removed.
    pub error: Option<String>,
    /// The last entry that it has.
    #[serde(default)]
    pub upto: Option<LogPosition>,
}

/// The metadata key of the [`Schedule`].
pub fn schedule_key() -> MetadataKey {
    MetadataKey::Setting(SettingId::new("backups").expect("a short name"))
}

impl Outcome {
    /// The metadata key of the last full backup's outcome.
    pub fn about() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("last-backup").expect("a short name"))
    }

    /// The metadata key of the last log part's outcome.
    pub fn about_part() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("last-backup-log").expect("a short name"))
    }
}

/// The replicated backup state, which survives leader changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// The id in its files' names, once the schedule has used one or a restore has generated one.
    pub cluster: Option<String>,
    /// The fingerprint of the key that scheduled backups are encrypted with.
    pub key: Option<String>,
    /// The file that the next log part continues.
    pub tip: Option<Tip>,
    /// When the last successful full backup began, in milliseconds since the Unix epoch.
    pub full_ms: Option<u64>,
}

/// The tip of the scheduled backup chain: the last file and log entry saved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tip {
    /// The file.
    pub name: String,
    /// Its last entry.
    pub upto: LogPosition,
    /// The fingerprint of its key.
    pub key: Option<String>,
}

impl Record {
    /// The record's metadata key.
    pub fn about() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("backup-record").expect("a short name"))
    }

    /// The cluster's id; `None` under the initial state machine version.
    pub fn cluster(&self, lineage: &Lineage) -> Option<String> {
        self.cluster.clone().or_else(|| lineage.first_epoch().map(name::cluster_id))
    }
}

/// Encrypts a key directory into one file, omitting the backup key.
pub fn seal_keys(folder: &Path, key: &Key, to: &Path) -> anyhow::Result<()> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') && name != KEY_FILE && entry.path().is_file() {
            let unreadable = || format!("cannot read {}", entry.path().display());
            let bytes = roost_config::read_bytes(&entry.path()).with_context(unreadable)?;
            files.insert(name, String::from_utf8(bytes.to_vec()).with_context(unreadable)?);
        }
    }
    let text = toml::to_string(&files)?;
    check_saved_keys(&text)?;
    let mut file = Writer::create(to, Some(key))?;
    file.write_all(text.as_bytes())?;
    Ok(file.finish()?)
}

/// Reads saved keys, if the key directory is empty or has only the backup key.
pub fn open_keys(from: &Source, folder: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    if fs::read_dir(folder).into_iter().flatten().flatten().any(|it| it.file_name() != KEY_FILE) {
        bail!("{} already contains keys", folder.display());
    }
    let text = io::read_to_string(from.reader()?.take(MAX_SAVED_KEYS_BYTES as u64 + 1))?;
    check_saved_keys(&text)?;
    Ok(roost_config::parse_toml(&text)?)
}

fn check_saved_keys(text: &str) -> anyhow::Result<()> {
    if text.len() > MAX_SAVED_KEYS_BYTES {
        bail!("the keys are longer than the limit of {MAX_SAVED_KEYS_BYTES} bytes");
    }
    Ok(())
}

/// Writes restored keys to the key directory.
pub fn write_keys(files: &BTreeMap<String, String>, folder: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(folder)?;
    for (name, content) in files {
        let name = Path::new(name).file_name().context("a key without a name")?;
        roost_config::keys::replace(&folder.join(name), content.as_bytes())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_round_trip_and_overwrite_no_others() {
        let folder = tempfile::tempdir().unwrap();
        let (keys, back) = (folder.path().join("keys"), folder.path().join("back"));
        fs::create_dir(&keys).unwrap();
        fs::write(keys.join("ca.key"), "secret\n").unwrap();
        let key = Key::open_or_make(&keys).unwrap();
        let file = folder.path().join("keys.sealed");
        seal_keys(&keys, &key, &file).unwrap();
        let file = Source::new("keys", &file, || Ok(key)).unwrap();
        write_keys(&open_keys(&file, &back).unwrap(), &back).unwrap();
        assert_eq!(fs::read_to_string(back.join("ca.key")).unwrap(), "secret\n");
        assert_eq!(fs::read_dir(&back).unwrap().count(), 1, "the key that seals stays away");
        assert!(open_keys(&file, &back).is_err());
    }

    #[test]
    fn keys_past_the_limit_are_neither_saved_nor_read() {
        let folder = tempfile::tempdir().unwrap();
        let (keys, file) = (folder.path().join("keys"), folder.path().join("keys.sealed"));
        fs::create_dir(&keys).unwrap();
        for n in 0..=MAX_SAVED_KEYS_BYTES / 1_000_000 {
            fs::write(keys.join(n.to_string()), "x".repeat(1_000_000)).unwrap();
        }
        let (key, limit) = (Key::open_or_make(&keys).unwrap(), MAX_SAVED_KEYS_BYTES.to_string());
        assert!(seal_keys(&keys, &key, &file).unwrap_err().to_string().contains(&limit));
        assert!(!file.exists());

        let mut writer = Writer::create(&file, Some(&key)).unwrap();
        writer.write_all(&vec![b'#'; MAX_SAVED_KEYS_BYTES + 1]).unwrap();
        writer.finish().unwrap();
        let file = Source::new("keys", &file, || Ok(key)).unwrap();
        let why = open_keys(&file, &folder.path().join("back")).unwrap_err();
        assert!(why.to_string().contains(&limit), "{why}");
    }
}

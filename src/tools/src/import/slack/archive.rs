//! The ZIP file of a Slack export: lists of users and conversations, and for each conversation a folder with a file for each day.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufReader, Read as _};
use std::path::Path;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use serde_json::value::RawValue;
use unicode_normalization::UnicodeNormalization as _;
use zip::ZipArchive;

use crate::limits::MAX_SLACK_FILE_BYTES;

pub(super) const USERS: [&str; 2] = ["users.json", "org_users.json"];
pub(super) const CONVERSATIONS: [&str; 4] =
    ["channels.json", "groups.json", "mpims.json", "dms.json"];

pub(super) struct Archive {
    zip: ZipArchive<BufReader<File>>,
    /// Each file's index, by its path.
    files: BTreeMap<String, usize>,
}

/// A path's folder, with its slash, and its name.
pub(super) fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

impl Archive {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        ensure!(
            !path.is_dir(),
            "{} is a directory; name the ZIP file, or zip it again",
            path.display()
        );
        let file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
        let zip = ZipArchive::new(BufReader::new(file));
        let mut zip =
            zip.with_context(|| format!("{} is not a complete ZIP file", path.display()))?;
        let mut files = BTreeMap::new();
        for index in 0..zip.len() {
            // Slack's file names are UTF-8, but are not always flagged as such.
            let name =
                String::from_utf8_lossy(zip.by_index_raw(index)?.name_raw()).replace('\\', "/");
            // macOS decomposes accents and Korean syllables, so normalize to NFC.
            files.insert(name.as_str().nfc().collect::<String>(), index);
        }
        let archive = Self { zip, files };
        ensure!(
            !archive.named(&CONVERSATIONS).is_empty(),
            "this is no Slack export in JSON: it has no channels.json"
        );
        Ok(archive)
    }

    /// The paths of the files with one of these names.
    pub(super) fn named(&self, names: &[&str]) -> Vec<String> {
        self.files.keys().filter(|path| names.contains(&split(path).1)).cloned().collect()
    }

    /// The paths of the files with messages, by folder and day.
    pub(super) fn days(&self) -> Vec<String> {
        let is_day = |path: &&String| {
            let day =
                split(path).1.strip_suffix(".json").filter(|it| it.len() == "2020-01-31".len());
            day.is_some_and(|day| day.bytes().all(|it| it.is_ascii_digit() || it == b'-'))
        };
        self.files.keys().filter(is_day).cloned().collect()
    }

    pub(super) fn read(&mut self, path: &str) -> anyhow::Result<String> {
        let mut json = String::new();
        let file = self.zip.by_index(self.files[path]).with_context(|| unreadable(path))?;
        file.take(MAX_SLACK_FILE_BYTES as u64 + 1)
            .read_to_string(&mut json)
            .with_context(|| unreadable(path))?;
        ensure!(
            json.len() <= MAX_SLACK_FILE_BYTES,
            "{path} is longer than {MAX_SLACK_FILE_BYTES} bytes"
        );
        Ok(json)
    }
}

fn unreadable(path: &str) -> String {
    format!("cannot read {path} in the archive")
}

/// The entries of a file that was [read](Archive::read), parsed one at a time.
pub(super) fn entries<'a>(
    path: &str,
    json: &'a str,
) -> anyhow::Result<impl Iterator<Item = serde_json::Result<Value>> + use<'a>> {
    let entries: Vec<&RawValue> = serde_json::from_str(json.trim_start_matches('\u{feff}'))
        .with_context(|| unreadable(path))?;
    Ok(entries.into_iter().map(|entry| roost_slack::parse(entry.get())))
}

//! Manifests of the uploaded file parts that a backup needs. Pruning keeps every part that a manifest names.
//!
//! ```text
//! BACKUP.pending   written before the backup: the folder, `full` or `after INDEX`, then `PART CHECKSUM [required]`
//! lines
//! BACKUP.files     written once the parts are copied: the folder, then one part per line
//! ```

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;

use anyhow::{Context as _, ensure};
use roost_cluster::{entry_payload, host};
use roost_storage::codec;
use roost_storage::command::Command;
use roost_storage::files::{Part, SnapshotFile};
use roost_storage::log::read_part;
use roost_storage::parts::PartName;
use roost_storage::store::Payload;

use crate::files::write;
use crate::{Key, Location, Name, Scratch, Source};

pub(crate) const COMPLETE: &str = ".files";
pub(crate) const PENDING: &str = ".pending";
const FOLDER: &str = "files-";
const MAX_LINE_BYTES: u64 = 256;

/// The folder of a cluster's parts under one key.
pub(crate) fn folder_name(cluster: &str, key: Option<&Key>) -> String {
    format!(
        "{FOLDER}{cluster}{}",
        key.map(|key| format!("-{}", key.fingerprint())).unwrap_or_default()
    )
}

pub(crate) fn is_sealed(folder: &str) -> bool {
    folder.matches('-').count() > 1
}

/// A version of a part. There are several if attempts overlapped, and at most one is saved.
#[derive(Clone, Copy)]
pub(crate) struct PartVersion {
    pub(crate) name: PartName,
    /// A complete manifest has no checksums.
    pub(crate) part: Part,
    /// Whether the backup itself shows that it is needed.
    pub(crate) is_required: bool,
}

#[derive(Default)]
pub(crate) struct Manifest {
    pub(crate) folder: String,
    /// For a log part: the entry that it follows.
    pub(crate) after: Option<u64>,
    /// The versions of a part are adjacent.
    pub(crate) parts: Vec<PartVersion>,
}

impl Manifest {
    pub(crate) fn of_state(backup: &Name, key: Option<&Key>, files: Vec<SnapshotFile>) -> Self {
        let parts = files.into_iter().flat_map(|file| {
            file.parts.into_iter().map(move |(name, part)| PartVersion {
                name,
                part,
                is_required: file.is_complete,
            })
        });
        Self { folder: folder_name(backup.cluster(), key), after: None, parts: parts.collect() }
    }

    /// Lists the file parts that an incremental backup's commands try to commit. Blocking.
    pub(crate) fn of_log(backup: &Name, key: Option<&Key>, file: &Source) -> anyhow::Result<Self> {
        let mut found = BTreeMap::<_, Vec<_>>::new();
        let ends = read_part(file.reader()?, |entry| {
            let Some(Payload::Batch(bytes)) = entry_payload(&entry) else { return Ok(true) };
            for command in codec::decode_batch(bytes)?.commands {
                let Command::AddParts { id, first, parts, .. } = command else { continue };
                for (number, part) in (first..).zip(parts) {
                    found.entry((id, number)).or_default().push(PartVersion {
                        name: PartName::new(id, number, &part),
                        part,
                        is_required: false,
                    });
                }
            }
            Ok(true)
        })?;
        let longest = |mut versions: Vec<PartVersion>| {
            // Only the version that fills a part or ends its file is needed, and no command has a longer one.
            versions.sort_by_key(|it| Reverse(it.name.len));
            versions.truncate(versions.partition_point(|it| it.name.len == versions[0].name.len));
            versions
        };
        Ok(Self {
            folder: folder_name(backup.cluster(), key),
            after: Some(ends.after.index),
            parts: found.into_values().flat_map(longest).collect(),
        })
    }

    /// Writes the pending manifest, unless it is empty; returns whether it has.
    pub(crate) async fn put_pending(
        &self,
        location: &Location,
        backup: &Name,
        scratch: &Scratch,
    ) -> anyhow::Result<bool> {
        if !self.parts.is_empty() {
            put(location, &format!("{}{PENDING}", backup.text), self.pending_text(), scratch)
                .await?;
        }
        Ok(!self.parts.is_empty())
    }

    fn pending_text(&self) -> String {
        let mut text = format!(
            "{}\n{}\n",
            self.folder,
            self.after.map_or("full".to_owned(), |index| format!("after {index}"))
        );
        text.extend(self.parts.iter().map(|it| {
            format!(
                "{} {:x}{}\n",
                it.name,
                it.part.checksum,
                if it.is_required { " required" } else { "" }
            )
        }));
        text
    }

    pub(crate) async fn put_complete(
        &self,
        location: &Location,
        backup: &Name,
        scratch: &Scratch,
    ) -> anyhow::Result<()> {
        let mut text = format!("{}\n", self.folder);
        text.extend(self.parts.iter().map(|it| format!("{}\n", it.name)));
        put(location, &format!("{}{COMPLETE}", backup.text), text, scratch).await
    }

    /// Reads either kind. A pending manifest may be replaced at any time.
    pub(crate) async fn read(
        location: &Location,
        list: &str,
        temp_parent: &Path,
    ) -> anyhow::Result<Self> {
        let mut download = None;
        let path = location.fetch(list, &mut download, temp_parent).await?;
        let read = host::run_blocking(move || Self::parse(std::fs::File::open(path)?)).await?;
        read.with_context(|| format!("cannot read {}", location.address(list)))
    }

    /// [`Self::read`] for callers that need no checksums, and so accept the manifest that has replaced a pending one.
    pub(crate) async fn read_either(
        location: &Location,
        list: &str,
        temp_parent: &Path,
    ) -> anyhow::Result<Self> {
        match (Self::read(location, list, temp_parent).await, list.strip_suffix(PENDING)) {
            (Err(why), Some(backup)) => {
                Self::read(location, &format!("{backup}{COMPLETE}"), temp_parent).await.or(Err(why))
            }
            (read, _) => read,
        }
    }

    fn parse(file: impl std::io::Read) -> anyhow::Result<Self> {
        let (mut file, mut line) = (BufReader::new(file), String::new());
        let mut next = |line: &mut String| {
            line.clear();
            file.by_ref().take(MAX_LINE_BYTES).read_line(line).map(|bytes| bytes > 0)
        };
        next(&mut line)?;
        let mut list = Self { folder: line.trim().to_owned(), ..Self::default() };
        let is_plain = list.folder.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        ensure!(
            list.folder.starts_with(FOLDER) && is_plain,
            "its first line names no folder of parts"
        );
        while next(&mut line)? {
            let mut words = line.split_whitespace();
            match (words.next().unwrap_or_default(), words.next().unwrap_or("0")) {
                ("full", _) => {}
                ("after", index) => list.after = Some(index.parse()?),
                (name, checksum) => {
                    let name = PartName::parse(name).context("a line names no part")?;
                    let part = Part {
                        attempt: name.attempt,
                        len: name.len,
                        checksum: u128::from_str_radix(checksum, 16)?,
                    };
                    list.parts.push(PartVersion {
                        name,
                        part,
                        is_required: words.next().is_some(),
                    });
                }
            }
        }
        Ok(list)
    }
}

async fn put(
    location: &Location,
    name: &str,
    text: String,
    scratch: &Scratch,
) -> anyhow::Result<()> {
    let temp_path = scratch.file("list");
    write(&temp_path, text.into(), None).await?;
    location.put(&temp_path, name, std::future::pending()).await
}

#[cfg(test)]
mod tests {
    use roost_storage::files::FileId;

    use super::*;

    #[test]
    fn a_pending_list_keeps_its_text() {
        let name = PartName::new(FileId([7; 16]), 1, &Part { attempt: 2, len: 3, checksum: 0 });
        for text in [
            format!("files-a\nfull\n{name} ff required\n"),
            format!("files-a-b\nafter 9\n{name} 1\n"),
        ] {
            assert_eq!(Manifest::parse(text.as_bytes()).unwrap().pending_text(), text);
        }
    }
}

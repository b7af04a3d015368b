//! Uploaded files beside the backups. Each part is copied once, however many backups need it.
//!
//! ```text
//! files-CLUSTER[-KEY]/PART   a part, encrypted with the key of this fingerprint
//! BACKUP.files               that folder's name, then the parts that this backup or log part needs, one to a line
//! ```
//!
//! The list is written first, so that pruning spares its parts; then the parts; then the backup itself.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::Path;
use std::pin::Pin;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use roost_cluster::{entry_payload, host};
use roost_storage::codec;
use roost_storage::command::Command;
use roost_storage::limits::MAX_PART_BYTES;
use roost_storage::log::read_part;
use roost_storage::model::{FileId, Part};
use roost_storage::parts::PartName;
use roost_storage::store::{Payload, parts_of_snapshot_file};

use crate::{Key, Name, Place, SHARD, Scratch, Source, Writer};

const LIST: &str = ".files";
const FOLDER: &str = "files-";
/// A list without its backup may be that of one that is still being saved, for this long.
const UNFINISHED_MS: u64 = 24 * 60 * 60 * 1_000;

/// Gives a part's bytes; `None` if no node has them any more.
pub type ReadPart<'a> =
    &'a (dyn Fn(PartName, Part) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> + Sync);

/// Ends an upload early with its error.
pub type Stop<'a> = Pin<&'a mut (dyn Future<Output = anyhow::Error> + Send)>;

/// The parts that a full backup names, or that a log part commits.
fn needed(file: &Source, is_log: bool) -> anyhow::Result<Vec<(PartName, Part)>> {
    if !is_log {
        return Ok(parts_of_snapshot_file(file, Path::new("it"), SHARD)?);
    }
    let mut found = Vec::new();
    read_part(file.reader()?, |entry| {
        if let Some(Payload::Batch(bytes)) = entry_payload(&entry) {
            for command in codec::decode_batch(bytes)?.commands {
                if let Command::AddParts { id, first, parts, .. } = command {
                    found.extend(
                        (first..).zip(parts).map(|(n, part)| (PartName::new(id, n, &part), part)),
                    );
                }
            }
        }
        Ok(true)
    })?;
    Ok(found)
}

/// A backup or log part that is about to be stored.
pub struct Unsaved<'a> {
    /// Its content.
    pub file: Source,
    /// Its name.
    pub name: &'a Name,
    /// What it is encrypted with.
    pub key: Option<&'a Key>,
    /// A folder for temporary files.
    pub scratch: &'a Scratch,
}

/// Copies the parts that a backup needs and its destination lacks. Returns the files of which some could not be had.
pub async fn save_files(
    place: &Place,
    Unsaved { file, name, key, scratch }: Unsaved<'_>,
    read: ReadPart<'_>,
    mut stop: Stop<'_>,
) -> anyhow::Result<BTreeSet<FileId>> {
    let is_log = name.is_part;
    let needed = host::apart(move || needed(&file, is_log)).await??;
    let mut gaps = BTreeSet::new();
    if needed.is_empty() {
        return Ok(gaps);
    }
    let sealed = key.map(|key| format!("-{}", key.fingerprint())).unwrap_or_default();
    let folder_name = format!("{FOLDER}{}{sealed}", name.cluster());
    let lines =
        std::iter::once(folder_name.clone()).chain(needed.iter().map(|(name, _)| name.to_string()));
    let list = lines.map(|line| line + "\n").collect::<String>();
    let draft = scratch.file("part");
    write(&draft, list.into(), None).await?;
    place.put(&draft, &format!("{}{LIST}", name.text), stop.as_mut()).await?;

    let folder = place.folder_in(&folder_name)?;
    // What a log part commits is new.
    let there: BTreeSet<String> =
        if is_log { BTreeSet::new() } else { folder.names().await?.into_iter().collect() };
    for (name, part) in needed.into_iter().filter(|(name, _)| !there.contains(&name.to_string())) {
        let bytes = tokio::select! {
            bytes = read(name, part) => bytes?,
            why = stop.as_mut() => return Err(why),
        };
        let Some(bytes) = bytes else {
            gaps.insert(name.file);
            continue;
        };
        ensure!(part.matches(&bytes), "part {name} does not match its checksum");
        write(&draft, bytes, key.cloned()).await?;
        folder.put(&draft, &name.to_string(), stop.as_mut()).await?;
    }
    Ok(gaps)
}

async fn write(path: &Path, bytes: Bytes, key: Option<Key>) -> anyhow::Result<()> {
    let path = path.to_owned();
    host::apart(move || {
        // An upload to a bucket leaves the last one.
        let _ = std::fs::remove_file(&path);
        let mut file = Writer::create(&path, key.as_ref())?;
        let written = file.write_all(&bytes).and_then(|()| file.finish());
        written.with_context(|| format!("cannot write {}", path.display()))
    })
    .await?
}

/// Reads a list: the name of its folder, and its parts.
async fn read_list(
    place: &Place,
    list: &str,
    near: &Path,
) -> anyhow::Result<(String, Vec<PartName>)> {
    const MAX_LINE_BYTES: u64 = 256;
    let mut download = None;
    let path = place.fetch(list, &mut download, near).await?;
    let read = move || {
        let (mut file, mut line) = (BufReader::new(std::fs::File::open(path)?), String::new());
        let mut next = |line: &mut String| {
            line.clear();
            file.by_ref().take(MAX_LINE_BYTES).read_line(line).map(|bytes| bytes > 0)
        };
        next(&mut line)?;
        let (folder, mut parts) = (line.trim().to_owned(), Vec::new());
        let is_plain = folder.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        ensure!(folder.starts_with(FOLDER) && is_plain, "its first line names no folder of parts");
        while next(&mut line)? {
            let Some(name) = PartName::parse(line.trim()) else { bail!("a line names no part") };
            parts.push(name);
        }
        Ok((folder, parts))
    };
    host::apart(read).await?.with_context(|| format!("cannot read {}", place.address(list)))
}

/// Removes the lists of a cluster's `expired` backups, and the parts that no other list names.
pub async fn prune_files(
    place: &Place,
    (cluster, now_ms): (&str, u64),
    expired: &[&str],
    near: &Path,
) -> anyhow::Result<()> {
    // A cluster's lists, each with whether it is needless.
    let lists = async || {
        let names: BTreeSet<String> = place.names().await?.into_iter().collect();
        let own = names.iter().filter_map(|list| {
            let backup =
                Name::parse(list.strip_suffix(LIST)?).filter(|it| it.cluster() == cluster)?;
            let is_over =
                expired.contains(&&*backup.text) || backup.time_ms + UNFINISHED_MS < now_ms;
            Some((list.clone(), is_over && !names.contains(&backup.text)))
        });
        anyhow::Ok(own.collect::<Vec<_>>())
    };
    let needless: Vec<String> =
        lists().await?.into_iter().filter(|it| it.1).map(|it| it.0).collect();
    let mut parts = BTreeSet::new();
    for list in &needless {
        let (folder, named) = read_list(place, list, near).await?;
        parts.extend(named.into_iter().map(|name| (folder.clone(), name)));
    }
    if parts.is_empty() {
        return Ok(());
    }
    // Listed again, just before anything is removed: a backup may have begun meanwhile.
    for (list, _) in lists().await?.into_iter().filter(|(list, _)| !needless.contains(list)) {
        let (folder, named) = read_list(place, &list, near).await?;
        for name in named {
            parts.remove(&(folder.clone(), name));
        }
    }
    let mut open: Option<(String, Place)> = None;
    for (folder, name) in parts {
        let known = open.take().filter(|(known, _)| *known == folder).map(|(_, place)| place);
        let within = known.map_or_else(|| place.folder_in(&folder), Ok)?;
        within.remove(&name.to_string()).await?;
        open = Some((folder, within));
    }
    for list in &needless {
        place.remove(list).await?;
    }
    Ok(())
}

/// The parts beside some backups, for a restore.
#[derive(Debug, Default)]
pub struct SavedFiles {
    /// Each folder, with the names in it and whether they are encrypted.
    folders: Vec<(Place, BTreeSet<String>, bool)>,
}

impl SavedFiles {
    /// Finds the folders that these backups and log parts name.
    pub async fn beside(place: &Place, backups: &[&str], near: &Path) -> anyhow::Result<Self> {
        // A single file may be readable where its folder cannot be listed. Its parts are then reported as missing.
        let (names, mut folders) = (place.names().await.unwrap_or_default(), BTreeSet::new());
        for list in
            backups.iter().map(|backup| format!("{backup}{LIST}")).filter(|it| names.contains(it))
        {
            folders.insert(read_list(place, &list, near).await?.0);
        }
        let mut found = Self::default();
        for name in folders {
            let folder = place.folder_in(&name)?;
            let names = folder.names().await?.into_iter().collect();
            found.folders.push((folder, names, name[FOLDER.len()..].contains('-')));
        }
        Ok(found)
    }

    /// Whether any of them is encrypted.
    pub fn is_sealed(&self) -> bool {
        self.folders.iter().any(|(.., is_sealed)| *is_sealed)
    }

    /// A part's bytes; `None` if it is missing or corrupt.
    pub async fn read(
        &self,
        (name, part): (PartName, Part),
        key: Option<&Key>,
        near: &Path,
    ) -> anyhow::Result<Option<Vec<u8>>> {
        let name = name.to_string();
        for (folder, _, is_sealed) in
            self.folders.iter().filter(|(_, names, _)| names.contains(&name))
        {
            let mut download = None;
            let path = folder.fetch(&name, &mut download, near).await?;
            let (most, mut bytes) = (u64::from(MAX_PART_BYTES) + 1, Vec::new());
            let is_read = match key.filter(|_| *is_sealed) {
                Some(key) => Source::new(&name, &path, || Ok(key.clone())).is_ok_and(|file| {
                    file.reader().and_then(|it| it.take(most).read_to_end(&mut bytes)).is_ok()
                }),
                None => std::fs::File::open(&path)?.take(most).read_to_end(&mut bytes).is_ok(),
            };
            if is_read && part.matches(&bytes) {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }
}

/// Names some files in a sentence.
pub fn name_files(files: &BTreeSet<FileId>) -> String {
    const SHOWN: usize = 10;
    let shown = files.iter().take(SHOWN).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match files.len().checked_sub(SHOWN) {
        Some(more @ 1..) => format!("{shown} and {more} more"),
        _ => shown,
    }
}

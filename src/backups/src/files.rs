//! Uploaded files beside the backups. Each part is copied once, however many backups need it.
//!
//! ```text
//! files-CLUSTER[-KEY]/PART   a part, encrypted with the key of this fingerprint
//! BACKUP.files               that folder's name, then the parts that this backup or log part needs, one to a line
//! ```
//!
//! The list is written first, so that pruning spares its parts; then the parts; then the backup itself.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::Path;
use std::pin::Pin;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use roost_cluster::{entry_payload, host};
use roost_storage::codec;
use roost_storage::command::Command;
use roost_storage::files::files_of_snapshot_file;
use roost_storage::limits::MAX_PART_BYTES;
use roost_storage::log::read_part;
use roost_storage::model::{FileId, Part};
use roost_storage::parts::PartName;
use roost_storage::store::Payload;

use crate::sealed::sealed_len;
use crate::{Key, Name, Place, SHARD, Scratch, Source, Writer};

const LIST: &str = ".files";
const FOLDER: &str = "files-";
/// A list without its backup may be that of one that is still being saved, for this long.
const UNFINISHED_MS: u64 = 24 * 60 * 60 * 1_000;

/// Parts that are copied at a time.
const AT_ONCE: usize = 16;

/// Gives a part's bytes: none if the backup does not need it, and `None` if it does and no node has them.
pub type ReadPart<'a> =
    &'a (dyn Fn(PartName, Part) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> + Sync);

/// Ends an upload early with its error.
pub type Stop<'a> = Pin<&'a mut (dyn Future<Output = anyhow::Error> + Send)>;

/// Why a backup was not saved: it would lack these files.
#[derive(Debug)]
#[non_exhaustive]
pub struct MissingFiles(pub BTreeSet<FileId>);

impl MissingFiles {
    /// Fails if there are any.
    pub fn check(files: BTreeSet<FileId>) -> anyhow::Result<()> {
        if files.is_empty() { Ok(()) } else { Err(Self(files).into()) }
    }
}

impl std::fmt::Display for MissingFiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "it would lack files that are deleted or lost (`roost file remove` gives up a lost one): {}",
            name_files(&self.0)
        )
    }
}

impl std::error::Error for MissingFiles {}

/// The versions of one part that a backup names: several if attempts overlapped. At most one is saved.
struct Named {
    versions: Vec<(PartName, Part)>,
    /// Whether the backup itself shows that it is needed.
    is_required: bool,
}

/// The parts that a full backup names, or that a log part tries to commit.
fn named(file: &Source, is_log: bool) -> anyhow::Result<Vec<Named>> {
    if !is_log {
        let files = files_of_snapshot_file(file, Path::new("it"), SHARD)?.into_iter();
        let named = files.flat_map(|file| {
            file.parts
                .into_iter()
                .map(move |part| Named { versions: vec![part], is_required: file.is_complete })
        });
        return Ok(named.collect());
    }
    let mut found = BTreeMap::<_, Vec<_>>::new();
    read_part(file.reader()?, |entry| {
        if let Some(Payload::Batch(bytes)) = entry_payload(&entry) {
            for command in codec::decode_batch(bytes)?.commands {
                if let Command::AddParts { id, first, parts, .. } = command {
                    for (number, part) in (first..).zip(parts) {
                        found
                            .entry((id, number))
                            .or_default()
                            .push((PartName::new(id, number, &part), part));
                    }
                }
            }
        }
        Ok(true)
    })?;
    let longest = |mut versions: Vec<(PartName, Part)>| {
        // Only the version that fills a part or ends its file is needed, and no command has a longer one.
        versions.sort_by_key(|(name, _)| Reverse(name.len));
        versions.truncate(versions.partition_point(|(name, _)| name.len == versions[0].0.len));
        Named { versions, is_required: false }
    };
    Ok(found.into_values().map(longest).collect())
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
    unsaved: Unsaved<'_>,
    read: ReadPart<'_>,
    stop: Stop<'_>,
) -> anyhow::Result<BTreeSet<FileId>> {
    copy_files(place, unsaved, read, stop, false).await
}

/// [`save_files`], which also reads the parts that the destination has, and replaces the corrupt ones.
pub async fn repair_files(
    place: &Place,
    unsaved: Unsaved<'_>,
    read: ReadPart<'_>,
    stop: Stop<'_>,
) -> anyhow::Result<BTreeSet<FileId>> {
    copy_files(place, unsaved, read, stop, true).await
}

async fn copy_files(
    place: &Place,
    Unsaved { file, name, key, scratch }: Unsaved<'_>,
    read: ReadPart<'_>,
    mut stop: Stop<'_>,
    rereads: bool,
) -> anyhow::Result<BTreeSet<FileId>> {
    let is_log = name.is_part;
    let needed = host::apart(move || named(&file, is_log)).await??;
    if needed.is_empty() {
        return Ok(BTreeSet::new());
    }
    let sealed = key.map(|key| format!("-{}", key.fingerprint())).unwrap_or_default();
    let folder_name = format!("{FOLDER}{}{sealed}", name.cluster());
    let mut list = format!("{folder_name}\n");
    list.extend(needed.iter().flat_map(|it| &it.versions).map(|(name, _)| format!("{name}\n")));
    let draft = scratch.file("part");
    write(&draft, list.into(), None).await?;
    place.put(&draft, &format!("{}{LIST}", name.text), stop.as_mut()).await?;

    let folder = &place.folder_in(&folder_name)?;
    // What a log part commits is new.
    let there = &BTreeMap::from_iter(if is_log { Vec::new() } else { folder.sizes().await? });
    let copy = |Named { versions, is_required }| async move {
        for (name, part) in versions {
            let (text, len) = (name.to_string(), u64::from(part.len));
            if there.get(&text) == Some(&key.map_or(len, |_| sealed_len(len)))
                && (!rereads
                    || read_saved(folder, (name, part), key, &scratch.file("read"))
                        .await?
                        .is_some())
            {
                break;
            }
            let bytes = match read(name, part).await? {
                Some(bytes) if !bytes.is_empty() => bytes,
                Some(_) if !is_required => continue,
                _ => return Ok(Some(name.file)),
            };
            ensure!(part.matches(&bytes), "part {name} does not match its checksum");
            let draft = scratch.file(&text);
            write(&draft, bytes, key.cloned()).await?;
            folder.put(&draft, &text, std::future::pending()).await?;
            // An upload to a bucket leaves it.
            let _ = std::fs::remove_file(draft);
            break;
        }
        Ok(None)
    };
    let copies = stream::iter(needed).map(copy).buffer_unordered(AT_ONCE);
    tokio::select! {
        gaps = copies.try_collect::<BTreeSet<_>>() => Ok(gaps?.into_iter().flatten().collect()),
        why = stop => Err(why),
    }
}

/// The bytes of a part that a folder has; `None` if they are corrupt.
async fn read_saved(
    folder: &Place,
    (name, part): (PartName, Part),
    key: Option<&Key>,
    near: &Path,
) -> anyhow::Result<Option<Vec<u8>>> {
    let (name, key, mut download) = (name.to_string(), key.cloned(), None);
    let path = folder.fetch(&name, &mut download, near).await?;
    host::apart(move || {
        let (most, mut bytes) = (u64::from(MAX_PART_BYTES) + 1, Vec::new());
        let is_read = match key {
            Some(key) => Source::new(&name, &path, || Ok(key)).is_ok_and(|file| {
                file.reader().and_then(|it| it.take(most).read_to_end(&mut bytes)).is_ok()
            }),
            None => std::fs::File::open(&path)?.take(most).read_to_end(&mut bytes).is_ok(),
        };
        Ok((is_read && part.matches(&bytes)).then_some(bytes))
    })
    .await?
}

async fn write(path: &Path, bytes: Bytes, key: Option<Key>) -> anyhow::Result<()> {
    let path = path.to_owned();
    host::apart(move || {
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
        let text = name.to_string();
        for (folder, _, is_sealed) in
            self.folders.iter().filter(|(_, names, _)| names.contains(&text))
        {
            if let Some(bytes) =
                read_saved(folder, (name, part), key.filter(|_| *is_sealed), near).await?
            {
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

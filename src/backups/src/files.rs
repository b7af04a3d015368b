//! Copies uploaded files to a backup destination. Each part (chunk) of a file is copied once, however many backups need
//! it.
//!
//! Parts are stored in `files-CLUSTER[-KEY]/`, where `KEY` is the encryption key's fingerprint. They are copied after
//! the backup itself, according to its [manifest](crate::list).

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::pin::Pin;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use roost_cluster::host;
use roost_storage::files::{FileId, MAX_PART_BYTES, Part, files_of_snapshot_file};
use roost_storage::parts::PartName;

use crate::list::{COMPLETE, Manifest, PENDING, PartVersion, folder_name};
use crate::sealed::encrypted_len;
use crate::{Key, Location, Name, SHARD, Scratch, Source, Writer};

/// How long a manifest without a backup is kept, since the backup may still be in progress.
const UNFINISHED_MS: u64 = 24 * 60 * 60 * 1_000;

/// Parts that are copied at a time.
const CONCURRENCY: usize = 16;

/// Ends an upload early with its error.
pub type Stop<'a> = Pin<&'a mut (dyn Future<Output = anyhow::Error> + Send)>;

/// A backup or log part that is about to be stored.
pub struct Unsaved<'a> {
    /// Its content.
    pub file: Source,
    /// Its name.
    pub name: &'a Name,
    /// The encryption key.
    pub key: Option<&'a Key>,
    /// A folder for temporary files.
    pub scratch: &'a Scratch,
}

impl Unsaved<'_> {
    async fn list(&self) -> anyhow::Result<Manifest> {
        let (file, name, key) = (self.file.clone(), self.name.clone(), self.key.cloned());
        host::run_blocking(move || match name.is_part {
            true => Manifest::of_log(&name, key.as_ref(), &file),
            false => Ok(Manifest::of_state(
                &name,
                key.as_ref(),
                files_of_snapshot_file(&file, Path::new("it"), SHARD)?,
            )),
        })
        .await?
    }

    /// Records at the destination which files have to [follow](Completion); returns whether there are any.
    pub async fn announce_files(&self, location: &Location) -> anyhow::Result<bool> {
        self.list().await?.put_pending(location, self.name, self.scratch).await
    }
}

/// The result of fetching a part from the cluster.
pub enum Fetched {
    /// The part's bytes; empty if the backup does not need them.
    Bytes(Bytes),
    Deleted,
    Lost,
}

/// The files that were not copied.
#[derive(Debug, Default)]
pub struct Gaps {
    /// Deleted files, which can never be copied. Only a restore to a time before their deletion lacks them.
    pub deleted: BTreeSet<FileId>,
    lost: BTreeSet<FileId>,
}

/// Asks for a part of a full backup, or of the log after an entry.
type Fetch<'a> =
    &'a (dyn Fn(PartName, Part, Option<u64>) -> BoxFuture<'a, anyhow::Result<Fetched>> + Sync);

/// Copies the files of backups that are saved. It skips the parts that are there, so it resumes after any interruption.
pub struct Completion<'a> {
    pub place: &'a Location,
    pub key: Option<&'a Key>,
    pub scratch: &'a Scratch,
    pub fetch: Fetch<'a>,
    /// Whether it reads those parts, and replaces the corrupt ones.
    pub rereads: bool,
}

impl Completion<'_> {
    /// Copies the files of the backups that `matches` selects under this key, newest first. A failure does not stop the
    /// others.
    ///
    /// # Errors
    /// The first backup's failure.
    pub async fn run(
        &self,
        matches: &(dyn Fn(&Name) -> bool + Sync),
    ) -> anyhow::Result<Vec<(Name, Gaps)>> {
        let (catalog, mut done, mut failure) = (self.place.catalog().await?, Vec::new(), None);
        let backups: Vec<_> =
            catalog.incomplete().into_iter().rev().filter(|it| matches(it)).collect();
        for backup in backups {
            match self.complete(backup).await {
                Ok(gaps) => done.push((backup.clone(), gaps)),
                // Another process may have completed it.
                Err(_)
                    if self.place.size(&format!("{}{COMPLETE}", backup.text)).await.is_some() => {}
                Err(why) => {
                    failure = failure.or(Some(
                        why.context(format!("{} has its messages, but lacks files", backup.text)),
                    ));
                }
            }
        }
        failure.map_or(Ok(done), Err)
    }

    async fn complete(&self, backup: &Name) -> anyhow::Result<Gaps> {
        let pending = format!("{}{PENDING}", backup.text);
        let manifest = Manifest::read(self.place, &pending, &self.scratch.file("read")).await?;
        let own = self.place.folder().filter(|_| self.key.is_none()).and_then(Key::of_directory);
        let Some(key) = [self.key, own.as_ref().or(self.key)]
            .into_iter()
            .find(|key| manifest.folder == folder_name(backup.cluster(), *key))
        else {
            return Ok(Gaps::default());
        };
        let gaps = self.copy(&manifest, key).await?;
        ensure!(
            gaps.lost.is_empty(),
            "no reachable node has them (if they are lost, `roost file remove` gives them up): {}",
            name_files(&gaps.lost)
        );
        manifest.put_complete(self.place, backup, self.scratch).await?;
        // If deletion is forbidden, the pending manifest stays, and the complete one takes precedence.
        let _ = self.place.remove(&pending).await;
        Ok(gaps)
    }

    async fn copy(&self, manifest: &Manifest, key: Option<&Key>) -> anyhow::Result<Gaps> {
        let folder = &self.place.subfolder(&manifest.folder)?;
        // An incremental backup needs only a few of the folder's parts.
        let listed = &match manifest.after {
            None => Some(BTreeMap::from_iter(folder.sizes().await?)),
            Some(_) => None,
        };
        let missing = manifest.parts.iter().filter(|it| {
            listed.as_ref().is_some_and(|all| !all.contains_key(&it.name.to_string()))
        });
        self.place.check_space(missing.map(|it| u64::from(it.name.len)).sum(), true)?;
        let parts = manifest
            .parts
            .chunk_by(|a, b| (a.name.file, a.name.number) == (b.name.file, b.name.number));
        let copies = stream::iter(parts).map(|versions| {
            self.copy_part((folder, key), listed.as_ref(), versions, manifest.after)
        });
        let (mut copies, mut gaps) =
            (copies.buffer_unordered(CONCURRENCY).boxed(), Gaps::default());
        while let Some(gap) = copies.try_next().await? {
            match gap {
                Some((file, Fetched::Lost)) => gaps.lost.insert(file),
                Some((file, _)) => gaps.deleted.insert(file),
                None => continue,
            };
        }
        Ok(gaps)
    }

    async fn copy_part(
        &self,
        (folder, key): (&Location, Option<&Key>),
        listed: Option<&BTreeMap<String, u64>>,
        versions: &[PartVersion],
        after: Option<u64>,
    ) -> anyhow::Result<Option<(FileId, Fetched)>> {
        for &PartVersion { name, part, is_required } in versions {
            let (text, len) = (name.to_string(), u64::from(part.len));
            let stored_len = match listed {
                Some(all) => all.get(&text).copied(),
                None => folder.size(&text).await,
            };
            if stored_len == Some(key.map_or(len, |_| encrypted_len(len)))
                && (!self.rereads
                    || read_saved(folder, (name, part), key, &self.scratch.file("read"))
                        .await?
                        .is_some())
            {
                break;
            }
            let bytes = match (self.fetch)(name, part, after).await? {
                Fetched::Bytes(bytes) if !bytes.is_empty() => bytes,
                Fetched::Bytes(_) if !is_required => continue,
                gap => return Ok(Some((name.file, gap))),
            };
            ensure!(part.matches(&bytes), "part {name} does not match its checksum");
            self.place.check_space(len, true)?;
            let temp_path = self.scratch.file(&text);
            write(&temp_path, bytes, key.cloned()).await?;
            let stored = folder.put(&temp_path, &text, std::future::pending()).await;
            // An upload to a bucket leaves the temporary file behind.
            let _ = std::fs::remove_file(temp_path);
            return stored.map(|()| None);
        }
        Ok(None)
    }
}

/// The bytes of a part that a folder has; `None` if they are corrupt, or not in a directory.
pub(crate) async fn read_saved(
    folder: &Location,
    (name, part): (PartName, Part),
    key: Option<&Key>,
    temp_parent: &Path,
) -> anyhow::Result<Option<Vec<u8>>> {
    let (name, key, mut download) = (name.to_string(), key.cloned(), None);
    let path = folder.fetch(&name, &mut download, temp_parent).await?;
    if !path.try_exists()? {
        return Ok(None);
    }
    host::run_blocking(move || {
        let (max, mut bytes) = (u64::from(MAX_PART_BYTES) + 1, Vec::new());
        let is_read = match key {
            Some(key) => Source::new(&name, &path, || Ok(key)).is_ok_and(|file| {
                file.reader().and_then(|it| it.take(max).read_to_end(&mut bytes)).is_ok()
            }),
            None => std::fs::File::open(&path)?.take(max).read_to_end(&mut bytes).is_ok(),
        };
        Ok((is_read && part.matches(&bytes)).then_some(bytes))
    })
    .await?
}

pub(crate) async fn write(path: &Path, bytes: Bytes, key: Option<Key>) -> anyhow::Result<()> {
    let path = path.to_owned();
    host::run_blocking(move || {
        let mut file = Writer::create(&path, key.as_ref())?;
        let written = file.write_all(&bytes).and_then(|()| file.finish());
        written.with_context(|| format!("cannot write {}", path.display()))
    })
    .await?
}

/// Removes the manifests of a cluster's `expired` backups, and the parts that no other manifest names.
pub async fn prune_files(
    location: &Location,
    (cluster, now_ms): (&str, u64),
    expired: &[&str],
    temp_parent: &Path,
) -> anyhow::Result<()> {
    // A cluster's manifests, each with whether it is obsolete.
    let manifests = async || {
        let names: BTreeSet<String> = location.names().await?.into_iter().collect();
        let own = names.iter().filter_map(|manifest| {
            let backup =
                Name::parse(manifest.strip_suffix(COMPLETE).or(manifest.strip_suffix(PENDING))?)
                    .filter(|it| it.cluster() == cluster)?;
            let is_obsolete =
                expired.contains(&&*backup.text) || backup.time_ms + UNFINISHED_MS < now_ms;
            Some((manifest.clone(), is_obsolete && !names.contains(&backup.text)))
        });
        anyhow::Ok(own.collect::<Vec<_>>())
    };
    let unneeded: Vec<String> =
        manifests().await?.into_iter().filter(|it| it.1).map(|it| it.0).collect();
    let mut parts = BTreeSet::new();
    for manifest in &unneeded {
        let Manifest { folder, parts: named, .. } =
            Manifest::read_either(location, manifest, temp_parent).await?;
        parts.extend(named.into_iter().map(|it| (folder.clone(), it.name)));
    }
    if parts.is_empty() {
        return Ok(());
    }
    // Listed again, just before anything is removed: a backup may have begun meanwhile.
    for (manifest, _) in
        manifests().await?.into_iter().filter(|(manifest, _)| !unneeded.contains(manifest))
    {
        let Manifest { folder, parts: named, .. } =
            Manifest::read_either(location, &manifest, temp_parent).await?;
        for PartVersion { name, .. } in named {
            parts.remove(&(folder.clone(), name));
        }
    }
    let mut folders = BTreeMap::<_, Vec<_>>::new();
    parts.into_iter().for_each(|(folder, name)| folders.entry(folder).or_default().push(name));
    for (folder, names) in folders {
        let folder = &location.subfolder(&folder)?;
        let remove = |name: PartName| async move { folder.remove(&name.to_string()).await };
        stream::iter(names).map(Ok).try_for_each_concurrent(CONCURRENCY, remove).await?;
    }
    for manifest in &unneeded {
        location.remove(manifest).await?;
    }
    Ok(())
}

/// Formats a truncated list of file IDs for a message.
pub fn name_files(files: &BTreeSet<FileId>) -> String {
    const MAX_SHOWN: usize = 10;
    let shown =
        files.iter().take(MAX_SHOWN).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match files.len().checked_sub(MAX_SHOWN) {
        Some(more @ 1..) => format!("{shown} and {more} more"),
        _ => shown,
    }
}

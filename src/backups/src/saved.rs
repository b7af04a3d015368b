//! Reads the parts (chunks) of uploaded files from backups, for a restore or a repair.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Context as _;
use async_trait::async_trait;
use bytes::Bytes;
use roost_cluster::{Backups, ObjectStore as _, host};
use roost_storage::files::Part;
use roost_storage::files::bucket::{Destination, ObjectName};
use roost_storage::model::SettingId;
use roost_storage::parts::PartName;
use roost_storage::store::{MetadataKey, Store};
use serde::{Deserialize, Serialize};

use crate::bucket::errors::PermanentError;
use crate::files::read_saved;
use crate::list::{self, COMPLETE, Manifest, PENDING};
use crate::name::are_related;
use crate::{Key, Location, Name, S3Objects};

/// The parts beside some backups, for a restore.
#[derive(Debug, Default)]
pub struct SavedFiles {
    /// Each folder, and whether it is encrypted.
    folders: Vec<(Location, bool)>,
    /// Whether some of these backups are still waiting for files.
    is_incomplete: bool,
    /// Why a part or the manifests could not be read, if the destination said so.
    cause: Mutex<Option<String>>,
}

impl SavedFiles {
    /// Finds the folders that these backups and log parts name.
    pub async fn beside(
        location: &Location,
        backups: &[&str],
        temp_parent: &Path,
    ) -> anyhow::Result<Self> {
        let (mut found, mut folders) = (Self::default(), BTreeSet::new());
        let names = match location.names().await {
            // A single file may be readable where its folder cannot be listed. Any parts are then reported as missing.
            Err(why) if why.is::<PermanentError>() || why.is::<std::io::Error>() => {
                found.record_cause(&why);
                BTreeSet::new()
            }
            names => BTreeSet::from_iter(names?),
        };
        for backup in backups {
            let lists = [COMPLETE, PENDING].map(|ending| format!("{backup}{ending}"));
            if let Some(list) = lists.iter().find(|it| names.contains(*it)) {
                found.is_incomplete |= list.ends_with(PENDING);
                folders.insert(Manifest::read_either(location, list, temp_parent).await?.folder);
            }
        }
        let mut folders = Vec::from_iter(folders);
        if let Some(own) =
            backups.iter().find_map(|it| Name::parse(it)).filter(|_| found.is_incomplete)
        {
            // A restored cluster's first backup copies parts that its predecessor has saved already.
            let clusters =
                names.iter().filter_map(|it| Some(Name::parse(it)?.cluster().to_owned()));
            let related =
                clusters.filter(|it| it != own.cluster() && are_related(it, own.cluster()));
            for cluster in BTreeSet::from_iter(related) {
                folders.extend([
                    folders[0].replacen(own.cluster(), &cluster, 1),
                    list::folder_name(&cluster, None),
                ]);
            }
            folders.dedup();
        }
        for name in folders {
            found.folders.push((location.subfolder(&name)?, list::is_sealed(&name)));
        }
        Ok(found)
    }

    /// Whether any of them needs the backup's key.
    pub fn is_sealed(&self) -> bool {
        self.folders.iter().any(|(folder, is_sealed)| *is_sealed && directory_key(folder).is_none())
    }

    /// Whether some of them are encrypted with another key.
    pub fn needs_other_key(&self, key: &Key) -> bool {
        self.is_sealed()
            && !self
                .folders
                .iter()
                .any(|(folder, _)| folder.address("").contains(&key.fingerprint()))
    }

    /// Whether the destination's manifests show that files are missing.
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete || self.folders.is_empty()
    }

    /// Why parts were not read, if that is known.
    pub fn cause(&self) -> Option<String> {
        self.cause.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn record_cause(&self, why: &anyhow::Error) {
        *self.cause.lock().unwrap_or_else(PoisonError::into_inner) = Some(format!("{why:#}"));
    }

    /// A part's bytes; `None` if it is missing, corrupt or archived.
    pub async fn read(
        &self,
        part: (PartName, Part),
        key: Option<&Key>,
        temp_parent: &Path,
    ) -> anyhow::Result<Option<Vec<u8>>> {
        for (folder, is_sealed) in &self.folders {
            let own = directory_key(folder);
            match read_saved(folder, part, own.as_ref().or(key).filter(|_| *is_sealed), temp_parent)
                .await
                .inspect_err(|why| self.record_cause(why))
            {
                Ok(None) => {}
                Err(why) if why.downcast_ref().is_some_and(PermanentError::is_about_object) => {}
                read => return read,
            }
        }
        Ok(None)
    }
}

/// The key beside a folder of parts, if they are encrypted with that.
fn directory_key(parts: &Location) -> Option<Key> {
    let (parent, name) = parts.folder().and_then(|it| it.parent().zip(it.file_name()?.to_str()))?;
    Key::of_directory(parent).filter(|key| name.ends_with(&key.fingerprint()))
}

/// Where a node finds saved parts. A restored node keeps this in [`FileSource::FILE`] until it has all of its files.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSource {
    version: u32,
    /// The restore's arguments. Repeating them resumes it.
    pub request: Option<String>,
    folders: Vec<(String, bool)>,
    key: Option<[u8; 32]>,
    /// The old cluster's bucket, which is only read, for what the backups lack.
    pub old_bucket: Option<Destination>,
}

impl FileSource {
    /// The file's name in the data directory.
    pub const FILE: &str = "restoring.json";
    const VERSION: u32 = 1;

    /// The metadata key that records which node is restoring files.
    pub fn about_node() -> MetadataKey {
        MetadataKey::Setting(SettingId::new("restoring-node").expect("a short name"))
    }

    pub fn of_restore(
        request: String,
        files: &SavedFiles,
        key: Option<&Key>,
    ) -> anyhow::Result<Self> {
        let mut folders = Vec::new();
        for (folder, is_sealed) in &files.folders {
            // The node may have another working directory.
            let path = folder.folder().map(std::path::absolute).transpose()?;
            folders.push((
                path.map_or_else(|| folder.address(""), |it| it.display().to_string()),
                *is_sealed,
            ));
        }
        Ok(Self {
            version: Self::VERSION,
            request: Some(request),
            folders,
            key: key.map(|it| *it.0),
            old_bucket: None,
        })
    }

    /// What these clusters have saved at an address, in plaintext or under a key.
    pub fn of_clusters<'a>(
        address: &str,
        clusters: impl IntoIterator<Item = &'a str>,
        key: Option<&Key>,
    ) -> Self {
        let own = Key::of_directory(address.trim().as_ref());
        let folders = clusters.into_iter().flat_map(|cluster| {
            let folder = move |key: Option<&Key>| {
                (
                    format!(
                        "{}/{}",
                        address.trim().trim_end_matches('/'),
                        list::folder_name(cluster, key)
                    ),
                    key.is_some(),
                )
            };
            key.into_iter().chain(&own).map(Some).chain([None]).map(folder)
        });
        Self { folders: folders.collect(), key: key.map(|it| *it.0), ..Self::default() }
    }

    pub fn read(data: &Path) -> anyhow::Result<Option<Self>> {
        let path = data.join(Self::FILE);
        let read = || {
            let source: Self = serde_json::from_str(&roost_config::read_text(&path)?)?;
            anyhow::ensure!(source.version == Self::VERSION, "it has version {}", source.version);
            Ok(source)
        };
        path.exists()
            .then(read)
            .transpose()
            .with_context(|| format!("cannot read {}", path.display()))
    }

    pub fn write(&self, data: &Path) -> anyhow::Result<()> {
        Ok(roost_config::keys::replace(&data.join(Self::FILE), &serde_json::to_vec_pretty(self)?)?)
    }

    /// Downloads pass through a temporary folder in `temp_parent`.
    pub fn open(&self, store: &Arc<Store>, temp_parent: &Path) -> anyhow::Result<FileReader> {
        let mut files = SavedFiles::default();
        for (address, is_sealed) in &self.folders {
            files.folders.push((Location::parse(address)?, *is_sealed));
        }
        Ok(FileReader {
            source: self.clone(),
            files,
            store: store.clone(),
            temp_parent: temp_parent.to_owned(),
            objects: S3Objects::default(),
        })
    }
}

/// An open [`FileSource`].
pub struct FileReader {
    pub source: FileSource,
    pub files: SavedFiles,
    store: Arc<Store>,
    temp_parent: PathBuf,
    objects: S3Objects,
}

impl FileReader {
    async fn read_old(&self, name: PartName, part: Part) -> Option<Bytes> {
        let (from, store) = (self.source.old_bucket.as_ref()?, self.store.clone());
        let (_, of) =
            host::blocking(move || store.view(|view| view.bucket_copy(name.file))).await.ok()??;
        self.objects
            .get(from, ObjectName::new(of, name.number))
            .await
            .ok()?
            .filter(|bytes| part.matches(bytes))
    }
}

#[async_trait]
impl Backups for FileReader {
    async fn read(&self, name: PartName, part: Part) -> Result<Option<Bytes>, String> {
        let key = self.source.key.map(|key| Key(key.into()));
        match self
            .files
            .read((name, part), key.as_ref(), &self.temp_parent)
            .await
            .map_err(|why| format!("{why:#}"))?
        {
            Some(bytes) => Ok(Some(bytes.into())),
            None => Ok(self.read_old(name, part).await),
        }
    }

    fn is_restoring(&self) -> bool {
        self.source.request.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_keeps_its_fields() {
        let text = r#"{"version":1,"request":"a","folders":[["/b",false]],"key":null,"old_bucket":{"url":"c","folder":2,"key":null}}"#;
        assert_eq!(
            serde_json::to_string(&serde_json::from_str::<FileSource>(text).unwrap()).unwrap(),
            text
        );
    }
}

//! Backup locations: a folder or an S3-compatible bucket.

use std::fs::{self, File};
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use roost_cluster::{DiskUsage, host};
use tokio::runtime::Handle;

use super::bucket::Bucket;
use super::bucket::window::Object;
use super::reserve::Reserve;
use super::sealed::begins_sealed;
use super::source::Raw;
use super::{Catalog, Key, Name, Scratch, Source};

/// How a bucket's address begins.
const BUCKET: &str = "s3://";
/// The suffix of an incomplete file.
pub const DRAFT: &str = ".part";

/// A folder or a bucket.
#[derive(Debug, Clone)]
pub struct Location {
    address: String,
    bucket: Option<Arc<Bucket>>,
    reserve: Reserve,
}

/// A file's bytes.
pub type Content<'a> = BoxStream<'a, anyhow::Result<Bytes>>;

impl Location {
    /// Reads a folder's path, or `s3://bucket/prefix`.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let text = text.trim();
        let bucket = match text.split_at_checked(BUCKET.len()) {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case(BUCKET) => {
                Some(Arc::new(Bucket::new(rest)?))
            }
            _ if text.is_empty()
                || text.contains("://")
                || text.to_lowercase().starts_with("s3:") =>
            {
                bail!("{text:?} is neither a directory nor s3://BUCKET/PREFIX")
            }
            _ => None,
        };
        Ok(Self { address: text.to_owned(), bucket, reserve: Reserve::default() })
    }

    /// Whether an address is that of a bucket.
    pub fn is_bucket(address: &str) -> bool {
        address.trim().to_lowercase().starts_with(BUCKET)
    }

    /// Splits a backup's address into its location and its name.
    pub fn of_file(text: &str) -> anyhow::Result<(Self, String)> {
        let (location, name) = text.rsplit_once('/').unwrap_or((".", text));
        let location = if location.is_empty() { "/" } else { location };
        Ok((Self::parse(location)?, name.to_owned()))
    }

    /// The local path; `None` for a bucket.
    pub fn folder(&self) -> Option<&Path> {
        self.bucket.is_none().then(|| Path::new(&self.address))
    }

    /// The address of one of its files.
    pub fn address(&self, name: &str) -> String {
        format!("{}/{name}", self.address.trim_end_matches('/'))
    }

    /// Moves a file to this location, where it appears only when complete. `stop` cancels an upload with its error.
    pub async fn put(
        &self,
        file: &Path,
        name: &str,
        stop: impl Future<Output = anyhow::Error>,
    ) -> anyhow::Result<()> {
        if self.bucket.is_none() {
            self.check_space(file.metadata()?.len(), false)?;
            let (folder, file, name) = (self.address.clone(), file.to_owned(), name.to_owned());
            return host::run_blocking(move || move_into(folder.as_ref(), &file, &name)).await?;
        }
        let content = stream::try_unfold(File::open(file)?, |file| async {
            let mut bytes = Vec::new();
            let read = move || {
                (&file)
                    .take(1 << 20)
                    .read_to_end(&mut bytes)
                    .map(|len| (len > 0).then(|| (bytes.into(), file)))
            };
            Ok(host::run_blocking(read).await??)
        });
        self.upload(content.boxed(), name, stop).await
    }

    /// Reserves the space that a node needs, if the destination shares its disk.
    #[must_use]
    pub fn beside_node(self, data: &Path, usage: DiskUsage) -> Self {
        Self {
            reserve: self
                .folder()
                .and_then(|folder| Reserve::of(folder, data, usage))
                .unwrap_or_default(),
            ..self
        }
    }

    /// Refuses additional bytes if the node needs their space. Uploaded files are refused before state and log are.
    pub fn check_space(&self, bytes: u64, are_files: bool) -> anyhow::Result<()> {
        self.reserve.check(Path::new(&self.address), bytes, are_files)
    }

    /// A file's length, if it can be found.
    pub(crate) async fn size(&self, name: &str) -> Option<u64> {
        match &self.bucket {
            Some(bucket) => bucket.size(name).await,
            None => Path::new(&self.address).join(name).metadata().ok().map(|it| it.len()),
        }
    }

    pub(crate) async fn upload(
        &self,
        content: Content<'_>,
        name: &str,
        stop: impl Future<Output = anyhow::Error>,
    ) -> anyhow::Result<()> {
        let stored =
            self.bucket.as_ref().context("it is no bucket")?.put(content, name, stop).await;
        stored.with_context(|| format!("{} can't be stored", self.address(name)))
    }

    /// Checks that files can be listed and written there, and leaves none.
    pub async fn probe(&self) -> anyhow::Result<()> {
        self.catalog().await?;
        let Some(bucket) = &self.bucket else {
            let folder = PathBuf::from(&self.address);
            return host::run_blocking(move || Scratch::new(&folder).map(drop)).await?;
        };
        let name = ".roost-probe";
        let stored = bucket.put_bytes(name, "probe".into()).await;
        stored.with_context(|| format!("{} can't be written", self.address))?;
        // A policy that forbids deleting does not prevent backups; pruning reports it.
        let _ = bucket.remove(name).await;
        Ok(())
    }

    /// A subfolder of this location.
    pub(crate) fn subfolder(&self, name: &str) -> anyhow::Result<Self> {
        Ok(Self { reserve: self.reserve, ..Self::parse(&self.address(name))? })
    }

    /// The catalog of the files directly in this location.
    pub async fn catalog(&self) -> anyhow::Result<Catalog> {
        self.names().await.map(Catalog::new)
    }

    /// The names of the files directly in this location.
    pub(crate) async fn names(&self) -> anyhow::Result<Vec<String>> {
        Ok(self.sizes().await?.into_iter().map(|(name, _)| name).collect())
    }

    /// The names and sizes of the files directly in this location.
    pub(crate) async fn sizes(&self) -> anyhow::Result<Vec<(String, u64)>> {
        let names = match &self.bucket {
            Some(bucket) => bucket.sizes().await,
            None => {
                let folder = PathBuf::from(&self.address);
                host::run_blocking(move || sizes_in(&folder)).await?.map_err(Into::into)
            }
        };
        names.with_context(|| format!("{} can't be listed", self.address))
    }

    /// A local path of one of its files. A download goes into `scratch`, which is made in `temp_parent` if there is none yet.
    pub async fn fetch(
        &self,
        name: &str,
        scratch: &mut Option<Scratch>,
        temp_parent: &Path,
    ) -> anyhow::Result<PathBuf> {
        let Some(bucket) = &self.bucket else { return Ok(Path::new(&self.address).join(name)) };
        let file = match scratch {
            Some(scratch) => scratch.file(name),
            None => scratch.insert(Scratch::new(temp_parent)?).file(name),
        };
        let fetched = bucket.get(name, &file).await;
        fetched.with_context(|| format!("{} can't be read", self.address(name)))?;
        Ok(file)
    }

    /// One of its files, which is read where it is. A bucket's must be read off the runtime's threads. `key` is called only
    /// for an encrypted file.
    pub async fn source(
        &self,
        name: &str,
        key: impl FnOnce() -> anyhow::Result<Key>,
    ) -> anyhow::Result<Source> {
        let address = self.address(name);
        let Some(bucket) = self.bucket.clone() else {
            return Source::new(&address, &Path::new(&self.address).join(name), key);
        };
        let object = Object { bucket, name: name.to_owned(), runtime: Handle::current() };
        // A chain has thousands of parts, and their names suffice.
        let is_sealed = match Name::parse(name).filter(|name| name.is_part) {
            Some(part) => part.is_sealed,
            None => {
                let file = Raw::Object(object.clone());
                let read = host::blocking(move || begins_sealed(&file)).await;
                read.with_context(|| format!("{address} can't be read"))?
            }
        };
        Ok(Source::of_object(address, object, is_sealed.then(key).transpose()?))
    }

    /// Removes a file, if it exists.
    pub async fn remove(&self, name: &str) -> anyhow::Result<()> {
        let removed = match &self.bucket {
            Some(bucket) => bucket.remove(name).await,
            None => {
                let file = Path::new(&self.address).join(name);
                match host::run_blocking(move || fs::remove_file(file)).await? {
                    Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
                    _ => Ok(()),
                }
            }
        };
        removed.with_context(|| format!("{} can't be removed", self.address(name)))
    }
}

fn sizes_in(folder: &Path) -> std::io::Result<Vec<(String, u64)>> {
    let sized = |file: fs::DirEntry| {
        (file.file_name().to_string_lossy().into_owned(), file.metadata().map_or(0, |it| it.len()))
    };
    match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        files => files?.map(|file| file.map(sized)).collect(),
    }
}

pub(crate) fn move_into(folder: &Path, file: &Path, name: &str) -> anyhow::Result<()> {
    let (to, temp_path) = (folder.join(name), folder.join(format!("{name}{DRAFT}")));
    let moved = || {
        fs::create_dir_all(folder)?;
        match fs::rename(file, &to) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                // The copy keeps the source's permissions.
                fs::copy(file, &temp_path)?;
                File::open(&temp_path)?.sync_all()?;
                fs::rename(&temp_path, &to)?;
                fs::remove_file(file)?;
            }
            renamed => renamed?,
        }
        File::open(folder)?.sync_all()
    };
    moved().with_context(|| {
        // A partial copy is useless.
        let _ = fs::remove_file(&temp_path);
        format!("{} can't be written", to.display())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_location_is_named_in_the_error() {
        assert_eq!(
            Location::parse(" /mnt/backups ").unwrap().folder(),
            Some("/mnt/backups".as_ref())
        );
        for invalid in ["", "s3://", "s3:/chat/x", "S3:chat", "ftp://a/b"] {
            assert!(Location::parse(invalid).is_err(), "{invalid}");
        }
        let (location, name) = Location::of_file("/mnt/a.backup").unwrap();
        assert_eq!((location.address.as_str(), name.as_str()), ("/mnt", "a.backup"));
        assert_eq!(Location::of_file("a.backup").unwrap().0.address, ".");
    }
}

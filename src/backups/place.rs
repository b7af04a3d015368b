//! Where backups are kept: a folder, or a bucket of an S3-like store.

use std::fmt;
use std::fs::{self, File};
use std::io::{ErrorKind, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::aws::AmazonS3Builder;
use object_store::path::Path as ObjectPath;
use object_store::{ObjectStore, WriteMultipart};
use roost_cluster::host;
use tokio::time::sleep;

use super::{create, made_ms, part_ms};

/// How a bucket's address begins.
const BUCKET: &str = "s3://";
/// Bytes that are sent at a time: such a store takes 10,000 parts at most.
const PART_BYTES: usize = 16 * 1024 * 1024;
/// Parts that may be on their way.
const PARTS: usize = 2;
/// A name that a file has until all of it is there.
const DRAFT: &str = "part";

/// A folder or a bucket.
#[derive(Clone)]
pub(crate) enum Place {
    Folder(PathBuf),
    Bucket(Arc<dyn ObjectStore>, ObjectPath),
}

impl fmt::Debug for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(folder) => write!(f, "{}", folder.display()),
            Self::Bucket(_, prefix) => write!(f, "a bucket, {prefix}"),
        }
    }
}

impl Place {
    /// Reads a folder's path, or `s3://bucket/prefix`. Who may use the bucket, and where it is, the environment says, as
    /// for all tools (`AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_REGION`, `AWS_ENDPOINT`).
    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        let text = text.trim();
        let Some(address) = text.strip_prefix(BUCKET) else {
            if text.is_empty() || text.contains("://") {
                bail!("{text:?} is neither a folder nor s3://BUCKET/PREFIX");
            }
            return Ok(Self::Folder(text.into()));
        };
        let (bucket, prefix) = address.split_once('/').unwrap_or((address, ""));
        if bucket.is_empty() {
            bail!("{text:?} names no bucket");
        }
        let store = AmazonS3Builder::from_env().with_bucket_name(bucket).build()?;
        Ok(Self::Bucket(Arc::new(store), ObjectPath::parse(prefix.trim_end_matches('/'))?))
    }

    /// Splits a backup's address into its place and its name.
    pub(crate) fn of_file(text: &str) -> anyhow::Result<(Self, String)> {
        let (place, name) = text.rsplit_once('/').unwrap_or((".", text));
        let place = if place.is_empty() { "/" } else { place };
        Ok((Self::parse(place)?, name.to_owned()))
    }

    /// Moves a file there, under this name. It has that name once it is whole.
    pub(crate) async fn put(&self, file: &Path, name: &str) -> anyhow::Result<()> {
        match self {
            Self::Folder(folder) => {
                let (folder, file, name) = (folder.clone(), file.to_owned(), name.to_owned());
                host::apart(move || move_into(&folder, &file, &name)).await?
            }
            Self::Bucket(store, prefix) => {
                let to = prefix.child(name);
                let upload = store.put_multipart(&to).await;
                let upload = upload.with_context(|| format!("{to} can't be stored"))?;
                let mut upload = WriteMultipart::new_with_chunk_size(upload, PART_BYTES);
                let mut from = File::open(file)?;
                loop {
                    let (read, part) = host::apart(move || {
                        let mut part = Vec::with_capacity(PART_BYTES);
                        let read = (&from).take(PART_BYTES as u64).read_to_end(&mut part);
                        (read.map(|_| from), part)
                    })
                    .await?;
                    from = read?;
                    if part.is_empty() {
                        break;
                    }
                    upload.put(part.into());
                    upload.wait_for_capacity(PARTS).await?;
                }
                upload.finish().await.with_context(|| format!("{to} can't be stored"))?;
                Ok(fs::remove_file(file)?)
            }
        }
    }

    /// The name of this moment, once it is free: a second has one for each kind of file.
    pub(crate) async fn free_name(&self, name: impl Fn() -> String) -> anyhow::Result<String> {
        loop {
            let name = name();
            // Of a backup and a part from the same second, the part counts as the later one.
            let follows =
                |other: &String| part_ms(other).is_some_and(|at| made_ms(&name) == Some(at));
            if !self.names().await?.iter().any(|other| *other == name || follows(other)) {
                return Ok(name);
            }
            sleep(Duration::from_millis(200)).await;
        }
    }

    /// The names of the files there, the oldest backup first.
    pub(crate) async fn names(&self) -> anyhow::Result<Vec<String>> {
        let mut names: Vec<String> = match self {
            Self::Folder(folder) => match fs::read_dir(folder) {
                Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
                files => files?
                    .filter_map(|file| Some(file.ok()?.file_name().to_string_lossy().into_owned()))
                    .collect(),
            },
            Self::Bucket(store, prefix) => {
                let found = store.list(Some(prefix)).map_ok(|object| object.location);
                let found: Vec<ObjectPath> = found.try_collect().await?;
                found.iter().filter_map(|path| path.filename().map(str::to_owned)).collect()
            }
        };
        names.sort_unstable();
        Ok(names)
    }

    /// Brings a file here.
    pub(crate) async fn get(&self, name: &str, to: &Path) -> anyhow::Result<()> {
        match self {
            Self::Folder(folder) => {
                let from = folder.join(name);
                fs::copy(&from, to).with_context(|| format!("{} can't be read", from.display()))?;
            }
            Self::Bucket(store, prefix) => {
                let from = prefix.child(name);
                let found = store.get(&from).await;
                let found = found.with_context(|| format!("{from} can't be read"))?;
                let (mut parts, mut file) = (found.into_stream(), create(to)?);
                while let Some(part) = parts.next().await {
                    file.write_all(&part?)?;
                }
            }
        }
        Ok(())
    }

    /// Removes a file; one that is gone is no matter.
    pub(crate) async fn remove(&self, name: &str) -> anyhow::Result<()> {
        match self {
            Self::Folder(folder) => match fs::remove_file(folder.join(name)) {
                Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
                _ => Ok(()),
            },
            Self::Bucket(store, prefix) => match store.delete(&prefix.child(name)).await {
                Err(object_store::Error::NotFound { .. }) | Ok(()) => Ok(()),
                Err(error) => Err(error.into()),
            },
        }
    }
}

fn move_into(folder: &Path, file: &Path, name: &str) -> anyhow::Result<()> {
    let (to, draft) = (folder.join(name), folder.join(format!("{name}.{DRAFT}")));
    let moved = || {
        fs::create_dir_all(folder)?;
        match fs::rename(file, &to) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                // With the permissions of the first one.
                fs::copy(file, &draft)?;
                File::open(&draft)?.sync_all()?;
                fs::rename(&draft, &to)?;
                fs::remove_file(file)?;
            }
            renamed => renamed?,
        }
        File::open(folder)?.sync_all()
    };
    moved().with_context(|| {
        // What there is of it helps nobody.
        let _ = fs::remove_file(&draft);
        format!("{} can't be written", to.display())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_that_is_no_place_is_named() {
        assert!(matches!(Place::parse(" /mnt/backups ").unwrap(), Place::Folder(_)));
        for wrong in ["", "s3://", "ftp://a/b"] {
            assert!(Place::parse(wrong).is_err(), "{wrong}");
        }
        let (place, name) = Place::of_file("/mnt/a.backup").unwrap();
        assert_eq!((format!("{place:?}").as_str(), name.as_str()), ("/mnt", "a.backup"));
        assert_eq!(format!("{:?}", Place::of_file("a.backup").unwrap().0), ".");
    }
}

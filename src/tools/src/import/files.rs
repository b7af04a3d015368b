//! Validates, uploads, compares and downloads the attachments and pictures of imports and exports.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Component, Path, PathBuf};

use anyhow::Context as _;
use data_encoding::HEXLOWER;
use roost_api::files::FILE_PATH;
use roost_api::imports::ExportedFile;
use roost_protocol::Attachment;
use roost_storage::files::{FILE_OVERHEAD_BYTES, FileId, MAX_FILE_NAME_BYTES, PICTURE_PREFIX};
use roost_storage::messages::MAX_CONTENT_TYPE_BYTES;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::fields::{Fields, Parsed, Partial, object, text, user, whole};
use super::fingerprint;
use super::format::Context;
use crate::api::{Api, ApiError};
use crate::files::UploadFile;

/// Where an export saves files.
const EXPORT_FOLDER: &str = "roost-files";

/// A file reference in an import or export line.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct LocalFile {
    path: String,
    name: String,
    content_type: String,
    size: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    width: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    height: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    duration_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    thumbnail: Option<Box<LocalFile>>,
    /// The user whose quota is charged, for a forwarded file or a picture.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) owner: Option<String>,
}

/// The real path of a regular file inside a folder.
fn locate(folder: &Path, path: &str) -> Parsed<PathBuf> {
    const OUTSIDE: &str = "leads outside the input's directory; name another with --files";
    if path.contains("://") {
        return Err("is a URL, and nothing is fetched; download the file first".to_owned());
    }
    if !Path::new(path)
        .components()
        .all(|it| matches!(it, Component::Normal(_) | Component::CurDir))
    {
        return Err(OUTSIDE.to_owned());
    }
    let real = |path: &Path| path.canonicalize().map_err(|why| format!("cannot be read: {why}"));
    match real(&folder.join(path))? {
        file if !file.starts_with(real(folder)?) => Err(OUTSIDE.to_owned()),
        file if !file.is_file() => Err("is not a regular file".to_owned()),
        file => Ok(file),
    }
}

impl LocalFile {
    pub(super) fn parse(json: &str, context: &Context) -> Partial<Self> {
        object(json, |f| {
            let thumbnail = f.partial("thumbnail", |json| object(json, |f| Self::read(f, context)));
            Self {
                thumbnail: thumbnail.map(Box::new),
                owner: f.optional("owner", user),
                ..Self::read(f, context)
            }
        })
    }

    fn read(f: &mut Fields<'_>, context: &Context) -> Self {
        let (path, size) = f.required("path", |json| {
            let path = text(4_096)(json)?.replace('\\', "/");
            let opened = File::open(locate(&context.folder, &path)?).and_then(|it| it.metadata());
            match (
                opened.map_err(|why| format!("cannot be read: {why}"))?.len(),
                context.max_file_bytes,
            ) {
                (size, max) if size.max(1) > max => {
                    Err(format!("has {size} bytes; raise the setting max_file_size from {max}"))
                }
                (size, _) => Ok((path, size)),
            }
        });
        let is_complete =
            f.optional("size", whole::<u64>).is_none_or(|it| it == size || path.is_empty());
        f.check(is_complete, "size", format_args!("differs from the file's {size} bytes"));
        if !is_complete {
            f.refuse_if_bad("size");
        }
        let name = f.exact("name", text(MAX_FILE_NAME_BYTES));
        let name = name.unwrap_or_else(|| path.rsplit('/').next().unwrap_or_default().to_owned());
        let guessed = || mime_guess::from_path(&name).first_or_octet_stream().to_string();
        let content_type =
            f.optional("content_type", text(MAX_CONTENT_TYPE_BYTES)).unwrap_or_else(guessed);
        let [width, height, duration_ms] =
            ["width", "height", "duration_ms"].map(|name| f.optional(name, whole::<u32>));
        f.check(width.is_some() == height.is_some(), "width", "and `height` are given together");
        let (width, height) = width.zip(height).unzip();
        Self {
            path,
            name,
            content_type,
            size,
            width,
            height,
            duration_ms: duration_ms.map(Into::into),
            thumbnail: None,
            owner: None,
        }
    }

    fn of(path: String, file: &Attachment) -> Self {
        let Attachment { size, width, height, duration_ms, .. } = *file;
        let (name, content_type) = (file.name.to_string(), file.content_type.to_string());
        Self {
            path,
            name,
            content_type,
            size,
            width,
            height,
            duration_ms,
            thumbnail: None,
            owner: None,
        }
    }

    /// The uploads for this file and its thumbnail: each one's identifying fingerprint, its
    /// [`name_size_hash`], and the bytes charged to the quota.
    pub(super) fn uploads(&self, index: usize) -> impl Iterator<Item = (u64, (u64, u64))> {
        let both = [(self, index)].into_iter().chain(self.thumbnail.as_deref().map(|it| (it, 0)));
        both.map(|(it, index)| {
            (
                fingerprint((&it.path, &it.name, &it.content_type, index)),
                (name_size_hash(&it.name, it.size), it.size + FILE_OVERHEAD_BYTES),
            )
        })
    }

    /// Pairs a message's files with an index that distinguishes identical ones. Normally this is
    /// the position, as in earlier imports. An exported file counts only its own repeats: it must
    /// map to one upload at any position, or it would use more quota than in the source cluster.
    pub(super) fn indexed(files: &[Self]) -> impl Iterator<Item = (usize, &Self)> {
        files.iter().enumerate().map(|(position, file)| {
            let is_duplicate =
                |other: &&Self| !file.path.starts_with(EXPORT_FOLDER) || other.path == file.path;
            (files[..position].iter().filter(is_duplicate).count(), file)
        })
    }

    /// Its real path, and the hash of its bytes.
    fn hashed(&self, folder: &Path) -> anyhow::Result<(PathBuf, Sha256)> {
        let path =
            locate(folder, &self.path).map_err(|why| anyhow::anyhow!("{} {why}", self.path))?;
        let mut hash = digest_io::IoWrapper(Sha256::new());
        io::copy(&mut File::open(&path)?, &mut hash)?;
        Ok((path, hash.0))
    }

    /// The metadata of its upload, without the client ID.
    fn metadata(&self, owner: &str, thumbnail: Option<String>) -> Vec<(&'static str, String)> {
        let mut metadata = vec![
            ("user", owner.to_owned()),
            ("filename", self.name.clone()),
            ("filetype", self.content_type.clone()),
        ];
        metadata.extend(self.width.map(|it| ("width", it.to_string())));
        metadata.extend(self.height.map(|it| ("height", it.to_string())));
        metadata.extend(self.duration_ms.map(|it| ("duration_ms", it.to_string())));
        metadata.extend(thumbnail.map(|id| ("thumbnail", id)));
        metadata
    }

    /// Uploads the file, or finds an earlier upload. `index` distinguishes a message's identical
    /// files.
    pub(super) async fn upload(
        &self,
        api: &Api,
        folder: &Path,
        owner: &str,
        index: usize,
    ) -> anyhow::Result<FileId> {
        let thumbnail = match &self.thumbnail {
            Some(it) => Some(Box::pin(it.upload(api, folder, owner, 0)).await?.to_string()),
            None => None,
        };
        let (mut metadata, (path, hash)) = (self.metadata(owner, thumbnail), self.hashed(folder)?);
        metadata.push(("client_id", client_id(hash, &metadata, index)?));
        let uploaded = UploadFile::open(&path)?.upload_with(api, &metadata).await;
        uploaded.with_context(|| format!("cannot upload {}", self.path))
    }

    /// Uploads it, and returns the address of the picture.
    pub(super) async fn upload_picture(
        &self,
        api: &Api,
        folder: &Path,
        owner: &str,
    ) -> anyhow::Result<String> {
        Ok(format!("{PICTURE_PREFIX}{}", self.upload(api, folder, owner, 0).await?))
    }

    /// Whether the cluster's file has the same description and bytes.
    pub(super) async fn equals(
        &self,
        api: &Api,
        folder: &Path,
        stored: &ExportedFile,
    ) -> anyhow::Result<bool> {
        let thumbnails = self.thumbnail.as_deref().zip(stored.thumbnail.as_ref());
        for (local, stored) in [(self, &stored.file)].into_iter().chain(thumbnails) {
            let Attachment { width, height, duration_ms, thumbnail, .. } = *stored;
            if (&*stored.name, &*stored.content_type) != (&local.name, &local.content_type)
                || (width, height, duration_ms, thumbnail)
                    != (local.width, local.height, local.duration_ms, local.thumbnail.is_some())
                || download(api, stored, &mut io::sink()).await?
                    != Some(short(local.hashed(folder)?.1))
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Like [`Self::equals`], but downloads nothing if the uploads' client IDs show that these bytes were uploaded.
    pub(super) async fn matches(
        &self,
        api: &Api,
        folder: &Path,
        stored: &ExportedFile,
        index: usize,
    ) -> anyhow::Result<bool> {
        let id_of = |file: &Self, thumbnail, index| {
            let metadata = file.metadata(stored.owner.as_deref().unwrap_or_default(), thumbnail);
            client_id(file.hashed(folder)?.1, &metadata, index)
        };
        let id = id_of(self, stored.thumbnail.as_ref().map(|it| it.id.to_string()), index)?;
        let thumbnail_id = self.thumbnail.as_deref().map(|it| id_of(it, None, 0)).transpose()?;
        Ok(stored.client_id == Some(id) && stored.thumbnail_client_id == thumbnail_id
            || self.equals(api, folder, stored).await?)
    }

    /// Saves a file of the cluster under the hash of its bytes; `None` if it was deleted meanwhile.
    pub(super) async fn save(
        api: &Api,
        folder: &Path,
        stored: &ExportedFile,
    ) -> anyhow::Result<Option<Self>> {
        let folder = folder.join(EXPORT_FOLDER);
        let unwritable = || format!("cannot write to {}", folder.display());
        fs::create_dir_all(&folder).with_context(unwritable)?;
        let mut saved = Vec::new();
        for file in [&stored.file].into_iter().chain(&stored.thumbnail) {
            let mut out = tempfile::NamedTempFile::new_in(&folder).with_context(unwritable)?;
            let Some(hash) = download(api, file, &mut out).await? else { break };
            out.persist(folder.join(&hash)).with_context(unwritable)?;
            saved.push(Self::of(format!("{EXPORT_FOLDER}/{hash}"), file));
        }
        Ok(saved
            .into_iter()
            .reduce(|file, small| Self { thumbnail: Some(Box::new(small)), ..file }))
    }
}

/// A fingerprint of name and size, for matching a local file against the cluster's file list.
pub(super) fn name_size_hash(name: &str, size: u64) -> u64 {
    fingerprint((name, size))
}

/// An upload's client ID, which hashes its bytes and metadata. Held imports depend on it, so it must not change.
fn client_id(bytes: Sha256, metadata: &[(&str, String)], index: usize) -> anyhow::Result<String> {
    Ok(format!("import-{}", short(bytes.chain_update(serde_json::to_vec(&(metadata, index))?))))
}

fn short(hash: Sha256) -> String {
    HEXLOWER.encode(&hash.finalize()[..24])
}

/// Returns the hash of the bytes, unless the file was deleted.
async fn download(
    api: &Api,
    file: &Attachment,
    out: &mut dyn Write,
) -> anyhow::Result<Option<String>> {
    let mut hash = Sha256::new();
    let take = |bytes: &[u8]| {
        hash.update(bytes);
        Ok(out.write_all(bytes)?)
    };
    match api.each_part(&FILE_PATH.fill([&file.id]), take).await {
        Ok(()) => Ok(Some(short(hash))),
        Err(why) if why.downcast_ref().is_some_and(ApiError::is_not_found) => Ok(None),
        Err(why) => Err(why.context(format!("cannot download file {}", file.id))),
    }
}

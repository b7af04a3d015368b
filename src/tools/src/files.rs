//! File transfers for the command line: resumable uploads with a progress bar, and downloads for a user's export.

use std::fs::File;
use std::io::{IsTerminal as _, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use data_encoding::BASE64;
use indicatif::{ProgressBar, ProgressStyle};
use reqwest::Method;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue, LOCATION};
use roost_api::files::{FILE_PATH, UPLOAD_PATH, UPLOADS_PATH};
use roost_client::protocol::Attachment;
use roost_storage::files::FileId;
use serde::Deserialize as _;
use serde_json::Value;
use tokio::time::Instant;

use crate::api::{Api, ApiError};
use crate::connect::CALL_TIMEOUT;

const OFFSET: &str = "upload-offset";
/// The initial chunk size, which doubles after a fast request and halves after a slow one.
const MIN_CHUNK_BYTES: u64 = 256 * 1024;
const MAX_CHUNK_BYTES: u64 = 8 * 1024 * 1024;
const FAST_REQUEST: Duration = Duration::from_secs(1);
/// How long a node may take for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// A file that is open for its upload.
pub(crate) struct UploadFile {
    file: File,
    name: String,
    size: u64,
}

impl UploadFile {
    pub(crate) fn open(path: &Path) -> anyhow::Result<Self> {
        let file = File::open(path).with_context(|| format!("cannot open {}", path.display()))?;
        let metadata = file.metadata()?;
        ensure!(metadata.is_file(), "{} is not a regular file", path.display());
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(Self { file, name, size: metadata.len() })
    }

    /// Uploads the file with the tus protocol, failing over between nodes. The same `client_id` resumes an earlier
    /// attempt.
    pub(crate) async fn upload(&self, api: &Api, client_id: &str) -> anyhow::Result<FileId> {
        let kind = mime_guess::from_path(&self.name).first_or_octet_stream();
        let metadata =
            [("filename", &*self.name), ("filetype", kind.as_ref()), ("client_id", client_id)];
        self.upload_with(api, &metadata.map(|(name, value)| (name, value.to_owned()))).await
    }

    /// Uploads it with this `Upload-Metadata`.
    pub(crate) async fn upload_with(
        &self,
        api: &Api,
        metadata: &[(&str, String)],
    ) -> anyhow::Result<FileId> {
        let api = api.clone().waiting(REQUEST_TIMEOUT);
        let metadata: Vec<_> = metadata
            .iter()
            .map(|(name, value)| format!("{name} {}", BASE64.encode(value.as_bytes())))
            .collect();
        let headers =
            [("upload-length", self.size.to_string()), ("upload-metadata", metadata.join(","))];
        let created = tus(&api.failing_fast(), Method::POST, UPLOADS_PATH, &headers, None).await?;
        let location = created.get(LOCATION).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let id: FileId = location.rsplit('/').next().unwrap_or_default().parse()?;
        let (path, bar) = (UPLOAD_PATH.fill([&id]), self.progress_bar());
        let (mut offset, mut chunk) = (offset_in(&created)?, MIN_CHUNK_BYTES);
        while offset < self.size {
            bar.set_position(offset);
            let mut bytes = vec![0; usize::try_from(chunk.min(self.size - offset))?];
            self.file
                .read_exact_at(&mut bytes, offset)
                .context("the file cannot be read to its end")?;
            let headers = [
                (OFFSET, offset.to_string()),
                (CONTENT_TYPE.as_str(), "application/offset+octet-stream".into()),
            ];
            let started = Instant::now();
            offset = match tus(&api, Method::PATCH, &path, &headers, Some(bytes.into())).await {
                Ok(response) => offset_in(&response)?,
                // An attempt whose response was lost may have stored some bytes.
                Err(why) => match tus(&api, Method::HEAD, &path, &[], None).await {
                    Ok(response) if offset_in(&response)? > offset => offset_in(&response)?,
                    _ => return Err(why),
                },
            };
            chunk = if started.elapsed() < FAST_REQUEST { chunk * 2 } else { chunk / 2 }
                .clamp(MIN_CHUNK_BYTES, MAX_CHUNK_BYTES);
        }
        bar.finish_and_clear();
        Ok(id)
    }

    fn progress_bar(&self) -> ProgressBar {
        if !std::io::stderr().is_terminal() {
            return ProgressBar::hidden();
        }
        let style = ProgressStyle::with_template(
            "{msg} {wide_bar} {bytes}/{total_bytes} {bytes_per_sec} ETA {eta}",
        );
        let bar = ProgressBar::new(self.size)
            .with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
        bar.with_message(crate::output::name(&self.name).into_owned())
    }
}

/// Makes a request of the tus protocol; returns the headers of its response.
async fn tus(
    api: &Api,
    method: Method,
    path: &str,
    headers: &[(&'static str, String)],
    body: Option<Bytes>,
) -> anyhow::Result<HeaderMap> {
    let mut all = HeaderMap::new();
    all.insert("tus-resumable", HeaderValue::from_static("1.0.0"));
    for (name, value) in headers {
        all.insert(*name, value.parse()?);
    }
    let deadline = Instant::now() + REQUEST_TIMEOUT + CALL_TIMEOUT;
    Ok(api.with_headers(all).call(0, method, path, body, deadline).await?.headers)
}

fn offset_in(headers: &HeaderMap) -> anyhow::Result<u64> {
    let offset = headers.get(OFFSET).and_then(|value| value.to_str().ok()?.parse().ok());
    offset.context("invalid response from the node")
}

/// The files that a line of an export names, with their names.
pub(crate) fn referenced_files(line: &Value) -> anyhow::Result<Vec<(FileId, String)>> {
    let picture = line["profile"]["picture"].as_str().and_then(FileId::of_picture);
    let mut found: Vec<_> = picture.map(|id| (id, "picture".to_owned())).into_iter().collect();
    for file in line["message"]["files"].as_array().into_iter().flatten() {
        let file = Attachment::deserialize(file).context("invalid response from the node")?;
        found.push((file.id.parse()?, file.name.into()));
    }
    Ok(found)
}

/// Saves a file in a directory as `ID-NAME`, sanitized against path traversal. `false` if it was deleted meanwhile.
pub(crate) async fn save(
    api: &Api,
    (id, name): (FileId, &str),
    folder: &Path,
) -> anyhow::Result<bool> {
    const MAX_NAME_BYTES: usize = 200;
    let mut name = name.replace(|c: char| !c.is_alphanumeric() && !".-_ ".contains(c), "_");
    while name.len() > MAX_NAME_BYTES {
        name.remove(0);
    }
    let path = folder.join(format!("{id}-{name}"));
    let unwritable = || format!("cannot write {}", path.display());
    let mut saved = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&path)
        .with_context(unwritable)?;
    let written = api
        .each_part(&FILE_PATH.fill([&id]), |bytes| saved.write_all(bytes).with_context(unwritable))
        .await;
    let Err(why) = written else { return Ok(true) };
    std::fs::remove_file(&path).with_context(unwritable)?;
    match why.downcast_ref::<ApiError>() {
        Some(why) if why.is_not_found() => Ok(false),
        _ => bail!("file {id} was not saved: {why:#}"),
    }
}

//! Uploads: in one request, or in several that may go to different nodes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{BoxStream, StreamExt as _};
use roost_api::files::NewFile;
use roost_cluster::{FileError, FileWriter, SubmitError};
use roost_config::auth::Rights;
use roost_protocol::{self as protocol, ErrorBody, ErrorCode, Reason, ReasonValues, build};
use roost_storage::command::{Command, Rejection, Reply};
use roost_storage::files::{
    Attachment, FILE_OVERHEAD_BYTES, FileCommand, FileCopy, FileId, FileRecord, Keeping,
    MAX_FILE_NAME_BYTES, MAX_PART_BYTES, MAX_UPLOAD_METADATA_BYTES, Upload,
};
use roost_storage::messages::MAX_CONTENT_TYPE_BYTES;
use roost_storage::model::UserId;
use tokio::time::{Instant, sleep, timeout_at};

use super::slots::Slot;
use super::{acting_user, attachment_out, file_error, file_id, no_file};
use crate::convert::client_id;
use crate::errors::{bad_request, error, field, unexpected_reply};
use crate::limits::{MIN_TRANSFER_BYTES, TRANSFER_TIMEOUT, check_text};
use crate::policies::rates::Allowance;
use crate::settings::active;
use crate::{Authenticated, Service};

/// The media type of a file that names none.
const DEFAULT_CONTENT_TYPE: &str = "application/octet-stream";

/// A request's bytes. An error says why they ended early.
type Body<'a> = BoxStream<'a, Result<Bytes, ErrorBody>>;

/// An upload's progress.
#[derive(Debug, Clone)]
pub struct UploadState {
    /// The file.
    pub file: protocol::Attachment,
    /// How many of its bytes a majority has stored.
    pub offset: u64,
    /// When it is deleted unless it was sent, in milliseconds since the Unix epoch.
    pub expires_at_ms: Option<u64>,
    /// The client's upload metadata, if loaded.
    pub metadata: String,
}

/// Why bytes were not added to an upload.
#[derive(Debug)]
pub enum UploadError {
    /// The request's offset does not match the upload's.
    Offset,
    /// Anything else.
    Other(ErrorBody),
}

impl From<ErrorBody> for UploadError {
    fn from(why: ErrorBody) -> Self {
        Self::Other(why)
    }
}

impl From<FileError> for UploadError {
    fn from(why: FileError) -> Self {
        match why {
            FileError::Submit(SubmitError::Rejected(Rejection::Changed)) => Self::Offset,
            why => Self::Other(file_error(&why)),
        }
    }
}

impl From<&FileRecord> for UploadState {
    fn from(record: &FileRecord) -> Self {
        let expires_at_ms =
            if let Keeping::Unsent(at_ms) = record.keeping { Some(at_ms) } else { None };
        Self {
            file: attachment_out(&record.upload.file),
            offset: record.received,
            expires_at_ms,
            metadata: String::new(),
        }
    }
}

impl Service {
    /// Stores a whole file. If that fails, nothing of it stays.
    pub async fn upload_file(
        self: &Arc<Self>,
        by: &Authenticated,
        request: NewFile,
        body: Body<'_>,
    ) -> Result<protocol::Attachment, ErrorBody> {
        let owner = owner_of(by, &request)?;
        let upload = self.validate(request, false)?;
        let slot = self.slot_of(by);
        let _permit = slot.upload_permit(Some(upload.file.size)).await;
        let body = self.while_valid(by, body);
        Ok(attachment_out(&self.upload_whole(Some(by), owner, upload, body).await?))
    }

    /// Stores a file that a bridge has fetched for a user, with this name and media type.
    pub(crate) async fn store_file(
        self: &Arc<Self>,
        owner: &UserId,
        (name, content_type): (&str, Option<&str>),
        bytes: Bytes,
    ) -> Result<FileId, ErrorBody> {
        let mut request = NewFile::default();
        (request.name, request.content_type) = (Some(name.into()), content_type.map(Into::into));
        request.size = Some(bytes.len() as u64);
        let (upload, body) =
            (self.validate(request, false)?, futures_util::stream::iter([Ok(bytes)]).boxed());
        Ok(self.upload_whole(None, owner.clone(), upload, body).await?.id)
    }

    async fn upload_whole(
        self: &Arc<Self>,
        by: Option<&Authenticated>,
        owner: UserId,
        upload: Upload,
        body: Body<'_>,
    ) -> Result<Attachment, ErrorBody> {
        let (record, attempt) = self.begin(by, &owner, upload, "").await?;
        let Attachment { id, size, .. } = record.upload.file;
        let stored = async {
            let mut writer = self.cluster.write_file_as(&record, attempt).await?;
            let renewals = writer.renewals();
            let written = async {
                let (count, body_result) = copy_body(body, record.received, &mut writer).await?;
                body_result?;
                if count != size {
                    let why =
                        format!("the body has {count} bytes, but the declared length is {size}");
                    return Err(bad_request(why).into());
                }
                Ok::<_, UploadError>(writer.finish().await?)
            };
            while_renewed(renewals, written).await
        };
        match stored.await {
            Ok(_) => Ok(record.upload.file),
            Err(UploadError::Offset) => self.completed_by_another(id).await,
            Err(UploadError::Other(why)) => Err(why),
        }
    }

    /// Waits briefly for a concurrent attempt to complete the upload.
    async fn completed_by_another(&self, id: FileId) -> Result<Attachment, ErrorBody> {
        const POLL_INTERVAL: Duration = Duration::from_millis(100);
        let deadline = self.deadline();
        while Instant::now() < deadline {
            match self
                .reads
                .view(move |view| view.file(id))
                .await?
                .filter(|it| it.keeping != Keeping::Over)
            {
                Some(record) if record.is_complete() => return Ok(record.upload.file),
                Some(_) => sleep(POLL_INTERVAL).await,
                None => break,
            }
        }
        Err(error(ErrorCode::NotAvailable, "another request is uploading under this `client_id`"))
    }

    /// Begins an upload that can be resumed.
    pub async fn create_upload(
        &self,
        by: &Authenticated,
        request: NewFile,
        metadata: &str,
    ) -> Result<UploadState, ErrorBody> {
        let owner = owner_of(by, &request)?;
        Ok((&self.begin(Some(by), &owner, self.validate(request, true)?, metadata).await?.0).into())
    }

    /// An upload's progress, across all nodes.
    pub async fn upload_state(
        &self,
        by: &Authenticated,
        id: &str,
    ) -> Result<UploadState, ErrorBody> {
        let record = self.own_upload(by, id).await?;
        let id = record.upload.file.id;
        let details = self.reads.view(move |view| view.file_details(id)).await?;
        Ok(UploadState { metadata: details.metadata.into(), ..(&record).into() })
    }

    /// Adds bytes to an upload. If they end early, those that came are kept.
    pub async fn continue_upload(
        &self,
        by: &Authenticated,
        id: &str,
        (offset, length): (u64, Option<u64>),
        body: Body<'_>,
    ) -> Result<UploadState, UploadError> {
        self.meter_upload(by).await?;
        let slot = self.slot_of(by);
        let _permit = slot.upload_permit(length).await;
        let record = self.own_upload(by, id).await?;
        if offset != record.received {
            return Err(UploadError::Offset);
        }
        if length > Some(record.upload.file.size - offset) {
            return Err(FileError::TooLong.into());
        }
        let mut writer = self.cluster.write_file(&record).await?;
        let renewals = writer.renewals();
        let written = async {
            let (_, body_result) = copy_body(self.while_valid(by, body), 0, &mut writer).await?;
            let offset = writer.finish().await?;
            Ok(body_result.map(|()| offset)?)
        };
        let offset = while_renewed(renewals, written).await?;
        let id = record.upload.file.id;
        let updated = self.reads.view(move |view| view.file(id)).await?.ok_or_else(no_file)?;
        Ok(UploadState { offset, ..(&updated).into() })
    }

    /// Deletes an upload, or a file that was never sent.
    pub async fn cancel_upload(&self, by: &Authenticated, id: &str) -> Result<(), ErrorBody> {
        self.meter_upload(by).await?;
        let record = self.own_upload(by, id).await?;
        let (owner, id) = (record.owner.ok_or_else(no_file)?, record.upload.file.id);
        self.commit(Command::CancelFile { owner, id }).await.map(drop)
    }

    /// Ends a body with an error once its sender's token has expired or is revoked.
    fn while_valid<'a>(&'a self, by: &'a Authenticated, body: Body<'a>) -> Body<'a> {
        let checked = body.map(move |chunk| by.check(self).and(chunk));
        // The sender may also pause.
        let reason = futures_util::stream::once(async { by.why_ended(self).map(Err) });
        checked.take_until(by.ended(self)).chain(reason.filter_map(std::future::ready)).boxed()
    }

    fn slot_of(&self, by: &Authenticated) -> Slot {
        self.transfers.take((by.rights < Rights::Backend).then_some(&by.user))
    }

    /// A file's record as of now, for its owner or a backend.
    pub(super) async fn own_upload(
        &self,
        by: &Authenticated,
        id: &str,
    ) -> Result<FileRecord, ErrorBody> {
        let id: FileId = id.parse().map_err(|_| no_file())?;
        self.read_barrier().await?;
        by.check_not_revoked(self)?;
        let (user, now_ms) = (acting_user(by, None)?, self.cluster.unix_ms());
        let exists = |record: &FileRecord| match record.keeping {
            Keeping::Unsent(until_ms) => now_ms < until_ms,
            // A link brings the bytes of one that is held earlier.
            Keeping::Held(_) => record.is_complete(),
            Keeping::Over => false,
        };
        let record = self.reads.view(move |view| view.file(id)).await?.filter(exists);
        record.filter(|record| user.is_none() || record.owner == user).ok_or_else(no_file)
    }

    /// Refuses a file that this node takes from nobody.
    fn check_file_size(&self, size: u64) -> Result<(), ErrorBody> {
        match self.options.max_file_bytes {
            0 => Err(error(ErrorCode::Forbidden, "uploads are turned off (max_file_size)")
                .because(Reason::UploadsOff)),
            max if size > max => {
                Err(error(ErrorCode::TooLarge, format!("the file is longer than {max} bytes"))
                    .because(Reason::FileTooLarge)
                    .with_values(build!(ReasonValues { max_bytes: Some(max) })))
            }
            _ => Ok(()),
        }
    }

    /// Refuses the new files of a site's write, if their sender could not upload them here.
    pub(crate) fn check_announced(
        &self,
        user: &UserId,
        copies: &[FileCopy],
    ) -> Result<(), ErrorBody> {
        let (used, quota) = self
            .reads
            .read_inline(|view| Ok((view.file_usage(Some(user))?, view.file_quota(user)?)))?;
        let (mut bytes, quota) =
            (used.charged(), quota.unwrap_or_else(|| self.default_file_quota()));
        for file in copies.iter().flat_map(FileCopy::parts) {
            let known = self.reads.read_inline(|view| view.file(file.id))?;
            if known.is_none_or(|it| it.keeping == Keeping::Over) {
                self.check_file_size(file.size)?;
                bytes += file.size + FILE_OVERHEAD_BYTES;
                if bytes > quota {
                    return Err(error(
                        ErrorCode::TooLarge,
                        "the file does not fit in the user's quota",
                    ));
                }
            }
        }
        Ok(())
    }

    /// The upload that a request asks for.
    fn validate(&self, request: NewFile, is_resumable: bool) -> Result<Upload, ErrorBody> {
        self.check_file_size(request.size.unwrap_or(0))?;
        let size = request.size.ok_or_else(|| bad_request("the file's length is missing"))?;
        check_text("name", request.name.as_deref(), MAX_FILE_NAME_BYTES)?;
        check_text("content_type", request.content_type.as_deref(), MAX_CONTENT_TYPE_BYTES)?;
        if request.width.is_some() != request.height.is_some() {
            return Err(bad_request("`width` and `height` are given together"));
        }
        if request.duration_ms > Some(u32::MAX.into()) {
            return Err(bad_request(format!("`duration_ms` is at most {}", u32::MAX)));
        }
        let file = Attachment {
            id: FileId(rand::random()),
            name: request.name.unwrap_or_default(),
            content_type: request
                .content_type
                .filter(|it| !it.is_empty())
                .unwrap_or(DEFAULT_CONTENT_TYPE.into()),
            size,
            dimensions: request.width.zip(request.height),
            duration_ms: request.duration_ms,
            thumbnail: request.thumbnail.map(|id| file_id("thumbnail", &id)).transpose()?,
        };
        let client_id =
            request.client_id.map(|id| field("client_id", client_id(&id))).transpose()?;
        Ok(Upload { file, part_bytes: MAX_PART_BYTES, is_resumable, client_id })
    }

    /// Commits an upload's record, or finds the one under its client ID. A plain upload gets its attempt with it.
    async fn begin(
        &self,
        by: Option<&Authenticated>,
        owner: &UserId,
        upload: Upload,
        metadata: &str,
    ) -> Result<(FileRecord, Option<u64>), ErrorBody> {
        let deadline = self.deadline();
        let mut taken = None;
        if let Some(by) = by.filter(|by| by.rights < Rights::Backend) {
            let settings = active::fresh(self, deadline).await?;
            by.check_not_revoked(self)?;
            let is_new = !self.reads.read_inline(|view| view.has_upload(owner, &upload))?;
            if let Some(limits) = self.limits_of(by, &settings).filter(|_| is_new) {
                self.check_disk_share(owner, &limits)?;
            }
            let bytes = if is_new { upload.file.size } else { 0 };
            let [write, request] = [Allowance::Changes, Allowance::Uploads].map(|it| it.times(1));
            taken = self.meter(by, &[write, request, Allowance::FileBytes.times(bytes)]).await?;
            self.hub.usage.wrote(owner, (bytes, 0), Instant::now());
        }
        let is_backend = by.is_some_and(|by| by.rights >= Rights::Backend);
        let quota =
            if is_backend { self.options.file_quota_bytes } else { self.default_file_quota() };
        let begun = self.commit_upload((owner, quota), upload, metadata, deadline).await;
        if let (Some(taken), Err(why)) = (taken, &begun)
            && why.code != ErrorCode::NotAvailable
        {
            self.refund(&taken);
        }
        begun
    }

    /// Counts a user's request about an upload that has begun.
    async fn meter_upload(&self, by: &Authenticated) -> Result<(), ErrorBody> {
        if by.rights < Rights::Backend {
            self.meter(by, &[Allowance::Uploads.times(1)]).await?;
            self.hub.usage.wrote(&by.user, (0, 0), Instant::now());
        }
        Ok(())
    }

    async fn commit_upload(
        &self,
        (owner, quota): (&UserId, u64),
        upload: Upload,
        metadata: &str,
        deadline: Instant,
    ) -> Result<(FileRecord, Option<u64>), ErrorBody> {
        if let Err(why) = self.cluster.check_space(upload.file.size).await {
            // An upload that is resumed has some of its bytes on the disks already.
            self.read_barrier().await?;
            let (owner, upload) = (owner.clone(), upload.clone());
            if !self.reads.view(move |view| view.has_upload(&owner, &upload)).await? {
                return Err(file_error(&why.into()));
            }
        }
        let attempt = (!upload.is_resumable).then(|| self.cluster.new_attempt());
        let (owner, upload) = (owner.clone(), Box::new(upload));
        let metadata =
            if metadata.len() <= MAX_UPLOAD_METADATA_BYTES { metadata } else { "" }.into();
        let command = Command::File(FileCommand::Begin { owner, upload, quota, attempt, metadata });
        // Whether or not it was committed, asking again is safe: an upload that nobody continues expires.
        let committed = self.commit(command).await.map_err(|why| match why.code {
            ErrorCode::DeadlineExceeded => file_error(&FileError::NoMajority),
            _ => why,
        })?;
        let Reply::File { id, .. } = committed.reply else { return Err(unexpected_reply()) };
        self.reads.wait(committed.index, deadline).await?;
        Ok((self.reads.view(move |view| view.file(id)).await?.ok_or_else(no_file)?, attempt))
    }
}

/// Runs an attempt until it ends, or the state no longer admits it.
async fn while_renewed(
    renewals: impl Future<Output = FileError>,
    written: impl Future<Output = Result<u64, UploadError>>,
) -> Result<u64, UploadError> {
    tokio::select! {
        biased;
        written = written => written,
        why = renewals => Err(why.into()),
    }
}

/// The owner of a requested upload.
fn owner_of(by: &Authenticated, request: &NewFile) -> Result<UserId, ErrorBody> {
    acting_user(by, request.user.as_deref())?
        .ok_or_else(|| bad_request("`user` is missing: a backend names the file's owner"))
}

/// Copies a body to a writer, skipping its first `skipped` bytes. Returns the bytes received, and the error if the body
/// ended early.
async fn copy_body(
    mut body: Body<'_>,
    skipped: u64,
    writer: &mut FileWriter,
) -> Result<(u64, Result<(), ErrorBody>), FileError> {
    let (mut count, mut bytes_to_progress, mut time_left) =
        (0, MIN_TRANSFER_BYTES, TRANSFER_TIMEOUT);
    loop {
        // Only time spent waiting for the client counts towards the timeout.
        let started = Instant::now();
        let chunk = match timeout_at(started + time_left, body.next()).await {
            Ok(Some(Ok(chunk))) => chunk,
            Ok(Some(Err(why))) => return Ok((count, Err(why))),
            Ok(None) => return Ok((count, Ok(()))),
            Err(_) => {
                let seconds = TRANSFER_TIMEOUT.as_secs();
                let why =
                    format!("fewer than {MIN_TRANSFER_BYTES} bytes came in {seconds} seconds");
                return Ok((count, Err(error(ErrorCode::DeadlineExceeded, why))));
            }
        };
        (bytes_to_progress, time_left) = match bytes_to_progress.saturating_sub(chunk.len()) {
            0 => (MIN_TRANSFER_BYTES, TRANSFER_TIMEOUT),
            bytes_to_progress => (bytes_to_progress, time_left.saturating_sub(started.elapsed())),
        };
        let existing_len = usize::try_from(skipped.saturating_sub(count)).unwrap_or(usize::MAX);
        count += chunk.len() as u64;
        writer.write(chunk.get(existing_len..).unwrap_or_default()).await?;
        // A fast client always has more, and sends would wait for the thread.
        tokio::task::yield_now().await;
    }
}

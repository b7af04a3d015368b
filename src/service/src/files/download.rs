//! Authorizes downloads, and streams their parts.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt as _};
use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use roost_api::files::FilePlace;
use roost_cluster::Cluster;
use roost_config::auth::Rights;
use roost_protocol::{self as protocol, ErrorBody};
use roost_storage::Fault;
use roost_storage::files::{FileId, FileRecord, Holder, Part};
use roost_storage::model::UserId;

use crate::errors::error;
use roost_protocol::{ErrorCode, Reason};
use roost_storage::command::Command;
use roost_storage::sites::Item;
use roost_storage::store::View;
use serde::{Deserialize, Serialize};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use super::slots::Slot;
use super::{acting_user, attachment_out, bucket_unavailable, file_error, no_file};
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, field};
use crate::limits::SMALL_TRANSFER_BYTES;
use crate::policies::{may_read_profile, policies_for};
use crate::{Authenticated, Service};

/// The number of leading bytes used to detect a file's format.
const MAGIC_BYTES: u32 = 16;
/// How long a reader should wait for a file that is at another place, in milliseconds.
const WAITING_RETRY_MS: u64 = 3_000;
/// Parts to prefetch for a file in the bucket, to hide request latency.
const READ_AHEAD: u64 = 3;

/// A prefetched part with its buffer permit. If the prefetch fails, the part is read again.
type Prefetch = BoxFuture<'static, Option<(Bytes, OwnedSemaphorePermit)>>;

/// A download request: the reader, the file, and where it is attached.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct DownloadRequest {
    /// `None` for a backend.
    pub(super) reader: Option<UserId>,
    pub(super) id: FileId,
    holder: Option<Holder>,
    is_thumbnail: bool,
}

impl DownloadRequest {
    pub(super) fn of(
        by: &Authenticated,
        id: FileId,
        location: &FilePlace,
    ) -> Result<Self, ErrorBody> {
        let conversation = location.conversation.as_deref().map(conversation_id).transpose();
        let profile = location.profile.as_deref().map(user_id).transpose();
        let holder = match (
            field("conversation", conversation)?,
            location.seq,
            field("profile", profile)?,
        ) {
            (Some(id), Some(seq), None) => Some(Holder::Message(id, seq)),
            (Some(id), None, None) => Some(Holder::Conversation(id)),
            (None, None, profile) => profile.map(Holder::Profile),
            _ => {
                return Err(bad_request(
                    "name `conversation` and `seq`, `conversation` alone, or `profile`",
                ));
            }
        };
        by.check_conversation(location.conversation.as_deref())?;
        Ok(Self {
            reader: acting_user(by, location.user.as_deref())?,
            id,
            holder,
            is_thumbnail: location.thumbnail,
        })
    }

    /// The file that is read, if that is allowed at `now_ms`.
    pub(super) fn find(&self, view: &View<'_>, now_ms: u64) -> Result<Option<FileRecord>, Fault> {
        let Self { reader, id, holder, is_thumbnail } = self;
        if let (Some(reader), Some(Holder::Profile(owner))) = (reader, holder)
            && !may_read_profile(view, policies_for(view, reader)?.profile_readers, reader, owner)?
        {
            return Ok(None);
        }
        match view.readable_file(reader.as_ref(), *id, holder.as_ref(), now_ms)? {
            Some(record) if *is_thumbnail => {
                record.upload.file.thumbnail.map_or(Ok(None), |id| view.file(id))
            }
            record => Ok(record),
        }
    }
}

/// An authorized download.
pub struct Download {
    /// The file.
    pub file: protocol::Attachment,
    /// Its first few bytes.
    pub beginning: Bytes,
    cluster: Cluster,
    id: FileId,
    part_bytes: u64,
    parts: Vec<Part>,
    slot: Slot,
    is_moved: bool,
    prefetches: BTreeMap<u64, Prefetch>,
    /// The deadline for the response's first bytes; `None` afterwards.
    deadline: Option<Instant>,
}

impl Download {
    /// Prefetches these parts of a file in the bucket, while buffers are available.
    fn read_ahead(&mut self, numbers: Range<u64>) {
        for number in numbers {
            if self.is_moved
                && !self.prefetches.contains_key(&number)
                && let Some(&part) = self.parts.get(number as usize)
                && let Some(buffer) = self.slot.buffer.spare()
            {
                let (cluster, id) = (self.cluster.clone(), self.id);
                let read = tokio::spawn(async move {
                    Some((cluster.read_part(id, number as u32, part).await.ok()?, buffer))
                });
                self.prefetches.insert(number, async { read.await.ok()? }.boxed());
            }
        }
    }

    async fn part(&mut self, number: u64, part: Part) -> Result<Bytes, ErrorBody> {
        if let Some(bytes) = self.slot.buffer.part(number) {
            return Ok(bytes);
        }
        let bytes = self.fetch(number, part).await?;
        self.slot.buffer.keep(number, &bytes);
        Ok(bytes)
    }

    async fn fetch(&mut self, number: u64, part: Part) -> Result<Bytes, ErrorBody> {
        self.prefetches.retain(|other, _| *other >= number);
        if let Some(prefetch) = self.prefetches.remove(&number)
            && let Some((bytes, _)) = prefetch.await
        {
            return Ok(bytes);
        }
        let read = async {
            let _permit = self.slot.read_permit(self.is_moved).await;
            self.cluster
                .read_part(self.id, number as u32, part)
                .await
                .map_err(|why| file_error(&why))
        };
        match self.deadline.filter(|_| self.is_moved) {
            Some(deadline) => {
                timeout_at(deadline, read).await.unwrap_or_else(|_| Err(bucket_unavailable()))
            }
            None => read.await,
        }
    }

    /// Sets [`Self::beginning`], unless that would take a request to the bucket which is not allowed. Returns whether it has.
    pub async fn read_beginning(&mut self, may_ask_bucket: bool) -> Result<bool, ErrorBody> {
        let Some(&first) = self.parts.first() else { return Ok(true) };
        if !self.is_moved {
            let read = self.cluster.read_file_start(self.id, first, MAGIC_BYTES).await;
            self.beginning = read.map_err(|why| file_error(&why))?;
        } else if let Some(cached) = self.slot.buffer.cached_prefix(self.id) {
            self.beginning = cached;
        } else if may_ask_bucket {
            let bytes = self.part(0, first).await?;
            self.beginning = Bytes::copy_from_slice(&bytes[..MAGIC_BYTES.min(first.len) as usize]);
            self.slot.buffer.cache_prefix(self.id, self.beginning.clone());
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// A range of its bytes, which lies within the file.
    pub fn read(self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, ErrorBody>> {
        let chunks =
            stream::try_unfold((self, range), |(mut download, Range { start, end })| async move {
                let number = start / download.part_bytes;
                let Some(&part) = download.parts.get(number as usize).filter(|_| start < end)
                else {
                    return Ok(None);
                };
                download.read_ahead(
                    number + 1..end.div_ceil(download.part_bytes).min(number + 1 + READ_AHEAD),
                );
                let read = download.part(number, part).await?;
                download.deadline = None;
                let offset_in_part = |offset: u64| {
                    (offset - number * download.part_bytes).min(part.len.into()) as usize
                };
                // A copy, so that a reader who pauses does not hold the whole part.
                let bytes = Bytes::copy_from_slice(
                    &read[offset_in_part(start)
                        ..offset_in_part(end.min(start + SMALL_TRANSFER_BYTES as u64))],
                );
                let rest = start + bytes.len() as u64..end;
                Ok(Some((bytes, (download, rest))))
            });
        chunks.boxed()
    }
}

impl Service {
    /// A file, if the caller can read it through that reference now.
    pub async fn find_download(
        &self,
        by: &Authenticated,
        id: &str,
        location: &FilePlace,
    ) -> Result<Download, ErrorBody> {
        let download_request =
            DownloadRequest::of(by, id.parse().map_err(|_| no_file())?, location)?;
        let slot = self.transfers.take((by.rights < Rights::Backend).then_some(&by.user));
        self.read_barrier().await?;
        by.check_not_revoked(self)?;
        self.open(download_request, slot).await
    }

    /// All bytes of a small file that a user can read through this reference, after a read barrier.
    pub(crate) async fn read_file(
        &self,
        reader: &UserId,
        id: FileId,
        holder: Holder,
    ) -> Result<Vec<u8>, ErrorBody> {
        let download_request = DownloadRequest {
            reader: Some(reader.clone()),
            id,
            holder: Some(holder),
            is_thumbnail: false,
        };
        let download = self.open(download_request, self.transfers.take(None)).await?;
        let size = download.file.size;
        Ok(download.read(0..size).try_collect::<Vec<_>>().await?.concat())
    }

    /// Finds a file, after a read barrier.
    pub(super) async fn open(
        &self,
        download_request: DownloadRequest,
        slot: Slot,
    ) -> Result<Download, ErrorBody> {
        let now_ms = self.cluster.unix_ms();
        let holder = download_request.holder.clone();
        let found = self.reads.view(move |view| {
            let Some(record) = download_request.find(view, now_ms)? else { return Ok(None) };
            let (id, awaited) = (record.upload.file.id, view.awaited_from(&record)?);
            let (parts, is_moved) = (view.parts(id)?, view.bucket_copy(id)?.is_some());
            // It may have been deleted between the two reads.
            let is_whole = record.is_complete() && parts.len() == record.parts() as usize;
            Ok((is_whole || awaited.is_some()).then_some((record.upload, parts, is_moved, awaited)))
        });
        let (upload, parts, is_moved, awaited) = found.await?.ok_or_else(no_file)?;
        if let Some((from, is_due)) = awaited {
            if let Some(holder) = holder.filter(|_| !is_due) {
                let item = Box::new(Item::Fetch(upload.file.id, holder));
                self.commit(Command::FromHub { step: 0, item }).await?;
            }
            let message = format!("this file is waiting to cross the link from {from}");
            return Err(error(ErrorCode::NotAvailable, message)
                .because(Reason::FileWaiting)
                .after_ms(WAITING_RETRY_MS));
        }
        Ok(Download {
            file: attachment_out(&upload.file),
            beginning: Bytes::new(),
            cluster: self.cluster.clone(),
            id: upload.file.id,
            part_bytes: upload.part_bytes.into(),
            parts,
            slot,
            is_moved,
            prefetches: BTreeMap::new(),
            deadline: Some(self.deadline()),
        })
    }
}

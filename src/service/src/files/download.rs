//! Downloads: whether a reader may have a file now, and then its bytes, part by part.

use std::ops::Range;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use roost_api::files::FilePlace;
use roost_cluster::Cluster;
use roost_config::auth::Rights;
use roost_protocol::{ErrorBody, current as protocol};
use roost_storage::Fault;
use roost_storage::model::{FileId, FileRecord, Holder, Part, UserId};

use roost_storage::store::View;
use serde::{Deserialize, Serialize};

use super::slots::Slot;
use super::{acting, attachment_out, file_error, no_file};
use crate::convert::{conversation_id, user_id};
use crate::errors::{bad_request, field};
use crate::{Authenticated, Service};

/// The bytes by which a format is recognized.
const BEGINNING_BYTES: u32 = 16;

/// Who wants to read which file, and where it sees that.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Reading {
    /// `None` for a backend.
    pub(super) reader: Option<UserId>,
    pub(super) id: FileId,
    holder: Option<Holder>,
    is_thumbnail: bool,
}

impl Reading {
    pub(super) fn of(by: &Authenticated, id: FileId, place: &FilePlace) -> Result<Self, ErrorBody> {
        let conversation = place.conversation.as_deref().map(conversation_id).transpose();
        let profile = place.profile.as_deref().map(user_id).transpose();
        let holder =
            match (field("conversation", conversation)?, place.seq, field("profile", profile)?) {
                (Some(id), Some(seq), None) => Some(Holder::Message(id, seq)),
                (Some(id), None, None) => Some(Holder::Conversation(id)),
                (None, None, profile) => profile.map(Holder::Profile),
                _ => {
                    return Err(bad_request(
                        "name `conversation` and `seq`, `conversation` alone, or `profile`",
                    ));
                }
            };
        Ok(Self {
            reader: acting(by, place.user.as_deref())?,
            id,
            holder,
            is_thumbnail: place.thumbnail,
        })
    }

    /// The file that is read, if that is allowed at `now_ms`.
    pub(super) fn find(&self, view: &View<'_>, now_ms: u64) -> Result<Option<FileRecord>, Fault> {
        let Self { reader, id, holder, is_thumbnail } = self;
        match view.readable_file(reader.as_ref(), *id, holder.as_ref(), now_ms)? {
            Some(record) if *is_thumbnail => {
                record.upload.file.thumbnail.map_or(Ok(None), |id| view.file(id))
            }
            record => Ok(record),
        }
    }
}

/// A file that its reader may have.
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
}

impl Download {
    /// A range of its bytes, which lies within the file.
    pub fn read(self, range: Range<u64>) -> BoxStream<'static, Result<Bytes, ErrorBody>> {
        let pieces =
            stream::try_unfold((self, range), |(download, Range { start, end })| async move {
                let number = start / download.part_bytes;
                let Some(&part) = download.parts.get(number as usize).filter(|_| start < end)
                else {
                    return Ok(None);
                };
                let turn = download.slot.read_turn().await;
                let read = download.cluster.read_part(download.id, number as u32, part).await;
                let within = |offset: u64| {
                    (offset - number * download.part_bytes).min(part.len.into()) as usize
                };
                let bytes = download.slot.buffered(
                    read.map_err(|why| file_error(&why))?.slice(within(start)..within(end)),
                );
                drop(turn);
                let rest = start + bytes.len() as u64..end;
                Ok(Some((bytes, (download, rest))))
            });
        pieces.boxed()
    }
}

impl Service {
    /// A file, if the caller sees it at that place now.
    pub async fn download_file(
        &self,
        by: &Authenticated,
        id: &str,
        place: &FilePlace,
    ) -> Result<Download, ErrorBody> {
        let reading = Reading::of(by, id.parse().map_err(|_| no_file())?, place)?;
        let slot = self.transfers.take((by.rights < Rights::Backend).then_some(&by.user));
        self.refreshed(false).await?;
        self.check_still_valid(by)?;
        self.open(reading, slot).await
    }

    /// All bytes of a small file that a user sees at this place, after a read barrier.
    pub(crate) async fn read_file(
        &self,
        reader: &UserId,
        id: FileId,
        holder: Holder,
    ) -> Result<Vec<u8>, ErrorBody> {
        let reading =
            Reading { reader: Some(reader.clone()), id, holder: Some(holder), is_thumbnail: false };
        let download = self.open(reading, self.transfers.take(None)).await?;
        let size = download.file.size;
        Ok(download.read(0..size).try_collect::<Vec<_>>().await?.concat())
    }

    /// Finds a file, after a read barrier, and reads its first bytes.
    pub(super) async fn open(&self, reading: Reading, slot: Slot) -> Result<Download, ErrorBody> {
        let now_ms = self.cluster.unix_ms();
        let found = self.reads.view(move |view| {
            let Some(record) = reading.find(view, now_ms)? else { return Ok(None) };
            let parts = view.parts(record.upload.file.id)?;
            // It may have been deleted between the two reads.
            Ok((parts.len() == record.parts() as usize).then_some((record.upload, parts)))
        });
        let (upload, parts) = found.await?.ok_or_else(no_file)?;
        let (id, cluster) = (upload.file.id, self.cluster.clone());
        let beginning = match parts.first() {
            Some(part) => cluster
                .read_file_start(id, *part, BEGINNING_BYTES)
                .await
                .map_err(|why| file_error(&why))?,
            None => Bytes::new(),
        };
        let (file, part_bytes) = (attachment_out(&upload.file), upload.part_bytes.into());
        Ok(Download { file, beginning, cluster, id, part_bytes, parts, slot })
    }
}

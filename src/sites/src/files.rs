//! Moves the bytes of files across a link, a chunk in each direction with every call that has no text to carry.
//!
//! The receiver stores each chunk as a part of an upload, so a transfer resumes where it was cut, at any node.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use roost_cluster::FileError;
use roost_exchange::site::{self, Outgoing, Uploads};
use roost_exchange::{Chunk, Download, FileOffset, Mode, hub};
use roost_outbound::Backoff;
use roost_protocol::{ErrorBody, ErrorCode};
use roost_storage::files::{FileId, FileRecord, Keeping};
use roost_storage::model::SiteId;
use roost_storage::sites::{MAX_LISTED, SiteChange};
use tokio::time::Instant;

use crate::hub::Policy;
use crate::needs::ProfileReaders;
use crate::needs::errors::error;
use crate::{Caller, Sites};

/// About how long a call with chunks takes, since text waits that long for the next one.
const CALL_TIME: Duration = Duration::from_secs(3);
/// The least and the most bytes of a chunk. A call has room for the largest.
const CHUNK_BYTES: (u32, u32) = (8 * 1024, 256 * 1024);
/// For a file that makes no progress, as on a full disk, or while it waits at another site.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(30 * 60));

/// What a site's job remembers about its transfers. Forgetting it costs a few small calls.
#[derive(Default)]
pub(crate) struct Transfers {
    pub(crate) uploads: Uploads,
    chunk_bytes: u32,
    /// The files that have made no progress: how often, and when each is tried again.
    stalled: BTreeMap<FileId, (u32, Instant)>,
}

impl Transfers {
    fn is_ready(&self, id: FileId) -> bool {
        self.stalled.get(&id).is_none_or(|(_, next)| *next <= Instant::now())
    }

    /// When the next stalled file is tried again.
    pub(crate) fn next_retry(&self) -> Option<Instant> {
        self.stalled.values().map(|(_, next)| *next).filter(|next| *next > Instant::now()).min()
    }

    fn record(&mut self, id: FileId, has_progressed: bool) {
        let failures = self.stalled.remove(&id).map_or(0, |(failures, _)| failures);
        if self.stalled.len() >= MAX_LISTED {
            self.stalled.retain(|_, (_, next)| *next > Instant::now());
        }
        if !has_progressed {
            let next = Instant::now() + BACKOFF.pause(failures, Duration::ZERO);
            self.stalled.insert(id, (failures + 1, next));
        }
    }

    /// Fits the next chunks to the link, after a call that has carried so many bytes of files.
    fn adapt(&mut self, bytes: usize, time: Duration) {
        let fitting = (bytes as f64 * CALL_TIME.div_duration_f64(time)) as u32;
        // The end of a file says little about the link.
        if bytes >= self.chunk_bytes as usize || time > CALL_TIME {
            self.chunk_bytes = fitting.min(4 * self.chunk_bytes);
        }
    }

    /// Call when a call has failed, since its chunks may have been too large.
    pub(crate) fn start_over(&mut self) {
        self.chunk_bytes = 0;
    }
}

fn failure(why: &FileError) -> ErrorBody {
    error(ErrorCode::NotAvailable, why.to_string())
}

fn len(chunk: Option<&Chunk>) -> usize {
    if let Some(Chunk::Bytes(bytes)) = chunk { bytes.len() } else { 0 }
}

impl Sites {
    fn live_file(&self, id: FileId) -> Result<Option<FileRecord>, ErrorBody> {
        Ok(self
            .core
            .reads
            .read_inline(|view| view.file(id))?
            .filter(|it| it.keeping != Keeping::Over))
    }

    /// Bytes of a complete file, up to the end of their part.
    async fn read(
        &self,
        record: &FileRecord,
        offset: u64,
        max_bytes: u32,
    ) -> Result<Bytes, ErrorBody> {
        let (id, part_bytes) = (record.upload.file.id, u64::from(record.upload.part_bytes));
        let (number, start) = ((offset / part_bytes) as u32, (offset % part_bytes) as usize);
        let part = self.core.reads.view(move |view| view.part(id, number)).await?;
        let part = part.ok_or_else(|| error(ErrorCode::NotFound, "file not found"))?;
        let bytes =
            self.core.cluster().read_part(id, number, part).await.map_err(|why| failure(&why))?;
        let end = bytes.len().min(start + max_bytes.min(CHUNK_BYTES.1) as usize);
        Ok(bytes.slice(start.min(end)..end))
    }

    /// Appends a chunk to a file that is awaited from this place, unless it has arrived before.
    async fn write(
        &self,
        from: &SiteId,
        (id, offset): FileOffset,
        bytes: &[u8],
    ) -> Result<(), ErrorBody> {
        let Some(record) = self.live_file(id)?.filter(|it| it.received == offset) else {
            return Ok(());
        };
        let awaited = self.core.reads.read_inline(|view| view.awaited_from(&record))?;
        if awaited.is_none_or(|(place, _)| place != *from) {
            return Ok(());
        }
        let written = async {
            let mut writer = self.core.cluster().write_file(&record).await?;
            writer.write(bytes).await?;
            writer.finish().await
        };
        written.await.map(drop).map_err(|why| failure(&why))
    }

    /// At a hub: stores a call's chunk. After a failure the site hears that the same bytes are awaited.
    pub(crate) async fn take_upload(&self, caller: &Caller, at: FileOffset, chunk: Chunk) {
        let result = match chunk {
            Chunk::Bytes(bytes) => self.write(&caller.name, at, &bytes).await,
            Chunk::Later => Ok(()),
            Chunk::Never => self.change(&caller.name, SiteChange::Lacks(at.0)).await,
        };
        if let Err(why) = result {
            tracing::warn!(site = caller.name.as_str(), "a file waits: {}", why.message);
        }
    }

    /// At a hub: the chunk that a call asks for.
    pub(crate) async fn supply(
        &self,
        caller: &Caller,
        download: Download,
    ) -> Result<Chunk, ErrorBody> {
        let (name, now_ms, Download { at: (_, offset), max_bytes, .. }) =
            (caller.name.clone(), self.now_ms(), download.clone());
        let found = self.core.reads.view(move |view| {
            hub::supply(view, (&name, &Policy(ProfileReaders::of(view)?)), &download, now_ms)
        });
        Ok(match found.await? {
            Ok(record) => {
                self.read(&record, offset, max_bytes).await.map_or(Chunk::Later, Chunk::Bytes)
            }
            Err(chunk) => chunk,
        })
    }

    /// At a site: gives the next chunks to a call that has no text to carry. One that takes no state only uploads.
    pub(crate) async fn add_transfers(
        &self,
        outgoing: &mut Outgoing,
        transfers: &mut Transfers,
    ) -> Result<(), ErrorBody> {
        let call = &mut outgoing.call;
        let is_waiting = call.mode == Mode::Wait;
        if !is_waiting && (call.mode, call.backlog.0, call.gap) != (Mode::Replay, 0, None) {
            return Ok(());
        }
        transfers.chunk_bytes = transfers.chunk_bytes.clamp(CHUNK_BYTES.0, CHUNK_BYTES.1);
        let limit = transfers.stalled.len() + MAX_LISTED / 10;
        let due = self.core.reads.view(move |view| view.files_due_from(&SiteId::hub(), limit));
        let due = due.await?.0.into_iter().find(|it| is_waiting && transfers.is_ready(it.id));
        let upload = call.awaited.filter(|(id, _)| transfers.is_ready(*id));
        let max_bytes =
            transfers.chunk_bytes / if due.is_some() && upload.is_some() { 2 } else { 1 };
        if let Some((id, offset)) = upload {
            call.upload = Some(match self.live_file(id)?.filter(FileRecord::is_complete) {
                Some(record) => {
                    self.read(&record, offset, max_bytes).await.map_or(Chunk::Later, Chunk::Bytes)
                }
                None => Chunk::Never,
            });
        }
        if is_waiting && (upload.is_some() || due.is_some()) {
            call.mode = Mode::Exchange;
        }
        if let Some(due) = due
            && !self.core.reads.read_inline(|view| outgoing.download(view, &due, max_bytes))?
        {
            self.commit_all(vec![site::pass_over(due)]).await?;
        }
        Ok(())
    }

    /// At a site: takes what an answer says about files. A failure delays only that file.
    pub(crate) async fn finish_transfers(
        &self,
        (Outgoing { call, due, .. }, time): (&Outgoing, Duration),
        (awaited, download): (Option<FileOffset>, Option<Chunk>),
        transfers: &mut Transfers,
    ) {
        transfers.uploads = Uploads::Awaited(awaited);
        if let Some((id, _)) = call.awaited.filter(|_| call.upload.is_some()) {
            transfers.record(id, awaited != call.awaited);
        }
        if let bytes @ 1.. = len(call.upload.as_ref()) + len(download.as_ref()) {
            transfers.adapt(bytes, time);
        }
        let Some((due, chunk)) = due.as_ref().zip(download) else { return };
        let result = match chunk {
            Chunk::Bytes(bytes) if !bytes.is_empty() => {
                self.write(&SiteId::hub(), (due.id, due.received), &bytes).await
            }
            Chunk::Never => self.commit_all(vec![site::pass_over(due.clone())]).await,
            Chunk::Bytes(_) | Chunk::Later => return transfers.record(due.id, false),
        };
        if let Err(why) = &result {
            tracing::warn!("a file from the hub waits: {}", why.message);
        }
        transfers.record(due.id, result.is_ok());
    }

    /// At a site: whether a call that waits should end, so that a file or a read position can cross the link.
    pub(crate) fn has_more_to_move(&self, transfers: &Transfers) -> bool {
        let limit = transfers.stalled.len() + 1;
        let found = self.core.reads.read_inline(|view| {
            let (due, _) = view.files_due_from(&SiteId::hub(), limit)?;
            Ok(view.has_untold_reads()? || due.iter().any(|it| transfers.is_ready(it.id)))
        });
        found.unwrap_or(false)
    }
}

//! Writes an upload on the node that receives it. The bytes are split into chunks (*parts*), a majority syncs each, and
//! their checksums are committed to the log.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use roost_raft::{NodeId, host};
use roost_storage::command::Command;
use roost_storage::files::{
    FileCommand, FileId, FileRecord, MAX_PARTS_PER_COMMAND, Part, UPLOAD_LEASE_MS,
};
use roost_storage::parts::PartName;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::error::FileError;
use super::transfer::Transfer;
use crate::group::Group;
use crate::outcome::SubmitError;
use crate::submit::Submitter;

/// Parts of one upload in flight at a time. Together with the part being buffered, this bounds memory use.
const PARTS_IN_FLIGHT: usize = 3;
/// A slow upload commits at this interval, so that it does not count as stalled.
const COMMIT_INTERVAL: Duration = Duration::from_secs(10);
/// How long a commit may take.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How often an attempt renews its lease.
const RENEW_INTERVAL: Duration = Duration::from_millis(UPLOAD_LEASE_MS / 5);

/// A part that these nodes have synced.
struct SyncedPart {
    name: PartName,
    part: Part,
    holders: BTreeSet<NodeId>,
}

/// Writes a file's bytes. Anything not [committed](Self::finish) when it is dropped is removed from the disks.
pub struct FileWriter {
    group: Group,
    transfer: Arc<Transfer>,
    submitter: Submitter,
    id: FileId,
    /// `None` if the file is already complete.
    attempt: Option<u64>,
    /// The command to submit if the writer is dropped unfinished.
    on_drop: Option<Command>,
    /// The committed prefix of the part being buffered, if there is one to extend.
    committed_prefix: Option<Part>,
    size: u64,
    part_bytes: usize,
    /// The bytes committed, and the bytes received.
    committed: u64,
    taken: u64,
    /// The number and bytes of the part being buffered.
    buffer: (u32, BytesMut),
    pending_parts: VecDeque<oneshot::Receiver<Result<SyncedPart, FileError>>>,
    stored: Vec<SyncedPart>,
    committed_at: Instant,
}

impl Drop for FileWriter {
    fn drop(&mut self) {
        if let Some(command) = self.on_drop.take() {
            // If this is lost, the upload expires, or later attempts replace this one.
            drop(self.submitter.submit(command, self.group.deadline(COMMIT_TIMEOUT)));
        }
    }
}

impl FileWriter {
    /// Resumes an upload after its committed bytes, as the `admitted` attempt or a new one.
    pub(crate) async fn resume(
        group: &Group,
        transfer: &Arc<Transfer>,
        submitter: &Submitter,
        record: &FileRecord,
        admitted: Option<u64>,
    ) -> Result<Self, FileError> {
        let (id, part_size) = (record.upload.file.id, record.upload.part_bytes);
        let (mut number, mut buffered) = (record.parts(), BytesMut::new());
        let mut committed_prefix = None;
        if !record.is_complete() && !record.received.is_multiple_of(part_size.into()) {
            number -= 1;
            let part = group.view(move |view| view.part(id, number)).await?;
            // Another request has advanced the upload, or it was cancelled.
            let part =
                part.filter(|part| u64::from(part.len) == record.received % u64::from(part_size));
            let changed = SubmitError::Rejected(roost_storage::command::Rejection::Changed);
            let part = part.ok_or(changed)?;
            committed_prefix = Some(part);
            buffered
                .extend_from_slice(&transfer.read(PartName::new(id, number, &part), part).await?);
        }
        let attempt = match admitted {
            None if !record.is_complete() => Some(Self::admit(transfer, submitter, id).await?),
            admitted => admitted,
        };
        let abandon = attempt.map(|attempt| Command::File(FileCommand::Abandon { id, attempt }));
        Ok(Self {
            attempt,
            committed_prefix,
            on_drop: abandon,
            group: group.clone(),
            transfer: transfer.clone(),
            submitter: submitter.clone(),
            id,
            size: record.upload.file.size,
            part_bytes: part_size as usize,
            committed: record.received,
            taken: record.received,
            buffer: (number, buffered),
            pending_parts: VecDeque::new(),
            stored: Vec::new(),
            committed_at: Instant::now(),
        })
    }

    async fn admit(
        transfer: &Transfer,
        submitter: &Submitter,
        id: FileId,
    ) -> Result<u64, SubmitError> {
        let (group, idle_attempt) = (&transfer.group, transfer.files.idle_attempts.remove(&id));
        if let Some((_, attempt)) = idle_attempt
            && group.view(move |view| view.file_details(id)).await?.admits(attempt)
        {
            return Ok(attempt);
        }
        let attempt = transfer.files.new_attempt();
        submitter
            .submit(
                Command::File(FileCommand::Admit { id, attempt }),
                group.deadline(COMMIT_TIMEOUT),
            )
            .await?;
        Ok(attempt)
    }

    /// Keeps the upload from expiring while it is polled. It ends if the upload is gone, or newer attempts have replaced this one.
    pub fn renewals(&self) -> impl Future<Output = FileError> + use<> {
        let (submitter, id, attempt) = (self.submitter.clone(), self.id, self.attempt);
        async move {
            let Some(attempt) = attempt else { return std::future::pending().await };
            let mut next = Instant::now() + RENEW_INTERVAL;
            loop {
                tokio::time::sleep_until(next).await;
                next = Instant::now() + RENEW_INTERVAL;
                let renewed =
                    submitter.submit(Command::File(FileCommand::Renew { id, attempt }), next);
                if let Err(why @ SubmitError::Rejected(_)) = renewed.await {
                    return why.into();
                }
            }
        }
    }

    /// How many of the file's bytes it has, committed or not.
    pub fn taken(&self) -> u64 {
        self.taken
    }

    /// Takes more bytes.
    ///
    /// # Errors
    /// [`FileError::TooLong`] takes none of them. After any other error, the writer is of no further use.
    pub async fn write(&mut self, mut bytes: &[u8]) -> Result<(), FileError> {
        if bytes.len() as u64 > self.size - self.taken {
            return Err(FileError::TooLong);
        }
        while !bytes.is_empty() {
            let space = self.part_bytes - self.buffer.1.len();
            let left = usize::try_from(self.size - self.taken).unwrap_or(space);
            let (chunk, rest) = bytes.split_at(space.min(bytes.len()));
            self.buffer.1.reserve(space.min(left));
            self.buffer.1.extend_from_slice(chunk);
            (self.taken, bytes) = (self.taken + chunk.len() as u64, rest);
            // The last part waits for `finish`: a file whose request turns out too long must not become complete.
            if chunk.len() == space && self.taken < self.size {
                self.store_part().await?;
                let is_slow = self.committed_at.elapsed() >= COMMIT_INTERVAL;
                self.drain_to(if is_slow { 0 } else { PARTS_IN_FLIGHT - 1 }).await?;
            }
        }
        Ok(())
    }

    /// Commits all bytes that it took; returns how many the file has then.
    ///
    /// # Errors
    /// Any but [`FileError::TooLong`]. The file's record says how far it came.
    pub async fn finish(mut self) -> Result<u64, FileError> {
        if self.taken > self.committed && !self.buffer.1.is_empty() {
            self.store_part().await?;
        }
        self.drain_to(0).await?;
        self.on_drop = None;
        if let Some(attempt) = self.attempt.filter(|_| self.committed < self.size) {
            self.transfer.files.idle_attempts.insert(self.id, attempt);
        }
        Ok(self.committed)
    }

    /// Starts replicating the buffered part.
    async fn store_part(&mut self) -> Result<(), FileError> {
        let (files, committed_prefix) = (&self.transfer.files, self.committed_prefix.take());
        let added = self.buffer.1.len() as u32 - committed_prefix.map_or(0, |part| part.len);
        let permit = files.pace.acquire(added).await;
        files.check_space(&self.group, &self.transfer.disks, added.into())?;
        let attempt = self.attempt.unwrap_or_else(|| files.new_attempt());
        let next = (self.buffer.0 + 1, BytesMut::new());
        let (number, bytes) = std::mem::replace(&mut self.buffer, next);
        let (transfer, id) = (self.transfer.clone(), self.id);
        let (done, stored) = oneshot::channel();
        host::spawn(async move {
            let part = Part::of(&bytes, attempt);
            let name = PartName::new(id, number, &part);
            let holders = transfer.store((name, part), committed_prefix, Bytes::from(bytes)).await;
            drop(permit);
            // The upload may have been given up.
            let _ = done.send(holders.map(|holders| SyncedPart { name, part, holders }));
        });
        self.pending_parts.push_back(stored);
        Ok(())
    }

    /// Waits until at most `in_flight` parts are in flight. Commits whenever a command is full, and all if none may be
    /// left.
    async fn drain_to(&mut self, in_flight: usize) -> Result<(), FileError> {
        while self.pending_parts.len() > in_flight
            && let Some(next) = self.pending_parts.pop_front()
        {
            self.stored.push(next.await.map_err(|_| SubmitError::Stopped)??);
            if self.stored.len() == MAX_PARTS_PER_COMMAND || self.pending_parts.is_empty() {
                self.commit().await?;
            }
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), FileError> {
        let parts: Vec<Part> = self.stored.iter().map(|stored| stored.part).collect();
        let Some(last) = self.stored.last().map(|stored| stored.name) else { return Ok(()) };
        self.make_durable().await?;
        let deadline = self.group.deadline(COMMIT_TIMEOUT);
        let (offset, first) = (self.committed, self.stored[0].name.number);
        let command = Command::AddParts { id: self.id, offset, first, parts };
        let index = self.submitter.submit(command, deadline).await?.index;
        // Recheck against the voters at the time of the commit.
        self.group.wait_applied(index, deadline).await?;
        self.make_durable().await?;
        self.stored.clear();
        self.committed = u64::from(last.number) * self.part_bytes as u64 + u64::from(last.len);
        self.committed_at = Instant::now();
        Ok(())
    }

    /// Stores those parts once more whose holders are no majority any more, since the voters have changed.
    async fn make_durable(&mut self) -> Result<(), FileError> {
        for SyncedPart { name, part, holders } in &mut self.stored {
            if !self.transfer.is_durable(holders) {
                let bytes = self.transfer.read(*name, *part).await?;
                *holders = self.transfer.store((*name, *part), None, bytes).await?;
            }
        }
        Ok(())
    }
}

//! Reconciles this node's file parts with the replicated state: fetches missing or corrupt ones, and removes unlisted
//! ones.
//!
//! A file's record is committed before any of its parts is written, and its ID is never used again. So a part that was
//! on the disk before a read barrier, and has no record after it, belongs to a deleted file. No clock is needed for
//! that. The same holds for an uncommitted part whose attempt the state does not admit, and for a part of a file that
//! has moved to the bucket.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::files::bucket::Stage;
use roost_storage::files::{FileDetails, FileId, FileRecord, Keeping, MAX_PART_BYTES, Part};
use roost_storage::parts::PartName;
use roost_storage::planted::{self, Bug};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

use super::error::FileError;
use super::ledger::Remaining;
use super::local::Files;
use super::transfer::{PARTS_PER_LANE, Transfer};
use crate::Backups;
use crate::group::Group;

/// Retry delay after a failure.
const RETRY: Duration = Duration::from_secs(5);
/// Retry delay when no node had a part.
const RETRY_UNAVAILABLE: Duration = Duration::from_secs(60);
/// The longest wait between checks for shutdown.
const IDLE: Duration = Duration::from_secs(60);
/// Files that are compared at a time. Together they fetch no more bytes at once than may be in flight to one peer.
const CONCURRENT_FILES: usize = 16;
/// How long the newest part of a running upload may take to get here after its commit.
const ARRIVAL_TIMEOUT: Duration = Duration::from_millis(200);
/// Records that are read at a time.
const PAGE: usize = 256;
/// A scrub has a 10% duty cycle: after each part it pauses for this multiple of the read time, subject to a minimum.
const PAUSE_FACTOR: u32 = 9;
const MIN_PAUSE: Duration = Duration::from_millis(10);

/// Reconciles this node's parts with the replicated state.
pub(crate) struct Reconciler {
    pub(crate) group: Group,
    pub(crate) files: Arc<Files>,
    pub(crate) transfer: Arc<Transfer>,
}

pub(crate) fn job() -> Job {
    // Critical, because the queue would wait forever for comparisons that a panic interrupted.
    Job::every("file_replication", IDLE).critical().limit_minutes(30)
}

/// Compares the files that are due.
pub(crate) async fn run(reconciler: &Reconciler) {
    let ledger = &reconciler.files.ledger;
    loop {
        if let Some(number) = ledger.pass() {
            let index = reconciler.group.applied();
            if reconciler.pass().await.is_some() {
                ledger.passed(number, index);
            } else {
                jobs::tick_after(RETRY).await;
            }
            continue;
        }
        match ledger.due() {
            Ok(due) => {
                let fetch_budget = &Semaphore::new(PARTS_PER_LANE * MAX_PART_BYTES as usize);
                let reconcile_file = |id| async move {
                    ledger.begin(id);
                    let failed =
                        || Remaining { retry_in: Some(RETRY), is_missing: true, unavailable: 0 };
                    ledger.end(
                        id,
                        &reconciler.reconcile_file(id, fetch_budget).await.unwrap_or_else(failed),
                    );
                };
                stream::iter(due).for_each_concurrent(CONCURRENT_FILES, reconcile_file).await;
            }
            Err(next) => {
                if next.is_none() {
                    jobs::report(Ok::<_, String>(()));
                }
                let until = next.unwrap_or_else(|| Instant::now() + IDLE);
                // Poll after a notification or a timeout.
                let _ = jobs::idle(timeout_at(until, ledger.work.notified())).await;
            }
        }
    }
}

/// A file's parts according to the replicated state.
struct ExpectedParts {
    /// The upload attempts that may commit more parts; `None` without a record.
    details: Option<FileDetails>,
    parts: Vec<Part>,
    /// Whether those that are missing are fetched.
    is_needed: bool,
}

impl ExpectedParts {
    /// Whether a part is not committed, and never will be if this was read after a barrier.
    fn excludes(&self, name: &PartName) -> bool {
        match self.parts.get(name.number as usize) {
            Some(part) if name.len <= part.len => is_superseded(name, &self.parts),
            _ => self.details.as_ref().is_none_or(|details| !details.admits(name.attempt)),
        }
    }
}

fn with_names(id: FileId, parts: &[Part]) -> impl Iterator<Item = (PartName, Part)> {
    (0..).zip(parts).map(move |(number, part)| (PartName::new(id, number, part), *part))
}

/// Whether a version of a part can never be committed, or is no longer: the state has another that is at least as long.
fn is_superseded(name: &PartName, parts: &[Part]) -> bool {
    let committed = parts.get(name.number as usize);
    committed.is_some_and(|part| {
        name.len <= part.len && *name != PartName::new(name.file, name.number, part)
    })
}

impl Reconciler {
    /// The parts on this node's disk of all files whose IDs begin with this byte.
    async fn list(&self, first_byte: u8) -> Option<BTreeSet<PartName>> {
        let files = self.files.clone();
        let on_disk = host::blocking(move || files.parts.list(first_byte)).await;
        let on_disk =
            on_disk.inspect_err(|why| tracing::warn!(%why, "cannot list the parts of files"));
        Some(on_disk.ok()?.into_iter().collect())
    }

    /// The parts that are needed of the next files.
    async fn next_files(&self, after: Option<FileId>) -> Option<Vec<(FileId, Vec<Part>)>> {
        let page = self.group.view(move |view| {
            let with_parts = |record: FileRecord| {
                let id = record.upload.file.id;
                let is_needed = record.keeping != Keeping::Over || view.needs_parts(id)?;
                Ok((
                    id,
                    if is_needed && !view.is_moved(id)? { view.parts(id)? } else { Vec::new() },
                ))
            };
            view.files(after, PAGE)?.into_iter().map(with_parts).collect()
        });
        page.await.ok()
    }

    /// Marks for comparison every file whose parts on disk differ from the state.
    async fn pass(&self) -> Option<()> {
        let mut after = None;
        loop {
            let kept = self.group.view(move |view| view.kept_files(after, PAGE)).await.ok()?;
            kept.iter().for_each(|id| self.files.ledger.recheck(*id));
            let Some(last) = kept.last() else { break };
            after = Some(*last);
        }
        let mut page = self.next_files(None).await?.into_iter().peekable();
        if page.peek().is_none() && self.files.parts.bytes() == 0 {
            return Some(());
        }
        for first_byte in 0..=u8::MAX {
            let mut on_disk = self.list(first_byte).await?;
            while let Some((id, parts)) = page.next_if(|(id, _)| id.0[0] == first_byte) {
                if with_names(id, &parts).filter(|(name, _)| !on_disk.remove(name)).count() > 0 {
                    self.files.ledger.recheck(id);
                }
                if page.peek().is_none() {
                    page = self.next_files(Some(id)).await?.into_iter().peekable();
                }
            }
            on_disk.into_iter().for_each(|name| self.files.ledger.recheck(name.file));
        }
        Some(())
    }

    /// Brings one file's parts in line with the state; `None` if that could not be tried.
    async fn reconcile_file(&self, id: FileId, fetch_budget: &Semaphore) -> Option<Remaining> {
        let mut on_disk = self.list(id.0[0]).await?;
        on_disk.retain(|name| name.file == id);
        let mut expected = self.expected_parts(id).await?;
        if on_disk
            .iter()
            .any(|name| expected.excludes(name) && !is_superseded(name, &expected.parts))
        {
            self.transfer.read_barrier().await.ok()?;
            expected = self.expected_parts(id).await?;
        }
        let is_arriving = |name: &PartName| {
            expected.details.as_ref().is_some_and(|it| it.attempts.is_some())
                && !on_disk.contains(name)
        };
        if with_names(id, &expected.parts).last().is_some_and(|(name, _)| is_arriving(&name)) {
            // Otherwise the version that it extends would go, and all of the part would be written again.
            sleep(ARRIVAL_TIMEOUT).await;
            let arrived = self.list(id.0[0]).await?;
            on_disk.extend(
                with_names(id, &expected.parts)
                    .map(|(name, _)| name)
                    .filter(|name| arrived.contains(name)),
            );
        }
        let lacks = |name: &PartName| !on_disk.contains(name) || self.files.ledger.is_corrupt(name);
        let missing: Vec<_> = with_names(id, &expected.parts)
            .filter(|(name, _)| expected.is_needed && lacks(name))
            .collect();
        let mut fetches = stream::iter(missing)
            .map(|(name, part)| self.fetch(name, part, fetch_budget))
            .buffer_unordered(PARTS_PER_LANE);
        self.remove(on_disk.iter().copied().filter(|name| expected.excludes(name)).collect())
            .await?;
        let mut remaining = Remaining::default();
        while let Some(exists) = fetches.next().await {
            remaining.unavailable += u64::from(!exists?);
        }
        if remaining.unavailable > 0 {
            // The peers may have applied its deletion, its move, or a longer version of its last part, before this node did.
            self.transfer.read_barrier().await.ok()?;
            self.expected_parts(id)
                .await
                .filter(|now| now.is_needed && now.parts == expected.parts)?;
            remaining.retry_in = Some(RETRY_UNAVAILABLE);
        }
        Some(remaining)
    }

    async fn expected_parts(&self, id: FileId) -> Option<ExpectedParts> {
        let forgets_kept = planted::is(Bug::OnlyLeaderKeepsParts) && !self.group.is_leader();
        let read = self.group.view(move |view| {
            let stage = view.placement(id)?.map(|it| it.stage);
            if stage == Some(Stage::Moved)
                || stage == Some(Stage::Copying) && planted::is(Bug::PartsDroppedEarly)
            {
                return Ok(ExpectedParts { details: None, parts: Vec::new(), is_needed: false });
            }
            // Before the parts: an attempt may commit some and end between the two reads.
            let details = view.file(id)?.map(|_| view.file_details(id)).transpose()?;
            let parts =
                if forgets_kept && details.is_none() { Vec::new() } else { view.parts(id)? };
            Ok(ExpectedParts { details, parts, is_needed: view.needs_parts(id)? })
        });
        read.await.ok()
    }

    /// Copies a part from a peer or the bucket; `false` if a majority and the bucket lack it, and `None` if that is unknown.
    async fn fetch(&self, name: PartName, part: Part, fetch_budget: &Semaphore) -> Option<bool> {
        let _bytes = fetch_budget.acquire_many(part.len).await.ok()?;
        // A bucket that hangs must not hold up the other files of this round.
        let is_in_bucket =
            self.group.view(move |view| view.bucket_copy(name.file)).await.ok()?.is_some();
        let moved = match self.files.bucket.check_readable() {
            _ if !is_in_bucket => Ok(None),
            Ok(()) => self.transfer.read_moved(name, part).await,
            Err(why) => Err(why),
        };
        let bytes = match moved {
            Ok(Some(bytes)) => bytes,
            _ => match self.transfer.fetch(name, part).await {
                Ok(bytes) => bytes,
                Err(mut nodes_without_part) => {
                    // A majority had it once. While most have not answered, one of them may still have it.
                    nodes_without_part.insert(self.group.node_id);
                    let is_certain = matches!(moved, Ok(None) | Err(FileError::Lost(_)))
                        && self.group.replica.is_majority(&nodes_without_part);
                    let is_restoring = self.files.bucket.is_restoring();
                    (is_certain || is_restoring).then_some(())?;
                    match self.files.bucket.read_from_backup(name, part).await {
                        Ok(Some(bytes)) => bytes,
                        Err(_) if is_restoring => return None,
                        _ => return is_certain.then_some(false),
                    }
                }
            },
        };
        let kept = self.transfer.write_local(name, None, bytes).await;
        jobs::report(kept.map_err(|why| format!("cannot store a part of a file: {why}")))?;
        self.files.ledger.fetched();
        Some(true)
    }

    /// Copies the unavailable parts from a backup; says of each whether that has it. The peers then fetch them from here.
    pub(crate) async fn restore(
        &self,
        from: &dyn Backups,
    ) -> Result<Vec<(PartName, bool)>, String> {
        let mut outcomes = Vec::new();
        for id in self.files.ledger.unavailable() {
            let expected = self.expected_parts(id).await.ok_or("the store cannot be read")?;
            for (name, part) in Vec::from_iter(with_names(id, &expected.parts)) {
                if expected.is_needed && self.transfer.read_local(name, part).await.is_none() {
                    let bytes = from.read(name, part).await?;
                    outcomes.push((name, bytes.is_some()));
                    if let Some(bytes) = bytes {
                        self.transfer.write_local(name, None, bytes).await?;
                    }
                }
            }
            self.files.ledger.recheck(id);
        }
        Ok(outcomes)
    }

    async fn remove(&self, names: Vec<PartName>) -> Option<()> {
        if names.is_empty() {
            return Some(());
        }
        let files = self.files.clone();
        let removed = host::blocking(move || {
            names
                .iter()
                .try_for_each(|name| files.parts.remove(*name).map(|()| files.ledger.removed(name)))
        });
        let removed = removed.await.inspect_err(|_| self.files.ledger.failed());
        jobs::report(removed.map_err(|why| format!("cannot remove a part of a file: {why}")))
    }
}

/// Rereads all parts, slowly if `throttled`. Those that are corrupt or missing are fetched again.
pub(crate) async fn scrub(
    reconciler: &Reconciler,
    throttled: bool,
    mut after: Option<FileId>,
    on_progress: impl Fn(FileId),
) {
    while let Some(page) = reconciler.next_files(after).await
        && !page.is_empty()
    {
        for (id, parts) in page {
            for (name, part) in with_names(id, &parts) {
                let started = Instant::now();
                reconciler.transfer.read_local(name, part).await;
                if throttled {
                    jobs::tick_after((PAUSE_FACTOR * started.elapsed()).max(MIN_PAUSE)).await;
                }
            }
            after = Some(id);
            on_progress(id);
        }
    }
    // Finds parts that were added by hand.
    reconciler.files.ledger.recheck_all();
}

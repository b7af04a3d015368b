//! The leader copies files to the bucket, and reads each object back before the nodes may drop their parts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use roost_raft::host;
use roost_storage::files::bucket::{
    BucketCommand, BucketState, MoveStep, ObjectName, Placement, Stage,
};
use roost_storage::files::{FILES_PER_STEP, FileId};
use roost_storage::parts::PartName;
use roost_storage::planted::{self, Bug};
use tokio::time::Instant;

use super::mover::{BATCH_FILES, CONCURRENCY, Mover, batch};
use super::peers;
use crate::disk::space::DiskSpace;
use crate::files::error::FileError;
use crate::outcome::SubmitError;
use crate::wire::BucketCall;

/// The batch size in bytes. Disk space is freed only once the whole batch has moved.
const BATCH_BYTES: u64 = 16 * 1024 * 1024;
/// The batch size while messages are being sent. All nodes remove a batch's parts at once, which delays their log syncs.
const PACED_BATCH_BYTES: u64 = 512 * 1024;
/// How long a confirmation that the members can read an object stays valid.
const CONFIRMATION_TTL: Duration = Duration::from_secs(10);
/// Retry delay for a file with a part that no node could supply.
const SKIP_PERIOD: Duration = Duration::from_secs(10);

/// This leader's copy progress. The next leader copies unfinished files again.
#[derive(Default)]
pub(super) struct Copier {
    /// Objects that need no second put if they can still be read.
    written: BTreeSet<ObjectName>,
    skipped: BTreeMap<FileId, Instant>,
    confirmed_at: Option<Instant>,
    /// The file at which the last round failed. The next begins after it, so that one refused file holds up no other.
    failed: Option<FileId>,
}

impl Copier {
    /// Moves one batch. Returns whether there may be more.
    ///
    /// A file finishes only in a round that has read all of its objects: while it waited, an operator may have deleted some.
    pub(super) async fn round(
        &mut self,
        mover: &Mover,
        state: &BucketState,
    ) -> Result<bool, FileError> {
        if state.total(&[Stage::Copying]).files == 0 {
            return begin_moves(mover, state).await;
        }
        let mut files = mover
            .group
            .view(|view| view.placements_at(Stage::Copying, None, FILES_PER_STEP))
            .await?;
        if !state.is_on {
            return mover.step(MoveStep::Cancel, &files).await;
        }
        let has_capacity = files.len() + BATCH_FILES <= FILES_PER_STEP;
        let moves: BTreeSet<_> = files.iter().map(Placement::current).collect();
        self.written.retain(|name| moves.contains(&name.of));
        self.skipped.retain(|_, since| since.elapsed() < SKIP_PERIOD);
        files.retain(|it| !self.skipped.contains_key(&it.file));
        let failed = files.iter().position(|it| Some(it.file) == self.failed);
        files.rotate_left(failed.map_or(0, |index| index + 1));

        let mut files = batch(files, BATCH_BYTES);
        // While a member blocks written files, reading them in every round would only cost traffic.
        let waiting = files.iter().find(|it| it.objects().all(|name| self.written.contains(&name)));
        self.confirm_readable(mover, waiting).await?;

        let (verified, copied) = self.copy_all(mover, &files).await;
        files.retain(|it| it.objects().all(|name| verified.contains(&name)));
        self.written.extend(verified);
        self.confirm_readable(mover, files.first()).await?;
        let has_moved = mover.step(MoveStep::Finish, &files).await?;
        let has_begun = has_capacity && begin_moves(mover, &mover.state().await?).await?;
        copied.map(|()| has_moved || has_begun)
    }

    /// Returns the objects that it has read back, and the last error.
    ///
    /// After a failure it begins no request, but awaits the running ones: a put that is dropped may arrive at any time.
    async fn copy_all(
        &mut self,
        mover: &Mover,
        files: &[Placement],
    ) -> (BTreeSet<ObjectName>, Result<(), FileError>) {
        let (written, mut names) = (&self.written, Vec::new());
        for file in files {
            // New objects first, so that a large file advances between failures.
            let (old, new): (Vec<_>, Vec<_>) = file.objects().partition(|it| written.contains(it));
            names.extend(new.into_iter().chain(old));
        }
        let (has_failed, mut verified, mut result) =
            (&AtomicBool::new(false), BTreeSet::new(), Ok(()));
        let copy = |name| async move {
            (
                name,
                if has_failed.load(Ordering::Relaxed) {
                    Ok(false)
                } else {
                    copy(mover, name, written.contains(&name)).await
                },
            )
        };
        let mut copies = stream::iter(names).map(copy).buffer_unordered(CONCURRENCY);
        while let Some((name, copied)) = copies.next().await {
            match copied {
                Ok(false) => {}
                Ok(true) => {
                    verified.insert(name);
                }
                Err(FileError::Unavailable(_)) => {
                    self.skipped.insert(name.of.0, Instant::now());
                }
                Err(why) => {
                    has_failed.store(true, Ordering::Relaxed);
                    (self.failed, result) = (Some(name.of.0), Err(why));
                }
            }
        }
        (verified, result)
    }

    /// Fails unless every member that answers can read a file's first object, and those are a majority. A node may have joined or
    /// restarted with other `AWS_*` variables, and so may this one.
    async fn confirm_readable(
        &mut self,
        mover: &Mover,
        file: Option<&Placement>,
    ) -> Result<(), FileError> {
        let is_due = self.confirmed_at.is_none_or(|at| at.elapsed() >= CONFIRMATION_TTL);
        let Some(file) = file.filter(|_| is_due) else { return Ok(()) };
        let name = ObjectName::new(file.current(), 0);
        let found = mover
            .group
            .view(move |view| Ok(view.part(name.of.0, name.part)?.zip(view.bucket()?.destination)));
        let (part, at) = found.await?.ok_or(FileError::Submit(SubmitError::NotAvailable))?;
        let answers = peers::ask_all(
            &mover.group,
            &mover.files,
            BucketCall::Probe { at, name, part, writes: false },
        )
        .await;
        if let Some(why) = peers::problems(&answers).into_iter().next() {
            if answers.values().flatten().all(|answer| !answer.problems.is_empty()) {
                // The bucket may have lost it.
                self.written.remove(&name);
            }
            return Err(FileError::Bucket(why));
        }
        let readers =
            answers.iter().filter(|(_, answer)| answer.is_some()).map(|(node, _)| *node).collect();
        if !mover.group.replica.is_majority(&readers) {
            return Err(FileError::Bucket(
                "too few nodes confirm that they can read the bucket".to_owned(),
            ));
        }
        self.confirmed_at = Some(Instant::now());
        Ok(())
    }
}

/// Whether a voter is short of disk space.
fn is_urgent(mover: &Mover) -> bool {
    let mut voters = mover.group.replica.status().voters.into_iter();
    voters.any(|node| mover.transfer.disks.of(node).is_some_and(DiskSpace::is_scarce))
}

/// Whether copying is throttled in favour of messages.
fn is_throttled(mover: &Mover) -> bool {
    mover.files.pace.has_messages() && !is_urgent(mover)
}

/// Begins the moves of the next files that are old enough. While a voter is short of disk space, all are.
async fn begin_moves(mover: &Mover, state: &BucketState) -> Result<bool, FileError> {
    if state.is_on && state.is_indexing() {
        return mover.commit(BucketCommand::Index).await.map(|()| true);
    }
    if !state.is_on || state.total(&[Stage::Disk]).files == 0 {
        return Ok(false);
    }
    let mut files =
        mover.group.view(|view| view.placements_at(Stage::Disk, None, BATCH_FILES)).await?;
    if !is_urgent(mover) {
        files.retain(|it| host::unix_ms().saturating_sub(it.sent_ms) >= state.after_ms);
    }
    let bytes = if is_throttled(mover) { PACED_BATCH_BYTES } else { BATCH_BYTES };
    mover.step(MoveStep::Begin, &batch(files, bytes)).await
}

/// Writes an object unless it is still there, and reads it back; `false` if its move is no longer this node's to finish.
async fn copy(mover: &Mover, name: ObjectName, is_written: bool) -> Result<bool, FileError> {
    let (id, bucket) = (name.of.0, &mover.files.bucket);
    let is_needed = || {
        mover.group.view(move |view| {
            // The destination after the placement: if it has changed in between, this move has ended.
            let is_still_copying = view
                .placement(id)?
                .is_some_and(|it| (it.current(), it.stage) == (name.of, Stage::Copying));
            let state = view.bucket()?;
            Ok(state
                .destination
                .zip(view.part(id, name.part)?)
                .filter(|_| is_still_copying && state.is_on))
        })
    };
    let Some((at, part)) = is_needed().await?.filter(|_| mover.group.is_leader()) else {
        return Ok(false);
    };
    if is_throttled(mover) {
        mover.files.pace.throttle_move(part.len).await;
    }
    if is_written && bucket.read(&at, name, part).await?.is_some() {
        return Ok(true);
    }
    let bytes = mover.transfer.read(PartName::new(id, name.part, &part), part).await?;
    // A deposed leader must not write what its successor has deleted.
    mover.transfer.read_barrier().await?;
    let Some((to, _)) = is_needed().await? else { return Ok(false) };
    bucket.store()?.put(&to, name, bytes).await.map_err(FileError::Bucket)?;
    if planted::is(Bug::ObjectNotVerified) || bucket.read(&to, name, part).await?.is_some() {
        return Ok(true);
    }
    match is_needed().await? {
        Some(_) => Err(FileError::Bucket(
            "an object that was just written is missing or has other bytes".to_owned(),
        )),
        None => Ok(false),
    }
}

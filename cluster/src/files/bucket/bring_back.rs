//! The leader's job that moves files from object storage back to disk (a *return*). Each node
//! [fetches](crate::files::fill) the files, and the objects are deleted once a majority has them.

use std::collections::BTreeSet;

use roost_storage::files::bucket::{BucketState, MoveStep, Placement, Stage};
use roost_storage::files::{FILE_OVERHEAD_BYTES, FILES_PER_STEP, FileId};

use super::mover::{Mover, batch};
use super::peers;
use crate::files::error::FileError;
use crate::wire::BucketCall;

/// Maximum bytes being moved back at a time.
const WINDOW_BYTES: u64 = 256 * 1024 * 1024;

/// Finishes the returns that are complete, and begins more.
pub(super) async fn round(mover: &Mover, state: &BucketState) -> Result<bool, FileError> {
    let (mut after, mut pending) = (None, Vec::new());
    let mut has_more = state.total(&[Stage::Returning]).files > 0;
    while has_more {
        let page = mover
            .group
            .view(move |view| view.placements_at(Stage::Returning, after, FILES_PER_STEP))
            .await?;
        (after, has_more) = (page.last().copied(), page.len() == FILES_PER_STEP);
        pending.extend(finish(mover, page).await?);
    }
    // Unavailable files must not block the others.
    pending.retain(|it| !mover.files.ledger.is_unavailable(it.file));
    let (bytes, count) = (
        pending.iter().map(|it| it.size).sum::<u64>(),
        FILES_PER_STEP.saturating_sub(pending.len()),
    );
    if state.is_on || state.total(&[Stage::Moved]).files == 0 {
        return Ok(false);
    }
    mover.files.bucket.check_readable()?;
    let next = mover.group.view(move |view| view.placements_at(Stage::Moved, None, count)).await?;
    let next = batch(next, WINDOW_BYTES.saturating_sub(bytes));
    match mover
        .check_space(bytes + next.iter().map(|it| it.size + FILE_OVERHEAD_BYTES).sum::<u64>())
    {
        Ok(()) => mover.step(MoveStep::BeginReturn, &next).await.map(|_| false),
        // Partly fetched files are counted twice, so the check may pass later.
        Err(_) if bytes > 0 => Ok(false),
        Err(why) => Err(why),
    }
}

/// Completes the return of the files that a majority has. Returns the others.
async fn finish(mover: &Mover, files: Vec<Placement>) -> Result<Vec<Placement>, FileError> {
    // The entry that began a return may be visible before it counts as applied.
    mover.transfer.read_barrier().await?;
    let call = BucketCall::Holds {
        index: mover.group.applied(),
        files: files.iter().map(|it| it.file).collect(),
    };
    let answers = peers::ask_all(&mover.group, &mover.files, call).await;
    let holders = |id: FileId| -> BTreeSet<_> {
        let holding = answers
            .iter()
            .filter(|(_, answer)| answer.as_ref().is_some_and(|it| it.files.contains(&id)));
        holding.map(|(node, _)| *node).collect()
    };
    // Until the commit: a change of the voters could leave these holders a minority.
    let Ok(_voters) = mover.files.voters.try_write() else { return Ok(files) };
    let (done, pending): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|it| mover.group.replica.is_majority(&holders(it.file)));
    mover.step(MoveStep::FinishReturn, &done).await?;
    Ok(pending)
}

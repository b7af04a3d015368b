//! The leader's job that deletes obsolete objects from the bucket. Object names are never reused, so a late deletion is
//! safe.
//!
//! Each object is deleted twice, since a put that timed out may arrive after the first deletion.

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use roost_storage::files::bucket::{BucketCommand, Deletion, ObjectName};
use tokio::time::Instant;

use super::mover::{BATCH_FILES, CONCURRENCY, Mover};
use crate::files::error::FileError;

/// This leader's deletion progress.
#[derive(Default)]
pub(super) struct Deleter {
    /// A time, and the entry that was applied then.
    mark: Option<(Instant, u64)>,
    /// Deletions up to this entry are old enough to be repeated.
    due_to: u64,
    /// The pass's resume position, so that one failing deletion blocks no other.
    after: Option<Deletion>,
}

impl Deleter {
    /// Deletes one batch. Returns whether there may be more.
    pub(super) async fn round(&mut self, mover: &Mover) -> Result<bool, FileError> {
        if self.mark.is_none_or(|(at, _)| at.elapsed() >= mover.second_delete_delay) {
            self.due_to = self
                .mark
                .replace((Instant::now(), mover.group.applied()))
                .map_or(0, |(_, entry)| entry);
        }
        let (after, due_to) = (self.after.take(), self.due_to);
        let read = mover.group.view(move |view| {
            let mut due = view.object_deletions(after, BATCH_FILES)?;
            if after.is_some() && due.first().is_none_or(|it| it.entry > due_to) {
                due = view.object_deletions(None, BATCH_FILES)?;
            }
            due.retain(|it| it.entry <= due_to);
            Ok((due, view.bucket()?))
        });
        let ((due, state), store) = (read.await?, mover.files.bucket.store()?);
        let Some(from) = &state.destination else { return Ok(false) };
        let delete = |it: Deletion| async move {
            let parts = stream::iter(0..it.parts).map(Ok);
            (
                it,
                parts
                    .try_for_each_concurrent(CONCURRENCY, |part| {
                        store.delete(from, ObjectName::new(it.of, part))
                    })
                    .await,
            )
        };
        let (mut done, mut result) = (Vec::new(), Ok(!due.is_empty()));
        let mut deletions = stream::iter(due).map(delete).buffered(CONCURRENCY);
        while let Some((deletion, deleted)) = deletions.next().await {
            self.after = Some(deletion);
            match deleted {
                // Otherwise it is a repeat, in a bucket that its operator may have removed.
                Err(why) if state.is_in_use() => {
                    result = Err(FileError::Bucket(why));
                    break;
                }
                _ => done.push((deletion.entry, deletion.of)),
            }
        }
        drop(deletions);
        if !done.is_empty() {
            mover.commit(BucketCommand::Deleted(done)).await?;
        }
        result
    }
}

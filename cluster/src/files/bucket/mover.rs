//! State and helpers shared by the jobs that move files between the nodes' disks and object storage (the bucket).

use std::sync::Arc;
use std::time::Duration;

use roost_storage::command::Command;
use roost_storage::files::bucket::{BucketCommand, BucketState, Move, MoveStep, Placement};

use crate::disk::policy::Consumer;
use crate::files::error::FileError;
use crate::files::local::Files;
use crate::files::transfer::Transfer;
use crate::group::Group;
use crate::submit::Submitter;

/// How long a command may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Most files in one batch.
pub(super) const BATCH_FILES: usize = 128;
/// Requests that a job makes at a time.
pub(super) const CONCURRENCY: usize = 4;

/// Moves files between the nodes and the bucket.
pub(crate) struct Mover {
    pub(crate) group: Group,
    pub(crate) files: Arc<Files>,
    pub(crate) transfer: Arc<Transfer>,
    pub(crate) submitter: Submitter,
    /// Minimum delay between an object's two deletions.
    pub(crate) second_delete_delay: Duration,
}

impl Mover {
    pub(super) async fn state(&self) -> Result<BucketState, FileError> {
        Ok(self.group.view(|view| view.bucket()).await?)
    }

    /// Rejects a destination that has none of the cluster's objects. This node's environment variables then point to
    /// another service, where files would be lost and deletions would do nothing. The variables cannot change at
    /// runtime.
    pub(super) async fn check_folder(&self, state: &BucketState) -> Result<(), FileError> {
        let bucket = &self.files.bucket;
        let Some(at) = state.destination.as_ref().filter(|_| state.in_bucket().files > 0) else {
            return Ok(());
        };
        if bucket.recognized.lock().as_ref() == Some(at) || bucket.is_restoring() {
            return Ok(());
        }
        let is_new = self.group.view(|view| view.relocation()).await?.is_some();
        if bucket
            .store()?
            .list(at, None)
            .await
            .map_err(FileError::Bucket)?
            .iter()
            .any(|(name, _)| name.of.1 > 0)
        {
            *bucket.recognized.lock() = Some(at.clone());
        } else if !is_new {
            self.transfer.read_barrier().await?;
            if self.state().await?.in_bucket().files > 0 {
                return Err(FileError::Bucket(format!(
                    "{at} has none of this cluster's objects; check AWS_ENDPOINT, or if they were deleted, run `roost files repair`"
                )));
            }
        }
        Ok(())
    }

    /// Commits a command, and waits until this node has applied it.
    pub(super) async fn commit(&self, command: BucketCommand) -> Result<(), FileError> {
        let deadline = self.group.deadline(TIMEOUT);
        let done = self.submitter.submit(Command::Bucket(command), deadline).await?;
        Ok(self.group.wait_applied(done.index, deadline).await?)
    }

    /// Advances these files by one step. Returns whether there were any.
    pub(super) async fn step(
        &self,
        step: MoveStep,
        files: &[Placement],
    ) -> Result<bool, FileError> {
        let moves: Vec<Move> = files.iter().map(Placement::current).collect();
        if !moves.is_empty() {
            self.commit(BucketCommand::Step { step, moves }).await?;
        }
        Ok(!files.is_empty())
    }

    /// Rejects bringing back `bytes` if a member's disk lacks the space.
    pub(crate) fn check_space(&self, bytes: u64) -> Result<(), FileError> {
        let unmeasured = self.files.parts.bytes().saturating_sub(self.files.measured_bytes());
        for node in self.group.replica.members().into_keys() {
            let Some(space) = self.transfer.disks.of_any(node) else { continue };
            let free = space.with_more(unmeasured).available(Consumer::Optional);
            if bytes > free {
                return Err(FileError::Bucket(format!(
                    "the files need {bytes} bytes of disk space, and node {node} has {free} for them; add space or raise max_disk"
                )));
            }
        }
        Ok(())
    }
}

/// The first of these files, up to a total of `bytes`.
pub(super) fn batch(mut files: Vec<Placement>, bytes: u64) -> Vec<Placement> {
    let mut sum = 0;
    files.retain(|it| {
        sum += it.size;
        sum - it.size < bytes
    });
    files
}

//! The `Cluster` methods for files in object storage (the bucket): setup, access probes, verification and restore.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use roost_raft::NodeId;
use roost_storage::files::bucket::{Destination, ObjectName};
use roost_storage::parts::PartName;

use super::Cluster;
use crate::files::bucket::check::{self, BucketCheck};
use crate::files::bucket::replicate::CopiedPage;
use crate::files::bucket::store::{Backups, ObjectStore};
use crate::files::bucket::{jobs, peers, recover};
use crate::files::error::FileError;
use crate::wire::BucketCall;

impl Cluster {
    /// Gives this node its access to buckets. Only the first call counts.
    pub fn use_object_store(&self, store: Arc<dyn ObjectStore>) {
        if self.inner.files.bucket.store.set(store).is_ok() {
            jobs::start(&self.inner.mover);
        }
    }

    /// Sets the backups from which otherwise unavailable parts are fetched.
    pub fn use_backups(&self, backups: Option<Arc<dyn Backups>>) {
        *self.inner.files.bucket.backups.lock() = backups;
    }

    /// Copies the next objects that the bucket lacks from a backup. With `verify_content`, it also verifies the others.
    ///
    /// # Errors
    /// Why either cannot be used.
    pub fn restore_objects<'a>(
        &'a self,
        from: &'a dyn Backups,
        after: Option<ObjectName>,
        verify_content: bool,
    ) -> BoxFuture<'a, Result<CopiedPage, FileError>> {
        Box::pin(recover::page(&self.inner.mover, Some(from), after, verify_content))
    }

    /// Restores from a backup the parts that belong on disk but that no node has. Reports for each whether it was
    /// restored.
    ///
    /// # Errors
    /// The backup or this node's disk is unusable.
    pub fn restore_parts<'a>(
        &'a self,
        from: &'a dyn Backups,
    ) -> BoxFuture<'a, Result<Vec<(PartName, bool)>, String>> {
        Box::pin(async move {
            self.await_parts(self.inner.group.deadline(Duration::from_secs(5))).await;
            self.inner.reconciler.restore(from).await
        })
    }

    /// Whether a peer has stopped answering.
    pub fn is_lost(&self, node: NodeId) -> bool {
        self.inner.transfer.reachability.is_lost(node)
    }

    /// Waits until this node has tried to fetch every part that its disk lacks; `false` if the deadline comes first.
    pub async fn await_parts(&self, deadline: tokio::time::Instant) -> bool {
        crate::files::members::await_replicated(&self.inner.files, self.applied(), deadline).await
    }

    /// Why some of the lost objects cannot be read although they exist.
    pub fn bucket_refusal(&self) -> Option<String> {
        self.inner.files.bucket.refusal()
    }

    /// Tests that every member can write, read, list and delete at a destination.
    ///
    /// # Errors
    /// The first node that cannot, and why.
    pub fn probe_bucket<'a>(&'a self, at: &'a Destination) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(peers::probe_all(&self.inner.group, &self.inner.files, at))
    }

    /// Whether a new destination is another name for the old one's folder.
    pub fn is_same_folder<'a>(
        &'a self,
        new: &'a Destination,
        old: &'a Destination,
    ) -> BoxFuture<'a, bool> {
        Box::pin(peers::is_same_folder(&self.inner.files, new, old))
    }

    /// Refuses to bring `bytes` back from the bucket if a member has too little disk space.
    ///
    /// # Errors
    /// [`FileError::Bucket`], with both figures.
    pub fn check_space_for_return(&self, bytes: u64) -> Result<(), FileError> {
        self.inner.mover.check_space(bytes)
    }

    /// The current bucket errors of the members that respond.
    pub fn bucket_problems(&self) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async {
            peers::problems(
                &peers::ask_all(&self.inner.group, &self.inner.files, BucketCall::Problems).await,
            )
        })
    }

    /// Compares the next objects with the state: by their lengths, or with `verify_content`, by their checksums.
    ///
    /// # Errors
    /// Why the bucket or the state cannot be read.
    pub fn check_bucket(
        &self,
        after: Option<ObjectName>,
        verify_content: bool,
    ) -> BoxFuture<'_, Result<BucketCheck, FileError>> {
        Box::pin(check::page(&self.inner.mover, after, verify_content))
    }
}

//! [Copies](super::replicate) objects into the bucket while the cluster runs: to repair lost objects, to restore from a
//! backup, and to migrate from a previous bucket.

use std::collections::BTreeSet;

use bytes::Bytes;
use futures_util::FutureExt as _;
use roost_storage::files::bucket::{BucketCommand, BucketState, Destination, ObjectName};
use roost_storage::files::{FileId, Part};
use roost_storage::parts::PartName;

use super::mover::Mover;
use super::replicate::{CopiedPage, ObjectCopy};
use super::store::Backups;
use crate::files::error::FileError;

/// Copies a page into the current destination, from a backup or else from wherever this node finds the parts.
pub(crate) async fn page(
    mover: &Mover,
    from: Option<&dyn Backups>,
    after: Option<ObjectName>,
    verify_content: bool,
) -> Result<CopiedPage, FileError> {
    let Some(to) = &mover.state().await?.destination else { return Ok(CopiedPage::default()) };
    let bucket = &mover.files.bucket;
    let (source, trusts) = (&|name, part| read(mover, from, name, part).boxed(), &|name| {
        !verify_content && !bucket.lost.lock().contains(&name)
    });
    let copy =
        ObjectCopy { store: mover.group.store(), objects: bucket.store()?, to, source, trusts };
    let page = copy.page(after).await.map_err(FileError::Bucket)?;
    page.missing.iter().for_each(|name| bucket.record_lost(*name));
    bucket.lost.lock().retain(|name| !page.copied.contains(name));
    Ok(page)
}

/// Writes a lost object again; `false` if nobody has its bytes.
pub(super) async fn repair(
    mover: &Mover,
    to: &Destination,
    name: ObjectName,
) -> Result<bool, FileError> {
    let (bucket, source) =
        (&mover.files.bucket, &|name, part| read(mover, None, name, part).boxed());
    let copy = ObjectCopy {
        store: mover.group.store(),
        objects: bucket.store()?,
        to,
        source,
        trusts: &|_| false,
    };
    let repaired = copy
        .replace(name)
        .await
        .inspect_err(|why| tracing::warn!(object = %name, "cannot repair an object: {why}"));
    if repaired == Ok(true) {
        tracing::info!(object = %name, "repaired an object in the bucket");
        bucket.lost.lock().remove(&name);
    }
    Ok(repaired == Ok(true))
}

async fn read(
    mover: &Mover,
    from: Option<&dyn Backups>,
    name: PartName,
    part: Part,
) -> Result<Option<Bytes>, String> {
    let bytes = match from {
        Some(backups) => backups.read(name, part).await?,
        None => mover.transfer.read_elsewhere(name, part).await.map_err(|why| why.to_string())?,
    };
    // A node that is behind must not write what the leader has deleted.
    mover.transfer.read_barrier().await.map_err(|why| why.to_string())?;
    Ok(bytes)
}

/// The leader's pass over the previous bucket. Its position is committed only as far as nothing is missing.
#[derive(Default)]
pub(super) struct Relocator {
    version: u64,
    after: Option<ObjectName>,
    missing: BTreeSet<FileId>,
    /// Whether a whole pass has read the objects, so that a repeat need not.
    has_verified: bool,
}

impl Relocator {
    /// Copies a page. Returns whether there may be more.
    pub(super) async fn round(
        &mut self,
        mover: &Mover,
        state: &BucketState,
    ) -> Result<bool, FileError> {
        let Some(relocation) = mover.group.view(|view| view.relocation()).await? else {
            return Ok(false);
        };
        if self.version != state.version {
            *self = Self { version: state.version, ..Self::default() };
        }
        let page = page(mover, None, self.after.max(relocation.copied), !self.has_verified).await?;
        self.missing.extend(page.missing.iter().map(|name| name.of.0));
        self.after = page.next;
        let Some(first) = self.missing.first() else {
            mover
                .commit(BucketCommand::Relocated { version: state.version, upto: page.next })
                .await?;
            if page.next.is_none() {
                tracing::info!(
                    "all files are in the new bucket; {} is no longer read under that address",
                    relocation.from
                );
            }
            return Ok(true);
        };
        if page.next.is_some() {
            return Ok(true);
        }
        let count = self.missing.len();
        let why = format!(
            "{count} files, such as {first}, are in neither bucket; use `roost files repair` or `roost file remove`"
        );
        (self.missing, self.has_verified) = (BTreeSet::new(), true);
        Err(FileError::Bucket(why))
    }
}

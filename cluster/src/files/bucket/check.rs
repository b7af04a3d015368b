//! Verifies the objects in the bucket against the replicated state, page by page, tolerating concurrent moves and
//! deletions.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use roost_storage::files::bucket::{BucketState, Destination, ObjectName};
use tokio::time::Instant;

use super::mover::{CONCURRENCY, Mover};
use crate::files::error::FileError;

/// The time after which a page ends.
const PAGE_TIME: Duration = Duration::from_secs(3);

/// The result of a bucket check.
#[derive(Debug, Default)]
pub struct BucketCheck {
    /// The number of objects that match the state.
    pub intact: u64,
    /// Missing or corrupt objects.
    pub lost: Vec<ObjectName>,
    /// Objects that the state does not list.
    pub orphans: Vec<ObjectName>,
    /// After which name the next page begins, if there may be one.
    pub next: Option<ObjectName>,
}

pub(super) enum Finding {
    Intact,
    Lost,
    Orphan,
    /// It is being written or deleted.
    Changing,
}

/// Compares the next objects by their lengths, or with `verify_content`, by their checksums.
pub(crate) async fn page(
    mover: &Mover,
    after: Option<ObjectName>,
    verify_content: bool,
) -> Result<BucketCheck, FileError> {
    let (mut page, began) = (BucketCheck::default(), Instant::now());
    let Some(bucket_address) = &mover.state().await?.destination else { return Ok(page) };
    let listed = BTreeMap::from_iter(
        mover.files.bucket.store()?.list(bucket_address, after).await.map_err(FileError::Bucket)?,
    );
    // A move begins before its first put, so the state now knows every move that the listing shows.
    mover.transfer.read_barrier().await?;
    let (mut names, state_cursor) =
        mover.group.view(move |view| super::replicate::names_after(view, after)).await?;
    page.next = state_cursor.into_iter().chain(listed.keys().next_back().copied()).min();
    names.extend(listed.keys());
    names.retain(|name| page.next.is_none_or(|end| *name <= end));

    let compare = |name| {
        let len = listed.get(&name).copied().filter(|_| !verify_content);
        async move { (name, compare(mover, bucket_address, name, len).await) }
    };
    let mut findings = stream::iter(names).map(compare).buffered(CONCURRENCY);
    while let Some((name, finding)) = findings.next().await {
        match finding? {
            Finding::Intact => page.intact += 1,
            Finding::Lost => page.lost.push(name),
            Finding::Orphan => page.orphans.push(name),
            Finding::Changing => {}
        }
        if began.elapsed() >= PAGE_TIME {
            page.next = Some(name);
            break;
        }
    }
    Ok(page)
}

/// Compares one object. It is read unless it was listed with the right `len` and is not known to be lost.
pub(super) async fn compare(
    mover: &Mover,
    bucket_address: &Destination,
    name: ObjectName,
    len: Option<u64>,
) -> Result<Finding, FileError> {
    let (id, bucket) = (name.of.0, &mover.files.bucket);
    let BucketState { version, destination, .. } = mover.state().await?;
    if destination.as_ref() != Some(bucket_address) {
        return Ok(Finding::Changing);
    }
    let expected_part = || {
        mover.group.view(move |view| {
            let is_current = view.bucket_copy(id)?.is_some_and(|(_, of)| of == name.of);
            Ok(view.part(id, name.part)?.filter(|_| is_current))
        })
    };
    let Some(part) = expected_part().await? else {
        let is_orphan = !mover.group.view(move |view| view.has_objects(name.of)).await?
            && bucket
                .store()?
                .get(bucket_address, name)
                .await
                .map_err(FileError::Bucket)?
                .is_some();
        return Ok(if is_orphan { Finding::Orphan } else { Finding::Changing });
    };
    let length_matches = len == Some(part.len.into()) && !bucket.lost.lock().contains(&name);
    if length_matches
        || mover.transfer.read_previous(name, part).await?.is_some()
        || bucket.read(bucket_address, name, part).await?.is_some()
    {
        return Ok(Finding::Intact);
    }
    mover.transfer.read_barrier().await?;
    if expected_part().await?.is_none() || mover.state().await?.version != version {
        return Ok(Finding::Changing);
    }
    bucket.record_lost(name);
    Ok(Finding::Lost)
}

//! Compares the bucket with the state, a page at a time, while files move and are deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use roost_storage::files::FILES_PER_STEP;
use roost_storage::files::bucket::{Destination, ObjectName, Placement};
use tokio::time::Instant;

use super::mover::{AT_ONCE, Mover};
use crate::files::error::FileError;

/// The time and the objects after which a page ends.
const PAGE_TIME: Duration = Duration::from_secs(3);
const PAGE_OBJECTS: usize = 2_000;

/// What a comparison found.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct BucketCheck {
    /// How many objects are as the state says.
    pub intact: u64,
    /// Those that are missing or corrupt.
    pub lost: Vec<ObjectName>,
    /// Those that the state does not name.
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

/// Compares the next objects by their lengths, or if it `reads`, by their checksums.
pub(crate) async fn page(
    mover: &Mover,
    after: Option<ObjectName>,
    reads: bool,
) -> Result<BucketCheck, FileError> {
    let (mut page, began) = (BucketCheck::default(), Instant::now());
    let Some(at) = &mover.state().await?.destination else { return Ok(page) };
    let listed = BTreeMap::from_iter(
        mover.files.bucket.store()?.list(at, after).await.map_err(FileError::Bucket)?,
    );
    // A move begins before its first put, so the state now knows every move that the listing shows.
    mover.transfer.refresh().await?;
    let read = mover.group.view(move |view| {
        let first = after.map_or(Ok(None), |name| view.placement(name.of.0))?;
        let others = view.placements(after.map(|name| name.of.0), FILES_PER_STEP)?;
        let read_to =
            others.get(FILES_PER_STEP - 1).map(|it| ObjectName::new((it.file, u32::MAX), u32::MAX));
        let files = first.into_iter().chain(others).filter(|it| it.stage.is_in_bucket());
        let names = files.flat_map(Placement::objects).filter(|name| Some(*name) > after);
        Ok((names.take(PAGE_OBJECTS).collect::<BTreeSet<_>>(), read_to))
    });
    let (mut names, read_to) = read.await?;
    let ends =
        [read_to, names.iter().nth(PAGE_OBJECTS - 1).copied(), listed.keys().next_back().copied()];
    page.next = ends.into_iter().flatten().min();
    names.extend(listed.keys());
    names.retain(|name| page.next.is_none_or(|end| *name <= end));

    let compare = |name| {
        let len = listed.get(&name).copied().filter(|_| !reads);
        async move { (name, compare(mover, at, name, len).await) }
    };
    let mut findings = stream::iter(names).map(compare).buffered(AT_ONCE);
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
    at: &Destination,
    name: ObjectName,
    len: Option<u64>,
) -> Result<Finding, FileError> {
    let (id, bucket) = (name.of.0, &mover.files.bucket);
    let named = || {
        mover.group.view(move |view| {
            let is_current = view.bucket_copy(id)?.is_some_and(|(_, of)| of == name.of);
            Ok(view.part(id, name.part)?.filter(|_| is_current))
        })
    };
    let Some(part) = named().await? else {
        let is_orphan = !mover.group.view(move |view| view.has_objects(name.of)).await?
            && bucket.store()?.get(at, name).await.map_err(FileError::Bucket)?.is_some();
        return Ok(if is_orphan { Finding::Orphan } else { Finding::Changing });
    };
    let looks_right = len == Some(part.len.into()) && !bucket.lost.lock().contains(&name);
    if looks_right || bucket.read(at, name, part).await?.is_some() {
        return Ok(Finding::Intact);
    }
    mover.transfer.refresh().await?;
    if named().await?.is_none() {
        return Ok(Finding::Changing);
    }
    bucket.note_lost(name);
    Ok(Finding::Lost)
}

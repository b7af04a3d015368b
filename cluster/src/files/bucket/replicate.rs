//! Copies the objects that the state lists to a destination, for restores, repairs and bucket changes. Existing objects
//! are skipped, so it is idempotent. It needs neither a running node nor a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{self, StreamExt as _};
use roost_raft::host;
use roost_storage::Fault;
use roost_storage::files::Part;
use roost_storage::files::bucket::{Destination, ObjectName, Placement};
use roost_storage::parts::PartName;
use roost_storage::store::{Store, View};
use tokio::time::Instant;

use super::store::ObjectStore;

/// A page's limits, in objects and in time.
const PAGE_OBJECTS: usize = 1_000;
const PAGE_TIME: Duration = Duration::from_secs(3);
const CONCURRENCY: usize = 16;

/// Gives a part's verified bytes, if it has them.
pub(crate) type Source<'a> =
    &'a (dyn Fn(PartName, Part) -> BoxFuture<'a, Result<Option<Bytes>, String>> + Sync);

/// A copy request.
pub struct ObjectCopy<'a> {
    pub store: &'a Arc<Store>,
    pub objects: &'a dyn ObjectStore,
    pub to: &'a Destination,
    pub source: Source<'a>,
    /// Whether an object of the right length is accepted without verifying its content.
    pub trusts: &'a (dyn Fn(ObjectName) -> bool + Sync),
}

/// The result of copying one page.
#[derive(Debug, Default)]
pub struct CopiedPage {
    pub copied: Vec<ObjectName>,
    /// Objects missing from both source and destination.
    pub missing: Vec<ObjectName>,
    /// After which name the next page begins, if there may be one.
    pub next: Option<ObjectName>,
}

enum Outcome {
    Unneeded,
    Copied,
    Missing,
}

/// About how many of these files come after an object. Their IDs are random.
pub fn share_after(name: Option<ObjectName>, all: u64) -> u64 {
    let passed = name.map_or(0, |name| u128::from_be_bytes(name.of.0.0) >> 64);
    all - ((u128::from(all) * passed) >> 64) as u64
}

impl ObjectCopy<'_> {
    /// Copies the next objects.
    ///
    /// # Errors
    /// Why either side, or the state, cannot be used now.
    pub fn page(&self, after: Option<ObjectName>) -> BoxFuture<'_, Result<CopiedPage, String>> {
        Box::pin(async move {
            let (names, next) = self.view(move |view| names_after(view, after)).await?;
            let (mut listed, mut list_cursor) = (BTreeMap::new(), after);
            while list_cursor < names.last().copied() {
                let more = self.objects.list(self.to, list_cursor).await?;
                list_cursor = more.last().map(|(name, _)| name).or(names.last()).copied();
                listed.extend(more);
            }
            let (mut page, mut error, began) = (CopiedPage::default(), None, Instant::now());
            // Running requests are awaited: a put that is dropped may arrive at any time.
            let (should_stop, listed, last) =
                (&AtomicBool::new(false), &listed, names.last().copied());
            let copy = |name| async move {
                (name, self.copy_object(name, listed.get(&name).copied()).await)
            };
            let mut copies = stream::iter(names)
                .take_while(|_| ready(!should_stop.load(Ordering::Relaxed)))
                .map(copy)
                .buffered(CONCURRENCY);
            while let Some((name, outcome)) = copies.next().await {
                match outcome {
                    Ok(Outcome::Unneeded) => {}
                    Ok(Outcome::Copied) => page.copied.push(name),
                    Ok(Outcome::Missing) => page.missing.push(name),
                    Err(why) => error = Some(why),
                }
                page.next = Some(name);
                should_stop
                    .store(error.is_some() || began.elapsed() >= PAGE_TIME, Ordering::Relaxed);
            }
            if page.next == last {
                page.next = next;
            }
            error.map_or(Ok(page), Err)
        })
    }

    /// Writes one object if it is needed. Returns `false` if the source lacks it.
    pub(super) async fn replace(&self, name: ObjectName) -> Result<bool, String> {
        Ok(!matches!(self.copy_object(name, None).await?, Outcome::Missing))
    }

    async fn copy_object(&self, name: ObjectName, len: Option<u64>) -> Result<Outcome, String> {
        let is_needed = || {
            let (id, copy) = (name.of.0, (self.to.clone(), name.of));
            self.view(move |view| {
                Ok(if view.bucket_copy(id)? == Some(copy) {
                    view.part(id, name.part)?
                } else {
                    None
                })
            })
        };
        let Some(part) = is_needed().await? else { return Ok(Outcome::Unneeded) };
        let is_intact = || async {
            self.objects
                .get(self.to, name)
                .await
                .map(|it| it.is_some_and(|bytes| part.matches(&bytes)))
        };
        if len == Some(part.len.into()) && ((self.trusts)(name) || is_intact().await?) {
            return Ok(Outcome::Unneeded);
        }
        match (
            (self.source)(PartName::new(name.of.0, name.part, &part), part).await?,
            is_needed().await?,
        ) {
            (_, None) => return Ok(Outcome::Unneeded),
            (None, _) => return Ok(Outcome::Missing),
            (Some(bytes), _) => self.objects.put(self.to, name, bytes).await?,
        }
        match is_intact().await? || is_needed().await?.is_none() {
            true => Ok(Outcome::Copied),
            false => {
                Err("an object that was just written is missing or has other bytes".to_owned())
            }
        }
    }

    async fn view<T: Send + 'static>(
        &self,
        query: impl FnOnce(&View<'_>) -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, String> {
        let store = self.store.clone();
        host::blocking(move || store.view(query)).await.map_err(|why| why.to_string())
    }
}

/// The next objects that the state names, and after which name there may be more.
pub(super) fn names_after(
    view: &View<'_>,
    after: Option<ObjectName>,
) -> Result<(BTreeSet<ObjectName>, Option<ObjectName>), Fault> {
    let first = after.map_or(Ok(None), |name| view.placement(name.of.0))?;
    let others = view.placements(after.map(|name| name.of.0), PAGE_OBJECTS)?;
    let read_to =
        others.get(PAGE_OBJECTS - 1).map(|it| ObjectName::new((it.file, u32::MAX), u32::MAX));
    let files = first.into_iter().chain(others).filter(|it| it.stage.is_in_bucket());
    let names = files.flat_map(Placement::objects).filter(|name| Some(*name) > after);
    let names: BTreeSet<_> = names.take(PAGE_OBJECTS).collect();
    let next = names.iter().nth(PAGE_OBJECTS - 1).copied().or(read_to);
    Ok((names, next))
}

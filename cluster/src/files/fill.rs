//! Keeps this node's parts equal to what the state names: fetches those that are missing or corrupt, and removes the rest.
//!
//! A file's record is committed before any of its parts is written, and its ID is never used again. So a part that was on
//! the disk before a read barrier, and has no record after it, belongs to a deleted file. No clock is needed for that.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use roost_raft::host;
use roost_storage::model::{FileId, FileRecord, Keeping, Part};
use roost_storage::parts::PartName;
use tokio::time::{Instant, sleep, timeout_at};

use super::ledger::Left;
use super::{transfer, view};
use crate::forward::Route;
use crate::{Cluster, Inner};

/// After what failed, or has to wait for a backup.
const RETRY: Duration = Duration::from_secs(5);
/// After no node had a part.
const RETRY_UNAVAILABLE: Duration = Duration::from_secs(60);
/// How long the task waits at most before it looks whether the node is gone.
const IDLE: Duration = Duration::from_secs(60);
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);
/// Records that are read at a time.
const PAGE: usize = 256;
/// A scrub reads for a tenth of the time: after each part comes a rest so many times as long, and this long at least.
const REST: u32 = 9;
const LEAST_REST: Duration = Duration::from_millis(10);

/// Compares what is due, until the node is gone or has stopped.
pub(crate) async fn run(node: Weak<Inner>) {
    let Some(files) = node.upgrade().map(|inner| inner.route.files.clone()) else { return };
    let ledger = &files.ledger;
    let running =
        || node.upgrade().map(|inner| Cluster { inner }).filter(|it| it.fault().is_none());
    while let Some(cluster) = running() {
        if let Some(number) = ledger.pass() {
            let index = cluster.applied();
            if pass(&cluster.inner.route).await.is_some() {
                ledger.passed(number, index);
            } else {
                drop(cluster);
                sleep(RETRY).await;
            }
            continue;
        }
        drop(cluster);
        match ledger.due() {
            Ok(due) => {
                for id in due {
                    let Some(cluster) = running() else { return };
                    ledger.begin(id);
                    let failed =
                        || Left { retry_in: Some(RETRY), is_missing: true, unavailable: 0 };
                    ledger.end(id, &compare(&cluster, id).await.unwrap_or_else(failed));
                }
            }
            Err(next) => {
                let until = next.unwrap_or_else(|| Instant::now() + IDLE);
                // Either is a reason to look.
                let _ = timeout_at(until, ledger.work.notified()).await;
            }
        }
    }
}

/// The parts on this node's disk of all files whose IDs begin with this byte.
async fn list(route: &Route, first_byte: u8) -> Option<BTreeSet<PartName>> {
    let files = route.files.clone();
    let listed = host::blocking(move || files.parts.list(first_byte)).await;
    let listed = listed.inspect_err(|why| tracing::warn!(%why, "cannot list the parts of files"));
    Some(listed.ok()?.into_iter().collect())
}

/// Nobody reads a file that waits for its deletion, and a restore leaves out its parts.
fn is_needed(record: &FileRecord) -> bool {
    record.keeping != Keeping::Over
}

/// The parts that are needed of the next files.
async fn next_files(route: &Route, after: Option<FileId>) -> Option<Vec<(FileId, Vec<Part>)>> {
    let page = view(route, move |view| {
        let with_parts = |record: FileRecord| {
            let id = record.upload.file.id;
            Ok((id, if is_needed(&record) { view.parts(id)? } else { Vec::new() }))
        };
        view.files(after, PAGE)?.into_iter().map(with_parts).collect()
    });
    page.await.ok()
}

fn named(id: FileId, parts: &[Part]) -> impl Iterator<Item = (PartName, Part)> {
    (0..).zip(parts).map(move |(number, part)| (PartName::new(id, number, part), *part))
}

/// Doubts every file whose parts on the disk are not exactly those of the state.
async fn pass(route: &Route) -> Option<()> {
    let mut page = next_files(route, None).await?.into_iter().peekable();
    if page.peek().is_none() && route.files.parts.bytes() == 0 {
        return Some(());
    }
    for first_byte in 0..=u8::MAX {
        let mut listed = list(route, first_byte).await?;
        while let Some((id, parts)) = page.next_if(|(id, _)| id.0[0] == first_byte) {
            if named(id, &parts).filter(|(name, _)| !listed.remove(name)).count() > 0 {
                route.files.ledger.doubt(id);
            }
            if page.peek().is_none() {
                page = next_files(route, Some(id)).await?.into_iter().peekable();
            }
        }
        listed.into_iter().for_each(|name| route.files.ledger.doubt(name.file));
    }
    Some(())
}

/// Whether a version of a part can never be committed, or is no longer: the state has another that is at least as long.
fn is_superseded(name: &PartName, parts: &[Part]) -> bool {
    let committed = parts.get(name.number as usize);
    committed.is_some_and(|part| {
        name.len <= part.len && *name != PartName::new(name.file, name.number, part)
    })
}

/// Brings one file's parts in line with the state; `None` if that could not be tried.
async fn compare(cluster: &Cluster, id: FileId) -> Option<Left> {
    let route = &cluster.inner.route;
    let read = || {
        view(route, move |view| {
            let parts = view.parts(id)?;
            Ok::<(Option<FileRecord>, _), _>((view.file(id)?, parts))
        })
    };
    let mut listed = list(route, id.0[0]).await?;
    listed.retain(|name| name.file == id);
    let (mut record, mut parts) = read().await.ok()?;
    if record.is_none() && !listed.is_empty() {
        cluster.read_barrier(route.deadline(BARRIER_TIMEOUT)).await.ok()?;
        (record, parts) = read().await.ok()?;
    }
    let mut left = Left::default();
    let needless = listed.iter().filter(|name| record.is_none() || is_superseded(name, &parts));
    let needless: Vec<PartName> = needless.copied().collect();
    if !needless.is_empty() && route.files.ledger.is_kept(id, cluster.applied()) {
        left.retry_in = Some(RETRY);
    } else {
        remove(route, needless).await?;
    }
    let ledger = &route.files.ledger;
    for (name, part) in named(id, &parts).filter(|_| record.as_ref().is_some_and(is_needed)) {
        if listed.contains(&name) && !ledger.is_corrupt(&name) {
            continue;
        }
        match transfer::fetch(route, name, part).await {
            Ok(bytes) => {
                transfer::keep(route, name, bytes).await.ok()?;
                ledger.fetched();
            }
            Err(mut lacking) => {
                // A majority had it once. While most have not answered, one of them may still have it.
                lacking.insert(route.node_id);
                if !route.replica.is_majority(&lacking) {
                    return None;
                }
                left.unavailable += 1;
            }
        }
    }
    if left.unavailable > 0 {
        // The peers may have applied its deletion, or a longer version of its last part, before this node did.
        cluster.read_barrier(route.deadline(BARRIER_TIMEOUT)).await.ok()?;
        let (record, now) = read().await.ok()?;
        record.filter(|record| is_needed(record) && now == parts)?;
        left.retry_in = left.retry_in.or(Some(RETRY_UNAVAILABLE));
    }
    Some(left)
}

async fn remove(route: &Arc<Route>, names: Vec<PartName>) -> Option<()> {
    if names.is_empty() {
        return Some(());
    }
    let files = route.files.clone();
    let removed = host::blocking(move || {
        names
            .iter()
            .try_for_each(|name| files.parts.remove(*name).map(|()| files.ledger.removed(name)))
    });
    let removed = removed.await.inspect_err(|why| {
        tracing::warn!(%why, "cannot remove a part of a file");
        route.files.ledger.failed();
    });
    removed.ok()
}

/// Rereads all parts, slowly if it `rests`. Those that are corrupt or missing are fetched again.
pub(crate) async fn scrub(node: &Weak<Inner>, rests: bool) {
    let route = || node.upgrade().map(|inner| inner.route.clone());
    let mut after = None;
    while let Some(page) = async { next_files(&*route()?, after).await }.await
        && !page.is_empty()
    {
        for (id, parts) in page {
            for (name, part) in named(id, &parts) {
                let (Some(route), began) = (route(), Instant::now()) else { return };
                transfer::read_here(&route, name, part).await;
                drop(route);
                if rests {
                    sleep((REST * began.elapsed()).max(LEAST_REST)).await;
                }
            }
            after = Some(id);
        }
    }
    // For parts that somebody put there.
    route().inspect(|route| route.files.ledger.doubt_all());
}

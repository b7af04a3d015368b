//! Restores a backup's uploaded files to the node's disk. Files that were stored in a bucket may go to a new bucket
//! folder instead.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use roost_backups::{FileSource, S3Objects, new_destination};
use roost_cluster::{Backups as _, DiskSpace, ObjectCopy, host, share_after};
use roost_config::NodeConfig;
use roost_storage::files::bucket::{Destination, ObjectName, Stage};
use roost_storage::files::{FileId, Keeping, Part};
use roost_storage::parts::{Found, PartName, Parts};
use roost_storage::store::Store;
use tokio::runtime::Handle;

use super::{lock, open_disk, open_storage};

const PAGE: usize = 256;
const CONCURRENCY: usize = 16;
/// Retries of a failed page, after which the operator has to resume.
const RETRIES: u64 = 5;

/// Returns the verified bytes of several parts; `None` for each that the backups lack.
pub type SavedParts<'a> = &'a dyn Fn(&[(PartName, Part)]) -> anyhow::Result<Vec<Option<Vec<u8>>>>;

/// Stores an object, and verifies it.
pub type PutObject<'a> =
    &'a (dyn Fn(&Destination, ObjectName, Vec<u8>) -> anyhow::Result<()> + Sync);

/// The source and destination of file contents.
#[derive(Clone, Copy)]
pub(crate) struct Pass<'a> {
    pub(crate) saved: SavedParts<'a>,
    /// The destination for files that were stored in a bucket; `None` restores them to disk.
    pub(crate) bucket: Option<(&'a str, PutObject<'a>)>,
    pub(crate) scope: Scope<'a>,
}

/// Which files a pass writes.
#[derive(Clone, Copy)]
pub(crate) enum Scope<'a> {
    All,
    /// Only unfinished uploads, which are cancelled if parts are missing. Other files are fetched later from this
    /// source.
    Unfinished(&'a FileSource),
    /// Those that have not moved to the bucket.
    Disk,
}

/// The result of a pass.
#[derive(Default)]
pub(crate) struct RestoredFiles {
    pub(crate) count: u64,
    /// The incomplete files.
    pub(crate) missing: BTreeSet<FileId>,
    pub(crate) destination: Option<Destination>,
}

/// Fails if restoring the bucket's files to disk would leave it low on space, since the new cluster might then evict
/// messages.
pub(crate) fn check_space(store: &Store, mut space: DiskSpace) -> anyhow::Result<()> {
    let (moved, all) = store.view(|view| {
        Ok((view.bucket()?.total(&[Stage::Moved]).bytes, view.file_usage(None)?.charged()))
    })?;
    space.used += all;
    ensure!(
        moved == 0 || !space.is_scarce(),
        "with the {moved} bytes of files that were in a bucket, this node would use {} of {} bytes, which is over 80 %; add --files-to s3://BUCKET/PREFIX, or provide more disk space",
        space.used,
        space.max
    );
    Ok(())
}

/// Writes the parts of the state's files.
pub(crate) fn restore_files(
    store: &Store,
    to: &Parts,
    source: Pass<'_>,
) -> anyhow::Result<RestoredFiles> {
    let old = store.view(|view| view.bucket())?.destination;
    let bucket = source
        .bucket
        .zip(old)
        .map(|((url, put), old)| (new_destination(url.to_owned(), old.key.is_some()), put));
    let (mut restored, mut after) = (RestoredFiles::default(), None);
    let write = &|name: PartName, bytes: Vec<u8>| {
        let placement =
            store.view(|view| view.placement(name.file))?.filter(|it| it.stage == Stage::Moved);
        match (placement, &bucket) {
            (Some(it), Some((destination, put))) => {
                put(destination, ObjectName::new(it.current(), name.number), bytes)
            }
            _ => to.write(name, &bytes).context("cannot write a file"),
        }
    };
    loop {
        let page = store.view(|view| view.files(after, PAGE))?;
        let Some(last) = page.last() else { break };
        after = Some(last.upload.file.id);
        let mut missing_parts = Vec::new();
        for record in page.iter().filter(|it| it.keeping != Keeping::Over) {
            let id = record.upload.file.id;
            restored.count += 1;
            match source.scope {
                Scope::Unfinished(_) if record.is_complete() => continue,
                Scope::Disk if store.view(|view| view.is_moved(id))? => continue,
                _ => {}
            }
            for (number, part) in (0..).zip(store.view(|view| view.parts(id))?) {
                let name = PartName::new(id, number, &part);
                match to.read(name, &part) {
                    Found::Intact(bytes) if bucket.is_some() => write(name, bytes.into())?,
                    Found::Intact(_) => {}
                    _ => missing_parts.push((name, part)),
                }
            }
        }
        for batch in missing_parts.chunks(CONCURRENCY) {
            let mut found = (source.saved)(batch)?.into_iter();
            std::thread::scope(|scope| {
                let mut writes = Vec::new();
                for &(name, _) in batch {
                    match found.next().flatten() {
                        Some(bytes) => writes.push(scope.spawn(move || write(name, bytes))),
                        None => drop(restored.missing.insert(name.file)),
                    }
                }
                writes.into_iter().try_for_each(|write| {
                    write.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
                })
            })?;
        }
    }
    Ok(RestoredFiles { destination: bucket.map(|(destination, _)| destination), ..restored })
}

/// Fetches what a stopped node has left for later, and skips what it has. Returns the files that the backups lack; without
/// any, the node needs them no longer. `progress` gets the share of the bucket's files that is left, in percent.
///
/// # Errors
/// Why the backups, the bucket or the data directory cannot be used now.
pub async fn fetch_restored_files(
    config: &NodeConfig,
    progress: impl Fn(u64),
) -> anyhow::Result<(BTreeSet<FileId>, Option<String>)> {
    let (disk, _lock) = (open_disk(&config.data)?, lock(&config.data)?);
    let Some(source) = FileSource::read(&config.data)? else { return Ok(Default::default()) };
    let (_, store) = open_storage(config, &disk).await?;
    let reader = Arc::new(source.open(&store, &config.data.join(roost_service::BACKUP_DRAFTS))?);
    let (runtime, from, state) = (Handle::current(), reader.clone(), store.clone());
    let on_disk = host::run_blocking(move || {
        let saved: SavedParts<'_> = &|parts| {
            let read = runtime
                .block_on(try_join_all(parts.iter().map(|(name, part)| from.read(*name, *part))));
            Ok(read.map_err(anyhow::Error::msg)?.into_iter().map(|it| it.map(Vec::from)).collect())
        };
        restore_files(&state, &Parts::open(disk)?, Pass { saved, bucket: None, scope: Scope::Disk })
    });
    let mut missing = on_disk.await??.missing;
    if let Some(to) = &store.view(|view| view.bucket())?.destination {
        let (objects, source) = (&S3Objects::default(), &|name, part| reader.read(name, part));
        let (copy, mut after, mut failures) =
            (ObjectCopy { store: &store, objects, to, source, trusts: &|_| true }, None, 0);
        loop {
            match copy.page(after).await {
                Ok(page) => {
                    missing.extend(page.missing.iter().map(|name| name.of.0));
                    let Some(next) = page.next else { break };
                    (after, failures) = (Some(next), 0);
                    progress(share_after(after, 100));
                }
                Err(why) => {
                    failures += 1;
                    ensure!(failures <= RETRIES, "cannot copy the files to {to}: {why}");
                    tokio::time::sleep(Duration::from_secs(failures)).await;
                }
            }
        }
    }
    if missing.is_empty() {
        std::fs::remove_file(config.data.join(FileSource::FILE))?;
    }
    Ok((missing, reader.files.cause()))
}

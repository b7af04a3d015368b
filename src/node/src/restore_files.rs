//! Puts a backup's uploaded files on the restored node's disk, or those that had moved into a new folder of a bucket.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use roost_backups::new_destination;
use roost_cluster::DiskSpace;
use roost_storage::files::bucket::{Destination, ObjectName, Stage};
use roost_storage::model::{FileId, Keeping, Part};
use roost_storage::parts::{Found, PartName, Parts};
use roost_storage::store::Store;

const PAGE: usize = 256;
const AT_ONCE: usize = 16;

/// Gives the bytes of several parts, which match them; `None` for each that the backups lack.
pub type SavedParts<'a> = &'a dyn Fn(&[(PartName, Part)]) -> anyhow::Result<Vec<Option<Vec<u8>>>>;

/// Stores an object, and verifies it.
pub type PutObject<'a> =
    &'a (dyn Fn(&Destination, ObjectName, Vec<u8>) -> anyhow::Result<()> + Sync);

/// Where the bytes of files come from, and where they go.
#[derive(Clone, Copy)]
pub(crate) struct FileSource<'a> {
    pub(crate) saved: SavedParts<'a>,
    /// The address for the files that had moved, unless they go to the disk too.
    pub(crate) bucket: Option<(&'a str, PutObject<'a>)>,
}

/// What became of them.
#[derive(Default)]
pub(crate) struct RestoredFiles {
    pub(crate) count: u64,
    /// Those that are incomplete.
    pub(crate) missing: BTreeSet<FileId>,
    pub(crate) destination: Option<Destination>,
}

/// Refuses to put moved files on a disk that they would make short of space: the new cluster might evict messages for them.
pub(crate) fn check_space(store: &Store, mut space: DiskSpace) -> anyhow::Result<()> {
    let (moved, all) = store.view(|view| {
        Ok((view.bucket()?.total(&[Stage::Moved]).bytes, view.file_usage(None)?.charged()))
    })?;
    space.used += all;
    ensure!(
        moved == 0 || !space.is_scarce(),
        "with the {moved} bytes of files that were in a bucket, this node would use {} of {} bytes, which is over 80 %; add --files-to s3://BUCKET/PREFIX, or provide more disk space",
        space.used,
        space.most
    );
    Ok(())
}

/// Writes the parts of the state's files.
pub(crate) fn restore_files(
    store: &Store,
    to: &Parts,
    source: FileSource<'_>,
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
        let mut lacking = Vec::new();
        for id in page.iter().filter(|it| it.keeping != Keeping::Over).map(|it| it.upload.file.id) {
            restored.count += 1;
            for (number, part) in (0..).zip(store.view(|view| view.parts(id))?) {
                let name = PartName::new(id, number, &part);
                match to.read(name, &part) {
                    Found::Intact(bytes) if bucket.is_some() => write(name, bytes.into())?,
                    Found::Intact(_) => {}
                    _ => lacking.push((name, part)),
                }
            }
        }
        for batch in lacking.chunks(AT_ONCE) {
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

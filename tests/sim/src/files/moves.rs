//! An operator turns the [bucket](crate::bucket) on and off, changes it, checks it, and reads files at any node.
//!
//! At all times a sent file is on a majority of the voters, or whole in the bucket. In the end each is where the setting says,
//! and the bucket has nothing else.

use std::time::Duration;

use anyhow::ensure;
use roost_cluster::{Cluster, FileError};
use roost_storage::command::Command;
use roost_storage::files::bucket::{BucketCommand, Destination, Stage};
use roost_storage::fs::Disk as _;
use roost_storage::parts::PartName;
use tokio::time::sleep;

use crate::backend::Backend;
use crate::bucket::SimBucket;
use crate::random::Random;
use crate::trace::Trace;
use crate::world::World;

const NO_FAULT: &str = "the reference store meets no fault";

fn folder(number: u64) -> Destination {
    Destination::new("s3://files".to_owned(), number, None)
}

/// Runs until the faults end.
pub(crate) async fn operate(backend: Backend, bucket: SimBucket, mut random: Random, trace: Trace) {
    backend.ready().await;
    bucket.0.lock().random = Some(random.fork("faults"));
    while !backend.stopping() {
        let state = backend.store.view(|view| view.bucket()).expect(NO_FAULT);
        if state.version == 0 || random.percent(if state.in_bucket().files > 0 { 20 } else { 10 }) {
            let to = (!state.is_on).then(|| state.destination.unwrap_or(folder(1)).into());
            let set =
                BucketCommand::Set { version: state.version, to, after_ms: 0, abandons: false };
            drop(backend.submit(Command::Bucket(set)).await);
        } else if state.in_bucket().files > 0 && random.percent(20) {
            let to = folder(random.within(1, 3)).into();
            drop(
                backend
                    .submit(Command::Bucket(BucketCommand::Relocate { version: state.version, to }))
                    .await,
            );
        }
        bucket.0.lock().is_down = random.percent(15);
        sleep(Duration::from_millis(random.within(200, 1_500))).await;
        if let Some(Ok(Some(what))) = backend.run_on_any_node(find_loss).await {
            trace.violate("files", what);
        }
    }
    let mut contents = bucket.0.lock();
    (contents.random, contents.is_down) = (None, false);
}

/// Reads may fail for the moment, but never find an object lost, however stale their node is.
async fn find_loss(cluster: Cluster) -> anyhow::Result<Option<String>> {
    for placement in cluster.store().view(|view| view.placements(None, 4))? {
        let Some(part) = cluster.store().view(|view| view.part(placement.file, 0))? else {
            continue;
        };
        match cluster.read_part(placement.file, 0, part).await {
            Err(why @ FileError::Lost(_)) => return Ok(Some(why.to_string())),
            Ok(bytes) if !part.matches(&bytes) => {
                return Ok(Some(format!("wrong bytes of {placement:?}")));
            }
            _ => {}
        }
    }
    Ok(cluster
        .check_bucket(None, false)
        .await?
        .lost
        .first()
        .map(|name| format!("the check misses {name}")))
}

impl World {
    /// Checks that every sent file has its copies.
    pub(super) fn check_copies(&self) -> anyhow::Result<()> {
        let (store, contents) = (&self.reference.store, self.environment.bucket.0.lock());
        let (current, relocation) =
            store.view(|view| Ok((view.bucket()?.destination, view.relocation()?)))?;
        let mut voters = self.members();
        voters.retain(|id| !self.roster.replicas.contains(id));
        // Otherwise copies were destroyed, or it is unclear who votes.
        let is_steady = self.roster.is_done() && self.intact_nodes() == self.members();
        for placement in store.view(|view| view.placements(None, usize::MAX))? {
            for (object, part) in
                placement.objects().zip(store.view(|view| view.parts(placement.file))?)
            {
                if placement.stage.is_in_bucket() {
                    let previous =
                        relocation.iter().filter(|it| it.copied < Some(object)).map(|it| &it.from);
                    let is_found = current
                        .iter()
                        .chain(previous)
                        .any(|at| contents.folders.contains(&(object, at.folder)));
                    ensure!(
                        is_found
                            && contents.objects.get(&object).is_some_and(|it| part.matches(it)),
                        "the bucket lacks {object}"
                    );
                } else if is_steady
                    && placement.moves > 0
                    && store.view(|view| view.needs_parts(placement.file))?
                {
                    let path = PartName::new(placement.file, object.part, &part).path();
                    let voters_without_part = self.nodes.iter().filter(|it| {
                        voters.contains(&it.id) && matches!(it.disk.exists(&path), Ok(false))
                    });
                    ensure!(
                        2 * voters_without_part.count() <= voters.len(),
                        "most voters lack part {} of {placement:?}",
                        object.part
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks the bucket's final state.
    pub(super) fn check_bucket(&self) -> anyhow::Result<()> {
        self.check_copies()?;
        let (store, contents) = (&self.reference.store, self.environment.bucket.0.lock());
        let state = store.view(|view| view.bucket())?;
        let pending_moves = state.waiting().files
            + state.total(&[Stage::Copying, Stage::Returning]).files
            + state.deleting
            + u64::from(store.view(|view| view.relocation())?.is_some());
        ensure!(pending_moves == 0, "files do not move: {state:?}");
        for name in contents.objects.keys().filter(|name| !contents.excused.contains(&name.of)) {
            ensure!(store.view(|view| view.has_objects(name.of))?, "the bucket keeps {name}");
        }
        Ok(())
    }
}

//! Runs the object storage jobs concurrently, so that a long copy delays no deletion, and reports each round's result.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_raft::jobs::{self, Job};
use roost_storage::files::bucket::{BucketState, ObjectName, Stage};

use super::copy::Copier;
use super::delete::Deleter;
use super::mover::Mover;
use super::recover::{self, Relocator};
use super::store::READING;
use super::{bring_back, check};
use crate::files::error::FileError;

/// The pause after an idle round or a first failure. Further failures double it, up to a limit.
const PAUSE: Duration = Duration::from_secs(1);
const MAX_BACKOFF_DOUBLINGS: u32 = 3;
/// Interval of each node's bucket reachability check.
const WATCH_INTERVAL: Duration = Duration::from_secs(10);

enum Work {
    Copy(Copier),
    BringBack,
    Relocate(Relocator),
    Delete(Deleter),
    /// The reachability check, with the lost object that it last retried.
    Watch(Option<ObjectName>),
}

/// Starts the jobs once the cluster has a bucket.
pub(crate) fn start(mover: &Arc<Mover>) {
    mover.group.jobs().spawn(
        Job::every("bucket_setup", PAUSE).sleeps_when_idle(),
        mover.clone(),
        |it| await_bucket(it).boxed(),
    );
}

async fn await_bucket(mover: &Arc<Mover>) {
    while !mover.state().await.is_ok_and(|state| state.destination.is_some()) {
        jobs::tick().await;
    }
    let start = |job: Job, run| mover.group.jobs().spawn(job.limit_minutes(60), mover.clone(), run);
    let job = |name| Job::every(name, PAUSE).on_leader().when_idle(WATCH_INTERVAL);
    start(job("bucket_move"), |it| {
        run_rounds(it, "moving files", Work::Copy(Copier::default())).boxed()
    });
    start(job("bucket_return"), |it| {
        run_rounds(it, "bringing files back", Work::BringBack).boxed()
    });
    start(job("bucket_relocate"), |it| {
        run_rounds(it, "copying from the previous bucket", Work::Relocate(Relocator::default()))
            .boxed()
    });
    start(job("bucket_delete"), |it| {
        run_rounds(it, "deleting objects", Work::Delete(Deleter::default())).boxed()
    });
    start(Job::every("bucket_probe", WATCH_INTERVAL), |it| {
        run_rounds(it, READING, Work::Watch(None)).boxed()
    });
}

async fn run_rounds(mover: &Mover, activity: &'static str, mut work: Work) {
    let mut failures = 0;
    while jobs::is_wanted() {
        let result = round(mover, &mut work).await;
        // A cluster without a leader has its own alert.
        if !matches!(result, Err(FileError::Submit(_))) {
            mover.files.bucket.report(activity, result.as_ref().err());
        }
        match result {
            Ok(true) => true,
            Ok(false) => jobs::tick().await,
            Err(_) => jobs::tick_after(PAUSE * (1 << failures)).await,
        };
        failures = if result.is_ok() { 0 } else { MAX_BACKOFF_DOUBLINGS.min(failures + 1) };
    }
    mover.files.bucket.report(activity, None);
}

/// Returns whether there may be more to do at once.
async fn round(mover: &Mover, work: &mut Work) -> Result<bool, FileError> {
    let state = &mover.state().await?;
    match (work, mover.check_folder(state).await) {
        (Work::Watch(last), Ok(())) => probe_bucket(mover, state, last).await,
        (Work::Copy(copier), Ok(())) => copier.round(mover, state).await,
        (Work::Delete(deleter), Ok(())) => deleter.round(mover).await,
        (Work::Relocate(relocator), Ok(())) => relocator.round(mover, state).await,
        (Work::BringBack, _) => bring_back::round(mover, state).await,
        (Work::Relocate(_), Err(_)) => Ok(false),
        (_, Err(why)) => Err(why),
    }
}

/// Makes one request, so that an outage and its end show without a download. Forgets or repairs lost objects.
async fn probe_bucket(
    mover: &Mover,
    state: &BucketState,
    last: &mut Option<ObjectName>,
) -> Result<bool, FileError> {
    let (bucket, files, after) = (&mover.files.bucket, mover.files.clone(), *last);
    let next = mover.group.view(move |view| {
        let lost = files.bucket.lost.lock().clone();
        for name in &lost {
            if view.bucket_copy(name.of.0)?.is_none_or(|(_, of)| of != name.of) {
                files.bucket.lost.lock().remove(name);
            }
        }
        Ok(lost.into_iter().find(|name| Some(*name) > after))
    });
    *last = next.await?;
    match (state.destination.as_ref().filter(|_| state.is_in_use()), *last) {
        (Some(at), Some(name)) => match check::compare(mover, at, name, None).await? {
            check::Finding::Lost => recover::repair(mover, at, name).await,
            _ => Ok(true),
        },
        (Some(at), None) => {
            // Some services answer 403 for a name that does not exist.
            let moved_files =
                mover.group.view(|view| view.placements_at(Stage::Moved, None, 1)).await?;
            let probed = match moved_files.first() {
                Some(file) => bucket.store()?.probe(at, ObjectName::new(file.current(), 0)).await,
                None => bucket.store()?.list(at, None).await.map(drop),
            };
            probed.map(|()| false).map_err(FileError::Bucket)
        }
        (None, _) => Ok(false),
    }
}

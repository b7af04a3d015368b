//! Runs the bucket's jobs side by side, so that a long copy delays no deletion, and reports how each round ends.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use roost_raft::jobs::{self, Job};
use roost_storage::files::bucket::{BucketState, ObjectName};

use super::copy::Copier;
use super::delete::Deleter;
use super::mover::Mover;
use super::store::READING;
use super::{bring_back, check, peers};
use crate::files::error::FileError;

/// After a round without work, and after the first failure. It doubles with each further one, so many times.
const PAUSE: Duration = Duration::from_secs(1);
const DOUBLINGS: u32 = 3;
/// Between a node's requests that show whether it reaches the bucket.
const WATCH_EVERY: Duration = Duration::from_secs(10);

enum Work {
    Copy(Copier),
    BringBack,
    Delete(Deleter),
    /// With the lost object that was read again last.
    Watch(Option<ObjectName>),
}

/// Starts the jobs once the cluster has a bucket.
pub(crate) fn start(mover: &Arc<Mover>) {
    mover
        .group
        .jobs()
        .spawn(Job::every("bucket_setup", PAUSE), mover.clone(), |it| await_bucket(it).boxed());
}

async fn await_bucket(mover: &Arc<Mover>) {
    while !mover.state().await.is_ok_and(|state| state.destination.is_some()) {
        jobs::tick().await;
    }
    let start = |job: Job, run| mover.group.jobs().spawn(job.limit_minutes(60), mover.clone(), run);
    let job = |name| Job::every(name, PAUSE).on_leader();
    start(job("bucket_move"), |it| {
        repeat(it, "moving files", Work::Copy(Copier::default())).boxed()
    });
    start(job("bucket_return"), |it| repeat(it, "bringing files back", Work::BringBack).boxed());
    start(job("bucket_delete"), |it| {
        repeat(it, "deleting objects", Work::Delete(Deleter::default())).boxed()
    });
    start(Job::every("bucket_probe", WATCH_EVERY), |it| {
        repeat(it, READING, Work::Watch(None)).boxed()
    });
}

async fn repeat(mover: &Mover, activity: &'static str, mut work: Work) {
    let mut failures = 0;
    while jobs::is_wanted() {
        let result = match (&mut work, mover.state().await) {
            (_, Err(why)) => Err(why),
            (Work::Watch(last), Ok(state)) => watch(mover, &state, last).await.map(|()| false),
            (Work::Copy(copier), Ok(state)) => copier.round(mover, &state).await,
            (Work::BringBack, Ok(state)) => bring_back::round(mover, &state).await,
            (Work::Delete(deleter), _) => deleter.round(mover).await,
        };
        // A cluster without a leader has its own alert.
        if !matches!(result, Err(FileError::Submit(_))) {
            mover.files.bucket.report(activity, result.as_ref().err());
        }
        match result {
            Ok(true) => true,
            Ok(false) => jobs::tick().await,
            Err(_) => jobs::tick_after(PAUSE * (1 << failures)).await,
        };
        failures = if result.is_ok() { 0 } else { DOUBLINGS.min(failures + 1) };
    }
    mover.files.bucket.report(activity, None);
}

/// Makes one request, so that an outage and its end show without a download. Forgets lost objects that are needless or back.
async fn watch(
    mover: &Mover,
    state: &BucketState,
    last: &mut Option<ObjectName>,
) -> Result<(), FileError> {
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
        (Some(at), Some(name)) => check::compare(mover, at, name, None).await.map(drop),
        (Some(at), None) => bucket
            .store()?
            .get(at, peers::probe_name(&mover.files))
            .await
            .map(drop)
            .map_err(FileError::Bucket),
        (None, _) => Ok(()),
    }
}

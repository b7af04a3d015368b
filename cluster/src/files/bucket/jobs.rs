//! Runs the bucket's jobs side by side, so that a long copy delays no deletion, and reports how each round ends.

use std::sync::Weak;
use std::time::Duration;

use roost_raft::host;
use roost_storage::files::bucket::{BucketState, ObjectName};
use tokio::time::sleep;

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

enum Job {
    Copy(Copier),
    BringBack,
    Delete(Deleter),
    /// With the lost object that was read again last.
    Watch(Option<ObjectName>),
}

/// Starts the jobs once the cluster has a bucket. They end with the node.
pub(crate) async fn run(node: Weak<Mover>) {
    loop {
        let Some(mover) = node.upgrade() else { return };
        if mover.state().await.is_ok_and(|state| state.destination.is_some()) {
            break;
        }
        drop(mover);
        sleep(PAUSE).await;
    }
    let start = |activity, new| host::spawn(host::job(repeat(node.clone(), activity, new)));
    start("moving files", || Job::Copy(Copier::default()));
    start("bringing files back", || Job::BringBack);
    start("deleting objects", || Job::Delete(Deleter::default()));
    start(READING, || Job::Watch(None));
}

async fn repeat(node: Weak<Mover>, activity: &'static str, new: fn() -> Job) {
    let (mut job, mut failures) = (new(), 0);
    while let Some(mover) = node.upgrade() {
        let result = match (&mut job, mover.state().await) {
            (_, Err(why)) => Err(why),
            (Job::Watch(last), Ok(state)) => watch(&mover, &state, last).await.map(|()| false),
            _ if !mover.group.is_leader() => {
                job = new();
                Ok(false)
            }
            (Job::Copy(copier), Ok(state)) => copier.round(&mover, &state).await,
            (Job::BringBack, Ok(state)) => bring_back::round(&mover, &state).await,
            (Job::Delete(deleter), _) => deleter.round(&mover).await,
        };
        // A cluster without a leader has its own alert.
        if !matches!(result, Err(FileError::Submit(_))) {
            mover.files.bucket.report(activity, result.as_ref().err());
        }
        drop(mover);
        match result {
            Ok(true) => {}
            Ok(false) => sleep(if activity == READING { WATCH_EVERY } else { PAUSE }).await,
            Err(_) => sleep(PAUSE * (1 << failures)).await,
        }
        failures = if result.is_ok() { 0 } else { DOUBLINGS.min(failures + 1) };
    }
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

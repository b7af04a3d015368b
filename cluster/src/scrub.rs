//! Background scrub of all stored data. Silent corruption stops the node, which then repairs itself from a peer before
//! the data is needed.

use std::time::Duration;

use roost_raft::host;
use roost_raft::jobs::{self, Job};
use roost_storage::Fault;
use roost_storage::store::Scrub;
use tokio::time::Instant;

use crate::files::fill::{self, Reconciler};
use crate::group::Group;
use crate::progress::{Progress, ScrubPosition};

/// The pause after a start.
const FIRST_AFTER: Duration = Duration::from_secs(60);
/// Interval between the starts of two scrubs.
const INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// A 10% duty cycle: the pause after each part is this multiple of its read time.
const PAUSE_FACTOR: u32 = 9;
/// The minimum pause, which caps the rate at about 20 MiB/s.
const MIN_PAUSE: Duration = Duration::from_millis(50);

pub(crate) fn job() -> Job {
    Job::every("scrub", INTERVAL).limit_minutes(10)
}

pub(crate) async fn run(reconciler: &Reconciler, progress: &Progress) {
    jobs::tick_after(FIRST_AFTER).await;
    let reached = |position| progress.positions.lock().scrub = position;
    if progress.positions.lock().scrub.is_some() {
        tracing::info!("resuming the scrub that a restart interrupted");
    }
    loop {
        let position = progress.positions.lock().scrub.clone();
        match position {
            None => {
                let began_ms = progress.positions.lock().scrub_began_ms;
                // A time in the future is from a wrong clock, and postpones nothing.
                let passed_ms = began_ms.and_then(|began_ms| host::unix_ms().checked_sub(began_ms));
                jobs::tick_after(
                    INTERVAL.saturating_sub(passed_ms.map_or(INTERVAL, Duration::from_millis)),
                )
                .await;
                progress.positions.lock().scrub_began_ms = Some(host::unix_ms());
                reached(Some(ScrubPosition::Store(Vec::new())));
            }
            Some(ScrubPosition::Store(key)) => {
                let started = Instant::now();
                if let Some(next) = jobs::report(read_part(&reconciler.group, key).await) {
                    reached(Some(next));
                }
                jobs::tick_after((PAUSE_FACTOR * started.elapsed()).max(MIN_PAUSE)).await;
            }
            Some(ScrubPosition::Files(after)) => {
                fill::scrub(reconciler, true, after, |id| {
                    reached(Some(ScrubPosition::Files(Some(id))));
                })
                .await;
                if reconciler.group.store().fault().is_some() {
                    return;
                }
                tracing::debug!("finished a scrub of all stored data");
                reached(None);
            }
        }
    }
}

/// Reads the store's next part.
async fn read_part(group: &Group, key: Vec<u8>) -> std::io::Result<ScrubPosition> {
    let (store, mut scrub) = (group.store().clone(), Scrub::resume(key));
    let read = host::background(move || {
        store.view(|view| view.scrub(&mut scrub))?;
        Ok::<_, Fault>(match scrub.has_ended() {
            true => ScrubPosition::Files(None),
            false => ScrubPosition::Store(scrub.position().to_vec()),
        })
    });
    read.await
}

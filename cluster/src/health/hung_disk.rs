//! Notices a disk that completes no write. Sync times cannot show that, since only a finished sync has one.

use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::jobs::{self, Job};
use tokio::time::{Instant, timeout};

use crate::membership::handover::Handover;

const POLL: Duration = Duration::from_millis(250);
/// A stall this long can cause an election, so it is logged.
const STALLED: Duration = Duration::from_millis(500);
/// After this time the node stops serving and leading.
const HUNG: Duration = Duration::from_secs(5);
/// The least time between two warnings about short stalls.
const WARN_INTERVAL: Duration = Duration::from_secs(10);
/// How long openraft may take to accept a leadership transfer. If it is blocked on the disk, it sends no heartbeats either.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);

/// How long writes have waited without any of them completing.
#[derive(Default)]
pub(crate) struct Stall(Mutex<Duration>);

impl Stall {
    /// Zero for a stall that is too short to matter.
    pub(crate) fn time(&self) -> Duration {
        *self.0.lock()
    }
}

pub(crate) fn job() -> Job {
    Job::every("disk_monitor", POLL).sleeps_when_idle()
}

pub(crate) async fn watch(handover: &Handover, stall: &Stall) {
    let (replica, timing) = (&handover.group.replica, handover.group.timing());
    let (mut before, mut time, mut warn_at) = (None, Duration::ZERO, Instant::now());
    while jobs::tick().await {
        // Count polls instead of elapsed time, so that a process pause is not mistaken for a disk stall.
        let pending = replica.disk_writes().pending();
        time = if pending.is_some() && pending == before { time + POLL } else { Duration::ZERO };
        before = pending;
        if !time.is_zero() {
            replica.jobs().wake();
        }
        let (is_stalled, is_hung) = (time >= timing.scale(STALLED), time >= timing.scale(HUNG));
        *stall.0.lock() = if is_stalled { time } else { Duration::ZERO };
        if is_hung == replica.is_disk_hung() {
            if is_stalled && !is_hung && Instant::now() >= warn_at {
                tracing::warn!(
                    "this node's disk is stalled: it has completed no write for {time:?}"
                );
                warn_at = Instant::now() + WARN_INTERVAL;
            }
            continue;
        }
        let status = replica.status();
        replica.set_disk_hung(is_hung);
        if !is_hung {
            tracing::info!("this node's disk completes writes again");
            continue;
        }
        tracing::error!("this node's disk is hung: it has completed no write for {time:?}");
        if status.leader == Some(replica.node_id())
            && let Some(successor) = handover.successor(&status, status.voters.clone())
        {
            tracing::warn!(successor, "this node's disk is hung: transferring leadership");
            let _ = timeout(TRANSFER_TIMEOUT, replica.transfer_leader(successor)).await;
        }
    }
}

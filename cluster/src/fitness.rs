//! Whether this node is fit to serve, as a voter or as a [replica](crate::membership::roles).
//!
//! A majority continues without it, so it must detect its own partition or lag: its idle clients would otherwise wait
//! for pushes that never come. It regularly asks the leader for a [read index](crate::barrier), which every release
//! answers and a majority confirms, and checks that it applies that entry in time.

use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::Role;
use roost_raft::jobs::{self, Job};
use roost_storage::planted::{self, Bug};
use tokio::time::sleep;

use crate::barrier::ReadIndex;
use crate::disk::Disks;
use crate::disk::space::DiskSpace;
use crate::group::Group;
use crate::health::hung_disk::Stall;
use crate::membership::handover::Handover;
use crate::observer::Observer;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Retry delay while this node is disconnected or lagging.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How long a replica that leads may take to transfer leadership.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// How far a node may be behind, or for how long without a leader, before it stops serving. An election takes far less.
const MAX_LAG: Duration = Duration::from_secs(5);
/// The lag below which it serves again. The hysteresis keeps clients from moving back and forth.
const CAUGHT_UP: Duration = Duration::from_secs(2);

/// Why a node does not serve clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unfit {
    /// It is too far behind the leader.
    Behind,
    /// It reaches no leader that has a quorum.
    CutOff,
    /// It is a replica, and its disk is full.
    DiskFull,
    /// Its disk completes no write.
    DiskHung,
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Behind => "this node is too far behind the leader",
            Self::CutOff => "this node has no leader with a quorum",
            Self::DiskFull => "this replica's disk is full",
            Self::DiskHung => "this node's disk is hung",
        })
    }
}

/// Checks whether this node is fit to serve.
pub(crate) struct Fitness {
    pub(crate) group: Group,
    pub(crate) disks: Arc<Disks>,
    pub(crate) read_index: Arc<ReadIndex>,
    pub(crate) handover: Handover,
    pub(crate) stall: Stall,
    /// The outcome of the last check.
    pub(crate) verdict: Mutex<Option<Unfit>>,
}

/// Whether this replica rejects further log entries: its disk is full, and writes do not stop for a replica. It still
/// accepts them if the voters are also low on space, or it would miss the deletions that free space everywhere. It also
/// resumes once their data fits on its disk again.
pub(crate) fn refuses_log(group: &Group, disks: &Disks) -> bool {
    is_full_replica(group, disks) && !disks.is_scarce() && !disks.fits_again()
}

fn is_full_replica(group: &Group, disks: &Disks) -> bool {
    disks.of_any(group.node_id).is_some_and(DiskSpace::is_full)
        && group.replica.is_replica(group.node_id)
}

pub(crate) fn job() -> Job {
    Job::every("fitness", CHECK_INTERVAL).when_idle(10 * CHECK_INTERVAL)
}

pub(crate) async fn watch(fitness: &Fitness, observer: &Arc<dyn Observer>) {
    let mut pause = CHECK_INTERVAL;
    while jobs::tick_or_sleep(pause).await {
        // A voter that is cut off wakes, since it then campaigns or its calls fail. A replica would not.
        if fitness.group.replica.is_replica(fitness.group.node_id) || fitness.unfit().is_some() {
            fitness.group.jobs().wake();
        }
        if fitness.group.replica.is_replica(fitness.group.node_id)
            && fitness.group.replica.status().role == Role::Leader
        {
            // It was elected while its demotion was half done. If this fails, the next check tries again.
            drop(fitness.handover.hand_over(fitness.group.deadline(HANDOVER_TIMEOUT)).await);
        }
        let before = *fitness.verdict.lock();
        let unfit = match fitness.check(before).await {
            Some(Unfit::Behind | Unfit::CutOff) if !fitness.stall.time().is_zero() => {
                Some(Unfit::DiskHung)
            }
            unfit => unfit,
        };
        *fitness.verdict.lock() = unfit;
        match unfit {
            Some(why) if unfit != before => tracing::warn!("{why}: redirecting its clients"),
            None if before.is_some() => tracing::info!("this node serves clients again"),
            _ => {}
        }
        if unfit.is_some() {
            // Each time: a client may have been admitted just as it became unfit.
            observer.turn_away();
        }
        let is_late = unfit.is_some_and(|why| why != Unfit::DiskFull);
        pause = if is_late { RETRY_PAUSE } else { CHECK_INTERVAL };
    }
}

impl Fitness {
    /// Why this node rejects clients, if it does.
    pub(crate) fn unfit(&self) -> Option<Unfit> {
        let verdict =
            self.group.replica.is_disk_hung().then_some(Unfit::DiskHung).or(*self.verdict.lock());
        // A stopped node refuses clients with its own reason.
        verdict
            .filter(|_| !self.group.transport.removal().stops() && !self.group.jobs().is_stopped())
    }

    async fn check(&self, before: Option<Unfit>) -> Option<Unfit> {
        // If a voter is full too, clients would gain nothing by moving.
        if is_full_replica(&self.group, &self.disks) && self.disks.full().is_none() {
            return Some(Unfit::DiskFull);
        }
        if planted::is(Bug::CutOffServesOn) && !self.group.replica.is_replica(self.group.node_id) {
            return None;
        }
        // Without other voters, nothing is committed that this node lacks.
        if self.group.replica.status().voters.iter().all(|voter| *voter == self.group.node_id) {
            return None;
        }
        if self.group.replica.is_disk_hung() {
            return Some(Unfit::DiskHung);
        }
        let max_lag = if before.is_some() { CAUGHT_UP } else { MAX_LAG };
        let mut timeout = pin!(sleep_in_steps(self.group.timing().scale(max_lag)));
        let index = tokio::select! {
            biased;
            index = self.confirmed_index() => index,
            () = &mut timeout => return Some(Unfit::CutOff),
        };
        tokio::select! {
            biased;
            () = catch_up(&self.group, index) => {
                self.group.replica.discard_partial_snapshot().await;
                None
            }
            () = timeout => Some(Unfit::Behind),
        }
    }

    /// Asks until a leader confirms a read index.
    async fn confirmed_index(&self) -> u64 {
        loop {
            match self.read_index.round().await {
                Ok(point) => return point.index,
                Err(()) => sleep(RETRY_PAUSE).await,
            }
        }
    }
}

/// Waits until `index` is applied here. A leader is never behind: it acknowledges only what it has applied.
async fn catch_up(group: &Group, index: u64) {
    let replica = &group.replica;
    while replica.applied() < Some(index) && replica.leader() != Some(group.node_id) {
        sleep(RETRY_PAUSE).await;
    }
}

/// Sleeps in steps, so that a pause of the whole process counts as one step and moves no client by itself.
async fn sleep_in_steps(time: Duration) {
    const STEPS: u32 = 10;
    for _ in 0..STEPS {
        sleep(time / STEPS).await;
    }
}

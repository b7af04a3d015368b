//! Whether this node is fit to serve, as a voter or as a [replica](crate::roles).
//!
//! A majority goes on without it, so it must notice by itself that it is cut off or behind: its idle clients would
//! otherwise wait for pushes that never come. It regularly asks the leader for a [read index](crate::barrier), which every
//! release answers and a majority confirms, and checks that it applies that entry in time.

use std::fmt;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use roost_raft::Role;
use roost_storage::planted::{self, Bug};
use tokio::time::sleep;

use crate::forward::Route;
use crate::nodes::hand_over;
use crate::room::Room;
use crate::{Cluster, Inner, Observer, barrier};

/// Between two checks.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Between two attempts while this node is out of touch or behind.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How long a replica that leads may take to transfer leadership.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// How far a node may be behind, or for how long without a leader, before it stops serving. An election takes far less.
const MAX_LAG: Duration = Duration::from_secs(5);
/// How close it must be to serve again. Less, so that clients are not moved back and forth.
const CAUGHT_UP: Duration = Duration::from_secs(2);

/// Why a node does not serve clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unfit {
    /// It is too far behind the leader.
    Behind,
    /// It reaches no leader that has a quorum.
    CutOff,
    /// It is a replica, and its disk is full.
    DiskFull,
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Behind => "this node is too far behind the leader",
            Self::CutOff => "this node has no leader with a quorum",
            Self::DiskFull => "this replica's disk is full",
        })
    }
}

/// The outcome of the last check.
#[derive(Default)]
pub(crate) struct Fitness(Mutex<Option<Unfit>>);

/// Whether this replica takes no more of the log: its disk is full, and nobody stops writing for it. If the voters are short
/// of space too it goes on, or it would never see the deletions that relieve them all. It also does once what they
/// hold fits on it again.
pub(crate) fn refuses_log(route: &Route) -> bool {
    is_full_replica(route) && !route.upkeep.rooms.is_scarce() && !route.upkeep.rooms.fits_again()
}

fn is_full_replica(route: &Route) -> bool {
    route.upkeep.rooms.of_any(route.node_id).is_some_and(Room::is_full)
        && route.replica.is_replica(route.node_id)
}

/// Checks again and again, until the node is gone or has stopped.
pub(crate) async fn watch(node: Weak<Inner>, observer: Arc<dyn Observer>) {
    let mut pause = CHECK_EVERY;
    loop {
        sleep(pause).await;
        let Some(route) = node.upgrade().map(|inner| inner.route.clone()) else { return };
        if route.replica.is_replica(route.node_id) && route.replica.status().role == Role::Leader {
            // It was elected while its demotion was half done. If this fails, the next check tries again.
            drop(hand_over(&route, route.deadline(HANDOVER_TIMEOUT)).await);
        }
        let before = *route.fitness.0.lock();
        let unfit = tokio::select! {
            biased;
            _ = route.replica.stopped() => {
                // A stopped node refuses clients with its own reason.
                *route.fitness.0.lock() = None;
                return;
            }
            unfit = check(&route, before) => unfit,
        };
        *route.fitness.0.lock() = unfit;
        match unfit {
            Some(why) if unfit != before => tracing::warn!("{why}: redirecting its clients"),
            None if before.is_some() => tracing::info!("this node serves clients again"),
            _ => {}
        }
        if unfit.is_some() {
            // Each time: a client may have been admitted just as it became unfit.
            observer.turn_away();
        }
        let is_late = matches!(unfit, Some(Unfit::Behind | Unfit::CutOff));
        pause = if is_late { RETRY_PAUSE } else { CHECK_EVERY };
    }
}

async fn check(route: &Route, before: Option<Unfit>) -> Option<Unfit> {
    // If a voter is full too, clients would gain nothing by moving.
    if is_full_replica(route) && route.upkeep.rooms.full().is_none() {
        return Some(Unfit::DiskFull);
    }
    if planted::is(Bug::CutOffServesOn) && !route.replica.is_replica(route.node_id) {
        return None;
    }
    // Without other voters, nothing is committed that this node lacks.
    if route.replica.status().voters.iter().all(|voter| *voter == route.node_id) {
        return None;
    }
    let patience = if before.is_some() { CAUGHT_UP } else { MAX_LAG };
    let mut timeout = pin!(run_for(route.timing().scale(patience)));
    let index = tokio::select! {
        biased;
        index = read_index(route) => index,
        () = &mut timeout => return Some(Unfit::CutOff),
    };
    tokio::select! {
        biased;
        () = catch_up(route, index) => None,
        () = timeout => Some(Unfit::Behind),
    }
}

/// Asks until a leader confirms a read index.
async fn read_index(route: &Route) -> u64 {
    loop {
        match barrier::round(route).await {
            Ok(point) => return point.index,
            Err(()) => sleep(RETRY_PAUSE).await,
        }
    }
}

/// Waits until `index` is applied here. A leader is never behind: it acknowledges only what it has applied.
async fn catch_up(route: &Route, index: u64) {
    let replica = &route.replica;
    while replica.applied() < Some(index) && replica.leader() != Some(route.node_id) {
        sleep(RETRY_PAUSE).await;
    }
}

/// Sleeps in steps, so that a pause of the whole process counts as one step and moves no client by itself.
async fn run_for(time: Duration) {
    const STEPS: u32 = 10;
    for _ in 0..STEPS {
        sleep(time / STEPS).await;
    }
}

impl Cluster {
    /// Why this node turns clients away, if it does.
    pub fn unfit(&self) -> Option<Unfit> {
        self.inner.route.fitness.0.lock().filter(|_| self.removed().is_none())
    }
}

//! Whether a [replica](crate::roles) is fit to serve.
//!
//! The voters go on without it, so it must notice by itself that it has fallen behind: its idle clients would else wait
//! for pushes that never come. It asks the voters what they have applied, and checks that it gets there in time. That
//! needs no leader, so an election or a lost quorum moves no client.

use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use roost_raft::Role;
use tokio::time::{Instant, sleep};

use crate::forward::Route;
use crate::nodes::hand_over;
use crate::room::Room;
use crate::wire::{Answer, Call};
use crate::{Cluster, Inner, Observer};

/// Between two checks.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// How long a voter may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How far a replica may be behind, or for how long without an answer, before it stops serving.
const MAX_LAG: Duration = Duration::from_secs(5);
/// How close it must be to serve again. Less, so that clients are not moved back and forth.
const CAUGHT_UP: Duration = Duration::from_secs(2);

/// Why a replica does not serve clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unfit {
    /// It is too far behind the voters.
    Behind,
    /// No voter answers it.
    CutOff,
    /// Its disk is full.
    DiskFull,
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Behind => "this replica is too far behind the voters",
            Self::CutOff => "this replica cannot reach any voter",
            Self::DiskFull => "this replica's disk is full",
        })
    }
}

/// The outcome of the last check.
#[derive(Default)]
pub(crate) struct Fitness(Mutex<Option<Unfit>>);

/// Whether this replica takes no more of the log: its disk is full, and nobody stops writing for it. If the voters are short
/// of space too it goes on, or it would never see the deletions that relieve them all.
pub(crate) fn refuses_log(route: &Route) -> bool {
    is_full_replica(route) && !route.upkeep.rooms.is_scarce()
}

fn is_full_replica(route: &Route) -> bool {
    route.upkeep.rooms.of_any(route.node_id).is_some_and(Room::is_full)
        && route.replica.is_replica(route.node_id)
}

/// Checks again and again, until the node is gone or has stopped.
pub(crate) async fn watch(node: Weak<Inner>, observer: Arc<dyn Observer>) {
    let mut heard = Instant::now();
    loop {
        sleep(CHECK_EVERY).await;
        let Some(route) = node.upgrade().map(|inner| inner.route.clone()) else { return };
        let before = *route.fitness.0.lock();
        let unfit = if route.replica.is_replica(route.node_id) {
            match route.replica.status().role {
                Role::Stopped => return,
                // It was elected while its demotion was half done. If this fails, the next check tries again.
                Role::Leader => drop(hand_over(&route, route.deadline(ANSWER_TIMEOUT)).await),
                _ => {}
            }
            check(&route, before, &mut heard).await
        } else {
            heard = Instant::now();
            None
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
    }
}

/// `heard` is when a voter answered last.
async fn check(route: &Route, before: Option<Unfit>, heard: &mut Instant) -> Option<Unfit> {
    // If a voter is full too, clients would gain nothing by moving.
    if is_full_replica(route) && route.upkeep.rooms.full().is_none() {
        return Some(Unfit::DiskFull);
    }
    let Some(newest) = applied_by_voters(route).await else {
        return if heard.elapsed() >= route.timing().scale(MAX_LAG) {
            Some(Unfit::CutOff)
        } else {
            before
        };
    };
    let patience = if before.is_some() { CAUGHT_UP } else { MAX_LAG };
    let caught_up = route.replica.wait_applied(newest, route.deadline(patience)).await;
    *heard = Instant::now();
    (!caught_up).then_some(Unfit::Behind)
}

/// The newest entry that a voter has applied; `None` if none answers.
async fn applied_by_voters(route: &Route) -> Option<u64> {
    let status = route.replica.status();
    let (call, deadline) = (Call::Standing { shard: route.shard }, route.deadline(ANSWER_TIMEOUT));
    let voters = status.voters.iter();
    let asked = voters.map(|id| route.transport.call(*id, status.members.get(id), &call, deadline));
    let applied = join_all(asked).await.into_iter().filter_map(|answer| match answer {
        Ok(Answer::Standing(standing)) => standing.digests.iter().map(|(index, _)| *index).max(),
        _ => None,
    });
    applied.max()
}

impl Cluster {
    /// Why this node turns clients away, if it is a replica that does.
    pub fn unfit(&self) -> Option<Unfit> {
        *self.inner.route.fitness.0.lock()
    }
}

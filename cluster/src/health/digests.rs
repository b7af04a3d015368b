//! Digests of this node's state, and their comparison with those of its peers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use parking_lot::Mutex;
use roost_raft::{NodeId, Replica, host};
use roost_storage::store::Store;
use roost_storage::{Divergence, Fault, Gather as _, version};

use super::agreement::{self, HistoryComparison};
use crate::disk::space::DiskSpace;
use crate::wire::{Health, HistorySample};

/// A digest is kept of each entry whose index, counted from one, is a multiple of this.
const DIGEST_EVERY: u64 = 1_024;
/// How many are kept. At 10,000 entries a second they reach back for six seconds.
const DIGESTS_KEPT: usize = 64;

/// Recent digests, and whether a comparison has found a difference.
#[derive(Default)]
pub(crate) struct Digests {
    recent: Mutex<VecDeque<HistorySample>>,
    alarm: Mutex<Option<String>>,
}

impl Digests {
    /// Takes a digest after some entries. Called on the apply path.
    pub(crate) fn applied(&self, index: u64, store: &Store) {
        if (index + 1).is_multiple_of(DIGEST_EVERY)
            && let Some(point) = newest(store)
        {
            let mut digests = self.recent.lock();
            digests.truncate(DIGESTS_KEPT - 1);
            digests.push_front(point);
        }
    }

    /// Forgets the digests of a state that was replaced.
    pub(crate) fn state_replaced(&self) {
        self.recent.lock().clear();
    }

    /// This node's health report.
    pub(crate) fn health(&self, replica: &Replica, space: Option<DiskSpace>) -> Health {
        let mut digests: Vec<_> = self.recent.lock().iter().copied().collect();
        digests.extend(newest(replica.store()));
        let elected = replica.elected();
        Health { version: version::NEWEST, unix_ms: host::unix_ms(), digests, elected, space }
    }

    /// Why the cluster needs an operator's attention, if it does.
    pub(crate) fn alarm(&self) -> Option<String> {
        self.alarm.lock().clone()
    }

    /// Stops this node if a majority contradicts its history, and raises the alarm if no majority can decide.
    pub(crate) fn compare(
        &self,
        replica: &Replica,
        voters: &BTreeSet<NodeId>,
        reports: &BTreeMap<NodeId, Health>,
    ) {
        let own = self.health(replica, None);
        let compared = |points: fn(&Health) -> Vec<HistorySample>| {
            let others = reports.iter().map(|(id, peer)| (*id, points(peer))).gather();
            agreement::histories(voters, &points(&own), &others)
        };
        // Its log may also be from another history, with entries that only appear to match. A peer's state cannot repair
        // that.
        let stop = |difference: String| {
            replica.store().fail(&Fault::Foreign(format!(
            "{difference}: its disk or memory is corrupt, or its data directory comes from a different \
             backup than theirs. The other nodes keep serving: remove this node from the cluster and \
             add a new one"
        )));
        };
        let alarm = match (compared(Health::leaders), compared(|peer| peer.digests.clone())) {
            (HistoryComparison::Diverged(term), _) => {
                return stop(format!(
                    "in term {term} a majority of the nodes followed a different leader than this node"
                ));
            }
            (_, HistoryComparison::Diverged(index)) => {
                // It followed the same leaders. A repair still refuses a state that contradicts its log.
                let what = format!(
                    "corrupt data: after entry {index} a majority of the nodes has another state than this one"
                );
                return replica.store().fail(&Fault::Diverged(Divergence::State, what));
            }
            (HistoryComparison::Differ(term, nodes), _) => Some(format!(
                "in term {term} this node and {nodes:?} followed different leaders, and no majority can \
             decide which is right"
            )),
            (_, HistoryComparison::Differ(index, nodes)) => Some(format!(
                "after entry {index} the states of this node and of {nodes:?} differ, and no majority can \
             decide which is right"
            )),
            (HistoryComparison::Equal, HistoryComparison::Equal) => None,
        };
        let mut raised = self.alarm.lock();
        if let Some(why) = alarm.as_ref().filter(|why| raised.as_ref() != Some(why)) {
            tracing::error!("{why}");
        }
        // The alarm is sticky, because the digests that raised it are soon dropped.
        *raised = alarm.or(raised.take());
    }
}

fn newest(store: &Store) -> Option<HistorySample> {
    let (position, digest) = store.digest();
    Some((position?.index, digest.0))
}

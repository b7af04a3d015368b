//! Whether the members' disks have room for more.
//!
//! Each node measures its own every few seconds and tells the others ([`upkeep`](crate::upkeep)). All hold the same, so
//! where one is full no node takes in what would add to the store. What frees room goes on. A replica's disk does not
//! count: it [stops serving](crate::fitness) instead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use roost_raft::NodeId;
use roost_storage::store::Store;
use serde::{Deserialize, Serialize};

use crate::shortage::{DiskUsage, EvictionBlocked, Gauge};

/// Measures this node's. It may read a folder for that.
pub type MeasureRoom = Arc<dyn Fn(&Store) -> DiskUsage + Send + Sync>;

/// How much a node holds, log and store together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Room {
    /// Bytes on its disk.
    pub used: u64,
    /// How many there may be before nothing is added any more. What is left then is for what frees room.
    pub most: u64,
}

impl Room {
    /// Whether nothing may be added.
    pub fn is_full(self) -> bool {
        self.used >= self.most
    }

    /// Whether this many bytes, in the place of all that it has, would leave a tenth free.
    pub(crate) fn holds(self, bytes: u64) -> bool {
        bytes < self.most - self.most / 10
    }

    /// Whether somebody should see to it: four fifths are taken.
    pub fn is_scarce(self) -> bool {
        self.used >= self.most - self.most / 5
    }
}

/// What is known of all members.
#[derive(Default)]
pub(crate) struct Rooms {
    known: Mutex<BTreeMap<NodeId, Room>>,
    /// The same of replicas.
    replicas: Mutex<BTreeMap<NodeId, Room>>,
    /// A node that is full; 0 if none is.
    full: AtomicU64,
    /// This node's own disk in detail.
    gauge: Mutex<Option<Gauge>>,
    /// Why this node evicts nothing although it is short of space.
    blocked: Mutex<Option<EvictionBlocked>>,
    /// While this node is full, and what a voter holds would fit on it: the bytes of its other files when that began.
    fitting: Mutex<Option<u64>>,
}

impl Rooms {
    /// Takes what all who answered said; whether one of them has little left.
    pub(crate) fn looked(&self, rooms: BTreeMap<NodeId, Room>) -> bool {
        let mut known = self.known.lock();
        for (node, room) in &rooms {
            let before = known.get(node);
            let (full, scarce) = (Room::is_full, Room::is_scarce);
            let was = |state: fn(Room) -> bool| before.is_some_and(|before| state(*before));
            let Room { used, most } = *room;
            if full(*room) && !was(full) {
                tracing::error!(
                    node,
                    used,
                    most,
                    "a node's disk is full: nothing is added until disk space is freed"
                );
            } else if scarce(*room) && !was(scarce) {
                tracing::warn!(node, used, most, "a node's disk is nearly full");
            } else if !full(*room) && was(full) {
                tracing::info!(node, used, most, "a node has enough disk space again");
            }
        }
        let full = rooms.iter().find(|(_, room)| room.is_full());
        self.full.store(full.map_or(0, |(node, _)| *node), Ordering::Relaxed);
        let scarce = rooms.values().any(|room| room.is_scarce());
        *known = rooms;
        scarce
    }

    /// A member whose disk is full, if there is one.
    pub(crate) fn full(&self) -> Option<NodeId> {
        Some(self.full.load(Ordering::Relaxed)).filter(|node| *node > 0)
    }

    /// Takes in a measurement of this node's disk.
    pub(crate) fn measured(&self, usage: DiskUsage) -> Gauge {
        let mut gauge = self.gauge.lock();
        let before = *gauge;
        *gauge.insert(Gauge::after(before, usage))
    }

    /// The newest measurement of this node's disk.
    pub(crate) fn gauge(&self) -> Option<Gauge> {
        *self.gauge.lock()
    }

    /// Notes why this node evicts nothing although it is short of space, if so.
    pub(crate) fn note_blocked(&self, node: NodeId, blocked: Option<EvictionBlocked>) {
        let before = std::mem::replace(&mut *self.blocked.lock(), blocked);
        if let Some(why) = blocked.filter(|_| blocked != before) {
            tracing::warn!(node, "this node's disk is nearly full, and nothing is evicted: {why}");
        }
    }

    /// What was noted so last.
    pub(crate) fn blocked(&self) -> Option<EvictionBlocked> {
        *self.blocked.lock()
    }

    /// Whether a member that is no replica has little left.
    pub(crate) fn is_scarce(&self) -> bool {
        self.known.lock().values().any(|room| room.is_scarce())
    }

    /// Takes what the replicas said.
    pub(crate) fn note_replicas(&self, rooms: BTreeMap<NodeId, Room>) {
        *self.replicas.lock() = rooms;
    }

    /// The full replica that may hold the most.
    pub(crate) fn largest_full_replica(&self) -> Option<Room> {
        self.replicas
            .lock()
            .values()
            .copied()
            .filter(|room| room.is_full())
            .max_by_key(|room| room.most)
    }

    /// Notes whether what the smallest voter holds would fit in the place of this full node's store and log.
    pub(crate) fn compare(&self, own: DiskUsage, voters: impl Iterator<Item = NodeId>) {
        let smallest = voters.filter_map(|id| self.of(id)).map(|room| room.used).min();
        let mut fitting = self.fitting.lock();
        // The snapshot that it then receives is among its other files.
        let other = fitting.unwrap_or(own.other);
        let fits = smallest.is_some_and(|used| own.room().holds(used.saturating_add(other)));
        *fitting = (fits && own.room().is_full()).then_some(other);
    }

    /// Whether catching up with the voters would end this node's shortage.
    pub(crate) fn fits_again(&self) -> bool {
        self.fitting.lock().is_some()
    }

    /// What is known of a node, whatever its role.
    pub(crate) fn of_any(&self, node: NodeId) -> Option<Room> {
        self.of(node).or_else(|| self.replicas.lock().get(&node).copied())
    }

    /// What is known of a node that is no replica.
    pub(crate) fn of(&self, node: NodeId) -> Option<Room> {
        self.known.lock().get(&node).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fullest_member_counts_as_long_as_it_is_there() {
        let rooms = Rooms::default();
        let looked = |used: &[(NodeId, u64)]| {
            rooms.looked(
                used.iter().map(|(node, used)| (*node, Room { used: *used, most: 100 })).collect(),
            )
        };
        assert!(!looked(&[(1, 10), (2, 79)]));
        assert!(looked(&[(1, 10), (2, 80)]));
        assert_eq!(rooms.full(), None);
        assert!(looked(&[(1, 10), (2, 100), (3, 99)]));
        assert_eq!((rooms.full(), rooms.of(3).map(|room| room.used)), (Some(2), Some(99)));
        assert!(!looked(&[(1, 10)]));
        assert_eq!(rooms.full(), None);
    }
}

//! Estimates of the disk space that applied entries need, in the log and in their checkpoint. They err on the large side.

use std::sync::atomic::Ordering;

use super::Store;

/// On sled, a checkpoint writes each byte into its journal, and sled takes about twice as much again.
const SLED_FACTOR: u64 = 3;
/// sled deletes replaced pages late. They were measured at a fifth of a small store, and at about 30 MiB.
const GARBAGE_DIVISOR: u64 = 4;
const MAX_GARBAGE_BYTES: u64 = 48 << 20;

impl Store {
    /// The memory of the state that is not checkpointed yet.
    pub fn dirty_bytes(&self) -> usize {
        self.hot.read().dirty_bytes()
    }

    /// The disk space that must stay free for the next checkpoint, beyond the fixed reserve.
    pub fn checkpoint_reserve(&self) -> u64 {
        let checkpoint = self.checkpoint_bytes(self.dirty_bytes());
        if !self.cold.needs_copy() {
            return checkpoint;
        }
        checkpoint + (self.tier_stats().cold_bytes / GARBAGE_DIVISOR).min(MAX_GARBAGE_BYTES)
    }

    /// The disk space for all entries that this process has applied. It never decreases.
    pub fn disk_demand(&self) -> u64 {
        self.disk_demand.load(Ordering::Relaxed)
    }

    /// The disk space for a command of this length that is stored whole.
    pub fn demand_of(&self, command_bytes: usize) -> u64 {
        command_bytes as u64 + self.checkpoint_bytes(command_bytes)
    }

    pub(super) fn add_disk_demand(&self, entry_bytes: usize, dirty_bytes: usize) {
        let demand = entry_bytes as u64 + self.checkpoint_bytes(dirty_bytes);
        self.disk_demand.fetch_add(demand, Ordering::Relaxed);
    }

    fn checkpoint_bytes(&self, dirty_bytes: usize) -> u64 {
        dirty_bytes as u64 * if self.cold.needs_copy() { SLED_FACTOR } else { 1 }
    }
}

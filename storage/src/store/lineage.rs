//! A state's lineage: the epochs that led to it, which show whether one state descends from another.
//!
//! Clusters restored from one backup use the same terms and indexes for different entries, but their random
//! [epochs](crate::store::epochs) differ. Backup files include the epochs, so that none is mistaken for the continuation
//! of another history.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::records::State;
use super::{Mark, Store, records};
use crate::fs::Disk;
use crate::limits::MAX_EPOCHS;
use crate::model::{LogPosition, ShardId};
use crate::{Fault, codec, cold};

/// A state's position, and the epochs that led to it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The newest applied entry.
    pub applied: Option<LogPosition>,
    /// The index after the newest entry that had commands.
    written: u64,
    /// Each epoch's ID and first index, oldest first.
    epochs: Vec<(u64, u64)>,
}

impl Lineage {
    pub(crate) fn of(state: &State) -> Self {
        Self {
            applied: state.applied,
            written: state.versioned.written,
            epochs: state.epochs().collect(),
        }
    }

    /// Reads a snapshot file to its end, and gives the lineage of its state.
    ///
    /// # Errors
    /// What is wrong with the file.
    pub fn of_snapshot_file(disk: &dyn Disk, path: &Path, shard: ShardId) -> Result<Self, Fault> {
        Ok(Self::of(&State::decode(&cold::check_file(disk, path, shard)?)?))
    }

    /// The lineage that a snapshot's first frame names.
    ///
    /// # Errors
    /// What is wrong with that frame.
    pub fn of_snapshot_start(mut start: &[u8], shard: ShardId) -> Result<Self, Fault> {
        Ok(Self::of(&State::decode(cold::SnapshotReader::new(&mut start, shard)?.meta())?))
    }

    /// The state's resume token; `None` before the first epoch.
    pub fn mark(&self) -> Option<Mark> {
        self.epochs.last().map(|(epoch, _)| Mark { epoch: *epoch, at: self.written })
    }

    /// The ID of the oldest recorded epoch.
    pub fn first_epoch(&self) -> Option<u64> {
        self.epochs.first().map(|(epoch, _)| *epoch)
    }

    /// Whether this state is `earlier` or descends from it. `None` if `earlier` predates the first epoch.
    pub fn continues(&self, earlier: &Self) -> Option<bool> {
        earlier.mark().map(|mark| self.has_issued(mark))
    }

    /// Whether this state or an ancestor issued that resume token.
    pub fn has_issued(&self, mark: Mark) -> bool {
        let Some(index) = self.epochs.iter().position(|(id, _)| *id == mark.epoch) else {
            return false;
        };
        mark.at <= self.epochs.get(index + 1).map_or(self.written, |(_, first)| *first)
    }

    /// Whether this state is at least as far as `earlier`, and provably does not descend from it.
    pub fn contradicts(&self, earlier: &Self) -> bool {
        // A full list may have dropped the other's epoch.
        let has_all_epochs = self.epochs.len() < MAX_EPOCHS;
        has_all_epochs && self.written >= earlier.written && self.continues(earlier) == Some(false)
    }

    /// Encodes it with only the epochs that can apply from entry `index` on.
    pub fn encode_from(mut self, index: u64) -> Vec<u8> {
        // An epoch's first index may precede the entry that records it, so keep the previous epoch too.
        let begun = self.epochs.partition_point(|(_, first)| *first <= index);
        self.epochs.drain(..begun.saturating_sub(2));
        codec::encode(&self)
    }

    /// Decodes the output of [`Lineage::encode_from`].
    ///
    /// # Errors
    /// Those of [`codec::decode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Fault> {
        records::record("the history of a log part", bytes)
    }
}

impl Store {
    /// The lineage of the newest applied entry.
    pub fn lineage(&self) -> Lineage {
        Lineage::of(&self.hot.read().state)
    }

    /// Frees the numbers of nodes that left, for a new cluster that begins with this state. No log entry records it, so this
    /// must be the cluster's only store. It is durable with the first checkpoint after another entry.
    pub fn forget_retired_nodes(&self) {
        let mut ledger = self.applier.lock();
        ledger.state.forget_retired();
        self.hot.write().state.forget_retired();
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn lineage(written: u64, epochs: &[(u64, u64)]) -> Lineage {
        let applied = Some(LogPosition { term: 2, index: written });
        Lineage { applied, written, epochs: epochs.to_vec() }
    }

    #[test]
    fn clusters_restored_from_one_backup_continue_it_and_not_each_other() {
        let backup = lineage(10, &[(7, 0)]);
        let original = lineage(20, &[(7, 0)]);
        let (first, second) = (lineage(20, &[(7, 0), (8, 10)]), lineage(40, &[(7, 0), (9, 10)]));
        for later in [&backup, &original, &first, &second] {
            assert_eq!(later.continues(&backup), Some(true));
        }
        for (later, earlier) in
            [(&second, &first), (&second, &original), (&original, &first), (&backup, &original)]
        {
            assert_eq!(later.continues(earlier), Some(false));
        }
        assert_eq!(backup.continues(&lineage(0, &[])), None);
    }

    #[test]
    fn a_part_keeps_the_epochs_that_it_can_follow() {
        // Epoch 4 was recorded in entry 32, after entries without commands.
        let bytes = lineage(50, &[(1, 0), (2, 10), (3, 20), (4, 30), (5, 40)]).encode_from(31);
        assert_eq!(bytes, [1, 1, 2, 50, 50, 3, 3, 20, 4, 30, 5, 40]);
        let part = Lineage::decode(&bytes).unwrap();
        assert_eq!(part.continues(&lineage(30, &[(2, 10), (3, 20)])), Some(true));
    }
}

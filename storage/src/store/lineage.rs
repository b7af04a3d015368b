//! Which history a state belongs to.
//!
//! Clusters that were restored from one backup use the same terms and indexes for different entries. Their
//! [lives](crate::store::epochs) differ, since those are drawn at random: backup files carry them, so that none is taken for the
//! continuation of another history.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::records::State;
use super::{Mark, Store, records};
use crate::fs::Disk;
use crate::model::{LogPosition, ShardId};
use crate::{Fault, codec, cold};

/// Where a state stands, and the lives of the cluster that led there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The newest applied entry.
    pub applied: Option<LogPosition>,
    /// The index after the newest entry that had commands.
    written: u64,
    /// Each life's id and first index, the oldest first.
    lives: Vec<(u64, u64)>,
}

impl Lineage {
    fn of(state: &State) -> Self {
        Self {
            applied: state.applied,
            written: state.rules.written,
            lives: state.lives().collect(),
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
    #[doc(hidden)]
    pub fn of_snapshot_start(mut start: &[u8], shard: ShardId) -> Result<Self, Fault> {
        Ok(Self::of(&State::decode(cold::SnapshotReader::new(&mut start, shard)?.meta())?))
    }

    /// Where the state stands; `None` before the log named any life.
    pub fn mark(&self) -> Option<Mark> {
        self.lives.last().map(|(life, _)| Mark { life: *life, at: self.written })
    }

    /// The id of the oldest life that it remembers.
    pub fn first_life(&self) -> Option<u64> {
        self.lives.first().map(|(life, _)| *life)
    }

    /// Whether this state is `earlier`, or came from it. `None` if that one is from before the log named any life.
    pub fn continues(&self, earlier: &Self) -> Option<bool> {
        earlier.mark().map(|mark| self.gave(mark))
    }

    /// Whether this state, or one that it came from, gave that mark.
    pub fn gave(&self, mark: Mark) -> bool {
        let Some(place) = self.lives.iter().position(|(id, _)| *id == mark.life) else {
            return false;
        };
        mark.at <= self.lives.get(place + 1).map_or(self.written, |(_, first)| *first)
    }

    /// Its bytes, with only the lives that a state from entry `index` on can be in.
    pub fn encode_from(mut self, index: u64) -> Vec<u8> {
        // A life's first index may lie before the entry that names it, so the one before it stays too.
        let begun = self.lives.partition_point(|(_, first)| *first <= index);
        self.lives.drain(..begun.saturating_sub(2));
        codec::encode(&self)
    }

    /// Reads what [`Lineage::encode_from`] gave.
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

    fn lineage(written: u64, lives: &[(u64, u64)]) -> Lineage {
        let applied = Some(LogPosition { term: 2, index: written });
        Lineage { applied, written, lives: lives.to_vec() }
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
    fn a_part_keeps_the_lives_that_it_can_follow() {
        // Life 4 was named in entry 32, after entries without commands.
        let bytes = lineage(50, &[(1, 0), (2, 10), (3, 20), (4, 30), (5, 40)]).encode_from(31);
        assert_eq!(bytes, [1, 1, 2, 50, 50, 3, 3, 20, 4, 30, 5, 40]);
        let part = Lineage::decode(&bytes).unwrap();
        assert_eq!(part.continues(&lineage(30, &[(2, 10), (3, 20)])), Some(true));
    }
}

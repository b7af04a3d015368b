//! Queries about object storage: the bucket setting, where each file is (its *placement*), and pending object deletions.

use super::keys;
use super::model::{BucketState, Deletion, Destination, Move, Placement, Relocation, Stage};
use crate::Fault;
use crate::catalogue::Kind;
use crate::files::keys::{of_file, root};
use crate::files::model::FileId;
use crate::files::query::{FileLookup as _, decode};
use crate::store::View;
use crate::store::lookup::Lookup;
use crate::store::metadata::Metadata as _;

pub(super) fn state(store: &impl Lookup) -> Result<BucketState, Fault> {
    store.decoded_or_default("the bucket's state", &root(Kind::FileBucket))
}

pub(super) fn relocation(store: &impl Lookup) -> Result<Option<Relocation>, Fault> {
    store.file_metadata(&root(Kind::BucketRelocation))
}

pub(super) fn placement(store: &impl Lookup, id: FileId) -> Result<Option<Placement>, Fault> {
    store.file_metadata(&of_file(Kind::FilePlacement, id))
}

pub(super) fn at_stage(
    store: &impl Lookup,
    stage: Stage,
    after: Option<Placement>,
    limit: usize,
) -> Result<Vec<Placement>, Fault> {
    let after = after.as_ref().map(keys::listed).unwrap_or_default();
    let entries = store.metadata_after(keys::listed_at(stage), &after, limit)?;
    entries.iter().map(|(_, value)| decode(value)).collect()
}

impl View<'_> {
    /// The bucket's setting and totals.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn bucket(&self) -> Result<BucketState, Fault> {
        state(self)
    }

    /// The unfinished change of the destination.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn relocation(&self) -> Result<Option<Relocation>, Fault> {
        relocation(self)
    }

    /// The placement of a movable file.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn placement(&self, id: FileId) -> Result<Option<Placement>, Fault> {
        placement(self, id)
    }

    /// Whether only the bucket keeps a file.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn is_moved(&self, id: FileId) -> Result<bool, Fault> {
        Ok(self.placement(id)?.is_some_and(|it| it.stage == Stage::Moved))
    }

    /// Where the bucket has a verified copy of a file, if it has one.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn bucket_copy(&self, id: FileId) -> Result<Option<(Destination, Move)>, Fault> {
        let Some(placement) = self.placement(id)?.filter(|it| it.stage.is_in_bucket()) else {
            return Ok(None);
        };
        Ok(self.bucket()?.destination.map(|to| (to, placement.current())))
    }

    /// A page of placements at a stage, the oldest first.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn placements_at(
        &self,
        stage: Stage,
        after: Option<Placement>,
        limit: usize,
    ) -> Result<Vec<Placement>, Fault> {
        at_stage(self, stage, after, limit)
    }

    /// A page of placements, in the order of their files' IDs.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn placements(&self, after: Option<FileId>, limit: usize) -> Result<Vec<Placement>, Fault> {
        let after = after.map(|id| of_file(Kind::FilePlacement, id)).unwrap_or_default();
        let entries = self.metadata_after(root(Kind::FilePlacement), &after, limit)?;
        entries.iter().map(|(_, value)| decode(value)).collect()
    }

    /// A page of pending deletions, in order.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn object_deletions(
        &self,
        after: Option<Deletion>,
        limit: usize,
    ) -> Result<Vec<Deletion>, Fault> {
        let after = after.map(|it| keys::deletion(it.entry, it.of)).unwrap_or_default();
        let entries = self.metadata_after(root(Kind::ObjectDeletion), &after, limit)?;
        entries.iter().map(|(_, value)| decode(value)).collect()
    }

    /// Whether a move may have objects in the bucket: it is still current, or its objects await their first deletion.
    ///
    /// # Errors
    /// A [`Fault`] of the cold tier.
    pub fn has_objects(&self, of: Move) -> Result<bool, Fault> {
        Ok(self.placement(of.0)?.is_some_and(|it| it.current() == of && it.stage != Stage::Disk)
            || self.metadata_at(&keys::deletion(0, of))?.is_some())
    }

    /// Whether eviction must not count a file's bytes: they have left the disk, or will. Otherwise an outage of the bucket would
    /// evict all older messages, whose files free nothing.
    pub(crate) fn leaves_disk(&self, id: FileId) -> Result<bool, Fault> {
        let state = self.bucket()?;
        Ok(if state.is_on {
            state.is_indexing() || self.placement(id)?.is_some()
        } else {
            self.bucket_copy(id)?.is_some()
        })
    }
}

//! Integrity check of file placements (whether a file is on disk or in the bucket) against the files' parts, the
//! placement index and the totals. It runs during the store's full verification scan.

use std::collections::BTreeMap;

use super::keys;
use super::model::{BucketState, Deletion, Placement};
use crate::Fault;
use crate::catalogue::Kind;
use crate::cold::Pairs;
use crate::files::check::each;
use crate::files::keys::root;
use crate::files::model::FileId;

/// `sizes` has the bytes of each file's parts.
pub(in crate::files) fn check(
    cold: &dyn Pairs,
    sizes: &BTreeMap<FileId, u64>,
) -> Result<(), Fault> {
    let require = |holds: bool| {
        holds.then_some(()).ok_or_else(|| Fault::corrupt("the records of where files are differ"))
    };
    let (mut counted, mut stored, mut listed) =
        (BucketState::default(), BucketState::default(), BTreeMap::new());
    each(cold, root(Kind::FileBucket), |_, state| {
        stored = state;
        Ok(())
    })?;
    each(cold, root(Kind::FilePlacement), |_, placement: Placement| {
        let total = &mut counted.totals[placement.stage as usize];
        (total.files, total.bytes) = (total.files + 1, total.bytes + placement.size);
        listed.insert(keys::listed(&placement), placement);
        require(sizes.get(&placement.file) == Some(&placement.size))
    })?;
    each(cold, root(Kind::PlacementByStage), |key, placement| {
        require(listed.remove(key) == Some(placement))
    })?;
    each(cold, root(Kind::ObjectDeletion), |key, deletion: Deletion| {
        counted.deleting += u64::from(deletion.entry == 0);
        require(key == keys::deletion(deletion.entry, deletion.of))
    })?;
    require(
        listed.is_empty() && (counted.totals, counted.deleting) == (stored.totals, stored.deleting),
    )
}

//! Storage keys for the index of file locations (placements), and for pending deletions of bucket objects.

use super::model::{Move, Placement, Stage};
use crate::catalogue::Kind;
use crate::files::keys::index_entry;

/// A placement's index entry, sorted by stage and then by age.
pub(super) fn listed(placement: &Placement) -> Vec<u8> {
    [&listed_at(placement.stage)[..], &placement.sent_ms.to_be_bytes(), &placement.file.0].concat()
}

/// The prefix of the `listed` keys for a stage.
pub(super) fn listed_at(stage: Stage) -> Vec<u8> {
    index_entry(Kind::PlacementByStage, stage as u64, &[])
}

/// A pending deletion.
pub(super) fn deletion(entry: u64, (file, number): Move) -> Vec<u8> {
    index_entry(Kind::ObjectDeletion, entry, &[&file.0[..], &number.to_be_bytes()].concat())
}

#[cfg(test)]
mod tests {
    use super::super::model::{BucketState, Deletion, Destination, IndexPass, Relocation};
    use super::*;
    use crate::codec::encode;
    use crate::files::model::{FileId, FileUsage};

    #[test]
    fn keys_and_records_keep_their_bytes() {
        let (file, id) = (FileId([7; 16]), &[7; 16][..]);
        let placement =
            Placement { file, moves: 1, stage: Stage::Moved, sent_ms: 3, size: 4, parts: 5 };
        let [two, three] = [2_u64, 3].map(u64::to_be_bytes);
        assert_eq!(listed(&placement), [&[13, 129, 0][..], &two, &three, id].concat());
        assert_eq!(deletion(2, (file, 1)), [&[13, 130, 0][..], &two, id, &[0, 0, 0, 1]].concat());
        assert_eq!(encode(&placement), [&[1], id, &[1, 2, 3, 4, 5]].concat());
        assert_eq!(
            encode(&Deletion { entry: 2, of: (file, 3), parts: 4 }),
            [&[1, 2], id, &[3, 4]].concat()
        );
        let relocation = Relocation {
            from: Destination::new("a".to_owned(), 2, None),
            copied: placement.objects().next(),
        };
        assert_eq!(encode(&relocation), [&[1, 1, b'a', 2, 0, 1], id, &[1, 0]].concat());
        let state = BucketState {
            version: 2,
            destination: None,
            is_on: true,
            after_ms: 3,
            totals: [4, 5, 6, 7].map(|files| FileUsage { files, bytes: 8 }),
            deleting: 9,
            indexing: Some((IndexPass::RemovePictures, vec![10])),
        };
        assert_eq!(encode(&state), [1, 2, 0, 1, 3, 4, 8, 5, 8, 6, 8, 7, 8, 9, 1, 2, 1, 10]);
    }
}

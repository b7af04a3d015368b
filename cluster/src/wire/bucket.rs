//! Peer messages about files in a bucket.

use roost_storage::files::bucket::{Destination, ObjectName};
use roost_storage::files::{FileId, Part};
use serde::{Deserialize, Serialize};

/// A request about object storage, sent to every member.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum BucketCall {
    /// Tests that the peer can read an object that the caller wrote. With `writes`, also tests all other bucket
    /// operations.
    Probe { at: Destination, name: ObjectName, part: Part, writes: bool },
    /// Asks which of these files the peer has fully copied back to disk, once it has applied `index`.
    Holds { index: u64, files: Vec<FileId> },
    /// Requests the peer's bucket errors.
    Problems,
}

/// The response to any bucket call.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct BucketAnswer {
    pub(crate) files: Vec<FileId>,
    pub(crate) problems: Vec<String>,
}

#[cfg(test)]
mod tests {
    use roost_storage::codec::encode;

    use super::*;

    #[test]
    fn they_keep_their_bytes() {
        let (file, id) = (FileId([7; 16]), &[7; 16][..]);
        let (at, name) = (Destination::new("a".to_owned(), 2, None), ObjectName::new((file, 3), 4));
        let probe = BucketCall::Probe {
            at,
            name,
            part: Part { attempt: 5, len: 6, checksum: 8 },
            writes: true,
        };
        assert_eq!(encode(&probe), [&[1, 0, 1, b'a', 2, 0], id, &[3, 4, 5, 6, 8, 1]].concat());
        assert_eq!(
            encode(&BucketCall::Holds { index: 2, files: vec![file] }),
            [&[1, 1, 2, 1], id].concat()
        );
        let answer = BucketAnswer { files: vec![file], problems: vec!["a".to_owned()] };
        assert_eq!(encode(&answer), [&[1, 1], id, &[1, 1, b'a']].concat());
    }
}

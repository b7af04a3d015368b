//! Errors from storing or reading file contents.

use roost_storage::parts::PartName;

use crate::outcome::SubmitError;

/// Why bytes of a file were not stored or read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    /// A command, or a read of the state, failed.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// Too few voters have stored a part.
    #[error("a majority of the nodes cannot store this file now")]
    NoMajority,
    /// No node that answers has an intact copy of a part.
    #[error("no reachable node has an intact copy of part {} of file {}", .0.number, .0.file)]
    Unavailable(PartName),
    /// A backup needs a part of a file that was deleted.
    #[error("file {} was deleted before it was saved", .0.file)]
    Erased(PartName),
    /// The upload exceeds the file's declared size.
    #[error("there are more bytes than the declared length")]
    TooLong,
    /// Why the bucket cannot be used now. The text is for operators.
    #[error("{0}")]
    Bucket(String),
    /// The bucket has no intact object for a part.
    #[error("part {} of file {} is missing or corrupt in the bucket", .0.number, .0.file)]
    Lost(PartName),
}

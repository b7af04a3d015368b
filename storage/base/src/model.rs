//! Log positions, and the IDs and checksums of files.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A position in the replicated log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogPosition {
    /// The leader's term.
    pub term: u64,
    /// The entry's index; the first entry has index 0 (openraft's convention).
    pub index: u64,
}

/// The prefix of a profile or conversation picture that is a file. The file's ID follows.
pub const PICTURE_PREFIX: &str = "roost-file:";

/// A file's cluster-wide ID: 128 random bits, written as 32 lowercase hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileId(pub [u8; 16]);

/// The error for a string that is not a valid [`FileId`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a file's ID has 32 lowercase hexadecimal digits")]
pub struct InvalidFileId;

impl FileId {
    /// Parses the file ID from a picture URL, if it has one.
    pub fn of_picture(picture: &str) -> Option<Self> {
        picture.strip_prefix(PICTURE_PREFIX)?.parse().ok()
    }
}

impl FromStr for FileId {
    type Err = InvalidFileId;

    fn from_str(text: &str) -> Result<Self, InvalidFileId> {
        if text.len() != 32 || !text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')) {
            return Err(InvalidFileId);
        }
        u128::from_str_radix(text, 16).map(|id| Self(id.to_be_bytes())).map_err(|_| InvalidFileId)
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl fmt::Debug for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One version of a part of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Drawn at random by the node that received it, so that concurrent attempts do not overwrite each other.
    pub attempt: u64,
    /// Its length in bytes.
    pub len: u32,
    /// The XXH3-128 of its bytes.
    pub checksum: u128,
}

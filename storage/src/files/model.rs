//! The records of files and uploads.
//!
//! A file is stored in chunks called *parts*. A *holder* is a message or picture that references it.

use compact_str::CompactString;
pub use roost_storage_base::model::{FileId, InvalidFileId, PICTURE_PREFIX, Part};
use serde::{Deserialize, Serialize};

use crate::model::{ClientId, ConversationId, UserId};

/// A file's immutable metadata, given by its uploader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    pub id: FileId,
    /// Its display name, which is never used as a path.
    pub name: CompactString,
    pub content_type: CompactString,
    /// Its length in bytes.
    pub size: u64,
    /// Width and height of a picture or video, in pixels.
    pub dimensions: Option<(u32, u32)>,
    /// How long a recording lasts, in milliseconds.
    pub duration_ms: Option<u64>,
    /// Its thumbnail: another file, which this one references.
    pub thumbnail: Option<FileId>,
}

/// A reference to a file, which decides who may read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Holder {
    /// A message, by its sequence.
    Message(ConversationId, u64),
    /// A conversation, as its picture.
    Conversation(ConversationId),
    /// A profile, as its picture.
    Profile(UserId),
}

/// A file that a sender wants to attach.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileRef {
    pub id: FileId,
    /// The reference through which the sender can read it, unless the sender uploaded it.
    pub from: Option<Holder>,
}

/// A message's files. Since version 9.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Files {
    /// It has none.
    #[default]
    None,
    /// In a command: the files that the sender attaches.
    Asked(Vec<FileRef>),
    /// In a stored message: the resolved attachments.
    Attached(Vec<Attachment>),
}

impl Files {
    /// A stored message's attachments.
    pub fn attached(&self) -> &[Attachment] {
        match self {
            Self::Attached(files) => files,
            Self::None | Self::Asked(_) => &[],
        }
    }
}

/// An upload request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    pub file: Attachment,
    /// The length of each of its parts but the last.
    pub part_bytes: u32,
    /// Whether it can be resumed in another request.
    pub is_resumable: bool,
    /// The idempotency key: a retry with it finds the same upload.
    pub client_id: Option<ClientId>,
}

/// A file's retention state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Keeping {
    /// Never referenced so far. The file is deleted after this time, in milliseconds since the Unix epoch.
    Unsent(u64),
    /// The reference count.
    Held(u64),
    /// Its last holder is gone, or its upload was cancelled. It only waits for its deletion.
    Over,
}

/// A file's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileRecord {
    /// The upload request.
    pub upload: Upload,
    /// The uploader, whose quota is charged; `None` once that user is deleted.
    pub owner: Option<UserId>,
    /// How many of its bytes are stored.
    pub received: u64,
    /// Why it is kept.
    pub keeping: Keeping,
}

impl FileRecord {
    /// Whether all of its bytes are stored.
    pub fn is_complete(&self) -> bool {
        self.received == self.upload.file.size
    }

    /// How many parts hold the bytes that are stored.
    pub fn parts(&self) -> u32 {
        u32::try_from(self.received.div_ceil(self.upload.part_bytes.into())).unwrap_or(u32::MAX)
    }
}

/// What is recorded beside a [`FileRecord`] since version 13.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileDetails {
    /// The attempts that may commit parts, the oldest first; `None` while any may.
    pub attempts: Option<Vec<u64>>,
    /// The index of the log entry that committed its last part; 0 if none has since version 13.
    pub completed: u64,
    /// The client's upload metadata.
    pub metadata: CompactString,
}

impl FileDetails {
    /// Whether an attempt may commit parts. One that has lost this right never gets it back.
    pub fn admits(&self, attempt: u64) -> bool {
        self.attempts.as_ref().is_none_or(|attempts| attempts.contains(&attempt))
    }
}

/// How many files there are, and their declared length.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileUsage {
    pub files: u64,
    /// Their bytes, received or not.
    pub bytes: u64,
}

impl FileUsage {
    /// What they count in a quota, in bytes.
    pub fn charged(self) -> u64 {
        self.bytes + self.files * super::FILE_OVERHEAD_BYTES
    }
}

/// The files of a message that was deleted because all devices have it. They may not have fetched the files yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Delivered {
    pub(crate) files: Vec<FileId>,
    /// `None` once that user was deleted.
    pub(crate) sender: Option<UserId>,
    /// When the message was sent, and until when the files are kept, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    pub(crate) until_ms: u64,
}

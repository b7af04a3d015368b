//! Metadata of message attachments. File contents are transferred over HTTP.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::wire::fields::{Fields, Refusal};
use crate::wire::limits::MAX_FILES_PER_MESSAGE;
use crate::wire::size::text;
use crate::wire::value::Value;

response! {
    /// A message attachment.
    pub struct Attachment {
        /// The file's ID.
        id: text(String),
        /// Its name, as the uploader gave it. It is text, and never safe to use as a path.
        name: text(String),
        /// Its media type, as the uploader gave it.
        content_type: text(String),
        /// Its length in bytes.
        size: number,
        /// The width of a picture or video, in pixels.
        width: optional(u32),
        /// Its height.
        height: optional(u32),
        /// How long a recording lasts, in milliseconds.
        duration_ms: optional_number,
        /// Present, and true, if it has a thumbnail.
        thumbnail: flag_if_set,
    }
}

impl Attachment {
    /// An upper bound of its encoded length, in bytes.
    pub(crate) fn encoded_bound(&self) -> usize {
        const FIELDS: usize = 180;
        FIELDS + text(&self.id) + text(&self.name) + text(&self.content_type)
    }
}

/// A file to send: one that the sender uploaded, or, with `conversation` and `seq`, one of a message that the sender can see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "WireFile")]
#[non_exhaustive]
pub struct FileRef {
    /// The file's ID.
    pub id: CompactString,
    /// The conversation of the message that it is forwarded from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conversation: Option<CompactString>,
    /// That message's sequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seq: Option<u64>,
}

/// A file to send: the ID of one that the sender uploaded, or one of a message that the sender can see.
#[derive(Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = FileRef))]
#[serde(untagged, expecting = "a file's ID, or an object with `id`")]
enum WireFile {
    /// The file's ID.
    Id(String),
    /// With `conversation` and `seq`, the message that it is forwarded from.
    Named { id: String, conversation: Option<String>, seq: Option<u64> },
}

#[cfg(feature = "schema")]
crate::impl_schema!(FileRef as WireFile);

impl From<WireFile> for FileRef {
    fn from(file: WireFile) -> Self {
        match file {
            WireFile::Id(id) => Self::uploaded(id),
            WireFile::Named { id, conversation, seq } => {
                Self { id: id.into(), conversation: conversation.map(Into::into), seq }
            }
        }
    }
}

impl FileRef {
    /// A file that the sender uploaded.
    pub fn uploaded(id: impl Into<CompactString>) -> Self {
        Self { id: id.into(), conversation: None, seq: None }
    }

    /// A file of a message that the sender can see.
    pub fn forwarded(
        id: impl Into<CompactString>,
        conversation: impl Into<CompactString>,
        seq: u64,
    ) -> Self {
        Self { id: id.into(), conversation: Some(conversation.into()), seq: Some(seq) }
    }

    /// Reads the `files` of a `send`. An ID alone stands for a file that the sender uploaded.
    pub(crate) fn list(f: &mut Fields<'_>) -> Result<Vec<Self>, Refusal> {
        let read = |value| match value {
            Value::Text(id) => Ok(Self::uploaded(id)),
            value => {
                let mut f = Fields::new("files", value)?;
                let (conversation, seq) = (f.optional_id("conversation")?, f.optional_u64("seq")?);
                Ok(Self { id: f.id("id")?, conversation, seq })
            }
        };
        f.list("files", MAX_FILES_PER_MESSAGE)?.into_iter().map(read).collect()
    }
}

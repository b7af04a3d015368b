//! A message body: bytes, shown as text wherever they are UTF-8.
//!
//! In JSON a body that is not UTF-8 has another field name, `body_base64`. So a body is not a
//! `serde` value of its own: the types that hold one write its field through [`Body::field`].

use std::fmt;
use std::sync::Arc;

use base64::Engine as _;
use base64::alphabet;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};

use crate::file::{Attachment, FileRef};

/// Standard alphabet, written with padding, read with or without.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A message's body, with its files and its [`Status`]. `Debug` shows its length only, so that no log shows a body.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Body {
    bytes: Bytes,
    beside: Option<Arc<Beside>>,
}

/// What the released message types have no fields for.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Beside {
    Wanted(Wanted),
    Sent(Vec<Attachment>, Status),
}

/// Of a message to send.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Wanted {
    files: Vec<FileRef>,
    thread: Option<u64>,
    streaming: bool,
}

/// Where a message that was sent stands in threads, and whether its text is complete.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The first message of the thread that it is a reply in.
    pub thread: Option<u64>,
    /// How many replies the thread that it starts has.
    pub reply_count: u64,
    /// The newest reply that was sent there, even if it is gone; 0 for none.
    pub last_reply: u64,
    /// Whether its text is still arriving.
    pub streaming: bool,
    /// Whether its text stopped arriving before it was complete.
    pub interrupted: bool,
    /// Whether it counts as unread and is notified of, although it is a system message.
    pub notify: bool,
}

impl Status {
    /// An upper bound of its fields' encoded length, in bytes.
    pub(crate) const BOUND: usize = 170;

    fn numbers(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let Self { thread, reply_count, last_reply, .. } = *self;
        let all = [
            ("thread", thread.unwrap_or(0)),
            ("reply_count", reply_count),
            ("last_reply", last_reply),
        ];
        all.into_iter().filter(|(_, number)| *number > 0)
    }

    fn flags(&self) -> impl Iterator<Item = &'static str> {
        let Self { streaming, interrupted, notify, .. } = *self;
        let all = [("streaming", streaming), ("interrupted", interrupted), ("notify", notify)];
        all.into_iter().filter_map(|(name, is_set)| is_set.then_some(name))
    }

    /// How many fields it has on the wire.
    pub(crate) fn fields(&self) -> usize {
        self.numbers().count() + self.flags().count()
    }

    pub(crate) fn serialize_entries<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        self.numbers().try_for_each(|(name, number)| map.serialize_entry(name, &number))?;
        self.flags().try_for_each(|name| map.serialize_entry(name, &true))
    }
}

impl Body {
    /// The bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The bytes, without copying them.
    pub fn into_bytes(self) -> Bytes {
        self.bytes
    }

    /// The text, if the bytes are UTF-8.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(&self.bytes).ok()
    }

    /// Length in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether there are no bytes.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The same with these files, for a message to send. An edit leaves a message's files as they are.
    #[must_use]
    pub fn with_files(self, files: Vec<FileRef>) -> Self {
        self.wanting(|wanted| wanted.files = files)
    }

    /// The same as a reply in the thread that starts at this message, for a message to send.
    #[must_use]
    pub fn in_thread(self, thread: Option<u64>) -> Self {
        self.wanting(|wanted| wanted.thread = thread)
    }

    /// The same as the start of a text that follows by `append`, for a message to send.
    #[must_use]
    pub fn streaming(self, streaming: bool) -> Self {
        self.wanting(|wanted| wanted.streaming = streaming)
    }

    fn wanting(self, change: impl FnOnce(&mut Wanted)) -> Self {
        let mut wanted = self.wanted().cloned().unwrap_or_default();
        change(&mut wanted);
        let beside = (wanted != Wanted::default()).then(|| Arc::new(Beside::Wanted(wanted)));
        Self { beside, ..self }
    }

    fn wanted(&self) -> Option<&Wanted> {
        if let Some(Beside::Wanted(wanted)) = self.beside.as_deref() { Some(wanted) } else { None }
    }

    /// Whether a message to send asks for files, a thread or streaming.
    pub fn wants_more(&self) -> bool {
        self.wanted().is_some()
    }

    /// The files that a message to send asks for.
    pub fn wanted_files(&self) -> &[FileRef] {
        self.wanted().map_or(&[], |wanted| &wanted.files)
    }

    /// The thread that a message to send is for.
    pub fn wanted_thread(&self) -> Option<u64> {
        self.wanted()?.thread
    }

    /// Whether a message to send is to be streaming.
    pub fn wants_streaming(&self) -> bool {
        self.wanted().is_some_and(|wanted| wanted.streaming)
    }

    /// How many fields that makes on the wire.
    pub(crate) fn wanted_fields(&self) -> usize {
        usize::from(!self.wanted_files().is_empty())
            + usize::from(self.wanted_thread().is_some())
            + usize::from(self.wants_streaming())
    }

    pub(crate) fn serialize_wanted<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        let Some(Wanted { files, thread, streaming }) = self.wanted() else { return Ok(()) };
        serialize_files(map, files)?;
        thread.map_or(Ok(()), |thread| map.serialize_entry("thread", &thread))?;
        if *streaming { map.serialize_entry("streaming", &true) } else { Ok(()) }
    }

    /// The same bytes with these files and this status, for a message that was sent.
    #[must_use]
    pub fn sent_with(self, files: Vec<Attachment>, status: Status) -> Self {
        let is_plain = files.is_empty() && status == Status::default();
        Self { beside: (!is_plain).then(|| Arc::new(Beside::Sent(files, status))), ..self }
    }

    /// The files of a message that was sent.
    pub fn attachments(&self) -> &[Attachment] {
        if let Some(Beside::Sent(files, _)) = self.beside.as_deref() { files } else { &[] }
    }

    /// The status of a message that was sent.
    pub(crate) fn status(&self) -> Option<&Status> {
        if let Some(Beside::Sent(_, status)) = self.beside.as_deref() { Some(status) } else { None }
    }

    /// A copy that does not keep alive the buffer that its bytes may be a slice of.
    pub(crate) fn detached(&self) -> Self {
        Self { bytes: Bytes::copy_from_slice(&self.bytes), beside: self.beside.clone() }
    }

    /// Reads base64, with or without padding.
    pub(crate) fn from_base64(text: &[u8]) -> Option<Self> {
        BASE64.decode(text).ok().map(Self::from)
    }

    /// The field's name and value in a format that is (JSON) or is not (MessagePack) text.
    pub(crate) fn field(&self, text_format: bool) -> (&'static str, BodyField<'_>) {
        match self.text() {
            Some(text) => ("body", BodyField::Text(text)),
            None if text_format => ("body_base64", BodyField::Base64(&self.bytes)),
            None => ("body", BodyField::Binary(&self.bytes)),
        }
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, beside: None }
    }
}

impl From<Vec<u8>> for Body {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl From<String> for Body {
    fn from(text: String) -> Self {
        Bytes::from(text).into()
    }
}

impl From<&str> for Body {
    fn from(text: &str) -> Self {
        Bytes::copy_from_slice(text.as_bytes()).into()
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Body({} bytes)", self.bytes.len())
    }
}

/// Writes the field `files`, unless there are none.
pub(crate) fn serialize_files<M: SerializeMap>(
    map: &mut M,
    files: &[impl Serialize],
) -> Result<(), M::Error> {
    if files.is_empty() { Ok(()) } else { map.serialize_entry("files", files) }
}

/// A body on its way into an encoder.
pub(crate) enum BodyField<'a> {
    Text(&'a str),
    Binary(&'a [u8]),
    Base64(&'a [u8]),
}

impl Serialize for BodyField<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Text(text) => serializer.serialize_str(text),
            Self::Binary(bytes) => serializer.serialize_bytes(bytes),
            Self::Base64(bytes) => serializer.serialize_str(&BASE64.encode(bytes)),
        }
    }
}

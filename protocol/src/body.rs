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

use crate::file::{Attachment, FileRef, Files};

/// Standard alphabet, written with padding, read with or without.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A message's body, with its files. `Debug` shows its length only, so that no log shows a body.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Body {
    bytes: Bytes,
    files: Option<Arc<Files>>,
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

    /// The same bytes with these files, for a message to send. An edit leaves a message's files as they are.
    #[must_use]
    pub fn with_files(self, files: Vec<FileRef>) -> Self {
        Self { files: (!files.is_empty()).then(|| Arc::new(Files::Wanted(files))), ..self }
    }

    /// The files that a message to send asks for.
    pub fn wanted_files(&self) -> &[FileRef] {
        if let Some(Files::Wanted(files)) = self.files.as_deref() { files } else { &[] }
    }

    /// The same bytes with these files, for a message that was sent.
    #[must_use]
    pub fn with_attachments(self, files: Vec<Attachment>) -> Self {
        Self { files: (!files.is_empty()).then(|| Arc::new(Files::Attached(files))), ..self }
    }

    /// The files of a message that was sent.
    pub fn attachments(&self) -> &[Attachment] {
        if let Some(Files::Attached(files)) = self.files.as_deref() { files } else { &[] }
    }

    /// A copy that does not keep alive the buffer that its bytes may be a slice of.
    pub(crate) fn detached(&self) -> Self {
        Self { bytes: Bytes::copy_from_slice(&self.bytes), files: self.files.clone() }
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
        Self { bytes, files: None }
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

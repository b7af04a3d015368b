//! A message body: bytes, shown as text wherever they are UTF-8.
//!
//! In JSON a body that is not UTF-8 has another field name, `body_base64`. So a body is not a `serde` value of its own: the
//! types that hold one write its field through [`Body::field`].

use std::borrow::Cow;
use std::fmt;

use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine as _, alphabet};
use bytes::Bytes;
use serde::{Serialize, Serializer};

use crate::wire::fields::{Fields, Refusal};
use crate::wire::size::text;
use crate::wire::value::Value;

/// Standard alphabet, written with padding, read with or without.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// A message's body. `Debug` shows its length only, so that no log shows a body.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Body {
    bytes: Bytes,
}

impl Body {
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

    /// A copy that does not keep alive the buffer that its bytes may be a slice of.
    pub(crate) fn detached(&self) -> Self {
        Self { bytes: Bytes::copy_from_slice(&self.bytes) }
    }

    /// An upper bound of its encoded length, in bytes.
    pub(crate) fn encoded_bound(&self) -> usize {
        self.text().map_or(2 + self.len().div_ceil(3) * 4, text)
    }

    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        match (f.take("body"), f.take("body_base64")) {
            (Some(Value::Text(text)), None) => Ok(match text {
                Cow::Borrowed(text) => text.into(),
                Cow::Owned(text) => text.into(),
            }),
            (Some(Value::Binary(bytes)), None) => Ok(bytes.into_owned().into()),
            (None, Some(Value::Text(text))) => Self::from_base64(text.as_bytes())
                .ok_or_else(|| Refusal::bad("body_base64", "is not base64")),
            (Some(_), None) => Err(Refusal::bad("body", "is neither text nor binary")),
            (None, Some(_)) => Err(Refusal::bad("body_base64", "is not a string")),
            (Some(_), Some(_)) => {
                Err(Refusal::bad("body", "and `body_base64` are mutually exclusive"))
            }
            (None, None) => Err(Refusal::missing("body")),
        }
    }

    /// Reads base64, with or without padding.
    pub(crate) fn from_base64(text: &[u8]) -> Option<Self> {
        BASE64.decode(text).ok().map(Self::from)
    }

    /// The body's field name and value. `text_format` is true for JSON and false for MessagePack.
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
        Self { bytes }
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

/// The serialized form of a body.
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

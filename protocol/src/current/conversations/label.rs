//! The label by which a list or an unread total is filtered.

use std::fmt;

use serde::{Serialize, Serializer};

use crate::wire::fields::{Fields, Refusal};
use crate::wire::limits::MAX_LABEL_BYTES;

/// A label that a backend gave to conversations. It is stored inline, so that a request with one can be `Copy`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Label {
    bytes: [u8; MAX_LABEL_BYTES],
    len: u8,
}

impl Label {
    /// `None` unless the text has 1 to [`MAX_LABEL_BYTES`] bytes.
    pub fn new(text: &str) -> Option<Self> {
        let mut bytes = [0; MAX_LABEL_BYTES];
        bytes.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        Some(Self { bytes, len: u8::try_from(text.len()).ok().filter(|len| *len > 0)? })
    }

    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.bytes[..usize::from(self.len)]).expect("it was copied from a text")
    }
}

impl fmt::Debug for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

impl Serialize for Label {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl Fields<'_> {
    pub(crate) fn label(&mut self, name: &str) -> Result<Option<Label>, Refusal> {
        let text = self.text(name, MAX_LABEL_BYTES)?;
        text.map(|text| Label::new(&text).ok_or_else(|| Refusal::bad(name, "is empty"))).transpose()
    }
}

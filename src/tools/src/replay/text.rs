//! Zero-copy strings in a response.

use std::borrow::Cow;

use serde::Deserialize;

/// A text that is borrowed unless it had escapes. (`Option<Cow<str>>` always copies.)
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(transparent)]
pub(crate) struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

impl Text<'_> {
    /// The text.
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

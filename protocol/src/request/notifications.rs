//! Notifications of mentions only.

use compact_str::CompactString;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};

use super::SetNotifications;
use crate::fields::{Fields, FromFields, Refusal};
use crate::operation::Operation;

/// Turns the notifications of a conversation off, except for messages that mention the user. On the wire it is a
/// `set_notifications` with `on: false` and `mentions: true`; a [`SetNotifications`] ends it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NotifyOfMentions {
    /// The conversation.
    pub conversation: CompactString,
}

impl NotifyOfMentions {
    /// For this conversation.
    pub fn new(conversation: impl Into<CompactString>) -> Self {
        Self { conversation: conversation.into() }
    }

    /// The operation that a `set_notifications` with these fields is.
    pub(crate) fn read(f: &mut Fields<'_>) -> Result<Operation, Refusal> {
        let plain = SetNotifications::from_fields(f)?;
        Ok(if f.flag("mentions")? && !plain.on {
            Operation::NotifyOfMentions(Self::new(plain.conversation))
        } else {
            Operation::SetNotifications(plain)
        })
    }
}

impl FromFields for NotifyOfMentions {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        f.id("conversation").map(Self::new)
    }
}

impl Serialize for NotifyOfMentions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(3))?;
        map.serialize_entry("conversation", &self.conversation)?;
        map.serialize_entry("on", &false)?;
        map.serialize_entry("mentions", &true)?;
        map.end()
    }
}

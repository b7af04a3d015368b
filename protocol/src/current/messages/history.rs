//! Reading the messages of a conversation or thread.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::message::Message;
use crate::wire::fields::{Fields, FromFields, Refusal};
#[cfg(feature = "schema")]
use crate::wire::schema;

/// Reads a conversation's messages. Without `before` and `after`: the newest page.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct History {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// The newest messages below this sequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub before: Option<u64>,
    /// The oldest messages above this sequence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub after: Option<u64>,
    /// Maximum page size.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::PageLimit))]
    pub limit: Option<u32>,
    /// A log index that the node must apply before it responds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
    /// Only the replies in the thread that starts at this message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    pub thread: Option<u64>,
    /// Whether the response has a `mark`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub mark: bool,
}

impl FromFields for History {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let history = Self {
            thread: f.optional_u64("thread")?,
            conversation: f.id("conversation")?,
            before: f.optional_u64("before")?,
            after: f.optional_u64("after")?,
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
            mark: f.flag("mark")?,
        };
        if history.before.is_some() && history.after.is_some() {
            return Err(Refusal::bad("before", "and `after` are mutually exclusive"));
        }
        Ok(history)
    }
}

/// A page of a conversation's messages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct HistoryPage {
    /// Messages in ascending order.
    pub messages: Vec<Message>,
    /// Whether there are more in the request's direction.
    pub more: bool,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
}

//! Reading a user's conversations, and arranging their list.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::field_order::{serialize_summaries, serialize_summary};
use super::label::Label;
use super::summary::ConversationSummary;
use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::MAX_PLACE_BYTES;
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::serialize::text_enum;

text_enum! {
    /// In which order a user's conversations are listed.
    ConversationOrder {
        /// By id.
        #[default]
        Id = "id",
        /// By the newest message, the latest first.
        Activity = "activity",
    }
}

/// Lists the user's conversations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Conversations {
    /// In which order; by id by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false, default = "id"))]
    pub order: Option<ConversationOrder>,
    /// The previous page's `next`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub after: Option<CompactString>,
    /// Maximum page size.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::PageLimit))]
    pub limit: Option<u32>,
    /// A log index that the node must apply before it responds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
    /// Whether to report `active_at_ms`, `stale_at_ms` and `delivered_to`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub times: bool,
    /// Only the conversations with this label.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::LabelText))]
    pub label: Option<Label>,
    /// Whether the response has a `mark`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[cfg_attr(feature = "schema", schema(default = false))]
    pub mark: bool,
}

impl FromFields for Conversations {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            order: f.optional_word("order", ConversationOrder::from_text)?,
            after: f.optional_text("after", MAX_PLACE_BYTES)?,
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
            times: f.flag("times")?,
            label: f.label("label")?,
            mark: f.flag("mark")?,
        })
    }
}

/// A page of the user's conversations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ConversationsPage {
    /// In the order that was asked for.
    #[serde(serialize_with = "serialize_summaries")]
    pub conversations: Vec<ConversationSummary>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; null on the last page.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
}

request! {
    /// Reads one conversation of the user's.
    #[derive(Default)]
    pub struct OneConversation {
        conversation: id,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
        /// Whether to report `active_at_ms`, `stale_at_ms` and `delivered_to`.
        times: flag,
        /// Whether the response has a `mark`.
        mark: flag,
    }
}

/// One conversation as the user sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ConversationShown {
    /// Its summary.
    #[serde(serialize_with = "serialize_summary")]
    pub conversation: ConversationSummary,
    /// The banned users. Only its owner and admins see them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<schema::Id>))]
    pub banned: Vec<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
}

request! {
    /// Pins, hides, marks or clears a conversation on all of the user's devices. Omitted fields stay as they are.
    #[derive(Default)]
    pub struct Arrange {
        conversation: id,
        /// Whether it is pinned to the top of the list.
        pinned: optional_flag,
        /// Whether it is hidden until the next message.
        hidden: optional_flag,
        /// Whether it is marked as unread, until the user reads it.
        unread: optional_flag,
        /// Removes the messages up to this one, for this user alone and permanently.
        cleared_to: optional_number,
    }
}

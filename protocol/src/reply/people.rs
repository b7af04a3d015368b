//! What a node says of a user's relations, and of one conversation.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::model::{ConversationSummary, Relation};

/// A page of the user's relations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RelationsPage {
    /// In the order of the others' ids.
    pub relations: Vec<Relation>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// One conversation as the user sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ConversationShown {
    /// As the list has it.
    pub conversation: ConversationSummary,
    /// The banned users. Only its owner and admins see them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<crate::schema::Id>))]
    pub banned: Vec<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// How much the user has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct UnreadCount {
    /// Messages, in all conversations together.
    pub unread: u64,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// A page of those who react to a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ReactionsPage {
    /// In the order of their ids.
    pub reactions: Vec<Reacting>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; none when there is no more.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// How one member reacts to a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Reacting {
    /// Who.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// What with.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>))]
    pub texts: Vec<CompactString>,
}

//! The message filter, which moderates content before it is stored.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub const FILTER_PATH: &str = "/v1/filter";
pub const FILTER_SECRET_PATH: &str = "/v1/filter/secret";

/// The filter's settings.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NewFilter {
    /// The filter's URL.
    pub url: String,
    /// The request timeout.
    #[schema(minimum = 1, maximum = 5000, default = 1000)]
    pub timeout_ms: Option<u64>,
    /// What happens to a message if the filter does not respond; by default `pass`.
    pub otherwise: Option<Otherwise>,
    /// Whether content from backends is filtered too.
    #[serde(default)]
    #[schema(default = false)]
    pub back_ends: bool,
    /// The kinds of content to filter; by default all. Messages and edits are always included, so `["message"]` selects only those.
    #[serde(default)]
    pub kinds: BTreeSet<FilterKind>,
}

/// The filter's settings, and its health at the responding node.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct FilterStatus {
    /// The filter's URL.
    pub url: String,
    /// The request timeout.
    #[schema(minimum = 1, maximum = 5000)]
    pub timeout_ms: u64,
    /// What happens to a message if the filter does not respond.
    pub otherwise: Otherwise,
    /// Whether content from backends is filtered too.
    pub back_ends: bool,
    /// The kinds of content to filter besides messages and edits, which are always included.
    #[serde(default)]
    pub kinds: BTreeSet<FilterKind>,
    /// Why the last request failed, if it did.
    #[schema(required)]
    pub last_error: Option<String>,
    /// Whether the circuit breaker is open: after repeated failures, the filter is not asked for a while.
    #[serde(rename = "resting")]
    pub is_circuit_open: bool,
}

/// The filter was set, or has a new secret.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct FilterSet {
    /// The filter's URL.
    pub url: String,
    /// The new secret that requests are signed with, if there is one. It is returned only once.
    #[schema(required)]
    pub secret: Option<String>,
}

/// `pass` stores the message unchanged; `refuse` refuses it, and the sender may retry.
// Also stored, in the filter's setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = FilterFallback)]
pub enum Otherwise {
    /// The message is stored as it is.
    Pass,
    /// It is refused.
    Refuse,
}

/// A kind of content that can be filtered.
// Also stored, in this order, in the filter's setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FilterKind {
    /// A new message.
    Message,
    /// An edit of a message.
    Edit,
    /// A user's name, picture and data.
    Profile,
    /// A conversation's name, picture and data.
    Conversation,
    /// A contact request, or its acceptance.
    Relation,
    /// A reaction.
    Reaction,
}

impl FilterKind {
    /// The kinds that a filter gets besides messages and edits, unless it names others.
    pub const DEFAULTS: [Self; 4] =
        [Self::Profile, Self::Conversation, Self::Relation, Self::Reaction];

    /// Whether this kind is always filtered, and has a body that the filter may replace.
    pub fn has_body(self) -> bool {
        matches!(self, Self::Message | Self::Edit)
    }
}

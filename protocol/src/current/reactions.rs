//! Reactions to messages.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::MAX_REACTION_BYTES;
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::{MEMBER_FIELDS, text};

/// A reaction to a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Reaction {
    /// An emoji, or the application's own word.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub text: CompactString,
    /// How many members added it.
    #[cfg_attr(feature = "schema", schema(minimum = 1))]
    pub count: u32,
    /// Present, and true, if the reader is one of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mine: bool,
}

/// A reaction was added or removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Reacted {
    /// The message's sequence in the conversation.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    pub seq: u64,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// An emoji, or the application's own word.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub text: CompactString,
    /// False if the user removed the reaction.
    pub on: bool,
    /// The reaction's new count.
    pub count: u32,
}

/// Adds or removes a reaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct React {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: CompactString,
    /// The message.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    pub seq: u64,
    /// An emoji, or the application's own word.
    #[cfg_attr(feature = "schema", schema(value_type = schema::ReactionText))]
    pub reaction: CompactString,
    /// False removes the reaction.
    #[cfg_attr(feature = "schema", schema(required = false, default = true))]
    pub on: bool,
}

impl FromFields for React {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let reaction = f.text("reaction", MAX_REACTION_BYTES)?;
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            reaction: reaction.ok_or_else(|| Refusal::missing("reaction"))?.into(),
            on: f.flag_or_true("on")?,
        })
    }
}

impl Default for React {
    fn default() -> Self {
        Self {
            conversation: CompactString::default(),
            seq: 0,
            reaction: CompactString::default(),
            on: true,
        }
    }
}

request! {
    /// Lists who reacts to a message, in the order of their ids.
    #[derive(Default)]
    pub struct Reactions {
        conversation: id,
        /// The message.
        seq: seq,
        /// The previous page's `next`.
        after: page_cursor,
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

/// A page of a message's reactions, by user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ReactionsPage {
    /// In the order of their ids.
    pub reactions: Vec<Reacting>,
    /// Whether there are more.
    pub more: bool,
    /// The next page's `after`; null on the last page.
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>, required))]
    pub next: Option<CompactString>,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

/// One member's reactions to a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Reacting {
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// The reactions.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>))]
    pub texts: Vec<CompactString>,
}

impl Reacting {
    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        MEMBER_FIELDS + text(&self.user) + self.texts.iter().map(|one| text(one) + 1).sum::<usize>()
    }
}

//! What a client says of one conversation: who may be there and write, what is pinned, where it stands in the list.

use compact_str::CompactString;
use serde::Serialize;

use crate::Retention;
use crate::fields::{Fields, FromFields, Refusal};

/// Reads one conversation of the user's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct OneConversation {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for OneConversation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { conversation: f.id("conversation")?, applied: f.optional_u64("applied")? })
    }
}

/// Asks how much the user has not read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Unread {
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for Unread {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self { applied: f.optional_u64("applied")? })
    }
}

/// Keeps a member from writing for a while, or no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Mute {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whom.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// Until when, in milliseconds since the Unix epoch; indefinitely by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub until_ms: Option<u64>,
    /// Whether the member is muted from now on.
    #[cfg_attr(feature = "schema", schema(required = false, default = true))]
    pub on: bool,
}

impl FromFields for Mute {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            user: f.id("user")?,
            until_ms: f.optional_u64("until_ms")?,
            on: f.optional_flag("on")?.unwrap_or(true),
        })
    }
}

/// Keeps a user out of a conversation, or no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Ban {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whom.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// Whether the user is banned from now on.
    #[cfg_attr(feature = "schema", schema(required = false, default = true))]
    pub on: bool,
}

impl FromFields for Ban {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            user: f.id("user")?,
            on: f.optional_flag("on")?.unwrap_or(true),
        })
    }
}

/// Changes how long a conversation keeps its messages, those that are there too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SetRetention {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// How long from now on.
    pub retention: Retention,
}

impl FromFields for SetRetention {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        let retention = f.retention()?.ok_or_else(|| Refusal::bad("retention", "is missing"))?;
        Ok(Self { conversation: f.id("conversation")?, retention })
    }
}

/// Pins a message for all members, or no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Pin {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The message.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Seq))]
    pub seq: u64,
    /// Whether it is pinned from now on.
    #[cfg_attr(feature = "schema", schema(required = false, default = true))]
    pub on: bool,
}

impl FromFields for Pin {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            on: f.optional_flag("on")?.unwrap_or(true),
        })
    }
}

/// Pins, hides, marks or clears a conversation on all of the user's devices. Omitted fields stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Arrange {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// Whether it stands at the top of the list.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub pinned: Option<bool>,
    /// Whether it is out of the list until the next message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub hidden: Option<bool>,
    /// Whether it is marked as unread, until the user reads it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub unread: Option<bool>,
    /// Removes the messages up to this one, for this user alone and permanently.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub cleared_to: Option<u64>,
}

impl FromFields for Arrange {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            pinned: f.optional_flag("pinned")?,
            hidden: f.optional_flag("hidden")?,
            unread: f.optional_flag("unread")?,
            cleared_to: f.optional_u64("cleared_to")?,
        })
    }
}

/// Lists who reacts to a message, in the order of their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Reactions {
    /// The conversation.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub conversation: CompactString,
    /// The message.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Seq))]
    pub seq: u64,
    /// The last page's `next`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub after: Option<CompactString>,
    /// Most users wanted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PageLimit))]
    pub limit: Option<u32>,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for Reactions {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            conversation: f.id("conversation")?,
            seq: f.u64("seq")?,
            after: f.optional_id("after")?,
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
        })
    }
}

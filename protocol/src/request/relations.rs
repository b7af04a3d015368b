//! What a client says of contacts and blocks.

use compact_str::CompactString;
use serde::Serialize;

use crate::fields::{Fields, FromFields, Refusal};
use crate::limits::{MAX_GREETING_BYTES, MAX_NAME_BYTES};

/// Changes the user's relation to another user. Omitted fields stay; an empty string clears one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct SetRelation {
    /// The other user.
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Id))]
    pub user: CompactString,
    /// True sends or accepts a contact request; false withdraws or declines it, or ends the contact.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub contact: Option<bool>,
    /// The text of a contact request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Greeting))]
    pub text: Option<CompactString>,
    /// The user's own name for the other.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::Name))]
    pub remark: Option<CompactString>,
    /// Whether to block the other user.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub blocked: Option<bool>,
}

impl FromFields for SetRelation {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            user: f.id("user")?,
            contact: f.optional_flag("contact")?,
            text: f.text("text", MAX_GREETING_BYTES)?.map(CompactString::from),
            remark: f.text("remark", MAX_NAME_BYTES)?.map(CompactString::from),
            blocked: f.optional_flag("blocked")?,
        })
    }
}

/// Lists the user's relations, in the order of the others' ids.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Relations {
    /// The last page's `next`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub after: Option<CompactString>,
    /// Most relations wanted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = crate::schema::PageLimit))]
    pub limit: Option<u32>,
    /// An applied index that the client saw: the node answers once it has applied that much.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(nullable = false))]
    pub applied: Option<u64>,
}

impl FromFields for Relations {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            after: f.optional_id("after")?,
            limit: f.optional_u32("limit")?,
            applied: f.optional_u64("applied")?,
        })
    }
}

//! Reports of messages and users to the moderators.

use compact_str::CompactString;
use serde::Serialize;

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_BODY_BYTES, MAX_REASON_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;

/// Reports a `user`, or the message that `conversation` and `seq` name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Report {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: Option<CompactString>,
    /// The message's conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub conversation: Option<CompactString>,
    /// The message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    pub seq: Option<u64>,
    #[cfg_attr(feature = "schema", schema(value_type = schema::Reason, required = false))]
    pub reason: CompactString,
    /// The message's sender. It is used only if `until_delivered` retention has removed the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub sender: Option<CompactString>,
    /// The text as the reporter saw it. Moderators get it, marked as unverified, if the message has changed or is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Text))]
    pub text: Option<CompactString>,
}

impl FromFields for Report {
    fn from_fields(f: &mut Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            user: f.optional_id("user")?,
            conversation: f.optional_id("conversation")?,
            sender: f.optional_id("sender")?,
            seq: f.optional_u64("seq")?,
            text: f.text("text", MAX_BODY_BYTES)?.map(Into::into),
            reason: f.text("reason", MAX_REASON_BYTES)?.unwrap_or_default().into(),
        })
    }
}

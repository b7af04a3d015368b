//! Reports of messages and users to the moderators.

use compact_str::CompactString;

use crate::wire::fields::{Fields, FromFields, Refusal};
use crate::wire::limits::{MAX_BODY_BYTES, MAX_REASON_BYTES};
#[cfg(feature = "schema")]
use crate::wire::schema;

wire_struct! {
    /// Reports a `user`, or the message that `conversation` and `seq` name.
    pub struct Report {
        user: optional_id,
        /// The message's conversation.
        conversation: optional_id,
        /// The message.
        #[serde(skip_serializing_if = "Option::is_none")]
        seq: described((Option<u64>) as schema::Seq),
        reason: described((CompactString) as schema::Reason, required = false),
        /// The message's sender. It is used only if `until_delivered` retention has removed the message.
        sender: optional_id,
        /// The text as the reporter saw it. Moderators get it, marked as unverified, if the message has changed or is gone.
        text: text_if_set(schema::Text),
    }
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

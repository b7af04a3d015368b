//! Reading the messages of a conversation or thread.

use compact_str::CompactString;

use super::message::Message;
use crate::wire::fields::{Fields, FromFields, Refusal};
#[cfg(feature = "schema")]
use crate::wire::schema;

wire_struct! {
    /// Reads a conversation's messages. Without `before` and `after`: the newest page.
    pub struct History {
        conversation: id,
        /// The newest messages below this sequence.
        before: optional_number,
        /// The oldest messages above this sequence.
        after: optional_number,
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
        /// Only the replies in the thread that starts at this message.
        #[serde(skip_serializing_if = "Option::is_none")]
        thread: described((Option<u64>) as schema::Seq),
        /// Whether the response has a `mark`.
        mark: flag,
    }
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

response! {
    /// A page of a conversation's messages.
    pub struct HistoryPage {
        /// Messages in ascending order.
        messages: plain(Vec<Message>),
        /// Whether there are more in the request's direction.
        more: plain(bool),
        /// The log index that the node had applied.
        applied: defaulted(u64),
        /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
        mark: text_if_set(schema::Mark),
    }
}

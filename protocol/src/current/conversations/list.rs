//! Reading a user's conversations, and arranging their list.

use compact_str::CompactString;

use super::field_order::{serialize_summaries, serialize_summary};
use super::label::Label;
use super::summary::ConversationSummary;
use crate::wire::limits::MAX_PLACE_BYTES;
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

request! {
    /// Lists the user's conversations.
    pub struct Conversations {
        /// In which order; by id by default.
        order: optional_word(ConversationOrder, "id"),
        /// The previous page's `next`.
        after: page_cursor(MAX_PLACE_BYTES),
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
        /// Whether to report `active_at_ms`, `stale_at_ms` and `delivered_to`.
        times: flag,
        /// Only the conversations with this label.
        label: label,
        /// Whether the response has a `mark`.
        mark: flag,
    }
}

response! {
    /// A page of the user's conversations.
    pub struct ConversationsPage {
        /// In the order that was asked for.
        #[serde(serialize_with = "serialize_summaries")]
        conversations: plain(Vec<ConversationSummary>),
        /// Whether there are more.
        more: plain(bool),
        /// The next page's `after`; null on the last page.
        next: nullable_text,
        /// The log index that the node had applied.
        applied: defaulted(u64),
        /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
        mark: text_if_set(schema::Mark),
    }
}

request! {
    /// Reads one conversation of the user's.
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

response! {
    /// One conversation as the user sees it.
    pub struct ConversationShown {
        /// Its summary.
        #[serde(serialize_with = "serialize_summary")]
        conversation: plain(ConversationSummary),
        /// The banned users. Only its owner and admins see them.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        banned: described((Vec<CompactString>) as Vec<schema::Id>),
        /// The log index that the node had applied.
        applied: defaulted(u64),
        /// On request: the resume token that covers this response, for the `cache_mark` of `connect`.
        mark: text_if_set(schema::Mark),
    }
}

request! {
    /// Pins, hides, marks or clears a conversation on all of the user's devices. Omitted fields stay as they are.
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

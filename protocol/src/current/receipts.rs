//! Read positions, unread counts, and who has read a message.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use crate::current::conversations::Label;
use crate::wire::limits::{MAX_ID_BYTES, MAX_PAGE};
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::MAX_PAGE_BYTES;

/// How far a user has read a conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ReadMarker {
    /// Who read.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Id))]
    pub user: CompactString,
    /// The newest message that was read.
    #[cfg_attr(feature = "schema", schema(value_type = schema::Seq))]
    pub seq: u64,
}

request! {
    /// Moves the user's read marker.
    #[derive(Default)]
    pub struct MarkRead {
        conversation: id,
        /// The newest message that was read.
        seq: number,
    }
}

/// The user's read marker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ReadMark {
    /// The newest message that the user has read. It never decreases.
    pub seq: u64,
    /// A node that applied this log index shows the marker.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

request! {
    /// Reads the user's total unread count.
    #[derive(Copy, Default)]
    pub struct Unread {
        /// A log index that the node must apply before it responds.
        applied: optional_number,
        /// Only in the conversations with this label.
        label: label,
        /// With `false`, leaves out the conversations whose notifications are off.
        muted: optional_flag,
    }
}

/// The user's total unread count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct UnreadCount {
    /// Messages, in all conversations that are not hidden. One that is marked as unread counts as at least 1.
    pub unread: u64,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

request! {
    /// Lists the members who have read a message, or those who have not.
    #[derive(Default)]
    pub struct Readers {
        conversation: id,
        /// The message.
        seq: seq,
        /// List those who have not read it.
        unread: flag,
        /// The previous page's `next`.
        after: page_cursor,
        /// Maximum page size.
        limit: page_limit,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

/// A page of a message's readers or non-readers. Its sender and later members are neither.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ReadersPage {
    /// How many members have read the message.
    pub read_count: u64,
    /// How many have not.
    pub unread_count: u64,
    /// In the order of their IDs.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>))]
    pub users: Vec<CompactString>,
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

// A full page fits in a frame, even if JSON escapes every byte.
const _: () = assert!(MAX_PAGE * (6 * MAX_ID_BYTES + 3) <= MAX_PAGE_BYTES);

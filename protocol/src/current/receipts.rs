//! Read positions, unread counts, and who has read a message.

use compact_str::CompactString;

use crate::current::conversations::Label;
use crate::wire::limits::{MAX_ID_BYTES, MAX_PAGE};
#[cfg(feature = "schema")]
use crate::wire::schema;
use crate::wire::size::MAX_PAGE_BYTES;

response! {
    /// How far a user has read a conversation.
    pub struct ReadMarker {
        /// Who read.
        user: id,
        /// The newest message that was read.
        seq: seq,
    }
}

request! {
    /// Moves the user's read marker.
    pub struct MarkRead {
        conversation: id,
        /// The newest message that was read.
        seq: number,
        /// Whether it may take up to a second, to share a disk write with other requests.
        lazy: flag,
    }
}

response! {
    /// The user's read marker.
    pub struct ReadMark {
        /// The newest message that the user has read. It never decreases.
        seq: number,
        /// A node that applied this log index shows the marker.
        applied: defaulted(u64),
    }
}

request! {
    /// Reads the user's total unread count.
    #[derive(Copy)]
    pub struct Unread {
        /// A log index that the node must apply before it responds.
        applied: optional_number,
        /// Only in the conversations with this label.
        label: label,
        /// With `false`, leaves out the conversations whose notifications are off.
        muted: optional_flag,
    }
}

response! {
    /// The user's total unread count.
    #[derive(Copy)]
    pub struct UnreadCount {
        /// Messages, in all conversations that are not hidden. One that is marked as unread counts as at least 1.
        unread: number,
        /// The log index that the node had applied.
        applied: defaulted(u64),
    }
}

request! {
    /// Lists the members who have read a message, or those who have not.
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

response! {
    /// A page of a message's readers or non-readers. Its sender and later members are neither.
    pub struct ReadersPage {
        /// How many members have read the message.
        read_count: number,
        /// How many have not.
        unread_count: number,
        /// In the order of their IDs.
        users: described((Vec<CompactString>) as Vec<String>),
        /// Whether there are more.
        more: plain(bool),
        /// The next page's `after`; null on the last page.
        next: nullable_text,
        /// The log index that the node had applied.
        applied: defaulted(u64),
    }
}

// A full page fits in a frame, even if JSON escapes every byte.
const _: () = assert!(MAX_PAGE * (6 * MAX_ID_BYTES + 3) <= MAX_PAGE_BYTES);

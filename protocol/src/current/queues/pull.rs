//! Pulling, pushing and acknowledging a user's queue.

use compact_str::CompactString;

use super::item::Item;
#[cfg(feature = "schema")]
use crate::wire::schema;

request! {
    /// Reads the queue above a sequence.
    pub struct Pull {
        /// Return items after this sequence.
        after: number,
        /// Maximum page size.
        limit: page_limit,
        /// Whether the page must reflect every operation that completed before.
        linearizable: flag,
        /// A log index that the node must apply before it responds.
        applied: optional_number,
    }
}

response! {
    /// A page of the queue.
    pub struct QueuePage {
        /// Items in ascending order, without a gap.
        items: plain(Vec<Item>),
        /// The oldest sequence that the queue still holds.
        head: number,
        /// The newest sequence.
        tail: number,
        /// Whether there are items above this page.
        more: plain(bool),
        /// The log index that the node had applied.
        applied: defaulted(u64),
        /// The resume token to store with the newest item's sequence, and to pass with it.
        mark: text_if_set(schema::Mark),
    }
}

response! {
    /// The queue's next items.
    pub struct ItemsPush {
        /// Consecutive items that continue the previous push.
        items: plain(Vec<Item>),
        /// The newest sequence of the queue.
        tail: number,
        /// The log index that the node had applied.
        applied: defaulted(u64),
        /// The resume token to store with the newest item's sequence.
        mark: text_if_set(schema::Mark),
    }
}

request! {
    /// Acknowledges the queue, cumulatively, for this device.
    pub struct Ack {
        /// The highest sequence to acknowledge.
        seq: number,
        /// Whether it may take up to a second, to share a disk write with other requests.
        lazy: flag,
    }
}

response! {
    /// The device's cursor.
    pub struct Acked {
        /// The highest sequence that the device has acknowledged.
        cursor: number,
        /// A node that applied this log index shows the cursor.
        applied: defaulted(u64),
    }
}

//! Pulling, pushing and acknowledging a user's queue.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::item::Item;
use crate::wire::request::request;
#[cfg(feature = "schema")]
use crate::wire::schema;

request! {
    /// Reads the queue above a sequence.
    #[derive(Default)]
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

/// A page of the queue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct QueuePage {
    /// Items in ascending order, without a gap.
    pub items: Vec<Item>,
    /// The oldest sequence that the queue still holds.
    pub head: u64,
    /// The newest sequence.
    pub tail: u64,
    /// Whether there are items above this page.
    pub more: bool,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// The resume token to store with the newest item's sequence, and to pass with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
}

/// The queue's next items.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct ItemsPush {
    /// Consecutive items that continue the previous push.
    pub items: Vec<Item>,
    /// The newest sequence of the queue.
    pub tail: u64,
    /// The log index that the node had applied.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
    /// The resume token to store with the newest item's sequence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = schema::Mark))]
    pub mark: Option<CompactString>,
}

request! {
    /// Acknowledges the queue, cumulatively, for this device.
    #[derive(Default)]
    pub struct Ack {
        /// The highest sequence to acknowledge.
        seq: number,
    }
}

/// The device's cursor.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Acked {
    /// The highest sequence that the device has acknowledged.
    pub cursor: u64,
    /// A node that applied this log index shows the cursor.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(required))]
    pub applied: u64,
}

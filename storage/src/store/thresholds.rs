//! Size thresholds at which the store changes representation or splits work into steps.
//!
//! `apply` reads them, so all stores of one log need the same: nodes that differ refuse each other. Every build of the
//! program has [`Thresholds::SHIPPED`], and no setting changes that. Tests pass in small ones, to reach with a few users
//! what would take thousands.

use serde::{Deserialize, Serialize};

use crate::limits::GARBAGE_PER_ENTRY;
use crate::members::MAX_LISTED_MEMBERS;
use crate::replay::NAMES_PER_STEP;
use crate::streams::{MAX_SUBSCRIPTIONS, STREAM_BLOCK_EVENTS, STREAM_MEMBERS};

/// A store's thresholds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thresholds {
    /// A conversation with more members uses a shared event stream instead of per-member fan-out.
    pub stream_members: usize,
    /// Most streams that a user subscribes to.
    pub subscriptions: usize,
    /// Events in one stored block of a new stream.
    pub stream_block_events: u64,
    /// Up to this many members are stored as one list.
    pub listed_members: usize,
    /// Names from before an upgrade that one command indexes.
    pub names_per_step: usize,
    /// Maximum orphaned records that one log entry removes.
    pub garbage_per_entry: usize,
    /// A member's own unread messages in one record. Twice as many must be at most 250, to be counted in one byte.
    pub(crate) own_unread_per_record: usize,
    /// Metadata records that a scan reads from each tier at a time, at least.
    pub(crate) scan_step: usize,
    /// Capacity of each change journal that updates the query caches.
    pub(super) journal_entries: usize,
    /// Query results are cached only for users with at least this many conversations.
    pub(crate) summary_conversations: usize,
    /// Approximate bytes read per step when backfilling references to users.
    pub(crate) trace_step_bytes: usize,
}

impl Thresholds {
    /// The production values.
    pub const SHIPPED: Self = Self {
        stream_members: STREAM_MEMBERS,
        subscriptions: MAX_SUBSCRIPTIONS,
        stream_block_events: STREAM_BLOCK_EVENTS,
        listed_members: MAX_LISTED_MEMBERS,
        names_per_step: NAMES_PER_STEP,
        garbage_per_entry: GARBAGE_PER_ENTRY,
        own_unread_per_record: 32,
        scan_step: 64,
        journal_entries: 8_192,
        summary_conversations: 8,
        trace_step_bytes: 32 * 1024 * 1024,
    };

    /// Tiny values for tests: a group of four counts as large.
    pub const SMALL: Self = Self {
        stream_members: 3,
        subscriptions: 2,
        stream_block_events: 4,
        listed_members: 3,
        names_per_step: 3,
        garbage_per_entry: 2,
        own_unread_per_record: 2,
        scan_step: 2,
        journal_entries: 8,
        summary_conversations: 2,
        trace_step_bytes: 4 * 1024,
    };
}

impl Default for Thresholds {
    fn default() -> Self {
        Self::SHIPPED
    }
}

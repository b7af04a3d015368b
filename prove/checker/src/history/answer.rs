//! The responses that a history records.

use roost_protocol::{Item, Message};
use serde::{Deserialize, Serialize};

/// A node's response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "snake_case")]
pub enum Answer {
    /// To `create`.
    Created {
        /// The conversation's id.
        conversation: String,
    },
    /// To `send`.
    Sent {
        /// The conversation that took it.
        conversation: String,
        /// The message's sequence there.
        seq: u64,
        /// The message's time.
        at_ms: u64,
        /// Whether an earlier attempt had stored it.
        duplicate: bool,
        /// The applied index at which it becomes visible.
        applied: u64,
    },
    /// To `pull`; also what a `push` brings (with `head` 0 and `applied` 0).
    Items {
        /// In order.
        items: Vec<Item>,
        /// The oldest sequence held.
        head: u64,
        /// The newest one.
        tail: u64,
        /// Whether more is above.
        more: bool,
        /// The index that the node had applied.
        applied: u64,
    },
    /// To `add_members`, `remove_members` and `leave`.
    Members {
        /// How many members the group has now.
        count: u64,
    },
    /// To `ack`.
    Acked {
        /// The cursor.
        cursor: u64,
    },
    /// To `connect`.
    Connected {
        /// The oldest sequence held.
        head: u64,
        /// The newest one.
        tail: u64,
        /// The device's cursor.
        cursor: u64,
        /// Whether pushes resume at the client's position.
        resumed: bool,
        /// The index that the node had applied.
        applied: u64,
    },
    /// To `history` and `thread`.
    Messages {
        /// In order.
        messages: Vec<Message>,
        /// Whether more is above.
        more: bool,
        /// The index that the node had applied; 0 if unknown.
        #[serde(default)]
        applied: u64,
    },
    /// To `search`.
    Hits {
        /// Each message, with its conversation.
        hits: Vec<(String, Message)>,
        /// The index that the node had applied.
        applied: u64,
    },
    /// To `piece`.
    Text {
        /// The byte offset in the whole text.
        offset: u64,
        /// The text.
        body: String,
    },
    /// To `follow` and `webhook`.
    Heard {
        /// The reported messages, in order: conversation and sequence.
        messages: Vec<(String, u64)>,
        /// Whether the feed had nothing more, after all faults.
        last: bool,
    },
    /// To `status`.
    Status {
        /// The index that the node had applied.
        applied: u64,
        /// The digest of its state at that index.
        digest: String,
        /// Users with a queue.
        users: u64,
        /// Conversations.
        conversations: u64,
        /// Messages.
        messages: u64,
        /// References in all queues.
        references: u64,
    },
    /// To `fault`: it has ended.
    Ended {},
    /// To all others.
    Done {
        /// The applied index at which it becomes visible; 0 if unknown.
        applied: u64,
    },
}

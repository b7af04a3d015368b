//! The records of a user and of its deletion.

use serde::{Deserialize, Serialize};

use crate::model::{ConversationId, UserId};

/// A user's main record. The queue, devices and memberships are stored separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserRecord {
    /// The oldest sequence that the queue still holds; 1 while nothing was trimmed.
    pub head: u64,
    /// The newest sequence; 0 for an empty queue.
    pub tail: u64,
    /// How many devices are registered.
    pub devices: u32,
}

/// A user lifecycle event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum UserChange {
    /// The user was created by its first reference.
    Appeared,
    /// A device was registered or removed.
    Devices,
    /// Its profile changed. Since version 10.
    Profile,
}

/// A user that was deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Whether its messages are anonymized instead of recalled.
    pub keeps_messages: bool,
    /// The placeholder that replaces its ID.
    pub successor: UserId,
}

/// The next stage of a user's deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Erasing {
    /// Removing the user from its conversations.
    Conversations,
    /// Anonymizing or recalling the user's messages in this conversation, from this sequence on.
    Messages(ConversationId, u64),
    /// Removing the user's relations.
    Relations,
    /// Removing the user's queue and metadata.
    Queue,
    /// Removing the user from the conversations after this one. Since version 6.
    Leaving(ConversationId),
}

/// A user's name that was given to somebody new after a deletion: since version 6.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reuse {
    /// When its last owner was deleted, in milliseconds since the Unix epoch.
    pub deleted_at_ms: u64,
    /// The previous owner's placeholder.
    pub successor: UserId,
    /// The number of the first dedup record that may be the new owner's.
    pub first_request: u64,
}

/// A reference to a user that cannot be found from the user's own records.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Trace {
    /// Messages in a group or channel that it left under version 1, which recorded no departure.
    Wrote(ConversationId),
    /// A ban from this conversation.
    Banned(ConversationId),
    /// A remark (contact nickname) that this other user has set.
    Remarked(UserId),
}

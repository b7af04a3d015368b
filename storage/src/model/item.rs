//! What a reader gets of a queue.

use super::{
    ConversationChange, ConversationId, MemberChange, Message, Reaction, UserChange, UserId,
};

/// One element of a queue, resolved for reading.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// Its sequence in the queue.
    pub seq: u64,
    /// What it says.
    pub content: ItemContent,
}

/// What an [`Item`] says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ItemContent {
    /// A message.
    Message {
        /// Its conversation.
        conversation: ConversationId,
        /// The message itself.
        message: Message,
    },
    /// A membership change.
    Member {
        /// The conversation.
        conversation: ConversationId,
        /// Whose membership changed.
        user: UserId,
        /// How.
        change: MemberChange,
    },
    /// A message has another body.
    Edited {
        /// Its conversation.
        conversation: ConversationId,
        /// The message as it is now.
        message: Message,
    },
    /// A message was taken back. Every reference to it says so from then on.
    Recalled {
        /// Its conversation.
        conversation: ConversationId,
        /// What is left of the message.
        message: Message,
    },
    /// Somebody has read a conversation's messages.
    Read {
        /// The conversation.
        conversation: ConversationId,
        /// Who.
        user: UserId,
        /// The newest message that was read.
        seq: u64,
    },
    /// Somebody reacts to a message, or no longer does.
    Reaction {
        /// The message's conversation.
        conversation: ConversationId,
        /// The message's sequence.
        message: u64,
        /// Who.
        user: UserId,
        /// What with, and how many do so now.
        reaction: Reaction,
        /// Whether the user did.
        on: bool,
    },
    /// A conversation was made or deleted, which the feed alone tells, or changed.
    Conversation {
        /// Which.
        conversation: ConversationId,
        /// What happened.
        change: ConversationChange,
    },
    /// One user is something else to another, or calls it otherwise.
    Relation {
        /// Whose relation it is: the queue's owner, or the feed's news of anybody.
        user: UserId,
        /// With whom.
        other: UserId,
    },
    /// Something happened to a user; in the feed alone.
    User {
        /// Whom.
        user: UserId,
        /// What.
        change: UserChange,
    },
    /// A message stopped streaming; in the feed alone, where members' queues have [`ItemContent::Edited`].
    Finished {
        /// Its conversation.
        conversation: ConversationId,
        /// The message as it is now.
        message: Message,
    },
    /// Somebody made a report; in the feed alone. It may have been closed since.
    Report {
        /// Its number.
        id: u64,
    },
    /// What it referred to is gone: past its lifetime, or its conversation was deleted.
    Expired,
}

//! Queue item types of earlier releases, frozen for API compatibility.

use compact_str::CompactString;

use super::convert::{frozen, released_as};
use super::messages::Message;
use super::model::{MemberChange, Relation};
use crate::current;

frozen! {
    Item = Item + Deserialize { seq: u64, content: ItemContent }
    ReadMarker = ReadMarker + Deserialize { user: CompactString, seq: u64 }
    Reacted = Reacted + Deserialize { seq: u64, user: CompactString, text: CompactString, on: bool, count: u32 }
    Recalled = Recalled + Deserialize { seq: u64, sender: CompactString, at_ms: u64 }
}

impl Item {
    /// An upper bound of its encoded length, in bytes; it may be far off.
    pub fn encoded_most(&self) -> usize {
        current::Item::from(self.clone()).encoded_most()
    }

    /// An upper bound of its encoded length, in bytes.
    pub fn encoded_bound(&self) -> usize {
        current::Item::from(self.clone()).encoded_bound()
    }

    /// The `kind` field.
    pub fn kind(&self) -> &str {
        match &self.content {
            ItemContent::Message { .. } => "message",
            ItemContent::Edit { .. } => "edit",
            ItemContent::Recall { .. } => "recall",
            ItemContent::Read { .. } => "read",
            ItemContent::Member { .. } => "member",
            ItemContent::Reaction { .. } => "reaction",
            ItemContent::Conversation { .. } => "conversation",
            ItemContent::Relation { .. } => "relation",
            ItemContent::Expired => "expired",
            ItemContent::Other { kind } => kind,
        }
    }
}

/// The content of an [`Item`]: on the wire, its `kind` and related fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ItemContent {
    /// `message`: a new message.
    Message { conversation: CompactString, message: Message },
    /// `edit`: a message has a new body.
    Edit {
        conversation: CompactString,
        /// The message with its new body; `seq` is the message's own.
        message: Message,
    },
    /// `recall`: a message was recalled.
    Recall { conversation: CompactString, message: Recalled },
    /// `read`: a read marker moved.
    Read {
        conversation: CompactString,
        /// The user and read position.
        read: ReadMarker,
    },
    /// `member`: a membership changed.
    Member { conversation: CompactString, user: CompactString, change: MemberChange },
    /// `reaction`: a reaction was added or removed.
    Reaction {
        /// The message's conversation.
        conversation: CompactString,
        /// The user, message and reaction.
        reaction: Reacted,
    },
    /// `conversation`: its details or roles changed.
    Conversation { conversation: CompactString },
    /// `relation`: the relation to another user changed.
    Relation {
        /// The new relation.
        relation: Relation,
    },
    /// `expired`: the referenced content no longer exists.
    Expired,
    /// A kind of a later version. A node never sends it.
    Other {
        /// The kind's text.
        kind: CompactString,
    },
}

released_as!(ItemContent = ItemContent);

impl From<ItemContent> for current::ItemContent {
    fn from(content: ItemContent) -> Self {
        match content {
            ItemContent::Message { conversation, message } => {
                Self::Message { conversation, message: message.into() }
            }
            ItemContent::Edit { conversation, message } => {
                Self::Edit { conversation, message: message.into() }
            }
            ItemContent::Recall { conversation, message } => {
                Self::Recall { conversation, message: message.into() }
            }
            ItemContent::Read { conversation, read } => {
                Self::Read { conversation, read: read.into() }
            }
            ItemContent::Member { conversation, user, change } => {
                Self::Member { conversation, user, change }
            }
            ItemContent::Reaction { conversation, reaction } => {
                Self::Reaction { conversation, reaction: reaction.into() }
            }
            ItemContent::Conversation { conversation } => Self::Conversation { conversation },
            ItemContent::Relation { relation } => Self::Relation { relation: relation.into() },
            ItemContent::Other { kind } => Self::Other { kind },
            ItemContent::Expired => Self::Expired,
        }
    }
}

impl From<current::ItemContent> for ItemContent {
    fn from(content: current::ItemContent) -> Self {
        match content {
            current::ItemContent::Message { conversation, message } => {
                Self::Message { conversation, message: message.into() }
            }
            current::ItemContent::Edit { conversation, message } => {
                Self::Edit { conversation, message: message.into() }
            }
            current::ItemContent::Recall { conversation, message } => {
                Self::Recall { conversation, message: message.into() }
            }
            current::ItemContent::Read { conversation, read } => {
                Self::Read { conversation, read: read.into() }
            }
            current::ItemContent::Member { conversation, user, change } => {
                Self::Member { conversation, user, change }
            }
            current::ItemContent::Reaction { conversation, reaction } => {
                Self::Reaction { conversation, reaction: reaction.into() }
            }
            current::ItemContent::Conversation { conversation } => {
                Self::Conversation { conversation }
            }
            current::ItemContent::Relation { relation } => {
                Self::Relation { relation: relation.into() }
            }
            current::ItemContent::Other { kind } => Self::Other { kind },
            current::ItemContent::Expired => Self::Expired,
        }
    }
}

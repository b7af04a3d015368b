//! What users are to each other, and what a conversation lets whom do.

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::stored::StoredTerms;
use super::{ConversationId, ConversationKind, Role, UserId};

/// What another user is to a user, as this one's own record has it; the other one has its own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relation {
    /// Whether they are contacts.
    pub contact: Contact,
    /// What was said when one asked the other to be one.
    pub text: Option<CompactString>,
    /// The user's own name for the other.
    pub remark: Option<CompactString>,
    /// Whether the user takes nothing from the other.
    pub blocks: bool,
}

/// How far two users have come to be contacts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Contact {
    /// Neither asked.
    #[default]
    No,
    /// The user asked.
    Asked,
    /// The other one asked.
    Wanted,
    /// They are contacts.
    Yes,
}

/// Who may do something in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Who {
    /// All members.
    Members,
    /// Its owner and admins.
    Admins,
}

/// What a conversation lets its members do. What is not said goes by its [kind](ConversationKind): in a channel its
/// owner and admins do all, else all members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "StoredTerms", into = "StoredTerms")]
pub struct Terms {
    /// Who writes.
    pub write: Option<Who>,
    /// Who adds members.
    pub add: Option<Who>,
    /// Who changes what it shows of itself.
    pub change: Option<Who>,
    /// Whether who joins sees only what is said from then on.
    pub hides_past: Option<bool>,
    /// Whether anybody may join it. Since the tenth rules.
    pub is_open: Option<bool>,
}

impl Terms {
    /// These, and where they say nothing, the `known` ones.
    #[must_use]
    pub fn or(self, known: Self) -> Self {
        Self {
            write: self.write.or(known.write),
            add: self.add.or(known.add),
            change: self.change.or(known.change),
            hides_past: self.hides_past.or(known.hides_past),
            is_open: self.is_open.or(known.is_open),
        }
    }
}

impl ConversationKind {
    /// Whether a member with this role may do what the terms `say` this of.
    pub fn lets(self, role: Role, say: Option<Who>) -> bool {
        let by_kind = if self == Self::Channel { Who::Admins } else { Who::Members };
        match role {
            Role::Owner | Role::Admin => true,
            Role::Member => say.unwrap_or(by_kind) == Who::Members,
            Role::Muted => false,
        }
    }
}

/// What a member wants of a conversation, on all of its devices alike.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wishes {
    /// Whether it is not notified of messages.
    pub is_quiet: bool,
    /// Whether it stands at the top of the list.
    pub is_pinned: bool,
    /// The newest message when it was hidden: it is until there is another one.
    pub hidden_at: Option<u64>,
    /// The newest message that was read when it was marked as unread: it is until more is read.
    pub unread_at: Option<u64>,
    /// The newest message when its history was cleared; 0 for never.
    pub cleared_to: u64,
}

/// A user that was deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deletion {
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Whether its messages stay, without its name.
    pub keeps_messages: bool,
    /// Who stands in its place where somebody has to.
    pub successor: UserId,
}

/// What is done next to delete a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Erasing {
    /// It leaves a conversation.
    Conversations,
    /// Its messages in this conversation lose its name, or their content, from this one on.
    Messages(ConversationId, u64),
    /// Its relations end.
    Relations,
    /// Its queue, and what is noted about it, goes.
    Queue,
    /// It leaves the next conversation after this one: since the sixth rules.
    Leaving(ConversationId),
}

/// A user's name that was given to somebody new after a deletion: since the sixth rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reuse {
    /// When its last owner was deleted, in milliseconds since the Unix epoch.
    pub deleted_at_ms: u64,
    /// Who stands in that one's place.
    pub successor: UserId,
    /// The number of the first dedup record that may be the new owner's.
    pub first_request: u64,
}

/// A place that names a user, and that none of the user's own records leads to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Trace {
    /// Messages in a group or channel that it left under the first rules, which recorded no departure.
    Wrote(ConversationId),
    /// A ban from this conversation.
    Banned(ConversationId),
    /// This user's remark on it.
    Remarked(UserId),
}

/// Since which message a user is a member, and up to which one it was.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stay {
    /// The newest message when the user joined.
    pub after: u64,
    /// The newest one when it went; `None` for a member.
    pub to: Option<u64>,
}

//! Conversation records and command payloads. A conversation's [`Terms`] are its permissions, and its [`Card`] is its
//! display metadata.

use std::collections::BTreeMap;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

use super::encoding::{StoredConversation, StoredTerms};
use crate::command::Attempt;
use crate::files::FileId;
use crate::members::Role;
use crate::model::{ClientId, UserId};
use crate::retention::model::ExpiryPolicy;
use crate::retention::{Released, Retention};
use crate::version;

/// The type of a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ConversationKind {
    /// A one-to-one chat, or a user's chat with themselves. Its ID is derived from the user IDs.
    Direct,
    /// A group chat, in which all members can post.
    Group,
    /// A broadcast channel, in which the owner and admins post.
    Channel,
}

/// A conversation's main record. Its members and messages are stored separately.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "StoredConversation")]
pub struct ConversationRecord {
    pub kind: ConversationKind,
    pub name: Option<String>,
    /// How long it keeps messages.
    pub retention: Retention,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_at_ms: u64,
    /// The newest message's sequence.
    pub tail: u64,
    /// Whether it is live, deleted or restarted.
    pub existence: Existence,
    /// Its permissions.
    pub terms: Terms,
    /// The prefix of its history that retention or eviction has purged.
    pub released: Released,
    /// The lifetime that new messages get, in milliseconds: a user's shorter retention in a direct conversation.
    pub new_ttl_ms: Option<u64>,
}

/// A conversation's lifecycle state. The first two variants match the first release's stored flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Existence {
    /// Active, and never deleted.
    Lasting,
    /// An administrator deleted it. A group's or channel's id is never used again.
    Deleted,
    /// A direct conversation that was deleted and then recreated.
    Renewed {
        /// The last sequence before it was recreated. Messages up to it stay deleted.
        after: u64,
    },
}

impl ConversationRecord {
    /// Whether it was deleted and not restarted.
    pub fn is_deleted(&self) -> bool {
        self.existence == Existence::Deleted
    }

    /// The highest sequence that was purged, or deleted with the conversation; 0 if none.
    pub fn gone_to(&self) -> u64 {
        self.deleted_to().max(self.released.to)
    }

    /// The highest sequence covered by a deletion of the conversation; 0 if it was never deleted.
    pub(crate) fn deleted_to(&self) -> u64 {
        match self.existence {
            Existence::Lasting => 0,
            Existence::Deleted => self.tail,
            Existence::Renewed { after } => after,
        }
    }

    /// The oldest stored message. The newest is always stored, since it gives the time of the last activity.
    pub fn head(&self) -> u64 {
        self.released.places + 1
    }

    /// The expiry policy for its messages.
    pub(crate) fn lifetimes(&self) -> ExpiryPolicy {
        ExpiryPolicy { retention: self.retention, former: self.released.former }
    }
}

/// A change to a conversation as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ConversationChange {
    /// It was created, or a deleted direct conversation restarted.
    Created,
    /// It was deleted for all.
    Deleted,
    /// Its description or permissions changed.
    Changed,
}

/// A conversation's display metadata: picture, custom data and pinned messages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Card {
    /// The number of changes, including renames.
    pub version: u64,
    /// The picture's URL.
    pub picture: Option<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// The sequences of pinned messages, in pinning order.
    pub pinned: Vec<u64>,
}

/// Who may do something in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Who {
    /// All members.
    Members,
    /// Its owner and admins.
    Admins,
}

/// A conversation's permissions. Unset ones default by [kind](ConversationKind): to the owner and admins in a channel,
/// and otherwise to all members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "StoredTerms", into = "StoredTerms")]
pub struct Terms {
    /// Who writes.
    pub write: Option<Who>,
    /// Who adds members.
    pub add: Option<Who>,
    /// Who changes the description.
    pub change: Option<Who>,
    /// Whether new members see only messages sent after they joined.
    pub hides_past: Option<bool>,
    /// Whether anybody may join it. Since version 10.
    pub is_open: Option<bool>,
}

impl Terms {
    /// Fills unset permissions from `known`.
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
    /// Whether `role` has a permission that is set to `say`.
    pub fn lets(self, role: Role, say: Option<Who>) -> bool {
        let by_kind = if self == Self::Channel { Who::Admins } else { Who::Members };
        match role {
            Role::Owner | Role::Admin => true,
            Role::Member => say.unwrap_or(by_kind) == Who::Members,
            Role::Muted => false,
        }
    }
}

/// A change of a conversation's description. An empty string clears a field.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationUpdate {
    pub name: Option<CompactString>,
    /// The picture's address.
    pub picture: Option<CompactString>,
    /// The application's own data, all of it.
    pub data: Option<BTreeMap<CompactString, CompactString>>,
    /// Its permissions, which only the owner and admins may change.
    pub terms: Terms,
}

impl ConversationUpdate {
    /// The state machine version that this value needs.
    pub(crate) fn version(&self) -> u32 {
        if self.terms.is_open.is_some() {
            version::DIRECTORY
        } else if self.picture.as_deref().and_then(FileId::of_picture).is_some() {
            version::FILES
        } else {
            version::METADATA
        }
    }
}

/// A group or channel to create, with fields that
/// [`Command::CreateConversation`](crate::command::Command::CreateConversation) lacks. Shared fields have the same
/// meaning.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Creation {
    pub owner: UserId,
    /// A group or a channel.
    pub kind: ConversationKind,
    /// The other members.
    pub members: Vec<UserId>,
    pub name: Option<String>,
    /// How long it keeps messages.
    pub retention: Retention,
    /// The request's idempotency key.
    pub client_id: ClientId,
    pub attempt: Attempt,
    /// Whether a backend asks, which may use any file as the picture.
    pub by_back_end: bool,
    /// The optional fields.
    pub details: Details,
}

/// A new conversation's optional fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// The application's own name for it. If a conversation has this key, that one is the result, and nothing changes.
    pub key: Option<CompactString>,
    /// The picture's address.
    pub picture: Option<CompactString>,
    /// The application's own data.
    pub data: BTreeMap<CompactString, CompactString>,
    /// Its permissions.
    pub terms: Terms,
}
